/* txn_commit: commits a transaction that has written: submits its COMMIT to the log, and responds.
 *
 *     txn_commit() ──> validation, if concurrent ──> encoding ──> trials_push() ──> log ──> on_committed()
 *
 * The COMMIT is one command with the transaction's writes, its base and its response. It enters the log like
 * a single write (cluster/requests/trials.h), or in parts if it is large (large_commit.h). It is submitted in
 * the term of its transaction or never, and no timeout withdraws it afterwards. If this node stops leading
 * before the COMMIT is applied, the request fails as a whole, and its retry finds the outcome by the
 * idempotency key (transactions.h).
 *
 * Threads: loop only; a thread encodes a large COMMIT. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_TXN_COMMIT_H
#define QUORATE_CLUSTER_TRANSACTIONS_TXN_COMMIT_H

#include "cluster/transactions/txn.h"

/* Starts the COMMIT of T, whose last run has ended with OPEN_COMMITS. T may end inside this call. */
void txn_commit(struct txn *t);
/* The STOP of a transaction's listing (listing.h). The transaction may be in any open state. */
void txn_commit_abort_for_operator(struct listing *listing, enum stream_failure failure);

#endif
