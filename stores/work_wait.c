#include "stores/work_wait.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "storage/stores/procedures.h"
#include "storage/stores/stores.h"
#include "stores/call_sql.h"

/* The pause after a call has found no work, although the companion had reported some. */
enum { PAUSE_MS = 100 };

/* A time that is further away than this stands for "never". */
constexpr uint64_t DUE_MS_MAX = UINT64_C(1) << 40;

bool work_wait_can_idle(const char *name, size_t n)
{
    const struct cursor text = cursor_of(name, n);

    return cursor_is(&text, "queue.take") || cursor_is(&text, "log.take") || cursor_is(&text, "task.claim");
}

bool work_wait_has_built_in_companion(const char *name, size_t n)
{
    char companion[PROCEDURES_NAME_MAX + sizeof ".ready"];
    struct stores_procedure found;

    snprintf(companion, sizeof companion, "%.*s.ready", (int)n, name);
    return stores_find(companion, strlen(companion), &found);
}

void work_wait_read_ready(struct work_wait *w, const uint8_t *result, size_t n, struct error *failed)
{
    struct result_sql item;
    struct cursor body;
    struct error ignored;

    w->ready_ms = UINT64_MAX;
    (void)call_sql_open(result, n, &item, &body, &ignored);
    if (item.item == RESULT_STATEMENT_ERROR) {
        statement_error(failed, item.text);
    } else if (item.item == RESULT_ROWS && result_next_row(&body)) {
        struct value v = value_get(&body);

        w->ready_ms = v.type == VALUE_INTEGER ? (uint64_t)v.integer : UINT64_MAX;
    }
}

static bool has_time_left(const struct work_wait *w)
{
    return env_now_us(waiting_env(w->all)) < w->until_us;
}

void work_wait_begin(struct work_wait *w)
{
    w->checks_companion = !w->has_companion && has_time_left(w);
    if (w->checks_companion) {
        w->step = WORK_ASK;
    } else {
        w->step = w->idle_hash != 0 && waiting_is_idle(w->all, w->idle_hash) ? WORK_CONFIRM : WORK_CALL;
    }
}

void work_wait_wake(struct work_wait *w)
{
    assert(w->step == WORK_SLEEP);
    if (has_time_left(w)) {
        w->step = WORK_ASK;
    } else {
        work_wait_begin(w);
    }
}

static enum work_step sleep_for(struct work_wait *w, uint64_t ms)
{
    w->due_us = ms <= DUE_MS_MAX ? env_now_us(waiting_env(w->all)) + ms * 1000 : 0;
    return WORK_SLEEP;
}

bool work_wait_is_empty(const struct error *failed, bool has_rows)
{
    const struct call_refusal *refusal = call_sql_refusal(failed);

    return failed->code == Q_OK ? !has_rows : refusal != NULL && refusal->code == Q_CONFLICT;
}

static enum work_step after_procedure(struct work_wait *w, const struct error *failed, bool has_rows)
{
    bool is_empty = work_wait_is_empty(failed, has_rows);

    if (w->step == WORK_DRY_RUN && !is_empty) {
        return WORK_CALL;
    }
    if (w->idle_hash != 0) {
        waiting_set_idle(w->all, w->idle_hash, is_empty);
    }
    if (!is_empty || !has_time_left(w)) {
        return WORK_RESPOND;
    }
    return w->was_promised ? sleep_for(w, PAUSE_MS) : WORK_ASK;
}

bool work_wait_lacks_companion(const struct work_wait *w, const struct error *failed)
{
    const struct call_refusal *refusal = call_sql_refusal(failed);

    return work_wait_asks(w) && refusal != NULL && refusal->code == Q_NOT_FOUND;
}

/* This node may not have applied the companion's creation yet, so only a linearizable read shows its lack. */
static enum work_step after_check(struct work_wait *w, const struct error *failed)
{
    if (work_wait_lacks_companion(w, failed)) {
        return w->step == WORK_ASK ? WORK_CONFIRM : WORK_RESPOND;
    }
    w->checks_companion = false;
    return WORK_CALL;
}

static enum work_step after_companion(struct work_wait *w, const struct error *failed)
{
    uint64_t wall_ms = env_wall_ms(waiting_env(w->all));

    if (w->checks_companion) {
        return after_check(w, failed);
    }
    if (w->step == WORK_CONFIRM) {
        return failed->code != Q_OK || w->ready_ms <= wall_ms ? WORK_CALL : WORK_DRY_RUN;
    }
    if (failed->code != Q_OK) {
        return WORK_RESPOND;
    }
    w->was_promised = w->ready_ms <= wall_ms;
    return w->was_promised ? WORK_CALL : sleep_for(w, w->ready_ms - wall_ms);
}

void work_wait_next(struct work_wait *w, const struct error *failed, bool has_rows)
{
    assert(w->step != WORK_SLEEP && w->step != WORK_RESPOND);
    w->step = work_wait_asks(w) ? after_companion(w, failed) : after_procedure(w, failed, has_rows);
}

void work_wait_resume(struct work_wait *w, unsigned calls)
{
    w->step = WORK_CALL;
    w->was_promised = calls > 1;
    work_wait_next(w, &(struct error){.code = Q_OK}, false);
    if (calls == 0 || w->step == WORK_RESPOND) {
        work_wait_begin(w);
    }
}
