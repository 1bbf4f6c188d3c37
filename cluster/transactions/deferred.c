#include "cluster/transactions/deferred.h"

#include "cluster/transactions/exclusive.h"
#include "cluster/transactions/txn_end.h"

/* A read stops waiting for locks this long, plus a tenth of its timeout, before it would time out. */
enum { READ_MARGIN_MS = 150 };

void deferred_init(struct txn *t, struct early_lock *early)
{
    t->early = early;
    early->context = t->owner->context;
    early->predictor = &t->owner->predictor;
    early->open = t->open;
    early->ticket = &t->ticket;
    early->trace.account = t->account;
}

/* ---- the write lock ---- */

struct early_lock_holder deferred_lock_holder(const struct transactions *ts)
{
    const struct write_lock_ticket *ticket = write_lock_holder(ts->context->write_lock);

    if (ticket == NULL || ticket->is_for_validation) {
        return (struct early_lock_holder){.early = NULL};
    }
    const struct txn *t = CONTAINER_OF(ticket, struct txn, ticket);
    return (struct early_lock_holder){.early = t->kind == TXN_DEFERRED ? t->early : NULL,
                                      .runs_long = txn_runs_long(t)};
}

/* Returns true if T holds the write lock now. Otherwise T waits for it, and deferred_on_lock() continues. */
static bool take_lock(struct txn *t)
{
    if (write_lock_is_granted(&t->ticket)) {
        return true;
    }
    t->wait_began_ms = txn_now_ms(t);
    if (!write_lock_take(t->owner->context->write_lock, &t->ticket)) {
        return false;
    }
    open_transaction_need_newest(t->open);
    return true;
}

/* As for an exclusive BEGIN, the wait for the write lock does not count toward the transaction's timeout. */
static void exempt_wait(struct txn *t)
{
    t->renewed_ms += txn_now_ms(t) - t->wait_began_ms;
}

/* T stops waiting for the write lock. The next transactions_wake() resumes it. */
static void leave_queue(struct txn *t)
{
    exempt_wait(t);
    write_lock_release(t->owner->context->write_lock, &t->ticket);
    txn_block(t);
}

void deferred_on_lock(struct txn *t)
{
    exempt_wait(t);
    open_transaction_need_newest(t->open);
    if (t->end == OPEN_NEEDS_WRITE_LOCK) {
        exclusive_upgrade(t);
    } else {
        t->owner->resume(t);
    }
}

/* ---- reads ---- */

/* Returns false if T must wait for a read lock or for the write lock. */
static bool may_read(struct txn *t)
{
    struct transactions *ts = t->owner;
    enum early_lock_next next =
        early_lock_before_read(t->early, deferred_lock_holder(ts), &ts->locks, &t->locks);

    if (next == EARLY_LOCK_ASK) {
        metric_add(&ts->counters[C_EARLY_LOCKS], 1);
        return take_lock(t);
    }
    return next == EARLY_LOCK_READ;
}

bool deferred_may_run(struct txn *t)
{
    return may_read(t) && txn_delay_checkpoints(t);
}

/* ---- the first write ---- */

/* T keeps its read locks. Otherwise the next transaction would read the row that T is about to change. */
void deferred_upgrade(struct txn *t)
{
    txn_set_state(t, TXN_BLOCKED);
    t->ticket.is_low_priority = false;
    predictor_learn_write(&t->owner->predictor, &t->early->trace);
    txn_allow_checkpoints(t);
    if (take_lock(t)) {
        exclusive_upgrade(t);
    }
}

/* As in SQLite, the client may retry the write. But if further steps follow in the request, T fails, because
 * they would run without that write. */
bool deferred_refuse_write(struct txn *t, uint64_t ms)
{
    struct stream_run *run = &t->part->attempt.run;
    struct error why;

    txn_explain_lock_wait(t->owner->context, ms, &why);
    stream_run_refuse(run, &why);
    if (cursor_left(&run->left) > 0) {
        txn_fail_request(t, STREAM_LOCK_TIMEOUT);
        return false;
    }
    leave_queue(t);
    txn_set_state(t, TXN_RUNNING);
    t->end = OPEN_CONTINUES;
    return true;
}

/* ---- polling ---- */

/* Lets the transactions that wait for the write lock only because their reads are unknown continue without
 * it. A write then waits for only one of them. */
static void dismiss_unknown_reads(struct transactions *ts)
{
    LIST_EACH (&ts->all, link) {
        struct txn *t = CONTAINER_OF(link, struct txn, link);

        if (write_lock_is_queued(&t->ticket) && t->ticket.is_low_priority) {
            t->early->skips_locks = true;
            leave_queue(t);
        }
    }
}

/* T holds the write lock, and has not written. It releases the lock if it has held it for too long, or if a
 * result that it has read has already changed. */
static void review_early_lock(struct txn *t)
{
    bool is_over = early_lock_is_overdue(t->early);

    if (is_over) {
        dismiss_unknown_reads(t->owner);
    }
    if (is_over || (t->state == TXN_IDLE && open_transaction_status(t->open).is_behind)) {
        t->early->skips_locks = true;
        write_lock_release(t->owner->context->write_lock, &t->ticket);
    }
}

/* A read of T waits for a lock. This ends the wait if the request would soon time out, or if the write lock
 * is no longer worth waiting for. */
static void review_wait(struct txn *t)
{
    uint64_t timeout_ms = t->part->attempt.body->timeout_ms;

    t->early->skips_locks = t->early->skips_locks ||
                            txn_now_ms(t) - t->active_ms + timeout_ms / 10 + READ_MARGIN_MS >= timeout_ms;
    if (write_lock_is_queued(&t->ticket) && !early_lock_is_wanted(t->early, deferred_lock_holder(t->owner))) {
        leave_queue(t);
    }
}

void deferred_poll(struct txn *t)
{
    if (write_lock_is_granted(&t->ticket)) {
        review_early_lock(t);
    } else if (t->state == TXN_BLOCKED && t->end != OPEN_NEEDS_WRITE_LOCK) {
        review_wait(t);
    }
}
