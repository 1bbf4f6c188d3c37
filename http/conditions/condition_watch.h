/* condition_watch: keeps since when this node has each of its conditions (conditions.h), and shows them as
 * the metric quorate_condition.
 *
 * Threads: loop only. */
#ifndef QUORATE_HTTP_CONDITIONS_CONDITION_WATCH_H
#define QUORATE_HTTP_CONDITIONS_CONDITION_WATCH_H

#include "base/metrics.h"
#include "http/conditions/conditions.h"

/* The caller owns the memory. The fields are private. */
struct condition_watch {
    uint64_t since_ms[CONDITIONS_OF_NODE]; /* 0: the node does not have it */
    struct metric gauge[CONDITIONS_OF_NODE];
    char labels[CONDITIONS_OF_NODE][sizeof "name=\"\",severity=\"critical\"" + 32];
};

/* W must outlive the last rendering of METRICS. */
void condition_watch_init(struct condition_watch *w, struct metrics *metrics);
/* Returns a new list of the conditions in STATUS, the JSON of this node's object "quorate". Without memory,
 * it returns NULL, and W stays as it was. */
json_t *condition_watch_look(struct condition_watch *w, const struct buf *status);

#endif
