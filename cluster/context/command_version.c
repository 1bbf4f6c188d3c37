#include "cluster/context/command_version.h"

#include "cluster/directory/members.h"
#include "raft_glue/applier.h"

/* Returns PEERS_MAX if no slot has that ID. */
static unsigned slot_of(const struct member_versions *versions, uint64_t id)
{
    unsigned i = 0;

    while (i < PEERS_MAX && versions->member[i].id != id) {
        i++;
    }
    return i;
}

void command_version_forget(struct member_versions *versions, uint64_t id)
{
    unsigned i = slot_of(versions, id);

    if (i < PEERS_MAX) {
        versions->member[i].id = 0;
    }
}

int command_version_received(struct member_versions *versions, uint64_t id, const uint8_t *body, size_t n,
                             struct error *e)
{
    unsigned i = slot_of(versions, id);

    if (n != 1) {
        return error_set(e, Q_CORRUPT, "a frame of %zu bytes about rules is not understood", n);
    }
    if (i == PEERS_MAX) {
        i = slot_of(versions, 0);
    }
    /* If former members occupy all slots, this member counts as one of the first release. */
    if (i < PEERS_MAX) {
        versions->member[i].id = id;
        versions->member[i].max = body[0];
    }
    return 0;
}

bool command_version_has_announced(const struct member_versions *versions, uint64_t id)
{
    return slot_of(versions, id) < PEERS_MAX;
}

bool command_version_lacks(const struct context *c, uint64_t id, enum ability ability)
{
    unsigned slot = slot_of(c->versions, id);

    if (id == c->id) {
        return !command_version_has(c->versions->own, ability);
    }
    return slot < PEERS_MAX && !command_version_has(c->versions->member[slot].max, ability);
}

uint8_t command_version_common(const struct context *c, uint64_t *ret_waiting)
{
    const struct member_versions *versions = c->versions;
    uint8_t common = versions->own;
    uint64_t waiting = c->config->versions_held_back > 0 ? c->id : 0;

    for (unsigned i = 0; i < members_count(c->members); i++) {
        uint64_t id = members_at(c->members, i)->id;
        if (id == c->id) {
            continue;
        }
        unsigned slot = slot_of(versions, id);
        uint8_t max = slot < PEERS_MAX ? versions->member[slot].max : COMMAND_VERSION_0;

        if (max < common) {
            common = max;
            waiting = id;
        }
    }
    if (ret_waiting != NULL) {
        *ret_waiting = applier_position(c->applier)->command_version < COMMAND_VERSION_MAX ? waiting : 0;
    }
    return common;
}

uint8_t command_version_next(const struct context *c)
{
    uint8_t common = command_version_common(c, NULL),
            in_force = applier_position(c->applier)->command_version;

    return common > in_force ? common : in_force;
}

bool command_version_is_unknown(const struct context *c)
{
    uint64_t member;

    command_version_common(c, &member);
    return member != 0 && member != c->id && !command_version_has_announced(c->versions, member) &&
           c->peers != NULL && !peers_connected(c->peers, member);
}
