/* repeat: retries a blocking call while the cluster cannot answer it, as during an election. The call must be
 * idempotent. Between repeat_begin() and repeat_end(), the calling thread's call_limits() are replaced.
 *
 * Threads: any but the loop. */
#ifndef QUORATE_LIBRARY_REPEAT_H
#define QUORATE_LIBRARY_REPEAT_H

#include "library/call.h"

struct repeat {
    struct call_limits before;
    uint64_t deadline_ms;
};

/* All attempts together get the time of LIMITS. Their key is not used. */
void repeat_begin(struct repeat *r, const struct quorate *node, const struct call_limits *limits);
/* RV and E are those of the last attempt. True, after a pause: another one may succeed, and has time. */
bool repeat_again(struct repeat *r, int rv, const struct error *e);
void repeat_end(const struct repeat *r);

/* call_run() with all of that. COMMAND is closed. Errors: Q_UNKNOWN if any attempt had it. */
int repeat_command(struct quorate *node, const struct call_limits *limits, struct buf *command,
                   enum read_level level, struct call_result *ret_result, struct error *e);
/* TIMEOUT_MS from now, by call_now_ms(). */
uint64_t repeat_deadline_ms(uint64_t timeout_ms);

#endif
