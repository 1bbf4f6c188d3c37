/* replica_reads: reads on threads of the host program, which bypass replica_submit().
 *
 * Threads: any, until replica_free() begins. */
#ifndef QUORATE_CLUSTER_REPLICA_REPLICA_READS_H
#define QUORATE_CLUSTER_REPLICA_REPLICA_READS_H

#include "cluster/requests/request.h"

struct caller_query;
struct replica;

/* True if this node may answer from its database. */
bool replica_may_read(struct replica *r);
/* True if a read of LEVEL that has begun needs no confirmation: the database is current once it has
 * *RET_INDEX, which is applied. Counts the read. Otherwise, submit a request with only_index. */
bool replica_is_current(struct replica *r, enum read_level level, uint64_t *ret_index);
/* As readers_run_for_caller(), with a result that is not older than MIN_INDEX. Returns false after any error;
 * the caller then uses replica_submit(). */
bool replica_read_on_caller_thread(struct replica *r, struct caller_query *query, uint64_t min_index);

#endif
