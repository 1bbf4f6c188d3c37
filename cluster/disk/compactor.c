#include "cluster/disk/compactor.h"

#include <assert.h>
#include <stdlib.h>

#include "cluster/disk/drain.h"
#include "storage/engine/checkpointer.h"

enum {
    AGAIN_MS = 200,    /* the pause after a checkpoint that has left the WAL full */
    HURRY_MS = 1000,   /* the pause between the attempts for HURRIES: a checkpoint may not get that far */
    FIRST_ENTRIES = 2, /* the fewest entries that can be compacted */
};

static void checkpoint_on_thread(struct env_work *work)
{
    struct compactor *c = CONTAINER_OF(work, struct compactor, work);
    c->failed = checkpointer_run(store_checkpointer(c->context->store), &c->durable, &c->error) != 0;
}

/* The lowest index after which the log has at most BYTES. */
static uint64_t index_before_tail(struct compactor *c, uint64_t bytes)
{
    return log_index_within(c->context->files->log, bytes) - 1;
}

/* Lowers INDEX towards NEEDED, as far as the log after it has at most BYTES. */
static uint64_t lower_to(struct compactor *c, uint64_t index, uint64_t needed, uint64_t bytes)
{
    if (needed >= index) {
        return index;
    }
    uint64_t most = index_before_tail(c, bytes);
    needed = most > needed ? most : needed;
    return needed < index ? needed : index;
}

/* The index up to which no member needs the entries any more, or keeping them costs too much. */
static uint64_t removable_index(struct compactor *c)
{
    uint64_t limit = c->limit(c->context), last = c->last(c->context);
    uint64_t spare = c->floor < limit ? c->floor : limit;

    if (log_file_bytes(c->context->files->log) > c->keep_bytes) {
        uint64_t bytes = 0, connected = c->connected_floor(c->context, &bytes);
        uint64_t within = index_before_tail(c, c->keep_bytes);

        within = lower_to(c, within, limit, 2 * c->keep_bytes);
        within = lower_to(c, within, connected, bytes);
        spare = within > spare ? within : spare;
    }
    /* The archive may hold the log back, but it never needs these entries: it begins after a backup. */
    if (c->hurries && spare < FIRST_ENTRIES && c->floor >= FIRST_ENTRIES) {
        spare = FIRST_ENTRIES;
    }
    return spare < last ? spare : last;
}

/* Only entries that the database holds durably are removed. Otherwise:
 * 1. Entry 100 is applied, but its pages are not synced yet.
 * 2. The log is compacted up to entry 100, and the power fails.
 * 3. Neither the database nor the log of this node has entry 100. */
static void compact(struct compactor *c)
{
    uint64_t spare = removable_index(c);
    uint64_t index = c->durable < spare ? c->durable : spare;
    uint64_t applicable = c->context->raft->applicable;
    struct error e;

    index = index < applicable ? index : applicable;
    if (index > c->context->raft->meta->snapshot_index &&
        consensus_compact(c->context->consensus, index, index + 1, &e) == 0) {
        c->done(c->context, index, NULL);
    }
    c->last_bytes = log_file_bytes(c->context->files->log);
}

static void checkpoint_done(struct env_work *work);

static void compactor_start(struct compactor *c)
{
    c->busy = true;
    c->is_last = c->finished != NULL;
    c->work = (struct env_work){.run = checkpoint_on_thread, .done = checkpoint_done, .thread = ENV_WORKER};
    bool is_forced = store_wal_is_full(c->context->store);
    if (c->drains || is_forced) {
        drain_run(c->context->drain, &c->work, is_forced);
    } else {
        env_run(c->context->env, &c->work);
    }
}

static void checkpoint_done(struct env_work *work)
{
    struct compactor *c = CONTAINER_OF(work, struct compactor, work);

    assert(c->busy);
    c->busy = false;
    drain_done(c->context->drain, work);
    /* Most of the WAL is copied now, so the transactions wait only for the rest. */
    c->drains = checkpointer_take_blocked_briefly(store_checkpointer(c->context->store)) && !c->drains &&
                !c->failed && !c->held;
    c->no_room = c->failed && c->error.code == Q_NO_SPACE;
    c->last_wal = store_shared(c->context->store)->wal_bytes;
    c->again_ms = store_wal_is_full(c->context->store) ? env_now_ms(c->context->env) + AGAIN_MS : 0;
    if (c->failed && !c->no_room) {
        c->done(c->context, 0, &c->error);
    } else if (!c->failed && c->finished == NULL) {
        compact(c);
    }
    /* A checkpoint that began before the request to finish lacks the entries that were applied meanwhile. */
    bool needs_last = c->finished != NULL && !c->is_last && !c->failed;
    if (c->finished != NULL && !needs_last) {
        c->finished(c->finished_ctx);
    } else if (needs_last || c->drains) {
        compactor_start(c);
    }
}

void compactor_poll(struct compactor *c, uint64_t applied, uint64_t floor)
{
    uint64_t bytes = log_file_bytes(c->context->files->log), wal = store_shared(c->context->store)->wal_bytes;

    c->last_bytes = bytes < c->last_bytes ? bytes : c->last_bytes;
    c->last_wal = wal < c->last_wal ? wal : c->last_wal;
    uint64_t half = c->last_wal / 2;
    bool due = bytes - c->last_bytes >= c->log_bytes ||
               wal - c->last_wal >= (half > c->wal_bytes ? half : c->wal_bytes) ||
               (store_wal_is_full(c->context->store) && env_now_ms(c->context->env) >= c->again_ms) ||
               (c->hurries && floor >= FIRST_ENTRIES && env_now_ms(c->context->env) >= c->hurry_ms);

    if (!c->busy && !c->held && !c->no_room && c->finished == NULL && due && applied > 0) {
        c->floor = floor;
        c->makes_room = false;
        c->hurry_ms = env_now_ms(c->context->env) + HURRY_MS;
        compactor_start(c);
    }
}

void compactor_make_room(struct compactor *c, uint64_t floor)
{
    if (!c->busy && !c->held && c->finished == NULL) {
        c->floor = floor;
        c->makes_room = true;
        compactor_start(c);
    }
}

void compactor_finish(struct compactor *c, void (*finished)(void *ctx), void *ctx)
{
    c->finished = finished;
    c->finished_ctx = ctx;
    if (!c->busy) {
        compactor_start(c);
    }
}
