#include "node/report/last_start.h"

#include <string.h>

#include "base/json.h"
#include "cluster/replica/replica_status.h"
#include "env/clock.h"

enum gauge { SECONDS, REPLAYED, AFTER_CRASH };

static const struct metric gauge_table[LAST_START_GAUGES] = {
    [SECONDS] = {METRIC_GAUGE_MILLI, "quorate_start_seconds", NULL,
                 "Time from the start of this node until it was ready; 0 until then."},
    [REPLAYED] = {METRIC_GAUGE, "quorate_start_replayed_entries", NULL,
                  "Entries of its own log that this node applied at its start."},
    [AFTER_CRASH] = {METRIC_GAUGE, "quorate_start_after_crash", NULL,
                     "1 if the node's previous process was killed, failed, or lost power."},
};

static void on_before_wait(uv_prepare_t *before_wait)
{
    last_start_figures(before_wait->data);
}

void last_start_begin(struct last_start *s, uv_loop_t *loop, struct replica *replica, struct metrics *metrics)
{
    struct replica_role role;

    replica_role(replica, &role);
    s->applied = role.applied;
    /* Even a new Raft log has entry 1, so a log that ends there has nothing to replay. */
    s->log_last = role.last > 1 ? role.last : 0;
    memcpy(s->gauges, gauge_table, sizeof gauge_table);
    metric_set(&s->gauges[AFTER_CRASH], s->figures.after_crash);
    metrics_register(metrics, s->gauges, LAST_START_GAUGES);
    s->replica = replica;
    uv_prepare_init(loop, &s->before_wait);
    s->before_wait.data = s;
    uv_prepare_start(&s->before_wait, on_before_wait);
}

void last_start_end(struct last_start *s)
{
    if (s->replica != NULL) {
        s->replica = NULL;
        uv_close((uv_handle_t *)&s->before_wait, NULL);
    }
}

/* Returns true when the figures are final. */
static bool update(struct last_start *s, const struct replica_status *status, uint64_t now_ms)
{
    uint64_t reached = status->applied < s->log_last ? status->applied : s->log_last;

    /* Stop counting replayed entries once the node has installed a snapshot, which also advances the applied
     * index. */
    if (status->installs == 0 && reached > s->applied) {
        s->figures.replayed = reached - s->applied;
    }
    if (status->ready && s->figures.ready_ms == 0) {
        s->figures.ready_ms = now_ms > s->began_ms ? now_ms - s->began_ms : 1;
    }
    metric_set(&s->gauges[SECONDS], (int64_t)s->figures.ready_ms);
    metric_set(&s->gauges[REPLAYED], (int64_t)s->figures.replayed);
    return s->figures.ready_ms != 0 && (reached == s->log_last || status->applied >= status->log_last);
}

const struct start_figures *last_start_figures(struct last_start *s)
{
    struct replica_status status;

    if (s->replica != NULL) {
        replica_status(s->replica, &status);
        if (update(s, &status, clock_ms())) {
            last_start_end(s);
        }
    }
    return &s->figures;
}

void start_figures_put_status(const struct start_figures *figures, struct json *j)
{
    js_put_object(j, "start");
    js_put_unsigned(j, "ready_ms", figures->ready_ms);
    js_put_unsigned(j, "replayed_entries", figures->replayed);
    js_put_bool(j, "after_crash", figures->after_crash);
    js_end_object(j);
}
