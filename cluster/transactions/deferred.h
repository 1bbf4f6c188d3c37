/* deferred: what is specific to a deferred transaction. It reads from a snapshot, and needs the write lock
 * only at its first write.
 *
 * 1. Its BEGIN does not wait for the write lock (txn_begin.h).
 * 2. Before the reads of each request, early_lock.h decides whether it takes the write lock already, takes
 *    read locks, or just reads. A read never fails for lack of a lock: it runs without one shortly before its
 *    request would time out.
 * 3. At its first write it waits for the write lock, and is upgraded: see exclusive.h from there on. That
 *    write fails with a conflict if an earlier read has a different result on the newest snapshot
 *    (storage/transactions/open_transaction.h).
 *
 * If it never writes, it ends without a log entry. The predictor learns from its first write here, and from
 * its end in txn_end.c.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_DEFERRED_H
#define QUORATE_CLUSTER_TRANSACTIONS_DEFERRED_H

#include "cluster/transactions/txn.h"

/* EARLY is zeroed, and given to T. T has its owner, its account and its OPEN. */
void deferred_init(struct txn *t, struct early_lock *early);
/* Takes the locks for the reads of T's request. Returns false if T must wait. */
bool deferred_may_run(struct txn *t);
/* Call when T's next step is its first write. Upgrades T now, or when it gets the write lock. */
void deferred_upgrade(struct txn *t);
/* Call when T gets the write lock after a wait. Resumes its request. */
void deferred_on_lock(struct txn *t);
/* Fails the first write of T, which has waited MS for the write lock. Returns true if T stays open: the
 * caller then calls txn_run_finish(). Otherwise T has ended. */
bool deferred_refuse_write(struct txn *t, uint64_t ms);
/* Call about every 50 ms. Releases an early lock, or ends a read's wait, if that has lasted too long. */
void deferred_poll(struct txn *t);
/* Describes the transaction that holds the write lock, for early_lock.h. */
struct early_lock_holder deferred_lock_holder(const struct transactions *ts);

#endif
