#include "tests/sim/voters.h"

#include <inttypes.h>

#include "tests/sim/peek.h"

struct configuration voters_of_node(const struct group_node *node)
{
    const struct group *g = node->group;
    struct consensus_member members[PEERS_MAX];
    struct configuration c = {.count = 0};
    unsigned n = peek_members(node->replica, members, PEERS_MAX);

    for (const struct consensus_member *m = members; m < members + n; m++) {
        c.count += m->role == CONSENSUS_VOTER;
        for (unsigned i = 0; i < g->count; i++) {
            unsigned bit = g->nodes[i].id == m->id ? 1U << i : 0;

            c.members |= bit;
            c.voting |= m->role == CONSENSUS_VOTER ? bit : 0;
        }
    }
    return c;
}

static void note_data(struct voters *v)
{
    for (const struct group_node *node = v->group->nodes; node < v->group->nodes + v->group->count; node++) {
        struct peek at;

        if (node->replica != NULL && !node->broken && !voters_had_data(v, node->id)) {
            peek(node->replica, &at);
            v->had_data[node->id % VOTERS_IDS_MAX] = at.last > 1;
        }
    }
}

static bool standby_had_data(const struct voters *v, const struct group_node *leader)
{
    struct consensus_member members[PEERS_MAX];
    unsigned n = peek_members(leader->replica, members, PEERS_MAX);

    for (const struct consensus_member *m = members; m < members + n; m++) {
        if (m->role != CONSENSUS_VOTER && voters_had_data(v, m->id)) {
            return true;
        }
    }
    return false;
}

static void judge_step(const struct voters *v, const struct group_node *leader, unsigned count)
{
    if (v->newest.count == 1 && count == 2 && !standby_had_data(v, leader)) {
        group_fail(v->group, "node %" PRIu64 " makes a second voter, and no third member has the data",
                   leader->id);
    }
    if (v->term == v->demand_term && voters_survive(count) < v->deaths) {
        group_fail(v->group,
                   "a change of members passes through %u voters, which survive fewer deaths than the %u "
                   "before and after it",
                   count, v->deaths);
    }
}

bool voters_had_data(const struct voters *v, uint64_t id)
{
    return v->had_data[id % VOTERS_IDS_MAX];
}

bool voters_look(struct voters *v)
{
    bool has_spares = v->group->count > v->group->founders; /* else the members never change */
    const struct group_node *leader = has_spares ? group_leader(v->group) : NULL;
    struct replica_role role;

    note_data(v);
    if (leader == NULL) {
        return false;
    }
    replica_role(leader->replica, &role);
    if (role.term < v->term) {
        return false;
    }
    struct configuration now = voters_of_node(leader), was = v->newest;
    if (role.term == v->term && now.count != was.count) {
        judge_step(v, leader, now.count);
    }
    v->newest = now;
    v->term = role.term;
    return now.count != was.count || now.voting != was.voting || now.members != was.members;
}

void voters_demand(struct voters *v, unsigned deaths)
{
    v->deaths = deaths;
    v->demand_term = v->term;
}

void voters_init(struct voters *v, struct group *g)
{
    unsigned founders = (1U << g->founders) - 1;

    *v = (struct voters){.group = g, .newest = {g->founders, founders, founders}};
}
