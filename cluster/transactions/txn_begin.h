/* txn_begin: creates a transaction, chooses its kind, and begins it when it may.
 *
 *     exclusive               waits for the write lock
 *     concurrent, deferred    wait while the maximum number of them is open
 *     read-only               fails at once if TRANSACTIONS_READ_ONLY_MAX are open
 *
 * All but the first also wait for memory. Each kind waits during a handover, and one that may write waits
 * briefly at a new leader (txn_is_held_back()). A BEGIN that waits too long fails with Q_BUSY
 * (txn_timeouts.h).
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_TXN_BEGIN_H
#define QUORATE_CLUSTER_TRANSACTIONS_TXN_BEGIN_H

#include "cluster/transactions/txn.h"

/* Creates the transaction that the next step of PART begins, and runs PART in it, now or after a wait.
 * IS_CONFIRMED is true if a majority has confirmed the leader since the request arrived. */
void txn_begin(struct transaction_part *part, bool is_confirmed);
/* Begins T, which is WAITING and not in the queue of the write lock, or lets it wait further. */
void txn_begin_retry(struct txn *t);
/* True if the memory budget (base/memory_budget.h) lets T, which is WAITING, begin. */
bool txn_begin_has_memory(const struct txn *t);
/* Responds that the BEGIN of PART, which has no transaction, has failed with WHY. */
void txn_begin_refuse(struct transaction_part *part, const struct error *why);
/* The kind of the transaction that PART begins, provided that it may write. */
enum txn_kind txn_begin_kind(const struct transaction_part *part);

#endif
