/* memory_pressure: frees the memory that a replica keeps without using it, and notices when too little is
 * left for a write.
 *
 * Connections and caches that nobody has used for an interval are freed, and their memory is returned to the
 * system. The interval is ten seconds, or a quarter of a second while something does not fit into the budget
 * (base/memory_budget.h). A node that still has no memory for a write after a second is unfit to lead
 * (cluster/context/fitness.h), and is not ready.
 *
 * Threads: loop only; the memory is freed on ENV_REQUEST and ENV_APPLY. */
#ifndef QUORATE_CLUSTER_REPLICA_MEMORY_PRESSURE_H
#define QUORATE_CLUSTER_REPLICA_MEMORY_PRESSURE_H

#include "cluster/context/context.h"

/* The owner provides the memory, which starts zeroed. */
struct memory_pressure {
    bool is_exhausted; /* read-only: true while the node is unfit for lack of memory */
    bool is_busy;      /* read-only: true while WORK is on a thread */

    /* Private. */
    struct context *context;
    struct env_work work;
    bool releases, keeps_spares;        /* inputs of WORK; the first: it also returns memory to the system */
    bool is_fragmented;                 /* its output */
    uint64_t reclaimed_ms, released_ms; /* when WORK last began, and when it last did so with RELEASES */
    uint64_t shortages, refusals;       /* at RECLAIMED_MS: all shortages, and those that no BEGIN has met */
    int64_t own_bytes;                  /* given to memory_budget_add_own() */
    uint64_t lacking_ms;                /* since when no write fits; 0: one does */
};

void memory_pressure_tick(struct memory_pressure *m, struct context *c); /* call about every 50 ms */
void memory_pressure_close(struct memory_pressure *m);

#endif
