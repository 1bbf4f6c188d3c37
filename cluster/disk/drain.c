#include "cluster/disk/drain.h"

#include <assert.h>

enum { REST_MS = 1000 }; /* no drain starts for this long after a transaction has outlasted one */

static void start_work(struct drain *d)
{
    assert(d->waiting != NULL);
    assert(d->running == NULL);
    d->running = d->waiting;
    d->waiting = NULL;
    env_timer_start(d->context->env, d->timer, d->since_us + DRAIN_HOLD_MS * UINT64_C(1000));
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
    if (d->timer != NULL) {
        env_timer_free(d->context->env, d->timer);
    }
}

void drain_run(struct drain *d, struct env_work *work)
{
    uint64_t now = env_now_us(d->context->env);

    if (d->open == 0 || d->waiting != NULL || d->running != NULL || now < d->not_before_us ||
        context_is_stopping(d->context)) {
        env_run(d->context->env, work);
        return;
    }
    d->waiting = work;
    d->since_us = now;
    env_timer_start(d->context->env, d->timer, now + DRAIN_WAIT_MS * UINT64_C(1000));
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

bool drain_enter(struct drain *d)
{
    bool may = d->waiting == NULL && d->running == NULL;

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
