/* streams: routes the requests of streams that arrive at this node, and retries them. It attaches streams
 * and open transactions to a replica, and is their interface for other folders.
 *
 *     submit ── no open transaction ──> HERE (runner.h) ───────────────────────────> answered
 *         `──> this node leads: SERVED (stream_server.h); else FORWARDED to the leader ──^
 *         ^                            | no leader, or no answer from it
 *         `──────── SEEKING <──────────'
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_STREAMS_STREAMS_H
#define QUORATE_CLUSTER_STREAMS_STREAMS_H

#include "cluster/replica/replica.h"
#include "cluster/streams/stream_request.h"
#include "cluster/transactions/conflict_stats.h"
#include "cluster/transactions/loan.h"

/* As replica_attach(). Errors: Q_NOMEM. */
[[nodiscard]] int streams_attach(struct replica *r, struct error *e);

/* Runs the steps of a stream. The steps of an open transaction run at the leader. */
void replica_submit_stream(struct replica *r, struct stream_request *request);
/* Call with the STREAM of an answer, if its request had no account. Returns a loan
 * (loan.h), with which another thread can run the stream's next requests itself, or NULL. */
struct loan *replica_lend_transaction(struct replica *r, const struct stream *stream);
/* The statements that had conflicts while this node was the leader; borrowed until the next event. Returns
 * their number. */
unsigned replica_conflicts(struct replica *r, const struct conflict **ret_conflicts);

#endif
