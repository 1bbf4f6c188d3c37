/* peer_call: short requests to one member, outside of the log: a ping, and a transfer of leadership.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REPLICA_PEER_CALL_H
#define QUORATE_CLUSTER_REPLICA_PEER_CALL_H

#include "cluster/context/rpc.h"
#include "cluster/replica/replica.h"

/* The caller embeds it, sets the public fields, and keeps it until DONE. DONE is called once, never inside
 * the function that started the call. */
struct peer_call {
    uint64_t timeout_ms;
    /* FAILED is borrowed, and NULL on success. Errors: Q_TIMEOUT, Q_CLOSED, and those of the request. */
    void (*done)(struct peer_call *, const struct error *failed);
    uint64_t elapsed_us; /* from the request to DONE */
    /* For replica_contact(): receives the member's report, which is empty if the member runs the first
     * release. Kept until DONE. NULL: no report is requested. */
    struct buf *report;
    uint64_t report_after; /* the report has the events with a higher id; UINT64_MAX: none */

    /* Private. */
    struct rpc_call rpc;
    struct replica *owner;
    uint64_t started_us;
    struct error ended;
};

/* Pings member ID. Errors: Q_NO_LEADER (the member is not connected, or the connection broke). */
void replica_contact(struct replica *r, uint64_t id, struct peer_call *call);
/* Asks the leader, which may be this node, to transfer leadership to member TO, or to the best member if TO
 * is 0. The leader changes after DONE; the status shows when. Errors: Q_NO_LEADER (also if this node was
 * removed), Q_NOT_LEADER (the leader has just stepped down), Q_NOT_FOUND, Q_INVALID, Q_CONFLICT (member TO
 * does not answer), Q_BUSY (a transfer is in progress), Q_UNKNOWN (the reply was lost). */
void replica_transfer(struct replica *r, uint64_t to, struct peer_call *call);

#endif
