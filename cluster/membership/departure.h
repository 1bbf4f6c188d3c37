/* departure: a node that leaves hands over leadership, and then its vote.
 *
 * The node transfers leadership by itself. For its vote it announces that it *yields* (fitness.h); the leader
 * then promotes a standby, and demotes the node (policy.h). The node yields until it has no vote, the move
 * has become impossible, or its time is over. A node also announces that it *stops*, so that it gets neither
 * leadership nor a vote, and the others notice a stop of the whole cluster.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_MEMBERSHIP_DEPARTURE_H
#define QUORATE_CLUSTER_MEMBERSHIP_DEPARTURE_H

#include "cluster/context/context.h"

enum {
    DEPARTURE_STOP_MS = 2000,     /* how long a stop waits for its vote to move, once another node leads */
    DEPARTURE_REQUEST_MS = 30000, /* how long a requested handover tries */
};

/* The owner allocates this struct zeroed, and sets the first field. */
struct departure {
    struct context *context;

    /* Private. */
    uint64_t request_until_ms;             /* the end of a requested handover; 0: none is under way */
    uint64_t transfer_at_ms;               /* when that handover may next try to transfer leadership */
    void (*may_stop)(void *ctx);           /* DONE of departure_stop(); NULL: no stop waits */
    uint64_t lead_until_ms, vote_until_ms; /* the limits of that stop */
};

/* Begins a handover of a node that keeps running. RET_KEEPS_VOTE is true if only leadership moves, because
 * the cluster has no member to take the vote. CTX is the context. Errors, after which nothing moves:
 * Q_NO_LEADER; Q_CONFLICT the vote cannot move now; those of membership_hand_over(). */
[[nodiscard]] int departure_hand_over(void *ctx, bool *ret_keeps_vote, struct error *e);
/* As replica_step_down(). */
void departure_stop(struct departure *d, void (*done)(void *ctx));
void departure_tick(struct departure *d); /* about every 50 ms; may call DONE */

#endif
