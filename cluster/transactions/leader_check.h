/* leader_check: finds out, without blocking the caller, whether this node was still the leader at a given
 * moment. A *round* is one round trip to a majority, as for Raft's read index. It confirms the leader for all
 * moments before it began.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_LEADER_CHECK_H
#define QUORATE_CLUSTER_TRANSACTIONS_LEADER_CHECK_H

#include "cluster/context/context.h"
#include "cluster/requests/request.h"

/* The owner provides the memory and sets the first part; the rest starts zeroed. */
struct leader_check {
    struct context *context;
    void (*confirmed_round)(struct leader_check *); /* called when a round has succeeded */

    /* Private. */
    uint64_t begun, confirmed, wanted; /* numbers of rounds */
    bool is_pending;
    struct buf command;
    struct replica_request request;
};

struct leader_moment {
    uint64_t round; /* the first round that begins after the moment */
    uint64_t last;  /* the last index of the log at the moment */
};

void leader_check_close(struct leader_check *l);

struct leader_moment leader_check_now(const struct leader_check *l);
/* True if this node is known to have been the leader at MOMENT. The caller must have seen no other term
 * since. An entry that was appended after MOMENT and is applied also confirms it. */
bool leader_check_confirms(const struct leader_check *l, const struct leader_moment *moment);
/* True if an entry was appended after MOMENT. */
bool leader_check_has_entry(const struct leader_check *l, const struct leader_moment *moment);
/* Makes sure that a round for MOMENT runs. If the round fails, the caller must ask again. */
void leader_check_ask(struct leader_check *l, const struct leader_moment *moment);
static inline bool leader_check_idle(const struct leader_check *l)
{
    return !l->is_pending;
}
/* As replica_check_state(). */
const char *leader_check_check_state(const struct leader_check *l);

#endif
