#include "cluster/integrity/divergence.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "raft_glue/applier.h"

enum { DIGEST_FRAME_VERSION = 1 };
enum kind { KIND_ASK = 1, KIND_SAY = 2 };
enum counter { G_FENCED, G_DISPUTED, C_INQUIRIES, C_CORRECTIONS };

static const struct metric counter_table[DIVERGENCE_COUNTERS] = {
    [G_FENCED] = {METRIC_GAUGE, "quorate_fenced", NULL,
                  "1 while this node has diverged or damaged data, and serves no requests."},
    [G_DISPUTED] = {METRIC_GAUGE, "quorate_content_disputed", NULL,
                    "1 while data is disputed between members."},
    [C_INQUIRIES] = {METRIC_COUNTER, "quorate_digest_inquiries_total", NULL,
                     "Digest mismatches that made the members compare their data."},
    [C_CORRECTIONS] = {METRIC_COUNTER, "quorate_digest_corrections_total", NULL,
                       "Log entries that corrected a wrong digest."},
};

static struct member_digest *find_member_digest(struct divergence *d, uint64_t id)
{
    for (unsigned i = 0; i < d->count; i++) {
        if (d->digests[i].id == id) {
            return &d->digests[i];
        }
    }
    return NULL;
}

/* True if member ID counts in a majority. While its log is damaged, this node does not know the
 * configuration, and counts every member. */
static bool counts_as_voter(const struct divergence *d, uint64_t id)
{
    return log_damaged(d->context->files->log) ? members_find_active(d->context->members, id) != NULL
                                               : consensus_is_voter(d->context->consensus, id);
}

/* Includes voters that are not in the member list yet. */
static unsigned count_voters(const struct divergence *d)
{
    struct consensus_member all[PEERS_MAX];
    unsigned n = consensus_members(d->context->consensus, all, PEERS_MAX), voters = 0;

    for (unsigned i = 0; i < n; i++) {
        voters += all[i].role == CONSENSUS_VOTER;
    }
    return log_damaged(d->context->files->log) ? members_count(d->context->members) : voters;
}

static enum digest_standing own_standing(const struct divergence *d, uint64_t index)
{
    return d->counted(d->context, index) == DIVERGENCE_RIGHT ? VOUCHED : KNOWN;
}

static void get_own_digest(struct divergence *d, uint64_t index, struct member_digest *ret_own)
{
    *ret_own = (struct member_digest){.id = d->context->id, .has_answered = true, .known = NOT_KNOWN};
    if (applier_digest(d->context->applier, index, ret_own->digest)) {
        ret_own->known = own_standing(d, index);
    } else if (index > applier_position(d->context->applier)->index && !d->fenced) {
        ret_own->known = NOT_YET;
    }
}

static bool is_same_digest(const struct member_digest *a, const struct member_digest *b)
{
    return memcmp(a->digest, b->digest, DIGEST_BYTES) == 0;
}

static bool has_digest(const struct member_digest *s)
{
    return s->has_answered && (s->known == KNOWN || s->known == VOUCHED);
}

static void send_digest(struct divergence *d, uint64_t to, enum kind kind, uint64_t index,
                        const struct member_digest *own)
{
    uint8_t body[DIVERGENCE_FRAME_BYTES] = {DIGEST_FRAME_VERSION, (uint8_t)kind, (uint8_t)own->known};

    put_le64(body + 3, index);
    memcpy(body + 11, own->digest, DIGEST_BYTES);
    context_send(d->context, to, PEERS_BULK, FRAME_DIGEST, body, sizeof body);
}

bool divergence_is_miscounted(const struct divergence *d)
{
    return d->context->raft->meta->miscounted;
}

static bool is_proven(const struct divergence *d)
{
    return d->copy == COPY_PROVEN && !divergence_is_miscounted(d);
}

static void send_ask(struct divergence *d, uint64_t to, uint64_t index, const struct member_digest *own)
{
    static const struct member_digest withheld = {.known = NOT_YET};

    send_digest(d, to, KIND_ASK, index, is_proven(d) ? own : &withheld);
}

static void ask_members(struct divergence *d)
{
    assert(d->is_open);
    d->asked_ms = env_now_ms(d->context->env);
    d->digests[0].known = own_standing(d, d->index); /* this node may vouch by now */
    for (unsigned i = 1; i < d->count; i++) {
        if (!d->digests[i].has_answered) {
            send_ask(d, d->digests[i].id, d->index, &d->digests[0]);
        }
    }
}

/* Sorts the voters that have reported a digest into V: those that agree with WITH, and those that differ. */
static void tally(const struct divergence *d, const struct member_digest *with, struct divergence_verdict *v)
{
    v->agree = v->differ = 0;
    for (unsigned i = 0; i < d->count; i++) {
        const struct member_digest *s = &d->digests[i];
        if (!has_digest(s) || !counts_as_voter(d, s->id)) {
            continue;
        }
        if (is_same_digest(s, with)) {
            v->members[v->agree++] = s->id;
        } else {
            v->others[v->differ++] = s->id;
        }
    }
}

/* Returns the digest that a majority has reported and fills V, or returns NULL. */
static const struct member_digest *find_majority(const struct divergence *d, struct divergence_verdict *v)
{
    unsigned voters = count_voters(d);

    for (unsigned i = 0; i < d->count; i++) {
        if (has_digest(&d->digests[i])) {
            tally(d, &d->digests[i], v);
            if (v->agree > voters / 2) {
                return &d->digests[i];
            }
        }
    }
    return NULL;
}

/* Returns the digest that a member vouches for after a recount, and fills V. Returns NULL if no member
 * vouches, or if two members vouch for different digests. */
static const struct member_digest *find_vouched(const struct divergence *d, struct divergence_verdict *v)
{
    const struct member_digest *found = NULL;

    for (unsigned i = 0; i < d->count; i++) {
        const struct member_digest *s = &d->digests[i];
        if (!s->has_answered || s->known != VOUCHED) {
            continue;
        }
        if (found != NULL && !is_same_digest(found, s)) {
            return NULL;
        }
        found = s;
    }
    if (found != NULL) {
        tally(d, found, v);
    }
    return found;
}

static bool have_all_voters_answered(const struct divergence *d)
{
    for (unsigned i = 0; i < d->count; i++) {
        if (!d->digests[i].has_answered && counts_as_voter(d, d->digests[i].id)) {
            return false;
        }
    }
    return true;
}

/* Adds member ID to the voters that differ from this node, or removes it. */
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

/* Updates the list of differing voters from the answers; a member that has not answered keeps its place. True
 * if a voter differs, or if this node is suspect and no member has answered. */
static bool is_contradicted(struct divergence *d)
{
    const struct member_digest *self = &d->digests[0];
    bool has_any_answer = false;

    for (unsigned i = 1; i < d->count; i++) {
        const struct member_digest *s = &d->digests[i];
        if (s->has_answered) {
            set_against(d, s->id, has_digest(s) && counts_as_voter(d, s->id) && !is_same_digest(s, self));
            has_any_answer = true;
        }
    }
    for (unsigned i = d->against_count; i-- > 0;) {
        if (members_find_active(d->context->members, d->against[i]) == NULL) {
            set_against(d, d->against[i], false);
        }
    }
    return d->against_count > 0 || (d->suspect && !has_any_answer);
}

static bool differs_from_leader(struct divergence *d)
{
    const struct member_digest *leader = find_member_digest(d, d->context->raft->leader);

    return leader != NULL && has_digest(leader) && !is_same_digest(leader, &d->digests[0]);
}

static void set_disputed(struct divergence *d, bool disputed)
{
    d->disputed = disputed;
    d->is_complete = d->is_complete && disputed;
    d->against_count = disputed ? d->against_count : 0;
    metric_set(&d->counters[G_DISPUTED], disputed);
}

void divergence_settle(struct divergence *d)
{
    d->is_open = d->suspect = d->comparing = false;
    d->settled_index = d->index;
    set_disputed(d, false);
}

static bool is_about_recount(const struct divergence *d)
{
    return d->counted(d->context, d->index) != DIVERGENCE_NOT_COUNTED;
}

static bool is_late(const struct divergence *d)
{
    return env_now_ms(d->context->env) - d->since_ms >=
           (d->disputed && !is_about_recount(d) ? DIVERGENCE_RENEW_MS : DIVERGENCE_PATIENCE_MS);
}

static void decide(struct divergence *d)
{
    struct divergence_verdict v = {.index = d->index, .is_comparison = d->comparing};
    const struct member_digest *self = &d->digests[0], *winner = find_vouched(d, &v);
    bool late = is_late(d), was_disputed = d->disputed;

    assert(d->is_open);
    if (winner == NULL && (is_about_recount(d) || divergence_is_miscounted(d)) &&
        !have_all_voters_answered(d) && !late) {
        return; /* a member that has not answered yet may be the one whose digest was right */
    }
    if (winner == NULL) {
        winner = find_majority(d, &v);
        if (winner != NULL && divergence_is_miscounted(d) && is_same_digest(winner, self) &&
            is_contradicted(d)) {
            winner = NULL; /* this majority may consist of copies of one wrong row */
        }
    }
    /* No majority outvotes a node that has applied entries which the others have lost. Otherwise:
     * 1. This node applies acknowledged writes, and the other members lose them.
     * 2. A new member copies their database, so a majority has a digest without these writes.
     * 3. This node is fenced, and the last copy of the writes is replaced. */
    if (winner != NULL && d->has_last_copy && !is_same_digest(winner, self)) {
        winner = NULL;
    }
    v.majority = winner != NULL;
    if (v.majority && !is_same_digest(winner, self)) {
        divergence_settle(d);
        divergence_set_fenced(d, true);
        d->outvoted(d->context, &v);
        return;
    }
    if (!v.majority && !have_all_voters_answered(d) && !late) {
        return;
    }
    if (!v.majority) {
        tally(d, self, &v);
    }
    v.is_certain = v.agree == count_voters(d) || (winner != NULL && winner->known == VOUCHED);
    if (v.majority || !is_contradicted(d)) {
        divergence_settle(d);
        d->settled(d->context, &v);
        return;
    }
    d->comparing = false;
    d->is_complete = have_all_voters_answered(d);
    set_disputed(d, true);
    if (!was_disputed) {
        d->suspect = d->suspect || differs_from_leader(d); /* no header shows that while nobody writes */
        d->undecided(d->context, &v);
    }
}

/* Returns false if this node is fenced, or does not know its digest at INDEX. */
static bool open_uncounted(struct divergence *d, uint64_t index)
{
    struct member_digest own;

    get_own_digest(d, index, &own);
    if (d->fenced || !has_digest(&own)) {
        return false;
    }
    d->digests[0] = own;
    d->count = 1;
    for (unsigned i = 0; i < members_count(d->context->members); i++) {
        uint64_t id = members_at(d->context->members, i)->id;
        if (id != d->context->id && d->count < PEERS_MAX) {
            d->digests[d->count++] = (struct member_digest){.id = id};
        }
    }
    d->is_open = true;
    d->copy_scan_ms = 0;
    d->suspect = d->suspect && d->disputed;
    d->comparing = false;
    d->index = index;
    d->since_ms = env_now_ms(d->context->env);
    return true;
}

static bool open_inquiry(struct divergence *d, uint64_t index)
{
    bool is_open = open_uncounted(d, index);

    metric_add(&d->counters[C_INQUIRIES], is_open && !d->disputed);
    return is_open;
}

void divergence_differs(struct divergence *d, uint64_t index)
{
    uint64_t leader = d->context->raft->leader;

    if (d->disputed || (d->is_open && d->index == index)) {
        d->suspect = true; /* an ASK may have opened the inquiry before the batch header arrived */
        return;
    }
    if (d->is_open || !open_inquiry(d, index)) {
        return; /* one inquiry at a time: a later header shows the difference again */
    }
    d->suspect = true;
    if (leader != 0 && leader != d->context->id) {
        set_against(d, leader, true);
    }
    ask_members(d);
    decide(d);
}

static bool compare(struct divergence *d, uint64_t index, bool (*open)(struct divergence *, uint64_t))
{
    if ((d->is_open && !d->disputed) || !open(d, index)) {
        return false;
    }
    d->comparing = true;
    ask_members(d);
    decide(d);
    return true;
}

bool divergence_compare(struct divergence *d, uint64_t index)
{
    return compare(d, index, open_inquiry);
}

bool divergence_poll(struct divergence *d, uint64_t index)
{
    return compare(d, index, open_uncounted);
}

bool divergence_is_comparing(const struct divergence *d)
{
    return d->is_open && (d->comparing || !d->disputed);
}

static void record_answer(struct divergence *d, const struct member_digest *reported)
{
    struct member_digest *place = find_member_digest(d, reported->id);

    if (reported->known != NOT_YET && place != NULL) {
        *place = *reported;
        decide(d);
    }
}

static void on_ask(struct divergence *d, uint64_t index, const struct member_digest *reported)
{
    struct member_digest own;

    get_own_digest(d, index, &own);
    if (d->fenced &&
        (d->is_outvoted || (has_digest(&own) && has_digest(reported) && !is_same_digest(&own, reported)))) {
        own = (struct member_digest){.id = own.id, .has_answered = true, .known = NOT_KNOWN};
    }
    if (d->counted(d->context, index) == DIVERGENCE_COUNTING) {
        own = (struct member_digest){.id = own.id, .has_answered = true, .known = NOT_YET};
    }
    if (!is_proven(d) && has_digest(&own) && has_digest(reported) && !is_same_digest(&own, reported)) {
        d->copy_scan_ms = 0;
        send_digest(d, reported->id, KIND_SAY, index, &(struct member_digest){.known = NOT_YET});
    } else {
        send_digest(d, reported->id, KIND_SAY, index, &own);
    }
    if (d->fenced || !has_digest(&own) || !has_digest(reported) || is_same_digest(&own, reported)) {
        return;
    }
    if ((!d->is_open || (d->disputed && own.known == VOUCHED && d->index != index)) &&
        index != d->settled_index && open_inquiry(d, index)) {
        if (find_member_digest(d, reported->id) != NULL) {
            *find_member_digest(d, reported->id) = *reported;
        }
        ask_members(d);
    }
    if (d->is_open && d->index == index) {
        record_answer(d, reported);
    }
}

static void on_idle_answer(struct divergence *d, const struct member_digest *reported)
{
    struct member_digest own;

    if (d->idle.is_answered || d->is_open || d->disputed) {
        return;
    }
    d->idle.is_answered = reported->known != NOT_YET;
    get_own_digest(d, d->idle.index, &own);
    if (has_digest(&own) && has_digest(reported) && !is_same_digest(&own, reported)) {
        divergence_differs(d, d->idle.index);
    }
}

/* No header follows the last entry, so a follower asks the leader about it. */
static void compare_when_idle(struct divergence *d)
{
    const struct context *c = d->context;
    uint64_t now = env_now_ms(c->env), index = applier_position(c->applier)->index;
    uint64_t leader = c->raft->leader;

    if (index != d->idle.index || index == 0 || leader == 0 || leader == c->id || d->fenced) {
        d->idle = (struct idle_comparison){.index = index, .since_ms = now};
    } else if (!d->idle.is_answered && !d->is_open && !d->disputed &&
               now - d->idle.since_ms >= DIVERGENCE_IDLE_MS) {
        struct member_digest own;

        d->idle.since_ms = now;
        get_own_digest(d, index, &own);
        send_ask(d, leader, index, &own);
    }
}

int divergence_received(struct divergence *d, uint64_t from, const uint8_t *body, size_t n, struct error *e)
{
    struct cursor c = cursor_of(body, n);
    uint8_t version = cursor_u8(&c), kind = cursor_u8(&c), known = cursor_u8(&c);
    uint64_t index = cursor_u64(&c);
    const uint8_t *digest = cursor_bytes(&c, DIGEST_BYTES);
    struct member_digest reported = {.id = from, .has_answered = true, .known = known};

    if (!c.bad && version != DIGEST_FRAME_VERSION) {
        return error_set(e, Q_MISMATCH, "a statement about a digest of version %u, this node knows %d",
                         (unsigned)version, DIGEST_FRAME_VERSION);
    }
    if (c.bad || cursor_left(&c) != 0 || (kind != KIND_ASK && kind != KIND_SAY) || known > VOUCHED ||
        index == 0 || from == d->context->id || members_find_active(d->context->members, from) == NULL) {
        return error_set(e, Q_CORRUPT, "a statement about a digest of %zu bytes is not understood", n);
    }
    memcpy(reported.digest, digest, DIGEST_BYTES);
    if (kind == KIND_ASK) {
        on_ask(d, index, &reported);
    } else if (d->is_open && index == d->index) {
        record_answer(d, &reported);
    } else if (index == d->idle.index && from == d->context->raft->leader) {
        on_idle_answer(d, &reported);
    }
    return 0;
}

void divergence_tick(struct divergence *d)
{
    compare_when_idle(d);
    if (d->is_open && env_now_ms(d->context->env) - d->asked_ms >= DIVERGENCE_REPEAT_MS) {
        ask_members(d);
        decide(d);
    }
    if (d->disputed && !d->comparing && (!d->is_open || is_late(d)) &&
        open_inquiry(d, applier_position(d->context->applier)->index)) {
        ask_members(d);
    }
}

void divergence_set_fenced(struct divergence *d, bool fenced)
{
    d->is_open = d->suspect = d->comparing = false;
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

void divergence_restore_dispute(struct divergence *d)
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
