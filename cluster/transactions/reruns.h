/* reruns: a *rerun* is a client's second try at a whole transaction that was lost with the old leader. For a
 * moment, a new leader lets only reruns begin transactions that may write. A client that reruns at once is
 * then likely to get the same rows and row ids, so its application need not notice the failover.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_RERUNS_H
#define QUORATE_CLUSTER_TRANSACTIONS_RERUNS_H

#include "cluster/context/context.h"
#include "storage/command/stream.h"

enum {
    RERUNS_WAIT_MS = 150,     /* the wait for such a client's next request, and again for its BEGIN */
    RERUNS_WAIT_MAX_MS = 500, /* the limit of all waits, from the start of the term */
    RERUNS_STREAMS = 16,
};

/* Private. The owner provides the memory, which starts zeroed. */
struct reruns {
    uint64_t term, since_ms, until_ms;
    uint8_t stream[RERUNS_STREAMS][STREAM_ID_BYTES];
    unsigned count;
};

/* Notices a new term. Call it on each tick, on any node; the other functions are for the leader. */
void reruns_poll(struct reruns *r, const struct context *c);
/* Call when the stream ID is told that an earlier leader had its transaction. */
void reruns_expect(struct reruns *r, const struct context *c, const uint8_t id[STREAM_ID_BYTES]);
/* True if a writing transaction of the stream ID must wait before it begins. */
bool reruns_hold(struct reruns *r, const struct context *c, const uint8_t id[STREAM_ID_BYTES]);

#endif
