/* requester: what the leader must know about the client of a write, in case the write is long
 * (cluster/requests/long_writes.h). None of it goes into the log.
 *
 * Format between nodes: u8 flags (bit 0: patient), blob account. */
#ifndef QUORATE_CLUSTER_CONTEXT_REQUESTER_H
#define QUORATE_CLUSTER_CONTEXT_REQUESTER_H

#include "base/buf.h"

struct requester {
    struct cursor account; /* its name, borrowed; empty if there are no accounts */
    /* True if neither the client nor the operator has chosen the timeout. It then limits only the waits, and
     * not the time in which the client's own write runs. */
    bool is_patient;
};

static inline void requester_put(struct buf *b, const struct requester *requester)
{
    buf_put_u8(b, requester->is_patient);
    buf_put_blob(b, requester->account.p, cursor_left(&requester->account));
}

/* The result is borrowed from C. */
static inline struct requester requester_get(struct cursor *c)
{
    bool is_patient = (cursor_u8(c) & 1) != 0;

    return (struct requester){.account = cursor_blob(c), .is_patient = is_patient};
}

#endif
