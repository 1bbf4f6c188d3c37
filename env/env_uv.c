#include "env/env_uv.h"

#include <errno.h>
#include <liburing.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/shorten.h"
#include "env/clock.h"
#include "env/disk_faults.h"
#include "env/env_disk.h"
#include "env/env_listener.h"
#include "env/env_net.h"
#include "env/loop_runner.h"
#include "storage/sqlite/vfs_layer.h"

enum { ENV_UV_MAGIC = 0xe4710001, TIMER_MAGIC = 0x713e0001 };

enum {
    /* If a file was not written for this long, submitting a write to io_uring may block, so that write gets
     * IOSQE_ASYNC; see note_submission(). */
    PAUSE_US = 100000,
    RING_DEPTH = 64, /* maximum number of writes in io_uring at once; further ones wait in RING_WAITING */
    /* The maximum number of bytes that one system call writes; the kernel allows just under 2 GiB. */
    WRITE_MAX = 1 << 30,
    WRITE_PARTS_MAX = 16,
    RETRY_MS = 1,
};

/* The index of the writer thread, after those of enum env_thread and enum tls_step_thread. */
enum { WRITER = TLS_STEP_CLIENTS + 1, THREADS };

/* The states of the env's shutdown:
 *
 * RUNNING --env_uv_close()--> DRAINING --nothing in flight--> CLOSING --last handle--> freed */
enum env_uv_state { ENV_UV_RUNNING, ENV_UV_DRAINING, ENV_UV_CLOSING };

/* A slot for a write that is submitted to io_uring. */
struct ring_place {
    struct env_write *write; /* the write that occupies this io_uring slot; NULL if the slot is free */
    struct disk_call call;
};

struct env_uv {
    /* This member must be first, so that a pointer to struct env is also a pointer to this struct. */
    struct env_disk disk;
    OBJECT_MAGIC;
    enum env_uv_state state;
    uv_loop_t *loop;
    /* One work queue for each kind of worker thread. A queue with no started thread is unused. */
    struct thread threads[THREADS];
    struct loop_runner runner;
    uv_prepare_t before_wait;
    struct env_net net;
    struct list timers, listeners;
    bool firing; /* true while a timer's callback runs */
    /* True once the shutdown has lasted ENV_UV_LEAVE_MS, and so no longer waits for busy backup and archive
     * threads. */
    bool leaves;
    /* The env is reference-counted. The loop and the loop_runner each hold a reference, as does each thread
     * that the shutdown does not join. */
    atomic_uint uses;
    unsigned closing; /* number of this struct's libuv handles whose close callback is pending */
    /* Called once during the shutdown, when all work and writes have finished. NULL if it is not set, or was
     * already called. */
    void (*quiet)(void *owner);
    void (*closed)(void *owner);
    void *owner;

    /* The following fields serve asynchronous durable writes. */
    struct io_uring ring;
    uv_poll_t ring_readable;
    uv_timer_t ring_retry;    /* This timer retries an io_uring submission that the kernel has refused. */
    struct list ring_waiting; /* writes that wait for a free slot in io_uring */
    struct ring_place ring_places[RING_DEPTH];
    /* Without io_uring, a separate thread does the writes. WRITER_CALL detects when one of them hangs. */
    struct disk_call writer_call;
    unsigned in_kernel;
    size_t ring_writes; /* number of unfinished writes that are in io_uring or wait for a slot in it */
};

struct env_timer {
    OBJECT_MAGIC;
    struct env_uv *u;
    struct list link; /* entry in the env's list of timers */
    uv_timer_t handle;
    void (*fire)(void *owner);
    void *owner;
};

/* Casts ENV to its struct env_uv, and asserts that it is not CLOSING, so that it can still accept new
 * work. */
static struct env_uv *usable(struct env *env)
{
    struct env_uv *u = CAST(struct env_uv, env, ENV_UV_MAGIC);

    assert(u->state != ENV_UV_CLOSING);
    return u;
}

/* ---- clock and random */

static uint64_t now_us(UNUSED struct env *env)
{
    return uv_hrtime() / 1000; /* the clock of the loop's timers */
}

static uint64_t uptime_us(UNUSED struct env *env)
{
    return clock_read_us(CLOCK_BOOTTIME);
}

static uint64_t wall_ms(struct env *env)
{
    struct env_uv *u = (struct env_uv *)env; /* any thread may call, also while the env closes */

    return clock_wall_ms() + (uint64_t)atomic_load_explicit(&u->disk.clock_offset_ms, memory_order_relaxed);
}

void env_uv_shift_clock(struct env_uv *u, int64_t offset_ms)
{
    atomic_store(&u->disk.clock_offset_ms, offset_ms);
}

static void random_bytes(UNUSED struct env *env, void *p, size_t n)
{
    int rc = uv_random(NULL, NULL, p, n, 0, NULL);

    assert(rc == 0); /* uv_random() cannot fail: env_uv_new() has checked that it works. */
}

/* ---- timers */

static void on_fire(uv_timer_t *handle)
{
    struct env_timer *t = CAST(struct env_timer, handle->data, TIMER_MAGIC);
    struct env_uv *u = t->u;

    u->firing = true;
    t->fire(t->owner);
    u->firing = false;
}

static struct env_timer *timer_new(struct env *env, void (*fire)(void *owner), void *owner)
{
    struct env_uv *u = usable(env);
    struct env_timer *t = malloc(sizeof *t);

    if (t == NULL) {
        return NULL;
    }
    *t = (struct env_timer){.magic = TIMER_MAGIC, .u = u, .fire = fire, .owner = owner};
    uv_timer_init(u->loop, &t->handle);
    t->handle.data = t;
    list_push(&u->timers, &t->link);
    return t;
}

static void timer_start(struct env_timer *t, uint64_t at_us)
{
    uint64_t at_ms = at_us / 1000 + (at_us % 1000 != 0);
    uint64_t now_ms, delay_ms;

    assert(t->magic == TIMER_MAGIC);
    if (t->u->state != ENV_UV_RUNNING) {
        return;
    }
    /* Compute the delay from libuv's cached time, even if that is out of date, because libuv adds the delay
     * to the same cached time. */
    now_ms = uv_now(t->u->loop);
    delay_ms = at_ms > now_ms ? at_ms - now_ms : 0;
    if (delay_ms == 0 && t->u->firing) {
        delay_ms = 1;
    }
    uv_timer_start(&t->handle, on_fire, delay_ms, 0);
}

static void timer_stop(struct env_timer *t)
{
    assert(t->magic == TIMER_MAGIC);
    uv_timer_stop(&t->handle);
}

static void on_timer_closed(uv_handle_t *handle)
{
    struct env_timer *t = CAST(struct env_timer, handle->data, TIMER_MAGIC);

    t->magic = 0;
    free(t);
}

static void timer_free(struct env_timer *t)
{
    if (t == NULL) {
        return;
    }
    assert(t->magic == TIMER_MAGIC);
    list_remove(&t->link);
    uv_close((uv_handle_t *)&t->handle, on_timer_closed);
}

/* ---- durable writes */

/* The indexes in env_write.impl: the bytes written so far, and the errno of a failure. */
enum { PUT, ERRNO };

static size_t left(const struct env_write *write)
{
    return write->len - write->impl[PUT];
}

static bool is_over(const struct env_write *write)
{
    return write->impl[ERRNO] != 0 || left(write) == 0;
}

/* Prepares the next system call for WRITE, and returns the descriptor to use. */
static int next_part(const struct env_write *write, struct iovec *ret_part, uint64_t *ret_offset)
{
    ret_part->iov_base = (char *)(uintptr_t)write->data + write->impl[PUT];
    ret_part->iov_len = left(write) < WRITE_MAX ? left(write) : WRITE_MAX;
    *ret_offset = write->offset + write->impl[PUT];
    return env_disk_write_fd(write->file, ret_part->iov_base, ret_part->iov_len, *ret_offset);
}

/* Records the RESULT of a system call for WRITE. A failed write is never retried: a successful retry would
 * hide that the effect of the first attempt is unknown. */
static void advance(struct env_write *write, int64_t result)
{
    if (write->impl[ERRNO] != 0 || result == -EINTR || result == -EAGAIN) {
        return;
    }
    if (result == 0 && left(write) > 0) {
        result = -EIO;
    }
    if (result < 0) {
        write->impl[ERRNO] = (uint64_t)-result;
    } else {
        write->impl[PUT] += (uint64_t)result;
    }
}

static void complete(struct env_write *write)
{
    struct error failed;

    write->file->writes_in_flight--;
    if (write->impl[ERRNO] == 0) {
        write->done(write, NULL);
        return;
    }
    env_disk_write_error(write->file, write->offset + write->impl[PUT], left(write), (int)write->impl[ERRNO],
                         &failed);
    write->done(write, &failed);
}

/* Like pwritev() to FD, a descriptor of FILE. */
static int64_t write_parts(const struct env_file *file, int fd, const struct iovec *parts, int n,
                           uint64_t offset)
{
    struct disk_faults *faults = file->disk->faults;
    struct disk_access access = {.kind = DISK_ACCESS_WRITE,
                                 .path = file->path,
                                 .fd = file->fd,
                                 .offset = offset,
                                 .parts = parts,
                                 .count = n};
    int64_t result =
        faults == NULL || disk_faults_begin(faults, &access) ? pwritev(fd, parts, n, (off_t)offset) : -1;

    disk_faults_end(&access, result >= 0);
    return result;
}

/* Writes the first item of TAKEN, and the following ones that are adjacent to it in the file, with one system
 * call. Runs on the writer thread. */
static void write_neighbours(struct disk_call *call, const struct list *taken)
{
    struct iovec parts[WRITE_PARTS_MAX];
    const struct env_write *first = CONTAINER_OF(taken->next, struct env_write, link);
    uint64_t begin, offset;
    int fd = next_part(first, &parts[0], &begin), n = 1;
    size_t total = parts[0].iov_len;
    int64_t result;

    for (struct list *item = first->link.next; item != taken && n < WRITE_PARTS_MAX; item = item->next) {
        const struct env_write *write = CONTAINER_OF(item, struct env_write, link);

        if (write->file != first->file || next_part(write, &parts[n], &offset) != fd ||
            offset != begin + total || total + parts[n].iov_len > WRITE_MAX) {
            break;
        }
        total += parts[n++].iov_len;
    }
    disk_call_begin(call, DISK_COMMIT, total);
    result = env_disk_is_cut(first->file->disk) ? -ECANCELED : write_parts(first->file, fd, parts, n, begin);
    result = result == -1 ? -errno : result;
    disk_call_end(call);
    for (struct list *item = taken->next; n > 0; n--, item = item->next) {
        struct env_write *write = CONTAINER_OF(item, struct env_write, link);
        int64_t share = result < (int64_t)left(write) ? result : (int64_t)left(write);

        advance(write, share);
        result -= share > 0 ? share : 0;
        if (result == 0) {
            break;
        }
    }
}

static void serve_writes(struct thread *thread, struct list *taken, UNUSED unsigned brief_ms)
{
    struct env_uv *u = CAST(struct env_uv, thread->config.owner, ENV_UV_MAGIC);

    while (!list_empty(taken)) {
        write_neighbours(&u->writer_call, taken);
        while (!list_empty(taken) && is_over(CONTAINER_OF(taken->next, struct env_write, link))) {
            thread_finish(thread, list_pop(taken));
        }
    }
}

static void on_written(UNUSED struct thread *thread, struct list *item)
{
    complete(CONTAINER_OF(item, struct env_write, link));
}

static void on_retry(uv_timer_t *retry);

static void submit_ring(struct env_uv *u)
{
    int rc;

    do {
        rc = io_uring_submit(&u->ring);
    } while (rc == -EINTR || (rc > 0 && io_uring_sq_ready(&u->ring) > 0));
    if (rc < 0) {
        uv_timer_start(&u->ring_retry, on_retry, RETRY_MS, 0);
    }
}

static void on_retry(uv_timer_t *retry)
{
    submit_ring(CAST(struct env_uv, retry->data, ENV_UV_MAGIC));
}

/* Records the time of a write to FILE. Returns true if the write follows a pause, and so needs IOSQE_ASYNC:
 * submitting it updates the file's mtime, for which ext4 may have to read the inode again, and that would
 * block the event loop on a busy disk. */
static bool note_submission(struct env_file *file)
{
    uint64_t before_us = file->submitted_us;

    file->submitted_us = uv_hrtime() / 1000;
    return file->submitted_us - before_us >= PAUSE_US;
}

static void feed_ring(struct env_uv *u)
{
    while (u->in_kernel < RING_DEPTH && !list_empty(&u->ring_waiting)) {
        struct env_write *write = CONTAINER_OF(list_pop(&u->ring_waiting), struct env_write, link);
        struct io_uring_sqe *sqe = io_uring_get_sqe(&u->ring);
        struct ring_place *place = u->ring_places;
        struct iovec part;
        uint64_t offset;
        int fd = next_part(write, &part, &offset);

        assert(sqe != NULL); /* io_uring's queue has an entry for each write that may be in flight */
        if (env_disk_is_cut(write->file->disk)) {
            write->impl[ERRNO] = ECANCELED;
            /* env_disk_cut() has forbidden all changes to the disk. Submit a no-op instead of the write, so
             * that the write fails asynchronously. */
            io_uring_prep_nop(sqe);
        } else {
            io_uring_prep_write(sqe, fd, part.iov_base, (unsigned)part.iov_len, offset);
            io_uring_sqe_set_flags(sqe, note_submission(write->file) ? IOSQE_ASYNC : 0);
        }
        while (place->write != NULL) {
            place++;
        }
        place->write = write;
        disk_call_begin(&place->call, DISK_COMMIT, part.iov_len);
        io_uring_sqe_set_data(sqe, place);
        u->in_kernel++;
    }
    if (io_uring_sq_ready(&u->ring) > 0) {
        submit_ring(u);
    }
}

static void proceed(struct env_uv *u);

/* Takes only the completions that are ready now, so that writes started by DONE cannot starve the loop. */
static void on_ring_readable(uv_poll_t *readable, int status, UNUSED int events)
{
    struct env_uv *u = CAST(struct env_uv, readable->data, ENV_UV_MAGIC);
    struct io_uring_cqe *cqe;

    /* libuv stops polling after an error, so restart it. Each write gets its own error from io_uring. */
    if (status != 0) {
        uv_poll_start(readable, UV_READABLE, on_ring_readable);
    }
    for (unsigned n = io_uring_cq_ready(&u->ring); n > 0 && io_uring_peek_cqe(&u->ring, &cqe) == 0; n--) {
        struct ring_place *place = io_uring_cqe_get_data(cqe);
        struct env_write *write = place->write;

        place->write = NULL;
        disk_call_end(&place->call);
        advance(write, cqe->res);
        io_uring_cqe_seen(&u->ring, cqe);
        u->in_kernel--;
        if (is_over(write)) {
            u->ring_writes--;
            complete(write);
        } else {
            list_push(&u->ring_waiting, &write->link);
        }
    }
    feed_ring(u);
    proceed(u);
}

static int open_ring(struct env_uv *u)
{
    struct io_uring_probe *probe;
    bool able;
    int rc = io_uring_queue_init(RING_DEPTH, &u->ring, 0);

    if (rc < 0) {
        return rc;
    }
    probe = io_uring_get_probe_ring(&u->ring);
    able = probe != NULL && io_uring_opcode_supported(probe, IORING_OP_WRITE);
    io_uring_free_probe(probe);
    rc = able ? uv_poll_init(u->loop, &u->ring_readable, u->ring.ring_fd) : -EOPNOTSUPP;
    if (rc < 0) {
        io_uring_queue_exit(&u->ring);
        return rc;
    }
    uv_timer_init(u->loop, &u->ring_retry);
    uv_poll_start(&u->ring_readable, UV_READABLE, on_ring_readable);
    u->ring_readable.data = u->ring_retry.data = u;
    return 0;
}

static bool needs_writer_thread(const struct env_uv *u, const struct env_file *file)
{
    return u->ring_readable.data == NULL ||
           (u->disk.faults != NULL && (file->reports_writes || disk_faults_are_on(u->disk.faults)));
}

static void submit_write(struct env *env, struct env_write *write)
{
    struct env_uv *u = usable(env);

    assert(write->file->durable);
    write->impl[PUT] = write->impl[ERRNO] = 0;
    write->file->writes_in_flight++;
    held_file_note_write(write->file->held);
    if (needs_writer_thread(u, write->file)) {
        thread_submit(&u->threads[WRITER], &write->link);
        return;
    }
    u->ring_writes++;
    list_push(&u->ring_waiting, &write->link);
    feed_ring(u);
}

/* ---- submitting work to threads, connecting and listening */

static void env_uv_run(struct env *env, struct env_work *work)
{
    struct env_uv *u = usable(env);

    assert((unsigned)work->thread < WRITER && (!env_may_abandon(work->thread) || work->left != NULL));
    if (work->thread == ENV_APPLY || work->thread == ENV_TRANSACTION || work->thread == ENV_READER) {
        loop_runner_submit(&u->runner, &u->threads[work->thread], work);
    } else {
        thread_submit(&u->threads[work->thread], &work->link);
    }
}

static struct env_conn *net_connect(struct env *env, const char *address,
                                    const struct env_conn_callbacks *callbacks, void *owner)
{
    return env_net_connect(&usable(env)->net, address, callbacks, owner);
}

static int net_listen(struct env *env, const char *address, void (*accepted)(void *owner, struct env_conn *),
                      void *owner, struct env_listener **ret_listener, struct error *e)
{
    struct env_uv *u = usable(env);

    if (u->state != ENV_UV_RUNNING) {
        return error_set(e, Q_CLOSED, "cannot listen on %s: stopping", address);
    }
    TRY(env_listener_new(&u->net, address, accepted, owner, ret_listener, e));
    list_push(&u->listeners, &(*ret_listener)->link);
    return 0;
}

static const struct env_ops ops = {
    .now_us = now_us,
    .uptime_us = uptime_us,
    .wall_ms = wall_ms,
    .random = random_bytes,
    .timer_new = timer_new,
    .timer_start = timer_start,
    .timer_stop = timer_stop,
    .timer_free = timer_free,
    .run = env_uv_run,
    .open = env_disk_open,
    .close = env_disk_close,
    .size = env_disk_size,
    .read = env_disk_read,
    .write = env_disk_write,
    .sync = env_disk_sync,
    .rename = env_disk_rename,
    .unlink = env_disk_unlink,
    .make_dir = env_disk_make_dir,
    .sync_dir = env_disk_sync_dir,
    .list_dir = env_disk_list_dir,
    .lock = env_disk_lock,
    .space = env_disk_space,
    .submit_write = submit_write,
    .listen = net_listen,
    .listener_close = env_listener_free,
    .connect = net_connect,
    .conn_accept = env_net_accept,
    .send = env_net_send,
    .unsent = env_net_unsent,
    .conn_close = env_net_conn_close,
    .conn_peer = env_net_peer,
    .conn_protection = env_net_protection,
};

/* ---- threads */

/* Runs the work item ITEM. Returns true if it gave up at the time limit BRIEF_MS, and must run again. */
static bool run_work(struct list *item, unsigned brief_ms)
{
    struct env_work *work = CONTAINER_OF(item, struct env_work, link);

    work->brief_ms = brief_ms;
    work->again = false;
    work->run(work);
    return brief_ms > 0 && work->again;
}

static void serve_between_turns(struct list *item)
{
    run_work(item, 0);
}

static void serve(struct thread *thread, struct list *taken, unsigned brief_ms)
{
    struct list *item;

    while ((item = list_pop(taken)) != NULL) {
        if (run_work(item, brief_ms)) {
            thread_again(thread, item);
        } else {
            thread_finish(thread, item);
        }
    }
}

static void on_work_done(UNUSED struct thread *thread, struct list *item)
{
    struct env_work *work = CONTAINER_OF(item, struct env_work, link);

    work->done(work);
}

static void on_work_left(UNUSED struct thread *thread, struct list *item)
{
    struct env_work *work = CONTAINER_OF(item, struct env_work, link);

    work->left(work);
}

static void on_settled(void *owner)
{
    proceed(CAST(struct env_uv, owner, ENV_UV_MAGIC));
}

/* Drops a reference, and frees the env with the last one. Any thread. */
static void env_uv_release(void *owner)
{
    struct env_uv *u = CAST(struct env_uv, owner, ENV_UV_MAGIC);

    if (atomic_fetch_sub(&u->uses, 1) == 1) {
        env_disk_end(&u->disk);
        u->magic = 0;
        free(u);
    }
}

static void wake_pools(void *owner)
{
    struct env_uv *u = CAST(struct env_uv, owner, ENV_UV_MAGIC);

    thread_wake_pool(&u->threads[ENV_READER]);
    thread_wake_pool(&u->threads[ENV_REQUEST]);
}

static void on_before_wait(uv_prepare_t *before_wait)
{
    struct env_uv *u = CAST(struct env_uv, before_wait->data, ENV_UV_MAGIC);

    wake_pools(u);
    loop_runner_before_wait(&u->runner);
}

static int start_threads(struct env_uv *u, unsigned readers, struct error *e)
{
    static const char *const names[THREADS] = {
        [ENV_APPLY] = "quorate-apply",       [ENV_READER] = "quorate-reader",
        [ENV_WORKER] = "quorate-worker",     [ENV_SCAN] = "quorate-scan",
        [ENV_BACKUP] = "quorate-backup",     [TLS_STEP_PEERS] = "quorate-tls",
        [WRITER] = "quorate-writer",         [ENV_REQUEST] = "quorate-request",
        [ENV_TRANSACTION] = "quorate-begin", [ENV_ARCHIVE] = "quorate-archive",
        [ENV_TRIAL] = "quorate-trial",       [ENV_SIDE_TRIAL] = "quorate-side",
        [TLS_STEP_CLIENTS] = "quorate-tls",
    };

    for (unsigned i = 0; i < THREADS; i++) {
        const struct thread_config config = {
            .loop = u->loop,
            .name = names[i],
            .pool = i == ENV_READER || i == ENV_REQUEST ? readers : 0,
            .serve = i == WRITER ? serve_writes : serve,
            .done = i == WRITER ? on_written : on_work_done,
            .settled = on_settled,
            .left = env_may_abandon(i) ? on_work_left : NULL,
            .gone = env_uv_release,
            .owner = u,
        };

        if ((i < ENV_THREADS || i == WRITER || u->net.encrypts) &&
            (i != WRITER || u->ring_readable.data == NULL || u->disk.faults != NULL)) {
            TRY(thread_init(&u->threads[i], &config, e));
        }
    }
    uv_prepare_init(u->loop, &u->before_wait);
    uv_prepare_start(&u->before_wait, on_before_wait);
    u->before_wait.data = u;
    return 0;
}

/* ---- start and end */

static void on_handle_closed(uv_handle_t *handle)
{
    struct env_uv *u = CAST(struct env_uv, handle->data, ENV_UV_MAGIC);

    u->closing--;
    proceed(u);
}

static void close_parts(struct env_uv *u)
{
    uv_handle_t *const handles[] = {(uv_handle_t *)&u->before_wait, (uv_handle_t *)&u->ring_readable,
                                    (uv_handle_t *)&u->ring_retry};

    while (!list_empty(&u->timers)) {
        timer_free(CONTAINER_OF(u->timers.next, struct env_timer, link));
    }
    while (!list_empty(&u->listeners)) {
        env_listener_free(CONTAINER_OF(u->listeners.next, struct env_listener, link));
    }
    for (unsigned i = 0; i < THREADS; i++) {
        if (u->threads[i].in_flight > 0) {
            /* A thread that is still busy will not be joined, so it needs its own reference to the env. */
            atomic_fetch_add(&u->uses, 1);
        }
        if (u->threads[i].started > 0) {
            u->closing++;
            thread_close(&u->threads[i], on_handle_closed);
        }
    }
    for (size_t i = 0; i < sizeof handles / sizeof handles[0]; i++) {
        if (handles[i]->data != NULL) { /* skip handles that were never initialized */
            u->closing++;
            uv_close(handles[i], on_handle_closed);
        }
    }
    env_net_close(&u->net);
}

static bool is_quiet(const struct env_uv *u)
{
    for (unsigned i = 0; i < THREADS; i++) {
        if (u->threads[i].in_flight > 0 && (!env_may_abandon(i) || !u->leaves)) {
            return false;
        }
    }
    return u->ring_writes == 0 && list_empty(&u->net.conns);
}

/* Advances the shutdown as far as possible. */
static void proceed(struct env_uv *u)
{
    void (*closed)(void *owner) = u->closed;
    void *owner = u->owner;

    if (u->state == ENV_UV_DRAINING && is_quiet(u) && u->quiet != NULL) {
        void (*quiet)(void *) = u->quiet;
        u->quiet = NULL;
        quiet(owner);
    }
    if (u->state == ENV_UV_DRAINING && is_quiet(u)) {
        u->state = ENV_UV_CLOSING;
        close_parts(u);
    }
    if (u->state == ENV_UV_CLOSING && u->closing == 0) {
        if (u->ring_readable.data != NULL) {
            io_uring_queue_exit(&u->ring);
        }
        env_uv_release(u);
        if (closed != NULL) {
            closed(owner);
        }
    }
}

static void on_waited(void *owner)
{
    struct env_uv *u = CAST(struct env_uv, owner, ENV_UV_MAGIC);

    u->leaves = true;
    proceed(u);
}

/* Starts the timer that limits how long the shutdown waits for backup threads (ENV_UV_LEAVE_MS). Call it
 * while the env's state is RUNNING, because no timer starts later. */
static void wait_for_backup(struct env_uv *u)
{
    struct env_timer *t = timer_new(&u->disk.env, on_waited, u);

    u->leaves = t == NULL;
    if (t != NULL) {
        timer_start(t, now_us(&u->disk.env) + ENV_UV_LEAVE_MS * UINT64_C(1000));
    }
}

static int open_parts(struct env_uv *u, const struct env_uv_config *config, struct error *e)
{
    TRY(env_net_open(&u->net, e));
    TRY(env_disk_open_vfs(&u->disk, config->faulty_dir, e));
    return start_threads(u, config->readers, e);
}

int env_uv_new(const struct env_uv_config *config, struct env_uv **ret, struct error *e)
{
    struct env_uv *u;
    int rc;

    if (config->readers < 1 || config->readers > ENV_UV_READERS_MAX) {
        return error_set(e, Q_INVALID, "there must be 1 to %d readers, not %u", ENV_UV_READERS_MAX,
                         config->readers);
    }
    rc = uv_random(NULL, NULL, &(uint8_t){0}, 1, 0, NULL);
    if (rc != 0) {
        return error_errno(e, -rc, "cannot get random numbers from the kernel (getrandom)");
    }
    u = calloc(1, sizeof *u);
    if (u == NULL) {
        return error_set(e, Q_NOMEM, "cannot make the environment: out of memory");
    }
    u->disk.env.ops = &ops;
    env_disk_init(&u->disk, config->descriptors_kept);
    u->magic = ENV_UV_MAGIC;
    u->loop = config->loop;
    u->runner = (struct loop_runner){
        .loop = u->loop,
        .queues = {&u->threads[ENV_APPLY], &u->threads[ENV_TRANSACTION], &u->threads[ENV_READER]},
        .serve = serve_between_turns,
        .before_work = wake_pools,
        .owner = u,
        .at_loop = &u->disk.loop};
    atomic_init(&u->uses, 1);
    list_init(&u->timers);
    list_init(&u->listeners);
    list_init(&u->ring_waiting);
    disk_call_add(&u->writer_call, &u->disk.calls, DISK_LOG);
    for (unsigned i = 0; i < RING_DEPTH; i++) {
        disk_call_add(&u->ring_places[i].call, &u->disk.calls, DISK_LOG);
    }
    u->net.loop = config->loop;
    u->net.disk = &u->disk;
    u->net.connect_timeout_ms =
        config->connect_timeout_ms != 0 ? config->connect_timeout_ms : ENV_UV_CONNECT_TIMEOUT_MS;
    u->net.encrypts = config->tls != ENV_UV_PLAIN;
    u->net.settled = on_settled;
    u->net.owner = u;
    list_init(&u->net.conns);
    rc = config->no_io_uring ? -ECANCELED : open_ring(u);
    shorten_printf(u->disk.writes_by, sizeof u->disk.writes_by,
                   rc == 0 ? "io_uring" : "thread (io_uring: %s)",
                   config->no_io_uring ? "switched off" : strerror(-rc));
    int rv = open_parts(u, config, e);
    if (rv != 0) {
        u->state = ENV_UV_DRAINING;
        proceed(u);
        return rv;
    }
    *ret = u;
    return 0;
}

void env_uv_run_loop(struct env_uv *u, void (*started)(void *owner), void *owner)
{
    atomic_fetch_add(&u->uses, 1);
    loop_runner_start(&u->runner);
    started(owner);
    loop_runner_run(&u->runner);
    env_uv_release(u);
}

struct env *env_uv_env(struct env_uv *u)
{
    return &u->disk.env;
}

void env_uv_certify(struct env_uv *u, struct tls_context *context)
{
    assert(u->net.encrypts);
    net_tls_certify(&u->net.tls, context);
}

struct env_disk *env_uv_disk(struct env_uv *u)
{
    return &u->disk;
}

struct disk_wait env_uv_disk_wait(struct env_uv *u)
{
    struct io_uring_cqe *cqe;
    unsigned head;

    /* Tell the slow-disk detection about writes that the kernel has completed but the loop has not handled
     * yet, so that a slow loop does not look like a slow disk. */
    if (u->in_kernel > 0) {
        io_uring_for_each_cqe(&u->ring, head, cqe)
        {
            disk_call_end(&((struct ring_place *)io_uring_cqe_get_data(cqe))->call);
        }
    }
    return disk_calls_look(&u->disk.calls);
}

void env_uv_on_quiet(struct env_uv *u, void (*quiet)(void *owner))
{
    u->quiet = quiet;
}

void env_uv_close(struct env_uv *u, void (*closed)(void *owner), void *owner)
{
    assert(u->magic == ENV_UV_MAGIC && u->state == ENV_UV_RUNNING);
    descriptors_end(&u->disk.descriptors);
    u->closed = closed;
    u->owner = owner;
    LIST_EACH (&u->timers, item) {
        timer_stop(CONTAINER_OF(item, struct env_timer, link));
    }
    wait_for_backup(u);
    u->state = ENV_UV_DRAINING;
    LIST_EACH (&u->listeners, item) {
        env_listener_stop(CONTAINER_OF(item, struct env_listener, link));
    }
    env_net_shut(&u->net);
    proceed(u);
}
