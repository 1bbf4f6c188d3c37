#include "library/repeat.h"

#include <time.h>

#include "storage/command/unknown_outcome.h"

enum { PAUSE_MS = 20, ATTEMPT_MS_MIN = 100, RESTARTS_MAX = 3 };

uint64_t repeat_deadline_ms(uint64_t timeout_ms)
{
    /* Cap the timeout at 34 years, so that the deadline cannot overflow. */
    const uint64_t most = UINT64_C(1) << 40;

    return clock_ms() + (timeout_ms < most ? timeout_ms : most);
}

void repeat_begin(struct repeat *r, const struct quorate *node, const struct call_limits *limits)
{
    r->before = *call_limits();
    *call_limits() =
        (struct call_limits){.timeout_ms = limits->timeout_ms,
                             .cancel = limits->cancel,
                             .leader_term = limits->leader_term,
                             .invalid = limits->invalid,
                             .is_rest_of_default = limits->timeout_ms == 0 || limits->is_rest_of_default,
                             .in_callback = r->before.in_callback};
    r->restarts = 0;
    r->unknown_ms = 0;
    r->timeout_ms = call_timeout_ms(node);
    r->deadline_ms = repeat_deadline_ms(r->timeout_ms);
    if (call_limits()->timeout_ms > r->deadline_ms) {
        call_limits()->timeout_ms = r->deadline_ms - clock_ms();
    }
}

bool repeat_again(struct repeat *r, int rv, const struct error *e)
{
    uint64_t next_ms = clock_ms() + PAUSE_MS;
    int before;

    if (call_limits()->saw_long_write && rv != Q_BUSY && rv != Q_TIMEOUT && r->restarts < RESTARTS_MAX) {
        /* The leader has failed during a long-running write, which may have used up the timeout. Restart the
         * timeout, so that the call can be retried. */
        r->restarts++;
        r->deadline_ms = repeat_deadline_ms(r->timeout_ms);
    }
    r->unknown_ms = r->unknown_ms == 0 && rv == Q_UNKNOWN ? next_ms : r->unknown_ms;
    if (rv == 0 || !error_is_retryable_if_idempotent(e) || call_is_cancelled() ||
        (r->unknown_ms != 0 && next_ms - r->unknown_ms > UNKNOWN_OUTCOME_RETRY_MS) ||
        next_ms + ATTEMPT_MS_MIN > r->deadline_ms) {
        return false;
    }
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before);
    clock_pause(PAUSE_MS);
    pthread_setcancelstate(before, NULL);
    call_limits()->timeout_ms = r->deadline_ms - next_ms;
    return true;
}

void repeat_end(const struct repeat *r)
{
    *call_limits() = r->before;
}

static int attempt(struct quorate *node, const struct buf *command, enum read_level level,
                   struct call_result *ret_result, struct error *e)
{
    struct buf copy = {.max = SIZE_MAX, .failed = command->failed};

    buf_put_bytes(&copy, command->data, command->len);
    int rv = call_run(node, &copy, level, ret_result, e);

    buf_close(&copy);
    return rv;
}

int repeat_command(struct quorate *node, const struct call_limits *limits, struct buf *command,
                   enum read_level level, struct call_result *ret_result, struct error *e)
{
    struct repeat repeat;
    bool unknown = false;
    int rv;

    *ret_result = (struct call_result){.bytes = NULL};
    repeat_begin(&repeat, node, limits);
    do {
        rv = attempt(node, command, level, ret_result, e);
        unknown = unknown || rv == Q_UNKNOWN;
    } while (repeat_again(&repeat, rv, e));
    repeat_end(&repeat);
    buf_close(command);
    if (rv != 0 && unknown) {
        unknown_outcome_after(COMMIT_ATTEMPT_UNCERTAIN, "the outcome is unknown", e);
        return (int)e->code;
    }
    return rv;
}
