/* node_conditions: finds the conditions (conditions.h) that the status of one node shows. Threads: any. */
#ifndef QUORATE_HTTP_CONDITIONS_NODE_CONDITIONS_H
#define QUORATE_HTTP_CONDITIONS_NODE_CONDITIONS_H

#include "http/conditions/conditions.h"

/* Appends the conditions of a node to LIST. OWN is the object "quorate" of its /status, or NULL. If that has
 * the node's own list, that list counts. */
void node_conditions_find(const json_t *own, json_t *list);
/* True if MEMBER, from "members" of a status, gives that node the condition cannot_dial. */
bool node_conditions_cannot_dial(const json_t *member);

#endif
