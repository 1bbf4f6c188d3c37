/* vacuum_part: attaches the vacuum to a replica, and is its interface for other folders. Threads: loop
 * only. */
#ifndef QUORATE_CLUSTER_VACUUM_VACUUM_PART_H
#define QUORATE_CLUSTER_VACUUM_VACUUM_PART_H

#include "cluster/replica/replica.h"
#include "cluster/vacuum/vacuum.h"

/* As replica_attach(). It deletes the file of an interrupted vacuum. Errors: Q_NOMEM. */
int vacuum_attach(struct replica *r, struct error *e);

/* Makes one member after the other rewrite its database file without unused pages, or joins the run that this
 * node directs already; see vacuum.h. WAIT is kept until DONE or replica_forget_vacuum(), after which the run
 * continues. Errors, without DONE: Q_CLOSED; Q_NO_LEADER (this node was removed from the cluster). */
int replica_vacuum(struct replica *r, struct vacuum_wait *wait, struct error *e);
void replica_forget_vacuum(struct vacuum_wait *wait);
/* The result is borrowed, and changes with the run. */
const struct vacuum_view *replica_vacuum_view(const struct replica *r);

/* Rewrites the database file of this node alone, once for each RUN (not 0). Call it again until it returns 0.
 * Errors: Q_BUSY (this rewrite or another one is running), or the cause of its failure. */
int replica_rewrite(struct replica *r, uint64_t run, struct error *e);

#endif
