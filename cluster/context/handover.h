/* handover: delays a planned leadership transfer briefly, so that the leader's open transactions can end. New
 * transactions wait meanwhile, and then begin on the next leader.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_CONTEXT_HANDOVER_H
#define QUORATE_CLUSTER_CONTEXT_HANDOVER_H

#include "cluster/context/context.h"

enum {
    HANDOVER_WAIT_MS = 3000,     /* for open transactions */
    HANDOVER_TRANSFER_MS = 1000, /* for the transfer itself, while new transactions still wait */
};

/* The owner provides the memory, which starts zeroed. */
struct handover {
    unsigned open; /* number of open transactions on this leader; they update it */

    /* Private. */
    uint64_t term, since_ms; /* when the handover began */
    uint64_t asked_ms;       /* time of the last handover_may_begin() */
};

/* Begins or continues a handover. True if the transfer may begin; else call it again at the next tick. */
bool handover_may_begin(const struct context *c);
/* True if a new transaction must wait. */
bool handover_blocks_transactions(const struct context *c);

#endif
