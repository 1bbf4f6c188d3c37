/* speculative_runs: runs each entry of the batcher at the head, before the batcher appends it. This module
 * chooses the limits of memory and disk, and notices a run that cannot be stopped.
 *
 * Threads: loop only; the entries run on the apply thread. */
#ifndef QUORATE_CLUSTER_REQUESTS_SPECULATIVE_RUNS_H
#define QUORATE_CLUSTER_REQUESTS_SPECULATIVE_RUNS_H

#include "cluster/context/context.h"
#include "raft_glue/batcher.h"

enum {
    SPECULATIVE_RUNS_HANG_MS = 1000
}; /* a write hangs if it exceeds all the time that it may get by this much */

/* The owner provides the memory and sets the first part; the rest starts zeroed. */
struct speculative_runs {
    struct context *context;
    void (*fatal)(void *ctx, const struct error *why); /* the disk or the database has failed */
    /* Called at most once a second while a run hangs and other writes wait: another node should lead. */
    void (*hangs)(void *ctx);

    /* Private. */
    struct env_work work, drop;
    bool is_running, is_dropping;
    struct store_entry entry;
    uint64_t dropped_index;
    struct speculative_limits limits;
    struct speculative_outcome outcome;
    int rv;
    struct error error;
    atomic_uint position;
    uint32_t seen_position;        /* at the last tick */
    uint64_t seen_ms, reported_ms; /* since when it is there; when HANGS was last called */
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
