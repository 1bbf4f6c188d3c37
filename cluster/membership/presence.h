/* presence: how long each member has answered this node, or has been silent.
 *
 * A member is *gone* when it has been silent for the option promote-after, and *steady* when it has answered
 * for that long without yielding its vote. Every node measures this, so that a new leader need not begin
 * again. Time counts only while the node runs and knows a leader: a node that was paused or cut off has no
 * evidence against the others.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_MEMBERSHIP_PRESENCE_H
#define QUORATE_CLUSTER_MEMBERSHIP_PRESENCE_H

#include "cluster/context/context.h"
#include "cluster/context/member_slots.h"

enum presence_state { PRESENCE_SILENT, PRESENCE_YIELDS, PRESENCE_ANSWERS };

/* The owner allocates this struct zeroed, and sets the first group of fields. */
struct presence {
    struct context *context;
    bool (*answers)(void *ctx, uint64_t id); /* CTX is the context */

    /* Private. */
    struct member_slots slots;
    struct member_presence {
        enum presence_state state;
        uint64_t lasted_ms;
    } members[PEERS_MAX]; /* by slot */
    uint64_t ticked_ms;
};

void presence_tick(struct presence *p); /* about every 50 ms */
/* True if member ID has been in STATE for promote-after. Always false if that option is 0. */
bool presence_has_lasted(const struct presence *p, uint64_t id, enum presence_state state);

#endif
