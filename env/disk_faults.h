/* disk_faults: makes the disk below one node's data directory full, failing or slow, or cuts its power. It
 * exists only with the option test-faults. env_disk, env_uv and fault_vfs report each access to it.
 *
 * A full disk has no free space at first. It gains what the node deletes or truncates, such as its ballast,
 * and a write fails with ENOSPC if its file would grow by more.
 *
 * A slow disk delays a call of the event loop, such as the write of a vote, by at most a second, because only
 * the loop can end the fault.
 *
 * A power cut takes effect between system calls: a sync or durable write that the kernel already has counts
 * as completed. One that slow-disk delays does not. What earlier runs of the node left counts as synced.
 *
 * Threads: any. The functions that set, end and list faults never wait for the disk. */
#ifndef QUORATE_ENV_DISK_FAULTS_H
#define QUORATE_ENV_DISK_FAULTS_H

#include <pthread.h>
#include <stdint.h>
#include <sys/uio.h>

#include "base/error.h"

struct disk_faults;
struct unsynced_file;
struct unsynced_name;

enum { DISK_FAULT_FILE_MAX = 32 };

/* A durable write is both a write and a sync. */
enum disk_fault_calls { DISK_FAULT_READS = 1, DISK_FAULT_WRITES = 2, DISK_FAULT_SYNCS = 4 };

enum disk_fault_kind { DISK_FAULT_FULL, DISK_FAULT_ERROR, DISK_FAULT_SLOW, DISK_FAULT_KINDS };

struct disk_fault {
    bool is_on;
    uint64_t hits;
    /* ERROR and SLOW hit these calls to files whose path below the directory contains FILE. If FILE is empty,
     * ERROR spares `events`, `members` and `lock`, because the node survives their failure. */
    unsigned calls;
    char file[DISK_FAULT_FILE_MAX];
    uint64_t delay_ms; /* SLOW */
    uint64_t skip;     /* ERROR hits one call, after this many have passed */
    bool kills; /* ERROR: instead of failing, the call writes half its bytes, and the process gets SIGKILL */
};

/* DIR need not exist yet. The string is copied. LOOP, which is kept, names the thread that runs the event
 * loop. Returns NULL if out of memory. */
struct disk_faults *disk_faults_new(const char *dir, const _Atomic pthread_t *loop);
/* Accepts NULL. */
void disk_faults_free(struct disk_faults *f);

/* Replaces the fault of this KIND; one that is not IS_ON ends it. Calls that are being delayed follow the new
 * fault. */
void disk_faults_set(struct disk_faults *f, enum disk_fault_kind kind, const struct disk_fault *fault);
struct disk_fault disk_faults_get(struct disk_faults *f, enum disk_fault_kind kind);
/* Makes each change fail from now on, also those that are being delayed. */
void disk_faults_stop(struct disk_faults *f);
/* Like disk_faults_stop(), and reads fail, too. Then drops what was not synced (unsynced.h), which blocks.
 * Errors: those of unsynced_undo(). */
[[nodiscard]] int disk_faults_cut_power(struct disk_faults *f, struct error *e);
/* Sends SIGKILL to the own process. */
[[noreturn]] void disk_faults_kill_process(void);

/* ---- For the code that accesses the disk ---- */

enum disk_access_kind {
    DISK_ACCESS_READ, /* report it after the call, which a power cut may have disturbed */
    DISK_ACCESS_WRITE,
    DISK_ACCESS_DURABLE_WRITE, /* private: a write to a descriptor with O_DSYNC becomes this */
    DISK_ACCESS_TRUNCATE,
    DISK_ACCESS_SYNC,
    DISK_ACCESS_SYNC_DIR,
    DISK_ACCESS_CREATE,
    DISK_ACCESS_MAKE_DIR,
    DISK_ACCESS_RENAME,
    DISK_ACCESS_DELETE,
};

struct disk_access {
    enum disk_access_kind kind;
    const char *path, *from; /* FROM is the old name in a rename */
    int fd;                  /* of a write, truncation or sync. If it is -1, SIZE is the file's size */
    uint64_t size;
    uint64_t offset; /* of a write; the new size in a truncation */
    const struct iovec *parts;
    int count;
    /* The remaining fields are private, and start zeroed. */
    struct disk_faults *locked;
    struct unsynced_name *name;
    uint64_t freed;
};

/* Call it before the system call. It may sleep. Returns false, with errno set, if the call must fail instead.
 * Paths outside the directory pass. */
bool disk_faults_begin(struct disk_faults *f, struct disk_access *access);
/* Call it after a write, a truncation or a change of a name, whatever
 * disk_faults_begin() has returned. Keeps errno. */
void disk_faults_end(struct disk_access *access, bool has_happened);

/* True if a fault is on. Without one, disk_faults_begin() is needless for a durable write, unless
 * disk_faults_needs_writes() was true when the file was opened. Never blocks. */
bool disk_faults_are_on(struct disk_faults *f);
bool disk_faults_needs_writes(struct disk_faults *f, int fd);
/* Returns the free space at PATH, of which the file system reports FREE_BYTES. */
uint64_t disk_faults_space(struct disk_faults *f, const char *path, uint64_t free_bytes);

/* The data directory, as it was given. */
const char *disk_faults_dir(const struct disk_faults *f);
/* unsynced_hold() and unsynced_release(). */
struct unsynced_file *disk_faults_hold(struct disk_faults *f, const char *path);
void disk_faults_release(struct disk_faults *f, struct unsynced_file *file);

#endif
