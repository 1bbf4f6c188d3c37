/* replica_snapshots: gives access to the snapshots and the database file of this node, to copy them.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REPLICA_REPLICA_SNAPSHOTS_H
#define QUORATE_CLUSTER_REPLICA_REPLICA_SNAPSHOTS_H

#include "cluster/replica/replica.h"
#include "cluster/snapshot/takes.h"

struct file_loan;
struct in_place;

/* Takes a snapshot of this node's database, or finds an existing one: see takes.h. TAKE is kept until DONE or
 * replica_forget_take(). Errors, without DONE: Q_CLOSED (this node is stopping), Q_CONFLICT (it has no
 * database that it can trust), Q_NOT_FOUND (the database is empty), Q_NO_LEADER (this node was removed). */
[[nodiscard]] int replica_take(struct replica *r, struct replica_take *take, struct error *e);
void replica_forget_take(struct replica_take *take);
/* Returns the snapshots, for reading on another thread. The caller calls in_place_release(). */
struct in_place *replica_hold_snapshots(struct replica *r);
/* Lends the database file of this node; see struct file_loan in cluster/disk/snapshots.h. LOAN is kept until
 * READY fails, or until replica_return_file() after READY, which may be repeated to report damage. Errors,
 * without READY: those of replica_take(). */
[[nodiscard]] int replica_lend_file(struct replica *r, struct file_loan *loan, struct error *e);
void replica_return_file(struct replica *r, struct file_loan *loan);
/* Restarts the time for which a snapshot is kept. Returns false if the snapshot no longer exists. */
bool replica_touch_snapshot(struct replica *r, uint64_t index, uint64_t term);
/* Drops all snapshots. Returns false while their files are being deleted; then call it again. */
bool replica_drop_snapshots(struct replica *r);
/* Reports that a snapshot is damaged or lost. It is dropped, and the next one uses no cached name. */
void replica_snapshot_damaged(struct replica *r, uint64_t index, uint64_t term, const struct error *why);
/* Returns the node's directory. */
const char *replica_snapshot_dir(const struct replica *r);

#endif
