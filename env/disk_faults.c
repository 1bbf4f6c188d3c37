#include "env/disk_faults.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "env/clock.h"
#include "env/unsynced.h"

enum { BLOCK = 4096, SECTOR = 512, LOOP_DELAY_MS = 1000 };

enum power { POWER_ON, POWER_READS_ONLY, POWER_OFF };

struct disk_faults {
    /* Guards UNSYNCED, and is held during each change that it records. Take it before LOCK. */
    pthread_mutex_t changing;
    struct unsynced unsynced;
    pthread_mutex_t lock; /* guards the following fields; never held during a system call on a file */
    pthread_cond_t changed;
    enum power power;
    struct disk_fault faults[DISK_FAULT_KINDS];
    uint64_t free_bytes; /* while the disk is full */
    const _Atomic pthread_t *loop;
    char dir[];
};

struct disk_faults *disk_faults_new(const char *dir, const _Atomic pthread_t *loop)
{
    size_t n = strlen(dir) + 1;
    struct disk_faults *f = calloc(1, sizeof *f + n);

    if (f != NULL) {
        f->loop = loop;
        memcpy(f->dir, dir, n);
        pthread_mutex_init(&f->changing, NULL);
        pthread_mutex_init(&f->lock, NULL);
        pthread_cond_init(&f->changed, NULL);
        unsynced_init(&f->unsynced, f->dir);
    }
    return f;
}

void disk_faults_free(struct disk_faults *f)
{
    if (f != NULL) {
        unsynced_close(&f->unsynced);
        pthread_cond_destroy(&f->changed);
        pthread_mutex_destroy(&f->lock);
        pthread_mutex_destroy(&f->changing);
        free(f);
    }
}

const char *disk_faults_dir(const struct disk_faults *f)
{
    return f->dir;
}

/* ---- Setting faults ---- */

void disk_faults_set(struct disk_faults *f, enum disk_fault_kind kind, const struct disk_fault *fault)
{
    pthread_mutex_lock(&f->lock);
    f->faults[kind] = *fault;
    if (kind == DISK_FAULT_FULL) {
        f->free_bytes = 0;
    }
    pthread_cond_broadcast(&f->changed);
    pthread_mutex_unlock(&f->lock);
}

struct disk_fault disk_faults_get(struct disk_faults *f, enum disk_fault_kind kind)
{
    pthread_mutex_lock(&f->lock);
    struct disk_fault fault = f->faults[kind];
    pthread_mutex_unlock(&f->lock);
    return fault;
}

bool disk_faults_are_on(struct disk_faults *f)
{
    pthread_mutex_lock(&f->lock);
    bool are_on = f->power != POWER_ON;
    for (unsigned kind = 0; kind < DISK_FAULT_KINDS; kind++) {
        are_on = are_on || f->faults[kind].is_on;
    }
    pthread_mutex_unlock(&f->lock);
    return are_on;
}

static void lower_power(struct disk_faults *f, enum power power)
{
    pthread_mutex_lock(&f->lock);
    f->power = power > f->power ? power : f->power;
    pthread_cond_broadcast(&f->changed);
    pthread_mutex_unlock(&f->lock);
}

void disk_faults_stop(struct disk_faults *f)
{
    lower_power(f, POWER_READS_ONLY);
}

int disk_faults_cut_power(struct disk_faults *f, struct error *e)
{
    lower_power(f, POWER_OFF);
    pthread_mutex_lock(&f->changing);
    int rv = unsynced_undo(&f->unsynced, e);
    pthread_mutex_unlock(&f->changing);
    return rv;
}

void disk_faults_kill_process(void)
{
    kill(getpid(), SIGKILL);
    _exit(EXIT_FAILURE); /* the first process of a container ignores its own signal */
}

/* ---- Slow and failing calls ---- */

/* Returns the rest of PATH after the directory, or NULL if PATH is outside. */
static const char *name_below(const struct disk_faults *f, const char *path)
{
    size_t n = strlen(f->dir);

    return strncmp(path, f->dir, n) == 0 && (path[n] == '/' || path[n] == '\0') ? path + n : NULL;
}

static bool matches(const struct disk_fault *fault, const struct disk_access *a, const char *name)
{
    static const unsigned calls[DISK_ACCESS_DELETE + 1] = {
        [DISK_ACCESS_READ] = DISK_FAULT_READS,
        [DISK_ACCESS_WRITE] = DISK_FAULT_WRITES,
        [DISK_ACCESS_DURABLE_WRITE] = DISK_FAULT_WRITES | DISK_FAULT_SYNCS,
        [DISK_ACCESS_SYNC] = DISK_FAULT_SYNCS,
        [DISK_ACCESS_SYNC_DIR] = DISK_FAULT_SYNCS,
    };

    return fault->is_on && (fault->calls & calls[a->kind]) != 0 && strstr(name, fault->file) != NULL;
}

/* Sleeps as long as the slow disk demands. The caller holds LOCK. */
static void delay(struct disk_faults *f, const struct disk_access *a, const char *name)
{
    struct disk_fault *slow = &f->faults[DISK_FAULT_SLOW];

    if (!matches(slow, a, name)) {
        return;
    }
    slow->hits++;
    uint64_t began_ms = clock_ms() + 1, limit_ms = LOOP_DELAY_MS;
    while (f->power == POWER_ON && matches(slow, a, name)) {
        bool is_limited = slow->delay_ms > limit_ms;
        uint64_t until_ms = began_ms + (is_limited ? limit_ms : slow->delay_ms);
        struct timespec until = {.tv_sec = (time_t)(until_ms / 1000),
                                 .tv_nsec = (long)(until_ms % 1000) * 1000000};

        if (pthread_cond_clockwait(&f->changed, &f->lock, CLOCK_MONOTONIC, &until) == 0) {
            continue;
        }
        /* Ask only now: a thread that blocks in urgent work has passed the loop on (loop_runner.h). */
        if (!is_limited || pthread_equal(pthread_self(), atomic_load(f->loop))) {
            break;
        }
        limit_ms = UINT64_MAX;
    }
}

/* The node continues if it cannot save these files. It saves them in the directory itself. */
static bool is_dispensable(const char *name)
{
    return name[0] == '\0' || strncmp(name, "/events", strlen("/events")) == 0 ||
           strncmp(name, "/members", strlen("/members")) == 0 || strcmp(name, "/lock") == 0;
}

/* True if this is the call that fails. The caller holds LOCK. */
static bool takes_error(struct disk_faults *f, const struct disk_access *a, const char *name)
{
    struct disk_fault *error = &f->faults[DISK_FAULT_ERROR];

    if (!matches(error, a, name) || (error->file[0] == '\0' && is_dispensable(name))) {
        return false;
    }
    if (error->skip > 0) {
        error->skip--;
        return false;
    }
    error->hits++;
    error->is_on = false;
    return true;
}

[[noreturn]] static void die_during(const struct disk_access *a)
{
    if (a->count > 0) {
        /* A descriptor with O_DIRECT may refuse this length: the write is then torn at its start. */
        UNUSED ssize_t n =
            pwrite(a->fd, a->parts->iov_base, a->parts->iov_len / 2 / SECTOR * SECTOR, (off_t)a->offset);
    }
    disk_faults_kill_process();
}

/* Returns 0, or the errno with which the access fails. */
static int delay_or_fail(struct disk_faults *f, const struct disk_access *a, const char *name)
{
    pthread_mutex_lock(&f->lock);
    delay(f, a, name);
    int failure = f->power == POWER_OFF ? ECANCELED : 0;
    if (failure == 0 && takes_error(f, a, name)) {
        failure = EIO;
    }
    bool kills = failure == EIO && f->faults[DISK_FAULT_ERROR].kills;
    pthread_mutex_unlock(&f->lock);
    if (kills) {
        die_during(a);
    }
    return failure;
}

/* ---- A full disk ---- */

static uint64_t whole_blocks(uint64_t bytes)
{
    return (bytes + BLOCK - 1) / BLOCK * BLOCK;
}

static uint64_t bytes_written(const struct disk_access *a)
{
    uint64_t bytes = 0;

    for (int i = 0; i < a->count; i++) {
        bytes += a->parts[i].iov_len;
    }
    return bytes;
}

/* Returns the space that the access takes, and sets A->freed. */
static uint64_t measure(struct disk_access *a)
{
    struct stat st;

    if (a->kind == DISK_ACCESS_MAKE_DIR) {
        return stat(a->path, &st) != 0 ? BLOCK : 0;
    }
    if (a->kind == DISK_ACCESS_RENAME || a->kind == DISK_ACCESS_DELETE) {
        a->freed = lstat(a->path, &st) == 0 ? whole_blocks((uint64_t)st.st_size) : 0;
    }
    if (a->kind != DISK_ACCESS_TRUNCATE && a->count == 0) {
        return 0;
    }
    uint64_t before = whole_blocks(a->fd >= 0 && fstat(a->fd, &st) == 0 ? (uint64_t)st.st_size : a->size);
    uint64_t after = whole_blocks(a->offset + bytes_written(a));
    a->freed = a->kind == DISK_ACCESS_TRUNCATE && before > after ? before - after : 0;
    return after > before ? after - before : 0;
}

/* Returns 0, or the errno with which the change fails. */
static int admit(struct disk_faults *f, struct disk_access *a)
{
    struct disk_fault *full = &f->faults[DISK_FAULT_FULL];
    uint64_t needed = measure(a);

    pthread_mutex_lock(&f->lock);
    int failure = 0;
    if (f->power != POWER_ON) {
        failure = ECANCELED;
    } else if (full->is_on && needed > f->free_bytes) {
        failure = ENOSPC;
        full->hits++;
    } else if (full->is_on) {
        f->free_bytes -= needed;
    }
    pthread_mutex_unlock(&f->lock);
    return failure;
}

uint64_t disk_faults_space(struct disk_faults *f, const char *path, uint64_t free_bytes)
{
    pthread_mutex_lock(&f->lock);
    if (f->faults[DISK_FAULT_FULL].is_on && name_below(f, path) != NULL && f->free_bytes < free_bytes) {
        f->faults[DISK_FAULT_FULL].hits++;
        free_bytes = f->free_bytes;
    }
    pthread_mutex_unlock(&f->lock);
    return free_bytes;
}

/* ---- Accesses ---- */

/* Records the access. Returns true if a power cut must wait for its end. A sync counts from its start, which
 * is safe: a real disk may have written everything by then. */
static bool record(struct unsynced *u, struct disk_access *a)
{
    switch (a->kind) {
    case DISK_ACCESS_READ: return false;
    case DISK_ACCESS_DURABLE_WRITE:
        unsynced_note_durable_write(u, a->fd, a->offset, a->parts, a->count);
        return false;
    case DISK_ACCESS_SYNC: unsynced_note_sync(u, a->fd); return false;
    case DISK_ACCESS_SYNC_DIR: unsynced_note_directory_sync(u, a->path); return false;
    case DISK_ACCESS_WRITE: unsynced_note_change(u, a->fd, a->offset, bytes_written(a)); break;
    case DISK_ACCESS_TRUNCATE: unsynced_note_change(u, a->fd, a->offset, UINT64_MAX); break;
    case DISK_ACCESS_CREATE:
    case DISK_ACCESS_MAKE_DIR: a->name = unsynced_begin_name(u, UNSYNCED_CREATE, a->path, NULL); break;
    case DISK_ACCESS_RENAME: a->name = unsynced_begin_name(u, UNSYNCED_RENAME, a->path, a->from); break;
    case DISK_ACCESS_DELETE: a->name = unsynced_begin_name(u, UNSYNCED_DELETE, a->path, NULL); break;
    }
    return true;
}

/* The directory's own name belongs to its parent. A rename across the border is durable at once. */
static bool is_own(const struct disk_faults *f, const struct disk_access *a, const char *name)
{
    return name != NULL && (name[0] != '\0' || a->kind == DISK_ACCESS_SYNC_DIR) &&
           (a->from == NULL || name_below(f, a->from) != NULL);
}

/* Asks the kernel, so that a power cut also shows a file that the node has opened wrongly. */
static bool is_durable(int fd)
{
    return fd >= 0 && (fcntl(fd, F_GETFL) & O_DSYNC) != 0;
}

bool disk_faults_begin(struct disk_faults *f, struct disk_access *a)
{
    const char *name = name_below(f, a->path);
    int before = errno;

    if (!is_own(f, a, name)) {
        return true;
    }
    if (a->kind == DISK_ACCESS_WRITE && is_durable(a->fd)) {
        a->kind = DISK_ACCESS_DURABLE_WRITE;
    }
    int failure = delay_or_fail(f, a, name);
    if (failure == 0 && a->kind != DISK_ACCESS_READ) {
        pthread_mutex_lock(&f->changing);
        failure = admit(f, a);
        if (failure == 0 && record(&f->unsynced, a)) {
            a->locked = f;
        } else {
            pthread_mutex_unlock(&f->changing);
        }
    }
    errno = failure != 0 ? failure : before;
    return failure == 0;
}

void disk_faults_end(struct disk_access *a, bool has_happened)
{
    struct disk_faults *f = a->locked;
    int failure = errno;

    if (f == NULL) {
        return;
    }
    if (a->kind >= DISK_ACCESS_CREATE) {
        unsynced_end_name(&f->unsynced, a->name, has_happened);
    }
    pthread_mutex_lock(&f->lock);
    f->free_bytes += has_happened ? a->freed : 0;
    pthread_mutex_unlock(&f->lock);
    pthread_mutex_unlock(&f->changing);
    a->locked = NULL;
    errno = failure;
}

bool disk_faults_needs_writes(struct disk_faults *f, int fd)
{
    pthread_mutex_lock(&f->changing);
    bool has_changes = unsynced_has_changes(&f->unsynced, fd);
    pthread_mutex_unlock(&f->changing);
    return has_changes || !is_durable(fd);
}

struct unsynced_file *disk_faults_hold(struct disk_faults *f, const char *path)
{
    pthread_mutex_lock(&f->changing);
    struct unsynced_file *file = unsynced_hold(&f->unsynced, path);
    pthread_mutex_unlock(&f->changing);
    return file;
}

void disk_faults_release(struct disk_faults *f, struct unsynced_file *file)
{
    pthread_mutex_lock(&f->changing);
    unsynced_release(&f->unsynced, file);
    pthread_mutex_unlock(&f->changing);
}
