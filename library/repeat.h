/* repeat: retries a blocking call while the cluster cannot answer it, as during an election. The call must be
 * idempotent. Between repeat_begin() and repeat_end(), the calling thread's call_limits() are replaced.
 *
 * Threads: any but the loop. */
#ifndef QUORATE_LIBRARY_REPEAT_H
#define QUORATE_LIBRARY_REPEAT_H

#include "library/call.h"

struct repeat {
    struct call_limits before;
    uint64_t timeout_ms, deadline_ms;
    uint64_t unknown_ms; /* when an attempt first had an unknown outcome; 0 if none had */
    /* RESTARTS counts how often the timeout began anew because an attempt failed during a long-running
     * write. */
    unsigned restarts;
};

/* Begins a retry loop. All attempts share the timeout of LIMITS. The idempotency key of LIMITS is not
 * used. */
void repeat_begin(struct repeat *r, const struct quorate *node, const struct call_limits *limits);
/* Pauses and returns true if another attempt may succeed and the timeout allows it. RV and E are the code and
 * the error of the last attempt. */
bool repeat_again(struct repeat *r, int rv, const struct error *e);
void repeat_end(const struct repeat *r);

/* Runs call_run() with retries, and closes COMMAND. Returns Q_UNKNOWN if no attempt succeeded and the outcome
 * of at least one is unknown. */
[[nodiscard]] int repeat_command(struct quorate *node, const struct call_limits *limits, struct buf *command,
                                 enum read_level level, struct call_result *ret_result, struct error *e);
/* Returns the time TIMEOUT_MS from now, as a value of clock_ms(). */
uint64_t repeat_deadline_ms(uint64_t timeout_ms);

#endif
