/* id_order: decides whether a concurrent transaction lets another one commit first, because that one has
 * reserved a lower row id (storage/row_ids/row_ids.h). This only avoids conflicts; validation enforces the
 * order of ids.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_ID_ORDER_H
#define QUORATE_CLUSTER_TRANSACTIONS_ID_ORDER_H

#include "cluster/transactions/read_locks.h"
#include "storage/transactions/open_transaction.h"

/* The transaction that wants to commit, and is not running. The caller sets all but IS_NEEDED. */
struct id_order_wait {
    struct open_transaction *open;
    const struct read_lock_owner *locks;
    uint64_t waited_ms, timeout_ms; /* of its request */
    bool is_needed; /* starts false; true once the order with another transaction was ORDER_NEEDED */
};

/* Another open concurrent transaction, which has not begun to commit. */
struct id_order_other {
    struct open_transaction *open;
    const struct read_lock_owner *locks;
    enum open_transaction_activity state;
    uint64_t age_ms, idle_ms; /* since its BEGIN; since its last request arrived */
};

/* True if the transaction of WAIT should let OTHER commit first. */
bool id_order_yields(struct id_order_wait *wait, const struct id_order_other *other);

#endif
