/* leader_latency: copies the latencies from the leader's metric history into this node's, so that they
 * outlive the leader. Only a leader measures them. A node requests them once after each point in which it has
 * applied writes.
 *
 * The request is a report request (replica_contact()) for the events after LEADER_LATENCY_ASK.
 * metric_history_put_latencies() writes the answer. Older releases answer with their report, which is
 * ignored.
 *
 * Threads: loop only. */
#ifndef QUORATE_NODE_LEADER_LATENCY_H
#define QUORATE_NODE_LEADER_LATENCY_H

#include "cluster/replica/peer_call.h"
#include "cluster/replica/replica.h"
#include "node/metric_history.h"

#define LEADER_LATENCY_ASK (UINT64_MAX - 1)

/* Zero it before use, and keep it until the replica is freed. */
struct leader_latency {
    struct peer_call call;
    struct buf answer;
    struct metric_history *metric_history; /* NULL unless a request is in progress */
    uint64_t asked_ms;                     /* the time of the last point that was asked for */
};

/* Call it after each metric_history_tick(). METRIC_HISTORY must live as long as L. */
void leader_latency_tick(struct leader_latency *l, struct metric_history *metric_history,
                         struct replica *replica, uint64_t wall_ms);

#endif
