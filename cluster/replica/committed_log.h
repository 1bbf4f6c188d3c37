/* committed_log: reads the committed entries of the log, and keeps compactions from removing them.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REPLICA_COMMITTED_LOG_H
#define QUORATE_CLUSTER_REPLICA_COMMITTED_LOG_H

#include "raft_glue/log/log_format.h"
#include "storage/command/batch.h"

struct replica;

struct replica_committed {
    /* The entries after BEFORE, up to LAST, are committed and can be read. Both are 0 while the log is being
     * repaired or replaced. */
    uint64_t before, last;
    uint64_t leader_commit; /* the leader's last reported commit index; this node may lack the entries */
    bool is_cut_off;        /* true if that report is older than an election timeout */
};
struct replica_committed replica_committed(const struct replica *r);
/* Returns the term of an entry from BEFORE to LAST. */
uint64_t replica_entry_term(const struct replica *r, uint64_t index);
/* As log_get(), for any entry of the log. It blocks if the entry is no longer in memory. */
[[nodiscard]] int replica_entry(struct replica *r, uint64_t index, struct log_entry *ret_entry,
                                struct error *e);
/* As applier_digest(). */
bool replica_digest(const struct replica *r, uint64_t index, uint8_t ret_digest[DIGEST_BYTES]);

/* Makes compactions keep the entries after WANTED, up to twice log-keep-bytes. A compaction that a purge
 * asks for (replica_wipe_log()) keeps only the entries after NEEDED, and a compaction on a full disk keeps
 * none. UINT64_MAX, the initial value, keeps no entries. */
void replica_keep_log(struct replica *r, uint64_t wanted, uint64_t needed);

#endif
