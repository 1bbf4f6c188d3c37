#include "cluster/membership/bootstrap_guard.h"

#include <inttypes.h>

#include "cluster/context/fitness.h"
#include "cluster/directory/members.h"

static bool is_unsafe_guard(const struct bootstrap_guard *g)
{
    const struct replica_config *config = g->context->config;

    for (unsigned i = 0; i < g->count; i++) {
        if (g->list[i].id < config->id || members_find_active(g->context->members, g->list[i].id) == NULL) {
            return false;
        }
    }
    return peers_find(g->list, g->count, config->id) != NULL && config->would_bootstrap != NULL &&
           config->would_bootstrap(config->ctx);
}

int bootstrap_guard_check_start(const struct bootstrap_guard *g, struct error *e)
{
    const struct members *members = g->context->members;

    for (unsigned i = 0; i < members_count(members); i++) {
        const struct member *m = members_at(members, i);

        if (peers_find(g->list, g->count, m->id) == NULL && is_unsafe_guard(g)) {
            return error_set(e, Q_INVALID,
                             "the cluster has grown beyond the option members, so this node could start an "
                             "empty cluster after a lost disk: add the option join = %s, and start the node "
                             "again. Its data is unchanged",
                             m->address);
        }
    }
    return 0;
}

void bootstrap_guard_tick(const struct bootstrap_guard *g)
{
    fitness_set_unsafe_guard(g->context->fitness,
                             members_count(g->context->members) > 1 && is_unsafe_guard(g));
}

uint64_t bootstrap_guard_find_unsafe(const struct bootstrap_guard *g)
{
    const struct context *c = g->context;

    for (unsigned i = 0; i < members_count(c->members); i++) {
        uint64_t id = members_at(c->members, i)->id;
        const struct member_fitness *announced = fitness_announced(c->fitness, id);

        if (id == c->id ? is_unsafe_guard(g) : announced != NULL && announced->is_unsafe_guard) {
            return id;
        }
    }
    return 0;
}
