#include "node/host/open_reads.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/cancel_flag.h"
#include "env/env_thread.h"
#include "env/thread_state.h"
#include "node/host/call_limits.h"
#include "node/quorate.h"
#include "storage/command/result_spill.h"
#include "storage/engine/readers.h"
#include "storage/execute/sql.h"

enum { END_MS = 1000 };

struct open_read {
    struct open_reads *all;
    struct list link;
    enum { IDLE, BUSY, ENDED } state;
    bool needs_thread;   /* true if the program's thread got no stack to read rows on */
    atomic_bool is_left; /* true if no further row is wanted */

    /* The thread that has made the read BUSY uses these fields, and the program's thread once it has ENDED.
     */
    struct open_query *query;
    struct buf command; /* SQLite borrows the parameters from it */
    uint64_t timeout_ms;
    const volatile int *cancel;
    struct result_spill spill;
    struct error file_failed;
    struct open_rows rows;
    struct error failed; /* follows ROWS */
};

static bool is_ending(const struct open_reads *all)
{
    return atomic_load(&all->end_by_ms) != 0;
}

static int refuse_cancelled(struct error *e)
{
    error_set(e, Q_TIMEOUT, "the call was cancelled");
    error_because(e, QUORATE_CANCELLED, 0);
    return Q_TIMEOUT;
}

/* ---- reading rows; the read is BUSY ---- */

static bool has_left(void *ctx)
{
    const struct open_read *r = ctx;

    return atomic_load(&r->is_left) || cancel_flag_is_set(r->cancel) ||
           (is_ending(r->all) && clock_ms() >= atomic_load(&r->all->end_by_ms));
}

static bool put_rows(struct result_spill *spill, const void *p, size_t n, uint64_t *ret_at)
{
    struct open_read *r = CONTAINER_OF(spill, struct open_read, spill);

    if (is_ending(r->all)) { /* the node is about to remove the file */
        atomic_store(&r->is_left, true);
        return false;
    }
    if (r->rows.file == NULL) {
        r->rows.file = caller_file_new(r->all->files, atomic_load(&r->all->disk_needed), &r->file_failed);
    }
    return r->rows.file != NULL &&
           caller_file_append(r->rows.file, p, n, ret_at, &spill->renews, &r->file_failed) == 0;
}

static void drop_rows(struct open_rows *rows)
{
    buf_close(&rows->bytes);
    caller_file_release(rows->file);
    rows->file = NULL;
}

static void explain_failure(struct open_read *r)
{
    if (r->failed.code == Q_TOO_BIG && r->file_failed.code != Q_OK) {
        r->failed = r->file_failed;
        error_wrap(&r->failed, CALLER_FILE_FAILED);
    } else if (r->failed.code == Q_BUSY && cancel_flag_is_set(r->cancel)) {
        refuse_cancelled(&r->failed);
    } else if (r->failed.code == Q_BUSY && is_ending(r->all)) {
        error_set(&r->failed, Q_CLOSED, "this node has stopped");
    } else if (r->failed.code == Q_BUSY) {
        error_set(&r->failed, Q_BUSY, "the database was replaced while the statement was open: run it again");
    }
}

/* Reads BATCH_BYTES of rows, or all if that is 0. Returns false if none follow. */
static bool read_rows(struct open_read *r, size_t batch_bytes)
{
    struct sql_rows rows = {.spill = is_ending(r->all) ? NULL : &r->spill,
                            .batch_bytes = batch_bytes,
                            .timeout_ms = r->timeout_ms};
    bool more = false;
    int rv = readers_more_rows(r->query, &rows, has_left, r, &more, &r->failed);

    r->rows.bytes = rows.bytes;
    r->rows.code = rows.code;
    if (rv != 0) {
        drop_rows(&r->rows);
        explain_failure(r);
    } else {
        r->failed.code = Q_OK;
    }
    return more;
}

/* ---- states; the caller holds the lock ---- */

/* Leaves BUSY, for IDLE if MORE rows follow. The caller does not hold the lock. */
static void give_back(struct open_read *r, bool more)
{
    struct open_reads *all = r->all;

    if (!more) {
        readers_close_query(r->query);
    }
    pthread_mutex_lock(&all->lock);
    assert(r->state == BUSY);
    r->state = more ? IDLE : ENDED;
    if (!more) {
        list_remove(&r->link);
        pthread_cond_broadcast(&all->drained);
    }
    if (is_ending(all) || (more && (r->needs_thread || readers_must_drain(r->query)))) {
        pthread_cond_signal(&all->work);
    }
    pthread_mutex_unlock(&all->lock);
}

static bool must_drain(const struct open_read *r)
{
    return r->state == IDLE && (r->needs_thread || is_ending(r->all) || readers_must_drain(r->query));
}

static struct open_read *next_to_drain(struct open_reads *all)
{
    LIST_EACH (&all->reads, link) {
        if (must_drain(CONTAINER_OF(link, struct open_read, link))) {
            return CONTAINER_OF(link, struct open_read, link);
        }
    }
    return NULL;
}

static void *drain_reads(void *arg)
{
    struct open_reads *all = arg;

    pthread_mutex_lock(&all->lock);
    while (!is_ending(all) || !list_empty(&all->reads)) {
        struct open_read *r = next_to_drain(all);

        if (r == NULL) {
            pthread_cond_wait(&all->work, &all->lock);
            continue;
        }
        r->state = BUSY;
        pthread_mutex_unlock(&all->lock);
        r->cancel = NULL;
        if (read_rows(r, is_ending(all) ? RESULT_PIECE_BYTES : 0)) {
            error_set(&r->failed, Q_CLOSED, "this node has stopped");
        }
        give_back(r, false);
        pthread_mutex_lock(&all->lock);
    }
    pthread_mutex_unlock(&all->lock);
    return NULL;
}

/* ---- all reads ---- */

void open_reads_init(struct open_reads *all, struct caller_files *files)
{
    *all = (struct open_reads){.files = files, .process = getpid(), .lock = PTHREAD_MUTEX_INITIALIZER};
    thread_cond_init(&all->work);
    thread_cond_init(&all->drained);
    list_init(&all->reads);
}

void open_reads_close(struct open_reads *all)
{
    assert(list_empty(&all->reads));
    pthread_cond_destroy(&all->drained);
    pthread_cond_destroy(&all->work);
    pthread_mutex_destroy(&all->lock);
}

void open_reads_wake(struct open_reads *all)
{
    pthread_mutex_lock(&all->lock);
    pthread_cond_signal(&all->work);
    pthread_mutex_unlock(&all->lock);
}

void open_reads_end(struct open_reads *all)
{
    atomic_store(&all->end_by_ms, clock_ms() + END_MS);
    open_reads_wake(all);
    if (all->has_thread) {
        pthread_join(all->thread, NULL);
    }
}

/* ---- one read ---- */

struct open_read *open_read_new(struct open_reads *all, struct open_query *query, struct buf *command,
                                uint64_t timeout_ms)
{
    struct open_read *r = malloc(sizeof *r);

    assert(!is_ending(all));
    pthread_mutex_lock(&all->lock);
    all->has_thread = all->has_thread || thread_start(&all->thread, "quorate-rows", drain_reads, all) == 0;
    bool is_open = r != NULL && all->has_thread;
    if (is_open) {
        *r = (struct open_read){
            .all = all, .query = query, .command = *command, .timeout_ms = timeout_ms, .spill.put = put_rows};
        buf_init(command, 0);
        list_push(&all->reads, &r->link);
    }
    if (is_open && must_drain(r)) {
        pthread_cond_signal(&all->work);
    }
    pthread_mutex_unlock(&all->lock);
    if (!is_open) {
        readers_close_query(query);
        free(r);
    }
    return is_open ? r : NULL;
}

/* Waits until the read has ENDED, or this thread has made it BUSY; returns that state. Returns IDLE if
 * *CANCEL is set meanwhile. A thread that READS leaves a read that needs this module's thread to
 * that thread. */
static int take(struct open_read *r, bool reads, const volatile int *cancel)
{
    struct open_reads *all = r->all;
    int taken = IDLE;

    pthread_mutex_lock(&all->lock);
    while ((r->state == BUSY || (r->state == IDLE && reads && r->needs_thread)) &&
           !cancel_flag_is_set(cancel)) {
        thread_cond_wait_ms(&all->drained, &all->lock, CALL_LOOK_MS);
    }
    if (r->state == ENDED) {
        taken = ENDED;
    } else if (r->state == IDLE && !(reads && r->needs_thread)) {
        taken = r->state = BUSY;
    }
    pthread_mutex_unlock(&all->lock);
    return taken;
}

struct next_batch {
    struct open_read *read;
    const volatile int *cancel;
    bool all_rows, more;
};

static void read_batch(void *arg)
{
    struct next_batch *b = arg;
    struct open_read *r = b->read;

    r->cancel = b->cancel;
    b->more = read_rows(r, b->all_rows || readers_must_drain(r->query) ? 0 : OPEN_READS_BATCH_BYTES);
}

static int next_rows(struct open_read *r, bool all_rows, const volatile int *cancel,
                     struct open_rows *ret_rows, struct error *e)
{
    struct next_batch batch = {.read = r, .cancel = cancel, .all_rows = all_rows};
    int taken = take(r, true, cancel);

    if (taken == BUSY && !thread_state_call(read_batch, &batch)) {
        r->needs_thread = true;
        give_back(r, true);
        taken = take(r, true, cancel);
    }
    if (taken == IDLE) {
        return refuse_cancelled(e);
    }
    *ret_rows = r->rows;
    r->rows = (struct open_rows){.code = r->rows.code};
    int rv = ret_rows->bytes.len == 0 && r->failed.code != Q_OK ? error_copy(e, &r->failed) : 0;
    if (taken == BUSY) {
        give_back(r, batch.more);
    }
    return rv;
}

int open_read_next(struct open_read *read, bool all_rows, const volatile int *cancel,
                   struct open_rows *ret_rows, struct error *e)
{
    int before;

    *ret_rows = (struct open_rows){.file = NULL};
    if (getpid() != read->all->process) {
        return error_set(e, Q_CLOSED, "this process was forked from the one that has the node");
    }
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before);
    int rv = next_rows(read, all_rows, cancel, ret_rows, e);
    pthread_setcancelstate(before, NULL);
    return rv;
}

void open_read_free(struct open_read *read)
{
    int before;

    if (read == NULL || getpid() != read->all->process) {
        return; /* a child of fork() must not touch the parent's connection */
    }
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before);
    atomic_store(&read->is_left, true);
    if (take(read, false, NULL) == BUSY) {
        give_back(read, false);
    }
    drop_rows(&read->rows);
    buf_close(&read->command);
    free(read);
    pthread_setcancelstate(before, NULL);
}
