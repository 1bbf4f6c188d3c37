/* drain: lets a checkpoint find a moment without snapshots of concurrent transactions. These overlap without
 * a gap, and one that has only read cannot give its snapshot up. So new ones wait with their first statement,
 * and the checkpoint begins when the others have ended, or after DRAIN_WAIT_MS. They go on when it is done,
 * at the latest after DRAIN_HOLD_MS.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_DISK_DRAIN_H
#define QUORATE_CLUSTER_DISK_DRAIN_H

#include "cluster/context/context.h"

enum { DRAIN_WAIT_MS = 100, DRAIN_HOLD_MS = 250 };

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct drain {
    struct context *context;
    void (*ended)(struct context *); /* new transactions may go on */

    /* Private. */
    struct env_timer *timer;
    struct env_work *waiting, *running; /* at most one of them */
    unsigned open;                      /* transactions that may have a snapshot */
    uint64_t since_us, not_before_us;
};

int drain_open(struct drain *d, struct error *e); /* Q_NOMEM */
void drain_close(struct drain *d);                /* also one that was never opened */

/* As env_run(), of WORK that makes a checkpoint. Its DONE calls drain_done(). */
void drain_run(struct drain *d, struct env_work *work);
/* Also of work that did not go through drain_run(). */
void drain_done(struct drain *d, const struct env_work *work);

/* Before the first statement of a transaction. False: it must wait. */
bool drain_enter(struct drain *d);
/* It needs its snapshot no longer. */
void drain_leave(struct drain *d);

#endif
