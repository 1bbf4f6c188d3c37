/* transactions: the leader's open transactions. This module is the entry of the folder: it gives each request
 * to its transaction, and resumes the transactions that wait.
 *
 * Terms:
 *     open transaction   a transaction that spans several statements of a stream, from BEGIN to its end
 *     write lock         the leader's lock on the clients' tables (cluster/requests/write_lock.h)
 *     validation         replaying a transaction's statements on a newer state, and comparing their results
 *     conflict           a result has changed in a validation, so the transaction fails
 *     upgrade            a concurrent or deferred transaction takes the write lock, and becomes exclusive
 *     base               the state of the database that a COMMIT must directly follow
 *     pending COMMIT     a COMMIT that is on its way through the log, and is not applied yet
 *     trial run          executing a slow COMMIT on a private connection before it enters the log, to see
 *                        whether it keeps its limits (cluster/requests/trials.h)
 *     loan               lets a thread of the program run the statements of its transaction (txn_loan.h)
 *     migration          an exclusive transaction that changes the schema or passes over a large table
 *
 * All transactions go through txn_begin.h, txn_run.h and txn_end.h, and those that have written also through
 * txn_commit.h. txn.h has their states, and txn_timeouts.h their time limits. The rest depends on the kind:
 *     read-only          reads one snapshot and takes no lock, so it has no module of its own
 *     exclusive.h        holds the write lock from its BEGIN
 *     deferred.h         takes the write lock at its first write, or earlier if it is likely to write
 *     concurrent.h       writes without the write lock, and is validated at its COMMIT
 *
 * A transaction exists in one term of one leader, and its COMMIT goes into that leader's log or into none. So
 * a leader that has neither the transaction nor the idempotency key of its COMMIT (attempt.h) reports that
 * the transaction was rolled back. That is true unless the key has expired (storage/execute/idempotency.h).
 *
 * Threads: loop only; txn_run.h says where statements run. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_TRANSACTIONS_H
#define QUORATE_CLUSTER_TRANSACTIONS_TRANSACTIONS_H

#include "cluster/transactions/loan.h"
#include "cluster/transactions/transaction_part.h"
#include "cluster/transactions/txn_table.h"

/* The CONTEXT of TS is set, and the other fields are zeroed. */
void transactions_init(struct transactions *ts);
/* Waiting requests get no callback. TS must be idle, unless the simulator has crashed the node. */
void transactions_close(struct transactions *ts);

/* Runs the next steps of PART, which is kept until its DONE. Its stream must be OPEN, or its next step must
 * be a BEGIN or a SAVEPOINT. An SQL error or a failed transaction is an outcome of a step. Errors in DONE:
 * Q_NOT_LEADER; Q_UNKNOWN the COMMIT may be in the log; Q_BUSY an earlier attempt is committing; Q_CONFLICT
 * another request had this number; Q_TIMEOUT; and those of a linearizable read. */
void transactions_run(struct transactions *ts, struct transaction_part *part);
/* True if this node has a transaction of the stream ID that is neither aborted nor ended. */
bool transactions_has(const struct transactions *ts, const uint8_t id[STREAM_ID_BYTES], uint64_t account);
/* Call when the client of PART has disconnected. If the BEGIN of PART still waits, PART ends now, with
 * Q_TIMEOUT. A migration, a trial run or a deferred wait for the write lock is stopped after some seconds,
 * unless transactions_resume() reports a retry. */
void transactions_abandon(struct transaction_part *part);
void transactions_resume(struct transaction_part *part);
/* Fails the transaction of BODY's stream, because its client no longer knows the transaction's state. */
void transactions_fail_stream(struct transactions *ts, const struct stream_request_body *body);
/* Lends the transaction of STREAM, which has no account, and has just got a response (txn_loan.h). Returns
 * the borrower's reference, or NULL. */
struct loan *transactions_lend(struct transactions *ts, const struct stream *stream);
/* Call when the node may have stopped leading. No borrower then begins another statement. */
void transactions_review_loans(struct transactions *ts);

/* Resumes the blocked transactions that can continue. Call it after entries were applied, and when a
 * checkpoint admits new snapshots again (cluster/disk/drain.h). */
void transactions_wake(struct context *c);
/* Call about every 50 ms. Enforces the time limits, and ends the transactions of an earlier term. */
void transactions_poll(struct transactions *ts);
/* True if there is no transaction, and no work on a thread. */
bool transactions_idle(const struct transactions *ts);

#endif
