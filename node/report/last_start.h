/* last_start: statistics about this node's startup, such as its duration, for /status, /metrics and the C
 * library.
 *
 * Threads: loop only. */
#ifndef QUORATE_NODE_REPORT_LAST_START_H
#define QUORATE_NODE_REPORT_LAST_START_H

#include "base/metrics.h"
#include "cluster/replica/replica.h"
#include "cluster/replica/replica_status.h"

struct json;

struct start_figures {
    /* The node took this long to become ready after its start; 0 if it has not been ready yet. */
    uint64_t ready_ms;
    uint64_t replayed; /* entries of the node's own log that it has replayed since the start */
    bool after_crash;  /* true if the node's previous run did not shut down cleanly */
};

enum { LAST_START_GAUGES = 3 };

/* The owner allocates and zeroes this struct, and sets BEGAN_MS and FIGURES.after_crash. */
struct last_start {
    uint64_t began_ms;            /* when the node began to start up, on the monotonic clock */
    struct start_figures figures; /* Other modules may read these startup statistics. */
    /* The fields below are private to this module. */
    /* The last applied index and the last index of the Raft log when the node started. */
    uint64_t applied, log_last;
    struct metric gauges[LAST_START_GAUGES];
};

/* Records the replica's applied index and last log index, read from ROLE, in the startup statistics S, and
 * registers the gauges of S. Call it after the replica is opened and before it starts. S must outlive
 * METRICS. */
void last_start_begin(struct last_start *s, const struct replica_role *role, struct metrics *metrics);
/* Updates the time until the node was ready, and the number of replayed entries. Call it whenever the
 * replica's status may have changed, until it returns true, which means that both are final. */
bool last_start_update(struct last_start *s, const struct replica_status *status, uint64_t now_ms);
/* Appends the startup statistics FIGURES to the open JSON object of J, as the member "start". */
void start_figures_put_status(const struct start_figures *figures, struct json *j);

#endif
