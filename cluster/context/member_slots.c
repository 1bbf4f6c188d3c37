#include "cluster/context/member_slots.h"

unsigned member_slots_take(struct member_slots *s, const struct members *members, uint64_t id)
{
    unsigned i = member_slots_find(s, id);

    for (unsigned k = 0; i == PEERS_MAX && k < PEERS_MAX; k++) {
        if (members_find_active(members, s->id[k]) == NULL) {
            s->id[k] = id;
            i = k;
        }
    }
    return i;
}

void member_slots_forget(struct member_slots *s, uint64_t id)
{
    unsigned i = member_slots_find(s, id);

    if (i < PEERS_MAX) {
        s->id[i] = 0;
    }
}
