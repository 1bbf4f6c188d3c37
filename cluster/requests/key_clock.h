/* key_clock: lets idempotency keys grow old while no writes with keys come. A long gap between two entries
 * does not count for their age, because a wrong clock makes such a gap, too. So a leader whose database has
 * keys writes a tick (storage/execute/idempotency.h) at intervals of its monotonic clock.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REQUESTS_KEY_CLOCK_H
#define QUORATE_CLUSTER_REQUESTS_KEY_CLOCK_H

#include "cluster/requests/request.h"

/* 63 ticks end a key, within a day. */
enum { KEY_CLOCK_INTERVAL_MS = 20 * 60 * 1000 };

/* Memory of the owner; it begins as zeros, and needs no close. */
struct key_clock {
    struct context *context;
    uint64_t due_ms;
    bool busy;
    struct replica_request request;
    uint8_t command[128];
};

/* About every 50 ms. */
void key_clock_tick(struct key_clock *k, struct context *context);

#endif
