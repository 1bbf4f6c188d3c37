/* txn_end: ends a transaction of any kind, and releases what it holds.
 *
 * Each function here may free T, so the caller must not use T afterwards. A function that responds to a
 * request also resumes other transactions, which may end, too.
 *
 * Threads: loop only; a thread releases the snapshot. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_TXN_END_H
#define QUORATE_CLUSTER_TRANSACTIONS_TXN_END_H

#include "cluster/transactions/txn.h"

/* Ends T, which is open, and counts it as HOW. If T has a request, the caller then responds to it with
 * transaction_part_finish(). */
void txn_end(struct txn *t, enum txn_counter how);
/* Like txn_end(), and records FAILURE for the client's next request. */
void txn_end_failed(struct txn *t, enum stream_failure failure);
/* Ends T, which is BLOCKED or COMMITTING, and responds with FAILURE; the stream stays in a failed
 * transaction. If T's term is over, the response is Q_NOT_LEADER, so that the request goes to the next
 * leader. */
void txn_fail_request(struct txn *t, enum stream_failure failure);
/* Ends T, whose COMMIT has stored nothing, and responds with FAILURE; the stream leaves its transaction. */
void txn_fail_commit(struct txn *t, enum stream_failure failure);
/* Fails T from outside of its request. If T is RUNNING or WITHHOLDING, it releases the write lock now, and
 * ends with its request. If it is WAITING, its request gets Q_NOT_LEADER. If it is COMMITTING, nothing
 * happens. */
void txn_abort(struct txn *t, enum stream_failure failure);
/* Frees T, which is WAITING. Returns its request, to which the caller responds. */
struct transaction_part *txn_cancel_begin(struct txn *t);
/* Frees T without releasing its locks, and without a response. */
void txn_free(struct txn *t);
/* Recalls the loan of T, which is LENT. Returns true if T has ended, because it was aborted while it ran. */
bool txn_take_back(struct txn *t);

#endif
