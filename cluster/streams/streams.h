/* streams: the requests of streams that have come to this node: where each runs, and when it is tried again.
 *
 *     submit ── no open transaction ──> HERE (runner.h) ───────────────────────────> answered
 *         `──> this node leads: SERVED (stream_server.h); else FORWARDED to the leader ──^
 *         ^                            | no leader, or no answer from it
 *         `──────── SEEKING <──────────'
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_STREAMS_STREAMS_H
#define QUORATE_CLUSTER_STREAMS_STREAMS_H

#include "cluster/streams/stream_request.h"
#include "cluster/streams/stream_server.h"
#include "cluster/streams/transactions.h"

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct streams {
    struct context *context;

    struct transactions transactions; /* its counters may be read */

    /* Private. */
    struct stream_server server;
    struct list under_way;
};

void streams_init(struct streams *s);
/* Requests under way get no callback. Before the store is closed, and after all that they may wait for. Also
 * if it was never initialized. */
void streams_close(struct streams *s);

/* As replica_submit_stream() says. */
void streams_submit(struct streams *s, struct stream_request *request);
/* About every 50 ms. */
void streams_tick(struct streams *s);
/* Ends whatever waits for a leader, as requests_give_up() does. */
void streams_give_up(struct streams *s);
/* No request is under way, and no transaction is open. */
bool streams_idle(const struct streams *s);

#endif
