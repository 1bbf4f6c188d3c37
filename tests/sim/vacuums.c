#include "tests/sim/vacuums.h"

#include <inttypes.h>

#include "cluster/vacuum/vacuum.h"

enum { LOOK_US = 100000, EVERY_US = 5000000 };

static uint64_t now_of(const struct vacuums *v)
{
    return sim_now_us(v->group->sim);
}

static void on_over(struct vacuum_wait *wait, const struct error *failed)
{
    struct vacuums *v = CONTAINER_OF(wait, struct vacuums, wait);

    group_say(v->group, "the vacuum of node %" PRIu64 " is over%s%s", v->asked->id,
              failed != NULL ? ": " : "", failed != NULL ? failed->text : "");
    v->asked = NULL;
}

static void ask(struct vacuums *v)
{
    struct group *g = v->group;
    struct group_node *node = &g->nodes[rng_between(&v->rng, 0, g->count - 1)];
    struct error e;

    if (!group_alive(node)) {
        return;
    }
    v->wait = (struct vacuum_wait){.done = on_over};
    if (replica_vacuum(node->replica, &v->wait, &e) == 0) {
        v->asked = node;
        v->asked_boots = node->boots;
    }
}

static void look(void *ctx)
{
    struct vacuums *v = ctx;

    sim_call(v->group->sim, now_of(v) + LOOK_US, look, v);
    if (v->asked != NULL && (v->asked->replica == NULL || v->asked->boots != v->asked_boots)) {
        v->asked = NULL; /* it went down, and nobody is told */
    }
    if (v->asked == NULL && !v->over && !v->rests && now_of(v) >= v->next_us) {
        v->next_us = now_of(v) + rng_between(&v->rng, 1, EVERY_US * 2);
        ask(v);
    }
}

void vacuums_start(struct vacuums *v, struct group *group, uint64_t seed)
{
    *v = (struct vacuums){.group = group, .next_us = EVERY_US};
    rng_init(&v->rng, seed ^ UINT64_C(0x56414355554d));
    sim_call(group->sim, LOOK_US, look, v);
}

void vacuums_end(struct vacuums *v)
{
    v->over = true;
}

bool vacuums_idle(const struct vacuums *v)
{
    return v->asked == NULL;
}
