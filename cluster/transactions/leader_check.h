/* leader_check: finds out, without blocking the caller, whether this node was still the leader at a given
 * moment. A *round* is one round trip to a majority (raft_glue/member/read_index.h); reads use the same
 * rounds. It confirms the leader for all moments before it began. A read lease confirms it at once.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_LEADER_CHECK_H
#define QUORATE_CLUSTER_TRANSACTIONS_LEADER_CHECK_H

#include "cluster/context/context.h"

struct leader_moment {
    uint64_t round; /* the first round that begins after the moment; 0 if a lease held */
    uint64_t last;  /* the last index of the log at the moment */
};

struct leader_moment leader_check_now(const struct context *c);
/* True if this node is known to have been the leader at MOMENT. The caller must have seen no other term
 * since. An entry that was appended after MOMENT and is applied also confirms it. */
bool leader_check_confirms(const struct context *c, const struct leader_moment *moment);
/* True if an entry was appended after MOMENT. */
bool leader_check_has_entry(const struct context *c, const struct leader_moment *moment);
/* Makes sure that a round for MOMENT begins. The callback of struct leader_reads reports its success. */
void leader_check_ask(const struct context *c, const struct leader_moment *moment);

#endif
