/* txn_timeouts: ends a transaction, or its request, when a time limit or the leader's term is over.
 *
 *     the request's timeout   limits the waits to begin, for the write lock, for validation, for a majority
 *                             and for a predecessor
 *     transaction-timeout     limits how long the transaction is open
 *     transaction-turn        limits how long it holds the write lock while another write waits
 *
 * The last two are options. Unless the operator has set them, they do not count the time for which the
 * statements of a migration run (txn_exempt_ms()). This module never ends a submitted COMMIT, except during a
 * trial run whose client has disconnected.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_TXN_TIMEOUTS_H
#define QUORATE_CLUSTER_TRANSACTIONS_TXN_TIMEOUTS_H

#include "cluster/transactions/txn.h"

/* Call about every 50 ms. Returns true if T may have been freed, and other transactions with it. */
bool txn_timeouts_enforce(struct txn *t);

#endif
