#include "cluster/streams/listing.h"

#include "cluster/context/command_version.h"

enum { LISTED_MS = 200 }; /* a younger transaction is not listed */

/* The command that runs the COMMIT; NULL if there is none now. */
static struct trials_command *commit_of(const struct listing *l)
{
    return l->large != NULL ? large_commit_last_step(l->large) : l->commit;
}

static bool has_commit_in_trial(const struct listing *l)
{
    return commit_of(l) != NULL && trials_is_being_tried(commit_of(l));
}

static enum long_write_stage stage_of(struct long_write *write)
{
    const struct listing *l = CONTAINER_OF(write, struct listing, write);

    return l->commit != NULL && !has_commit_in_trial(l) ? LONG_WRITE_APPLYING : LONG_WRITE_TRANSACTION;
}

static bool end_for_operator(struct long_write *write)
{
    struct listing *l = CONTAINER_OF(write, struct listing, write);
    bool is_known = command_version_has(command_version_next(l->context), ABILITY_LONG_WRITES);
    struct trials_command *commit = commit_of(l);

    if (l->commit == NULL) {
        l->stop(l, is_known ? STREAM_ENDED : STREAM_LOST);
        return true;
    }
    return commit != NULL &&
           (trials_is_being_tried(commit) || batcher_runs_alone(l->context->batcher, &commit->writing)) &&
           trials_end(commit);
}

void listing_poll(struct listing *l, const struct open_transaction *open, uint64_t since_ms,
                  const struct cursor *steps)
{
    const struct context *c = l->context;
    bool is_long = open_transaction_migrates(open) || has_commit_in_trial(l) ||
                   (l->commit != NULL && batcher_has_long(c->batcher));

    if (!long_write_is_listed(&l->write) && is_long && env_now_ms(c->env) - since_ms >= LISTED_MS) {
        const char *first = l->commit != NULL ? "COMMIT" : "BEGIN";

        l->write = (struct long_write){.stage = stage_of, .end = end_for_operator, .since_ms = since_ms};
        long_writes_add(c->long_writes, &l->write, cursor_of(l->account, strlen(l->account)));
        long_write_set_sql(&l->write, cursor_of(first, strlen(first)));
    }
    const uint8_t *running = steps != NULL ? open_transaction_statement(open) : NULL;
    if (long_write_is_listed(&l->write) && running != NULL) {
        struct cursor statement = {.p = running, .end = steps->end};

        long_write_set_sql(&l->write, command_statement(&statement).sql);
    }
}
