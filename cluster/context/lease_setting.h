/* lease_setting: connects the option read-lease with the log, which tells each candidate how long a lease
 * (raft_glue/member/read_lease.h) an earlier leader may hold.
 *
 * Each batch carries the option of its leader, and the database keeps the value of the last one. A leader
 * uses no longer a lease than the last committed batch and its own option allow. So the last batch that a
 * candidate has names a length that is sufficient. Threads: loop only. */
#ifndef QUORATE_CLUSTER_CONTEXT_LEASE_SETTING_H
#define QUORATE_CLUSTER_CONTEXT_LEASE_SETTING_H

#include "cluster/context/context.h"

/* The logged_lease_ms() of struct consensus_config. CTX is the context. */
uint64_t lease_setting_logged_ms(void *ctx);
/* Call about every 50 ms. On the leader, allows the lease, or first writes it into the log. */
void lease_setting_tick(const struct context *c);

#endif
