/* peer_call: short requests to one member, outside of the log: a ping, and a transfer of leadership.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REPLICA_PEER_CALL_H
#define QUORATE_CLUSTER_REPLICA_PEER_CALL_H

#include "cluster/context/rpc.h"
#include "cluster/replica/replica.h"

/* The caller embeds it, fills the first part and keeps it until DONE, which comes once, never inside the
 * function that started it. */
struct peer_call {
    uint64_t timeout_ms;
    /* FAILED is NULL on success; borrowed. Q_TIMEOUT, Q_CLOSED, and those of the request. */
    void (*done)(struct peer_call *, const struct error *failed);
    uint64_t elapsed_us; /* from the request to DONE */
    /* Of replica_contact(): gets the member's report, which is empty if it runs the first release. Kept until
     * DONE. NULL: none is asked for. */
    struct buf *report;
    uint64_t report_after; /* events with a higher id are in it; UINT64_MAX: none */

    /* Private. */
    struct rpc_call rpc;
    struct replica *owner;
    uint64_t started_us;
    struct error ended;
};

/* Asks member ID whether it is there. Q_NO_LEADER: it is not connected, or the connection broke. */
void replica_contact(struct replica *r, uint64_t id, struct peer_call *call);
/* Asks the leader, this node or another, to transfer leadership to member TO; 0: to the best one. The change
 * itself comes later: watch the status. Q_NO_LEADER, also when this node was removed; Q_NOT_LEADER (it has
 * just ceased to lead), Q_NOT_FOUND, Q_INVALID; Q_CONFLICT that member does not answer; Q_BUSY a transfer is
 * under way; Q_UNKNOWN the reply was lost. */
void replica_transfer(struct replica *r, uint64_t to, struct peer_call *call);

#endif
