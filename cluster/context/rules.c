#include "cluster/context/rules.h"

#include "cluster/directory/members.h"
#include "raft_glue/applier.h"

static unsigned place_of(const struct rules *r, uint64_t id)
{
    unsigned i = 0;

    while (i < PEERS_MAX && r->member[i].id != id) {
        i++;
    }
    return i;
}

void rules_forget(struct rules *r, uint64_t id)
{
    unsigned i = place_of(r, id);

    if (i < PEERS_MAX) {
        r->member[i].id = 0;
    }
}

int rules_received(struct rules *r, uint64_t id, const uint8_t *body, size_t n, struct error *e)
{
    unsigned i = place_of(r, id);

    if (n != 1) {
        return error_set(e, Q_CORRUPT, "a frame of %zu bytes about rules is not understood", n);
    }
    i = i < PEERS_MAX ? i : place_of(r, 0);
    if (i < PEERS_MAX) { /* else more members came and went than there can be at once: they count as old */
        r->member[i].id = id;
        r->member[i].max = body[0];
    }
    return 0;
}

bool rules_has_announced(const struct rules *r, uint64_t id)
{
    return place_of(r, id) < PEERS_MAX;
}

uint8_t rules_common(const struct context *c, uint64_t *ret_waiting)
{
    const struct rules *r = c->rules;
    uint8_t common = r->own;
    uint64_t waiting = c->config->rules_held_back > 0 ? c->id : 0;

    for (unsigned i = 0; i < members_count(c->members); i++) {
        uint64_t id = members_at(c->members, i)->id;
        unsigned place = place_of(r, id);
        uint8_t max = place < PEERS_MAX ? r->member[place].max : BATCH_RULES_0;

        if (id != c->id && max < common) {
            common = max;
            waiting = id;
        }
    }
    if (ret_waiting != NULL) {
        *ret_waiting = applier_position(c->applier)->rules < BATCH_RULES_MAX ? waiting : 0;
    }
    return common;
}

uint8_t rules_next(const struct context *c)
{
    uint8_t common = rules_common(c, NULL), in_force = applier_position(c->applier)->rules;

    return common > in_force ? common : in_force;
}

bool rules_are_unknown(const struct context *c)
{
    uint64_t member;

    rules_common(c, &member);
    return member != 0 && member != c->id && !rules_has_announced(c->rules, member) && c->peers != NULL &&
           !peers_connected(c->peers, member);
}
