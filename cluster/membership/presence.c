#include "cluster/membership/presence.h"

#include "cluster/context/fitness.h"

enum { TICK_MAX_MS = 1000 }; /* a longer time between two ticks was a pause of this node */

static enum presence_state state_of(const struct presence *p, uint64_t id)
{
    const struct member_fitness *fitness = fitness_member(p->context->fitness, id);

    if (!p->answers(p->context, id)) {
        return PRESENCE_SILENT;
    }
    return fitness != NULL && fitness->yields ? PRESENCE_YIELDS : PRESENCE_ANSWERS;
}

void presence_tick(struct presence *p)
{
    const struct context *c = p->context;
    uint64_t now = env_now_ms(c->env), passed_ms = now - p->ticked_ms;
    bool counts = c->raft->leader != 0 && passed_ms <= TICK_MAX_MS;

    p->ticked_ms = now;
    for (unsigned i = 0; i < members_count(c->members); i++) {
        uint64_t id = members_at(c->members, i)->id;
        bool is_known = member_slots_find(&p->slots, id) < PEERS_MAX;
        unsigned slot = member_slots_take(&p->slots, c->members, id);
        enum presence_state state = state_of(p, id);

        if (is_known && p->members[slot].state == state) {
            p->members[slot].lasted_ms += counts ? passed_ms : 0;
        } else if (slot < PEERS_MAX) {
            p->members[slot] = (struct member_presence){.state = state};
        }
    }
}

bool presence_has_lasted(const struct presence *p, uint64_t id, enum presence_state state)
{
    uint64_t limit_ms = p->context->config->promote_after_ms;
    unsigned slot = member_slots_find(&p->slots, id);

    return limit_ms != 0 && slot < PEERS_MAX && p->members[slot].state == state &&
           p->members[slot].lasted_ms >= limit_ms;
}
