/* leader_reads: confirms that this member still leads, so that its commit index serves a linearizable read.
 * There are three ways, and a caller tries them in this order:
 *
 *     leader_reads_is_witnessed()    the follower that asks and the leader are a majority
 *     leader_reads_use_lease()       the read lease holds (read_lease.h)
 *     leader_reads_add()             a round: one round trip to a majority (read_index.h)
 *
 * Threads: loop only, except for leader_reads_is_current(). */
#ifndef QUORATE_RAFT_GLUE_MEMBER_LEADER_READS_H
#define QUORATE_RAFT_GLUE_MEMBER_LEADER_READS_H

#include <stdatomic.h>

#include "raft_glue/member/read_lease.h"

struct driver;

/* The owner allocates it, sets the first group of fields, and zeroes the rest. */
struct leader_reads {
    const struct consensus_config *config;
    const struct consensus_status *status;
    struct metric *counters; /* consensus_counters.h */
    /* Asks the owner for leader_reads_poll(): inside this call if NOW, and otherwise from the loop. */
    void (*wake)(struct leader_reads *r, bool now);
    const struct driver *driver; /* set when the member runs */

    /* A user may set these. The function is called when rounds up to a wanted one are confirmed, never inside
     * leader_reads_want_round(). */
    void (*on_confirmed)(void *ctx);
    void *confirmed_ctx;

    struct read_index rounds; /* users may read it */
    struct read_lease lease;
    uint64_t deadline_ms; /* when the owner must poll, if no event occurs before; UINT64_MAX: never */

    /* Private: what leader_reads_publish() tells other threads. */
    _Atomic uint64_t commit;
    _Atomic uint64_t current_until_us; /* the end of the lease; UINT64_MAX for a sole voter; otherwise 0 */
    atomic_bool leads;
    atomic_bool is_lease_wanted; /* set by those threads */
};

/* On the leader: true if the commit index serves a read of member ID without a round. TERM is the term of
 * that member after the read arrived there. */
bool leader_reads_is_witnessed(struct leader_reads *r, uint64_t id, uint64_t term);

/* Allows leases of LENGTH_MS in the current term, which this node must lead; 0 allows none. The caller
 * guarantees that logged_lease_ms() of each later candidate returns at least that length. */
void leader_reads_allow_lease(struct leader_reads *r, uint64_t length_ms);
/* True if this node holds a lease now, so that its commit index serves a read that has arrived. */
bool leader_reads_holds_lease(const struct leader_reads *r);
/* The same for a read that wants the lease: it also starts or continues the renewals. */
bool leader_reads_use_lease(struct leader_reads *r);
/* True if this node knows, without a message, that *RET_COMMIT serves a read that has arrived: it is the sole
 * voter, or holds a lease. Unless IS_LINEARIZABLE, it only needs to lead. Any thread. */
bool leader_reads_is_current(struct leader_reads *r, bool is_linearizable, uint64_t *ret_commit);

/* On the leader: adds READ to the next round. READ is kept until DONE or leader_reads_cancel(). On other
 * nodes DONE gets Q_NOT_LEADER. */
void leader_reads_add(struct leader_reads *r, struct consensus_read *read);
/* Cancels READ; its DONE is not called. */
static inline void leader_reads_cancel(struct consensus_read *read)
{
    list_remove(&read->link);
}
/* On the leader: begins ROUND, a result of read_index_next_round(), unless it has begun. */
void leader_reads_want_round(struct leader_reads *r, uint64_t round);

/* For the owner. */

void leader_reads_init(struct leader_reads *r);
/* Call it after each change of the status or the members, before a message or a callback can reveal it. */
void leader_reads_publish(struct leader_reads *r);
/* Begins, repeats and ends rounds, and calls the callbacks. Call it after each event. Returns true if it must
 * be called again at once. */
bool leader_reads_poll(struct leader_reads *r);
/* Handles a message of member FROM that is not ENVELOPE_CORE. Errors: Q_CORRUPT. */
[[nodiscard]] int leader_reads_receive(struct leader_reads *r, uint64_t from, const uint8_t *bytes, size_t n,
                                       struct error *e);

#endif
