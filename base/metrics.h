/* metrics: counters, gauges and latency histograms, and their Prometheus text form.
 * Each module owns a table of its metrics and registers it.
 * Updates are relaxed atomics and may come from any thread; registering and rendering belong to one thread.
 */
#ifndef QUORATE_BASE_METRICS_H
#define QUORATE_BASE_METRICS_H

#include <stdatomic.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/list.h"

/* The value of a _MILLI kind is in thousandths, and is rendered with three decimals. */
enum metric_kind { METRIC_COUNTER, METRIC_GAUGE, METRIC_HISTOGRAM, METRIC_COUNTER_MILLI, METRIC_GAUGE_MILLI };

enum { HISTOGRAM_BUCKETS = 16 };

struct histogram {
    _Atomic uint64_t buckets[HISTOGRAM_BUCKETS];
    _Atomic uint64_t sum_us;
};

struct metric {
    enum metric_kind kind;
    const char *name;   /* full Prometheus name, such as "quorate_raft_term"; histograms end in "_seconds" */
    const char *labels; /* such as `code="200"`, or NULL. Metrics of one name are adjacent in their table */
    const char *help;
    _Atomic int64_t value; /* counters and gauges */
    struct histogram *histogram;
    struct list link;
};

/* Updates metrics that are too expensive to keep current. */
struct metrics_source {
    void (*refresh)(void *ctx); /* at the beginning of each metrics_render(), on its thread */
    void *ctx;
    struct list link; /* private */
};

struct metrics {
    struct list all, sources;
};

void metrics_init(struct metrics *m);
/* The N metrics of TABLE are kept: they must outlive M. */
void metrics_register(struct metrics *m, struct metric *table, unsigned n);
/* SOURCE is kept, too. */
void metrics_add_source(struct metrics *m, struct metrics_source *source);
/* Appends the text exposition format, version 0.0.4. */
void metrics_render(const struct metrics *m, struct buf *out);

static inline void metric_add(struct metric *m, int64_t n)
{
    atomic_fetch_add_explicit(&m->value, n, memory_order_relaxed);
}

static inline void metric_set(struct metric *m, int64_t n)
{
    atomic_store_explicit(&m->value, n, memory_order_relaxed);
}

static inline int64_t metric_get(const struct metric *m)
{
    return atomic_load_explicit(&m->value, memory_order_relaxed);
}

void histogram_add(struct histogram *h, uint64_t us);
/* The longest time that counts in this bucket; UINT64_MAX for the last one. */
uint64_t histogram_limit_us(unsigned bucket);

#endif
