#include "cluster/integrity/divergence.h"

#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "raft_glue/applier.h"

enum { DIGEST_FRAME_VERSION = 1 };
enum kind { KIND_ASK = 1, KIND_SAY = 2 };
enum counter { G_FENCED, G_DISPUTED, C_INQUIRIES, C_CORRECTIONS };

static const struct metric counter_table[DIVERGENCE_COUNTERS] = {
    [G_FENCED] = {METRIC_GAUGE, "quorate_fenced", NULL,
                  "1 while this node has wrong data and answers no requests."},
    [G_DISPUTED] = {METRIC_GAUGE, "quorate_content_disputed", NULL,
                    "1 while data is disputed between members."},
    [C_INQUIRIES] = {METRIC_COUNTER, "quorate_digest_inquiries_total", NULL,
                     "Differences for which the members compared their data."},
    [C_CORRECTIONS] = {METRIC_COUNTER, "quorate_digest_corrections_total", NULL,
                       "Log entries that corrected a wrong digest."},
};

static struct member_digest *statement_of(struct divergence *d, uint64_t id)
{
    for (unsigned i = 0; i < d->count; i++) {
        if (d->statements[i].id == id) {
            return &d->statements[i];
        }
    }
    return NULL;
}

/* Whether ID counts in a majority: while its log is damaged this node does not know the configuration, and
 * counts every member. */
static bool votes(const struct divergence *d, uint64_t id)
{
    return consensus_recovering(d->context->consensus) ? members_in(d->context->members, id) != NULL
                                                       : consensus_is_voter(d->context->consensus, id);
}

/* Also those that are not in the member list yet. */
static unsigned count_voters(const struct divergence *d)
{
    struct consensus_member all[PEERS_MAX];
    unsigned n = consensus_members(d->context->consensus, all, PEERS_MAX), voters = 0;

    for (unsigned i = 0; i < n; i++) {
        voters += all[i].role == CONSENSUS_VOTER;
    }
    return consensus_recovering(d->context->consensus) ? members_count(d->context->members) : voters;
}

static void state_own(struct divergence *d, uint64_t index, struct member_digest *ret_statement)
{
    *ret_statement = (struct member_digest){.id = d->context->id, .spoke = true, .known = NOT_KNOWN};
    if (applier_digest(d->context->applier, index, ret_statement->digest)) {
        ret_statement->known = d->counted(d->context, index) == DIVERGENCE_RIGHT ? VOUCHED : KNOWN;
    } else if (index > applier_position(d->context->applier)->index && !d->fenced) {
        ret_statement->known = NOT_YET;
    }
}

static bool same(const struct member_digest *a, const struct member_digest *b)
{
    return memcmp(a->digest, b->digest, DIGEST_BYTES) == 0;
}

static bool has_digest(const struct member_digest *s)
{
    return s->spoke && (s->known == KNOWN || s->known == VOUCHED);
}

static void send(struct divergence *d, uint64_t to, enum kind kind, uint64_t index,
                 const struct member_digest *own)
{
    uint8_t body[DIVERGENCE_FRAME_BYTES] = {DIGEST_FRAME_VERSION, (uint8_t)kind, (uint8_t)own->known};

    put_le64(body + 3, index);
    memcpy(body + 11, own->digest, DIGEST_BYTES);
    context_send(d->context, to, PEERS_BULK, FRAME_DIGEST, body, sizeof body);
}

static void ask_divergence(struct divergence *d)
{
    d->asked_ms = env_now_ms(d->context->env);
    state_own(d, d->index, &d->statements[0]); /* it may vouch by now */
    for (unsigned i = 1; i < d->count; i++) {
        if (!d->statements[i].spoke) {
            send(d, d->statements[i].id, KIND_ASK, d->index, &d->statements[0]);
        }
    }
}

/* The voters that state the digest of WITH, and those that state another. */
static void count(const struct divergence *d, const struct member_digest *with, struct divergence_verdict *v)
{
    v->agree = v->differ = 0;
    for (unsigned i = 0; i < d->count; i++) {
        const struct member_digest *s = &d->statements[i];
        if (!has_digest(s) || !votes(d, s->id)) {
            continue;
        }
        if (same(s, with)) {
            v->members[v->agree++] = s->id;
        } else {
            v->others[v->differ++] = s->id;
        }
    }
}

/* A statement that a majority makes, with V filled; NULL: there is none. */
static const struct member_digest *find_majority(const struct divergence *d, struct divergence_verdict *v)
{
    unsigned voters = count_voters(d);

    for (unsigned i = 0; i < d->count; i++) {
        if (has_digest(&d->statements[i])) {
            count(d, &d->statements[i], v);
            if (v->agree > voters / 2) {
                return &d->statements[i];
            }
        }
    }
    return NULL;
}

/* The digest of a member that has just recounted its rows and found it right, with V filled; NULL: none, or
 * they contradict each other. */
static const struct member_digest *find_vouched(const struct divergence *d, struct divergence_verdict *v)
{
    const struct member_digest *found = NULL;

    for (unsigned i = 0; i < d->count; i++) {
        const struct member_digest *s = &d->statements[i];
        if (!s->spoke || s->known != VOUCHED) {
            continue;
        }
        if (found != NULL && !same(found, s)) {
            return NULL;
        }
        found = s;
    }
    if (found != NULL) {
        count(d, found, v);
    }
    return found;
}

static bool all_spoke(const struct divergence *d)
{
    for (unsigned i = 0; i < d->count; i++) {
        if (!d->statements[i].spoke && votes(d, d->statements[i].id)) {
            return false;
        }
    }
    return true;
}

/* ID has another content than this node, or not any more. */
static void set_against(struct divergence *d, uint64_t id, bool against)
{
    unsigned i = 0;

    while (i < d->against_count && d->against[i] != id) {
        i++;
    }
    if (!against && i < d->against_count) {
        d->against[i] = d->against[--d->against_count];
    } else if (against && i == d->against_count && i < PEERS_MAX) {
        d->against[d->against_count++] = id;
    }
}

/* Whether this node is contradicted, by what the members have said; a silent member keeps its statement. */
static bool is_contradicted(struct divergence *d)
{
    const struct member_digest *self = &d->statements[0];
    bool heard = false;

    for (unsigned i = 1; i < d->count; i++) {
        const struct member_digest *s = &d->statements[i];
        if (s->spoke) {
            set_against(d, s->id, has_digest(s) && votes(d, s->id) && !same(s, self));
            heard = true;
        }
    }
    for (unsigned i = d->against_count; i-- > 0;) {
        if (members_in(d->context->members, d->against[i]) == NULL) {
            set_against(d, d->against[i], false);
        }
    }
    return d->against_count > 0 || (d->suspect && !heard);
}

static void set_disputed(struct divergence *d, bool disputed)
{
    d->disputed = disputed;
    d->against_count = disputed ? d->against_count : 0;
    metric_set(&d->counters[G_DISPUTED], disputed);
}

void divergence_settle(struct divergence *d)
{
    d->open = d->suspect = d->comparing = false;
    d->settled_index = d->index;
    set_disputed(d, false);
}

static bool is_late(const struct divergence *d)
{
    bool counted = d->counted(d->context, d->index) != DIVERGENCE_NOT_COUNTED;

    return env_now_ms(d->context->env) - d->since_ms >=
           (d->disputed && !counted ? DIVERGENCE_RENEW_MS : DIVERGENCE_PATIENCE_MS);
}

static void decide(struct divergence *d)
{
    struct divergence_verdict v = {.index = d->index};
    const struct member_digest *self = &d->statements[0], *most = find_vouched(d, &v);
    bool late = is_late(d), was_disputed = d->disputed;

    if (most == NULL && d->counted(d->context, d->index) != DIVERGENCE_NOT_COUNTED && !all_spoke(d) &&
        !late) {
        return; /* a member that has not answered yet may be the one whose digest was right */
    }
    most = most != NULL ? most : find_majority(d, &v);
    most = most != NULL && d->keeps && !same(most, self) ? NULL : most;
    v.majority = most != NULL;
    if (v.majority && !same(most, self)) {
        divergence_settle(d);
        divergence_set_fenced(d, true);
        d->odd(d->context, &v);
        return;
    }
    if (!v.majority && !all_spoke(d) && !late) {
        return;
    }
    if (!v.majority) {
        count(d, self, &v);
    }
    if (v.majority || !is_contradicted(d)) {
        divergence_settle(d);
        d->settled(d->context, &v);
        return;
    }
    d->comparing = false;
    set_disputed(d, true);
    if (!was_disputed) {
        d->undecided(d->context, &v);
    }
}

/* False: this node cannot say what it has there. */
static bool open_inquiry(struct divergence *d, uint64_t index)
{
    struct member_digest own;

    state_own(d, index, &own);
    if (d->fenced || !has_digest(&own)) {
        return false;
    }
    d->statements[0] = own;
    d->count = 1;
    for (unsigned i = 0; i < members_count(d->context->members); i++) {
        uint64_t id = members_at(d->context->members, i)->id;
        if (id != d->context->id && d->count < PEERS_MAX) {
            d->statements[d->count++] = (struct member_digest){.id = id};
        }
    }
    d->open = true;
    d->suspect = d->suspect && d->disputed;
    d->comparing = false;
    d->index = index;
    d->since_ms = env_now_ms(d->context->env);
    metric_add(&d->counters[C_INQUIRIES], !d->disputed);
    return true;
}

void divergence_differs(struct divergence *d, uint64_t index)
{
    uint64_t leader = consensus_leader(d->context->consensus);

    if (d->disputed || (d->open && d->index == index)) {
        d->suspect = true; /* a member that was asked about it sees it in a header, too */
        return;
    }
    if (d->open || !open_inquiry(d, index)) {
        return; /* one after the other: what differs now will differ then */
    }
    d->suspect = true;
    if (leader != 0 && leader != d->context->id) {
        set_against(d, leader, true);
    }
    ask_divergence(d);
    decide(d);
}

bool divergence_compare(struct divergence *d, uint64_t index)
{
    if ((d->open && !d->disputed) || !open_inquiry(d, index)) {
        return false;
    }
    d->comparing = true;
    ask_divergence(d);
    decide(d);
    return true;
}

void divergence_ask(struct divergence *d, uint64_t to, uint64_t index)
{
    struct member_digest own;

    state_own(d, index, &own);
    send(d, to, KIND_ASK, index, &own);
}

bool divergence_compares(const struct divergence *d)
{
    return d->open && (d->comparing || !d->disputed);
}

static void note(struct divergence *d, const struct member_digest *said)
{
    struct member_digest *place = statement_of(d, said->id);

    if (said->known != NOT_YET && place != NULL) {
        *place = *said;
        decide(d);
    }
}

static void on_ask(struct divergence *d, uint64_t index, const struct member_digest *said)
{
    struct member_digest own;

    state_own(d, index, &own);
    if (d->fenced && has_digest(&own) && has_digest(said) && !same(&own, said)) {
        own = (struct member_digest){.id = own.id, .spoke = true, .known = NOT_KNOWN};
    }
    if (d->counted(d->context, index) == DIVERGENCE_COUNTING) {
        own = (struct member_digest){.id = own.id, .spoke = true, .known = NOT_YET};
    }
    send(d, said->id, KIND_SAY, index, &own);
    if (d->fenced || !has_digest(&own) || !has_digest(said) || same(&own, said)) {
        return;
    }
    if ((!d->open || (d->disputed && own.known == VOUCHED && d->index != index)) &&
        index != d->settled_index && open_inquiry(d, index)) {
        if (statement_of(d, said->id) != NULL) {
            *statement_of(d, said->id) = *said;
        }
        ask_divergence(d);
    }
    if (d->open && d->index == index) {
        note(d, said);
    }
}

int divergence_received(struct divergence *d, uint64_t from, const uint8_t *body, size_t n, struct error *e)
{
    struct cursor c = cursor_of(body, n);
    uint8_t version = cursor_u8(&c), kind = cursor_u8(&c), known = cursor_u8(&c);
    uint64_t index = cursor_u64(&c);
    const uint8_t *digest = cursor_bytes(&c, DIGEST_BYTES);
    struct member_digest said = {.id = from, .spoke = true, .known = known};

    if (!c.bad && version != DIGEST_FRAME_VERSION) {
        return error_set(e, Q_MISMATCH, "a statement about a digest of version %u, this node knows %d",
                         (unsigned)version, DIGEST_FRAME_VERSION);
    }
    if (c.bad || cursor_left(&c) != 0 || (kind != KIND_ASK && kind != KIND_SAY) || known > VOUCHED ||
        index == 0 || from == d->context->id || members_in(d->context->members, from) == NULL) {
        return error_set(e, Q_CORRUPT, "a statement about a digest of %zu bytes is not understood", n);
    }
    memcpy(said.digest, digest, DIGEST_BYTES);
    if (d->heard != NULL) {
        d->heard(d->context, kind == KIND_ASK, index, &said);
    }
    if (kind == KIND_ASK) {
        on_ask(d, index, &said);
    } else if (d->open && index == d->index) {
        note(d, &said);
    }
    return 0;
}

void divergence_tick(struct divergence *d)
{
    if (d->open && env_now_ms(d->context->env) - d->asked_ms >= DIVERGENCE_REPEAT_MS) {
        ask_divergence(d);
        decide(d);
    }
    if (d->disputed && !d->comparing && (!d->open || is_late(d)) &&
        open_inquiry(d, applier_position(d->context->applier)->index)) {
        ask_divergence(d);
    }
}

void divergence_set_fenced(struct divergence *d, bool fenced)
{
    d->open = d->suspect = d->comparing = false;
    d->fenced = fenced;
    set_disputed(d, false);
    metric_set(&d->counters[G_FENCED], fenced);
}

unsigned divergence_against(const struct divergence *d, uint64_t ret_ids[PEERS_MAX])
{
    unsigned count = d->disputed ? d->against_count : 0;

    memcpy(ret_ids, d->against, count * sizeof d->against[0]);
    return count;
}

void divergence_remember(struct divergence *d)
{
    d->suspect = true;
    set_disputed(d, true);
}

void divergence_init(struct divergence *d)
{
    memcpy(d->counters, counter_table, sizeof counter_table);
}

void divergence_corrected(struct divergence *d)
{
    metric_add(&d->counters[C_CORRECTIONS], 1);
}
