/* requester: what the leader must know about the client of a write: the term that it demands
 * (cluster/requests/leader_term.h), and who it is, in case the write is long
 * (cluster/requests/long_writes.h). None of it goes into the log.
 *
 * Format between nodes:
 *     u8  flags       bit 0: patient; bit 1: it demands a term
 *     u32 0xffffffff, u64 term    only with bit 1. Release 0.6.0 ignores unknown flags, but takes the first
 *                     field for an impossible length of the account, and so refuses the request
 *     blob account */
#ifndef QUORATE_CLUSTER_CONTEXT_REQUESTER_H
#define QUORATE_CLUSTER_CONTEXT_REQUESTER_H

#include "base/buf.h"

enum { REQUESTER_IS_PATIENT = 1, REQUESTER_HAS_TERM = 2 };

struct requester {
    struct cursor account; /* its name, borrowed; empty if there are no accounts */
    uint64_t leader_term;  /* the only term in which the write may commit; 0: any */
    /* True if neither the client nor the operator has chosen the timeout. It then limits only the waits, and
     * not the time in which the client's own write runs. */
    bool is_patient;
};

static inline void requester_put(struct buf *b, const struct requester *requester)
{
    bool has_term = requester->leader_term != 0;

    buf_put_u8(b, (uint8_t)((requester->is_patient ? REQUESTER_IS_PATIENT : 0) |
                            (has_term ? REQUESTER_HAS_TERM : 0)));
    if (has_term) {
        buf_put_u32(b, UINT32_MAX);
        buf_put_u64(b, requester->leader_term);
    }
    buf_put_blob(b, requester->account.p, cursor_left(&requester->account));
}

/* The result is borrowed from C. */
static inline struct requester requester_get(struct cursor *c)
{
    uint8_t flags = cursor_u8(c);
    struct requester requester = {.is_patient = (flags & REQUESTER_IS_PATIENT) != 0};

    if ((flags & REQUESTER_HAS_TERM) != 0) {
        (void)cursor_u32(c);
        requester.leader_term = cursor_u64(c);
    }
    requester.account = cursor_blob(c);
    return requester;
}

#endif
