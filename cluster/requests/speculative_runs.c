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
    const struct speculative_runs *h = CONTAINER_OF(work, struct speculative_runs, drop);

    store_drop_pending(h->context->store, h->dropped_index);
}

static void drop_done(struct env_work *work)
{
    CONTAINER_OF(work, struct speculative_runs, drop)->is_dropping = false;
}

/* The pages of the last run may fill a large temporary file. */
static void drop_pages(struct speculative_runs *h)
{
    assert(!h->is_dropping);
    h->is_dropping = true;
    h->dropped_index = h->entry.index;
    h->drop = (struct env_work){.run = drop_on_thread, .done = drop_done, .thread = ENV_APPLY};
    env_run(h->context->env, &h->drop);
}

static void run_on_thread(struct env_work *work)
{
    struct speculative_runs *h = CONTAINER_OF(work, struct speculative_runs, work);

    h->rv = store_run_speculatively(h->context->store, &h->entry, &h->limits, &h->outcome, &h->error);
}

static void run_done(struct env_work *work)
{
    struct speculative_runs *h = CONTAINER_OF(work, struct speculative_runs, work);
    struct batcher *batcher = h->context->batcher;

    h->is_running = false;
    if (h->rv != 0) {
        h->fatal(h->context, &h->error);
        batcher_ran(batcher, NULL);
    } else if (!batcher_ran(batcher, &h->outcome) && h->outcome.end == SPECULATIVE_PENDING &&
               !h->context->dead) {
        drop_pages(h);
    }
    batcher_poll(batcher);
}

void speculative_runs_start(void *ctx, const struct batcher_run *run)
{
    struct context *c = ctx;
    struct speculative_runs *h = c->speculative_runs;
    bool is_full = false;

    assert(!h->is_running);
    h->is_running = true;
    h->entry = run->entry;
    h->limits =
        (struct speculative_limits){.write = {.elapsed_ns = long_writes_patience_ms(c) * MS,
                                              .memory = write_memory_max(c, !run->ignores_options),
                                              .bytes = capacity_for_write(c, !run->ignores_options, &is_full),
                                              .ends = run->ends},
                                    .command_ns = run->command_ns,
                                    .free_bytes = capacity_room(c),
                                    .has_no_client = run->has_no_client,
                                    .position = &h->position};
    h->seen_position = SPECULATIVE_NO_COMMAND;
    h->seen_ms = env_now_ms(c->env);
    atomic_store(&h->position, SPECULATIVE_NO_COMMAND);
    h->work = (struct env_work){.run = run_on_thread,
                                .done = run_done,
                                .thread = ENV_APPLY,
                                .is_urgent = run->entry.n <= APPLIER_URGENT_BYTES_MAX && !run->is_long};
    env_run(c->env, &h->work);
}

/* A run can hang in a single long instruction of SQLite, or while it is rolled back. Its client gets a
 * definite refusal, so that the write is not run on another node. If the run waits for the disk, the write is
 * not to blame. */
void speculative_runs_tick(struct speculative_runs *h)
{
    const struct context *c = h->context;
    uint32_t position = atomic_load(&h->position);
    uint64_t now = env_now_ms(c->env);

    if (position != h->seen_position) {
        h->seen_position = position;
        h->seen_ms = now;
    }
    if (!h->is_running || !consensus_leads(c->consensus) || disk_watch_is_stalled(c->disk_watch) ||
        now - h->seen_ms < batcher_allowed_ms(c->batcher, position) + SPECULATIVE_RUNS_HANG_MS ||
        now - h->told_ms < SPECULATIVE_RUNS_HANG_MS) {
        return;
    }
    struct write_cost cost = {.too_long = true, .elapsed_ns = (now - h->seen_ms) * MS};
    error_set(&cost.why, Q_SQL, "this write cannot be stopped: nothing was done");
    batcher_refuse_running(c->batcher, position, &cost);
    if (batcher_commands(c->batcher) > 0 ||
        applier_position(c->applier)->index < consensus_last(c->consensus)) {
        h->told_ms = now;
        h->hangs(h->context);
    }
}
