/* runner: runs the steps of one attempt at a request, on this node. A step outside of a transaction is an
 * ordinary request (requests.h), and so is a whole batch (steps.h). The other steps go to transactions.h,
 * which works only on the leader.
 *
 * Attempts at one request can take different paths, because reads run again, and a BEGIN or a write may be
 * refused. So an attempt that has passed over a write which another attempt could do takes the key of that
 * write (attempt_skip()), before it writes anything else and before it answers. Otherwise:
 * 1. An attempt skips a write, and tells the client that the write was not done.
 * 2. An earlier attempt at the same request, which was delayed, does the write.
 *
 * The key of the first such write covers all later ones, because another attempt reaches it first.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_STREAMS_RUNNER_H
#define QUORATE_CLUSTER_STREAMS_RUNNER_H

#include "cluster/transactions/transactions.h"

/* Why an attempt has passed over a write. */
enum runner_passed {
    PASSED_NONE,
    PASSED_STEP,        /* the step was skipped */
    PASSED_COMMAND,     /* the command was refused, or has failed */
    PASSED_TRANSACTION, /* its transaction has not committed */
};

/* The caller embeds a runner, fills the first part, and initializes the attempt. */
struct runner {
    struct transaction_part part;
    struct result_spill *spill; /* NULL: none */
    /* Called once, possibly inside runner_start(). It may close and free the runner. */
    void (*done)(struct runner *, const struct stream_answer *);
    /* Optional: see struct replica_request. */
    bool (*abandoned)(const struct runner *);

    /* Private. */
    uint32_t batch;      /* the number of statements if the command in progress is a batch, else 0 */
    struct cursor steps; /* begins with the statements of that command */
    bool is_read_only;   /* true if that command must not write */
    bool writes;         /* true if that command has a key */
    bool unknown;        /* true if an earlier submission of it has an unknown outcome */
    unsigned renewals;   /* of DEADLINE_MS, after a leader has failed during that command */
    uint64_t deadline_ms;
    struct stream_run_mark sent; /* the state of the run before that command */
    bool may_differ;             /* true if a step so far may end differently in another attempt */
    struct {
        enum runner_passed kind;
        uint32_t step; /* the step of the write's key */
        struct stream_run_mark since;
    } passed; /* the first write that was passed over, until its key is taken */
};

void runner_start(struct runner *r);

#endif
