/* txn_loan: the loop's side of a transaction that is lent to a thread of the program (loan.h).
 *
 * An exclusive or read-only transaction can be lent between two requests, once its statements wait for
 * nothing: the leader is confirmed, the entries before its BEGIN are applied, and it has no predecessor. A
 * deferred or concurrent one takes locks before each statement, so it is lent only after its upgrade.
 *
 * The loop enforces all limits of a LENT transaction when it polls. It recalls the loan for the next request
 * that reaches it, such as the COMMIT, and to abort the transaction.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_TXN_LOAN_H
#define QUORATE_CLUSTER_TRANSACTIONS_TXN_LOAN_H

#include "cluster/transactions/txn.h"

/* Makes T, which is IDLE, LENT. Returns the borrower's reference, or NULL if T cannot be lent now. */
struct loan *txn_loan_grant(struct txn *t);
/* Updates T, which is LENT, with the runs since the last call. Returns false if a run has timed out or was
 * cancelled, so that T must be aborted. */
bool txn_loan_poll(struct txn *t);
/* Closes the loan of T, which is LENT, and makes T IDLE. Returns false if T stays LENT because it runs. */
bool txn_loan_recall(struct txn *t);
/* Call when T, which was recalled, has got its next request. Returns true if the borrower has begun that
 * request; T's END then says where it has stopped. */
bool txn_loan_take_over(struct txn *t);

#endif
