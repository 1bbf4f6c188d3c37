/* metric_history: the last hour of a node's rates and latency, for the status page. A point covers
 * METRIC_HISTORY_STEP_MS and begins at a multiple of that in Unix time, so that the points of all nodes fit
 * together.
 *
 * File DIR/curves, written at a stop: "QRTCURV1"; for each point u64 time, u64 writes, u64 reads, u64
 * latency; u32 CRC32C of all before it. A damaged file is ignored.
 *
 * Threads: the loop. */
#ifndef QUORATE_NODE_REPORT_METRIC_HISTORY_H
#define QUORATE_NODE_REPORT_METRIC_HISTORY_H

#include "base/env.h"
#include "base/metrics.h"

struct json;

enum { METRIC_HISTORY_STEP_MS = 10000, METRIC_HISTORY_POINTS = 360 };
enum { METRIC_HISTORY_LATENCIES = 3, METRIC_HISTORY_LATENCIES_BYTES = METRIC_HISTORY_LATENCIES * 16 };

struct metric_history_point {
    /* Unix time at which the interval of this data point begins; 0 marks an empty slot. */
    uint64_t time_ms;
    uint64_t writes;     /* The node has applied this many commands in the interval. */
    uint64_t reads;      /* The node has received this many read requests in the interval. */
    uint64_t write99_us; /* 99th percentile of the leader's write latency; 0: no writes */
};

struct metric_history_counts {
    uint64_t writes, reads, latencies[HISTOGRAM_BUCKETS];
};

/* The metrics of the last hour, with one point for each interval. A zeroed struct is an empty history. */
struct metric_history {
    /* A ring buffer with one data point for each interval, indexed by the interval's start time. */
    struct metric_history_point point[METRIC_HISTORY_POINTS];
    uint64_t open_ms; /* start time of the current interval, which has no point yet */
    struct metric_history_counts at_open;
};

/* Records a point when its interval has ended. Call it several times in each METRIC_HISTORY_STEP_MS. */
void metric_history_tick(struct metric_history *c, const struct metrics *metrics, uint64_t wall_ms);
/* Appends "curves":{"step_ms":N,"points":[[TIME_MS,WRITES,READS,WRITE99_US],...]} to the open object of J,
 * the oldest point first. WRITE99_US is null without writes, and -1 above the histogram's last limit. */
void metric_history_put(const struct metric_history *c, struct json *j, uint64_t wall_ms);

/* Returns the last completed point, borrowed; NULL if there is none. */
const struct metric_history_point *metric_history_last(const struct metric_history *c);
/* Appends the start time and the write latency, each a u64, of the last METRIC_HISTORY_LATENCIES intervals.
 * An interval without data gets zeros. */
void metric_history_put_latencies(const struct metric_history *c, struct buf *out);
/* Merges another node's output of metric_history_put_latencies(): each point with the same time keeps the
 * higher latency. Ignores other points, and input of the wrong length. */
void metric_history_take_latencies(struct metric_history *c, const uint8_t *p, size_t n);

/* These load and save the history's file in DIR. Both block, and ignore a failure. */
void metric_history_load(struct metric_history *c, struct env *env, const char *dir);
void metric_history_save(const struct metric_history *c, struct env *env, const char *dir);

#endif
