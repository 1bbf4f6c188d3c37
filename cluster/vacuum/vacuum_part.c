#include "cluster/vacuum/vacuum_part.h"

#include <stdlib.h>

#include "cluster/requests/requests.h"

struct vacuum_part {
    struct replica_part part;
    struct rewrite rewrite;
    struct vacuum vacuum;
};

static struct vacuum_part *vacuum_of(const struct replica_part *part)
{
    return CONTAINER_OF(part, struct vacuum_part, part);
}

static void on_tick(struct replica_part *part)
{
    rewrite_tick(&vacuum_of(part)->rewrite);
    vacuum_tick(&vacuum_of(part)->vacuum);
}

static void on_applied(struct replica_part *part)
{
    rewrite_advanced(&vacuum_of(part)->rewrite);
}

static int on_received(struct replica_part *part, uint64_t from, const uint8_t *body, size_t n,
                       struct error *e)
{
    return vacuum_received(&vacuum_of(part)->vacuum, from, body, n, e);
}

static bool is_idle(const struct replica_part *part)
{
    return vacuum_of(part)->rewrite.step == REWRITE_IDLE;
}

static bool copies_database(const struct replica_part *part)
{
    return !is_idle(part);
}

static void register_metrics(struct replica_part *part, struct metrics *metrics)
{
    metrics_register(metrics, vacuum_of(part)->rewrite.metrics, REWRITE_METRICS);
}

static const char *check_state(const struct replica_part *part)
{
    const char *broken = rewrite_check_state(&vacuum_of(part)->rewrite);

    return broken != NULL ? broken : vacuum_check_state(&vacuum_of(part)->vacuum);
}

static void on_stop(struct replica_part *part)
{
    vacuum_stop(&vacuum_of(part)->vacuum);
}

static void on_free(struct replica_part *part)
{
    rewrite_close(&vacuum_of(part)->rewrite);
    free(vacuum_of(part));
}

static const struct replica_part_type part_type = {
    .tick = on_tick,
    .applied = on_applied,
    .frame_type = FRAME_VACUUM,
    .received = on_received,
    .copies_database = copies_database,
    .register_metrics = register_metrics,
    .check_state = check_state,
    .stop = on_stop,
    .is_idle = is_idle,
    .free = on_free,
};

int vacuum_attach(struct replica *r, struct error *e)
{
    struct context *c = replica_context(r);
    struct vacuum_part *v = calloc(1, sizeof *v);

    if (v == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the vacuum");
    }
    v->part.type = &part_type;
    v->rewrite.context = v->vacuum.context = c;
    v->vacuum.rewrite = &v->rewrite;
    rewrite_init(&v->rewrite);
    list_init(&v->vacuum.waiting);
    rewrite_sweep(c);
    c->vacuum = &v->vacuum;
    c->requests->sender.vacuum = vacuum_ask;
    replica_attach(r, &v->part);
    return 0;
}

int replica_vacuum(struct replica *r, struct vacuum_wait *wait, struct error *e)
{
    return vacuum_ask(replica_context(r), wait, e);
}

void replica_forget_vacuum(struct vacuum_wait *wait)
{
    list_remove(&wait->link);
}

const struct vacuum_view *replica_vacuum_view(const struct replica *r)
{
    return &vacuum_of(replica_part(r, &part_type))->vacuum.view;
}

int replica_rewrite(struct replica *r, uint64_t run, struct error *e)
{
    struct rewrite *w = &vacuum_of(replica_part(r, &part_type))->rewrite;

    if (w->run != run) {
        TRY(rewrite_begin(w, run, e));
    }
    switch (w->report.state) {
    case VACUUM_DONE: return 0;
    case VACUUM_FAILED: return error_copy(e, &w->why);
    default: return error_set(e, Q_BUSY, "the database file is being rewritten");
    }
}
