/* replica_snapshots: gives access to the snapshots and the database file of this node, to copy them.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REPLICA_REPLICA_SNAPSHOTS_H
#define QUORATE_CLUSTER_REPLICA_REPLICA_SNAPSHOTS_H

#include "cluster/replica/replica.h"
#include "cluster/snapshot/takes.h"

struct chunk_name;
struct file_loan;

/* Takes a snapshot of this node's database, or finds one: see takes.h. TAKE is kept until DONE or
 * replica_forget_take(). Errors, without DONE: Q_CLOSED this node stops; Q_CONFLICT it has none that it could
 * answer for; Q_NOT_FOUND nothing is in it; Q_NO_LEADER this node was removed; Q_NO_SPACE the last snapshot
 * did not fit on its disk, and that was a moment ago. */
int replica_take(struct replica *r, struct replica_take *take, struct error *e);
void replica_forget_take(struct replica_take *take);
/* Lends the database file of this node, for a copy that must not need room on its disk; see file_loan.h. LOAN
 * is kept until replica_return_file(). Errors, without READY: as replica_take(), but Q_NO_SPACE; Q_BUSY a
 * snapshot is being taken, or the file is lent already. */
int replica_lend_file(struct replica *r, struct file_loan *loan, struct error *e);
void replica_return_file(struct replica *r, struct file_loan *loan);
/* Keeps a snapshot for as long again. False: it is gone. */
bool replica_touch_snapshot(struct replica *r, uint64_t index, uint64_t term);
/* Lets go of all snapshots. False: their files are still being deleted; call it again. */
bool replica_drop_snapshots(struct replica *r);
/* A reader of a snapshot found CHUNK of it (NULL: its manifest) damaged or lost, or cannot read it: the
 * snapshot is dropped, and the next one does not trust what is there. */
void replica_snapshot_damaged(struct replica *r, uint64_t index, uint64_t term,
                              const struct chunk_name *chunk, const struct error *why);
/* The directory that has the manifests and chunks. */
const char *replica_snapshot_dir(const struct replica *r);

#endif
