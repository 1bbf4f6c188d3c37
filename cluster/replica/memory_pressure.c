#include "cluster/replica/memory_pressure.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/memory_budget.h"
#include "cluster/context/fitness.h"
#include "cluster/context/handover.h"
#include "cluster/requests/speculative_runs.h"
#include "storage/engine/readers.h"

enum {
    IDLE_MS = 10000,
    SHORT_MS = 250,
    UNFIT_AFTER_MS = 1000,
    FAILURE_MS = 30000, /* how long a write that found no memory is remembered */
    MIB = 1024 * 1024,
    WRITE_BYTES = 4 * MIB, /* what an ordinary write needs at most, besides the schema */
    WRITE_SCHEMAS = 2, /* a leader has two connections for writes, which drop their schema after a failure */
    OWN_SCHEMAS = WRITE_SCHEMAS + 1, /* with that of one reader */
};

/* ---- freeing ---- */

static void reclaim_on_thread(struct env_work *work)
{
    struct memory_pressure *m = CONTAINER_OF(work, struct memory_pressure, work);

    readers_reclaim(store_readers(m->context->store), m->keeps_spares);
    m->is_fragmented = m->releases && memory_budget_release();
}

static void defragment_on_thread(struct env_work *work)
{
    store_defragment(CONTAINER_OF(work, struct memory_pressure, work)->context->store);
}

static void set_own_bytes(struct memory_pressure *m, uint64_t bytes)
{
    memory_budget_add_own((int64_t)bytes - m->own_bytes);
    m->own_bytes = (int64_t)bytes;
}

static void on_done(struct env_work *work)
{
    CONTAINER_OF(work, struct memory_pressure, work)->is_busy = false;
}

/* Defragmenting opens the database again, so its files must be in place. */
static void on_reclaimed(struct env_work *work)
{
    struct memory_pressure *m = CONTAINER_OF(work, struct memory_pressure, work);
    const struct context *c = m->context;

    m->is_busy = m->is_fragmented && c->fitness->own.reasons == 0 && !context_is_stopping(c) && !c->dead;
    if (m->is_busy) {
        m->work = (struct env_work){.run = defragment_on_thread, .done = on_done, .thread = ENV_APPLY};
        env_run(c->env, &m->work);
    }
}

/* Spare connections are just what a waiting BEGIN needs, so they are closed early only for other requests. */
static void reclaim_if_due(struct memory_pressure *m, uint64_t now)
{
    bool is_short = !memory_budget_fits(MEMORY_BEGIN, 0) ||
                    memory_budget_shortages(MEMORY_BEGIN) != m->shortages || m->lacking_ms != 0;

    if (m->is_busy || now - m->reclaimed_ms < (is_short ? SHORT_MS : IDLE_MS)) {
        return;
    }
    bool has_refused = memory_budget_shortages(MEMORY_LARGE) != m->refusals || m->lacking_ms != 0;
    m->is_busy = true;
    m->shortages = memory_budget_shortages(MEMORY_BEGIN);
    m->refusals = memory_budget_shortages(MEMORY_LARGE);
    m->reclaimed_ms = now;
    m->releases = now - m->released_ms >= IDLE_MS;
    m->keeps_spares = !m->releases && !has_refused && m->context->handover->open > 0;
    m->released_ms = m->releases ? now : m->released_ms;
    m->work = (struct env_work){.run = reclaim_on_thread, .done = on_reclaimed, .thread = ENV_REQUEST};
    env_run(m->context->env, &m->work);
}

/* ---- fitness ---- */

static bool can_allocate(size_t bytes)
{
    void *volatile block = malloc(bytes);
    bool has_block = block != NULL;

    free(block);
    return has_block;
}

/* A failed write alone proves nothing: it may have been a large one. The system can also have less memory
 * than the budget, so it is asked, too. */
static bool can_write(const struct context *c, uint64_t now)
{
    uint64_t failed_ms = c->speculative_runs->no_memory_ms;

    if (failed_ms == 0 || now - failed_ms >= FAILURE_MS) {
        return memory_budget_can_write(MIB);
    }
    uint64_t bytes = WRITE_BYTES + WRITE_SCHEMAS * store_readers(c->store)->schema_bytes;
    return memory_budget_can_write(bytes) &&
           (!speculative_runs_idle(c->speculative_runs) || can_allocate(bytes));
}

static void judge_fitness(struct memory_pressure *m, uint64_t now)
{
    struct context *c = m->context;

    if (can_write(c, now)) {
        m->lacking_ms = 0;
    } else if (m->lacking_ms == 0) {
        m->lacking_ms = now;
    }
    bool is_unfit = m->lacking_ms != 0 && now - m->lacking_ms >= UNFIT_AFTER_MS;
    if (is_unfit && !m->is_exhausted) {
        context_log(c, "memory_exhausted memory_bytes=%" PRIu64 " schema_bytes=%" PRIu64,
                    memory_budget_bytes(), store_readers(c->store)->schema_bytes);
    }
    m->is_exhausted = is_unfit;
    fitness_set(c->fitness, UNFIT_NO_MEMORY, is_unfit);
}

void memory_pressure_tick(struct memory_pressure *m, struct context *c)
{
    uint64_t now = env_now_ms(c->env);

    if (memory_budget_bytes() == 0 || context_is_stopping(c)) {
        return;
    }
    if (m->context == NULL) {
        *m = (struct memory_pressure){.context = c, .reclaimed_ms = now, .released_ms = now};
    }
    set_own_bytes(m, c->config->sqlite_cache_bytes + c->config->cache_bytes +
                         OWN_SCHEMAS * store_readers(c->store)->schema_bytes);
    judge_fitness(m, now);
    reclaim_if_due(m, now);
}

void memory_pressure_close(struct memory_pressure *m)
{
    set_own_bytes(m, 0);
}
