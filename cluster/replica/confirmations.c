#include "cluster/replica/confirmations.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/context/sqlite_versions.h"
#include "cluster/integrity/fence.h"
#include "cluster/membership/membership.h"
#include "raft_glue/applier.h"
#include "raft_glue/batcher.h"

/* A member that has not applied the entry is asked again after a quarter of the time waited so far. */
enum { RETRY_MIN_US = 500, RETRY_MAX_US = 50000 };

enum {
    REMIND_MS = 200,
    REMIND_FOR_MS = 60000, /* how long the leader continues after the versions have become equal */
};

struct held_entry {
    struct list link;
    uint64_t index, term;
    uint8_t digest[DIGEST_BYTES];
    size_t len;
    uint8_t results[];
};

static struct confirmations *confirmations_of(void *ctx)
{
    return ((struct context *)ctx)->confirmations;
}

static struct held_entry *first_held(const struct confirmations *c)
{
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): an entry leaves the list before it is freed */
    return list_empty(&c->held) ? NULL : CONTAINER_OF(c->held.next, struct held_entry, link);
}

static const struct member_digest *reply_of(const struct confirmations *c, uint64_t id)
{
    for (unsigned i = 0; i < c->count; i++) {
        if (c->replies[i].id == id) {
            return &c->replies[i];
        }
    }
    return NULL;
}

enum verdict { UNDECIDED, CONFIRMED, UNCONFIRMED };

static enum verdict confirmations_judge(const struct confirmations *c, const struct held_entry *entry)
{
    struct consensus_member all[PEERS_MAX];
    unsigned n = consensus_members(c->context->consensus, all, PEERS_MAX), voters = 0, agree = 0, awaited = 0;

    for (unsigned i = 0; i < n; i++) {
        const struct member_digest *reported = reply_of(c, all[i].id);

        if (all[i].role != CONSENSUS_VOTER) {
            continue;
        }
        voters++;
        if (all[i].id == c->context->id) {
            agree++;
        } else if (reported != NULL) {
            agree +=
                reported->known != NOT_KNOWN && memcmp(reported->digest, entry->digest, DIGEST_BYTES) == 0;
        } else {
            awaited += membership_answers(c->context, all[i].id);
        }
    }
    if (agree > voters / 2) {
        return CONFIRMED;
    }
    return awaited > 0 ? UNDECIDED : UNCONFIRMED;
}

static void ask_members(struct confirmations *c, uint64_t index)
{
    struct context *context = c->context;
    uint64_t now = env_now_us(context->env);

    assert(!list_empty(&c->held));
    assert(first_held(c)->index == index);
    for (unsigned i = 0; i < members_count(context->members); i++) {
        uint64_t id = members_at(context->members, i)->id;

        if (id != context->id && reply_of(c, id) == NULL) {
            consensus_send_commit(context->consensus, id, index);
            divergence_ask(context->divergence, id, index);
        }
    }
    if (c->asked_us == 0) {
        c->asked_us = now;
    }
    uint64_t wait = RETRY_MIN_US + (now - c->asked_us) / 4;
    env_timer_start(context->env, c->timer, now + (wait < RETRY_MAX_US ? wait : RETRY_MAX_US));
}

/* Gives the decided entries to the batcher, in order. It asks the members about the first undecided entry if
 * they were not asked yet, or if ASK_AGAIN. */
static void release_decided(struct confirmations *c, bool ask_again)
{
    struct batcher *batcher = c->context->batcher;
    struct held_entry *entry;

    while (!c->context->dead && (entry = first_held(c)) != NULL) {
        enum verdict verdict = confirmations_judge(c, entry);

        if (verdict == UNDECIDED && batcher_waits_for(batcher, entry->index)) {
            if (ask_again || c->asked_us == 0) {
                ask_members(c, entry->index);
            }
            break;
        }
        list_remove(&entry->link);
        c->asked_us = c->count = 0;
        if (verdict == CONFIRMED) {
            batcher_applied(batcher, entry->index, entry->term, cursor_of(entry->results, entry->len));
        } else {
            batcher_fail_unknown(
                batcher, entry->index,
                "no majority got the same result, and members run different versions of SQLite or "
                "of Quorate (docs/run/upgrade.md)");
        }
        free(entry);
    }
    batcher_poll(batcher);
}

static void on_timer(void *owner)
{
    release_decided(owner, true);
}

static void compare_with_leader(struct confirmations *c)
{
    uint64_t index = c->leader_index;
    uint8_t own[DIGEST_BYTES];

    if (applier_digest(c->context->applier, index, own)) {
        c->leader_index = 0;
        if (memcmp(own, c->leader_digest, DIGEST_BYTES) != 0) {
            fence_differs(c->context, index);
        }
    }
}

bool confirmations_needed(const struct confirmations *c)
{
    return !list_empty(&c->held) || c->leader_index != 0 ||
           sqlite_versions_may_differ(c->context->sqlite_versions);
}

void confirmations_applied(void *ctx, uint64_t index, uint64_t term, struct cursor results)
{
    struct confirmations *c = confirmations_of(ctx);
    struct context *context = c->context;
    bool awaited = batcher_waits_for(context->batcher, index);
    size_t len = cursor_left(&results);

    compare_with_leader(c);
    if (list_empty(&c->held) && (!awaited || !sqlite_versions_may_differ(context->sqlite_versions))) {
        batcher_applied(context->batcher, index, term, results);
        return;
    }
    struct held_entry *entry = awaited ? malloc(sizeof *entry + len) : NULL;
    if (entry == NULL) {
        batcher_fail_unknown(context->batcher, index, "out of memory for the result");
        return;
    }
    *entry = (struct held_entry){.index = index, .term = term, .len = len};
    memcpy(entry->digest, applier_position(context->applier)->digest, DIGEST_BYTES);
    if (len > 0) {
        memcpy(entry->results, results.p, len);
    }
    list_push(&c->held, &entry->link);
    env_timer_start(context->env, c->timer, 0);
}

void confirmations_heard(void *ctx, bool is_question, uint64_t index, const struct member_digest *reported)
{
    struct confirmations *c = confirmations_of(ctx);
    struct context *context = c->context;
    const struct held_entry *entry = first_held(c);

    if (is_question && reported->id == context->raft->leader && reported->known == KNOWN &&
        sqlite_versions_may_differ(context->sqlite_versions)) {
        c->leader_index = index;
        memcpy(c->leader_digest, reported->digest, DIGEST_BYTES);
        applier_need(context->applier, index);
        compare_with_leader(c);
    } else if (!is_question && entry != NULL && entry->index == index && reported->known != NOT_YET &&
               reply_of(c, reported->id) == NULL && c->count < PEERS_MAX) {
        c->replies[c->count++] = *reported;
        release_decided(c, false);
    }
}

void confirmations_tick(struct confirmations *c)
{
    struct context *context = c->context;
    uint64_t now = env_now_ms(context->env), index = applier_position(context->applier)->index;

    if (context->raft->leader != 0 && sqlite_versions_may_differ(context->sqlite_versions)) {
        c->remind_until_ms = now + REMIND_FOR_MS;
    }
    if (now >= c->remind_until_ms || now < c->reminded_ms + REMIND_MS || index == 0 ||
        !context->raft->leads) {
        return;
    }
    c->reminded_ms = now;
    for (unsigned i = 0; i < members_count(context->members); i++) {
        if (members_at(context->members, i)->id != context->id) {
            divergence_ask(context->divergence, members_at(context->members, i)->id, index);
        }
    }
}

int confirmations_open(struct confirmations *c, struct error *e)
{
    list_init(&c->held);
    c->timer = env_timer_new(c->context->env, on_timer, c);
    return c->timer != NULL ? 0 : error_set(e, Q_NOMEM, "out of memory for a timer");
}

void confirmations_close(struct confirmations *c)
{
    if (c->timer == NULL) {
        return;
    }
    LIST_EACH_SAFE (&c->held, item) {
        free(CONTAINER_OF(item, struct held_entry, link));
    }
    env_timer_free(c->context->env, c->timer);
}
