#include "cluster/vacuum/rewrite.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cluster/disk/capacity.h"
#include "cluster/disk/snapshots.h"
#include "cluster/integrity/fence.h"
#include "raft_glue/applier.h"
#include "snapshots/stage.h"

enum {
    FILE_WAIT_MS = 10 * 60 * 1000, /* for other copies of the file, and for reads that keep it */
    SWAP_AGAIN_MS = 1000,
    LOOK_MS = 200,     /* between two looks at how much is written */
    PATIENCE_MS = 100, /* with reads that are under way, while entries and other reads wait */
    STOPPING_MS = 2000,
    CLOSE_ENTRIES = 64, /* behind by so few the new file may be put in place */
    WRITE_TRIES = 5,
    ROUNDS_MAX = 20, /* of checkpoints that do not bring it so close */
};

enum { C_DONE, C_FAILED, C_BYTES, G_RUNNING, H_PAUSE };

static const struct metric metric_table[REWRITE_METRICS] = {
    [C_DONE] = {METRIC_COUNTER, "quorate_vacuums_total", "result=\"done\"",
                "Times that this node rewrote its database file."},
    [C_FAILED] = {METRIC_COUNTER, "quorate_vacuums_total", "result=\"failed\"", ""},
    [C_BYTES] = {METRIC_COUNTER, "quorate_vacuum_freed_bytes_total", NULL,
                 "Bytes by which the database file became smaller."},
    [G_RUNNING] = {METRIC_GAUGE, "quorate_vacuum_running", NULL,
                   "1 while this node rewrites its database file."},
    [H_PAUSE] = {METRIC_HISTOGRAM, "quorate_vacuum_pause_seconds", NULL,
                 "Time that requests waited at the end of a vacuum."},
};

void rewrite_sweep(const struct context *c)
{
    char path[REPLICA_DIR_MAX + 16];

    snprintf(path, sizeof path, "%s-vacuum", c->database);
    stage_unlink_database(c->env, path, true,
                          NULL); /* what stays is in the way of the next vacuum, which says so */
}

/* ---- on the threads ---- */

static int explain_room(const struct rewrite *w, struct error *e)
{
    return error_wrap(e,
                      "the disk of node %" PRIu64 " has no room in %.150s for the new database file (%" PRIu64
                      " bytes stay free for writes)",
                      w->context->id, w->context->config->dir, w->spare);
}

static int write_new(struct rewrite *w, struct error *e)
{
    struct env *env = w->context->env;
    struct env_file *file;
    uint64_t free, index;
    int rv = stage_unlink_database(env, w->path, true, e);

    rv = rv == 0 ? env_space(env, w->context->config->dir, &free, e) : rv;
    rv = rv == 0 ? env_open(env, w->path, ENV_CREATE | ENV_WRITE, &file, e) : rv;
    if (rv == 0) {
        env_close(env, file);
        rv = store_vacuum(w->context->store, w->path, free > w->spare ? free - w->spare : 0, &index, e);
    }
    rv = rv == 0 ? store_open_beside(w->context->store, w->path, &w->fresh, e) : rv;
    return rv == Q_NO_SPACE ? explain_room(w, e) : rv;
}

static int check_rows(struct rewrite *w, struct error *e)
{
    int rv = store_check(w->fresh, &w->found, e);

    if (rv == 0 && !w->found.ok) {
        rv = error_set(e, Q_MISMATCH,
                       "the rows of the new file differ from the digest: %.200s. `quorate verify` finds out "
                       "why",
                       w->found.differing);
    }
    return rv;
}

static int rewrite_settle(struct rewrite *w, struct error *e)
{
    uint64_t index;

    return store_checkpoint(w->fresh, &index, e);
}

/* Both databases are at LAST, and all of the new one is in its file. No page may be left in its WAL: SQLite
 * would copy that at the close, and reports no failure there. Q_BUSY: a reader keeps such a page. */
static int check_equal(struct rewrite *w, struct error *e)
{
    struct store_snapshot new;
    struct store_position old;

    TRY(store_hold(w->fresh, true, &new, e));
    store_release(w->fresh);
    store_position(w->context->store, &old);
    if (old.index != w->last || new.position.index != w->last ||
        memcmp(old.digest, new.position.digest, sizeof old.digest) != 0) {
        return error_set(e, Q_MISMATCH,
                         "the new file is at index %" PRIu64 " and the old one at %" PRIu64
                         ", or their content differs",
                         new.position.index, old.index);
    }
    return 0;
}

/* The old database is closed. */
static int swap_files(void *ctx, struct error *e)
{
    struct rewrite *w = ctx;
    const struct context *c = w->context;

    store_close(w->fresh);
    w->fresh = NULL;
    /* Not as ENV_DATABASE: SQLite, which has closed it, would wait while its blocks are freed. */
    env_open(c->env, c->database, 0, &w->old, NULL);
    return stage_replace_database(c->env, c->config->dir, w->path, e);
}

static int swap(struct rewrite *w, struct error *e)
{
    struct store_position at;
    int rv = check_equal(w, e);

    rv = rv == 0 ? store_swap(w->context->store, PATIENCE_MS, swap_files, w, e) : rv;
    rv = rv == 0 ? context_keep_wal_name(w->context, e) : rv;
    store_position(w->context->store, &at);
    if (rv == 0 && at.index != w->last) {
        rv = error_set(e, Q_CORRUPT, "the new database file is at index %" PRIu64 " and not at %" PRIu64,
                       at.index, w->last);
    }
    return rv;
}

static int clean_files(struct rewrite *w, UNUSED struct error *e)
{
    struct env *env = w->context->env;
    struct env_file *file;

    store_close(w->fresh);
    w->fresh = NULL;
    env_close(env, w->old);
    w->old = NULL;
    stage_unlink_database(env, w->path, true, NULL);
    if (w->why.code == Q_OK && env_open(env, w->context->database, ENV_DATABASE, &file, NULL) == 0) {
        env_size(env, file, &w->report.after, NULL);
        env_close(env, file);
    }
    return 0;
}

/* What is written goes to the disk bit by bit: all of it at once would keep the log's writes waiting. SQLite
 * loses its locks on the file, which no other connection knows yet. */
static void look_on_thread(struct env_work *work)
{
    struct rewrite *w = CONTAINER_OF(work, struct rewrite, look);
    struct env *env = w->context->env;
    struct env_file *file;

    if (env_open(env, w->path, 0, &file, NULL) == 0) {
        env_size(env, file, &w->written, NULL);
        env_sync(env, file, NULL); /* what fails here fails again where it counts */
        env_close(env, file);
    }
}

static const struct {
    enum env_thread thread;
    int (*run)(struct rewrite *w, struct error *e);
} thread_steps[REWRITE_STEPS] = {
    [REWRITE_WRITING] = {ENV_SCAN, write_new},         [REWRITE_CHECKING] = {ENV_SCAN, check_rows},
    [REWRITE_SETTLING] = {ENV_WORKER, rewrite_settle}, [REWRITE_SWAPPING] = {ENV_WORKER, swap},
    [REWRITE_CLEANING] = {ENV_SCAN, clean_files},
};

static void on_thread(struct env_work *work)
{
    struct rewrite *w = CONTAINER_OF(work, struct rewrite, work);

    w->rc = thread_steps[w->step].run(w, &w->error);
}

/* ---- on the loop ---- */

static void thread_done(struct env_work *work);

static void go(struct rewrite *w, enum rewrite_step step)
{
    w->step = step;
    w->on_thread = true;
    w->error = (struct error){.code = Q_OK};
    w->work = (struct env_work){.run = on_thread, .done = thread_done, .thread = thread_steps[step].thread};
    env_run(w->context->env, &w->work);
}

static void resume(struct rewrite *w)
{
    applier_limit(w->context->applier, UINT64_MAX);
    if (!w->context->dead) {
        applier_poll(w->context->applier);
    }
}

/* The first failure counts. What is on a thread ends first: see rewrite_tick(). */
static void rewrite_fail(void *ctx, const struct error *why)
{
    struct rewrite *w = ctx;

    if (w->why.code == Q_OK) {
        w->why = *why;
    }
}

static void clean(struct rewrite *w)
{
    if (w->step == REWRITE_STOPPING || w->step == REWRITE_SWAPPING) {
        resume(w);
    }
    applier_free(w->follower);
    w->follower = NULL;
    if (w->lent) {
        w->lent = false;
        snapshots_return(w->context->snapshots, &w->loan);
    }
    go(w, REWRITE_CLEANING);
}

static void rewrite_finish(struct rewrite *w)
{
    struct vacuum_node *report = &w->report;
    uint64_t ms = env_now_ms(w->context->env) - w->since_ms;
    bool failed = w->why.code != Q_OK;

    w->step = REWRITE_IDLE;
    metric_set(&w->metrics[G_RUNNING], 0);
    metric_add(&w->metrics[failed ? C_FAILED : C_DONE], 1);
    report->state = failed ? VACUUM_FAILED : VACUUM_DONE;
    if (failed) {
        snprintf(report->why, sizeof report->why, "%s", w->why.text);
        context_log(w->context, "vacuum_failed error=\"%s\"", w->why.text);
        return;
    }
    metric_add(&w->metrics[C_BYTES],
               report->before > report->after ? (int64_t)(report->before - report->after) : 0);
    histogram_add(&w->pause, w->pause_us);
    context_log(w->context, "vacuumed bytes=%" PRIu64 " before=%" PRIu64 " ms=%" PRIu64 " pause_us=%" PRIu64,
                report->after, report->before, ms, w->pause_us);
}

static void ignore_entry(UNUSED void *ctx, UNUSED uint64_t index, UNUSED uint64_t term,
                         UNUSED struct cursor results)
{
}

static void follower_differs(void *ctx, uint64_t index)
{
    struct error why;

    error_set(&why, Q_MISMATCH, "the content of the new file differs from the leader's at index %" PRIu64,
              index);
    rewrite_fail(ctx, &why);
}

static void follow(struct rewrite *w)
{
    struct applier_config config = {
        .env = w->context->env,
        .consensus = w->context->consensus,
        .store = w->fresh,
        .applied = ignore_entry,
        .advanced = rewrite_advanced,
        .differs = follower_differs,
        .fatal = rewrite_fail,
        .ctx = w,
    };
    struct error e;

    w->step = REWRITE_FOLLOWING;
    w->rounds = 0;
    w->wait_until_ms = env_now_ms(w->context->env) + FILE_WAIT_MS;
    if (applier_new(&config, &w->follower, &e) != 0) {
        rewrite_fail(w, &e);
    } else {
        applier_poll(w->follower);
    }
}

/* Entries that the new file lacks. */
static uint64_t lag(const struct rewrite *w)
{
    uint64_t applicable = consensus_applicable(w->context->consensus);
    uint64_t at = applier_position(w->follower)->index;

    return applicable > at ? applicable - at : 0;
}

/* Something has the old file: try again, as entries go on. */
static void try_later(struct rewrite *w, const struct error *why)
{
    uint64_t now = env_now_ms(w->context->env);

    resume(w);
    applier_limit(w->follower, UINT64_MAX);
    w->step = REWRITE_FOLLOWING;
    w->again_ms = now + SWAP_AGAIN_MS;
    if (now >= w->wait_until_ms) {
        rewrite_fail(w, why);
    }
}

static void stop_both(struct rewrite *w)
{
    struct error e;

    if (*w->dumps > 0 || w->context->check->busy) {
        error_set(&e, Q_BUSY, "a dump or a check reads the whole database for too long");
        try_later(w, &e);
        return;
    }
    w->step = REWRITE_STOPPING;
    w->stop_us = env_now_us(w->context->env);
    w->last = consensus_applicable(w->context->consensus);
    applier_limit(w->context->applier, w->last);
    applier_limit(w->follower, w->last);
    applier_poll(w->follower);
    rewrite_advanced(w);
}

static void swapped(struct rewrite *w)
{
    if (w->rc == Q_BUSY) {
        try_later(w, &w->error);
        return;
    }
    if (w->rc == 0) {
        w->pause_us = env_now_us(w->context->env) - w->stop_us;
        w->context->fence->bad_pages = store_bad_pages(w->context->store);
    } else {
        rewrite_fail(w, &w->error);
        if (w->fresh == NULL) { /* there is no database any more; a start finds one that is whole */
            w->context->fatal(w->context, &w->error);
            return;
        }
    }
    clean(w);
}

static void thread_done(struct env_work *work)
{
    struct rewrite *w = CONTAINER_OF(work, struct rewrite, work);

    w->on_thread = false;
    if (w->context->dead) {
        return; /* the disk is not touched any more */
    }
    if (w->step == REWRITE_CLEANING) {
        rewrite_finish(w);
    } else if (w->step == REWRITE_SWAPPING) {
        swapped(w);
    } else if (w->why.code != Q_OK) {
        return; /* it was called off: the next tick cleans up */
    } else if (w->rc == Q_BUSY && w->step == REWRITE_WRITING && ++w->tries < WRITE_TRIES) {
        go(w, REWRITE_WRITING); /* the schema was changed when it began */
    } else if (w->rc != 0) {
        rewrite_fail(w, &w->error);
        if (w->rc == Q_CORRUPT || w->rc == Q_MISMATCH) {
            w->context->check->wanted = true; /* which of the two files is wrong, a scan tells */
        }
    } else if (w->step == REWRITE_WRITING) {
        go(w, REWRITE_CHECKING);
    } else if (w->step == REWRITE_CHECKING) {
        follow(w);
    } else if (w->step == REWRITE_SETTLING) {
        w->step = REWRITE_FOLLOWING;
        w->rounds++;
        if (lag(w) <= CLOSE_ENTRIES || w->rounds >= ROUNDS_MAX) {
            stop_both(w);
        }
    }
}

static void look_done(struct env_work *work)
{
    struct rewrite *w = CONTAINER_OF(work, struct rewrite, look);

    w->looking = false;
    if (w->step == REWRITE_WRITING) {
        w->report.after = w->written;
    }
}

static void rewrite_look(struct rewrite *w, uint64_t now)
{
    if (w->step == REWRITE_WRITING && !w->looking && now >= w->look_ms) {
        w->looking = true;
        w->look_ms = now + LOOK_MS;
        w->look = (struct env_work){.run = look_on_thread, .done = look_done, .thread = ENV_WORKER};
        env_run(w->context->env, &w->look);
    }
}

static void on_lent(struct file_loan *loan, const struct error *failed)
{
    struct rewrite *w = CONTAINER_OF(loan, struct rewrite, loan);

    if (failed != NULL) {
        w->error = *failed;
        if (failed->code == Q_NO_SPACE) {
            explain_room(w, &w->error);
        }
        rewrite_fail(w, &w->error);
        return;
    }
    w->lent = true;
    w->report.before = loan->bytes;
    go(w, REWRITE_WRITING);
}

static void on_ended(struct file_loan *loan)
{
    struct rewrite *w = CONTAINER_OF(loan, struct rewrite, loan);
    struct error why;

    w->lent = false;
    if (w->step == REWRITE_SWAPPING && w->on_thread) {
        return; /* what replaces the database comes after it, on the same thread */
    }
    error_set(&why, Q_CLOSED, "%s",
              w->context->stopping ? "this node is stopping" : "this node gets its database from the others");
    rewrite_fail(w, &why);
    if (w->step == REWRITE_CHECKING) {
        store_give_up(w->fresh);
    }
}

/* Other copies of the file come first. */
static void ask_for_file(struct rewrite *w)
{
    struct error e;
    int rv = fence_may_copy(w->context, &e);

    rv = rv == 0 ? snapshots_lend(w->context->snapshots, &w->loan, &e) : rv;
    if (rv == 0) {
        w->wait_until_ms = UINT64_MAX;
    } else if (rv != Q_BUSY || env_now_ms(w->context->env) >= w->wait_until_ms) {
        rewrite_fail(w, &e);
    }
}

static bool is_at_last(const struct rewrite *w, const struct applier *applier)
{
    return applier_idle(applier) && applier_position(applier)->index == w->last;
}

void rewrite_advanced(void *ctx)
{
    struct rewrite *w = ctx;

    if (w->step == REWRITE_STOPPING && !w->on_thread && w->why.code == Q_OK &&
        is_at_last(w, w->context->applier) && is_at_last(w, w->follower)) {
        go(w, REWRITE_SWAPPING);
    }
}

static void rewrite_go_on(struct rewrite *w, uint64_t now)
{
    struct error e;

    if (w->step == REWRITE_WAITING && w->wait_until_ms != UINT64_MAX) {
        ask_for_file(w);
    } else if (w->step == REWRITE_FOLLOWING && applier_lacks_room(w->follower)) {
        error_set(&e, Q_NO_SPACE, "the disk is full");
        explain_room(w, &e);
        rewrite_fail(w, &e);
    } else if (w->step == REWRITE_FOLLOWING) {
        applier_poll(w->follower);
        if (now >= w->again_ms && (lag(w) <= CLOSE_ENTRIES || w->rounds > 0)) {
            go(w, REWRITE_SETTLING);
        }
    } else if (w->step == REWRITE_STOPPING) {
        rewrite_advanced(w);
        if (w->step == REWRITE_STOPPING &&
            env_now_us(w->context->env) - w->stop_us >= STOPPING_MS * UINT64_C(1000)) {
            error_set(&e, Q_BUSY, "entries wait for too long to be applied");
            try_later(w, &e);
        }
    }
}

void rewrite_tick(struct rewrite *w)
{
    uint64_t now = env_now_ms(w->context->env);

    rewrite_look(w, now);
    if (w->step == REWRITE_IDLE || w->on_thread) {
        return;
    }
    if (w->why.code == Q_OK) {
        rewrite_go_on(w, now);
    } else if (!w->looking && (w->follower == NULL || applier_idle(w->follower))) {
        clean(w);
    }
}

int rewrite_begin(struct rewrite *w, uint64_t run, struct error *e)
{
    const struct context *c = w->context;

    if (w->step != REWRITE_IDLE) {
        return error_set(e, Q_BUSY, "node %" PRIu64 " rewrites its database file already", c->id);
    }
    TRY(context_check(c, e));
    w->run = run;
    w->report = (struct vacuum_node){.state = VACUUM_RUNNING};
    w->why = (struct error){.code = Q_OK};
    w->loan = (struct file_loan){.ready = on_lent, .ended = on_ended};
    w->lent = false;
    w->since_ms = env_now_ms(c->env);
    w->wait_until_ms = w->since_ms + FILE_WAIT_MS;
    w->again_ms = 0;
    w->tries = 0;
    w->look_ms = w->since_ms + LOOK_MS;
    snprintf(w->path, sizeof w->path, "%s-vacuum", c->database);
    w->spare = capacity_spare_bytes(c->capacity, true);
    w->step = REWRITE_WAITING;
    metric_set(&w->metrics[G_RUNNING], 1);
    context_log(c, "vacuum_started");
    return 0;
}

void rewrite_init(struct rewrite *w)
{
    memcpy(w->metrics, metric_table, sizeof metric_table);
    w->metrics[H_PAUSE].histogram = &w->pause;
}

void rewrite_close(struct rewrite *w)
{
    applier_free(w->follower);
    store_close(w->fresh);
    env_close(w->context->env, w->old);
}
