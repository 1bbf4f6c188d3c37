#include "cluster/requests/speculative_runs.h"

#include <assert.h>

#include "cluster/context/write_memory.h"
#include "cluster/disk/capacity.h"
#include "cluster/disk/disk_watch.h"
#include "cluster/requests/long_writes.h"
#include "raft_glue/applier.h"

enum { MS = 1000000 };

static void drop_on_thread(struct env_work *work)
{
    const struct speculative_runs *s = CONTAINER_OF(work, struct speculative_runs, drop);

    store_drop_pending(s->context->store, s->dropped_index);
}

static void drop_done(struct env_work *work)
{
    CONTAINER_OF(work, struct speculative_runs, drop)->is_dropping = false;
}

/* Drops the pages of a run whose entry was not appended. They may fill a large temporary file. */
static void drop_pages(struct speculative_runs *s)
{
    assert(!s->is_dropping);
    s->is_dropping = true;
    s->dropped_index = s->entry.index;
    s->drop = (struct env_work){.run = drop_on_thread, .done = drop_done, .thread = ENV_APPLY};
    env_run(s->context->env, &s->drop);
}

static void run_on_thread(struct env_work *work)
{
    struct speculative_runs *s = CONTAINER_OF(work, struct speculative_runs, work);

    s->rv = store_run_speculatively(s->context->store, &s->entry, &s->limits, &s->outcome, &s->error);
}

static void run_done(struct env_work *work)
{
    struct speculative_runs *s = CONTAINER_OF(work, struct speculative_runs, work);
    struct batcher *batcher = s->context->batcher;

    s->is_running = false;
    bool lacks_memory =
        s->rv == 0 && s->outcome.end == SPECULATIVE_REFUSED && s->outcome.cost.why.code == Q_NOMEM;
    s->no_memory_ms = lacks_memory ? env_now_ms(s->context->env) : 0;
    if (s->rv != 0) {
        s->fatal(s->context, &s->error);
        batcher_ran(batcher, NULL);
    } else if (!batcher_ran(batcher, &s->outcome) && s->outcome.end == SPECULATIVE_PENDING &&
               !s->context->dead) {
        drop_pages(s);
    }
    batcher_poll(batcher);
}

void speculative_runs_start(void *ctx, const struct batcher_run *run)
{
    struct context *c = ctx;
    struct speculative_runs *s = c->speculative_runs;
    bool is_full = false;

    assert(!s->is_running);
    s->is_running = true;
    s->entry = run->entry;
    s->limits =
        (struct speculative_limits){.write = {.elapsed_ns = long_writes_patience_ms(c) * MS,
                                              .memory = write_memory_max(c, !run->ignores_options),
                                              .bytes = capacity_for_write(c, !run->ignores_options, &is_full),
                                              .ends = run->ends},
                                    .command_ns = run->command_ns,
                                    .free_bytes = capacity_room(c),
                                    .has_no_client = run->has_no_client,
                                    .position = &s->position,
                                    .refusals = run->refusals};
    s->seen_position = SPECULATIVE_NO_COMMAND;
    s->seen_ms = env_now_ms(c->env);
    atomic_store(&s->position, SPECULATIVE_NO_COMMAND);
    s->work = (struct env_work){.run = run_on_thread,
                                .done = run_done,
                                .thread = ENV_APPLY,
                                .is_urgent = run->entry.n <= APPLIER_URGENT_BYTES_MAX && !run->entry.is_long};
    env_run(c->env, &s->work);
}

/* A run can hang in a single long instruction of SQLite, or while it is rolled back. Its client gets a
 * definite refusal, so that the write is not run on another node. If the run waits for the disk, the write is
 * not to blame. */
void speculative_runs_tick(struct speculative_runs *s)
{
    const struct context *c = s->context;
    uint32_t position = atomic_load(&s->position);
    uint64_t now = env_now_ms(c->env);

    if (position != s->seen_position) {
        s->seen_position = position;
        s->seen_ms = now;
    }
    if (!s->is_running || !c->raft->leads || disk_watch_is_stalled(c->disk_watch) ||
        now - s->seen_ms < batcher_allowed_ms(c->batcher, position) + SPECULATIVE_RUNS_HANG_MS ||
        now - s->reported_ms < SPECULATIVE_RUNS_HANG_MS) {
        return;
    }
    struct write_cost cost = {.too_long = true, .elapsed_ns = (now - s->seen_ms) * MS};
    error_set(&cost.why, Q_SQL, "this write cannot be stopped: nothing was done");
    batcher_refuse_running(c->batcher, position, &cost);
    if (batcher_commands(c->batcher) > 0 || applier_position(c->applier)->index < log_last(c->files->log)) {
        s->reported_ms = now;
        s->hangs(s->context);
    }
}
