/* env_disk: implements the blocking file operations of struct env_ops. It does not know about threads or the
 * loop; env_uv has the asynchronous writes.
 *
 * After env_disk_cut() nothing changes the disk any more: neither these functions, which return Q_CLOSED, nor
 * asynchronous writes, nor SQLite through the node's VFS. Unsynced data is left as if the process had ended.
 *
 * A file opened with ENV_DIRECT has two descriptors: a plain one for the blocking operations, which may then
 * have any offset, length and memory, and one with O_DIRECT for the asynchronous writes. Where the file
 * system refuses O_DIRECT there is only the plain one. The kernel keeps the two views of the file coherent.
 *
 * While SQLite has the node's database open, ENV_DATABASE reads that open file, whatever is at its path. If
 * the database or its WAL is no longer at its path, the node's VFS refuses new connections, except
 * for one writer.
 *
 * From the first use of the node's database until DIR/lock is closed, other programs can only read it
 * (database_guard.h). That includes the time in which env_disk_unlink() and env_disk_rename() replace it.
 *
 * Errors are those of error_errno(), and name the operation, the offset and the path. Q_CONFLICT means that a
 * file to be created exists, or that a lock is held. */
#ifndef QUORATE_ENV_ENV_DISK_H
#define QUORATE_ENV_ENV_DISK_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/env.h"
#include "base/object.h"
#include "env/database_guard.h"
#include "env/descriptors.h"
#include "env/disk_calls.h"
#include "env/held_files.h"
#include "storage/sqlite/wal_locks.h"

struct disk_faults;
struct vfs_layer;

/* The state that the files of one node share. */
struct env_disk {
    /* Pass this member as the ENV argument of this module's file functions. */
    struct env env;
    atomic_bool cut;
    /* The thread that runs the event loop. It must never sleep to wait for a free file descriptor. */
    _Atomic pthread_t loop;
    struct descriptors descriptors;
    struct disk_calls calls;
    struct held_files held;
    struct database_guard guard;
    struct wal_locks wal_locks;
    _Atomic int64_t clock_offset_ms; /* see env_uv_shift_clock(); SQLite gets its time from the VFS */
    _Atomic(struct env_file *) directory_lock; /* DIR/lock while the node has it; otherwise NULL */
    struct vfs_layer *vfs;                     /* the node's VFS; NULL until it is registered */
    /* With the option test-faults: the faults, and their layer below VFS. Otherwise NULL. */
    struct disk_faults *faults;
    struct vfs_layer *fault_vfs;
    char writes_by[128]; /* how durable writes are made: "io_uring", or "thread (io_uring: <why not>)" */
    /* env_disk_end() calls this when no thread uses a file any more, to free a layer over this env, such as
     * the encrypting one. May be NULL. */
    void (*ended)(void *ctx);
    void *ended_ctx;
};

struct env_file {
    OBJECT_MAGIC;
    struct env_disk *disk; /* the disk state of the node that owns this file */
    int fd;
    int direct_fd; /* a second descriptor for the same file, opened with O_DIRECT; -1 if there is none */
    bool durable, is_lock;
    bool reports_writes; /* disk_faults_needs_writes() when a durable file was opened */
    enum disk_file watched_as;
    /* A database file that SQLite may also have open (ENV_DATABASE) is read through this object, so that
     * closing it keeps SQLite's locks. FD is then -1. */
    struct database_file *database;
    /* The record that detects a replacement of this file on disk, or NULL. If set, it owns DATABASE. */
    struct held_file *held;
    size_t writes_in_flight; /* pending asynchronous writes, counted by env_uv; loop only */
    uint64_t submitted_us;   /* when env_uv last gave a write to io_uring; loop only */
    char path[];
};

/* Initializes D. The caller sets D->env.ops. KEPT is the number of spare file descriptors to reserve in case
 * the process runs out. */
void env_disk_init(struct env_disk *d, unsigned kept);
/* Registers the node's VFS, under a name that is unique in the process. The VFS waits for a free descriptor
 * as env_disk_open() does, and passes everything else to SQLite's default VFS. Once env_disk_cut() has
 * stopped all disk writes, even closing an SQLite connection changes no file. FAULTY_DIR is the directory
 * whose disk takes faults (disk_faults.h), or NULL. Errors: Q_NOMEM. */
[[nodiscard]] int env_disk_open_vfs(struct env_disk *d, const char *faulty_dir, struct error *e);
/* Frees the resources of D. No SQLite connection may use the VFS any more. */
void env_disk_end(struct env_disk *d);
/* Stops all further changes to the disk, permanently. Any thread. */
void env_disk_cut(struct env_disk *d);
/* True if env_disk_cut() has stopped all changes to the disk. */
bool env_disk_is_cut(const struct env_disk *d);
/* True if a system call that failed with ERRNO_VALUE should be retried, because a file descriptor may be free
 * now; see descriptors_wait(). */
bool env_disk_wait(struct env_disk *d, int errno_value);
/* Takes the lock of the node's directory again, if DIR/lock was deleted or replaced. Returns true if it has
 * done so. Loop only. */
bool env_disk_renew_lock(struct env_disk *d);
/* Creates and locks the WAL index, if it was deleted or replaced. Returns true while the database must be
 * reopened to use the new one. Loop only. */
bool env_disk_renew_wal_index(struct env_disk *d);

[[nodiscard]] int env_disk_open(struct env *env, const char *path, unsigned flags, struct env_file **ret_file,
                                struct error *e);
void env_disk_close(struct env_file *f);
[[nodiscard]] int env_disk_size(struct env_file *f, uint64_t *ret_size, struct error *e);
[[nodiscard]] int env_disk_read(struct env_file *f, uint64_t offset, void *p, size_t n, size_t *ret_n,
                                struct error *e);
[[nodiscard]] int env_disk_write(struct env_file *f, uint64_t offset, const void *p, size_t n,
                                 struct error *e);
[[nodiscard]] int env_disk_sync(struct env_file *f, struct error *e);
[[nodiscard]] int env_disk_rename(struct env *env, const char *from, const char *to, struct error *e);
[[nodiscard]] int env_disk_unlink(struct env *env, const char *path, struct error *e);
[[nodiscard]] int env_disk_make_dir(struct env *env, const char *path, struct error *e);
[[nodiscard]] int env_disk_sync_dir(struct env *env, const char *path, struct error *e);
[[nodiscard]] int env_disk_list_dir(struct env *env, const char *path,
                                    void (*each)(void *ctx, const char *name), void *ctx, struct error *e);
[[nodiscard]] int env_disk_lock(struct env *env, const char *path, struct env_file **ret_file,
                                struct error *e);
[[nodiscard]] int env_disk_space(struct env *env, const char *path, uint64_t *ret_free, struct error *e);

/* Returns the descriptor for an asynchronous write: the one with O_DIRECT if F has one and DATA, LEN and
 * OFFSET are aligned, otherwise the plain one. */
int env_disk_write_fd(const struct env_file *f, const void *data, size_t len, uint64_t offset);
/* Sets E to describe a failed write of N bytes at OFFSET of the file F, and returns the error code. */
int env_disk_write_error(const struct env_file *f, uint64_t offset, size_t n, int errno_value,
                         struct error *e);

#endif
