#include "cluster/context/preference.h"

#include <inttypes.h>

#include "cluster/context/fitness.h"
#include "cluster/context/handover.h"

/* The delays are 3 s, 15 s, 75 s, 6 minutes and 31 minutes. */
enum { DELAY_FACTOR = 5, DELAY_STEPS_MAX = 4 };

static uint64_t now_ms(const struct preference *p)
{
    return env_now_ms(p->context->env);
}

static uint64_t preferred_id(const struct preference *p)
{
    return p->context->config->preferred_leader;
}

static uint8_t count_connections(const struct context *c)
{
    unsigned n = 0;

    for (unsigned i = 0; i < members_count(c->members); i++) {
        uint64_t id = members_at(c->members, i)->id;

        n += id != c->id && peers_connected(c->peers, id);
    }
    return (uint8_t)n;
}

/* ---- On the preferred node ---- */

static void announce(struct preference *p, bool is_ready)
{
    const struct context *c = p->context;
    struct candidacy own = {.state = CANDIDACY_NOT_READY, .connections = count_connections(c)};

    if (c->raft->role == CONSENSUS_LEADER && c->raft->term != p->resigned_term) {
        p->resigned_until_ms = 0;
    }
    if (c->stopping || now_ms(p) < p->resigned_until_ms) {
        own.state = CANDIDACY_RESIGNED;
    } else if (is_ready && !p->is_busy) {
        own.state = CANDIDACY_READY;
    }
    fitness_set_candidacy(c->fitness, own);
}

void preference_resign(struct preference *p)
{
    if (preferred_id(p) == p->context->id) {
        p->resigned_term = p->context->raft->term;
        p->resigned_until_ms = now_ms(p) + PREFERENCE_RESIGNED_MS;
        announce(p, false);
    }
}

void preference_set_busy(struct preference *p, bool is_busy)
{
    if (is_busy && !p->is_busy) {
        p->resigned_until_ms = 0;
    }
    p->is_busy = is_busy;
}

/* ---- On the other nodes ---- */

void preference_up(struct preference *p, uint64_t id)
{
    if (id == preferred_id(p)) {
        p->since_ms = now_ms(p);
    }
}

void preference_received(struct preference *p, uint64_t id)
{
    const struct member_fitness *m = fitness_announced(p->context->fitness, id);

    if (id == preferred_id(p) && m != NULL && m->candidacy.state == CANDIDACY_RESIGNED) {
        p->takeovers = p->failures = 0;
    }
}

static void count_takeovers(struct preference *p)
{
    uint64_t leader = p->context->raft->leader, term = p->context->raft->term;

    /* After a vote, a follower may name the old leader in the new term for a moment. */
    if (leader != 0 && (term != p->term || leader != p->leader)) {
        p->takeovers += leader == preferred_id(p) && leader != p->leader;
        p->failures = 0;
        p->leader = leader;
        p->term = term;
        p->since_ms = now_ms(p);
    }
    if (leader == preferred_id(p) && now_ms(p) - p->since_ms >= PREFERENCE_PROVEN_MS) {
        p->takeovers = 1;
    }
}

/* The first takeover adds nothing, so that one crash costs no more than a restart. */
static uint64_t delay_ms(const struct preference *p)
{
    unsigned steps = (p->takeovers > 0 ? p->takeovers - 1 : 0) + p->failures;
    uint64_t ms = PREFERENCE_WAIT_MS;

    for (unsigned i = 0; i < steps && i < DELAY_STEPS_MAX; i++) {
        ms *= DELAY_FACTOR;
    }
    return ms;
}

static bool leads_in_its_place(const struct preference *p)
{
    const struct context *c = p->context;

    return preferred_id(p) != 0 && preferred_id(p) != c->id && c->peers != NULL && !c->stopping &&
           c->raft->leads;
}

static const char *explain_delay(const struct preference *p)
{
    if (p->failures > 0) {
        return "the last transfer failed or a transaction stayed open, so the leader waits before it retries";
    }
    return p->takeovers > 1 ? "it has lost leadership repeatedly, so the leader waits longer"
                            : "it has just connected, or the leader is new";
}

const char *preference_obstacle(const struct preference *p)
{
    if (!leads_in_its_place(p)) {
        return NULL;
    }
    struct context *c = p->context;
    const struct member_fitness *m = fitness_announced(c->fitness, preferred_id(p));

    if (m == NULL) {
        return "it is not connected";
    }
    if (m->preferred_leader != preferred_id(p)) {
        return "its own option preferred-leader does not name it";
    }
    if (m->reasons != 0) {
        return fitness_explain(m->reasons);
    }
    if (m->candidacy.state == CANDIDACY_RESIGNED) {
        return "it has given up leadership on request, or is stopping";
    }
    if (m->candidacy.state != CANDIDACY_READY || m->lags) {
        return "it is catching up, or is busy with a repair or a vacuum";
    }
    if (m->candidacy.connections < count_connections(c)) {
        return "it reaches fewer members than the leader does";
    }
    const char *other = p->obstacle(c, preferred_id(p));
    return other == NULL && now_ms(p) - p->since_ms < delay_ms(p) ? explain_delay(p) : other;
}

/* An attempt counts as a failure until the next term proves otherwise. */
static void attempt_transfer(struct preference *p)
{
    struct context *c = p->context;
    struct error e;

    p->failures++;
    p->since_ms = now_ms(p);
    if (c->handover->open > 0) {
        context_log(c, "transfer_postponed to=%" PRIu64 " transactions=%u", preferred_id(p),
                    c->handover->open);
    } else if (consensus_transfer(c->consensus, preferred_id(p), &e) == 0) {
        context_log(c, "transfer_begun to=%" PRIu64 " because=preferred", preferred_id(p));
    } else {
        context_log(c, "transfer_failed to=%" PRIu64 " error=\"%s\"", preferred_id(p), e.text);
    }
}

void preference_tick(struct preference *p, bool is_ready)
{
    if (preferred_id(p) == 0 || p->context->peers == NULL) {
        return;
    }
    if (preferred_id(p) == p->context->id) {
        announce(p, is_ready);
        return;
    }
    count_takeovers(p);
    if (leads_in_its_place(p) && preference_obstacle(p) == NULL && handover_may_begin(p->context)) {
        attempt_transfer(p);
    }
}
