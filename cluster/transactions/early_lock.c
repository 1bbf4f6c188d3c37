#include "cluster/transactions/early_lock.h"

#include "cluster/requests/long_writes.h"

bool early_turn_is_delayed(const struct context *c, struct early_turn_holder holder)
{
    return holder.runs_long || long_writes_delay_others(c->long_writes);
}

static enum forecast update_forecast(struct early_turn *e)
{
    enum forecast forecast = forecast_of(e->forecasts, &e->trace);

    e->ticket->patient = e->ticket->patient && forecast <= FORECAST_UNKNOWN;
    return forecast;
}

/* Transactions with the same unknown read wait for the first of them, even if that is slow: they may all be
 * about to write. */
bool early_turn_is_wanted(struct early_turn *e, struct early_turn_holder holder)
{
    const struct turn *turn = e->context->turn;
    enum forecast forecast = update_forecast(e);

    if (e->reads_on || forecast < FORECAST_UNKNOWN || !open_transaction_work(e->open).can_move) {
        return false;
    }
    if (forecast > FORECAST_UNKNOWN) {
        return forecast == FORECAST_WRITES || !early_turn_is_delayed(e->context, holder);
    }
    if (holder.early != NULL && forecast_follows(&e->trace, &holder.early->trace)) {
        return turn_held_ms(turn) < turn_limit_ms(turn);
    }
    return !early_turn_is_delayed(e->context, holder) && !turn_is_held_long(turn) &&
           !turn_is_resting(turn, e->ticket);
}

/* A transaction with the turn waits for no lock, because the lock's holder may wait for the turn. */
enum early_turn_next early_turn_before_read(struct early_turn *e, struct early_turn_holder holder,
                                            struct read_locks *locks, struct lock_owner *owner)
{
    bool has_turn = turn_is_granted(e->ticket), wants_turn = !has_turn && early_turn_is_wanted(e, holder);
    uint64_t keys[FORECAST_READS_EACH], needs = 0;
    unsigned count = forecast_locks(e->forecasts, &e->trace, !has_turn && !wants_turn, keys);

    if (!read_locks_take_keys(locks, owner, keys, count, !has_turn && !e->reads_on,
                              env_now_ms(e->context->env), &needs)) {
        return EARLY_TURN_WAIT_FOR_LOCK;
    }
    open_transaction_need(e->open, needs);
    if (has_turn && update_forecast(e) == FORECAST_READS) {
        turn_leave(e->context->turn, e->ticket);
    }
    return wants_turn ? EARLY_TURN_ASK : EARLY_TURN_READ;
}

bool early_turn_is_over(struct early_turn *e)
{
    const struct turn *turn = e->context->turn;
    bool is_long = turn_is_held_long(turn);

    e->is_report = e->is_report || is_long;
    return e->ticket->patient ? is_long && turn_is_wanted(turn) : turn_is_over(turn, 0);
}
