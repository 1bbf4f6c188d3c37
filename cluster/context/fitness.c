#include "cluster/context/fitness.h"

#include <inttypes.h>
#include <string.h>

#include "cluster/context/handover.h"
#include "cluster/directory/members.h"
#include "raft_glue/applier.h"

enum {
    LAGS_AT = 5,
    MEMORY_AT = 6,
    TABLE_AT = 14,
    TAIL_BYTES = 17 + REPLICA_ZONE_MAX, /* after the table */
    LAG_MS = 500,
    /* Disks that hang on the same entry are found within this time, so none of them is taken for fit. */
    HANG_SPREAD_MS = 500,
    /* In election timeouts. */
    LEADERLESS_ELECTIONS = 4, /* then an unfit node campaigns */
    RETRY_ELECTIONS = 3,      /* between two transfers; one that fails takes one */

    CANNOT_COMMIT = UNFIT_DISK_HANGS | UNFIT_NO_MAJORITY,
    TAKES_NO_WRITES = CANNOT_COMMIT | UNFIT_CLOCK | UNFIT_NO_MEMORY,
};

/* The worst reason comes first. */
static const struct reason_words {
    enum unfit_reason reason;
    const char *name, *text;
} reason_words[] = {
    {UNFIT_NO_MEMORY, "no_memory", "it has no memory for a write"},
    {UNFIT_FILES_MISSING, "files_missing", "its files were deleted, moved or replaced"},
    {UNFIT_DISK_HANGS, "disk_hangs", "its disk hangs"},
    {UNFIT_NO_MAJORITY, "no_majority", "it reaches no majority of voters whose disks work"},
    {UNFIT_CLOCK, "clock", "its clock is far from that of the majority"},
    {UNFIT_DISK_FULL, "disk_full", "its disk is full"},
    {UNFIT_DISK_NEARLY_FULL, "disk_nearly_full", "its disk is nearly full"},
    {UNFIT_DISK_SLOW, "disk_slow", "its disk is far slower than the others"},
    {0, "unfit", "it reports that it is unfit to lead"},
};

static const struct reason_words *words_for(unsigned reasons)
{
    const struct reason_words *words = reason_words;

    while (words->reason != 0 && (reasons & words->reason) == 0) {
        words++;
    }
    return words;
}

const char *fitness_explain(unsigned reasons)
{
    return words_for(reasons)->text;
}

/* ---- The other members ---- */

const struct member_fitness *fitness_announced(const struct fitness *f, uint64_t id)
{
    unsigned i = member_slots_find(&f->slots, id);

    return id != 0 && i < PEERS_MAX && peers_connected(f->context->peers, id) ? &f->members[i] : NULL;
}

const struct member_fitness *fitness_member(const struct fitness *f, uint64_t id)
{
    return id == f->context->id ? &f->own : fitness_announced(f, id);
}

unsigned fitness_of(const struct fitness *f, uint64_t id)
{
    const struct member_fitness *m = fitness_member(f, id);

    return m != NULL ? m->reasons : 0;
}

const char *fitness_zone(const struct fitness *f, uint64_t id)
{
    const struct member_fitness *m = fitness_announced(f, id);

    if (id == f->context->id && f->context->config->zone != NULL) {
        return f->context->config->zone;
    }
    return m != NULL ? m->zone : "";
}

void fitness_up(struct fitness *f, uint64_t id)
{
    const char *zone = fitness_zone(f, f->context->id);
    size_t zone_bytes = strnlen(zone, REPLICA_ZONE_MAX);
    uint8_t body[TABLE_AT + MEMBER_MEMORY_TABLE_MAX + TAIL_BYTES] = {(uint8_t)f->own.reasons,
                                                                     [LAGS_AT] = f->own.lags};

    put_le32(body + 1, f->own.disk_wait_ms);
    put_le64(body + MEMORY_AT, f->context->config->memory_bytes);
    size_t n = TABLE_AT + member_memory_encode(&f->memory, body + TABLE_AT);
    put_le64(body + n, f->context->config->preferred_leader);
    n += sizeof(uint64_t);
    body[n++] = f->own.candidacy.state;
    body[n++] = f->own.candidacy.connections;
    body[n++] = f->own.is_unsafe_guard;
    body[n++] = f->own.stops;
    body[n++] = f->own.yields;
    put_le32(body + n, (uint32_t)zone_bytes);
    n += sizeof(uint32_t);
    memcpy(body + n, zone, zone_bytes);
    context_send(f->context, id, PEERS_URGENT, FRAME_FITNESS, body, n + zone_bytes);
}

static void announce_change(struct fitness *f)
{
    for (unsigned i = 0; i < PEERS_MAX; i++) {
        if (f->slots.id[i] != 0) {
            fitness_up(f, f->slots.id[i]);
        }
    }
}

static void read_departure_and_zone(struct cursor *c, struct member_fitness *announced)
{
    announced->moves_votes = true;
    announced->stops = cursor_u8(c) != 0;
    announced->yields = cursor_u8(c) != 0;
    struct cursor zone = cursor_blob(c);
    c->bad = c->bad || cursor_left(&zone) > REPLICA_ZONE_MAX;
    if (!c->bad && cursor_left(&zone) > 0) {
        memcpy(announced->zone, zone.p, cursor_left(&zone));
    }
}

int fitness_received(struct fitness *f, uint64_t from, const uint8_t *body, size_t n, struct error *e)
{
    struct cursor c = cursor_of(body, n);
    struct member_fitness announced = {.reasons = cursor_u8(&c)};

    announced.disk_wait_ms = cursor_u32(&c);
    announced.lags = cursor_u8(&c) != 0;
    uint64_t memory_bytes = cursor_u64(&c);
    const struct cursor table = c;
    member_memory_skip(&c);
    announced.preferred_leader = cursor_u64(&c);
    announced.candidacy.state = cursor_u8(&c);
    announced.candidacy.connections = cursor_u8(&c);
    announced.is_unsafe_guard = cursor_left(&c) > 0 && cursor_u8(&c) != 0;
    if (cursor_left(&c) > 0) {
        read_departure_and_zone(&c, &announced);
    }
    if (c.bad) {
        return error_set(e, Q_CORRUPT, "a frame of %zu bytes about the fitness to lead is not understood", n);
    }
    if (member_slots_find(&f->slots, from) == PEERS_MAX) {
        fitness_up(f, from); /* it has missed the changes since the connection came up */
    }
    unsigned i = member_slots_take(&f->slots, f->context->members, from);
    if (i < PEERS_MAX) {
        f->members[i] = announced;
    }
    if (member_memory_merge(&f->memory, from, memory_bytes, table)) {
        announce_change(f);
    }
    return 0;
}

/* ---- This node ---- */

bool fitness_is_left_behind(const struct fitness *f)
{
    uint64_t leader = f->context->raft->leader;

    return fitness_disk_hangs(f) && leader != 0 && leader != f->context->id;
}

static bool has_lasted(const struct fitness *f, uint64_t since_ms, unsigned elections)
{
    return env_now_ms(f->context->env) - since_ms >= elections * (uint64_t)f->context->config->election_ms;
}

static enum consensus_claim own_claim(const struct fitness *f)
{
    if (f->successor == 0) {
        return CONSENSUS_MAY_LEAD;
    }
    if (f->context->raft->role == CONSENSUS_LEADER) {
        return (f->own.reasons & TAKES_NO_WRITES) != 0 ? CONSENSUS_FOLLOWS_ONLY : CONSENSUS_MAY_LEAD;
    }
    return f->leaderless_ms != 0 && has_lasted(f, f->leaderless_ms, LEADERLESS_ELECTIONS)
               ? CONSENSUS_REPLICATES_ONLY
               : CONSENSUS_FOLLOWS_ONLY;
}

static void find_successor(struct fitness *f)
{
    struct context *c = f->context;
    bool waits_for_others = (f->own.reasons & ~(unsigned)CANNOT_COMMIT) == 0 &&
                            env_now_ms(c->env) - f->changed_ms < HANG_SPREAD_MS;

    f->successor = f->own.reasons == 0 || waits_for_others || c->peers == NULL ? 0 : f->fitter_voter(c);
    consensus_set_claim(c->consensus, own_claim(f));
}

void fitness_set(struct fitness *f, enum unfit_reason reason, bool applies)
{
    if (((f->own.reasons & reason) != 0) == applies) {
        return;
    }
    f->own.reasons ^= reason;
    f->changed_ms = env_now_ms(f->context->env);
    announce_change(f);
    find_successor(f);
}

void fitness_set_disk_wait(struct fitness *f, uint32_t ms)
{
    if (ms != f->own.disk_wait_ms) {
        f->own.disk_wait_ms = ms;
        announce_change(f);
    }
}

void fitness_set_candidacy(struct fitness *f, struct candidacy candidacy)
{
    if (candidacy.state != f->own.candidacy.state || candidacy.connections != f->own.candidacy.connections) {
        f->own.candidacy = candidacy;
        announce_change(f);
    }
}

void fitness_set_unsafe_guard(struct fitness *f, bool is_unsafe)
{
    if (is_unsafe != f->own.is_unsafe_guard) {
        f->own.is_unsafe_guard = is_unsafe;
        announce_change(f);
    }
}

void fitness_set_departure(struct fitness *f, bool stops, bool yields)
{
    if (stops != f->own.stops || yields != f->own.yields) {
        f->own.stops = stops;
        f->own.yields = yields;
        announce_change(f);
    }
}

/* Open transactions get time to end. So do writes that wait for the room of the ballast: after a transfer,
 * this node could not tell their outcome. */
static bool may_transfer_now(const struct fitness *f)
{
    const struct context *c = f->context;
    bool writes_wait = (applier_lacks_room(c->applier) || member_files_lack_room(c->files)) &&
                       env_now_ms(c->env) - f->changed_ms < HANDOVER_WAIT_MS;

    return (f->own.reasons & TAKES_NO_WRITES) != 0 || (handover_may_begin(c) && !writes_wait);
}

static void leave_to_successor(struct fitness *f)
{
    struct context *c = f->context;
    bool has_tried = f->transfer_term == c->raft->term;
    uint64_t to = f->successor;
    struct error e;

    if ((has_tried && !has_lasted(f, f->transfer_ms, RETRY_ELECTIONS)) || !may_transfer_now(f)) {
        return;
    }
    /* A transfer needs the whole log on the successor, and a change of members is sent only when it is
     * durable here. */
    if (has_tried && fitness_disk_hangs(f) && log_durable(c->files->log) < log_last(c->files->log)) {
        consensus_step_down(c->consensus);
        return;
    }
    f->transfer_term = c->raft->term;
    f->transfer_ms = env_now_ms(c->env);
    if (consensus_transfer(c->consensus, to, &e) == 0) {
        context_log(c, "transfer to=%" PRIu64 " because=%s", to, words_for(f->own.reasons)->name);
    } else if (e.code != Q_BUSY) {
        context_log(c, "transfer_failed to=%" PRIu64 " error=\"%s\"", to, e.text);
    }
}

/* A node lags once it needs LAG_MS to reach a commit index, and until it reaches one in less. */
static void judge_lag(struct fitness *f)
{
    const struct context *c = f->context;
    uint64_t commit = c->raft->leader_commit, now_ms = env_now_ms(c->env);
    bool is_reached = applier_position(c->applier)->index >= f->goal || commit < f->goal;
    bool is_late = now_ms - f->goal_ms >= LAG_MS;
    bool lags = is_reached ? f->own.lags && is_late : f->own.lags || is_late;

    if (is_reached) {
        f->goal = commit;
        f->goal_ms = now_ms;
    }
    if (lags != f->own.lags) {
        f->own.lags = lags;
        announce_change(f);
    }
}

void fitness_tick(struct fitness *f)
{
    const struct context *c = f->context;

    if (c->raft->leader != 0) {
        f->leaderless_ms = 0;
    } else if (f->leaderless_ms == 0) {
        f->leaderless_ms = env_now_ms(c->env);
    }
    judge_lag(f);
    find_successor(f);
    if (f->successor != 0 && !c->stopping && c->raft->role == CONSENSUS_LEADER) {
        leave_to_successor(f);
    }
}
