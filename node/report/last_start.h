/* last_start: statistics about this node's startup, such as its duration, for /status, /metrics and the C
 * library.
 *
 * Threads: loop only. */
#ifndef QUORATE_NODE_REPORT_LAST_START_H
#define QUORATE_NODE_REPORT_LAST_START_H

#include <uv.h>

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
    uint64_t began_ms; /* when the node began to start up, on the monotonic clock */
    struct start_figures figures;
    /* The fields below are private to this module. */
    /* The last applied index and the last index of the Raft log when the node started. */
    uint64_t applied, log_last;
    struct metric gauges[LAST_START_GAUGES];
    struct replica *replica; /* NULL once the figures are final */
    uv_prepare_t before_wait;
};

/* Registers the gauges, and updates the figures each time before LOOP waits, until they are final. Call it
 * after the replica is opened and before it starts. S must outlive METRICS. */
void last_start_begin(struct last_start *s, uv_loop_t *loop, struct replica *replica,
                      struct metrics *metrics);
/* Stops the updates, if they still run. Call it before the replica is freed. */
void last_start_end(struct last_start *s);
const struct start_figures *last_start_figures(struct last_start *s);
/* Appends the startup statistics FIGURES to the open JSON object of J, as the member "start". */
void start_figures_put_status(const struct start_figures *figures, struct json *j);

#endif
