#include "cluster/transactions/txn_loan.h"

#include <assert.h>

#include "cluster/context/clocks.h"
#include "cluster/disk/capacity.h"
#include "cluster/transactions/exclusive.h"

static struct loan_inputs inputs_of(struct context *c)
{
    bool full;

    return (struct loan_inputs){.time_ms = clocks_time_ms(c->clocks),
                                .disk_bytes = capacity_for_write(c, true, &full)};
}

/* True if the loop would start each statement of T at once, and would not withhold its response. */
static bool waits_for_nothing(struct txn *t)
{
    return (t->kind == TXN_EXCLUSIVE || t->kind == TXN_READ_ONLY) && txn_is_in_term(t) &&
           txn_applied_index(t->owner) >= t->read_index && t->chain.predecessor == NULL &&
           !t->chain.is_orphan && (t->began_as == TXN_CONCURRENT || txn_is_confirmed(t));
}

struct loan *txn_loan_grant(struct txn *t)
{
    struct context *c = t->owner->context;

    assert(t->state == TXN_IDLE);
    if (t->loan != NULL || !waits_for_nothing(t)) {
        return NULL;
    }
    /* A successor has seen the writes of its predecessors, which its snapshot lacks. */
    const struct loan_terms terms = {.env = c->env,
                                     .open = t->open,
                                     .request = t->request,
                                     .index = t->chain.has_inherited ? txn_applied_index(t->owner) : 0,
                                     .outcomes_max = stream_answer_max(c->config->result_max),
                                     .has_lock = t->kind == TXN_EXCLUSIVE};
    open_transaction_forget_predecessors(t->open);
    t->loan = loan_new(&terms, inputs_of(c));
    if (t->loan != NULL) {
        txn_set_state(t, TXN_LENT);
    }
    return t->loan;
}

bool txn_loan_poll(struct txn *t)
{
    assert(t->state == TXN_LENT);
    const struct loan_progress progress = loan_poll(t->loan, inputs_of(t->owner->context));

    t->request = progress.request;
    t->is_on_borrower = progress.runs;
    if (progress.run_ms > 0) {
        t->active_ms = t->run_ms = progress.run_ms;
    }
    t->exempt_ms = txn_exempt_after(t, progress.migrated_ms);
    if (t->kind == TXN_EXCLUSIVE) {
        exclusive_renew_timeout(t, progress.rows_affected);
    }
    return !progress.is_interrupted;
}

bool txn_loan_recall(struct txn *t)
{
    if (!loan_close(t->loan)) {
        return false;
    }
    txn_loan_poll(t);
    txn_set_state(t, TXN_IDLE);
    return true;
}

/* Another request under the number of the one that was handed over means that the client does not know what
 * that has done. */
bool txn_loan_take_over(struct txn *t)
{
    enum loan_handover handover = loan_take_over(t->loan, &t->part->attempt.run, &t->end);

    loan_release(t->loan);
    t->loan = NULL;
    if (handover == HANDOVER_OTHER_STEPS) {
        stream_fail(&t->part->attempt.run.stream, STREAM_LOST);
        t->end = OPEN_ENDED;
    }
    return handover != HANDOVER_NONE;
}
