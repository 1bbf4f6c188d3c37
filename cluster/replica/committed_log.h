/* committed_log: reads the committed entries of the log, and keeps compactions from removing them.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REPLICA_COMMITTED_LOG_H
#define QUORATE_CLUSTER_REPLICA_COMMITTED_LOG_H

#include "raft_glue/log/log_format.h"

struct replica;

struct replica_committed {
    /* The entries behind BEFORE, up to LAST, are committed and can be read. Both are 0 while the log is
     * repaired or replaced. */
    uint64_t before, last;
    uint64_t leader_commit; /* as the leader said last; this node may lack those entries */
};
struct replica_committed replica_committed(const struct replica *r);
/* The term of an entry from BEFORE to LAST. */
uint64_t replica_entry_term(const struct replica *r, uint64_t index);
/* As consensus_entry(), of any entry of the log: it blocks if the entry is not in memory any more. */
int replica_entry(struct replica *r, uint64_t index, struct log_entry *ret_entry, struct error *e);

/* Compactions keep the entries behind WANTED, up to twice log-keep-bytes. One that an operator or a purge
 * asks for keeps only those behind NEEDED, and one on a full disk none. UINT64_MAX, as at first: none. */
void replica_keep_log(struct replica *r, uint64_t wanted, uint64_t needed);

#endif
