#include "cluster/transactions/txn_timeouts.h"

#include "cluster/context/handover.h"
#include "cluster/transactions/deferred.h"
#include "cluster/transactions/exclusive.h"
#include "cluster/transactions/txn_begin.h"
#include "cluster/transactions/txn_end.h"
#include "cluster/transactions/txn_loan.h"
#include "cluster/transactions/txn_run.h"

/* Fails the BEGIN of T, which has waited MS, with the reason for the wait. */
static void time_out_begin(struct txn *t, uint64_t ms)
{
    struct error e;

    if (txn_is_held_back(t)) {
        error_set(&e, Q_BUSY, WRITE_LOCK_BUSY ": the leader was changing for %.1f s", (double)ms / 1000);
    } else if (!txn_begin_has_memory(t)) {
        error_set(&e, Q_BUSY,
                  WRITE_LOCK_BUSY ": the leader had no memory for more than %u open transactions for %.1f s: "
                                  "keep fewer open, or give the node more memory",
                  t->owner->context->handover->open, (double)ms / 1000);
    } else if (t->kind == TXN_CONCURRENT || t->kind == TXN_DEFERRED) {
        error_set(&e, Q_BUSY, WRITE_LOCK_BUSY ": %u %s transactions, the limit, were open for %.1f s",
                  t->owner->open[TXN_CONCURRENT] + t->owner->open[TXN_DEFERRED],
                  t->kind == TXN_DEFERRED ? "deferred" : "concurrent", (double)ms / 1000);
    } else {
        txn_explain_lock_wait(t->owner->context, ms, &e);
    }
    txn_begin_refuse(txn_cancel_begin(t), &e);
}

/* T is WITHHOLDING. Ends it if its term is over or its WAIT_IS_OVER, and returns true then. Otherwise asks
 * the majority again. */
static bool end_if_unconfirmed(struct txn *t, bool wait_is_over)
{
    static const struct error unconfirmed = {.code = Q_TIMEOUT,
                                             .text = "no majority has confirmed the leader in time"};
    struct transaction_part *part = t->part;

    if (!txn_is_in_term(t)) {
        txn_run_finish(t);
    } else if (wait_is_over) {
        txn_end_failed(t, STREAM_LOST);
        transaction_part_finish(part, &unconfirmed);
    } else {
        leader_check_ask(t->owner->context, &t->began);
        return false;
    }
    return true;
}

static bool is_timed_out(const struct txn *t)
{
    const struct context *c = t->owner->context;
    uint64_t exempt = c->config->transaction_timeout_ms == 0 ? txn_exempt_ms(t) - t->renewed_exempt_ms : 0;

    return txn_now_ms(t) - t->renewed_ms >= txn_timeout_ms(c) + exempt;
}

/* T is deferred, and waits for the write lock. Returns true if it has left the queue. If its client has
 * disconnected, it must not get the lock, which it would leave unused for seconds. */
static bool time_out_deferred_wait(struct txn *t)
{
    uint64_t ms = txn_now_ms(t) - t->active_ms;

    if (txn_is_abandoned(t)) {
        txn_fail_request(t, STREAM_LOST);
        return true;
    }
    /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): only a request can need the write lock */
    if (t->end != OPEN_NEEDS_WRITE_LOCK || ms < t->part->attempt.body->timeout_ms) {
        return false;
    }
    if (deferred_refuse_write(t, ms)) {
        txn_run_finish(t);
    }
    return true;
}

/* Like a single write, a COMMIT that has released the write lock has its trial run only while its client
 * waits. Returns true if T has ended. */
static bool end_abandoned_trial(struct txn *t)
{
    struct error ignored;

    if (!t->has_released_lock || t->listing.commit == NULL || t->listing.large != NULL ||
        !txn_is_abandoned(t) || !trials_is_being_tried(&t->commit)) {
        return false;
    }
    trials_withdraw(&t->commit, &ignored);
    txn_fail_commit(t, STREAM_LOST);
    return true;
}

bool txn_timeouts_enforce(struct txn *t)
{
    uint64_t ms = txn_now_ms(t) - t->since_ms;
    bool wait_is_over =
        t->part != NULL && txn_now_ms(t) - t->wait_began_ms >= t->part->attempt.body->timeout_ms;

    if (t->state == TXN_LENT && t->is_aborted) {
        return txn_take_back(t);
    }
    if (t->state == TXN_LENT && !txn_loan_poll(t)) {
        txn_abort(t, STREAM_LOST);
        return true;
    }
    if (t->state == TXN_WITHHOLDING) {
        return end_if_unconfirmed(t, wait_is_over);
    }
    if (t->state == TXN_COMMITTING && (wait_is_over || !txn_is_in_term(t)) &&
        validation_queue_withdraw(&t->owner->validation_queue, &t->validation)) {
        if (txn_is_in_term(t)) {
            txn_fail_commit(t, STREAM_LOCK_TIMEOUT);
        } else {
            txn_fail_request(t, STREAM_LOCK_TIMEOUT);
        }
        return true;
    }
    if (t->state == TXN_COMMITTING || t->state == TXN_DISCARDING || t->is_aborted) {
        return t->state == TXN_COMMITTING && end_abandoned_trial(t);
    }
    if (!txn_is_in_term(t)) {
        txn_abort(t, STREAM_OTHER_LEADER);
    } else if (t->state == TXN_WAITING && t->part != NULL && ms >= t->part->attempt.body->timeout_ms) {
        time_out_begin(t, ms);
    } else if (t->kind == TXN_DEFERRED && write_lock_is_queued(&t->ticket)) {
        return time_out_deferred_wait(t);
    } else if (t->state != TXN_WAITING && is_timed_out(t)) {
        txn_abort(t, STREAM_TIME_OVER);
    } else if (t->state != TXN_WAITING && exclusive_is_overdue(t)) {
        txn_abort(t, STREAM_LOCK_OVERDUE);
    } else if (t->is_on_thread && txn_is_abandoned(t) && open_transaction_migrates(t->open)) {
        txn_abort(t, STREAM_LOST);
    } else if (t->kind == TXN_CONCURRENT && write_lock_is_requested(&t->ticket) && wait_is_over) {
        txn_abort(t, STREAM_LOCK_TIMEOUT);
    } else {
        return false;
    }
    return true;
}
