/* checkpointer: makes the database durable while entries are applied and reads run, and holds its file for
 * snapshots. It decides when the writer and the reads must stop; checkpoint.h does the copying.
 *
 * Errors of all functions: Q_NO_SPACE the file could not grow; the call may be tried again. After any other
 * failure the caller stops the process, because a failed fsync must not be tried again.
 *
 * Threads: the worker thread, which also runs store_swap(); functions without a struct error on any. */
#ifndef QUORATE_STORAGE_ENGINE_CHECKPOINTER_H
#define QUORATE_STORAGE_ENGINE_CHECKPOINTER_H

#include <pthread.h>

#include "base/metrics.h"
#include "storage/command/store_types.h"
#include "storage/sql/build.h"

/* The store provides the memory, and sets the first group of fields. */
struct checkpointer {
    const struct store_config *config;
    struct store_shared *shared;
    struct gate *writing;
    struct readers *readers;
    struct private_pool *transactions;
    const struct store_position *position;
    pthread_mutex_t *position_lock;
    struct checkpoint *connection; /* NULL while there is no database */

    /* Private. */
    atomic_bool held;
    uint64_t held_index;
    enum which_sqlite sqlite;    /* the one that the file records after the last checkpoint */
    uint64_t copied_large_bytes; /* the shared LARGE_BYTES when a checkpoint last had little left */
    struct metric metric;
    struct histogram times;
};

/* Makes the database durable up to some applied index at or above the one at the call, by copying the WAL
 * back in steps that do not block the writer for long; *RET_INDEX is that index. Unless a long read runs
 * (reads.h), the database file alone, without its WAL, then holds that index, and the WAL starts anew. If the
 * WAL is full, long queries are stopped. */
[[nodiscard]] int checkpointer_run(struct checkpointer *c, uint64_t *ret_index, struct error *e);
/* True if a concurrent transaction has blocked a checkpoint since the last call. */
bool checkpointer_take_blocked_briefly(struct checkpointer *c);
/* Registers the durations of checkpoints. C must outlive METRICS. */
void checkpointer_metrics(struct checkpointer *c, struct metrics *metrics);

/* Syncs the WAL as far as it is written. Durability does not depend on this call, but a checkpoint then has
 * less to sync at once. */
[[nodiscard]] int checkpointer_sync_wal(struct checkpointer *c, struct error *e);
/* Truncates the unused part of the WAL file beyond KEEP_BYTES, in steps between which entries are applied.
 * SQLite would truncate it inside a commit, which then lasts up to a second. Does nothing while the WAL is
 * empty. */
[[nodiscard]] int checkpointer_trim_wal(struct checkpointer *c, uint64_t keep_bytes, struct error *e);

/* Describes the database file, without its WAL, while it is held. */
struct store_snapshot {
    struct store_position position;
    const char *path;            /* borrowed, as long as the store lives */
    uint64_t bytes;              /* of the file */
    char sqlite[BUILD_TEXT_MAX]; /* the SQLite builds that can open it (build.h) */
};
/* Runs a checkpoint and then holds the file: until checkpointer_release() the file does not change, is
 * durable, contains the database at one position without its WAL, and may be read as a file. The writer
 * continues in the WAL, which grows; checkpointer_run() copies nothing and returns the held index. The file
 * must not be held already. If FORCE is true, long queries are stopped. Errors: also Q_BUSY a long read
 * blocks the checkpoint, try again. */
[[nodiscard]] int checkpointer_hold(struct checkpointer *c, bool force, struct store_snapshot *ret_snapshot,
                                    struct error *e);
/* Ends the hold, so that checkpoints copy again. Does nothing if the file is not held. */
void checkpointer_release(struct checkpointer *c);

#endif
