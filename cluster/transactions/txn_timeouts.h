/* txn_timeouts: ends a transaction, or its request, when a time limit or the leader's term is over.
 *
 *     the request's timeout    limits each wait: to begin, for the write lock, for validation, for a
 * majority, and for a predecessor transaction-timeout      limits how long the transaction is open
 *     transaction-turn         limits how long an exclusive transaction holds the write lock, if a write
 * waits
 *
 * The last two are options. Unless the operator has set them, they do not count the time for which the
 * statements of a migration run (txn_exempt_ms()). No limit applies to a COMMIT that is submitted, except
 * that its trial run stops if its client has disconnected.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_TXN_TIMEOUTS_H
#define QUORATE_CLUSTER_TRANSACTIONS_TXN_TIMEOUTS_H

#include "cluster/transactions/txn.h"

/* Call about every 50 ms. Returns true if T may have been freed, and other transactions with it. */
bool txn_timeouts_enforce(struct txn *t);

#endif
