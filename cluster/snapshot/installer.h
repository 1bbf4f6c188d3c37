/* installer: replaces this node's database with a snapshot from other members, if the log cannot bring the
 * database up to date or the database is wrong. snapshot_receiver.h fetches the snapshot.
 *
 *   1. Each tick determines which snapshot is needed: the one that the leader names, one that covers the lost
 *      entries of a damaged log, or one that the log of a fenced node continues. The receiver stages it.
 *   2. Consensus makes the install durable (raft_glue/member/snapshot_install.h). Applying stops.
 *   3. When no entry, trial or snapshot uses the database any more, the worker thread swaps the files.
 *   4. Consensus ends the install, the fence is lifted, and applying resumes after the snapshot's index.
 *
 * If another program has deleted the WAL index, steps 2 to 4 reopen the same database (store_reopen()),
 * without consensus.
 *
 * Threads: loop only; files are swapped on the worker thread. */
#ifndef QUORATE_CLUSTER_SNAPSHOT_INSTALLER_H
#define QUORATE_CLUSTER_SNAPSHOT_INSTALLER_H

#include "cluster/context/context.h"
#include "cluster/snapshot/snapshot_receiver.h"
#include "raft_glue/member/consensus.h"

/* The owner allocates this struct, sets the first group of fields, and zeroes the rest. */
struct installer {
    struct context *context;
    void (*advanced)(void *ctx); /* called when the database is replaced and applying resumes */

    /* Read-only for other modules. */
    struct snapshot_receiver *receiver;
    uint64_t count; /* number of installed snapshots */
    bool reopens;   /* true while the database is reopened, and not replaced */
    /* Private. */
    bool swapping;            /* True while the worker thread swaps the files. */
    bool is_checked;          /* True if the reopening has read the whole database. */
    uint64_t bad_pages;       /* store_bad_pages() up to which the reopening needs no such check */
    bool resets_log;          /* True if the log is emptied and restarts after the snapshot. */
    uint64_t index, term;     /* of the snapshot */
    bool handled_leftover;    /* True if the stage of an earlier process is reused or removed. */
    uint64_t leader_since_ms; /* start of the period in which a leader has been known */
    struct env_work work;
    int rv, verify_rv; /* results of the swap, and of the scan that verifies the new database */
    struct error error;
};

void installer_tick(struct installer *i); /* about every 50 ms */

/* The callbacks fetch(), install() and swap() of consensus. */
void installer_fetch(void *ctx, uint64_t from, uint64_t index, uint64_t term);
void installer_begin(void *ctx);
[[nodiscard]] int installer_finish(void *ctx, const struct consensus_snapshot *snapshot, struct error *e);

#endif
