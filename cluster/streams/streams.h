/* streams: routes the requests of streams that arrive at this node, and retries them.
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

/* The owner provides the memory and sets the first part; the rest starts zeroed. */
struct streams {
    struct context *context;

    struct transactions transactions; /* its counters may be read */

    /* Private. */
    struct stream_server server;
    struct list under_way;
    const char *broken; /* see transitions.h */
};

void streams_init(struct streams *s);
/* Requests in progress get no callback. Call it before the store is closed, and after closing all that the
 * requests may wait for. Also safe if S was never initialized. */
void streams_close(struct streams *s);

/* See replica_submit_stream(). */
void streams_submit(struct streams *s, struct stream_request *request);
/* Call about every 50 ms. */
void streams_tick(struct streams *s);
/* Ends all requests that wait for a leader, like requests_abort_waiting(). */
void streams_abort_waiting(struct streams *s);
/* True if no request is in progress, and no transaction is open. */
bool streams_idle(const struct streams *s);
/* As replica_check_state(). It includes the stream server and the transactions. */
const char *streams_check_state(const struct streams *s);

#endif
