#include "cluster/transactions/early_lock.h"

#include "cluster/requests/long_writes.h"

bool early_lock_is_delayed(const struct context *c, struct early_lock_holder holder)
{
    return holder.runs_long || long_writes_delay_others(c->long_writes);
}

/* Returns the prediction. Once a write is likely, the ticket has normal priority. */
static enum prediction update_prediction(struct early_lock *e)
{
    enum prediction prediction = predictor_predict(e->predictor, &e->trace);

    e->ticket->is_low_priority = e->ticket->is_low_priority && prediction <= PREDICT_UNKNOWN;
    return prediction;
}

/* Transactions with the same unknown read wait for the first of them, even if that is slow: they may all be
 * about to write. */
bool early_lock_is_wanted(struct early_lock *e, struct early_lock_holder holder)
{
    const struct write_lock *write_lock = e->context->write_lock;
    enum prediction prediction = update_prediction(e);

    if (e->skips_locks || prediction < PREDICT_UNKNOWN || !open_transaction_status(e->open).can_move) {
        return false;
    }
    if (prediction > PREDICT_UNKNOWN) {
        return prediction == PREDICT_WRITES || !early_lock_is_delayed(e->context, holder);
    }
    if (holder.early != NULL && predictor_follows(&e->trace, &holder.early->trace)) {
        return write_lock_held_ms(write_lock) < write_lock_limit_ms(write_lock);
    }
    return !early_lock_is_delayed(e->context, holder) && !write_lock_is_held_long(write_lock) &&
           !write_lock_is_backing_off(write_lock, e->ticket);
}

/* A transaction that holds the write lock waits for no read lock, because the holder of that read lock may be
 * waiting for the write lock. */
enum early_lock_next early_lock_before_read(struct early_lock *e, struct early_lock_holder holder,
                                            struct read_locks *locks, struct read_lock_owner *owner)
{
    bool has_lock = write_lock_is_granted(e->ticket),
         wants_lock = !has_lock && early_lock_is_wanted(e, holder);
    uint64_t keys[PREDICTOR_READS_EACH], min_index = 0;
    unsigned count = predictor_locks(e->predictor, &e->trace, !has_lock && !wants_lock, keys);

    if (!read_locks_take_keys(locks, owner, keys, count, !has_lock && !e->skips_locks,
                              env_now_ms(e->context->env), &min_index)) {
        return EARLY_LOCK_WAIT_FOR_READ_LOCK;
    }
    open_transaction_need(e->open, min_index);
    if (has_lock && update_prediction(e) == PREDICT_READS) {
        write_lock_release(e->context->write_lock, e->ticket);
    }
    return wants_lock ? EARLY_LOCK_ASK : EARLY_LOCK_READ;
}

bool early_lock_is_overdue(struct early_lock *e)
{
    const struct write_lock *write_lock = e->context->write_lock;
    bool is_long = write_lock_is_held_long(write_lock);

    e->has_held_long = e->has_held_long || is_long;
    return e->ticket->is_low_priority ? is_long && write_lock_is_wanted(write_lock)
                                      : write_lock_is_overdue(write_lock, 0);
}
