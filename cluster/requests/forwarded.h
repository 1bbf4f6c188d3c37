/* forwarded: the leader's side of requests that other nodes forward: commands for the log, requests for a
 * read index, and the reads of a follower that lags.
 *
 *     a command              goes to trials.h like the leader's own, and is never forwarded again
 *     a weak read            gets the commit index at once
 *     a linearizable read    gets it when a majority has confirmed the leader; the sender may count for that
 *     a whole read           becomes a request of this node (requests.h)
 *
 * The leader also notifies the sender that the index is committed, so that it need not wait for a heartbeat.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REQUESTS_FORWARDED_H
#define QUORATE_CLUSTER_REQUESTS_FORWARDED_H

#include "cluster/context/context.h"

/* Registers the handlers of RPC_COMMAND, RPC_READ_LINEARIZABLE, RPC_READ_WEAK and RPC_QUERY. C is kept until
 * its rpc is freed. */
void forwarded_serve(struct context *c);

#endif
