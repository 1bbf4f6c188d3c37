/* snapshot_sources: tracks which members can be asked for the chunks of a snapshot, and how they have
 * answered.
 *
 * A member that is not known to have the snapshot gets one question. Its answer decides whether it gets
 * more. */
#ifndef QUORATE_CLUSTER_SNAPSHOT_SNAPSHOT_SOURCES_H
#define QUORATE_CLUSTER_SNAPSHOT_SNAPSHOT_SOURCES_H

#include "cluster/transport/peers.h"

enum snapshot_has { SNAPSHOT_MAY_HAVE, SNAPSHOT_HAS, SNAPSHOT_LACKS };

struct snapshot_source {
    uint64_t id;
    enum snapshot_has has;
    unsigned flights;         /* number of questions that wait for its answer */
    uint64_t heard_ms;        /* time of its last answer, or of the first question after an idle period */
    uint64_t wait_until_ms;   /* it is not asked before this time */
    uint64_t avoid_until_ms;  /* it is not asked for a manifest before this time */
    unsigned wrong_snapshots; /* number of consecutive invalid snapshots from it */
    uint64_t turn;            /* the value of TURNS when it was last looked up */
};

struct snapshot_sources {
    struct snapshot_source of[PEERS_MAX];
    unsigned count;
    uint64_t turns;
};

/* Resets the sources for another snapshot: no member is known to have it, and no question is pending. The
 * delays of members are kept. */
void snapshot_sources_renew(struct snapshot_sources *g);
/* Returns the source with ID. Adds it if it is new, in place of the least recently used source if
 * necessary. */
struct snapshot_source *snapshot_sources_find(struct snapshot_sources *g, uint64_t id);
/* Returns the member among the N IDS to ask for a chunk now, or NULL. *RET_LATER is true if a member cannot
 * be asked now, but may be later. */
struct snapshot_source *snapshot_sources_pick(struct snapshot_sources *g, const uint64_t *ids, unsigned n,
                                              uint64_t now_ms, bool *ret_later);

#endif
