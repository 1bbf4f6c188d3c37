/* member_slots: gives each member an index into an array of PEERS_MAX items, in which a module keeps what the
 * members have announced.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_CONTEXT_MEMBER_SLOTS_H
#define QUORATE_CLUSTER_CONTEXT_MEMBER_SLOTS_H

#include "cluster/directory/members.h"

/* Starts zeroed. */
struct member_slots {
    uint64_t id[PEERS_MAX]; /* 0: a free slot */
};

/* Returns PEERS_MAX if member ID has no slot. */
static inline unsigned member_slots_find(const struct member_slots *s, uint64_t id)
{
    unsigned i = 0;

    while (i < PEERS_MAX && s->id[i] != id) {
        i++;
    }
    return i;
}

/* Returns the slot of member ID. If it has none, it gets the first that no active one of MEMBERS has. Returns
 * PEERS_MAX if there is no such slot. */
unsigned member_slots_take(struct member_slots *s, const struct members *members, uint64_t id);
/* Frees the slot of member ID, if it has one. */
void member_slots_forget(struct member_slots *s, uint64_t id);

#endif
