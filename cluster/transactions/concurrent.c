#include "cluster/transactions/concurrent.h"

#include <assert.h>

#include "cluster/transactions/exclusive.h"
#include "cluster/transactions/txn_end.h"
#include "storage/row_ids/row_ids.h"

enum {
    /* Row ids are tracked for this long after the last concurrent transaction. */
    WATCH_IDS_MS = 10000,
    TRIAL_RUNS_MAX = 3, /* see concurrent_retry_after_trial(); after this many retries it is a conflict */
    ACTIVE_MS = 10,     /* for this long after a request, a transaction is expected to commit soon */
};

/* ---- statements ---- */

void concurrent_begin(struct txn *t)
{
    struct transactions *ts = t->owner;

    ts->concurrent_ms = t->since_ms;
    row_ids_watch(store_shared(ts->context->store)->row_ids, true);
}

void concurrent_poll(struct transactions *ts, uint64_t now)
{
    ts->concurrent_ms = ts->open[TXN_CONCURRENT] > 0 ? now : ts->concurrent_ms;
    if (now - ts->concurrent_ms > WATCH_IDS_MS) {
        row_ids_watch(store_shared(ts->context->store)->row_ids, false);
    }
}

bool concurrent_may_run(struct txn *t)
{
    struct transactions *ts = t->owner;
    uint64_t min_index = 0;

    bool may = txn_delay_checkpoints(t) &&
               read_locks_take(&ts->locks, &t->locks, t->part->attempt.run.left, txn_now_ms(t), &min_index);
    open_transaction_need(t->open, min_index);
    return may;
}

void concurrent_upgrade(struct txn *t)
{
    struct transactions *ts = t->owner;

    txn_set_state(t, TXN_BLOCKED);
    t->wait_began_ms = txn_now_ms(t);
    ts->wakes_again = read_locks_release(&ts->locks, &t->locks, false, 0) || ts->wakes_again;
    txn_allow_checkpoints(t);
    if (write_lock_take(ts->context->write_lock, &t->ticket)) {
        exclusive_upgrade(t);
    }
    txn_wake_if_released(ts);
}

/* ---- waiting for lower row ids ---- */

/* True if another open concurrent transaction should commit before T. */
static bool must_yield(struct txn *t)
{
    uint64_t now = txn_now_ms(t);

    t->order.waited_ms = now - t->wait_began_ms;
    t->order.timeout_ms = t->part->attempt.body->timeout_ms;
    LIST_EACH (&t->owner->all, link) {
        const struct txn *o = CONTAINER_OF(link, struct txn, link);

        if (o == t || o->kind != TXN_CONCURRENT || o->is_aborted || !txn_is_open(o) ||
            o->state == TXN_COMMITTING) {
            continue;
        }
        enum open_transaction_activity state = o->waits_for_ids ? OPEN_WAITS_TO_COMMIT : OPEN_IDLE;
        const struct id_order_other other = {.open = o->open,
                                             .locks = &o->locks,
                                             .state = o->state == TXN_RUNNING ? OPEN_RUNS : state,
                                             .age_ms = now - o->since_ms,
                                             .idle_ms = now - o->active_ms};
        if (id_order_yields(&t->order, &other)) {
            return true;
        }
    }
    return false;
}

bool concurrent_wait_for_ids(struct txn *t)
{
    t->wait_began_ms = t->waits_for_ids ? t->wait_began_ms : txn_now_ms(t);
    t->waits_for_ids = must_yield(t);
    if (t->waits_for_ids) {
        txn_set_state(t, TXN_BLOCKED);
        txn_allow_checkpoints(t);
        txn_block(t);
    }
    return t->waits_for_ids;
}

/* ---- COMMIT ---- */

bool concurrent_validated(struct txn *t, enum validation_result how)
{
    assert(t->state == TXN_COMMITTING);
    if (how == VALIDATION_PASSED && (t->is_cancelled || !txn_is_in_term(t))) {
        validation_queue_ended(&t->owner->validation_queue, &t->validation, false, false);
    }
    if (how == VALIDATION_NOT_LEADER || !txn_is_in_term(t)) {
        txn_fail_request(t, STREAM_OTHER_LEADER);
    } else if (t->is_cancelled) {
        txn_fail_commit(t, t->failure);
    } else if (how == VALIDATION_PASSED) {
        return true;
    } else if (how == VALIDATION_TOO_SLOW) {
        concurrent_upgrade(t);
    } else {
        txn_fail_commit(t, how == VALIDATION_CONFLICT ? STREAM_CONFLICT : STREAM_LOST);
    }
    return false;
}

/* Waits for half of the concurrent transactions that are committing or will soon, including T. */
uint32_t concurrent_group_size(const struct txn *t)
{
    uint64_t now = txn_now_ms(t);
    uint32_t active = 0;

    LIST_EACH (&t->owner->all, link) {
        const struct txn *other = CONTAINER_OF(link, struct txn, link);

        active += other->kind == TXN_CONCURRENT && other->state != TXN_DISCARDING &&
                  (other->state == TXN_COMMITTING || now - other->active_ms < ACTIVE_MS);
    }
    return (active + 1) / 2;
}

/* Q_CONFLICT from the log means that the base of the COMMIT was wrong, because an earlier COMMIT has failed
 * or another write came between. The results may still be valid. */
bool concurrent_commit_ended(struct txn *t, const struct batcher_answer *response)
{
    struct stream_result result;
    struct cursor body;
    struct error why;
    int rv = response->error.code != Q_OK
                 ? Q_UNKNOWN
                 : result_open(response->result, response->len, RESULT_SQL, &body, &why);
    bool has_committed = rv == 0 && stream_result_next(&body, &result) && result.outcome.end == OUTCOME_DONE;
    bool again = rv == Q_CONFLICT && txn_is_in_term(t) &&
                 txn_now_ms(t) - t->wait_began_ms < t->part->attempt.body->timeout_ms;

    metric_add(&t->owner->counters[C_REVALIDATED], again);
    validation_queue_ended(&t->owner->validation_queue, &t->validation, has_committed, again);
    return again;
}

/* The next submission gets the time that the trial run has measured, so it usually needs no further one. */
bool concurrent_retry_after_trial(struct txn *t, const struct batcher_answer *response)
{
    struct cursor body;
    struct error why;

    if (!t->has_released_lock || response->error.code != Q_OK ||
        result_open(response->result, response->len, RESULT_SQL, &body, &why) != Q_CONFLICT) {
        return false;
    }
    if (t->trial_runs++ == TRIAL_RUNS_MAX || t->listing.large != NULL || !txn_is_in_term(t) ||
        (t->kind != TXN_CONCURRENT && !open_transaction_make_concurrent(t->open))) {
        txn_fail_commit(t, STREAM_CONFLICT);
        return true;
    }
    t->tried_ns = t->commit.tried_ns;
    t->has_released_lock = false;
    t->wait_began_ms = txn_now_ms(t);
    if (t->kind == TXN_CONCURRENT) {
        validation_queue_add(&t->owner->validation_queue, &t->validation);
    } else {
        t->kind = TXN_CONCURRENT;
        concurrent_upgrade(t);
    }
    return true;
}
