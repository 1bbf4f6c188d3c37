#include "cluster/membership/departure.h"

#include <inttypes.h>

#include "cluster/context/fitness.h"
#include "cluster/context/handover.h"
#include "cluster/membership/membership.h"

enum { TRANSFER_RETRY_MS = 1000 };

static bool is_leader(const struct context *c)
{
    return c->raft->role == CONSENSUS_LEADER;
}

static bool is_transferring(const struct context *c)
{
    return is_leader(c) && (membership_will_transfer(c->membership) || !c->raft->leads);
}

static void set_yields(const struct context *c, bool yields)
{
    fitness_set_departure(c->fitness, c->fitness->own.stops, yields);
}

/* Errors: those of policy_check_yield(). */
static int check_yield(const struct context *c, struct error *e)
{
    const struct member_fitness *leader = fitness_announced(c->fitness, c->raft->leader);

    TRY(membership_check_yield(c->membership, e));
    if (leader != NULL && !leader->moves_votes) {
        return error_set(e, Q_CONFLICT, "the leader, node %" PRIu64 ", runs release 0.6.0: upgrade it first",
                         c->raft->leader);
    }
    return 0;
}

static void keep_vote(const struct context *c, const char *why)
{
    context_log(c, "vote_kept why=\"%s\"", why);
    set_yields(c, false);
}

/* A request outlasts an obstacle, such as a standby that lags for a moment. A stop does not wait for that. */
static void review_yield(const struct context *c, bool is_late)
{
    struct error why;

    if (!c->fitness->own.yields) {
        return;
    }
    if (!consensus_is_voter(c->consensus, c->id)) {
        set_yields(c, false);
    } else if (check_yield(c, &why) != 0 && (is_late || c->fitness->own.stops)) {
        keep_vote(c, why.text);
    } else if (is_late) {
        keep_vote(c, "no standby has taken it in time");
    }
}

int departure_hand_over(void *ctx, bool *ret_keeps_vote, struct error *e)
{
    const struct context *c = ctx;
    struct departure *d = c->departure;

    if (c->raft->leader == 0 || c->fitness->own.stops) {
        return error_set(e, Q_NO_LEADER,
                         c->raft->leader == 0 ? "leader not found" : "the member is stopping");
    }
    int rv = check_yield(c, e);
    if (rv != 0 && rv != Q_NOT_FOUND) {
        return rv;
    }
    if (is_leader(c) && !is_transferring(c)) {
        TRY(membership_hand_over(c->membership, 0, e));
    }
    d->request_until_ms = env_now_ms(c->env) + DEPARTURE_REQUEST_MS;
    d->transfer_at_ms = env_now_ms(c->env) + TRANSFER_RETRY_MS;
    set_yields(c, rv == 0);
    *ret_keeps_vote = rv != 0;
    return 0;
}

static void continue_request(struct departure *d)
{
    const struct context *c = d->context;
    uint64_t now = env_now_ms(c->env);
    bool has_successor = c->raft->leader != 0 && !is_leader(c);
    struct error e;

    review_yield(c, now >= d->request_until_ms);
    if (now >= d->request_until_ms || (has_successor && !c->fitness->own.yields)) {
        d->request_until_ms = 0;
    } else if (is_leader(c) && !is_transferring(c) && now >= d->transfer_at_ms) {
        d->transfer_at_ms = now + TRANSFER_RETRY_MS;
        if (membership_hand_over(c->membership, 0, &e) != 0) {
            context_log(c, "transfer_failed error=\"%s\"", e.text);
        }
    }
}

static void continue_stop(struct departure *d)
{
    const struct context *c = d->context;
    void (*done)(void *ctx) = d->may_stop;
    uint64_t now = env_now_ms(c->env);

    if (is_transferring(c) && now < d->lead_until_ms) {
        d->vote_until_ms = now + DEPARTURE_STOP_MS;
        return;
    }
    review_yield(c, is_leader(c) || now >= d->vote_until_ms);
    if (!c->fitness->own.yields) {
        d->may_stop = NULL;
        done(c->config->ctx);
    }
}

/* The preferred leader keeps its vote, so that it leads again soon after a restart. */
void departure_stop(struct departure *d, void (*done)(void *ctx))
{
    const struct context *c = d->context;
    bool wants_to_yield =
        c->fitness->own.yields || (c->config->promote_after_ms != 0 && c->config->preferred_leader != c->id);
    uint64_t now = env_now_ms(c->env);
    struct error why;

    if (context_is_stopping(c)) {
        done(c->config->ctx);
        return;
    }
    fitness_set_departure(c->fitness, true, c->fitness->own.yields);
    int rv = wants_to_yield ? check_yield(c, &why) : Q_NOT_FOUND;
    if (rv == Q_CONFLICT) {
        keep_vote(c, why.text);
    }
    set_yields(c, rv == 0);
    /* If the transfer fails, replica_stop() tries again, and logs that. */
    bool transfers = c->raft->leads && membership_next_leader(d->context) != 0 &&
                     membership_hand_over(c->membership, 0, &why) == 0;
    d->request_until_ms = 0;
    d->may_stop = done;
    d->lead_until_ms =
        transfers || c->fitness->own.yields ? now + HANDOVER_WAIT_MS + HANDOVER_TRANSFER_MS : 0;
    d->vote_until_ms = now + DEPARTURE_STOP_MS;
    continue_stop(d);
}

void departure_tick(struct departure *d)
{
    if (context_is_stopping(d->context)) {
        return;
    }
    if (d->may_stop != NULL) {
        continue_stop(d);
    } else if (d->request_until_ms != 0) {
        continue_request(d);
    }
}
