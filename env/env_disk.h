/* env_disk: the blocking file operations of struct env_ops, with its signatures, so that the table can name
 * them. It does not know about threads or the loop; asynchronous writes are env_uv's.
 *
 * After env_disk_cut() nothing is changed on the disk any more: neither by these functions, which answer
 * Q_CLOSED, nor by asynchronous writes, nor by SQLite through the VFS below a node's database. What was not
 * synced then is as after the end of the process.
 *
 * A file opened with ENV_DIRECT has two descriptors: a plain one for the blocking operations, which may then
 * have any offset, length and memory, and one with O_DIRECT for the asynchronous writes. Where the file
 * system refuses O_DIRECT there is only the plain one. The kernel keeps the two views of the file coherent.
 *
 * Errors are those of error_errno() and name the operation, the offset and the path; besides these Q_CONFLICT
 * where a file to be made, or a lock, is there already. */
#ifndef QUORATE_ENV_ENV_DISK_H
#define QUORATE_ENV_ENV_DISK_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/env.h"
#include "base/object.h"
#include "env/descriptors.h"
#include "env/disk_calls.h"

struct vfs_layer;

/* What the files of one node share. */
struct env_disk {
    struct env env; /* the one that the functions below are given, which may be NULL for a file alone */
    atomic_bool cut;
    _Atomic pthread_t loop; /* the thread that must not wait */
    struct descriptors descriptors;
    struct disk_calls calls;
    struct vfs_layer *vfs; /* NULL: not open */
    char writes_by[128];   /* how durable writes are made: "io_uring", or "thread (io_uring: <why not>)" */
    /* Frees a layer above, in env_disk_end(): no thread uses a file any more. May be NULL. */
    void (*ended)(void *ctx);
    void *ended_ctx;
};

struct env_file {
    OBJECT_MAGIC;
    struct env_disk *disk; /* NULL: a file alone */
    int fd;
    int direct_fd; /* -1: none */
    bool durable, is_lock;
    enum disk_file watched_as;
    struct database_file *database; /* not NULL: it reads, and there is no descriptor */
    size_t writes_in_flight;        /* counted by env_uv; loop only */
    char path[];
};

/* The env's table is set by the caller. KEPT: descriptors to keep back. */
void env_disk_init(struct env_disk *d, unsigned kept);
/* Registers the VFS, under a name that no other object of the process has. It waits for a file descriptor as
 * these functions do, and passes everything else on to SQLite's default VFS. Connections may be closed after
 * the cut: that touches nothing. Q_NOMEM. */
int env_disk_open_vfs(struct env_disk *d, struct error *e);
/* No connection may use the VFS any more. */
void env_disk_end(struct env_disk *d);
/* From any thread. */
void env_disk_cut(struct env_disk *d);
bool env_disk_is_cut(const struct env_disk *d); /* D may be NULL */
/* See descriptors_wait(). */
bool env_disk_wait(struct env_disk *d, int errno_value);

int env_disk_open(struct env *env, const char *path, unsigned flags, struct env_file **ret_file,
                  struct error *e);
void env_disk_close(struct env_file *f);
int env_disk_size(struct env_file *f, uint64_t *ret_size, struct error *e);
int env_disk_read(struct env_file *f, uint64_t offset, void *p, size_t n, size_t *ret_n, struct error *e);
int env_disk_write(struct env_file *f, uint64_t offset, const void *p, size_t n, struct error *e);
int env_disk_sync(struct env_file *f, struct error *e);
int env_disk_rename(struct env *env, const char *from, const char *to, struct error *e);
int env_disk_unlink(struct env *env, const char *path, struct error *e);
int env_disk_make_dir(struct env *env, const char *path, struct error *e);
int env_disk_sync_dir(struct env *env, const char *path, struct error *e);
int env_disk_list_dir(struct env *env, const char *path, void (*each)(void *ctx, const char *name), void *ctx,
                      struct error *e);
int env_disk_lock(struct env *env, const char *path, struct env_file **ret_file, struct error *e);
int env_disk_space(struct env *env, const char *path, uint64_t *ret_free, struct error *e);

/* The descriptor for an asynchronous write of these bytes: the one with O_DIRECT if there is one and all
 * three are aligned, else the plain one. */
int env_disk_write_fd(const struct env_file *f, const void *data, size_t len, uint64_t offset);
/* Explains a failed write; returns its code. */
int env_disk_write_error(const struct env_file *f, uint64_t offset, size_t n, int errno_value,
                         struct error *e);

#endif
