#include "cluster/transactions/listing.h"

enum { LISTED_MS = 200 }; /* a younger migration or COMMIT is not listed */

/* The command that runs the COMMIT; NULL if there is none now. */
static struct trials_command *commit_of(const struct listing *l)
{
    return l->large != NULL ? large_commit_last_step(l->large) : l->commit;
}

static bool has_long_commit(const struct listing *l)
{
    const struct trials_command *commit = commit_of(l);

    return commit != NULL && (trials_is_being_tried(commit) || commit->writing.is_long);
}

static enum long_write_stage stage_of(struct long_write *write)
{
    const struct listing *l = CONTAINER_OF(write, struct listing, write);

    if (commit_of(l) != NULL) {
        return trials_stage(commit_of(l));
    }
    return l->has_lock ? LONG_WRITE_TRANSACTION : LONG_WRITE_WAITING;
}

static bool end_for_operator(struct long_write *write)
{
    struct listing *l = CONTAINER_OF(write, struct listing, write);

    if (commit_of(l) != NULL) {
        return trials_end(commit_of(l));
    }
    if (l->large != NULL && !large_commit_cancel(l->large)) {
        return false;
    }
    l->stop(l, STREAM_ENDED);
    return true;
}

void listing_poll(struct listing *l, struct listing_state state)
{
    const struct context *c = l->context;
    uint64_t now = env_now_ms(c->env);

    l->locked_ms = l->has_lock ? l->locked_ms : now;
    l->has_lock = state.has_lock;
    if (!state.has_lock && !state.commits) { /* a deferred transaction may have lost its early lock */
        long_writes_remove(&l->write);
        return;
    }
    bool is_overdue = state.has_lock && now - l->locked_ms >= write_lock_limit_ms(c->write_lock);
    bool is_long =
        (open_transaction_migrates(state.open) || has_long_commit(l)) && now - state.since_ms >= LISTED_MS;
    if (!long_write_is_listed(&l->write) && (is_overdue || is_long)) {
        const char *first = state.commits ? "COMMIT" : "BEGIN";

        l->write =
            (struct long_write){.stage = stage_of, .end = end_for_operator, .since_ms = state.since_ms};
        long_writes_add(c->long_writes, &l->write, cursor_of(l->account, strlen(l->account)));
        long_write_set_sql(&l->write, cursor_of(first, strlen(first)));
    }
    const uint8_t *running = state.steps != NULL ? open_transaction_statement(state.open) : NULL;
    if (long_write_is_listed(&l->write) && running != NULL) {
        struct cursor statement = {.p = running, .end = state.steps->end};

        long_write_set_sql(&l->write, command_statement(&statement).sql);
    }
}
