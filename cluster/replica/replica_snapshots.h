/* replica_snapshots: gives access to the snapshots and the database file of this node, to copy them.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REPLICA_REPLICA_SNAPSHOTS_H
#define QUORATE_CLUSTER_REPLICA_REPLICA_SNAPSHOTS_H

#include "cluster/replica/replica.h"
#include "cluster/snapshot/takes.h"

struct chunk_name;
struct file_loan;

/* Takes a snapshot of this node's database, or finds an existing one: see takes.h. TAKE is kept until DONE or
 * replica_forget_take(). Errors, without DONE: Q_CLOSED (this node is stopping), Q_CONFLICT (it has no
 * database that it can trust), Q_NOT_FOUND (the database is empty), Q_NO_LEADER (this node was removed),
 * Q_NO_SPACE (a snapshot did not fit on the disk a moment ago). */
int replica_take(struct replica *r, struct replica_take *take, struct error *e);
void replica_forget_take(struct replica_take *take);
/* Lends the database file of this node, for a copy that must not use space on its disk; see struct
 * file_loan in cluster/disk/snapshots.h. LOAN is kept until replica_return_file(). Errors, without READY:
 * those of replica_take() except Q_NO_SPACE, and Q_BUSY (a snapshot is being taken, or the file is already
 * lent). */
int replica_lend_file(struct replica *r, struct file_loan *loan, struct error *e);
void replica_return_file(struct replica *r, struct file_loan *loan);
/* Restarts the time for which a snapshot is kept. Returns false if the snapshot no longer exists. */
bool replica_touch_snapshot(struct replica *r, uint64_t index, uint64_t term);
/* Drops all snapshots. Returns false while their files are being deleted; then call it again. */
bool replica_drop_snapshots(struct replica *r);
/* Reports that CHUNK of a snapshot (NULL: its manifest) is damaged, missing or unreadable. The snapshot is
 * dropped, and the next snapshot does not trust the existing files. */
void replica_snapshot_damaged(struct replica *r, uint64_t index, uint64_t term,
                              const struct chunk_name *chunk, const struct error *why);
/* Returns the directory with the manifests and chunks. */
const char *replica_snapshot_dir(const struct replica *r);

#endif
