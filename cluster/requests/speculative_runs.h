/* speculative_runs: executes each entry of the batcher before the batcher appends it to the log.
 *
 * Such a *speculative run* uses the speculative state: the leader's database with the entries that are not
 * committed yet (storage/engine/speculative_state.h). This module chooses the limits of memory and disk for
 * the run, gives the outcome to batcher_ran(), and notices a run that *hangs*: one that cannot be stopped at
 * its time limit. The batcher must start only one run at a time.
 *
 * Threads: loop only; the entries run on the apply thread. */
#ifndef QUORATE_CLUSTER_REQUESTS_SPECULATIVE_RUNS_H
#define QUORATE_CLUSTER_REQUESTS_SPECULATIVE_RUNS_H

#include "cluster/context/context.h"
#include "raft_glue/batcher.h"

/* A write hangs if it exceeds all the time that it may get by this much. */
enum { SPECULATIVE_RUNS_HANG_MS = 1000 };

/* The owner provides the memory and sets the first part; the rest starts zeroed. */
struct speculative_runs {
    struct context *context;
    void (*fatal)(void *ctx, const struct error *why); /* the disk or the database has failed */
    /* Called at most once a second while a run hangs and other writes wait: another node should lead. */
    void (*hangs)(void *ctx);

    uint64_t no_memory_ms; /* read-only: when the last run failed for lack of memory; 0 if it did not */

    /* Private. */
    struct env_work work, drop;
    bool is_running, is_dropping;
    struct store_entry entry;
    uint64_t dropped_index;
    struct speculative_limits limits;
    struct speculative_outcome outcome;
    int rv;
    struct error error;
    atomic_uint position;          /* of the command that is running; the thread sets it */
    uint32_t seen_position;        /* POSITION at the last tick */
    uint64_t seen_ms, reported_ms; /* when that last changed; when HANGS was last called */
};

/* The run() of struct batcher_config. CTX is the context. */
void speculative_runs_start(void *ctx, const struct batcher_run *run);
/* Call about every 50 ms. */
void speculative_runs_tick(struct speculative_runs *s);
/* True if nothing is on the apply thread. */
static inline bool speculative_runs_idle(const struct speculative_runs *s)
{
    return !s->is_running && !s->is_dropping;
}

#endif
