/* read_lease: lets the leader serve linearizable reads without a round (read_index.h), by trusting clocks.
 *
 * A LEASE of L ms holds from the beginning of a confirmed round until L ms later, on the leader's clock.
 * While it holds, no later term has a leader, because each candidate delays its votes for longer
 * (vote_delay.h). docs/internals/decisions/0064-read-lease.md has the proof.
 *
 * The leader renews the lease only while reads use it, so an idle cluster sends nothing more.
 * Each NOW_US is env_uptime_us(), which counts a suspension of the machine. Threads: loop only. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_READ_LEASE_H
#define QUORATE_RAFT_GLUE_MEMBER_READ_LEASE_H

#include "raft_glue/member/read_index.h"

/* Starts zeroed. */
struct read_lease {
    uint64_t term, length_us; /* see read_lease_allow() */
    uint64_t until_us;        /* the end of the lease */
    uint64_t round;           /* the round that will renew it; 0: none */
    uint64_t asked_us;        /* a moment before that round, or the last one, began */
    uint64_t renew_until_us;
};

/* Allows leases of LENGTH_MS while this node leads TERM; 0 allows none. The caller guarantees that each later
 * candidate delays its votes for that length. */
void read_lease_allow(struct read_lease *l, uint64_t term, uint64_t length_ms);
static inline bool read_lease_is_allowed(const struct read_lease *l, uint64_t term)
{
    return l->length_us != 0 && l->term == term;
}

/* The other functions need a lease that is allowed, and a node that leads. */

static inline bool read_lease_holds(const struct read_lease *l, uint64_t now_us)
{
    return now_us < l->until_us;
}
/* Notes that a read wants the lease. Returns true if renewals must begin: call read_lease_poll() soon. */
bool read_lease_want(struct read_lease *l, uint64_t now_us);
/* Extends the lease if its round is confirmed, and asks READS for the next one when that is due. Returns the
 * microseconds until the next call; UINT64_MAX: only after a round or read_lease_want(). */
uint64_t read_lease_poll(struct read_lease *l, struct read_index *reads, uint64_t now_us);

#endif
