/* txn_run: runs the requests of an open transaction of any kind.
 *
 * A *run* executes steps on a thread until the request ends, or until a step needs something from the loop
 * (enum open_transaction_end). Before a run, the transaction waits until the entries that were committed at
 * its BEGIN are applied, and for the locks that its kind needs. After a run, txn_run_finish() decides what
 * follows: the response, a wait, another run, an upgrade, or the COMMIT.
 *
 * A deposed leader must not return stale rows, so a majority confirms the leader once for each transaction
 * (leader_check.h). That happens before the first response with the result of a statement. A transaction
 * that began as concurrent needs it only if it ends without a log entry.
 *
 * Each function that returns nothing may respond to the request and end T.
 *
 * Threads: loop only. Runs use ENV_TRANSACTION. Those of a read-only or deferred transaction use ENV_READER,
 * as do those of a concurrent one that is slow or would wait for an exclusive one. A slow read that holds the
 * write lock borrows ENV_SIDE_TRIAL, so that no writer waits for a busy pool. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_TXN_RUN_H
#define QUORATE_CLUSTER_TRANSACTIONS_TXN_RUN_H

#include "cluster/transactions/txn.h"

/* Starts PART as the next request of T, which is IDLE or has just begun. PART is kept until its DONE. */
void txn_run_request(struct txn *t, struct transaction_part *part);
/* Starts the next run of T's request, or leaves T BLOCKED if it must wait. */
void txn_run_resume(struct txn *t);
/* Continues T, which is BLOCKED or WITHHOLDING, if its wait is over. */
void txn_run_wake(struct txn *t);
/* Acts on the end of T's last run. T is RUNNING or WITHHOLDING, and no thread uses it. */
void txn_run_finish(struct txn *t);

#endif
