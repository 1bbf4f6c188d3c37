/* snapshot_sources: which members can be asked for chunks of a snapshot, and how they did so far.
 *
 * A member that is not known to have the snapshot gets one question; its answer says whether it gets more. */
#ifndef QUORATE_CLUSTER_SNAPSHOT_SNAPSHOT_SOURCES_H
#define QUORATE_CLUSTER_SNAPSHOT_SNAPSHOT_SOURCES_H

#include "cluster/transport/peers.h"

enum snapshot_has { SNAPSHOT_MAY_HAVE, SNAPSHOT_HAS, SNAPSHOT_LACKS };

struct snapshot_source {
    uint64_t id;
    enum snapshot_has has;
    unsigned flights;  /* questions that wait for its answer */
    uint64_t heard_ms; /* its last answer, or when it was asked without one under way */
    uint64_t wait_until_ms;
    uint64_t
        avoid_until_ms; /* no manifest is asked from it before; and its last snapshots that were wrong: */
    unsigned wrong_snapshots;
    uint64_t turn; /* when it was looked for last */
};

struct snapshot_sources {
    struct snapshot_source of[PEERS_MAX];
    unsigned count;
    uint64_t turns;
};

/* Another snapshot: no member is known to have it, and nothing is under way. Pauses of members stay.
 * */
void snapshot_sources_renew(struct snapshot_sources *g);
/* One that is new gets a place, if need be that of the member that was not looked for the longest. */
struct snapshot_source *snapshot_sources_find(struct snapshot_sources *g, uint64_t id);
/* Which of the N members IDS to ask for a chunk now; NULL: none. RET_LATER: one that is only to be
 * waited for. */
struct snapshot_source *snapshot_sources_pick(struct snapshot_sources *g, const uint64_t *ids, unsigned n,
                                              uint64_t now_ms, bool *ret_later);

#endif
