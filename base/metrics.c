#include "base/metrics.h"

#include <inttypes.h>
#include <string.h>

/* The upper bounds of the buckets. */
static const struct {
    uint64_t us;
    const char *seconds; /* written out: a locale must not change them */
} bounds[HISTOGRAM_BUCKETS] = {
    {100, "0.0001"},  {250, "0.00025"}, {500, "0.0005"},  {1000, "0.001"},
    {2500, "0.0025"}, {5000, "0.005"},  {10000, "0.01"},  {25000, "0.025"},
    {50000, "0.05"},  {100000, "0.1"},  {250000, "0.25"}, {500000, "0.5"},
    {1000000, "1"},   {2500000, "2.5"}, {5000000, "5"},   {UINT64_MAX, "+Inf"},
};

void metrics_init(struct metrics *m)
{
    list_init(&m->all);
    list_init(&m->sources);
}

void metrics_add_source(struct metrics *m, struct metrics_source *source)
{
    list_push(&m->sources, &source->link);
}

void metrics_register(struct metrics *m, struct metric *table, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        list_push(&m->all, &table[i].link);
    }
}

void histogram_add(struct histogram *h, uint64_t us)
{
    unsigned i = 0;

    while (us > bounds[i].us) {
        i++;
    }
    atomic_fetch_add_explicit(&h->buckets[i], 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&h->sum_us, us, memory_order_relaxed);
}

uint64_t histogram_limit_us(unsigned bucket)
{
    return bounds[bucket].us;
}

static const char *const kind_names[] = {
    [METRIC_COUNTER] = "counter",       [METRIC_GAUGE] = "gauge",       [METRIC_HISTOGRAM] = "histogram",
    [METRIC_COUNTER_MILLI] = "counter", [METRIC_GAUGE_MILLI] = "gauge",
};

/* Renders the metric's name, its labels if it has any, and a space. */
static void render_name(const struct metric *m, const char *suffix, struct buf *out)
{
    bool labelled = m->labels != NULL;

    buf_printf(out, "%s%s%s%s%s ", m->name, suffix, labelled ? "{" : "", labelled ? m->labels : "",
               labelled ? "}" : "");
}

static void render_histogram(const struct metric *m, struct buf *out)
{
    const struct histogram *h = m->histogram;
    const char *labels = m->labels ? m->labels : "";
    const char *comma = m->labels ? "," : "";
    uint64_t sum_us = atomic_load_explicit(&h->sum_us, memory_order_relaxed), seen = 0;

    for (unsigned i = 0; i < HISTOGRAM_BUCKETS; i++) {
        seen += atomic_load_explicit(&h->buckets[i], memory_order_relaxed);
        buf_printf(out, "%s_bucket{%s%sle=\"%s\"} %" PRIu64 "\n", m->name, labels, comma, bounds[i].seconds,
                   seen);
    }
    render_name(m, "_sum", out);
    buf_printf(out, "%" PRIu64 ".%06" PRIu64 "\n", sum_us / 1000000, sum_us % 1000000);
    render_name(m, "_count", out);
    buf_printf(out, "%" PRIu64 "\n", seen);
}

static void render_value(const struct metric *m, struct buf *out)
{
    render_name(m, "", out);
    if (m->kind == METRIC_COUNTER_MILLI || m->kind == METRIC_GAUGE_MILLI) {
        buf_printf(out, "%.3f\n", (double)metric_get(m) / 1000);
    } else {
        buf_printf(out, "%" PRId64 "\n", metric_get(m));
    }
}

void metrics_render(const struct metrics *m, struct buf *out)
{
    const char *last = "";

    LIST_EACH (&m->sources, item) {
        const struct metrics_source *source = CONTAINER_OF(item, struct metrics_source, link);
        source->refresh(source->ctx);
    }
    LIST_EACH (&m->all, item) {
        const struct metric *metric = CONTAINER_OF(item, struct metric, link);
        if (strcmp(last, metric->name) != 0) {
            buf_printf(out, "# HELP %s %s\n# TYPE %s %s\n", metric->name, metric->help, metric->name,
                       kind_names[metric->kind]);
            last = metric->name;
        }
        if (metric->kind == METRIC_HISTOGRAM) {
            render_histogram(metric, out);
        } else {
            render_value(metric, out);
        }
    }
}
