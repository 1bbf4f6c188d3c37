/* runner: runs the steps of one attempt at a request, on this node. A step outside of a transaction is a
 * request like any other (requests.h), and so is a whole batch (steps.h); the others go to transactions.h,
 * which works only at the leader.
 *
 * Attempts at one request can take different ways, because reads run again and a BEGIN or a write may be
 * refused. So an attempt that has gone past a write which another one could do takes the key of that write
 * (attempt_skip()), before it writes anything else and before it answers. One key is enough for all writes
 * that it has passed since: another attempt comes to the first of them first.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_STREAMS_RUNNER_H
#define QUORATE_CLUSTER_STREAMS_RUNNER_H

#include "cluster/streams/transactions.h"

/* How an attempt has gone past a write. */
enum runner_passed {
    PASSED_NONE,
    PASSED_STEP,        /* it was skipped */
    PASSED_COMMAND,     /* it was refused, or has failed */
    PASSED_TRANSACTION, /* its transaction has not committed */
};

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
    struct stream_run_mark sent; /* before that command */
    bool may_differ;             /* a step so far may end in another way in another attempt */
    struct {
        enum runner_passed kind;
        uint32_t step; /* of its key */
        struct stream_run_mark since;
    } passed; /* the first write that was passed, while its key is not taken */
};

void runner_start(struct runner *r);

#endif
