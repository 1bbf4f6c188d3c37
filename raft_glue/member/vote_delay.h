/* vote_delay: makes a candidate wait out the read lease of each earlier leader (read_lease.h).
 *
 * The candidate counts a vote only when the lease's length, and a tenth more for the drift of clocks, has
 * passed since the vote arrived. To Raft that is only a slow network. Threads: loop only. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_VOTE_DELAY_H
#define QUORATE_RAFT_GLUE_MEMBER_VOTE_DELAY_H

#include "raft_glue/core/configuration.h"

/* Starts zeroed. */
struct vote_delay {
    struct delayed_vote {
        uint64_t from, due_ms;
        struct raft_request_vote_result result;
    } votes[CONFIGURATION_SERVERS_MAX]; /* in the order of their arrival */
    unsigned count;
};

/* True if MESSAGE grants a vote in an election. A pre-vote makes no leader. */
bool vote_delay_applies(const struct raft_message *message);
/* Keeps that message until a lease of LEASE_MS has ended. It drops a vote for which it has no space. */
void vote_delay_add(struct vote_delay *d, const struct raft_message *message, uint64_t now_ms,
                    uint64_t lease_ms);
/* When vote_delay_take() returns the next vote; UINT64_MAX if there is none. */
static inline uint64_t vote_delay_deadline(const struct vote_delay *d)
{
    return d->count > 0 ? d->votes[0].due_ms : UINT64_MAX;
}
/* Returns false if no vote is due. RET_MESSAGE has no address. */
bool vote_delay_take(struct vote_delay *d, uint64_t now_ms, struct raft_message *ret_message);

#endif
