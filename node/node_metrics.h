/* node_metrics: what an operator watches of any service: its version, memory, CPU time and open files by
 * Prometheus' usual names, the sizes of the node's files, and whether it serves. Read when a client asks for
 * the metrics. In a program that embeds a node, process_* is that program's. */
#ifndef QUORATE_NODE_NODE_METRICS_H
#define QUORATE_NODE_NODE_METRICS_H

#include "base/metrics.h"

struct replica;
struct node_metrics;

/* DIR and REPLICA are kept until the caller frees it with free(); METRICS must not be rendered after that.
 * Q_NOMEM. */
int node_metrics_new(const char *dir, struct replica *replica, struct metrics *metrics,
                     struct node_metrics **ret_metrics, struct error *e);

#endif
