/* concurrent: what is specific to a concurrent transaction. It reads and writes a private snapshot without
 * the write lock, and is validated at its COMMIT: optimistic concurrency control.
 *
 * 1. Its BEGIN does not wait for the write lock (txn_begin.h).
 * 2. Its statements take read locks, which make conflicts rare (read_locks.h).
 * 3. Its COMMIT may let transactions with lower row ids commit first (id_order.h).
 * 4. Its COMMIT waits in the validation queue (validation_queue.h). If it passes, it goes into the log
 *    (txn_commit.h); after a conflict it fails.
 * 5. Every node refuses the COMMIT if it does not directly follow the state on which it was validated. The
 *    leader then validates it again, while its request has time left.
 *
 * It is upgraded (exclusive.h) if a step needs the write lock, as a change of the schema does, or if its
 * validation is too slow.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_CONCURRENT_H
#define QUORATE_CLUSTER_TRANSACTIONS_CONCURRENT_H

#include "cluster/transactions/txn.h"

/* Call at the BEGIN of T. Starts the tracking of row ids (storage/row_ids/row_ids.h). */
void concurrent_begin(struct txn *t);
/* Call about every 50 ms. Stops that tracking when no concurrent transaction has been open for a while. */
void concurrent_poll(struct transactions *ts, uint64_t now);
/* Takes the read locks for the steps of T's request. Returns false if T must wait. */
bool concurrent_may_run(struct txn *t);
/* Call before the COMMIT or the upgrade of T. Returns true if T is now BLOCKED, because another transaction
 * should commit first. */
bool concurrent_wait_for_ids(struct txn *t);
/* Releases the read locks of T, and upgrades it now, or when it gets the write lock. */
void concurrent_upgrade(struct txn *t);

/* Handles the result of T's validation. Returns true if the caller must submit the COMMIT now. Otherwise T
 * has ended, or is being upgraded. */
bool concurrent_validated(struct txn *t, enum validation_result how);
/* The number of commands that should share a log entry with the COMMIT of T. */
uint32_t concurrent_group_size(const struct txn *t);
/* Reports RESPONSE to the validation queue. Returns true if the COMMIT of T is validated again; T may then
 * have ended already. */
bool concurrent_commit_ended(struct txn *t, const struct batcher_answer *response);
/* Returns false, and does nothing, unless the COMMIT of T released the write lock for a trial run, and was
 * then refused because others wrote meanwhile. Otherwise the COMMIT is validated again, or fails with a
 * conflict. T may have been upgraded before. */
bool concurrent_retry_after_trial(struct txn *t, const struct batcher_answer *response);

#endif
