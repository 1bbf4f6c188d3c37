/* key_clock: ages idempotency keys while no writes with keys arrive. A long gap between two entries does not
 * count for the age of a key, because a wrong clock also causes such a gap. So a leader whose database has
 * keys writes a tick (storage/execute/idempotency.h) at intervals of its monotonic clock.
 *
 * A leader also writes an entry when its time is far before that of the log. That moves the due times of the
 * stores back (storage/stores/due_times.h), although all clients only wait.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REQUESTS_KEY_CLOCK_H
#define QUORATE_CLUSTER_REQUESTS_KEY_CLOCK_H

#include "cluster/requests/request.h"

/* A key expires after 63 ticks, which take less than a day. */
enum { KEY_CLOCK_INTERVAL_MS = 20 * 60 * 1000 };

/* The owner provides the memory. It starts zeroed, and needs no close. */
struct key_clock {
    struct context *context;
    uint64_t due_ms;
    uint64_t fall_retry_ms;
    bool busy;
    struct replica_request request;
    uint8_t command[128];
};

/* Call about every 50 ms. */
void key_clock_tick(struct key_clock *k, struct context *context);

#endif
