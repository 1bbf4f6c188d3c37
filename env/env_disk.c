#include "env/env_disk.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "env/clock.h"
#include "env/disk_faults.h"
#include "env/fault_vfs.h"
#include "storage/sqlite/connection.h"
#include "storage/sqlite/database_file.h"
#include "storage/sqlite/spare_file.h"
#include "storage/sqlite/vfs_layer.h"

enum { FILE_MAGIC = 0xf11e0001 };
enum { FILE_MODE = 0600, DIR_MODE = 0700 };
enum { LOCK_RETRY_NS = 1000000, NODE_PATH_MAX = DISK_CALLS_PATH_MAX + sizeof "/db.sqlite-wal" };

void env_disk_init(struct env_disk *d, unsigned kept)
{
    atomic_init(&d->cut, false);
    atomic_init(&d->loop, pthread_self());
    descriptors_init(&d->descriptors, kept);
    disk_calls_init(&d->calls);
    held_files_init(&d->held);
    database_guard_init(&d->guard, d->calls.dir);
    atomic_init(&d->directory_lock, NULL);
    d->faults = NULL;
    d->fault_vfs = NULL;
}

void env_disk_cut(struct env_disk *d)
{
    atomic_store(&d->cut, true);
    descriptors_end(&d->descriptors);
    if (d->faults != NULL) {
        disk_faults_stop(d->faults);
    }
}

bool env_disk_is_cut(const struct env_disk *d)
{
    return atomic_load(&d->cut);
}

bool env_disk_wait(struct env_disk *d, int errno_value)
{
    return descriptors_wait(&d->descriptors, errno_value,
                            !pthread_equal(pthread_self(), atomic_load(&d->loop)));
}

static struct env_disk *disk_of(struct env *env)
{
    return (struct env_disk *)env; /* ENV is the first member of struct env_disk */
}

/* Returns Q_CLOSED if env_disk_cut() has stopped all changes to the disk. */
static int env_disk_check(const struct env_disk *d, const char *verb, const char *path, struct error *e)
{
    return env_disk_is_cut(d) ? error_set(e, Q_CLOSED, "cannot %s %s: this node has stopped", verb, path) : 0;
}

/* False, with errno set, if a test fault makes ACCESS fail. */
static bool passes(const struct env_disk *d, struct disk_access *access)
{
    return d->faults == NULL || disk_faults_begin(d->faults, access);
}

/* Starts to time a system call on a directory, to detect a hang. End the timing with disk_call_remove(). */
static void begin_directory_call(struct env_disk *d, const char *path, struct disk_call *call,
                                 enum disk_verb verb)
{
    disk_call_add(call, &d->calls, disk_calls_file(&d->calls, path));
    disk_call_begin(call, verb, 0);
}

static int open_watched(struct env_disk *d, const char *path, int flags)
{
    struct disk_access creation = {.kind = DISK_ACCESS_CREATE, .path = path};
    struct disk_call call;

    begin_directory_call(d, path, &call, DISK_LOOKUP);
    int fd = (flags & O_EXCL) == 0 || passes(d, &creation) ? open(path, flags | O_CLOEXEC, FILE_MODE) : -1;
    int failure = errno;
    disk_faults_end(&creation, fd >= 0);
    disk_call_remove(&call);
    errno = failure;
    return fd;
}

/* Like env_disk_wait() for errno, but times all waits to open PATH as one CALL, so that a long wait counts as
 * a hanging disk. That holds for any file, because the log may need the waiting thread. CALL starts zeroed;
 * end the timing with disk_call_remove(). */
static bool wait_watched(struct env_disk *d, const char *path, struct disk_call *call)
{
    if (!env_disk_wait(d, errno)) {
        return false;
    }
    if (call->file == DISK_OTHER) {
        enum disk_file file = disk_calls_file(&d->calls, path);

        disk_call_add(call, &d->calls, file != DISK_OTHER ? file : DISK_DATABASE);
        disk_call_begin(call, DISK_DESCRIPTOR, 0);
    }
    return true;
}

static int open_retry(struct env_disk *d, const char *path, int flags)
{
    struct disk_call wait = {0};
    int fd;

    do {
        fd = descriptor_above(open_watched(d, path, flags));
    } while (fd < 0 && (errno == EINTR || wait_watched(d, path, &wait)));
    disk_call_remove(&wait);
    if (fd >= 0 && (flags & O_CREAT) != 0) {
        /* Set the new file's permissions explicitly, so that the process's umask has no effect. */
        (void)fchmod(fd, FILE_MODE);
    }
    return fd;
}

static const char *node_path(const struct env_disk *d, const char *name, char ret_path[NODE_PATH_MAX])
{
    snprintf(ret_path, NODE_PATH_MAX, "%s/%s", d->calls.dir, name);
    return ret_path;
}

/* True if PATH is the file NAME in the node's directory. */
static bool is_node_file(const struct env_disk *d, const char *path, const char *name)
{
    char own[NODE_PATH_MAX];

    return d->calls.dir[0] != '\0' && strcmp(path, node_path(d, name, own)) == 0;
}

/* The attempts at one call of the guard. Starts zeroed. */
struct guard_wait {
    struct disk_call call;
    uint64_t until_us;
};

/* True if a call of the guard that has returned FAILURE should be retried. Waits for a free descriptor, and
 * for CONNECTION_BUSY_MS for another program. */
static bool wait_for_guard(struct env_disk *d, int failure, struct guard_wait *wait)
{
    bool retries = false;

    if (failure == EAGAIN) {
        wait->until_us =
            wait->until_us != 0 ? wait->until_us : clock_us() + CONNECTION_BUSY_MS * UINT64_C(1000);
        retries = clock_us() < wait->until_us && !env_disk_is_cut(d);
        nanosleep(&(struct timespec){.tv_nsec = LOCK_RETRY_NS}, NULL);
    } else if (failure != 0) {
        errno = failure;
        retries = wait_watched(d, d->calls.dir, &wait->call);
    }
    if (!retries) {
        disk_call_remove(&wait->call);
    }
    return retries;
}

/* Calls ACT until it succeeds, or the wait is over. Returns 0 or an errno. */
static int ask_guard(struct env_disk *d, int (*act)(struct database_guard *g))
{
    struct guard_wait wait = {.until_us = 0};
    int failure;

    do {
        failure = env_disk_is_cut(d) ? ECANCELED : act(&d->guard);
    } while (wait_for_guard(d, failure, &wait));
    return failure;
}

static int guard_failed(int failure, const char *path, struct error *e)
{
    return failure == EAGAIN
               ? error_set(e, Q_IO, "cannot lock %s: database is locked by another program", path)
               : error_errno(e, failure, "cannot lock %s", path);
}

static bool same_file(int a, int b)
{
    struct stat x, y;

    return fstat(a, &x) == 0 && fstat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

/* Opens a second descriptor, with O_DIRECT, for the file that PLAIN has open. Returns -1 if that fails. */
static int open_direct(struct env_disk *d, const char *path, int flags, int plain)
{
    int fd = open_retry(d, path, (flags & ~(O_CREAT | O_EXCL)) | O_DIRECT);

    if (fd >= 0 && !same_file(fd, plain)) {
        close(fd);
        fd = -1;
    }
    return fd;
}

static struct env_file *file_new(const char *path)
{
    size_t n = strlen(path) + 1;
    struct env_file *f = calloc(1, sizeof *f + n);

    if (f != NULL) {
        f->magic = FILE_MAGIC;
        f->fd = f->direct_fd = -1;
        memcpy(f->path, path, n);
    }
    return f;
}

static int open_database_retry(struct env_disk *d, const char *path, struct database_file **ret_database,
                               struct error *e)
{
    struct disk_call wait = {0};
    int rv;

    do {
        errno = 0;
        rv = database_file_open(path, ret_database, e);
    } while (rv != 0 && wait_watched(d, path, &wait));
    disk_call_remove(&wait);
    return rv;
}

/* Lets F read the file that SQLite has open as the node's database. Returns false if there is none. */
static bool share_database(struct env_file *f)
{
    struct held_file *held = f->watched_as == DISK_DATABASE ? held_files_find(&f->disk->held, f->path) : NULL;

    if (held == NULL || held_file_database(held) == NULL) {
        held_file_release(held);
        return false;
    }
    f->held = held;
    f->database = held_file_database(held);
    return true;
}

static int open_database(struct env_file *f, struct env_file **ret_file, struct error *e)
{
    int rv = share_database(f) ? 0 : open_database_retry(f->disk, f->path, &f->database, e);

    if (rv != 0) {
        env_disk_close(f);
        return rv;
    }
    *ret_file = f;
    return 0;
}

int env_disk_open(struct env *env, const char *path, unsigned flags, struct env_file **ret_file,
                  struct error *e)
{
    struct env_file *f = file_new(path);
    int how = flags & ENV_WRITE ? O_RDWR : O_RDONLY;
    int rv;

    if (f == NULL) {
        return error_set(e, Q_NOMEM, "cannot open %s: out of memory", path);
    }
    f->disk = disk_of(env);
    f->watched_as = disk_calls_file(&f->disk->calls, path);
    if (flags & (ENV_CREATE | ENV_WRITE) && env_disk_check(f->disk, "open", path, e) != 0) {
        env_disk_close(f);
        return Q_CLOSED;
    }
    if (flags & ENV_DATABASE) {
        assert(flags == ENV_DATABASE);
        return open_database(f, ret_file, e);
    }
    if (flags == 0 && f->watched_as == DISK_DATABASE && held_files_has_moved(&f->disk->held, path)) {
        return open_database(f, ret_file, e);
    }
    how |= flags & ENV_CREATE ? O_CREAT | O_EXCL : 0;
    how |= flags & ENV_DURABLE ? O_DSYNC : 0;
    f->durable = (flags & ENV_DURABLE) != 0;
    f->fd = open_retry(f->disk, path, how);
    if (f->fd < 0) {
        rv = errno == EEXIST ? error_set(e, Q_CONFLICT, "cannot make %s: it exists", path)
                             : error_errno(e, errno, "cannot open %s", path);
        env_disk_close(f);
        return rv;
    }
    if (flags & ENV_DIRECT) {
        f->direct_fd = open_direct(f->disk, path, how, f->fd);
    }
    if (f->durable) { /* only the Raft log and the file `meta` are opened as durable */
        f->held = held_files_add(&f->disk->held, path, NULL);
        f->reports_writes = f->disk->faults != NULL && disk_faults_needs_writes(f->disk->faults, f->fd);
    }
    *ret_file = f;
    return 0;
}

void env_disk_close(struct env_file *f)
{
    if (f == NULL) {
        return;
    }
    assert(f->magic == FILE_MAGIC && f->writes_in_flight == 0);
    if (f->held != NULL) {
        held_file_release(f->held);
    } else {
        database_file_close(f->database);
    }
    /* Errors of close() are ignored: all data that must survive was synced before. */
    if (f->fd >= 0) {
        if (f->is_lock && f == atomic_load(&f->disk->directory_lock)) {
            atomic_store(&f->disk->directory_lock, NULL);
            database_guard_release(&f->disk->guard);
        }
        if (f->is_lock) {
            descriptor_forget(f->fd);
        }
        close(f->fd);
    }
    if (f->direct_fd >= 0) {
        close(f->direct_fd);
    }
    f->magic = 0;
    free(f);
}

int env_disk_size(struct env_file *f, uint64_t *ret_size, struct error *e)
{
    struct stat st;

    if (f->database != NULL) {
        return database_file_size(f->database, ret_size, e);
    }
    if (fstat(f->fd, &st) != 0) {
        return error_errno(e, errno, "cannot get the size of %s", f->path);
    }
    *ret_size = (uint64_t)st.st_size;
    return 0;
}

/* Starts to time an I/O call on the file F, to detect a hang; end the timing with disk_call_remove(). Each
 * I/O call needs its own CALL, because threads may share F. */
static void begin_call(const struct env_file *f, struct disk_call *call, enum disk_verb verb, uint64_t n)
{
    disk_call_add(call, &f->disk->calls, f->watched_as);
    disk_call_begin(call, verb, n);
}

static int read_fully(struct env_file *f, uint64_t offset, void *p, size_t n, size_t *ret_n, struct error *e)
{
    size_t got = 0;

    if (f->database != NULL) {
        return database_file_read(f->database, offset, p, n, ret_n, e);
    }
    while (got < n) {
        ssize_t r = pread(f->fd, (char *)p + got, n - got, (off_t)(offset + got));

        if (r < 0 && errno == EINTR) {
            continue;
        }
        if (r < 0) {
            return error_errno(e, errno, "read of %zu bytes at offset %" PRIu64 " of %s", n - got,
                               offset + got, f->path);
        }
        if (r == 0) {
            break;
        }
        got += (size_t)r;
    }
    *ret_n = got;
    return 0;
}

int env_disk_read(struct env_file *f, uint64_t offset, void *p, size_t n, size_t *ret_n, struct error *e)
{
    struct disk_call call;

    begin_call(f, &call, DISK_READ, n);
    int rv = read_fully(f, offset, p, n, ret_n, e);
    if (!passes(f->disk, &(struct disk_access){.kind = DISK_ACCESS_READ, .path = f->path})) {
        rv = error_errno(e, errno, "read of %zu bytes at offset %" PRIu64 " of %s", n, offset, f->path);
    }
    disk_call_remove(&call);
    return rv;
}

int env_disk_write_error(const struct env_file *f, uint64_t offset, size_t n, int errno_value,
                         struct error *e)
{
    return error_errno(e, errno_value, "write of %zu bytes at offset %" PRIu64 " of %s", n, offset, f->path);
}

static int write_fully(struct env_file *f, uint64_t offset, const void *p, size_t n, struct error *e)
{
    size_t put = 0;

    while (put < n) {
        ssize_t r = pwrite(f->fd, (const char *)p + put, n - put, (off_t)(offset + put));

        if (r < 0 && errno == EINTR) {
            continue;
        }
        if (r <= 0) {
            return env_disk_write_error(f, offset + put, n - put, r < 0 ? errno : EIO, e);
        }
        put += (size_t)r;
    }
    return 0;
}

int env_disk_write(struct env_file *f, uint64_t offset, const void *p, size_t n, struct error *e)
{
    struct disk_access access = {.kind = DISK_ACCESS_WRITE,
                                 .path = f->path,
                                 .fd = f->fd,
                                 .offset = offset,
                                 .parts = &(struct iovec){(void *)(uintptr_t)p, n},
                                 .count = 1};
    struct disk_call call;

    TRY(env_disk_check(f->disk, "write to", f->path, e));
    begin_call(f, &call, DISK_WRITE, n);
    int rv = passes(f->disk, &access) ? write_fully(f, offset, p, n, e)
                                      : env_disk_write_error(f, offset, n, errno, e);
    disk_faults_end(&access, rv == 0);
    disk_call_remove(&call);
    return rv;
}

int env_disk_write_fd(const struct env_file *f, const void *data, size_t len, uint64_t offset)
{
    bool aligned = (uintptr_t)data % ENV_BLOCK == 0 && len % ENV_BLOCK == 0 && offset % ENV_BLOCK == 0;

    assert(f->magic == FILE_MAGIC);
    return aligned && f->direct_fd >= 0 ? f->direct_fd : f->fd;
}

int env_disk_sync(struct env_file *f, struct error *e)
{
    struct disk_access access = {.kind = DISK_ACCESS_SYNC, .path = f->path, .fd = f->fd};
    struct disk_call call;
    uint64_t size = 0;

    TRY(env_disk_check(f->disk, "sync", f->path, e));
    if (disk_file_is_side(f->watched_as)) {
        TRY(env_disk_size(f, &size, e));
    }
    begin_call(f, &call, DISK_SYNC, size);
    /* fdatasync() suffices: it also writes the metadata needed to read the data back, such as a new size. */
    int rv = passes(f->disk, &access) && fdatasync(f->fd) == 0
                 ? 0
                 : error_errno(e, errno, "cannot sync %s", f->path);
    disk_call_remove(&call);
    return rv;
}

/* Starts to time a system call that deletes or replaces the file PATH, if that exists. The larger the file,
 * the later the call counts as hanging. */
static void begin_removal(struct disk_call *call, const char *path)
{
    struct stat st;

    disk_call_begin(call, DISK_LOOKUP, 0);
    disk_call_begin(call, DISK_CHANGE,
                    call->file != DISK_OTHER && stat(path, &st) == 0 ? (uint64_t)st.st_size : 0);
}

/* Locks the file at PATH, which is about to become the node's database. */
static int guard_new_database(struct env_disk *d, const char *path, struct error *e)
{
    struct guard_wait wait = {.until_us = 0};
    int failure;

    do {
        failure = database_guard_add_database(&d->guard, path);
    } while (wait_for_guard(d, failure, &wait));
    return failure == 0 ? 0 : guard_failed(failure, path, e);
}

int env_disk_rename(struct env *env, const char *from, const char *to, struct error *e)
{
    struct held_change change = {.from = from, .to = to};
    struct disk_access access = {.kind = DISK_ACCESS_RENAME, .path = to, .from = from};
    struct disk_call call;

    TRY(env_disk_check(disk_of(env), "rename", from, e));
    if (is_node_file(disk_of(env), to, "db.sqlite")) {
        TRY(guard_new_database(disk_of(env), from, e));
    }
    begin_directory_call(disk_of(env), to, &call, DISK_LOOKUP);
    begin_removal(&call, to);
    held_files_begin_change(&disk_of(env)->held, &change);
    int rv = passes(disk_of(env), &access) && rename(from, to) == 0
                 ? 0
                 : error_errno(e, errno, "cannot rename %s to %s", from, to);
    disk_faults_end(&access, rv == 0);
    held_files_end_change(&disk_of(env)->held, &change, rv == 0);
    disk_call_remove(&call);
    return rv;
}

int env_disk_unlink(struct env *env, const char *path, struct error *e)
{
    struct held_change change = {.to = path};
    struct disk_access access = {.kind = DISK_ACCESS_DELETE, .path = path};
    struct disk_call call;

    TRY(env_disk_check(disk_of(env), "unlink", path, e));
    if (is_node_file(disk_of(env), path,
                     "db.sqlite-shm")) { /* or another program would create an unlocked one */
        int failure = ask_guard(disk_of(env), database_guard_replace_index);

        return failure == 0 ? 0 : guard_failed(failure, path, e);
    }
    begin_directory_call(disk_of(env), path, &call, DISK_LOOKUP);
    begin_removal(&call, path);
    held_files_begin_change(&disk_of(env)->held, &change);
    int rv = passes(disk_of(env), &access) && unlink(path) == 0
                 ? 0
                 : error_errno(e, errno, "cannot unlink %s", path);
    disk_faults_end(&access, rv == 0);
    held_files_end_change(&disk_of(env)->held, &change, rv == 0 || rv == Q_NOT_FOUND);
    disk_call_remove(&call);
    return rv;
}

int env_disk_make_dir(struct env *env, const char *path, struct error *e)
{
    struct disk_access access = {.kind = DISK_ACCESS_MAKE_DIR, .path = path};
    struct stat st;

    TRY(env_disk_check(disk_of(env), "make directory", path, e));
    bool is_made = passes(disk_of(env), &access) && mkdir(path, DIR_MODE) == 0;
    disk_faults_end(&access, is_made);
    if (is_made) {
        if (stat(path, &st) == 0 && (st.st_mode & DIR_MODE) != DIR_MODE) {
            /* Restore the permission bits that the process's umask has removed. */
            (void)chmod(path, st.st_mode | DIR_MODE);
        }
        return 0;
    }
    if (errno != EEXIST || stat(path, &st) != 0) {
        return error_errno(e, errno, "cannot make directory %s", path);
    }
    if (!S_ISDIR(st.st_mode)) {
        return error_set(e, Q_CONFLICT, "cannot make directory %s: a file of that name exists", path);
    }
    return 0;
}

int env_disk_sync_dir(struct env *env, const char *path, struct error *e)
{
    struct disk_access access = {.kind = DISK_ACCESS_SYNC_DIR, .path = path};
    struct disk_call call;

    TRY(env_disk_check(disk_of(env), "sync directory", path, e));
    int fd = open_retry(disk_of(env), path, O_RDONLY | O_DIRECTORY);
    if (fd < 0) {
        return error_errno(e, errno, "cannot open directory %s", path);
    }
    begin_directory_call(disk_of(env), path, &call, DISK_SYNC_NAMES);
    int rv = passes(disk_of(env), &access) && fsync(fd) == 0
                 ? 0
                 : error_errno(e, errno, "cannot sync directory %s", path);
    disk_call_remove(&call);
    close(fd);
    return rv;
}

int env_disk_list_dir(struct env *env, const char *path, void (*each)(void *ctx, const char *name), void *ctx,
                      struct error *e)
{
    int fd = open_retry(disk_of(env), path, O_RDONLY | O_DIRECTORY);
    DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
    struct dirent *entry;
    int rv = 0;

    if (dir == NULL) {
        rv = error_errno(e, errno, "cannot open directory %s", path);
        if (fd >= 0) {
            close(fd);
        }
        return rv;
    }
    while (errno = 0, (entry = readdir(dir)) != NULL) {
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) {
            each(ctx, entry->d_name);
        }
    }
    if (errno != 0) {
        rv = error_errno(e, errno, "cannot list directory %s", path);
    }
    closedir(dir);
    return rv;
}

int env_disk_lock(struct env *env, const char *path, struct env_file **ret_file, struct error *e)
{
    struct env_file *f = file_new(path);
    int rv;

    if (f == NULL) {
        return error_set(e, Q_NOMEM, "cannot lock %s: out of memory", path);
    }
    f->disk = disk_of(env);
    f->fd = open_retry(f->disk, path, O_RDWR | O_CREAT);
    if (f->fd < 0) {
        rv = errno == EACCES
                 ? error_errno(e, errno, "cannot open %s as user %u, to whom the directory must belong", path,
                               (unsigned)getuid())
                 : error_errno(e, errno, "cannot open %s", path);
        goto fail;
    }
    /* flock() belongs to the open file and not to the process: a second lock in this process conflicts too,
     * and closing another descriptor of the file does not drop the lock. */
    if (flock(f->fd, LOCK_EX | LOCK_NB) != 0) {
        rv = errno == EWOULDBLOCK
                 ? error_set(
                       e, Q_CONFLICT,
                       "%s is in use by another process, or by another node of this one: stop that first",
                       path)
                 : error_errno(e, errno, "cannot lock %s", path);
        goto fail;
    }
    f->is_lock = true;
    descriptor_close_on_fork(f->fd);
    if (is_node_file(f->disk, path, "lock")) {
        atomic_store(&f->disk->directory_lock, f);
    }
    *ret_file = f;
    return 0;

fail:
    env_disk_close(f);
    return rv;
}

/* The descriptor keeps its number, because other threads write to the file. */
bool env_disk_renew_lock(struct env_disk *d)
{
    struct env_file *lock = atomic_load(&d->directory_lock);
    struct stat own, named;

    if (lock == NULL || env_disk_is_cut(d) || fstat(lock->fd, &own) != 0 ||
        (stat(lock->path, &named) == 0 && named.st_dev == own.st_dev && named.st_ino == own.st_ino)) {
        return false;
    }
    int fd = open_retry(d, lock->path, O_RDWR | O_CREAT);
    if (fd < 0) {
        return false;
    }
    bool is_renewed = flock(fd, LOCK_EX | LOCK_NB) == 0 && dup3(fd, lock->fd, O_CLOEXEC) >= 0;
    close(fd);
    return is_renewed;
}

static bool has_database_moved(struct env_disk *d)
{
    char path[NODE_PATH_MAX];

    return held_files_has_moved(&d->held, node_path(d, "db.sqlite", path)) ||
           held_files_has_moved(&d->held, node_path(d, "db.sqlite-wal", path));
}

/* A database or WAL that is not at its path lasts only as long as the connections. They are not reopened
 * then, and checkpoints continue: no program opens that WAL any more. */
static bool has_lost_wal_index(struct env_disk *d)
{
    return database_guard_index_is_lost(&d->guard) && !has_database_moved(d);
}

bool env_disk_renew_wal_index(struct env_disk *d)
{
    return !env_disk_is_cut(d) && database_guard_renew_index(&d->guard) && !has_database_moved(d);
}

int env_disk_space(struct env *env, const char *path, uint64_t *ret_free, struct error *e)
{
    struct statvfs st;
    struct disk_call call;

    if (!pthread_equal(pthread_self(), atomic_load(&disk_of(env)->loop))) {
        database_guard_sweep(&disk_of(env)->guard); /* a replaced database takes space until it is closed */
    }
    begin_directory_call(disk_of(env), path, &call, DISK_LOOKUP);
    int rv = statvfs(path, &st), failure = errno;
    disk_call_remove(&call);
    if (rv != 0) {
        return error_errno(e, failure, "cannot get the free space of the file system of %s", path);
    }
    /* Use f_bavail, not f_bfree: blocks reserved for root do not count as free, whichever user runs the
     * node. */
    *ret_free = (uint64_t)st.f_bavail * st.f_frsize;
    if (disk_of(env)->faults != NULL) {
        *ret_free = disk_faults_space(disk_of(env)->faults, path, *ret_free);
    }
    return 0;
}

/* ---- SQLite's files: a VFS on top of the default VFS ---- */

struct disk_vfs {
    struct vfs_layer layer;
    struct env_disk *disk;
};

struct disk_vfs_file {
    struct vfs_layer_file layer;
    struct disk_call call;
    struct held_file *held; /* detects a replaced database or WAL file; NULL for other files */
    struct wal_locks_user user;
    bool has_spare;           /* true if the file below is the spare of HELD */
    bool has_suspended_guard; /* true from a request for the exclusive lock until the next unlock */
};

static struct disk_vfs_file *file_of(sqlite3_file *f)
{
    return (struct disk_vfs_file *)(void *)f;
}

static struct env_disk *disk_of_file(sqlite3_file *f)
{
    return ((struct disk_vfs *)(void *)file_of(f)->layer.layer)->disk;
}

static bool is_guarded(sqlite3_file *f)
{
    return file_of(f)->call.file == DISK_DATABASE;
}

static struct disk_call *call_of(sqlite3_file *f)
{
    return &((struct disk_vfs_file *)(void *)f)->call;
}

static sqlite3_file *below(sqlite3_file *f)
{
    return ((struct vfs_layer_file *)(void *)f)->below;
}

/* True if env_disk_cut() has stopped all changes to the disk. In that case it sets errno, from which SQLite
 * takes the text of the error. */
static bool file_is_cut(sqlite3_file *f)
{
    bool cut = env_disk_is_cut(disk_of_file(f));

    errno = cut ? ECANCELED : errno;
    return cut;
}

static void leave_wal_index(sqlite3_file *f)
{
    if (file_of(f)->user.locks != NULL) {
        wal_locks_leave(&file_of(f)->user);
        database_guard_leave(&disk_of_file(f)->guard);
    }
}

/* The guard has its lock again before the connection gives up its own. */
static int file_unlock(sqlite3_file *f, int level)
{
    sqlite3_file *b = below(f);

    if (file_of(f)->has_suspended_guard) {
        file_of(f)->has_suspended_guard = false;
        b->pMethods->xUnlock(b, SQLITE_LOCK_SHARED); /* the next call reports a failure */
        database_guard_resume(&disk_of_file(f)->guard);
    }
    return b->pMethods->xUnlock(b, level);
}

/* The exclusive lock lets a closing connection copy the WAL, which it must not do without its index. */
static int file_lock(sqlite3_file *f, int level)
{
    if (level == SQLITE_LOCK_EXCLUSIVE && is_guarded(f)) {
        if (has_lost_wal_index(disk_of_file(f))) {
            return SQLITE_BUSY;
        }
        file_of(f)->has_suspended_guard = true;
        database_guard_suspend(&disk_of_file(f)->guard);
    }
    return below(f)->pMethods->xLock(below(f), level);
}

static int file_close(sqlite3_file *f)
{
    if (file_of(f)->has_suspended_guard) {
        file_unlock(f, SQLITE_LOCK_NONE);
    }
    disk_call_remove(call_of(f));
    leave_wal_index(f);
    if (file_of(f)->has_spare) {
        spare_file_give_back(held_file_spare(file_of(f)->held));
    }
    held_file_release(file_of(f)->held);
    return file_of(f)->has_spare ? SQLITE_OK : below(f)->pMethods->xClose(below(f));
}

static int file_read(sqlite3_file *f, void *p, int n, sqlite3_int64 offset)
{
    sqlite3_file *b = below(f);

    disk_call_begin(call_of(f), DISK_READ, (uint64_t)n);
    int rc = b->pMethods->xRead(b, p, n, offset);
    disk_call_end(call_of(f));
    return rc;
}

static int file_write(sqlite3_file *f, const void *p, int n, sqlite3_int64 offset)
{
    sqlite3_file *b = below(f);

    disk_call_begin(call_of(f), call_of(f)->file == DISK_WAL ? DISK_COMMIT : DISK_WRITE, (uint64_t)n);
    int rc = file_is_cut(f) ? SQLITE_IOERR_WRITE : b->pMethods->xWrite(b, p, n, offset);
    disk_call_end(call_of(f));
    return rc;
}

static int file_truncate(sqlite3_file *f, sqlite3_int64 size)
{
    sqlite3_file *b = below(f);
    sqlite3_int64 before = 0;

    /* Ignore a failure to get the file's size. The size only extends how long the truncation may take before
     * the disk is reported as hanging. */
    (void)b->pMethods->xFileSize(b, &before);
    disk_call_begin(call_of(f), DISK_CHANGE, before > size ? (uint64_t)(before - size) : 0);
    int rc = file_is_cut(f) ? SQLITE_IOERR_TRUNCATE : b->pMethods->xTruncate(b, size);
    disk_call_end(call_of(f));
    return rc;
}

static int file_sync(sqlite3_file *f, int flags)
{
    sqlite3_file *b = below(f);
    sqlite3_int64 size = 0;

    if (disk_file_is_side(call_of(f)->file)) {
        /* The file's size only extends how long the sync may take before the disk is reported as hanging, so
         * ignore a failure to get it. */
        (void)b->pMethods->xFileSize(b, &size);
    }
    disk_call_begin(call_of(f), DISK_SYNC, (uint64_t)size);
    int rc = file_is_cut(f) ? SQLITE_IOERR_FSYNC : b->pMethods->xSync(b, flags);
    disk_call_end(call_of(f));
    return rc;
}

static int file_control(sqlite3_file *f, int op, void *p)
{
    sqlite3_file *b = below(f);
    bool grows = op == SQLITE_FCNTL_SIZE_HINT || op == SQLITE_FCNTL_CHUNK_SIZE;

    if (op == VFS_LAYER_LOST_WAL_INDEX) {
        *(bool *)p = is_guarded(f) && has_lost_wal_index(disk_of_file(f));
        return SQLITE_OK;
    }
    return grows && file_is_cut(f) ? SQLITE_OK : b->pMethods->xFileControl(b, op, p);
}

static int join_wal_index(sqlite3_file *f)
{
    int failure = ask_guard(disk_of_file(f), database_guard_join);

    if (failure != 0) {
        errno = failure;
        /* After a plain SQLITE_BUSY of xShmMap(), SQLite would report an error of its locking protocol. */
        return failure == EAGAIN ? SQLITE_BUSY_RECOVERY : SQLITE_IOERR_SHMOPEN;
    }
    wal_locks_join(&disk_of_file(f)->wal_locks, &file_of(f)->user);
    return SQLITE_OK;
}

static int file_shm_map(sqlite3_file *f, int page, int page_bytes, int extend, void volatile **ret_p)
{
    sqlite3_file *b = below(f);
    int rc = extend && file_is_cut(f) ? SQLITE_IOERR_SHMSIZE : SQLITE_OK;

    if (rc == SQLITE_OK && is_guarded(f) && file_of(f)->user.locks == NULL) {
        rc = join_wal_index(f);
    }
    return rc == SQLITE_OK ? b->pMethods->xShmMap(b, page, page_bytes, extend, ret_p) : rc;
}

static int file_shm_lock(sqlite3_file *f, int first, int n, int flags)
{
    return wal_locks_change(&((struct disk_vfs_file *)(void *)f)->user, below(f), first, n, flags);
}

static int file_shm_unmap(sqlite3_file *f, int delete_flag)
{
    sqlite3_file *b = below(f);

    leave_wal_index(f);
    return b->pMethods->xShmUnmap(b, file_is_cut(f) ? 0 : delete_flag);
}

static const sqlite3_io_methods methods = {
    .xClose = file_close,
    .xRead = file_read,
    .xWrite = file_write,
    .xTruncate = file_truncate,
    .xSync = file_sync,
    .xLock = file_lock,
    .xUnlock = file_unlock,
    .xFileControl = file_control,
    .xShmMap = file_shm_map,
    .xShmLock = file_shm_lock,
    .xShmUnmap = file_shm_unmap,
};

/* Opens NAME as the file that the other connections use, if the database or its WAL has moved. A node needs a
 * new writer whenever it stops being the leader. Only that connection has SQLITE_OPEN_CREATE. */
static bool open_spare(struct disk_vfs *v, const char *name, struct disk_vfs_file *f, int flags)
{
    bool is_wal = (flags & SQLITE_OPEN_WAL) != 0;
    char path[NODE_PATH_MAX];

    if ((flags & SQLITE_OPEN_CREATE) == 0 || (!is_wal && (flags & SQLITE_OPEN_MAIN_DB) == 0) ||
        name == NULL || !has_database_moved(v->disk)) {
        return false;
    }
    struct held_file *held =
        held_files_find(&v->disk->held, node_path(v->disk, is_wal ? "db.sqlite-wal" : "db.sqlite", path));
    sqlite3_file *spare = held != NULL ? spare_file_borrow(held_file_spare(held), name) : NULL;
    if (spare == NULL) {
        held_file_release(held);
        return false;
    }
    *f = (struct disk_vfs_file){
        .layer = {.base.pMethods = is_wal ? &v->layer.without : &v->layer.with_shared_memory,
                  .below = spare,
                  .layer = &v->layer,
                  .name = name},
        .held = held,
        .has_spare = true};
    disk_call_add(&f->call, &v->disk->calls, is_wal ? DISK_WAL : DISK_DATABASE);
    return true;
}

/* Records F, which SQLite has just opened, if it is the node's database or WAL. Returns 0, or the errno of
 * the failure. ESTALE: the other connections use files that are no longer at these paths, and the new one
 * would mix old and new pages. EAGAIN: another program writes to the database. */
static int hold_sqlite_file(struct env_disk *d, struct disk_vfs_file *f)
{
    char path[NODE_PATH_MAX];
    bool is_wal = f->call.file == DISK_WAL;
    struct database_file *shared = NULL;
    struct error ignored;

    f->held = NULL;
    f->user = (struct wal_locks_user){.locks = NULL};
    f->has_spare = f->has_suspended_guard = false;
    if (!is_wal && f->call.file != DISK_DATABASE) {
        return 0;
    }
    if (has_database_moved(d)) {
        return ESTALE;
    }
    f->held = held_files_find(&d->held, node_path(d, is_wal ? "db.sqlite-wal" : "db.sqlite", path));
    if (f->held != NULL) {
        return 0;
    }
    int failure = is_wal ? 0 : ask_guard(d, database_guard_take);
    if (failure != 0) {
        return failure;
    }
    if (is_wal || open_database_retry(d, f->layer.name, &shared, &ignored) == 0) {
        f->held = held_files_add(&d->held, path, shared);
    }
    if (f->held == NULL) {
        failure = errno != 0 ? errno : ENOMEM;
        return is_wal ? 0 : failure;
    }
    held_file_note_sqlite(f->held, spare_file_open(f->layer.layer->under, f->layer.name,
                                                   is_wal ? SQLITE_OPEN_WAL : SQLITE_OPEN_MAIN_DB));
    return 0;
}

static int vfs_open(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *ret_flags)
{
    struct disk_vfs *v = (struct disk_vfs *)(void *)vfs;
    struct vfs_layer_file *f = (struct vfs_layer_file *)(void *)file;
    struct disk_call wait = {0};
    int rc;

    if ((flags & SQLITE_OPEN_CREATE) != 0 && env_disk_is_cut(v->disk)) {
        f->base.pMethods = NULL;
        errno = ECANCELED;
        return SQLITE_CANTOPEN;
    }
    if (open_spare(v, name, file_of(file), flags)) {
        if (ret_flags != NULL) {
            *ret_flags = flags;
        }
        return SQLITE_OK;
    }
    do {
        errno = 0;
        rc = vfs_layer_open(&v->layer, name, f, flags, ret_flags);
    } while (rc != SQLITE_OK && f->base.pMethods == NULL &&
             wait_watched(v->disk, name != NULL ? name : "", &wait));
    disk_call_remove(&wait);
    disk_call_add(call_of(file), &v->disk->calls,
                  rc == SQLITE_OK && name != NULL ? disk_calls_sqlite_file(&v->disk->calls, name)
                                                  : DISK_OTHER);
    int failure = hold_sqlite_file(v->disk, (struct disk_vfs_file *)(void *)file);
    if (failure != 0) {
        file_close(file);
        f->base.pMethods = NULL;
        errno = failure;
        return failure == EAGAIN ? SQLITE_BUSY : SQLITE_CANTOPEN;
    }
    return rc;
}

static int vfs_delete(sqlite3_vfs *vfs, const char *name, int sync_dir)
{
    struct disk_vfs *v = (struct disk_vfs *)(void *)vfs;

    if (env_disk_is_cut(v->disk)) {
        errno = ECANCELED;
        return SQLITE_IOERR_DELETE;
    }
    struct disk_call call;
    disk_call_add(&call, &v->disk->calls, disk_calls_sqlite_file(&v->disk->calls, name));
    begin_removal(&call, name);
    int rc = v->layer.under->xDelete(v->layer.under, name, sync_dir);
    disk_call_remove(&call);
    return rc;
}

static int vfs_now(sqlite3_vfs *vfs, sqlite3_int64 *ret_ms)
{
    const struct disk_vfs *v = (struct disk_vfs *)(void *)vfs;
    int rc = v->layer.under->xCurrentTimeInt64(v->layer.under, ret_ms);

    *ret_ms += atomic_load_explicit(&v->disk->clock_offset_ms, memory_order_relaxed);
    return rc;
}

int env_disk_open_vfs(struct env_disk *d, const char *faulty_dir, struct error *e)
{
    if (faulty_dir != NULL) {
        struct disk_faults *faults = disk_faults_new(faulty_dir, &d->loop);

        TRY(fault_vfs_new(faults, &d->fault_vfs, e));
        d->faults = faults;
    }
    TRY(vfs_layer_new(sizeof(struct disk_vfs), d->fault_vfs != NULL ? d->fault_vfs->name : NULL, "node",
                      vfs_open, sizeof(struct disk_vfs_file), &methods, &d->vfs, e));
    d->vfs->vfs.xDelete = vfs_delete;
    d->vfs->vfs.xCurrentTimeInt64 = vfs_now;
    ((struct disk_vfs *)(void *)d->vfs)->disk = d;
    return 0;
}

void env_disk_end(struct env_disk *d)
{
    if (d->ended != NULL) {
        d->ended(d->ended_ctx);
    }
    vfs_layer_free(d->vfs);
    descriptors_close(&d->descriptors);
    disk_calls_close(&d->calls);
    held_files_close(&d->held);
    database_guard_close(&d->guard);
    fault_vfs_release(d->fault_vfs);
}
