/* runner: runs the steps of one attempt at a request, on this node. A step outside of a transaction is a
 * request like any other (requests.h), and so is a whole batch (steps.h); the others go to transactions.h,
 * which works only at the leader.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_STREAMS_RUNNER_H
#define QUORATE_CLUSTER_STREAMS_RUNNER_H

#include "cluster/streams/transactions.h"

/* The caller embeds it, fills the first part, and initializes the attempt. */
struct runner {
    struct transaction_part part;
    struct result_spill *spill; /* NULL: none */
    /* Once; it may come inside runner_start(). The runner may be closed and freed in it. */
    void (*done)(struct runner *, const struct stream_answer *);
    /* Optional: as that of a request. */
    bool (*abandoned)(const struct runner *);

    /* Private. */
    uint32_t batch; /* statements of the command that is under way, if it is a batch */
    bool writes;    /* that command has a key */
    bool unknown;   /* and may have been done before */
    uint64_t deadline_ms;
    struct error refused;
};

void runner_start(struct runner *r);

#endif
