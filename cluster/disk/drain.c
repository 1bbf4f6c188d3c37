#include "cluster/disk/drain.h"

#include <assert.h>

enum { REST_MS = 1000 };         /* no drain starts for this long after a transaction has outlasted one */
enum { FORCED_REST_FACTOR = 3 }; /* after a forced drain, no other is forced for this multiple of its time */

static void start_work(struct drain *d)
{
    assert(d->waiting != NULL);
    assert(d->running == NULL);
    if (d->wait_us == DRAIN_FORCED_MS * UINT64_C(1000)) {
        uint64_t now = env_now_us(d->context->env);

        d->not_forced_before_us = now + FORCED_REST_FACTOR * (now - d->since_us);
    }
    d->running = d->waiting;
    d->waiting = NULL;
    env_timer_start(d->context->env, d->timer, d->since_us + d->wait_us + DRAIN_HOLD_MS * UINT64_C(1000));
    env_run(d->context->env, d->running);
}

static void on_timer(void *owner)
{
    struct drain *d = owner;

    if (d->waiting != NULL) {
        d->not_before_us = env_now_us(d->context->env) + REST_MS * UINT64_C(1000);
        start_work(d);
    } else if (d->running != NULL) {
        drain_done(d, d->running);
    }
}

int drain_open(struct drain *d, struct error *e)
{
    d->timer = env_timer_new(d->context->env, on_timer, d);
    return d->timer != NULL ? 0 : error_set(e, Q_NOMEM, "out of memory for a timer");
}

void drain_close(struct drain *d)
{
    env_timer_free(d->context->env, d->timer);
}

void drain_run(struct drain *d, struct env_work *work, bool is_forced)
{
    uint64_t now = env_now_us(d->context->env);

    is_forced = is_forced && now >= d->not_forced_before_us;
    if (d->open == 0 || d->waiting != NULL || d->running != NULL || (now < d->not_before_us && !is_forced) ||
        context_is_stopping(d->context)) {
        env_run(d->context->env, work);
        return;
    }
    d->waiting = work;
    d->since_us = now;
    d->wait_us = (is_forced ? DRAIN_FORCED_MS : DRAIN_WAIT_MS) * UINT64_C(1000);
    env_timer_start(d->context->env, d->timer, now + d->wait_us);
}

void drain_done(struct drain *d, const struct env_work *work)
{
    if (d->running == work) {
        d->running = NULL;
        env_timer_stop(d->context->env, d->timer);
        if (d->ended != NULL) {
            d->ended(d->context);
        }
    }
}

bool drain_enter(struct drain *d, bool has_lock)
{
    bool may = (d->waiting == NULL || has_lock) && d->running == NULL;

    d->open += may;
    return may;
}

void drain_leave(struct drain *d)
{
    assert(d->open > 0);
    if (--d->open == 0 && d->waiting != NULL) {
        start_work(d);
    }
}

const char *drain_check_state(const struct drain *d, unsigned entered)
{
    if (d->open != entered) {
        return "drain: the count is that of the transactions that have entered";
    }
    return d->waiting != NULL && (d->open == 0 || d->running != NULL)
               ? "drain: a checkpoint waits only for transactions, and while no other one runs"
               : NULL;
}
