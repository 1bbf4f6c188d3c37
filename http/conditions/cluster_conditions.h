/* cluster_conditions: finds the conditions (conditions.h) that only the statuses of several nodes show.
 *
 * NODES is a JSON array with the object "quorate" of each node that has answered. Threads: any. */
#ifndef QUORATE_HTTP_CONDITIONS_CLUSTER_CONDITIONS_H
#define QUORATE_HTTP_CONDITIONS_CLUSTER_CONDITIONS_H

#include "http/conditions/conditions.h"

/* Returns a new list with the conditions of each node and of the cluster, or NULL without memory. */
json_t *cluster_conditions_find(const json_t *nodes);

/* True if the nodes A and B have one cluster's name, and are separate databases. */
bool cluster_conditions_are_apart(const json_t *a, const json_t *b);
/* Returns the newest "restore_test" of NODES, or NULL if no node has the option backup-test-every. */
const json_t *cluster_conditions_restore_test(const json_t *nodes);

#endif
