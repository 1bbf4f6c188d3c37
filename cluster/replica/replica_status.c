/* What a replica tells of itself. */
#include "cluster/replica/replica_status.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cluster/context/api_address.h"
#include "cluster/replica/replica_impl.h"

/* ---- what a node with a new directory says while it waits to learn if its cluster is new as well ---- */

enum { FIRST_TELL_MS = 1000, TELL_MS = 60000, LIST_BYTES = 200 };

static const char *address_of(const struct replica *r, uint64_t id)
{
    const struct member *m = members_find(r->context.members, id);
    return m != NULL ? m->address : "HOST:PORT";
}

/* "1 (db1:7001), 3 (db3:7001)" */
static void list_missing(const struct replica *r, const struct bootstrap *b, char text[LIST_BYTES])
{
    size_t at = 0;

    text[0] = '\0';
    for (unsigned i = 0; i < b->count && at < LIST_BYTES; i++) {
        if (!b->others[i].is_new) {
            at += (size_t)snprintf(text + at, LIST_BYTES - at, "%s%" PRIu64 " (%s)", at == 0 ? "" : ", ",
                                   b->others[i].id, address_of(r, b->others[i].id));
        }
    }
}

/* Another directory has this node's id: that of a node that runs, or the one that this node has lost. */
static void explain_superseded(const struct replica *r, const struct bootstrap *b, struct error *ret_why)
{
    uint64_t id = r->config.id, by = b->by;

    for (unsigned i = 0; by == 0 && i < b->count; i++) {
        by = b->others[i].is_new ? 0 : b->others[i].id;
    }
    if (r->membership.id_holder.runs) {
        error_set(
            ret_why, Q_NO_LEADER,
            "leader not found: node %" PRIu64 " runs elsewhere (%.80s): use another id. To add this "
            "machine as a new member, delete %.80s and use quorate setup DIR NAME=HOST, or start with "
            "--join %.80s and --advertise HOST:PORT, not --id and --members, and its own node-cert if any",
            id, address_of(r, id), r->dir, address_of(r, by));
        return;
    }
    error_set(ret_why, Q_NO_LEADER,
              "leader not found: this directory is new, but node %" PRIu64 " remembers data of node %" PRIu64
              ". If this machine has lost them, delete %.50s and run quorate setup DIR --replace %" PRIu64
              ", or start with --join %.40s --replace %" PRIu64
              " --advertise %.40s, not --id and --members, and a new node-cert if any. If node %" PRIu64
              " is another machine, use another id here. If a majority of the disks is lost, stop this node, "
              "and run quorate recover on one that is left",
              by, id, r->dir, id, address_of(r, by), id, address_of(r, id), id);
}

bool replica_waits_to_begin(void *ctx, struct error *ret_why)
{
    struct replica *r = replica_of(ctx);
    const struct bootstrap *b = consensus_bootstrap(r->context.consensus);
    uint64_t now = env_now_ms(r->config.env);
    bool restored = consensus_compacted_index(r->context.consensus) > 0; /* a new log begins with entry 1 */
    const char *kind = restored ? "restored" : "new";
    char missing[LIST_BYTES];

    if (!consensus_superseded(r->context.consensus) &&
        sqlite_versions_hold_back(&r->sqlite_versions, ret_why)) {
        return true;
    }
    if (!b->waits || consensus_removed(r->context.consensus)) {
        return false;
    }
    list_missing(r, b, missing);
    if (consensus_superseded(r->context.consensus)) {
        explain_superseded(r, b, ret_why);
    } else if (b->begins_ms != 0) {
        error_set(ret_why, Q_NO_LEADER,
                  "leader not found: the %s cluster waits for node %s, and begins without it in %" PRIu64
                  " s (--bootstrap-wait)%s",
                  kind, missing, b->begins_ms > now ? (b->begins_ms - now + 999) / 1000 : 0,
                  restored ? ""
                           : ". If the cluster had data before, stop this node now, and start that one "
                             "first: else an empty cluster begins");
    } else {
        error_set(ret_why, Q_NO_LEADER,
                  "leader not found: the %s cluster waits for a majority of its members: node %s is missing",
                  kind, missing);
    }
    return true;
}

/* A start of all nodes takes less than a second, and needs no word. */
void replica_bootstrap_tick(struct replica *r)
{
    bool superseded = consensus_superseded(r->context.consensus);
    unsigned what = !superseded                    ? TOLD_WAITING
                    : r->membership.id_holder.runs ? TOLD_ID_IN_USE
                                                   : TOLD_SUPERSEDED;
    uint64_t now = env_now_ms(r->config.env);
    struct error why;

    if (!replica_waits_to_begin(r, &why) || r->context.stopping ||
        (superseded && !r->membership.id_holder.asked)) {
        return;
    }
    if (r->bootstrap_told_ms == 0) {
        r->bootstrap_told_ms = now + FIRST_TELL_MS;
    }
    if (now >= r->bootstrap_told_ms || what != r->bootstrap_told) {
        r->bootstrap_told_ms = now + TELL_MS;
        r->bootstrap_told = what;
        replica_log(r, "%s why=\"%s\"", superseded ? "superseded" : "bootstrap_waiting", why.text);
    }
}

/* ---- the role ---- */

static const char *const role_names[] = {"follower", "candidate", "leader"};

enum { WHY_MAX = 120 };

/* Why there is another role or leader, as far as this node can know. */
static void explain_role(const struct replica *r, enum consensus_role role, uint64_t leader,
                         char text[WHY_MAX])
{
    const struct role_log *l = &r->role_log;
    uint64_t heard = l->leader != 0 ? peers_last_received_ms(r->context.peers, l->leader) : 0;
    uint64_t silent = heard != 0 ? env_now_ms(r->config.env) - heard : 0;

    if (role == CONSENSUS_LEADER) {
        snprintf(text, WHY_MAX, "a majority elected this node");
    } else if (leader != 0) {
        snprintf(text, WHY_MAX, "node %" PRIu64 " was elected", leader);
    } else if (l->role == CONSENSUS_LEADER) {
        snprintf(text, WHY_MAX, "a majority does not answer, or has a newer term");
    } else if (heard != 0 && silent >= r->config.election_ms) {
        snprintf(text, WHY_MAX, "no message from the leader, node %" PRIu64 ", for %" PRIu64 " ms", l->leader,
                 silent);
    } else if (l->leader != 0) {
        snprintf(text, WHY_MAX, "node %" PRIu64 " no longer leads", l->leader);
    } else {
        snprintf(text, WHY_MAX, "no leader is known");
    }
}

void replica_log_role(struct replica *r)
{
    struct role_log *l = &r->role_log;
    const struct consensus *c = r->context.consensus;
    enum consensus_role role = consensus_role(c);
    uint64_t term = consensus_term(c), leader = consensus_leader(c);

    if (role == l->role && term == l->term && leader == l->leader) {
        return;
    }
    l->term_changes += term != l->term;
    l->leader_changes += leader != l->leader && leader != 0;
    if (role != l->role || leader != l->leader) {
        char why[WHY_MAX];

        explain_role(r, role, leader, why);
        replica_log(r,
                    "role state=%s term=%" PRIu64 " leader=%" PRIu64 " last=%" PRIu64 " commit=%" PRIu64
                    " why=\"%s\"",
                    role_names[role], term, leader, consensus_last(c), consensus_commit(c), why);
    }
    l->role = role;
    l->term = term;
    l->leader = leader;
}

/* ---- clocks that differ, and a loop that is late: heartbeats and answers are as late ---- */

enum { DIFFERENCE_MS = 2000 }; /* from which on it is logged */

void replica_clock_init(struct replica *r)
{
    struct clock_check *c = &r->clock;

    c->behind = (struct metric){
        .kind = METRIC_GAUGE_MILLI,
        .name = "quorate_clock_behind_seconds",
        .help = "How far the clock was behind the leader's, at least, at the last log entry."};
    c->delay = (struct metric){.kind = METRIC_HISTOGRAM,
                               .name = "quorate_loop_delay_seconds",
                               .help = "How late the node did what was due: heartbeats are as late.",
                               .histogram = &c->delays};
}

uint64_t replica_clock_tick(struct replica *r)
{
    struct clock_check *c = &r->clock;
    uint64_t now = env_now_us(r->config.env);

    if (c->due_us != 0) {
        histogram_add(&c->delays, now > c->due_us ? now - c->due_us : 0);
    }
    c->due_us = now + UINT64_C(1000) * REPLICA_TICK_MS;
    return c->due_us;
}

void replica_clock_applied(struct replica *r, const struct store_position *at)
{
    struct clock_check *c = &r->clock;
    uint64_t leader = consensus_leader(r->context.consensus), last_ms = c->entry_ms;
    uint64_t now_ms = env_wall_ms(r->config.env);
    uint64_t behind_ms = at->time_ms > now_ms ? at->time_ms - now_ms : 0;
    bool behind = behind_ms >= DIFFERENCE_MS;

    c->entry_ms = at->time_ms;
    metric_set(&c->behind, (int64_t)behind_ms);
    if (behind && !c->told) {
        replica_log(r, "clock_behind leader=%" PRIu64 " ms=%" PRIu64, leader, behind_ms);
    }
    c->told = behind;
    if (last_ms > at->time_ms + DIFFERENCE_MS) {
        replica_log(r, "clock_went_back leader=%" PRIu64 " ms=%" PRIu64 " index=%" PRIu64, leader,
                    last_ms - at->time_ms, at->index);
    }
}

/* ---- the status ---- */

static void member_status(struct replica *r, const struct member *member, struct replica_member *to)
{
    bool self = member->id == r->config.id;
    struct peers_protection now = peers_protection(r->context.peers, member->id);
    uint64_t heard = self ? 0 : peers_last_received_ms(r->context.peers, member->id);

    *to = (struct replica_member){
        .id = member->id,
        .voter = consensus_is_voter(r->context.consensus, member->id),
        .leader = member->id == consensus_leader(r->context.consensus),
        .role = reconciler_role(r->context.consensus, member->id),
        .wanted = member->state,
        .changed = member->changed,
        .caught_up = consensus_leads(r->context.consensus) && membership_is_close(&r->membership, member->id),
        .reachable = self || peers_connected(r->context.peers, member->id),
        .match = consensus_match(r->context.consensus, member->id),
        .disk_full = capacity_member_is_full(&r->capacity, member->id),
        .last_heard_ms = heard ? env_now_ms(r->config.env) - heard : 0,
    };
    memcpy(to->address, member->address, sizeof to->address);
    snprintf(to->encryption, sizeof to->encryption, "%s", now.encryption);
    snprintf(to->proof, sizeof to->proof, "%s", now.proof);
    snprintf(to->refusal, sizeof to->refusal, "%s", now.refusal);
    /* Members of an older version say 0.0.0.0 where they listen on it. */
    api_address_reachable(self ? r->api : peers_api_address(r->context.peers, member->id),
                          self && r->config.advertise != NULL ? r->config.advertise : member->address,
                          to->api_address);
}

static struct replica_snapshot_transfer snapshot_transfer(const struct replica *r)
{
    struct replica_snapshot_transfer target, source, none = {.role = "", .state = "", .eta_ms = UINT64_MAX};

    target = snapshot_receiver_progress(r->installer.receiver);
    source = r->snapshot_sender->progress;
    target.state = target.role[0] != '\0' && r->fence.installing ? "installing" : target.state;
    return target.role[0] != '\0' ? target : source.role[0] != '\0' ? source : none;
}

void replica_role(struct replica *r, struct replica_role *ret_role)
{
    *ret_role = (struct replica_role){
        .leads = consensus_role(r->context.consensus) == CONSENSUS_LEADER,
        .accepts_writes = !r->context.stopping && consensus_leads(r->context.consensus),
        .fenced = r->fence.raised,
        .removed = consensus_removed(r->context.consensus),
        .audits = store_audits(r->context.store),
        .command_version = applier_position(r->context.applier)->command_version,
        .term = consensus_term(r->context.consensus),
        .leader = consensus_leader(r->context.consensus),
        .last = consensus_last(r->context.consensus),
        .commit = consensus_commit(r->context.consensus),
        .applied = applier_position(r->context.applier)->index,
    };
}

void replica_status(struct replica *r, struct replica_status *ret_status)
{
    const struct store_position *at = applier_position(r->context.applier);
    struct replica_status *s = ret_status;
    uint64_t contact_us = context_leader_contact_us(&r->context);
    struct error waits;

    replica_permit_reads(r); /* a client that hears that this node is fenced reads nothing any more */
    memset(s, 0, sizeof *s);
    s->id = r->config.id;
    s->term = consensus_term(r->context.consensus);
    s->leader = consensus_leader(r->context.consensus);
    s->state = r->context.stopping                       ? "stopping"
               : consensus_removed(r->context.consensus) ? "removed"
               : consensus_recovering(r->context.consensus)
                   ? "recovering"
                   : role_names[consensus_role(r->context.consensus)];
    s->log_lost = consensus_lost(r->context.consensus);
    if (consensus_recovering(r->context.consensus)) {
        const struct log_report *report = &r->repair.report;
        s->log_lost_first = report->lost_first;
        s->log_lost_last = report->lost_last;
        snprintf(s->log_damage, sizeof s->log_damage, "%s", report->damage.text);
    }
    memcpy(s->cluster_id, r->context.cluster_id, sizeof s->cluster_id);
    memcpy(s->cluster_name, r->context.info.name, sizeof s->cluster_name);
    s->incarnation = consensus_meta(r->context.consensus)->incarnation;
    s->log_first = consensus_first(r->context.consensus);
    s->log_last = consensus_last(r->context.consensus);
    s->log_durable = consensus_durable(r->context.consensus);
    s->segment_bytes = r->config.segment_bytes;
    s->commit = consensus_commit(r->context.consensus);
    s->applied = at->index;
    s->position = (struct history_mark){.id = at->history,
                                        .index = at->index,
                                        .time_ms = at->time_ms,
                                        .first_ms = applier_first_ms(r->context.applier),
                                        .past_version_0 =
                                            command_version_has(at->command_version, ABILITY_ARCHITECTURE)};
    memcpy(s->position.cluster_id, r->context.cluster_id, sizeof s->position.cluster_id);
    memcpy(s->digest, at->digest, DIGEST_BYTES);
    s->snapshot_index = consensus_compacted_index(r->context.consensus);
    s->last_leader_contact_ms = contact_us == UINT64_MAX ? UINT64_MAX : contact_us / 1000;
    s->snapshot_transfer = snapshot_transfer(r);
    s->behind = requests_why_behind(&r->requests);
    if (!r->fence.raised && fence_is_catching_up(&r->fence)) {
        s->behind = "its database was rebuilt, and is older than before";
    }
    s->foreign_keys = store_foreign_keys(r->context.store) == KEYS_ON;
    s->ready = s->leader != 0 && s->behind == NULL && at->term == s->term && !r->fence.raised &&
               !r->divergence.suspect && !r->context.stopping &&
               strcmp(s->snapshot_transfer.role, "target") != 0 /* the log does not do */;
    s->term_changes = r->role_log.term_changes;
    s->leader_changes = r->role_log.leader_changes;
    s->fenced = r->fence.raised;
    s->disk_full = r->space.full;
    s->disk_free = r->space.free;
    s->disk_needed = space_needed_bytes(&r->space);
    s->disk_ballast = r->space.ballast;
    s->fence_index = consensus_meta(r->context.consensus)->fence_index;
    s->fence_reason = fence_reason(&r->fence);
    s->dispute = (struct replica_dispute){.open = r->divergence.disputed,
                                          .served = !r->divergence.suspect,
                                          .last_copy = r->divergence.has_last_copy,
                                          .index = r->fence.dispute.index};
    s->dispute.count = divergence_against(&r->divergence, s->dispute.others);
    s->transaction.ms = turn_held_ms(&r->turn);
    s->transaction.open = s->transaction.ms != UINT64_MAX;
    s->transaction.waiting = turn_waiting(&r->turn);
    s->voters = r->config.voters;
    s->removed = consensus_removed(r->context.consensus);
    if (replica_waits_to_begin(r, &waits)) {
        snprintf(s->waits, sizeof s->waits, "%s", waits.text);
    }
    snprintf(s->reconciler, sizeof s->reconciler, "%s", r->membership.reconciler.waits);
    s->installs = r->installer.count;
    s->taking = snapshots_taking(r->context.snapshots);
    if (s->taking) {
        s->taken_bytes = r->context.snapshots->progress.bytes_done;
        s->taking_bytes = r->context.snapshots->progress.bytes_all;
    }
    s->command_version = applier_position(r->context.applier)->command_version;
    s->command_version_next = command_version_next(&r->context);
    command_version_common(&r->context, &s->version_waits_for);
    sqlite_versions_describe(&r->sqlite_versions, s->sqlite_differs);
    s->count = members_count(r->context.members);
    for (unsigned i = 0; i < s->count; i++) {
        member_status(r, members_at(r->context.members, i), &s->members[i]);
    }
}

unsigned replica_slow_statements(struct replica *r, struct slow_statement ret_statements[SLOW_LIST_MAX])
{
    unsigned n = store_slow_statements(r->context.store, ret_statements);
    uint64_t now_ns = env_now_us(r->config.env) * 1000;

    for (unsigned i = 0; i < n; i++) {
        ret_statements[i].last_ns = now_ns - ret_statements[i].last_ns;
    }
    return n;
}

bool replica_member(struct replica *r, uint64_t id, struct replica_member *ret_member)
{
    const struct member *member = members_find_active(r->context.members, id);

    if (member == NULL) {
        return false;
    }
    member_status(r, member, ret_member);
    return true;
}

uint64_t replica_id(const struct replica *r)
{
    return r->config.id;
}

bool replica_removed(struct replica *r, unsigned i, struct member *ret_member)
{
    for (unsigned k = 0; k < members_known(r->context.members); k++) {
        const struct member *m = members_known_at(r->context.members, k);
        if (m->state == MEMBER_REMOVED && i-- == 0) {
            *ret_member = *m;
            return true;
        }
    }
    return false;
}

void replica_metrics(struct replica *r, struct metrics *metrics)
{
    consensus_metrics(r->context.consensus, metrics);
    batcher_metrics(r->context.batcher, metrics);
    trials_metrics(r->context.trials, metrics);
    metrics_register(metrics, r->turn.counters, TURN_COUNTERS);
    EACH_PART(r, register_metrics, metrics);
    applier_metrics(r->context.applier, metrics);
    store_metrics(r->context.store, metrics);
    metrics_register(metrics, r->divergence.counters, DIVERGENCE_COUNTERS);
    metrics_register(metrics, r->requests.counters, REQUESTS_COUNTERS);
    rpc_metrics(r->context.rpc, metrics);
    peers_metrics(r->context.peers, metrics);
    metrics_register(metrics, r->space.gauges, SPACE_GAUGES);
    metrics_register(metrics, r->repair.counters, REPAIR_COUNTERS);
    metrics_register(metrics, &r->sqlite_versions.gauge, 1);
    metrics_register(metrics, &r->clock.behind, 1);
    metrics_register(metrics, &r->clock.delay, 1);
    metrics_register(metrics, r->context.snapshots->counters, SNAPSHOTS_COUNTERS);
    metrics_register(metrics, r->snapshot_sender->counters, SNAPSHOT_SENDER_COUNTERS);
    metrics_register(metrics, r->installer.receiver->counters, SNAPSHOT_RECEIVER_COUNTERS);
}
