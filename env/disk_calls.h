/* disk_calls: tracks the reads, writes and syncs of a node's log and database that are in progress, so that
 * the loop can see a call that does not return. Tracking a call costs a few memory writes, and no lock.
 *
 * The kernel does not report the progress of a call. So a call's deadline is the time at which its bytes
 * would be transferred at DISK_CALLS_BYTES_PER_SECOND; for a sync, these are all bytes written to its file
 * since the last sync. A call that begins during another call may have to wait for it, so its deadline is
 * never the earlier one.
 *
 * Auxiliary "side files" (for vacuum, snapshots, spooled data, reserved disk space, event history, and
 * temporary data) are watched, too: the threads that use them also prepare the log's segments and run the
 * writes, so a hang there stops the log. But an ordinary commit waits for no such call. So that call, and
 * each operation on a directory, gets DISK_CALLS_SIDE_US more time, and extends no other deadline.
 *
 * Threads: any, unless a function says otherwise. One thread at a time uses a struct disk_call. */
#ifndef QUORATE_ENV_DISK_CALLS_H
#define QUORATE_ENV_DISK_CALLS_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/disk_wait.h"
#include "base/list.h"

enum {
    DISK_CALLS_BYTES_PER_SECOND = 4 * 1024 * 1024,
    DISK_CALLS_SIDE_US = 5 * 1000 * 1000,
    DISK_CALLS_PATH_MAX = 4096,
};

enum disk_file {
    DISK_OTHER, /* a file that is not watched */
    DISK_LOG,
    DISK_DATABASE,
    DISK_WAL,
    /* The remaining values stand for auxiliary files ("side files"): no commit waits for I/O on them. */
    DISK_VACUUM,
    DISK_TEMPORARY, /* of SQLite, and of the layers at the head */
    DISK_CHUNKS,
    DISK_MANIFESTS,
    DISK_STAGE,
    DISK_SPOOL,
    DISK_BALLAST,
    DISK_EVENTS,
    DISK_FILES
};

enum disk_verb {
    DISK_READ,
    DISK_WRITE,
    DISK_COMMIT, /* a write to the Raft log or the WAL that a commit must wait for */
    DISK_SYNC,
    /* The remaining operations access metadata, not the content of a file. */
    DISK_LOOKUP, /* open() looks up or creates a file name */
    DISK_SYNC_NAMES,
    /* A file is renamed, deleted or truncated. The call's byte count is the most disk space that it frees. */
    DISK_CHANGE,
    DISK_DESCRIPTOR, /* a file cannot be opened until the process has a free descriptor */
};

static inline bool disk_file_is_side(enum disk_file file)
{
    return file >= DISK_VACUUM;
}

struct disk_calls {
    /* The data directory whose files are watched for hanging I/O; "" if none is watched. */
    char dir[DISK_CALLS_PATH_MAX];
    /* The time of the last check for hanging I/O (disk_calls_look()). Disk reads use it as their start time
     * instead of reading the clock. */
    _Atomic uint64_t looked_us;
    _Atomic uint64_t unsynced[DISK_WAL + 1];
    pthread_mutex_t lock; /* guards the list of registered calls */
    struct list all;
};

/* Times one disk I/O call at a time, to detect a hang. All fields except FILE are private. */
struct disk_call {
    /* The registry that watches this I/O call for a hang; NULL if its file is not watched. */
    struct disk_calls *owner;
    struct list link;
    enum disk_file file;
    _Atomic uint64_t began_us; /* when the I/O call began; 0 if none is in progress */
    _Atomic uint64_t bytes;
    _Atomic enum disk_verb verb;
    /* The start time and deadline of the I/O call that was in progress at the last disk_calls_look(). */
    uint64_t seen_us, due_us;
};

void disk_calls_init(struct disk_calls *calls);
void disk_calls_close(struct disk_calls *calls);
/* Starts to watch the files in the data directory DIR for hanging I/O. The string is copied. Call it before
 * another thread opens a file. */
void disk_calls_watch(struct disk_calls *calls, const char *dir);
/* Returns which of the node's files PATH is: Raft log, database, WAL and so on. PATH must spell the data
 * directory exactly as it was passed to disk_calls_watch(). */
enum disk_file disk_calls_file(const struct disk_calls *calls, const char *path);
/* Returns which of the node's files PATH is, like disk_calls_file(), for an existing SQLite file whose PATH
 * has its symbolic links resolved. Blocks. */
enum disk_file disk_calls_sqlite_file(const struct disk_calls *calls, const char *path);
/* Checks for hanging disk I/O: returns how far the calls in progress are past their deadlines. Call it on the
 * event loop, about every 50 ms. */
struct disk_wait disk_calls_look(struct disk_calls *calls);

/* Registers CALL, so that the loop notices if its I/O hangs. CALL must stay valid until disk_call_remove().
 * CALLS may be NULL if FILE is DISK_OTHER. */
void disk_call_add(struct disk_call *call, struct disk_calls *calls, enum disk_file file);
/* Stops watching CALL for a hang. If its I/O is still marked as in progress, marks it as ended. */
void disk_call_remove(struct disk_call *call);
/* Marks the start of an I/O call of BYTES bytes. For a sync, pass the file's size as an upper bound. A sync
 * of the log or the database ignores BYTES, because this module counts the unsynced bytes of those files
 * itself. */
void disk_call_begin(struct disk_call *call, enum disk_verb verb, uint64_t bytes);

static inline void disk_call_end(struct disk_call *call)
{
    atomic_store_explicit(&call->began_us, 0, memory_order_relaxed);
}

#endif
