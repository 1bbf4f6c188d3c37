#include "node/report/leader_latency.h"

enum {
    /* After each interval of the metric history, a node asks the leader for that interval's write latencies.
     * It first waits this long, so that the leader has recorded them. */
    ASK_AFTER_MS = 1500,
    ASK_TIMEOUT_MS = 1000,
};

static void on_latencies(struct peer_call *call, const struct error *failed)
{
    struct leader_latency *l = CONTAINER_OF(call, struct leader_latency, call);

    if (failed == NULL && l->answer.failed == Q_OK) {
        metric_history_take_latencies(l->metric_history, l->answer.data, l->answer.len);
    }
    buf_close(&l->answer);
    l->metric_history = NULL;
}

void leader_latency_tick(struct leader_latency *l, struct metric_history *metric_history,
                         struct replica *replica, uint64_t wall_ms)
{
    const struct metric_history_point *last = metric_history_last(metric_history);
    struct replica_role role;

    if (l->metric_history != NULL || last == NULL || last->writes == 0 || last->time_ms == l->asked_ms ||
        wall_ms % METRIC_HISTORY_STEP_MS < ASK_AFTER_MS) {
        return;
    }
    replica_role(replica, &role);
    if (role.leads || role.leader == 0) {
        return;
    }
    l->metric_history = metric_history;
    l->asked_ms = last->time_ms;
    buf_init(&l->answer, METRIC_HISTORY_LATENCIES_BYTES);
    l->call = (struct peer_call){.timeout_ms = ASK_TIMEOUT_MS,
                                 .done = on_latencies,
                                 .report = &l->answer,
                                 .report_after = LEADER_LATENCY_ASK};
    replica_contact(replica, role.leader, &l->call);
}
