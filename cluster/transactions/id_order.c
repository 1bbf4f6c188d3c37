#include "cluster/transactions/id_order.h"

enum {
    IDLE_MS = 1000,  /* no COMMIT waits for a transaction that has been idle for this long */
    ALL_MS = 5000,   /* the longest wait if the COMMIT would certainly cause a conflict */
    UNSURE_MS = 100, /* the longest wait otherwise, and only for a transaction younger than IDLE_MS */
};

bool id_order_yields(struct id_order_wait *wait, const struct id_order_other *other)
{
    uint64_t idle_ms = other->state == OPEN_WAITS_TO_COMMIT ? 0 : other->idle_ms;

    if (idle_ms >= IDLE_MS) {
        return false;
    }
    enum open_transaction_order order = open_transaction_order(wait->open, other->open, other->state);
    if (order == ORDER_FREE || read_locks_waits_for(other->locks, wait->locks)) {
        return false;
    }
    wait->is_needed = wait->is_needed || order == ORDER_NEEDED;
    if (order == ORDER_NEEDED || (wait->is_needed && other->state == OPEN_RUNS)) {
        return wait->waited_ms < ALL_MS && wait->waited_ms < wait->timeout_ms / 2;
    }
    return wait->waited_ms < UNSURE_MS && idle_ms < UNSURE_MS && other->age_ms < IDLE_MS;
}
