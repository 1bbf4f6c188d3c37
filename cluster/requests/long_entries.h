/* long_entries: lets reads run on the state before a long entry (BATCH_LONG), although that entry is
 * committed. They stay linearizable, because no client can have seen the entry yet
 * (docs/internals/decisions/0047-long-writes.md has the argument):
 *
 *   - The leader that wrote the entry gives reads the index before it, until its own database shows the
 * entry.
 *   - Another node applies the entry only when a leader has given it a read index that includes the entry, or
 *     when its log has an entry of a later term.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REQUESTS_LONG_ENTRIES_H
#define QUORATE_CLUSTER_REQUESTS_LONG_ENTRIES_H

#include "cluster/context/rpc.h"

/* The owner provides the memory and sets CONTEXT; the rest starts zeroed. */
struct long_entries {
    struct context *context;

    /* Private. */
    uint64_t released; /* the highest read index that a leader has given this node */
    struct rpc_call call;
    uint64_t asked_about; /* the entry for which CALL was last sent */
};

/* On the leader: returns the index that a read needs, if COMMIT was the commit index after it arrived. */
uint64_t long_entries_read_index(const struct context *c, uint64_t commit);

/* Records that a leader has given this node INDEX for a read. */
void long_entries_release(struct long_entries *l, uint64_t index);
/* The may_apply_long() of struct applier_config. CTX is the context. */
bool long_entries_may_apply(void *ctx, uint64_t index, uint64_t term);
/* Call about every 50 ms: while an entry is held back, asks the leader for its read index. */
void long_entries_tick(struct long_entries *l);

#endif
