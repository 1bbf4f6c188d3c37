/* txn_invariants: checks what txn.h says about each state, and that the transactions agree with the counts of
 * the write lock, the validation queue and the checkpoints. Tests run it after each event.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_TXN_INVARIANTS_H
#define QUORATE_CLUSTER_TRANSACTIONS_TXN_INVARIANTS_H

#include "cluster/transactions/txn_table.h"

/* Call between two events. Returns a broken invariant as a static text, or NULL if all hold. */
const char *txn_invariants_check(const struct transactions *ts);

#endif
