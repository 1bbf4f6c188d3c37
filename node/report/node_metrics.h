/* node_metrics: the general metrics of a service: version, memory, CPU time and open files under the usual
 * Prometheus names, the sizes of the node's files, and whether the node serves requests. They are collected
 * when a client requests the metrics. In an embedded node, process_* describes the host program. */
#ifndef QUORATE_NODE_REPORT_NODE_METRICS_H
#define QUORATE_NODE_REPORT_NODE_METRICS_H

#include "base/metrics.h"

struct replica;
struct node_metrics;

/* Adds the node's general metrics to the registry METRICS. *RET_METRICS holds their state: free it with
 * free(), and do not render the registry afterwards. DIR and REPLICA must stay valid until then. Errors:
 * Q_NOMEM. */
[[nodiscard]] int node_metrics_new(const char *dir, struct replica *replica, struct metrics *metrics,
                                   struct node_metrics **ret_metrics, struct error *e);

#endif
