/* drain: gives a checkpoint a moment in which no concurrent or deferred transaction has a read snapshot. Such
 * transactions overlap without a gap, and a transaction that has only read cannot release its snapshot. So
 * new transactions wait before their first statement, and the checkpoint begins when the open ones have
 * ended, or after DRAIN_WAIT_MS. A checkpoint that would take their snapshots away waits up to
 * DRAIN_FORCED_MS. The new ones continue when the checkpoint is done, at the latest DRAIN_HOLD_MS after that
 * limit.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_DISK_DRAIN_H
#define QUORATE_CLUSTER_DISK_DRAIN_H

#include "cluster/context/context.h"

enum { DRAIN_WAIT_MS = 100, DRAIN_FORCED_MS = 1000, DRAIN_HOLD_MS = 150 };

/* The owner provides the memory and sets the first part; the rest starts zeroed. */
struct drain {
    struct context *context;
    void (*ended)(struct context *); /* called when new transactions may continue; may be NULL */

    /* Private. */
    struct env_timer *timer;
    struct env_work *waiting, *running; /* at most one of the two is set */
    unsigned open;                      /* transactions that may have a snapshot */
    uint64_t since_us, wait_us;         /* of the current drain */
    uint64_t not_before_us, not_forced_before_us;
};

[[nodiscard]] int drain_open(struct drain *d, struct error *e); /* Q_NOMEM */
void drain_close(struct drain *d);                              /* also safe if D was never opened */

/* Like env_run(), for WORK that runs a checkpoint. Its DONE must call drain_done(). IS_FORCED is true if it
 * takes snapshots away. */
void drain_run(struct drain *d, struct env_work *work, bool is_forced);
/* Also accepts work that did not go through drain_run(). */
void drain_done(struct drain *d, const struct env_work *work);

/* Call before the first statement of a transaction. Returns false if the transaction must wait. One that
 * HAS_LOCK waits only for the checkpoint itself: the open ones may be waiting for it. */
bool drain_enter(struct drain *d, bool has_lock);
/* Call when a transaction that has entered no longer needs its snapshot. */
void drain_leave(struct drain *d);

/* As replica_check_state(). ENTERED is the number of transactions that have entered and not left. */
const char *drain_check_state(const struct drain *d, unsigned entered);

#endif
