#include "cluster/membership/bootstrap_guard.h"

#include <inttypes.h>
#include <string.h>

#include "cluster/context/fitness.h"
#include "cluster/directory/members.h"

/* A member that has rejoined has a new id, but still the options of the entry with its address. */
static bool is_entry_of(const struct bootstrap_guard *g, const struct peers_member *entry,
                        const struct member *m)
{
    return entry->id == m->id || (g->context->config->rejoins && strcmp(entry->address, m->address) == 0);
}

/* Returns the entry of the list for M, which may be NULL; or NULL. */
static const struct peers_member *find_entry(const struct bootstrap_guard *g, const struct member *m)
{
    for (unsigned i = 0; m != NULL && i < g->count; i++) {
        if (is_entry_of(g, &g->list[i], m)) {
            return &g->list[i];
        }
    }
    return NULL;
}

static bool has_member(const struct bootstrap_guard *g, const struct peers_member *entry)
{
    for (unsigned i = 0; i < members_count(g->context->members); i++) {
        if (is_entry_of(g, entry, members_at(g->context->members, i))) {
            return true;
        }
    }
    return false;
}

static bool is_unsafe_guard(const struct bootstrap_guard *g)
{
    const struct replica_config *config = g->context->config;
    const struct peers_member *own = find_entry(g, members_find(g->context->members, config->id));

    for (unsigned i = 0; own != NULL && i < g->count; i++) {
        if (g->list[i].id < own->id || !has_member(g, &g->list[i])) {
            return false;
        }
    }
    return own != NULL && config->would_bootstrap != NULL && config->would_bootstrap(config->ctx);
}

int bootstrap_guard_check_start(const struct bootstrap_guard *g, struct error *e)
{
    const struct members *members = g->context->members;

    for (unsigned i = 0; i < members_count(members); i++) {
        const struct member *m = members_at(members, i);

        if (find_entry(g, m) == NULL && is_unsafe_guard(g)) {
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
