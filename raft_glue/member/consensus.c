#include "raft_glue/member/consensus.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/object.h"
#include "raft_glue/core/configuration.h"
#include "raft_glue/core/driver.h"
#include "raft_glue/core/message.h"
#include "raft_glue/member/compaction.h"
#include "raft_glue/member/consensus_contact.h"
#include "raft_glue/member/consensus_copy.h"
#include "raft_glue/member/consensus_counters.h"
#include "raft_glue/member/consensus_seed.h"
#include "raft_glue/member/peer_memory.h"
#include "raft_glue/member/read_index.h"
#include "raft_glue/member/read_lease.h"
#include "raft_glue/member/snapshot_install.h"
#include "raft_glue/member/snapshot_meta.h"
#include "raft_glue/member/vote_delay.h"
#include "raft_glue/member/voters.h"

enum { OUT_KEPT_BYTES = 2 * 1024 * 1024 }; /* a larger buffer of a message is freed */

enum {
    CONSENSUS_MAGIC = 0x51c0de01,
    CONSENSUS_DIR_MAX = 4096,
    INFLIGHT_MAX = 8192, /* entries sent to one follower and not acknowledged */
    /* The payload limit of one AppendEntries. A message ends after the entry that passes it, so
     * MESSAGE_BYTES_MAX must also have space for the largest entry. */
    CONSENSUS_APPEND_BYTES = 1024 * 1024,
    CONSENSUS_HEADERS_BYTES = 64 * 1024, /* of a message and its entries */
    CONSENSUS_ENTRY_MAX = MESSAGE_BYTES_MAX - CONSENSUS_APPEND_BYTES - CONSENSUS_HEADERS_BYTES,
};

/* consensus.h has the diagram of the phases. */
enum consensus_phase { PHASE_OPENED, PHASE_STARTING, PHASE_RUNNING, PHASE_FAILED };

struct consensus {
    OBJECT_MAGIC;
    enum consensus_phase phase;
    struct error cause; /* of PHASE_FAILED */
    struct consensus_config config;
    char dir[CONSENSUS_DIR_MAX];
    struct member_files files;
    struct peer_memory memory;
    struct compaction compaction;
    struct log_recovery recovery;
    struct snapshot_install install;
    struct driver *driver; /* NULL before PHASE_RUNNING */
    struct bootstrap bootstrap;
    struct copy_check copy;
    /* Until then a sole voter waits for another node to confirm its disk; 0: it does not wait. */
    uint64_t disk_check_until_ms;
    uint64_t applied; /* the last entry in the database at consensus_start() */
    struct env_timer *timer;
    struct read_index reads;
    uint64_t read_deadline_ms;
    struct read_lease lease;
    struct vote_delay votes;
    struct buf out;
    struct driver_fetch fetch; /* the pending call of config.fetch(); index 0: none */
    bool removed;              /* a copy of the flag in meta */
    enum consensus_claim claim;
    bool may_campaign_fenced; /* consensus_let_campaign() */
    /* State of the callbacks. */
    void (*on_applicable)(void *ctx);
    void *applicable_ctx;
    void (*on_round)(void *ctx);
    void *round_ctx;
    bool advanced;    /* true if consensus_applicable() has changed */
    bool has_changes; /* true if config.changed() is due */
    bool settling;    /* true inside consensus_settle() */
    bool unsettled;   /* true if it must repeat its loop */
    enum consensus_role role;
    uint64_t term, leader;
    struct metric counters[CONSENSUS_COUNTERS];
};

static struct consensus *consensus_of(void *ctx)
{
    return CAST(struct consensus, ctx, CONSENSUS_MAGIC);
}

static bool has_failed(const struct consensus *c)
{
    return c->phase == PHASE_FAILED;
}

/* True if the member is running, and was not removed. */
static bool takes_part(const struct consensus *c)
{
    return c->phase == PHASE_RUNNING && !c->removed;
}

/* Stops the log, and notifies the owner, once, that the process must stop. */
static void die(struct consensus *c, const struct error *why)
{
    if (!has_failed(c)) {
        c->phase = PHASE_FAILED;
        c->cause = *why;
        if (c->files.log != NULL) {
            log_stop(c->files.log);
        }
        c->config.fatal(c->config.ctx, why);
    }
}

/* Calls die() with E unless RV is 0. */
static void die_if(struct consensus *c, int rv, const struct error *e)
{
    if (rv != 0) {
        die(c, e);
    }
}

/* Call when the fence or the claim has changed. */
static void permit_campaigns(struct consensus *c)
{
    bool trusted = meta_state(c->files.meta)->fence == META_NO_FENCE || c->may_campaign_fenced;

    if (c->driver == NULL) {
        return;
    }
    if (!trusted) {
        driver_let_campaign(c->driver, DRIVER_CAMPAIGNS_NEVER);
    } else if (c->claim == CONSENSUS_FOLLOWS_ONLY) {
        driver_let_campaign(c->driver, DRIVER_CAMPAIGNS_IF_ASKED);
    } else {
        driver_let_campaign(c->driver, DRIVER_CAMPAIGNS_ALWAYS);
    }
}

/* The driver's work */

static void save_vote(struct consensus *c, uint64_t term, uint64_t vote)
{
    struct meta_state state = *meta_state(c->files.meta);
    struct error e;

    state.term = term;
    state.vote = vote;
    if (meta_save(c->files.meta, &state, &e) != 0) {
        error_wrap(&e, "term %" PRIu64, term);
        die(c, &e);
    }
}

/* An entry that cannot be read back stops the process; the next start finds the damage and repairs it. */
static void send(struct consensus *c, const struct raft_message *message)
{
    struct error e;

    assert(!has_failed(c)); /* the message may depend on a save that failed */
    assert(!c->removed);
    buf_put_u8(&c->out, ENVELOPE_CORE);
    int rv = message_encode(message, c->files.log, &c->out, &e);
    if (rv != 0) {
        die(c, &e);
    } else if (c->out.failed == Q_OK) {
        metric_add(&c->counters[C_MESSAGES_SENT], 1);
        c->config.send(c->config.ctx, message->server_id, c->out.data, c->out.len);
    }
    buf_clear_keeping(&c->out, OUT_KEPT_BYTES);
}

static void request_fetch(struct consensus *c, const struct driver_fetch *fetch)
{
    struct error e;

    if (c->config.fetch != NULL) {
        c->fetch = *fetch;
        return;
    }
    error_set(&e, Q_MISMATCH,
              "member %" PRIu64 " offers a snapshot at index %" PRIu64 " (term %" PRIu64
              ") because this node lacks entries before it: its directory must be replaced",
              fetch->from, fetch->index, fetch->term);
    die(c, &e);
}

static enum consensus_role role_of(int state)
{
    switch (state) {
    case RAFT_LEADER: return CONSENSUS_LEADER;
    case RAFT_CANDIDATE: return CONSENSUS_CANDIDATE;
    default: return CONSENSUS_FOLLOWER;
    }
}

static void update_role(struct consensus *c)
{
    enum consensus_role role = role_of(driver_state(c->driver));
    uint64_t term = driver_term(c->driver), leader = driver_leader(c->driver);

    metric_add(&c->counters[C_ELECTIONS], role == CONSENSUS_LEADER && c->role != CONSENSUS_LEADER);
    metric_add(&c->counters[C_TERM_CHANGES], term != c->term);
    metric_add(&c->counters[C_LEADER_CHANGES], leader != c->leader && leader != 0);
    c->role = role;
    c->term = term;
    c->leader = leader;
    c->has_changes = true;
}

/* Does the work that the driver's last event requires. Call it after each event. Returns RV, the event's
 * code. */
static int do_work(struct consensus *c, int rv)
{
    const struct driver_ready *work = driver_ready(c->driver);
    struct error e;

    if (work->replaced != 0 && c->config.replaced != NULL) {
        c->config.replaced(c->config.ctx, work->replaced);
    }
    /* The vote is durable before any message is sent. Otherwise:
     * 1. This node votes for A in term 5, and crashes before the write.
     * 2. It restarts without the vote, and votes for B in term 5.
     * 3. A and B both lead term 5. */
    if (work->save_vote) {
        save_vote(c, work->term, work->vote);
    }
    if (work->install.index != 0 && !has_failed(c)) {
        die_if(c, snapshot_install_begin(&c->install, &work->install, &e), &e);
    }
    for (unsigned i = 0; i < work->n_messages && !has_failed(c) && !c->removed; i++) {
        send(c, &work->messages[i]);
    }
    if (work->flush && !has_failed(c)) {
        log_flush(c->files.log);
    }
    if (work->fetch.index != 0 && !has_failed(c)) {
        request_fetch(c, &work->fetch);
    }
    if (work->changed && !has_failed(c) && !c->removed) {
        update_role(c);
    }
    c->advanced = c->advanced || (work->advanced && !has_failed(c) && !c->removed);
    return rv;
}

/* After every event: reads, the owner, the timer. */

static bool leads(const struct consensus *c)
{
    return takes_part(c) && driver_state(c->driver) == RAFT_LEADER;
}

static void get_read_view(const struct consensus *c, struct read_index_view *v)
{
    const struct raft_configuration *members = driver_configuration(c->driver);
    *v = (struct read_index_view){
        .leads = leads(c) && driver_own_term_committed(c->driver),
        .may_lead = leads(c),
        .term = driver_term(c->driver),
        .commit = driver_commit(c->driver),
        .self = c->config.id,
    };
    for (unsigned i = 0; i < members->n && v->count < READ_INDEX_VOTERS_MAX; i++) {
        if (members->servers[i].role == RAFT_VOTER) {
            v->voters[v->count++] = members->servers[i].id;
        }
    }
}

static void start_timer(struct consensus *c)
{
    uint64_t at = c->removed ? UINT64_MAX : driver_deadline(c->driver);
    at = c->read_deadline_ms < at ? c->read_deadline_ms : at;
    at = !c->removed && vote_delay_deadline(&c->votes) < at ? vote_delay_deadline(&c->votes) : at;
    if (at == UINT64_MAX) {
        env_timer_stop(c->config.env, c->timer);
    } else {
        env_timer_start(c->config.env, c->timer, at * 1000);
    }
}

static void settle_soon(struct consensus *c)
{
    env_timer_start(c->config.env, c->timer, 0);
}

/* Calls the owner's fetch() and install(), if they are due. */
static void notify_snapshots(struct consensus *c)
{
    if (c->fetch.index != 0) {
        struct driver_fetch fetch = c->fetch;
        c->fetch.index = 0;
        c->config.fetch(c->config.ctx, fetch.from, fetch.index, fetch.term);
    }
    if (c->install.due && !has_failed(c)) {
        c->install.due = false;
        c->config.install(c->config.ctx);
    }
}

static void notify_changes(struct consensus *c)
{
    bool has_changes = c->has_changes, advanced = c->advanced;

    c->has_changes = c->advanced = false;
    if (has_changes || (advanced && c->on_applicable == NULL)) {
        c->config.changed(c->config.ctx);
    } else if (advanced) {
        c->on_applicable(c->applicable_ctx);
    }
}

/* The monotonic clock would not do: after a suspension of the machine, an old lease would still hold. */
static uint64_t lease_now_us(const struct consensus *c)
{
    return env_uptime_us(c->config.env);
}

static bool may_use_lease(const struct consensus *c)
{
    return read_lease_is_allowed(&c->lease, c->term) && leads(c);
}

/* Returns the time of the next call. */
static uint64_t poll_lease(struct consensus *c, uint64_t now_ms)
{
    uint64_t us = may_use_lease(c) ? read_lease_poll(&c->lease, &c->reads, lease_now_us(c)) : UINT64_MAX;

    return us != UINT64_MAX ? now_ms + us / 1000 + 1 : UINT64_MAX;
}

/* The lease comes first, because the round that it wants must begin now. */
static void poll_reads(struct consensus *c)
{
    uint64_t now_ms = env_now_ms(c->config.env), renewal_ms = poll_lease(c, now_ms);
    uint64_t before = c->reads.confirmed;
    struct read_index_view v;

    get_read_view(c, &v);
    uint64_t repeat_ms =
        read_index_poll(&c->reads, &v, now_ms, c->config.heartbeat_ms, c->config.send, c->config.ctx);
    c->read_deadline_ms = renewal_ms < repeat_ms ? renewal_ms : repeat_ms;
    if (c->reads.confirmed > before && c->reads.wanted > before) {
        c->unsettled = c->unsettled || may_use_lease(c);
        if (c->on_round != NULL) {
            c->on_round(c->round_ctx);
        }
    }
}

static void consensus_settle(struct consensus *c)
{
    c->unsettled = true; /* a nested call makes the outer one repeat its loop */
    if (c->settling || has_failed(c)) {
        return;
    }
    c->settling = true;
    consensus_counters_update(c->counters, c->driver, c->files.log, leads(c));
    do {
        c->unsettled = false;
        poll_reads(c);
        notify_snapshots(c);
        notify_changes(c);
    } while ((c->has_changes || c->advanced || c->unsettled || c->install.due || c->fetch.index != 0) &&
             !has_failed(c));
    c->settling = false;
    if (!has_failed(c)) {
        start_timer(c);
    }
}

/* SOON is for callers inside which the owner's callbacks must not run: the timer runs them. */
enum when { NOW, SOON };

/* After a call of the driver that must not fail: settles if RV is 0, and otherwise stops the member with
 * E. */
static void settle_or_die(struct consensus *c, int rv, struct error *e, const char *what, enum when when)
{
    if (rv != 0) {
        error_wrap(e, "consensus core, %s", what);
        die(c, e);
    } else if (when == SOON) {
        settle_soon(c);
    } else {
        consensus_settle(c);
    }
}

/* Start */

bool consensus_is_new(const struct consensus *c)
{
    return !c->removed && member_files_are_new(&c->files);
}

static void save_superseded(struct consensus *c, bool superseded)
{
    struct meta_state state = *meta_state(c->files.meta);
    struct error e;

    if (state.superseded != superseded) {
        state.superseded = superseded;
        die_if(c, meta_save(c->files.meta, &state, &e), &e);
    }
}

/* True if the driver must not start yet. */
static bool waits_for_members(struct consensus *c)
{
    if (c->bootstrap.waits && !bootstrap_poll(&c->bootstrap)) {
        save_superseded(c, false);
    }
    return c->bootstrap.waits || copy_check_waits(&c->copy);
}

/* A copy may have forgotten a vote in any term that the others have reached, so it grants none in those. */
static int skip_forgotten_terms(struct consensus *c, struct error *e)
{
    struct meta_state state = *meta_state(c->files.meta);

    if (c->copy.term > state.term || state.vote == 0) {
        state.vote = c->config.id;
    }
    state.term = c->copy.term > state.term ? c->copy.term : state.term;
    return meta_save(c->files.meta, &state, e);
}

static void poll_copy(struct consensus *c)
{
    if (c->copy.is_suspect && c->phase == PHASE_RUNNING) {
        uint64_t index = log_durable(c->files.log);

        copy_check_poll(&c->copy, (struct log_position){log_term(c->files.log, index), index});
    }
}

/* True if this node began an empty cluster alone, and no member was ever added. The first configuration of a
 * restored or recovered cluster has a later index. */
static bool was_always_alone(const struct consensus *c)
{
    struct meta_state state = *meta_state(c->files.meta);
    struct raft_snapshot_metadata newest;
    struct error ignored;

    if (!state.founder || state.peers > 0 || log_damaged(c->files.log) ||
        snapshot_meta_set(&state, c->files.log, log_last(c->files.log), &ignored) != 0 ||
        snapshot_meta_get(&state, &newest, &ignored) != 0) {
        return false;
    }
    bool is_alone = newest.configuration.n == 1 && newest.configuration_index == 1;
    raft_configuration_close(&newest.configuration);
    return is_alone;
}

/* A new member of the first configuration first connects to the others (bootstrap.h). A sole voter first
 * waits for a member that confirms its disk, until disk_check_until_ms. A new node that begins alone cannot
 * know whether its cluster exists and has grown, so it gives the members of that cluster the time to dial it.
 */
static int begin_waiting(struct consensus *c, struct error *e)
{
    struct meta_state state = *meta_state(c->files.meta);
    struct raft_snapshot_metadata newest;
    bool first = c->config.bootstrap && consensus_is_new(c);
    bool knows_others = state.peers > 0 && !c->removed;

    if (!first && !knows_others && !c->copy.is_suspect) {
        return 0;
    }
    int rv = snapshot_meta_set(&state, c->files.log, log_last(c->files.log), e);
    if (rv == Q_BUSY && !first) {
        return 0; /* no leader has sent the members yet */
    }
    TRY(rv);
    TRY(snapshot_meta_get(&state, &newest, e));
    copy_check_set_voters(&c->copy, &newest.configuration, c->config.id);
    if (knows_others && configuration_sole_voter(&newest.configuration, c->config.id)) {
        c->disk_check_until_ms = env_now_ms(c->config.env) + c->config.election_ms;
    }
    if (first && was_always_alone(c)) {
        c->disk_check_until_ms = env_now_ms(c->config.env) + c->config.redial_wait_ms;
    } else if (first) {
        bootstrap_begin(&c->bootstrap, &newest.configuration, c->config.id);
    }
    raft_configuration_close(&newest.configuration);
    return 0;
}

/* Creates the driver, and does the work of its first event. The caller closes METADATA's configuration. */
static int create_driver(struct consensus *c, struct raft_snapshot_metadata *metadata, struct error *e)
{
    const struct meta_state *state = meta_state(c->files.meta);
    struct driver_config config = {
        .id = c->config.id,
        .election_ms = c->config.election_ms,
        .heartbeat_ms = c->config.heartbeat_ms,
        .inflight_max = INFLIGHT_MAX,
        .message_bytes =
            c->config.append_bytes != 0 ? (uint32_t)c->config.append_bytes : CONSENSUS_APPEND_BYTES,
        .state = {.log = c->files.log, .term = state->term, .vote = state->vote, .applied = c->applied},
        .now_ms = env_now_ms(c->config.env),
        .guards = GUARD_ALL,
    };
    char address[32];

    assert(config.message_bytes <= CONSENSUS_APPEND_BYTES);
    snprintf(address, sizeof address, "%" PRIu64, c->config.id);
    config.address = address;
    env_random(c->config.env, &config.seed, sizeof config.seed);
    if (state->snapshot_index > 0) {
        TRY(snapshot_meta_get(state, metadata, e));
        config.state.snapshot = metadata;
    }
    TRY(driver_new(&config, &c->driver, e));
    do_work(c, 0);
    return has_failed(c) ? error_copy(e, &c->cause) : 0;
}

static int start_driver(struct consensus *c, struct error *e)
{
    struct raft_snapshot_metadata metadata;

    raft_configuration_init(&metadata.configuration);
    int rv = create_driver(c, &metadata, e);
    raft_configuration_close(&metadata.configuration);
    if (rv != 0) {
        return error_wrap(e, "consensus core, start");
    }
    permit_campaigns(c);
    c->phase = PHASE_RUNNING;
    c->has_changes = true;
    settle_soon(c);
    return 0;
}

/* Starts the driver, unless the member still has to wait for its log or for other members. */
static int try_start_driver(struct consensus *c, struct error *e)
{
    assert(c->phase != PHASE_OPENED);
    if (log_durable(c->files.log) < log_last(c->files.log)) {
        return 0; /* the first entry of a new cluster may not be durable yet */
    }
    if (waits_for_members(c)) {
        return 0;
    }
    if (env_now_ms(c->config.env) < c->disk_check_until_ms) {
        env_timer_start(c->config.env, c->timer, c->disk_check_until_ms * 1000);
        return 0;
    }
    if (c->copy.is_suspect) {
        TRY(skip_forgotten_terms(c, e));
    }
    return start_driver(c, e);
}

int consensus_start(struct consensus *c, uint64_t applied, uint64_t applied_term, struct error *e)
{
    assert(!log_damaged(c->files.log));
    TRY(member_files_check_database(&c->files, applied, applied_term, e));
    c->applied = applied;
    c->phase = has_failed(c) ? PHASE_FAILED : PHASE_STARTING;
    TRY(begin_waiting(c, e));
    return try_start_driver(c, e);
}

static void deliver(struct consensus *c, struct raft_message *message);

static void on_timer(void *owner)
{
    struct consensus *c = consensus_of(owner);
    struct raft_message vote;
    struct error e;
    uint64_t now = env_now_ms(c->config.env);

    if (has_failed(c)) {
        return;
    }
    if (c->phase == PHASE_OPENED) {
        notify_snapshots(c); /* the member is recovering */
    } else if (c->phase == PHASE_STARTING) {
        die_if(c, try_start_driver(c, &e), &e);
    } else if (!c->removed && vote_delay_take(&c->votes, now, &vote)) {
        char address[32];

        snprintf(address, sizeof address, "%llu", vote.server_id);
        vote.server_address = address;
        deliver(c, &vote);
    } else if (!c->removed && now >= driver_deadline(c->driver)) {
        settle_or_die(c, do_work(c, driver_timeout(c->driver, now, &e)), &e, "timeout", NOW);
    } else {
        consensus_settle(c);
    }
}

/* A node that joined saves `begun` before it acknowledges its first entry. Otherwise:
 * 1. This node acknowledges entry 42, which is then committed.
 * 2. It loses its log directory, and restarts as a node that never had an entry.
 * 3. It votes for a candidate that lacks entry 42, and the entry is lost. */
static void save_begun(struct consensus *c)
{
    struct meta_state state = *meta_state(c->files.meta);
    struct error e;

    if (!state.begun && !state.founder) {
        state.begun = true;
        die_if(c, meta_save(c->files.meta, &state, &e), &e);
    }
}

static void on_durable(void *ctx, uint64_t index)
{
    struct consensus *c = consensus_of(ctx);
    struct error e;

    if (takes_part(c)) {
        save_begun(c);
        poll_copy(c);
        int rv = driver_durable(c->driver, env_now_ms(c->config.env), index, &e);
        settle_or_die(c, do_work(c, rv), &e, "durable entries", NOW);
    } else if (c->phase == PHASE_STARTING) {
        die_if(c, try_start_driver(c, &e), &e);
    }
}

static void on_log_failed(void *ctx, const struct error *why)
{
    die(consensus_of(ctx), why);
}

/* A damaged log */

bool consensus_recovering(const struct consensus *c)
{
    return log_damaged(c->files.log) && c->driver == NULL;
}

static void on_repair_changed(void *ctx)
{
    struct consensus *c = consensus_of(ctx);
    if (!has_failed(c)) {
        c->config.recovering(c->config.ctx);
    }
}

int consensus_recover(struct consensus *c, struct error *e)
{
    return log_recovery_begin(&c->recovery, e);
}

int consensus_skip(struct consensus *c, const struct consensus_snapshot *snapshot, struct error *e)
{
    assert(consensus_recovering(c));
    assert(!consensus_installing(c));
    return log_recovery_skip(&c->recovery, snapshot, e);
}

const struct log_want *consensus_wanted(const struct consensus *c)
{
    return c->recovery.repair != NULL && !has_failed(c) ? log_repair_want(c->recovery.repair) : NULL;
}

int consensus_add_missing(struct consensus *c, enum log_proof proof, uint64_t before_term,
                          const struct log_entry *entries, uint32_t n, uint32_t *ret_taken, struct error *e)
{
    int rv = log_repair_add(c->recovery.repair, proof, before_term, entries, n, ret_taken, e);
    if (rv == Q_NOMEM) {
        die(c, e);
    }
    return rv;
}

bool consensus_repaired(const struct consensus *c)
{
    return c->recovery.repair != NULL && log_repair_done(c->recovery.repair);
}

int consensus_finish_repair(struct consensus *c, struct log_report *ret_report, uint64_t *ret_given,
                            struct error *e)
{
    return log_recovery_adopt(&c->recovery, ret_report, ret_given, e);
}

uint64_t consensus_lost(const struct consensus *c)
{
    return log_lost(c->files.log);
}

uint64_t consensus_term_at(const struct consensus *c, uint64_t index)
{
    return log_term(c->files.log, index);
}

bool consensus_linked(const struct consensus *c, uint64_t first, uint64_t last)
{
    return log_linked(c->files.log, first, last);
}

/* Compaction */

int consensus_compact(struct consensus *c, uint64_t index, uint64_t keep_from, struct error *e)
{
    struct compaction_plan plan;
    struct error failed;

    if (index <= consensus_compacted_index(c)) {
        return 0;
    }
    if (!takes_part(c) || consensus_installing(c)) {
        return error_set(e, Q_BUSY, "not while a snapshot is being installed, nor after the end");
    }
    assert(index <= driver_applicable(c->driver));
    assert(keep_from > 0);
    assert(keep_from <= index + 1);
    if (index == 1) { /* driver_compacted() refuses this, and meta must not be ahead of libraft */
        return error_set(e, Q_BUSY, "the first entry is not compacted alone");
    }
    TRY(compaction_plan(&c->compaction, index, keep_from, &plan, e));
    int rv = do_work(
        c, driver_compacted(c->driver, env_now_ms(c->config.env), &plan.metadata, plan.trailing, &failed));
    raft_configuration_close(&plan.metadata.configuration);
    if (rv == Q_BUSY) {
        return error_set(e, Q_BUSY, "%s", failed.text);
    }
    if (rv == 0) {
        rv = compaction_commit(&c->compaction, &plan, &failed);
    }
    settle_or_die(c, rv, &failed, "compaction", NOW);
    return 0;
}

uint64_t consensus_index_within(const struct consensus *c, uint64_t bytes)
{
    return log_index_within(c->files.log, bytes);
}

int consensus_compaction(struct consensus *c, struct consensus_snapshot *ret_snapshot, struct error *e)
{
    return compaction_last(&c->compaction, consensus_term(c), ret_snapshot, e);
}

int consensus_compaction_alone(struct consensus *c, uint64_t index, struct consensus_snapshot *ret_snapshot,
                               struct error *e)
{
    return compaction_alone(&c->compaction, index, consensus_term(c), ret_snapshot, e);
}

int consensus_snapshot_at(struct consensus *c, uint64_t index, struct consensus_snapshot *ret_snapshot,
                          struct error *e)
{
    if (c->driver == NULL || consensus_installing(c) || index > driver_applicable(c->driver)) {
        return error_set(e, Q_BUSY, "index %" PRIu64 " is not known to be committed now", index);
    }
    return compaction_at(&c->compaction, index, consensus_term(c), ret_snapshot, e);
}

/* Snapshots of other members */

bool consensus_installing(const struct consensus *c)
{
    return member_files_installing(&c->files);
}

uint64_t consensus_snapshot_wanted(const struct consensus *c)
{
    if (has_failed(c) || c->removed || consensus_installing(c)) {
        return 0;
    }
    if (consensus_recovering(c)) {
        return log_recovery_losses(&c->recovery);
    }
    return c->driver != NULL ? driver_snapshot_wanted(c->driver) : 0;
}

static int stage_recovering(struct consensus *c, const struct raft_snapshot_metadata *metadata,
                            uint64_t known_in, struct error *e)
{
    struct error failed;
    int rv = snapshot_install_begin_damaged(&c->install, metadata, known_in, &failed);

    if (rv == Q_INVALID) {
        return error_copy(e, &failed);
    }
    if (rv != 0) {
        die(c, &failed);
    } else if (c->install.due) {
        settle_soon(c);
    }
    return 0;
}

static int stage_running(struct consensus *c, const struct raft_snapshot_metadata *metadata,
                         uint64_t known_in, struct error *e)
{
    struct error failed;
    int rv =
        do_work(c, driver_snapshot_staged(c->driver, env_now_ms(c->config.env), metadata, known_in, &failed));

    if (rv == Q_INVALID || rv == Q_BUSY) {
        return error_copy(e, &failed);
    }
    settle_or_die(c, rv, &failed, "snapshot staged", SOON);
    return 0;
}

int consensus_staged(struct consensus *c, const struct consensus_snapshot *snapshot, struct error *e)
{
    struct raft_snapshot_metadata metadata;
    uint64_t known_in;

    if (has_failed(c) || c->removed) {
        return 0;
    }
    if (consensus_installing(c)) {
        return error_set(e, Q_BUSY, "a snapshot is being installed");
    }
    TRY(snapshot_meta_decode(snapshot, &metadata, &known_in, e));
    int rv = 0;
    if (consensus_recovering(c)) {
        rv = stage_recovering(c, &metadata, known_in, e);
    } else if (c->driver != NULL) {
        rv = stage_running(c, &metadata, known_in, e);
    }
    raft_configuration_close(&metadata.configuration);
    return rv;
}

int consensus_rebuild(struct consensus *c, const struct consensus_snapshot *snapshot, struct error *e)
{
    if (has_failed(c) || consensus_installing(c) || log_damaged(c->files.log) ||
        snapshot->index > log_durable(c->files.log)) {
        return error_set(e, Q_BUSY, "the log is not durable up to the snapshot at index %" PRIu64 " now",
                         snapshot->index);
    }
    TRY(snapshot_install_check_beside(&c->install, snapshot, e));
    int rv = snapshot_install_begin_beside(&c->install, snapshot, e);
    die_if(c, rv, e);
    return rv;
}

static int end_install_running(struct consensus *c, struct error *e)
{
    struct raft_snapshot_metadata metadata;

    TRY(snapshot_meta_get(meta_state(c->files.meta), &metadata, e));
    int rv = snapshot_install_end(&c->install, e);
    if (rv == 0) {
        rv = do_work(c, driver_snapshot_installed(c->driver, env_now_ms(c->config.env), &metadata, e));
    }
    raft_configuration_close(&metadata.configuration);
    return rv;
}

static int end_install(struct consensus *c, bool keeps_log, struct error *e)
{
    if (keeps_log) {
        return snapshot_install_end_beside(&c->install, e);
    }
    if (c->driver == NULL) {
        return snapshot_install_end_damaged(&c->install, e);
    }
    return end_install_running(c, e);
}

int consensus_installed(struct consensus *c, struct error *e)
{
    bool keeps_log =
        meta_state(c->files.meta)->installing == META_INSTALLING_DATABASE && !log_damaged(c->files.log);

    assert(consensus_installing(c));
    if (has_failed(c)) {
        return error_copy(e, &c->cause);
    }
    int rv = end_install(c, keeps_log, e);
    if (rv != 0) {
        error_wrap(e, "%s",
                   keeps_log ? "the fence of a rebuilt database" : "the log of an installed snapshot");
        die(c, e);
        return rv;
    }
    permit_campaigns(c); /* the fence is lifted */
    c->has_changes = true;
    if (c->driver != NULL) {
        settle_soon(c);
    }
    return 0;
}

/* Open */

static void init_parts(struct consensus *c)
{
    c->files.config = (struct log_config){
        .env = c->config.env,
        .dir = c->dir,
        .segment_bytes = c->config.segment_bytes,
        .cache_bytes = c->config.cache_bytes,
        .durable = on_durable,
        .failed = on_log_failed,
        .ctx = c,
    };
    compaction_init(&c->compaction, &c->files);
    c->recovery = (struct log_recovery){.files = &c->files, .changed = on_repair_changed};
    c->install = (struct snapshot_install){.files = &c->files, .recovery = &c->recovery};
}

/* The caller frees C after an error. */
static int open_member(struct consensus *c, const struct consensus_config *config,
                       struct log_report *ret_report, struct error *e)
{
    if ((size_t)snprintf(c->dir, sizeof c->dir, "%s", config->dir) >= sizeof c->dir) {
        return error_set(e, Q_INVALID, "the directory's name is longer than %zu bytes", sizeof c->dir - 1);
    }
    c->timer = env_timer_new(c->config.env, on_timer, c);
    if (c->timer == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a timer");
    }
    c->config.dir = c->dir;
    TRY(consensus_seed_open(&c->config, &c->files.meta, e));
    c->removed = meta_state(c->files.meta)->removed;
    c->copy.is_suspect = config->is_copy && !c->removed;
    TRY(snapshot_install_resume(&c->install, &c->config, e));
    if (config->applied != NULL) {
        TRY(config->applied(config->ctx, &c->files.config.known_index, &c->files.config.known_term, e));
    }
    TRY(member_files_open_log(&c->files, ret_report, e));
    return member_files_begin_log(&c->files, c->config.members, c->config.count, e);
}

int consensus_open(const struct consensus_config *config, struct consensus **ret_consensus,
                   struct log_report *ret_report, struct error *e)
{
    struct consensus *c = calloc(1, sizeof *c);
    struct log_report report;

    if (c == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the consensus member");
    }
    c->magic = CONSENSUS_MAGIC;
    c->config = *config;
    c->role = CONSENSUS_FOLLOWER;
    consensus_counters_init(c->counters);
    read_index_init(&c->reads, &c->counters[C_READ_ROUNDS], &c->counters[C_READS]);
    c->read_deadline_ms = UINT64_MAX;
    buf_init(&c->out, MESSAGE_BYTES_MAX + 1);
    init_parts(c);
    int rv = open_member(c, config, &report, e);
    if (rv != 0) {
        consensus_free(c);
        return rv;
    }
    c->config.members = NULL;
    c->config.count = 0;
    *ret_report = report;
    *ret_consensus = c;
    return 0;
}

void consensus_watch_applicable(struct consensus *c, void (*advanced)(void *ctx), void *ctx)
{
    c->on_applicable = advanced;
    c->applicable_ctx = ctx;
}

void consensus_free(struct consensus *c)
{
    if (c == NULL) {
        return;
    }
    env_timer_free(c->config.env, c->timer);
    driver_free(c->driver);
    log_recovery_end(&c->recovery);
    member_files_close(&c->files);
    buf_close(&c->out);
    compaction_close(&c->compaction);
    c->magic = 0;
    free(c);
}

/* Messages. */

/* Passes MESSAGE to the driver, and closes it. */
static void deliver(struct consensus *c, struct raft_message *message)
{
    uint64_t from = message->server_id;
    struct error failed;
    int rv = do_work(c, driver_receive(c->driver, env_now_ms(c->config.env), message, &failed));

    if (rv == 0 && driver_state(c->driver) == RAFT_LEADER) {
        uint64_t match = driver_match(c->driver, from), commit = driver_commit(c->driver);
        peer_memory_note_index(&c->files, from, match < commit ? match : commit);
    }
    message_close(message, true);
    settle_or_die(c, rv, &failed, "message", NOW);
}

/* The length of the lease that this node must wait out before it counts MESSAGE; 0: none. */
static uint64_t lease_to_wait_out(const struct consensus *c, const struct raft_message *message)
{
    bool may_elect = vote_delay_applies(message) && driver_state(c->driver) == RAFT_CANDIDATE;

    return may_elect && c->config.logged_lease_ms != NULL ? c->config.logged_lease_ms(c->config.ctx) : 0;
}

static int receive_core(struct consensus *c, uint64_t from, const uint8_t *bytes, size_t n, struct error *e)
{
    struct raft_message message;
    char address[32];

    snprintf(address, sizeof address, "%" PRIu64, from);
    TRY(message_decode(bytes, n, from, address, &message, e));
    peer_memory_note_message(&c->files, &message);
    if (c->copy.is_suspect) {
        copy_check_note_message(&c->copy, &message, driver_term(c->driver));
        poll_copy(c);
        if (!copy_check_admits(&c->copy, &message)) {
            message_close(&message, false);
            return 0;
        }
    }
    uint64_t lease_ms = lease_to_wait_out(c, &message);
    if (lease_ms > 0) {
        vote_delay_add(&c->votes, &message, env_now_ms(c->config.env), lease_ms);
        start_timer(c);
    } else {
        deliver(c, &message);
    }
    return 0;
}

static void end_bootstrap(struct consensus *c)
{
    if (c->phase == PHASE_STARTING && !meta_state(c->files.meta)->superseded) {
        c->bootstrap.waits = false;
        settle_soon(c);
    }
}

/* Learns from a message that a member without a driver drops. One from a leader ends the bootstrap: the
 * cluster has then begun. */
static void overhear(struct consensus *c, uint64_t from, const uint8_t *bytes, size_t n)
{
    struct raft_message message;
    struct error ignored;

    if (message_decode(bytes, n, from, "", &message, &ignored) == 0) {
        if (message.type == RAFT_APPEND_ENTRIES || message.type == RAFT_INSTALL_SNAPSHOT) {
            end_bootstrap(c);
        }
        copy_check_note_leader(&c->copy, &message);
        message_close(&message, false);
    }
}

/* A question of another term gets no response: after a restart of its sender, the number of its round could
 * stand for a round that begins later. */
static void answer_read(struct consensus *c, uint64_t from, uint64_t term, uint64_t round)
{
    uint8_t bytes[READ_INDEX_BYTES];

    if (term == driver_term(c->driver)) {
        read_index_put(bytes, ENVELOPE_READ_ANSWER, term, round);
        c->config.send(c->config.ctx, from, bytes, sizeof bytes);
    }
}

int consensus_receive(struct consensus *c, uint64_t from, const uint8_t *bytes, size_t n, struct error *e)
{
    struct cursor cursor = cursor_of(bytes, n);
    uint8_t kind = cursor_u8(&cursor);

    if (!takes_part(c)) {
        if ((c->bootstrap.waits || c->copy.is_suspect) && kind == ENVELOPE_CORE) {
            overhear(c, from, bytes + 1, n - 1);
        }
        return 0; /* the message counts as lost */
    }
    metric_add(&c->counters[C_MESSAGES_RECEIVED], 1);
    if (kind == ENVELOPE_CORE) {
        int rv = receive_core(c, from, bytes + 1, n - 1, e);
        metric_add(&c->counters[C_MESSAGES_REFUSED], rv != 0);
        return rv;
    }
    uint64_t term = cursor_u64(&cursor);
    uint64_t round = cursor_u64(&cursor);
    if ((kind != ENVELOPE_READ_ASK && kind != ENVELOPE_READ_ANSWER) || cursor.bad ||
        cursor_left(&cursor) != 0) {
        metric_add(&c->counters[C_MESSAGES_REFUSED], 1);
        return error_set(e, Q_CORRUPT, "a message of kind %u and %zu bytes is not understood", kind, n);
    }
    if (kind == ENVELOPE_READ_ASK) {
        answer_read(c, from, term, round);
    } else if (read_index_answer(&c->reads, from, term, round)) {
        consensus_settle(c);
    }
    return 0;
}

void consensus_arriving(struct consensus *c, uint64_t from)
{
    struct error failed;
    char address[32];

    if (takes_part(c)) {
        snprintf(address, sizeof address, "%" PRIu64, from);
        int rv = do_work(c, driver_arriving(c->driver, env_now_ms(c->config.env), from, address, &failed));
        settle_or_die(c, rv, &failed, "part of a message", NOW);
    }
}

/* Requests */

static_assert((int)CONSENSUS_STANDBY == RAFT_STANDBY && (int)CONSENSUS_VOTER == RAFT_VOTER &&
                  (int)CONSENSUS_SPARE == RAFT_SPARE && (int)CONSENSUS_CATCH_UP_NONE == RAFT_CATCH_UP_NONE &&
                  (int)CONSENSUS_CATCH_UP_RUNNING == RAFT_CATCH_UP_RUNNING &&
                  (int)CONSENSUS_CATCH_UP_ABORTED == RAFT_CATCH_UP_ABORTED &&
                  (int)CONSENSUS_CATCH_UP_FINISHED == RAFT_CATCH_UP_FINISHED,
              "the numbers are those of libraft");

unsigned consensus_members(const struct consensus *c, struct consensus_member *ret_members, unsigned max)
{
    const struct raft_configuration *members = c->driver != NULL ? driver_configuration(c->driver) : NULL;
    unsigned n = 0;

    for (; members != NULL && n < members->n && n < max; n++) {
        const struct raft_server *server = &members->servers[n];
        ret_members[n] = (struct consensus_member){server->id, (enum consensus_member_role)server->role};
    }
    return n;
}

bool consensus_settled(const struct consensus *c)
{
    return consensus_leads(c) && driver_settled(c->driver);
}

/* Handles the driver's code RV for a request. Returns a soft error; any other error stops the member. */
static int finish_request(struct consensus *c, int rv, struct error *failed, const char *what, enum when when,
                          struct error *e)
{
    if (rv == Q_NOT_LEADER || rv == Q_BUSY || rv == Q_INVALID || rv == Q_TOO_BIG || rv == Q_NOT_FOUND) {
        return error_copy(e, failed);
    }
    settle_or_die(c, rv, failed, what, when);
    return 0;
}

int consensus_change(struct consensus *c, enum consensus_change what, uint64_t id, struct error *e)
{
    struct raft_configuration next;
    struct error failed;

    if (!consensus_leads(c)) {
        return error_set(e, Q_NOT_LEADER, "this node does not lead");
    }
    TRY(voters_change(driver_configuration(c->driver), what, id, &next, e));
    int rv = do_work(c, driver_change(c->driver, env_now_ms(c->config.env), &next, &failed));
    raft_configuration_close(&next);
    return finish_request(c, rv, &failed, "change of members", SOON, e);
}

int consensus_catch_up(struct consensus *c, uint64_t id, struct error *e)
{
    struct error failed;

    if (!consensus_leads(c)) {
        return error_set(e, Q_NOT_LEADER, "this node does not lead");
    }
    int rv = do_work(c, driver_catch_up(c->driver, env_now_ms(c->config.env), id, &failed));
    return finish_request(c, rv, &failed, "catch-up", SOON, e);
}

enum consensus_catch_up consensus_catch_up_state(const struct consensus *c, uint64_t id)
{
    return c->driver != NULL ? (enum consensus_catch_up)driver_catch_up_status(c->driver, id)
                             : CONSENSUS_CATCH_UP_NONE;
}

void consensus_forget_member(struct consensus *c, uint64_t id)
{
    struct error e;

    if (!has_failed(c)) {
        die_if(c, meta_forget(c->files.meta, id, &e), &e);
    }
}

bool consensus_removed(const struct consensus *c)
{
    return c->removed;
}

void consensus_retire_removed(struct consensus *c)
{
    struct meta_state state = *meta_state(c->files.meta);
    struct error e;

    if (c->removed || has_failed(c)) {
        return;
    }
    state.removed = true;
    if (meta_save(c->files.meta, &state, &e) != 0) {
        error_wrap(&e, "the removal of this node");
        die(c, &e);
        return;
    }
    c->removed = true;
    c->role = CONSENSUS_FOLLOWER;
    c->leader = 0;
    c->has_changes = true;
    if (c->timer != NULL) {
        settle_soon(c);
    }
}

int consensus_submit(struct consensus *c, enum log_entry_type type, const void *p, uint32_t len,
                     struct error *e)
{
    struct error failed;
    if (!takes_part(c)) {
        return error_set(e, Q_NOT_LEADER, "this node does not lead");
    }
    int rv = do_work(c, driver_submit(c->driver, env_now_ms(c->config.env), type, p, len, &failed));
    return finish_request(c, rv, &failed, "submit", NOW, e);
}

int consensus_transfer(struct consensus *c, uint64_t to, struct error *e)
{
    struct error failed;
    if (!takes_part(c)) {
        return error_set(e, Q_NOT_LEADER, "this node does not lead");
    }
    if (leads(c) && driver_transferring(c->driver)) {
        return error_set(e, Q_BUSY, "leadership is being transferred already");
    }
    if (consensus_leads(c) && to != 0) {
        TRY(voters_check_successor(driver_configuration(c->driver), c->config.id, to, e));
    }
    int rv = do_work(c, driver_transfer(c->driver, env_now_ms(c->config.env), to, &failed));
    if (rv == Q_NOT_FOUND) {
        return error_set(e, Q_NOT_FOUND, "no other voter can lead");
    }
    return finish_request(c, rv, &failed, "transfer", NOW, e);
}

bool consensus_read_with(struct consensus *c, uint64_t id, uint64_t term)
{
    struct read_index_view v;

    if (!leads(c)) {
        return false;
    }
    get_read_view(c, &v);
    bool confirmed = read_index_is_witness(&v, id, term);
    metric_add(&c->counters[C_READS], confirmed);
    return confirmed;
}

/* A first round begins now, unless it would be confirmed inside this call. Each further one begins with the
 * timer, so that all who want a round in one iteration of the loop share it. */
static void begin_round_soon(struct consensus *c)
{
    struct read_index_view v;

    if (c->phase != PHASE_RUNNING) {
        return;
    }
    get_read_view(c, &v);
    if (v.leads && v.count > 1 && read_index_is_idle(&c->reads)) {
        consensus_settle(c);
    } else {
        c->read_deadline_ms = 0;
        start_timer(c);
    }
}

void consensus_read(struct consensus *c, struct consensus_read *read)
{
    read_index_add(&c->reads, read);
    begin_round_soon(c);
}

uint64_t consensus_next_round(const struct consensus *c)
{
    return read_index_next_round(&c->reads);
}

uint64_t consensus_confirmed_round(const struct consensus *c)
{
    return c->reads.confirmed;
}

void consensus_want_round(struct consensus *c, uint64_t round)
{
    read_index_want(&c->reads, round);
    if (round == consensus_next_round(c)) {
        begin_round_soon(c);
    }
}

void consensus_watch_rounds(struct consensus *c, void (*confirmed)(void *ctx), void *ctx)
{
    c->on_round = confirmed;
    c->round_ctx = ctx;
}

void consensus_allow_lease(struct consensus *c, uint64_t length_ms)
{
    read_lease_allow(&c->lease, c->term, length_ms);
}

bool consensus_read_by_lease(struct consensus *c)
{
    if (!may_use_lease(c)) {
        return false;
    }
    uint64_t now_us = lease_now_us(c);
    if (read_lease_want(&c->lease, now_us)) {
        settle_soon(c);
    }
    bool holds = read_lease_holds(&c->lease, now_us);
    metric_add(&c->counters[C_LEASE_READS], holds);
    return holds;
}

bool consensus_holds_lease(const struct consensus *c)
{
    return may_use_lease(c) && read_lease_holds(&c->lease, lease_now_us(c));
}

void consensus_send_commit(struct consensus *c, uint64_t id, uint64_t index)
{
    struct error failed;

    if (leads(c)) {
        die_if(c, do_work(c, driver_send_commit(c->driver, env_now_ms(c->config.env), id, index, &failed)),
               &failed);
    }
}

void consensus_cancel_read(struct consensus_read *read)
{
    list_remove(&read->link);
}

/* The durable state of this node, and its records of other members */

int consensus_admit(struct consensus *c, uint64_t id, uint64_t incarnation, struct error *e)
{
    struct error failed;
    int rv = meta_admit(c->files.meta, id, incarnation, &failed);

    if (rv != 0 && rv != Q_CONFLICT && rv != Q_TOO_BIG) {
        die(c, &failed);
    }
    return rv == 0 ? 0 : error_copy(e, &failed);
}

void consensus_fence(struct consensus *c, enum meta_fence why, uint64_t index)
{
    struct meta_state state = *meta_state(c->files.meta);
    struct error e;

    bool was_unconfirmed = state.fence == META_FENCE_LEADER || state.fence == META_FENCE_HISTORY;
    bool is_unconfirmed = why == META_FENCE_LEADER || why == META_FENCE_HISTORY;
    bool replaces_fence =
        was_unconfirmed &&
        (!is_unconfirmed || (state.fence == META_FENCE_LEADER && why == META_FENCE_HISTORY));
    if ((state.fence != META_NO_FENCE) == (why != META_NO_FENCE) && !replaces_fence) {
        return;
    }
    state.fence = why;
    state.fence_index = index;
    if (meta_save(c->files.meta, &state, &e) != 0) {
        error_wrap(&e, "the fence at index %" PRIu64, index);
        die(c, &e);
    }
    c->may_campaign_fenced = false;
    permit_campaigns(c);
}

void consensus_set_min_read(struct consensus *c, uint64_t index, uint64_t term)
{
    struct meta_state state = *meta_state(c->files.meta);
    struct error e;

    if (term < state.min_read_term || (term == state.min_read_term && index <= state.min_read_index)) {
        return;
    }
    state.min_read_index = index;
    state.min_read_term = term;
    if (meta_save(c->files.meta, &state, &e) != 0) {
        error_wrap(&e, "the minimum index for reads, %" PRIu64, index);
        die(c, &e);
    }
}

void consensus_set_miscounted(struct consensus *c, bool miscounted)
{
    struct meta_state state = *meta_state(c->files.meta);
    struct error e;

    if (state.miscounted == miscounted) {
        return;
    }
    state.miscounted = miscounted;
    if (meta_save(c->files.meta, &state, &e) != 0) {
        error_wrap(&e, "the result of a recount");
        die(c, &e);
    }
}

void consensus_let_campaign(struct consensus *c, bool may)
{
    c->may_campaign_fenced = may;
    permit_campaigns(c);
}

void consensus_set_claim(struct consensus *c, enum consensus_claim claim)
{
    if (claim != c->claim && leads(c)) {
        c->has_changes = true;
        settle_soon(c);
    }
    c->claim = claim;
    permit_campaigns(c);
}

void consensus_step_down(struct consensus *c)
{
    struct error failed;
    int rv = takes_part(c) ? driver_step_down(c->driver, env_now_ms(c->config.env), &failed) : Q_NOT_LEADER;

    if (rv != Q_NOT_LEADER) {
        settle_or_die(c, do_work(c, rv), &failed, "step down", NOW);
    }
}

void consensus_save_peer_state(struct consensus *c)
{
    struct error e;

    if (!has_failed(c)) {
        die_if(c, meta_save_observed(c->files.meta, &e), &e);
    }
}

void consensus_describe(struct consensus *c, uint64_t id, struct meta_peer *ret_own,
                        struct meta_peer *ret_seen)
{
    const struct meta_peer *seen = meta_find_peer(c->files.meta, id);

    *ret_own = peer_memory_describe(&c->files, consensus_term(c), consensus_applicable(c));
    *ret_seen = seen != NULL ? *seen : (struct meta_peer){.id = id};
}

/* Passes on to the bootstrap whether the directory of member LIFE->id is new. */
static void update_bootstrap(struct consensus *c, const struct meta_peer *life)
{
    const struct meta_state *state = meta_state(c->files.meta);

    if (c->bootstrap.waits) {
        bool is_new = life->durable_index <= member_files_first_index(&c->files);
        bootstrap_connected(&c->bootstrap, life->id, is_new, state->superseded);
        if (c->phase == PHASE_STARTING) {
            settle_soon(c);
        }
    }
}

void consensus_record_peer(struct consensus *c, const struct meta_peer *life)
{
    const struct meta_peer *known = meta_find_peer(c->files.meta, life->id);

    update_bootstrap(c, life);
    if (c->copy.is_suspect && c->driver == NULL) {
        copy_check_connected(&c->copy, life->id, life->term);
        if (c->phase == PHASE_STARTING) {
            settle_soon(c);
        }
    }
    if (known != NULL && known->incarnation == life->incarnation) {
        meta_observe(c->files.meta, life);
    }
}

/* FLOOR applies to the members of the leader's configuration. That is the committed configuration here,
 * unless the committed one is newer than FLOOR: a member that was added since may lack these entries. */
void consensus_remember_floor(struct consensus *c, uint64_t floor)
{
    uint64_t since;

    if (c->driver == NULL) {
        return;
    }
    const struct raft_configuration *members = driver_committed_configuration(c->driver, &since);
    for (unsigned i = 0; i < members->n && floor >= since; i++) {
        peer_memory_note_index(&c->files, members->servers[i].id, floor);
    }
}

static void retire(struct consensus *c, bool superseded, const struct error *why)
{
    struct meta_state state = *meta_state(c->files.meta);
    struct error failed;

    state.retired = true;
    state.superseded = superseded;
    die_if(c, meta_save(c->files.meta, &state, &failed), &failed);
    die(c, why);
}

int consensus_check_own_disk(struct consensus *c, uint64_t from, const struct meta_peer *seen,
                             struct error *e)
{
    const struct meta_state *state = meta_state(c->files.meta);

    if (has_failed(c)) {
        return error_copy(e, &c->cause);
    }
    if (seen->incarnation == 0) { /* an empty record passes */
        return peer_memory_check(&c->memory, &c->files, consensus_term(c), from, &(struct meta_peer){0}, e);
    }
    if (seen->incarnation != state->incarnation) {
        if (c->bootstrap.waits) {
            bootstrap_superseded(&c->bootstrap, from);
            save_superseded(c, true);
        } else if (was_always_alone(c)) {
            consensus_seed_refuse_superseded(c->config.id, e);
            error_wrap(e, "told by node %" PRIu64, from);
            retire(c, true, e);
            return Q_CONFLICT;
        }
        return error_set(e, Q_CONFLICT,
                         "node id %" PRIu64 " is taken: node %" PRIu64 " knows it as incarnation %016" PRIx64
                         ", and this directory is %016" PRIx64 ". " META_KEEP_BOTH,
                         c->config.id, from, seen->incarnation, state->incarnation);
    }
    /* Two copies can meet, and each then takes the other's original for the second process. */
    if (seen->boots == META_SECOND_PROCESS && consensus_leader(c) != 0) {
        return error_set(e, Q_CONFLICT, "node %" PRIu64 " is connected to another process of node %" PRIu64,
                         from, c->config.id);
    }
    int rv = peer_memory_check(&c->memory, &c->files, consensus_term(c), from, seen, e);
    if (rv == 0) {
        if (c->phase == PHASE_STARTING && c->disk_check_until_ms > 0) {
            c->disk_check_until_ms = 0;
            settle_soon(c);
        }
        return 0;
    }
    if (rv == Q_CONFLICT) {
        retire(c, false, e);
    } else {
        die(c, e);
    }
    return rv;
}

const struct copy_check *consensus_copy(const struct consensus *c)
{
    return &c->copy;
}

void consensus_confirm_leader(struct consensus *c, uint64_t term)
{
    if (c->phase == PHASE_STARTING && c->copy.is_suspect) {
        copy_check_confirm_leader(&c->copy, term);
        settle_soon(c);
    }
}

bool consensus_superseded(const struct consensus *c)
{
    return c->bootstrap.waits && meta_state(c->files.meta)->superseded;
}

const struct bootstrap *consensus_bootstrap(const struct consensus *c)
{
    return &c->bootstrap;
}

/* State. */

enum consensus_role consensus_role(const struct consensus *c)
{
    return c->role;
}

bool consensus_leads(const struct consensus *c)
{
    return leads(c) && !driver_transferring(c->driver) && meta_state(c->files.meta)->fence == META_NO_FENCE &&
           c->claim == CONSENSUS_MAY_LEAD;
}

uint64_t consensus_term(const struct consensus *c)
{
    /* After a failure, only the term that was saved counts. */
    return c->phase == PHASE_RUNNING ? driver_term(c->driver) : meta_state(c->files.meta)->term;
}

uint64_t consensus_leader(const struct consensus *c)
{
    return takes_part(c) ? driver_leader(c->driver) : 0;
}

uint64_t consensus_commit(const struct consensus *c)
{
    return c->driver ? driver_commit(c->driver) : 0;
}

uint64_t consensus_leader_commit(const struct consensus *c)
{
    return c->driver ? driver_leader_commit(c->driver) : 0;
}

uint64_t consensus_leader_commit_age_ms(const struct consensus *c)
{
    if (consensus_role(c) == CONSENSUS_LEADER) {
        return 0;
    }
    return c->driver ? env_now_ms(c->config.env) - driver_leader_commit_ms(c->driver) : UINT64_MAX;
}

uint64_t consensus_applicable(const struct consensus *c)
{
    return c->driver ? driver_applicable(c->driver) : 0;
}

uint64_t consensus_first(const struct consensus *c)
{
    return log_first(c->files.log);
}

uint64_t consensus_last(const struct consensus *c)
{
    return log_last(c->files.log);
}

uint64_t consensus_durable(const struct consensus *c)
{
    return log_durable(c->files.log);
}

uint64_t consensus_compacted_index(const struct consensus *c)
{
    return meta_state(c->files.meta)->snapshot_index;
}

uint32_t consensus_entry_max(const struct consensus *c)
{
    uint32_t max = log_entry_max(c->files.log);
    return max < CONSENSUS_ENTRY_MAX ? max : CONSENSUS_ENTRY_MAX;
}

bool consensus_is_voter(const struct consensus *c, uint64_t id)
{
    return c->driver != NULL && configuration_is_voter(driver_configuration(c->driver), id);
}

uint64_t consensus_match(const struct consensus *c, uint64_t id)
{
    if (!leads(c)) {
        return 0;
    }
    return id == c->config.id ? log_durable(c->files.log) : driver_match(c->driver, id);
}

uint64_t consensus_floor(const struct consensus *c)
{
    uint64_t floor = UINT64_MAX;
    if (!leads(c)) {
        return 0;
    }
    const struct raft_configuration *members = driver_configuration(c->driver);
    for (unsigned i = 0; i < members->n; i++) {
        uint64_t match = consensus_match(c, members->servers[i].id);
        floor = match < floor ? match : floor;
    }
    return floor == UINT64_MAX ? 0 : floor;
}

const struct meta_state *consensus_meta(const struct consensus *c)
{
    return meta_state(c->files.meta);
}

int consensus_entry(struct consensus *c, uint64_t index, struct log_entry *ret_entry, struct error *e)
{
    return log_get(c->files.log, index, ret_entry, e);
}

struct log *consensus_log(const struct consensus *c)
{
    return c->files.log;
}

const struct driver *consensus_driver(const struct consensus *c)
{
    return c->driver;
}

uint64_t consensus_log_bytes(const struct consensus *c)
{
    struct log_stats stats;
    log_stats(c->files.log, &stats);
    return stats.file_bytes;
}

bool consensus_lacks_room(const struct consensus *c)
{
    return log_lacks_room(c->files.log) ||
           (c->recovery.repair != NULL && log_repair_lacks_room(c->recovery.repair));
}

void consensus_retry(struct consensus *c)
{
    if (!has_failed(c)) {
        log_retry(c->files.log);
    }
    if (!has_failed(c) && c->recovery.repair != NULL) {
        log_repair_retry(c->recovery.repair);
    }
}

enum log_wipe consensus_wipe(struct consensus *c, uint64_t index)
{
    return has_failed(c) || c->recovery.repair != NULL ? LOG_WIPE_NEEDS_TIME : log_wipe(c->files.log, index);
}

void consensus_renew_segments(struct consensus *c)
{
    if (!has_failed(c) && c->recovery.repair == NULL) {
        log_renew_segments(c->files.log);
    }
}

void consensus_metrics(struct consensus *c, struct metrics *metrics)
{
    metrics_register(metrics, c->counters, CONSENSUS_COUNTERS);
}

const char *consensus_check_state(const struct consensus *c)
{
    const struct meta_state *state = meta_state(c->files.meta);

    if (has_failed(c)) {
        return NULL;
    }
    if ((c->driver != NULL) != (c->phase == PHASE_RUNNING)) {
        return "consensus: a member has a driver exactly when it runs";
    }
    if (c->phase != PHASE_OPENED && (log_damaged(c->files.log) || c->recovery.repair != NULL)) {
        return "consensus: a member that was started has a whole log and no repair";
    }
    if (c->removed != state->removed || (c->install.due && state->installing == META_NOT_INSTALLING)) {
        return "consensus: a removal or an install is durable before it has an effect";
    }
    if (takes_part(c) &&
        (c->leader != driver_leader(c->driver) || (c->role == CONSENSUS_LEADER) != leads(c))) {
        return "consensus: role and leader are those of the driver";
    }
    return c->phase != PHASE_OPENED ? member_files_check_state(&c->files) : NULL;
}
