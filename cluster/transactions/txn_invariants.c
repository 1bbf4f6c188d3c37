#include "cluster/transactions/txn_invariants.h"

#include "cluster/context/handover.h"
#include "cluster/transactions/txn.h"

/* What all transactions hold, to be compared with the counts that other modules keep. */
struct totals {
    unsigned open, of_kind[TXN_KINDS], delay_checkpoints, blocked;
    unsigned commits[COMMIT_STATES];
    unsigned holders, queued;               /* exclusive tickets that hold the write lock; that wait for it */
    unsigned passed;                        /* tickets that have passed it on */
    const struct write_lock_ticket *holder; /* one of the HOLDERS */
};

/* A transaction that waits in no list would never continue. */
static const char *check_waits(const struct txn *t)
{
    bool waits = t->state == TXN_WAITING || t->state == TXN_BLOCKED || t->state == TXN_WITHHOLDING;
    bool may_queue = t->state == TXN_WAITING
                         ? t->kind == TXN_EXCLUSIVE
                         : t->state == TXN_BLOCKED && (t->kind == TXN_CONCURRENT || t->kind == TXN_DEFERRED);

    if (!list_empty(&t->blocked) + write_lock_is_queued(&t->ticket) != waits) {
        return "transactions: WAITING, BLOCKED and WITHHOLDING wait in one list, and the other states in "
               "none";
    }
    if (write_lock_is_queued(&t->ticket) && (!may_queue || t->waits_for_ids)) {
        return "transactions: only an exclusive BEGIN and a BLOCKED concurrent or deferred transaction wait "
               "for the write lock";
    }
    if (read_locks_is_waiting(&t->locks) && (t->state != TXN_BLOCKED || write_lock_is_requested(&t->ticket) ||
                                             (t->kind == TXN_CONCURRENT && !t->delays_checkpoints))) {
        return "transactions: a transaction that waits for a read lock is BLOCKED without the write lock, "
               "and delays checkpoints if it is concurrent";
    }
    if (t->waits_for_ids && t->state != TXN_DISCARDING &&
        (t->state != TXN_BLOCKED || t->kind != TXN_CONCURRENT)) {
        return "transactions: a transaction that waits for lower ids is BLOCKED and concurrent";
    }
    return NULL;
}

/* For a transaction that began as deferred, and is open. */
static const char *check_deferred(const struct txn *t)
{
    bool has_lock = txn_holds_or_passed_lock(t);

    if (t->kind == TXN_EXCLUSIVE ? has_lock == (t->is_aborted || t->has_released_lock)
                                 : has_lock && (t->is_aborted || t->early->skips_locks)) {
        return "transactions: a deferred transaction that writes has the write lock, and one that skips "
               "locks has not";
    }
    if (t->kind == TXN_EXCLUSIVE) {
        return t->delays_checkpoints
                   ? "transactions: a deferred transaction delays no checkpoint after its first write"
                   : NULL;
    }
    return t->state == TXN_COMMITTING || (t->is_on_thread && !t->delays_checkpoints)
               ? "transactions: a deferred transaction delays checkpoints while it reads, and has nothing to "
                 "commit"
               : NULL;
}

static const char *check_resources(const struct txn *t)
{
    bool is_concurrent = t->kind == TXN_CONCURRENT && txn_is_open(t);
    bool may_lock = is_concurrent && !write_lock_is_queued(&t->ticket);

    if (txn_holds_or_passed_lock(t) !=
        (t->kind == TXN_EXCLUSIVE && txn_is_open(t) && !t->is_aborted && !t->has_released_lock)) {
        return "transactions: a transaction has the write lock exactly while it is exclusive, open and not "
               "aborted";
    }
    if (t->kind != t->began_as &&
        (t->kind != TXN_EXCLUSIVE || t->began_as == TXN_READ_ONLY || t->state == TXN_WAITING)) {
        return "transactions: only an open transaction that may write changes its kind, and becomes "
               "exclusive";
    }
    if (read_locks_has_taken(&t->locks) && !may_lock) {
        return "transactions: only a concurrent transaction has read locks, until it requests the write lock";
    }
    if (t->delays_checkpoints && (!may_lock || t->state == TXN_COMMITTING || t->waits_for_ids)) {
        return "transactions: only a concurrent transaction delays checkpoints, until it waits for others or "
               "commits";
    }
    if ((t->validation.state != COMMIT_OUT) !=
        (is_concurrent && t->state == TXN_COMMITTING && !t->has_released_lock)) {
        return "transactions: the validation queue has the COMMIT of a concurrent transaction exactly while "
               "that is COMMITTING";
    }
    return NULL;
}

/* Reads OPEN and END only while no thread uses them. */
static const char *check_statements(const struct txn *t)
{
    if (t->state == TXN_RUNNING) {
        return t->kind == TXN_CONCURRENT && !t->delays_checkpoints
                   ? "transactions: a concurrent transaction delays checkpoints while it runs"
                   : NULL;
    }
    if (t->loan != NULL && t->state != TXN_DISCARDING) { /* OPEN may have a run that was handed over */
        return (t->kind != TXN_EXCLUSIVE && t->kind != TXN_READ_ONLY) || t->chain.predecessor != NULL ||
                       (t->began_as != TXN_CONCURRENT && !t->is_confirmed)
                   ? "transactions: a transaction is lent only if its statements wait for nothing"
                   : NULL;
    }
    if (t->state == TXN_DISCARDING || t->validation.state == COMMIT_VALIDATING || t->end == OPEN_ENDED) {
        return NULL;
    }
    bool has_run = open_transaction_status(t->open).has_run;
    if (t->state == TXN_IDLE && has_run && t->kind == TXN_CONCURRENT && !t->delays_checkpoints) {
        return "transactions: a concurrent transaction delays checkpoints between its requests";
    }
    if ((t->state == TXN_IDLE || t->state == TXN_COMMITTING) && has_run && t->began_as != TXN_CONCURRENT &&
        !t->is_confirmed) {
        return "transactions: a majority confirms the leader before a transaction responds, unless it began "
               "as concurrent";
    }
    if (t->state == TXN_COMMITTING && (t->end != OPEN_COMMITS || t->kind == TXN_READ_ONLY)) {
        return "transactions: only a transaction that writes, and whose next step is its COMMIT, is "
               "COMMITTING";
    }
    return open_transaction_check_state(t->open, t->kind == TXN_CONCURRENT);
}

static const char *check_transaction(const struct txn *t)
{
    bool has_request = t->state != TXN_IDLE && t->state != TXN_LENT && t->state != TXN_DISCARDING;

    if ((t->part != NULL) != has_request || (has_request && t->part->transaction != t)) {
        return "transactions: a transaction and its request know each other; IDLE, LENT and DISCARDING have "
               "none";
    }
    if (t->is_aborted && t->state != TXN_RUNNING && t->state != TXN_WITHHOLDING && t->state != TXN_LENT &&
        t->state != TXN_DISCARDING) {
        return "transactions: an aborted transaction ends with its request";
    }
    if ((t->has_released_lock || t->is_cancelled) && t->state != TXN_COMMITTING &&
        t->state != TXN_DISCARDING) {
        return "transactions: only a COMMIT releases the write lock, or is cancelled";
    }
    if (write_lock_is_passed_on(&t->ticket) ? t->state != TXN_COMMITTING : t->chain.successor != NULL) {
        return "transactions: only a pending COMMIT has passed the write lock on, and has a successor";
    }
    const char *broken = check_waits(t);
    if (broken == NULL) {
        broken = t->began_as == TXN_DEFERRED && txn_is_open(t) ? check_deferred(t) : check_resources(t);
    }
    return broken != NULL ? broken : check_statements(t);
}

static void add_ticket(struct totals *totals, const struct write_lock_ticket *ticket)
{
    totals->queued += write_lock_is_queued(ticket);
    totals->passed += write_lock_is_passed_on(ticket);
    if (write_lock_is_granted(ticket)) {
        totals->holders++;
        totals->holder = ticket;
    }
}

static void add_transaction(struct totals *totals, const struct txn *t)
{
    totals->open += txn_is_open(t);
    totals->of_kind[t->began_as] += txn_is_open(t);
    totals->delay_checkpoints += t->delays_checkpoints;
    totals->blocked += !list_empty(&t->blocked);
    totals->commits[t->validation.state]++;
    add_ticket(totals, &t->ticket);
}

static const char *check_totals(const struct transactions *ts, const struct totals *totals)
{
    unsigned blocked = 0;

    LIST_EACH (&ts->blocked, link) {
        blocked++;
    }
    if (blocked != totals->blocked || ts->is_waking) {
        return "transactions: blocked transactions leave their list only inside a call";
    }
    if (memcmp(totals->of_kind, ts->open, sizeof ts->open) != 0) {
        return "transactions: the counts are those of the open transactions of each kind";
    }
    if (ts->open[TXN_READ_ONLY] > TRANSACTIONS_READ_ONLY_MAX ||
        ts->open[TXN_CONCURRENT] + ts->open[TXN_DEFERRED] > TRANSACTIONS_CONCURRENT_MAX) {
        return "transactions: no more transactions are open than the limits allow";
    }
    if (totals->open != ts->context->handover->open || totals->open != metric_get(&ts->counters[G_OPEN])) {
        return "transactions: the handover and the gauge count the open transactions";
    }
    return totals->holders > 1 ? "transactions: one transaction or the validation queue holds the write lock"
                               : NULL;
}

const char *txn_invariants_check(const struct transactions *ts)
{
    struct totals totals = {.holder = NULL};
    const char *broken = ts->broken;

    for (struct list *link = ts->all.next; broken == NULL && link != &ts->all; link = link->next) {
        const struct txn *t = CONTAINER_OF(link, struct txn, link);

        broken = check_transaction(t);
        add_transaction(&totals, t);
    }
    add_ticket(&totals, validation_queue_ticket(&ts->validation_queue));
    if (broken == NULL) {
        broken = check_totals(ts, &totals);
    }
    if (broken == NULL) {
        broken =
            write_lock_check_exclusive(ts->context->write_lock, totals.holder, totals.queued, totals.passed);
    }
    if (broken == NULL) {
        broken = validation_queue_check_state(&ts->validation_queue, totals.commits);
    }
    return broken != NULL ? broken : drain_check_state(ts->context->drain, totals.delay_checkpoints);
}
