/* copy_watch: the replica's part in the check of a copied directory (raft_glue/member/copy_check.h). It has a
 * leader confirmed, so that the check need not wait for every voter, and reports the result to the owner.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REPLICA_COPY_WATCH_H
#define QUORATE_CLUSTER_REPLICA_COPY_WATCH_H

#include "cluster/context/rpc.h"

/* The owner provides the memory, which starts zeroed. The fields are private. */
struct copy_watch {
    struct context *context;
    struct rpc_call call;
    uint64_t term;   /* of the leader that CALL asks */
    uint64_t ask_ms; /* time of the next request; 0 before the first tick */
    bool is_reported;
};

void copy_watch_tick(struct copy_watch *w, struct context *c); /* call about every 50 ms */

#endif
