#include "http/conditions/status_version.h"

#include <string.h>
#include <xxhash.h>

#include "cluster/replica/replica_status.h"
#include "stores/json_tree.h"

enum {
    REPLICA_MS = 40, /* less than a tick of the replica */
    CONDITIONS_MS = 1000,
};

static uint64_t hash_text(const char *text, uint64_t hash)
{
    return XXH3_64bits_withSeed(text, strlen(text), hash);
}

static uint64_t hash_replica(const struct replica_status *s)
{
    const uint64_t own[] = {s->term, s->leader, s->ready};
    uint64_t hash = hash_text(s->state, XXH3_64bits(own, sizeof own));

    for (const struct replica_member *m = s->members; m < s->members + s->count; m++) {
        const uint64_t member[] = {m->id, m->voter, m->role, m->wanted, m->reachable, m->disk_full};

        hash = XXH3_64bits_withSeed(member, sizeof member, hash);
        hash = hash_text(m->zone, hash_text(m->api_address, hash_text(m->address, hash)));
    }
    return hash;
}

/* Only the names count, because a cause may contain a figure that changes all the time. */
static uint64_t hash_conditions(const json_t *conditions)
{
    uint64_t hash = 0;

    for (size_t i = 0; i < json_array_size(conditions); i++) {
        hash = hash_text(json_tree_text(json_array_get(conditions, i), "name"), hash);
    }
    return hash;
}

void status_version_note(struct status_version *v, const struct replica_status *status,
                         const json_t *conditions, uint64_t now_ms)
{
    uint64_t hash = hash_replica(status);
    uint64_t conditions_hash = conditions != NULL ? hash_conditions(conditions) : v->conditions_hash;

    *v = (struct status_version){
        .number = v->number + (hash != v->hash || conditions_hash != v->conditions_hash),
        .hash = hash,
        .conditions_hash = conditions_hash,
        .term = status->term,
        .leader = status->leader,
        .applied = status->applied,
        .is_ready = status->ready,
        .noted_ms = now_ms,
        .conditions_ms = conditions != NULL ? now_ms : v->conditions_ms,
    };
}

enum status_version_need status_version_need(const struct status_version *v, const struct replica_role *role,
                                             uint64_t now_ms)
{
    if (now_ms - v->conditions_ms >= CONDITIONS_MS) {
        return STATUS_NEEDS_CONDITIONS;
    }
    bool may_differ = role->term != v->term || role->leader != v->leader ||
                      (!v->is_ready && role->applied != v->applied) || now_ms - v->noted_ms >= REPLICA_MS;
    return may_differ ? STATUS_NEEDS_REPLICA : STATUS_NEEDS_NOTHING;
}
