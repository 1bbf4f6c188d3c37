/* forwarded: the leader's answers to what other nodes forward to it: commands for the log, reads that need
 * its index, and the reads of a follower that is behind.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REQUESTS_FORWARDED_H
#define QUORATE_CLUSTER_REQUESTS_FORWARDED_H

#include "cluster/context/context.h"

/* Answers RPC_COMMAND, RPC_READ_LINEARIZABLE and RPC_READ_WEAK from now on. C stays until its rpc is freed.
 */
void forwarded_serve(struct context *c);

#endif
