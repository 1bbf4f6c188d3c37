#include "cluster/membership/rejoin.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cluster/directory/members.h"
#include "storage/command/abilities.h"

enum {
    FIRST_ASK_MS = 1000, /* a normal first start takes less */
    QUESTION_MS = 2000,
    REQUEST_MS = 12000, /* a member answers a join sooner */
    LOG_INTERVAL_MS = 5000,
};

/* The member list is durable first: after a restart, the node must find its new id there. */
static int take_id(struct rejoin *r, const struct join_answer *answer, struct error *e)
{
    struct context *c = r->context;
    uint64_t old = c->id;

    TRY(members_set(c->members, answer->members, answer->count, e));
    if (members_find_active(c->members, answer->id) == NULL) {
        return error_set(e, Q_CORRUPT, "the new id %" PRIu64 " is not in the list of members", answer->id);
    }
    TRY(consensus_rename(c->consensus, answer->id, e));
    r->renamed(c);
    context_log(c, "rejoined id=%" PRIu64 " was=%" PRIu64, answer->id, old);
    return 0;
}

static void log_waiting(struct rejoin *r, const struct error *why)
{
    uint64_t now = env_now_ms(r->context->env);

    if (now >= r->log_at_ms && !r->context->dead) {
        r->log_at_ms = now + LOG_INTERVAL_MS;
        context_log(r->context, "join_waiting why=\"%s\"", why->text);
    }
}

/* A member that is only late for the first start is told its old id. */
static void on_answer(void *ctx, const struct join_answer *answer, const struct error *failed)
{
    struct rejoin *r = ctx;
    const struct context *c = r->context;
    bool was_request = r->is_own_cluster;
    bool counts = memcmp(answer->cluster_id, c->cluster_id, CLUSTER_ID_BYTES) == 0 && rejoin_is_possible(c) &&
                  !context_is_stopping(c);
    struct error e;

    assert(r->join != NULL);
    if (counts && was_request && failed == NULL && answer->id != c->id && take_id(r, answer, &e) != 0) {
        log_waiting(r, &e);
    } else if (counts && was_request && failed != NULL) {
        log_waiting(r, failed);
    }
    r->is_own_cluster = counts && !was_request;
    r->next += !r->is_own_cluster;
    r->ask_at_ms = env_now_ms(c->env) + (r->is_own_cluster ? 0 : JOIN_AGAIN_MS);
    join_free(r->join);
    r->join = NULL;
}

static void on_closed(void *ctx)
{
    struct rejoin *r = ctx;

    r->join = NULL;
}

static void put_request(const struct context *c, struct join_ask *ask)
{
    const char *address = c->config->advertise;

    ask->id = c->id;
    ask->incarnation = c->raft->meta->incarnation;
    snprintf(ask->address, sizeof ask->address, "%s",
             address != NULL ? address : members_find(c->members, c->id)->address);
    join_ask_set_command_version(ask, COMMAND_VERSION_MAX);
    join_ask_set_rejoins(ask);
    snprintf(ask->cluster_name, sizeof ask->cluster_name, "%s", c->info.name);
    snprintf(ask->semantics, sizeof ask->semantics, "%s", c->info.semantics);
}

static void ask_next(struct rejoin *r)
{
    const struct context *c = r->context;
    const struct bootstrap *b = &c->admission->bootstrap;
    const struct member *member = members_find(c->members, b->others[r->next % b->count].id);
    const char *address = member != NULL ? member->address : NULL;
    struct join_ask ask = {.incarnation = 0};
    const struct join_config config = {
        .env = c->env,
        .addresses = &address,
        .count = 1,
        .certificates = c->config->certificates,
        .secrets = c->config->secrets,
        .ask = &ask,
        .deadline_ms = env_now_ms(c->env) + (r->is_own_cluster ? REQUEST_MS : QUESTION_MS),
        .once = true,
        .done = on_answer,
        .ctx = r,
    };
    struct error ignored;

    if (r->is_own_cluster) {
        put_request(c, &ask);
    }
    if (address == NULL || join_new(&config, &r->join, &ignored) != 0) {
        r->is_own_cluster = false;
        r->next++;
    }
}

void rejoin_tick(struct rejoin *r)
{
    const struct context *c = r->context;

    if (r->join != NULL && c->stopping && !r->closing) {
        r->closing = true;
        join_close(r->join, on_closed);
    }
    if (r->join != NULL || c->stopping || !rejoin_is_possible(c)) {
        return;
    }
    if (r->ask_at_ms == 0) {
        r->ask_at_ms = env_now_ms(c->env) + FIRST_ASK_MS;
    } else if (env_now_ms(c->env) >= r->ask_at_ms) {
        ask_next(r);
    }
}

/* More voters than two survive the next lost disk. Only the Raft configuration is current while the node
 * catches up. */
bool rejoin_awaits_vote(const struct context *c)
{
    const struct member *self = members_find_active(c->members, c->id);

    return c->config->rejoins && consensus_other_voters(c->consensus) == 2 && c->config->voters > 2 &&
           !consensus_is_voter(c->consensus, c->id) && (self == NULL || self->state != MEMBER_STANDBY);
}

void rejoin_close(struct rejoin *r)
{
    join_free(r->join);
}
