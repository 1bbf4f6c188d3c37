/* leader_latency: copies the write latencies from the leader's metric history into this node's, so that they
 * outlive the leader. Only a leader measures them. A node requests them once after each interval of the
 * history in which it has applied writes.
 *
 * The node reuses the request for a member's report (replica_contact()), with LEADER_LATENCY_ASK in place of
 * an event id. The leader answers with metric_history_put_latencies().
 *
 * Threads: loop only. */
#ifndef QUORATE_NODE_REPORT_LEADER_LATENCY_H
#define QUORATE_NODE_REPORT_LEADER_LATENCY_H

#include "cluster/replica/peer_call.h"
#include "cluster/replica/replica.h"
#include "node/report/metric_history.h"

constexpr uint64_t LEADER_LATENCY_ASK = UINT64_MAX - 1;

/* The state of the requests for the leader's latencies. Zero the struct before use, and keep it until the
 * replica is freed. */
struct leader_latency {
    struct peer_call call;
    struct buf answer;
    /* The write latencies that the leader returns are merged into this metric history. It is NULL unless a
     * request for them is pending. */
    struct metric_history *metric_history;
    /* The start time of the latest interval of the metric history for which this node has requested the
     * leader's write latency. */
    uint64_t asked_ms;
};

/* Requests the leader's write latencies if a request is due. Call it after each metric_history_tick().
 * METRIC_HISTORY must live as long as the state L. */
void leader_latency_tick(struct leader_latency *l, struct metric_history *metric_history,
                         struct replica *replica, uint64_t wall_ms);

#endif
