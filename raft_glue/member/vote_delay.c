#include "raft_glue/member/vote_delay.h"

#include <string.h>

enum {
    DRIFT_DIVISOR = 10, /* no clock runs more than a tenth faster than another */
    ROUNDING_MS = 2,    /* NOW_MS and that tenth are rounded down */
};

bool vote_delay_applies(const struct raft_message *message)
{
    return message->type == RAFT_REQUEST_VOTE_RESULT && message->request_vote_result.vote_granted &&
           !message->request_vote_result.pre_vote;
}

void vote_delay_add(struct vote_delay *d, const struct raft_message *message, uint64_t now_ms,
                    uint64_t lease_ms)
{
    if (d->count < CONFIGURATION_SERVERS_MAX) {
        d->votes[d->count++] =
            (struct delayed_vote){.from = message->server_id,
                                  .due_ms = now_ms + lease_ms + lease_ms / DRIFT_DIVISOR + ROUNDING_MS,
                                  .result = message->request_vote_result};
    }
}

bool vote_delay_take(struct vote_delay *d, uint64_t now_ms, struct raft_message *ret_message)
{
    if (now_ms < vote_delay_deadline(d)) {
        return false;
    }
    *ret_message = (struct raft_message){.type = RAFT_REQUEST_VOTE_RESULT,
                                         .server_id = d->votes[0].from,
                                         .request_vote_result = d->votes[0].result};
    memmove(d->votes, d->votes + 1, --d->count * sizeof d->votes[0]);
    return true;
}
