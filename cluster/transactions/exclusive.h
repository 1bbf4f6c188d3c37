/* exclusive: what is specific to an exclusive transaction. It holds the write lock, so its COMMIT needs
 * no validation. If a trigger of a store changes a client's table meanwhile, the base refuses that COMMIT.
 *
 * 1. Its BEGIN waits for the write lock (txn_begin.h). A concurrent or deferred transaction that is upgraded
 *    continues at step 2.
 * 2. Its statements take no further lock (txn_run.h).
 * 3. Once its COMMIT is queued for the log (txn_commit.h), it offers the lock to the next transaction, its
 *    *successor*. The successor sees the writes of that COMMIT before they are committed, so each response
 *    that may depend on them waits (chain.h).
 *
 * It is aborted if it holds the lock for too long while another write waits (txn_timeouts.h).
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_EXCLUSIVE_H
#define QUORATE_CLUSTER_TRANSACTIONS_EXCLUSIVE_H

#include "cluster/transactions/txn.h"

enum { EXCLUSIVE_RENEWAL_ROWS = 1000 };

/* Upgrades T, which is BLOCKED and has just got the write lock, and resumes its request. */
void exclusive_upgrade(struct txn *t);
/* Call after each run of T. ROWS is the number of rows that T has changed in total. Its timeout restarts
 * after each EXCLUSIVE_RENEWAL_ROWS rows. */
void exclusive_renew_timeout(struct txn *t, uint64_t rows);
/* True if T is exclusive, and must give up the write lock because another write waits. */
bool exclusive_is_overdue(const struct txn *t);
/* True if T is exclusive, and other clients want the write lock now, or probably will before T ends. */
bool exclusive_is_contended(const struct txn *t);

/* The number of commands that should share a log entry with the COMMIT of T; 0 if it should not wait. */
uint32_t exclusive_group_size(const struct txn *t);
/* Call when the COMMIT of T is queued for the log. The next transaction may begin inside this call. */
void exclusive_offer_lock(struct txn *t);
/* The PASSES_ON of a transaction's ticket (cluster/requests/write_lock.h). */
bool exclusive_passes_lock_on(struct write_lock_ticket *ticket, struct write_lock_ticket *next_ticket);

/* The next two are for the successor. They accept a transaction of any kind: a deferred one can be a
 * successor, too. */

/* True if T's next statement or its response must wait until the COMMITs of its predecessors have ended. */
bool exclusive_waits_for_predecessor(const struct txn *t);
/* Call when T no longer waits for them. If one has failed, this discards the outcomes of T's request, and
 * fails its stream. */
void exclusive_after_predecessors(struct txn *t);

#endif
