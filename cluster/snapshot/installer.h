/* installer: a database from the other members, where the log cannot bring this node's forward, or this one
 * is wrong: has it fetched (snapshot_receiver.h), and puts it in the place of the old one.
 *
 *   1. Each tick asks which snapshot would help: one that the leader names, one behind the losses of
 *      a damaged log, or one that the log of a fenced node continues. The receiver stages it.
 *   2. Consensus makes the install durable (raft_glue/member/snapshot_install.h). Applying stops.
 *   3. When no entry, try or snapshot uses the database any more, the worker thread swaps the files.
 *   4. Consensus ends the install, the fence is lifted, and applying goes on behind the snapshot.
 *
 * Threads: loop only; files are swapped on the worker thread. */
#ifndef QUORATE_CLUSTER_SNAPSHOT_INSTALLER_H
#define QUORATE_CLUSTER_SNAPSHOT_INSTALLER_H

#include "cluster/context/context.h"
#include "cluster/snapshot/snapshot_receiver.h"
#include "raft_glue/member/consensus.h"

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct installer {
    struct context *context;
    void (*advanced)(void *ctx); /* the database is another one, and entries are applied again */

    /* To be read. */
    struct snapshot_receiver *receiver;
    uint64_t count; /* of snapshots that became the database */
    /* Private. */
    bool swapping;         /* on the worker thread; before, what is applied or copied still ends */
    bool log;              /* it begins anew behind the snapshot */
    uint64_t index, term;  /* of the snapshot */
    bool looked_after;     /* what an earlier process has staged is used, or gone */
    uint64_t led_since_ms; /* there has been a leader */
    struct env_work work;
    int rc, verified; /* of the swap, and of the scan behind it */
    struct error error;
};

void installer_tick(struct installer *i); /* about every 50 ms */

/* The callbacks fetch(), install() and swap() of consensus. */
void installer_fetch(void *ctx, uint64_t from, uint64_t index, uint64_t term);
void installer_begin(void *ctx);
int installer_finish(void *ctx, const struct consensus_snapshot *snapshot, struct error *e);

#endif
