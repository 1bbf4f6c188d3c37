/* forwarded: the leader's answers to what other nodes forward to it: commands for the log, reads that need
 * its index, and the reads of a follower that is behind.
 *
 *     a command              goes to trials.h like the leader's own, and is never forwarded again
 *     a weak read            gets the commit index at once
 *     a linearizable read    gets it when a majority has confirmed the leader; the asker may count for that
 *     a whole read           becomes a request of this node (requests.h)
 *
 * With an index the asker is told that it is committed, so it need not wait for a heartbeat.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REQUESTS_FORWARDED_H
#define QUORATE_CLUSTER_REQUESTS_FORWARDED_H

#include "cluster/context/context.h"

/* Answers RPC_COMMAND, RPC_READ_LINEARIZABLE and RPC_READ_WEAK from now on. C stays until its rpc is freed.
 */
void forwarded_serve(struct context *c);

#endif
