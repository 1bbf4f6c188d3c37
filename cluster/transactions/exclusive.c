#include "cluster/transactions/exclusive.h"

#include <assert.h>

/* ---- holding the write lock ---- */

void exclusive_upgrade(struct txn *t)
{
    assert(t->state == TXN_BLOCKED);
    metric_add(&t->owner->counters[C_UPGRADED], t->kind == TXN_CONCURRENT);
    t->kind = TXN_EXCLUSIVE;
    open_transaction_make_exclusive(t->open);
    t->owner->resume(t);
}

void exclusive_renew_timeout(struct txn *t, uint64_t rows)
{
    if (rows >= t->renewed_rows + EXCLUSIVE_RENEWAL_ROWS) {
        t->renewed_ms = txn_now_ms(t);
        t->renewed_rows = rows;
        t->renewed_exempt_ms = t->exempt_ms;
    }
}

/* If the account of T may only call procedures, T holds the lock just to validate its reads, and gets a
 * shorter time. */
bool exclusive_is_overdue(const struct txn *t)
{
    const struct write_lock *write_lock = t->owner->context->write_lock;

    return t->kind == TXN_EXCLUSIVE &&
           (t->only_calls ? write_lock_is_held_long(write_lock) && write_lock_is_wanted(write_lock)
                          : write_lock_is_overdue(write_lock, txn_exempt_ms(t)));
}

bool exclusive_is_contended(const struct txn *t)
{
    return t->kind == TXN_EXCLUSIVE &&
           (write_lock_waiters(t->owner->context->write_lock) > 0 || t->chain.has_inherited);
}

/* ---- passing the write lock on ---- */

uint32_t exclusive_group_size(const struct txn *t)
{
    return exclusive_is_contended(t) ? (uint32_t)write_lock_waiters(t->owner->context->write_lock) / 2 + 1
                                     : 0;
}

/* If no successor takes the lock, no further COMMIT can join the entry, so the batcher must not wait for
 * one. */
void exclusive_offer_lock(struct txn *t)
{
    struct context *c = t->owner->context;

    write_lock_poll(c->write_lock);
    if (t->commit.wanted_commands > 0 && !write_lock_is_passed_on(&t->ticket)) {
        batcher_hurry(c->batcher);
    }
}

/* True if the connection of T contains every write so far: its snapshot lacks only the COMMITs of its chain.
 * Without this condition:
 * 1. T takes its snapshot. Then a put into a queue, which needs no write lock, is acknowledged.
 * 2. Another transaction begins, and inherits that snapshot.
 * 3. It misses the message, and what a trigger of that put has written. */
static bool has_all_other_writes(const struct txn *t)
{
    return open_transaction_status(t->open).index >= batcher_unchained_index(t->owner->context->batcher);
}

bool exclusive_passes_lock_on(struct write_lock_ticket *ticket, struct write_lock_ticket *next_ticket)
{
    struct txn *t = CONTAINER_OF(ticket, struct txn, ticket);
    struct txn *next = CONTAINER_OF(next_ticket, struct txn, ticket);

    return t->is_submitted && txn_is_in_term(t) && next->term == t->term && !txn_is_held_back(next) &&
           has_all_other_writes(t) && chain_pass_on(&t->chain, &next->chain);
}

/* ---- the successor ---- */

bool exclusive_waits_for_predecessor(const struct txn *t)
{
    return t->chain.predecessor != NULL && !t->chain.is_orphan &&
           (t->end == OPEN_NEEDS_PREDECESSOR ||
            chain_withholds(&t->chain, &t->part->attempt.run, &t->first_step));
}

void exclusive_after_predecessors(struct txn *t)
{
    struct transaction_part *part = t->part;
    struct stream_run *run = &part->attempt.run;

    if (t->chain.is_orphan) {
        stream_run_rewind(run, &t->first_step);
        stream_fail(&run->stream, STREAM_ORPHANED);
    } else if (t->chain.has_inherited) {
        /* T has seen the writes of its predecessors, which its snapshot lacks. */
        attempt_note_index(&part->attempt, txn_applied_index(t->owner));
    }
}
