#include "raft_glue/member/read_lease.h"

enum {
    RENEW_PERCENT = 40,  /* of the length: the rest is the time that a round may take */
    RENEW_US = 10000000, /* after the last read: the first read of the next page needs the lease, too */
};

void read_lease_allow(struct read_lease *l, uint64_t term, uint64_t length_ms)
{
    if (term != l->term || length_ms * 1000 != l->length_us) {
        *l = (struct read_lease){.term = term, .length_us = length_ms * 1000};
    }
}

bool read_lease_want(struct read_lease *l, uint64_t now_us)
{
    bool was_idle = now_us >= l->renew_until_us;

    l->renew_until_us = now_us + RENEW_US;
    return was_idle;
}

/* The lease counts from the beginning of the round. If it counted from the response:
 * 1. A voter responds, and then votes for a candidate, which leads 110 ms later.
 * 2. The response is 50 ms late, so the old leader's lease of 100 ms still holds.
 * 3. The new leader acknowledges a write, and a read at the old leader misses it. */
uint64_t read_lease_poll(struct read_lease *l, struct read_index *reads, uint64_t now_us)
{
    if (l->round != 0 && reads->confirmed >= l->round) {
        l->until_us = l->asked_us + l->length_us;
        l->round = 0;
    }
    if (l->round != 0 || now_us >= l->renew_until_us) {
        return UINT64_MAX;
    }
    uint64_t due_us = l->until_us != 0 ? l->asked_us + l->length_us * RENEW_PERCENT / 100 : 0;
    if (now_us < due_us) {
        return due_us - now_us;
    }
    l->asked_us = now_us;
    l->round = read_index_next_round(reads);
    read_index_want(reads, l->round);
    return UINT64_MAX;
}
