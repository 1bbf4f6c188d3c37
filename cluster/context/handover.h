/* handover: before the leader hands over on purpose, its open transactions get a short time to end, and new
 * ones wait. These then begin at the next leader.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_CONTEXT_HANDOVER_H
#define QUORATE_CLUSTER_CONTEXT_HANDOVER_H

#include "cluster/context/context.h"

enum {
    HANDOVER_WAIT_MS = 3000,     /* for open transactions */
    HANDOVER_TRANSFER_MS = 1000, /* for the transfer itself, while new transactions still wait */
};

/* Memory of the owner; zeros at first. */
struct handover {
    unsigned open; /* transactions of this leader; they count themselves */

    /* Private. */
    uint64_t term, since_ms, asked_ms;
};

/* The leader wants to hand over. False: not yet, ask again with the next tick. */
bool handover_may_begin(const struct context *c);
/* Whether a new transaction must wait. */
bool handover_holds(const struct context *c);

#endif
