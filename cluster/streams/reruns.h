/* reruns: a new leader lets the clients go first whose transactions the old one has lost. A client that runs
 * its transaction again at once then gets the same rows and row ids, and its program need not notice.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_STREAMS_RERUNS_H
#define QUORATE_CLUSTER_STREAMS_RERUNS_H

#include "cluster/context/context.h"
#include "storage/command/stream.h"

enum {
    RERUNS_WAIT_MS = 150,     /* for such a client to ask, and again for its BEGIN */
    RERUNS_WAIT_MAX_MS = 500, /* since the term began */
    RERUNS_STREAMS = 16,
};

/* Memory of the owner; zeros at first. Private. */
struct reruns {
    uint64_t term, since_ms, until_ms;
    uint8_t stream[RERUNS_STREAMS][STREAM_ID_BYTES];
    unsigned count;
};

/* The other functions are for the leader. This one notices a new term: call it with each tick. */
void reruns_poll(struct reruns *r, const struct context *c);
/* The stream of this ID hears now that another leader had its transaction. */
void reruns_expect(struct reruns *r, const struct context *c, const uint8_t id[STREAM_ID_BYTES]);
/* Whether a transaction that writes must wait before it begins. */
bool reruns_hold(struct reruns *r, const struct context *c, const uint8_t id[STREAM_ID_BYTES]);

#endif
