#include "raft_glue/core/driver.h"

#include <assert.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "base/object.h"
#include "raft_glue/core/configuration.h"
#include "raft_glue/core/install.h"
#include "raft_glue/core/progress.h"
#include "raft_glue/log/meta.h"

enum {
    DRIVER_MAGIC = 0x64726976,
    INSTALL_RETRY_MS = 5000,   /* libraft sends InstallSnapshot again after this */
    CATCH_UP_ROUND_MS = 30000, /* libraft ends a catch-up round after this */
    CONTACTS_PER_HEARTBEAT = 4,
    BACKOFF_FACTOR = 3,    /* each failed election multiplies the timeout of the next by this */
    BACKOFF_MAX_MS = 5000, /* it grows no further */
};

/* The state whose changes set driver_ready.changed and .advanced. */
struct view {
    int state;
    uint64_t term, leader, applicable, configuration_index;
    uint64_t proposed_index, proposed_term; /* of a configuration that is not committed; 0: none */
};

/* The last whole message of replication: the leader's AppendEntries, or on the leader a result. */
struct contact {
    uint64_t from, term, at_ms; /* all 0: none */
    uint64_t renewed_ms;        /* AT_MS, or when arriving bytes last counted as a heartbeat */
};

/* The last election in which this node voted, for itself or another. */
struct election {
    uint64_t term;
    unsigned timeout_ms; /* 0: a leader has committed an entry since */
};

struct driver {
    OBJECT_MAGIC;
    unsigned election_ms, heartbeat_ms;
    struct raft raft;
    struct log *log;
    uint64_t now_ms;           /* of the event */
    uint64_t timeout_after_ms; /* driver_deadline() is not earlier */
    uint64_t result_ms;        /* when the last AppendEntries result was sent */

    uint64_t durable, applicable;
    uint64_t leader_commit;    /* in the last AppendEntries of a leader that this node followed */
    uint64_t leader_commit_ms; /* when that arrived */
    struct raft_snapshot_metadata snapshot; /* the last compaction or installation; index 0: none */
    struct contact contact;
    struct election election;
    struct guards guards;
    struct progress progress;
    struct install install;

    struct driver_ready ready;
    struct message_list messages; /* of READY */
    struct view reported;         /* as of the last event */
    struct error cause;           /* of FAILED */
    bool failed;                  /* true if a decision of libraft could not be carried out */
    bool is_ready_taken;          /* true if READY was returned to the caller */
    bool needs_barrier;           /* true if this node has just become leader */
    enum driver_campaigns campaigns;
};

/* Translates RC, an error code of libraft. */
static int translate(int rc, const char *what, struct error *e)
{
    enum error_code code = Q_CORRUPT;

    switch (rc) {
    case RAFT_NOMEM: code = Q_NOMEM; break;
    case RAFT_NOTLEADER: code = Q_NOT_LEADER; break;
    case RAFT_CANTCHANGE: code = Q_BUSY; break;
    case RAFT_NOTFOUND: code = Q_NOT_FOUND; break;
    case RAFT_BADID: code = Q_INVALID; break;
    }
    return error_set(e, code, "%s: %s", what, raft_strerror(rc));
}

/* The election timeout */

static void set_election_timeout(struct driver *d, unsigned ms)
{
    if (ms != d->raft.election_timeout) { /* each call draws a new deadline */
        raft_set_election_timeout(&d->raft, ms);
    }
}

static unsigned next_election_ms(const struct driver *d)
{
    unsigned ms = d->election.timeout_ms * BACKOFF_FACTOR;

    ms = ms < BACKOFF_MAX_MS ? ms : BACKOFF_MAX_MS;
    return ms > d->election_ms ? ms : d->election_ms;
}

/* An election takes a round trip, and two saves of a vote in a row. With slow disks or links, that exceeds a
 * fixed timeout in every term. So each election gets more time than the last, until a leader commits an
 * entry. The longer timeout applies to the candidate, its voters, and the winner's check of its majority. A
 * pre-vote and a follower with a leader keep the configured one, so a healed partition or a dead leader is
 * noticed as early as ever. Raft's safety depends on no timeout. */
static void adapt_election_timeout(struct driver *d)
{
    const struct raft *r = &d->raft;

    if (d->ready.save_vote && r->voted_for != 0 && r->current_term != d->election.term) {
        d->election = (struct election){.term = r->current_term, .timeout_ms = next_election_ms(d)};
        set_election_timeout(d, d->election.timeout_ms);
    }
    if (d->election.timeout_ms != 0 && log_term(d->log, r->commit_index) >= d->election.term) {
        d->election.timeout_ms = 0;
    }
    bool follows = r->state == RAFT_FOLLOWER && driver_leader(d) != 0;
    bool is_pre_vote = r->state == RAFT_CANDIDATE && r->candidate_state.in_pre_vote;
    if (d->election.timeout_ms == 0 || follows || is_pre_vote) {
        set_election_timeout(d, d->election_ms);
    }
}

/* The beginning and the end of an event */

static bool has_work(const struct driver_ready *r)
{
    return r->save_vote || r->install.index != 0 || r->n_messages > 0 || r->flush || r->fetch.index != 0;
}

static void clear_ready(struct driver *d)
{
    raft_configuration_close(&d->ready.install.configuration);
    d->ready = (struct driver_ready){.replaced = 0};
    d->messages.n = 0;
    d->is_ready_taken = false;
}

static void begin_event(struct driver *d, uint64_t now_ms)
{
    assert(d->magic == DRIVER_MAGIC);
    assert(d->is_ready_taken || !has_work(&d->ready));
    if (d->is_ready_taken) {
        clear_ready(d);
    }
    d->now_ms = now_ms;
}

static struct view view(const struct driver *d)
{
    uint64_t proposed = d->raft.configuration_uncommitted_index;

    return (struct view){
        .state = d->raft.state,
        .term = d->raft.current_term,
        .leader = driver_leader(d),
        .applicable = d->applicable,
        .configuration_index = d->raft.configuration_committed_index,
        .proposed_index = proposed,
        .proposed_term = proposed != 0 ? log_term(d->log, proposed) : 0,
    };
}

/* Completes READY for the event that begin_event() began. RC is libraft's code for the event. */
static int end_event(struct driver *d, int rc, const char *what, struct error *e)
{
    struct view now = view(d);

    assert(!d->is_ready_taken);
    if (d->messages.failed && !d->failed) {
        d->failed = true;
        error_set(&d->cause, Q_NOMEM, "out of memory for messages");
    }
    if (d->failed) {
        clear_ready(d);
        return error_copy(e, &d->cause);
    }
    adapt_election_timeout(d);
    d->ready.messages = d->messages.messages;
    d->ready.n_messages = d->messages.n;
    d->ready.changed =
        d->ready.changed || now.state != d->reported.state || now.term != d->reported.term ||
        now.leader != d->reported.leader || now.configuration_index != d->reported.configuration_index ||
        now.proposed_index != d->reported.proposed_index || now.proposed_term != d->reported.proposed_term;
    d->ready.advanced = d->ready.advanced || now.applicable != d->reported.applicable;
    d->reported = now;
    return rc == 0 ? 0 : translate(rc, what, e);
}

const struct driver_ready *driver_ready(struct driver *d)
{
    if (d->is_ready_taken) {
        clear_ready(d); /* the event was refused, and changed nothing */
    }
    d->is_ready_taken = true;
    return &d->ready;
}

/* One step of libraft, and the work that it requires */

/* The update flags of raft.h are not parenthesised. */
static bool update_has(const struct raft_update *update, int flags)
{
    return (update->flags & (unsigned)flags) != 0;
}

static void save_vote(struct driver *d, uint64_t term, uint64_t vote)
{
    d->ready.save_vote = true;
    d->ready.term = term;
    d->ready.vote = vote;
}

/* libraft truncates by appending at or below the last index. */
static void truncate_log(struct driver *d, uint64_t index)
{
    if (index > log_last(d->log)) {
        return;
    }
    if (index <= d->applicable && (d->ready.replaced == 0 || index < d->ready.replaced)) {
        d->ready.replaced = index;
    }
    log_truncate(d->log, index);
    /* The new entries at these indexes are not durable yet, and must not be acknowledged or applied. */
    if (d->durable >= index) {
        d->durable = index - 1;
    }
}

static void append_entries(struct driver *d, const struct raft_update *update)
{
    uint64_t index = update->entries.index;

    if (index >= log_first(d->log) && index <= log_last(d->log) + 1) {
        truncate_log(d, index);
    } else { /* after messages that contradict each other */
        d->failed = true;
        error_set(&d->cause, Q_CORRUPT, "entry %llu does not continue the log, which ends at %llu",
                  (unsigned long long)index, (unsigned long long)log_last(d->log));
    }
    for (unsigned i = 0; i < update->entries.n && !d->failed; i++) {
        const struct raft_entry *entry = &update->entries.batch[i];
        bool empty = entry->type == RAFT_BARRIER; /* libraft's own has eight zeros */
        d->failed =
            log_append(d->log, entry->term, (enum log_entry_type)entry->type, empty ? NULL : entry->buf.base,
                       empty ? 0 : (uint32_t)entry->buf.len, &d->cause) != 0;
    }
    raft_free(update->entries.batch[0].batch);
    d->ready.flush = true;
}

static void send_result(struct driver *d, const struct raft_message *message)
{
    d->result_ms = d->now_ms;
    message_list_add(&d->messages, message);
}

/* libraft fills in only the term and the receiver. The message names the oldest sufficient snapshot: this log
 * must continue it, and it must not be older than the configuration in the message. */
static void send_install_snapshot(struct driver *d, struct raft_message message)
{
    struct raft_install_snapshot *is = &message.install_snapshot;
    uint64_t index = log_first(d->log);

    index = index > d->snapshot.configuration_index ? index : d->snapshot.configuration_index;
    index = index < d->snapshot.index ? index : d->snapshot.index;
    is->last_index = index;
    is->last_term = index < d->snapshot.index ? log_term(d->log, index) : d->snapshot.term;
    is->conf = d->snapshot.configuration;
    is->conf_index = d->snapshot.configuration_index;
    is->data = (struct raft_buffer){.base = NULL, .len = 0};
    message_list_add(&d->messages, &message);
}

static void send_message(struct driver *d, struct raft_message message)
{
    switch (message.type) {
    case RAFT_APPEND_ENTRIES: progress_append(&d->progress, d->now_ms, d->durable, &message); return;
    case RAFT_INSTALL_SNAPSHOT: send_install_snapshot(d, message); return;
    case RAFT_APPEND_ENTRIES_RESULT: send_result(d, &message); return;
    case RAFT_REQUEST_VOTE_RESULT: {
        struct raft_request_vote_result *result = &message.request_vote_result;
        bool denied = result->pre_vote && !result->vote_granted;
        if (guard_acts(&d->guards, GUARD_PVTERM, denied && result->term < d->raft.current_term)) {
            result->term = d->raft.current_term;
        }
        break;
    }
    case RAFT_REQUEST_VOTE:
    case RAFT_TIMEOUT_NOW: break;
    }
    message_list_add(&d->messages, &message);
}

static void handle_update(struct driver *d, const struct raft_update *update)
{
    if (update_has(update, RAFT_UPDATE_CURRENT_TERM) || update_has(update, RAFT_UPDATE_VOTED_FOR)) {
        save_vote(d, d->raft.current_term, d->raft.voted_for);
    }
    if (update_has(update, RAFT_UPDATE_SNAPSHOT)) {
        install_begin(&d->install);
        raft_configuration_close(&d->ready.install.configuration);
        d->ready.install = update->snapshot.metadata;
    }
    if (update_has(update, RAFT_UPDATE_ENTRIES)) {
        append_entries(d, update);
    }
    if (d->failed) {
        return; /* the messages may refer to entries that are not in the log */
    }
    for (unsigned i = 0; update_has(update, RAFT_UPDATE_MESSAGES) && i < update->messages.n; i++) {
        send_message(d, update->messages.batch[i]);
    }
}

/* Returns a code of libraft. After 0, libraft owns what the event holds, even if the driver has failed. */
static int step(struct driver *d, struct raft_event *event)
{
    bool was_leader = d->raft.state == RAFT_LEADER;
    struct raft_update update;

    assert(!d->is_ready_taken);
    event->time = d->now_ms;
    event->capacity = 0;
    TRY(d->failed ? RAFT_IOERR : raft_step(&d->raft, event, &update));
    bool leads = d->raft.state == RAFT_LEADER;
    if (was_leader != leads) {
        progress_reset(&d->progress);
        d->contact = (struct contact){.from = 0};
    }
    handle_update(d, &update);
    d->needs_barrier = guard_acts(&d->guards, GUARD_BARRIER,
                                  !was_leader && leads && !update_has(&update, RAFT_UPDATE_ENTRIES));
    return 0;
}

/* Steps that follow from a step */

/* libraft returns the batch with the update, and append_entries() frees it. */
static int submit_entry(struct driver *d, enum raft_entry_type type, const void *p, uint32_t len)
{
    struct raft_entry entry = {
        .term = d->raft.current_term,
        .type = type,
        .buf = {.base = (void *)(uintptr_t)p, .len = len},
        .batch = raft_malloc(1),
    };
    struct raft_event event = {.type = RAFT_SUBMIT, .submit = {.entries = &entry, .n = 1}};

    if (entry.batch == NULL) {
        return RAFT_NOMEM;
    }
    int rc = step(d, &event);
    if (rc != 0) {
        raft_free(entry.batch);
    }
    return rc;
}

/* Notifies libraft that the configuration at INDEX is committed. Skips an entry that does not decode. */
static int commit_configuration(struct driver *d, uint64_t index)
{
    struct raft_event event = {.type = RAFT_CONFIGURATION, .configuration = {.index = index}};
    struct log_entry entry;

    d->failed = d->failed || log_get(d->log, index, &entry, &d->cause) != 0;
    if (d->failed) {
        return RAFT_IOERR; /* step() would not call libraft, and the configuration would leak */
    }
    if (entry.type != LOG_CONFIGURATION ||
        configuration_decode(entry.data, entry.len, &event.configuration.conf, NULL) != 0) {
        return 0;
    }
    return step(d, &event);
}

static bool is_configuration_due(struct driver *d)
{
    uint64_t index = d->raft.configuration_uncommitted_index;
    return index != 0 && !install_running(&d->install) && index <= d->raft.commit_index &&
           (index <= d->durable || guard_acts(&d->guards, GUARD_CFGEARLY, true));
}

static void update_applicable(struct driver *d)
{
    uint64_t commit = d->raft.commit_index;

    if (install_running(&d->install)) {
        return; /* the commit index may lie inside the snapshot */
    }
    if (guard_acts(&d->guards, GUARD_APPLYDUR, commit > d->applicable && commit > d->durable)) {
        commit = d->durable;
    }
    if (commit > d->applicable) {
        d->applicable = commit;
    }
}

/* Steps that libraft needs before the next event. */
static int follow_up(struct driver *d)
{
    int rc = 0;

    if (d->needs_barrier) {
        d->needs_barrier = false;
        rc = submit_entry(d, RAFT_BARRIER, NULL, 0);
    }
    if (rc == 0 && is_configuration_due(d)) {
        rc = commit_configuration(d, d->raft.configuration_uncommitted_index);
    }
    update_applicable(d);
    return rc;
}

static int submit_and_follow_up(struct driver *d, enum raft_entry_type type, const void *p, uint32_t len)
{
    TRY(submit_entry(d, type, p, len));
    return follow_up(d);
}

static int driver_run(struct driver *d, struct raft_event *event)
{
    TRY(step(d, event));
    return follow_up(d);
}

/* Start and end */

static int init_raft(struct driver *d, const struct driver_config *config, struct error *e)
{
    int rc = raft_init(&d->raft, NULL, NULL, config->id, config->address);

    if (rc != 0) {
        return translate(rc, "init", e);
    }
    d->raft.tracer = NULL; /* the default one formats a text in every step */
    raft_seed(&d->raft, config->seed);
    raft_set_pre_vote(&d->raft, true);
    raft_set_election_timeout(&d->raft, config->election_ms);
    raft_set_heartbeat_timeout(&d->raft, config->heartbeat_ms);
    raft_set_install_snapshot_timeout(&d->raft, INSTALL_RETRY_MS);
    raft_set_max_inflight_entries(&d->raft, config->inflight_max);
    raft_set_max_catch_up_round_duration(&d->raft, CATCH_UP_ROUND_MS);
    return 0;
}

static int init(struct driver *d, const struct driver_config *config, struct error *e)
{
    const struct raft_snapshot_metadata *snapshot = config->state.snapshot;
    int rv = init_raft(d, config, e);

    d->log = config->state.log;
    d->election_ms = config->election_ms;
    d->heartbeat_ms = config->heartbeat_ms;
    d->durable = log_last(d->log);
    d->applicable = config->state.applied;
    d->reported =
        (struct view){.state = RAFT_FOLLOWER, .term = config->state.term, .applicable = d->applicable};
    guards_init(&d->guards, config->guards);
    d->progress.raft = &d->raft;
    d->progress.guards = &d->guards;
    d->progress.log = d->log;
    d->progress.out = &d->messages;
    d->progress.message_bytes = config->message_bytes;
    d->progress.heartbeat_ms = config->heartbeat_ms;
    if (rv == 0 && snapshot != NULL) {
        rv = configuration_copy(&snapshot->configuration, &d->snapshot.configuration, e);
        d->snapshot.index = snapshot->index;
        d->snapshot.term = snapshot->term;
        d->snapshot.configuration_index = snapshot->configuration_index;
    }
    return rv;
}

static int driver_start(struct driver *d, const struct driver_config *config, struct error *e)
{
    struct start start;

    TRY(start_load(&start, &config->state, e));
    begin_event(d, config->now_ms);
    if (guard_acts(&d->guards, GUARD_BUMP, configuration_sole_voter(&start.configuration, config->id))) {
        start.event.start.term++;
        start.event.start.voted_for = config->id;
        save_vote(d, start.event.start.term, config->id);
    }
    int rc = step(d, &start.event);
    raft_configuration_init(&start.snapshot.configuration); /* libraft owns it, even after an error */
    start_close(&start, rc != 0);
    d->reported.configuration_index = d->raft.configuration_committed_index;
    if (rc == 0) {
        rc = follow_up(d);
    }
    return end_event(d, rc, "start", e);
}

int driver_new(const struct driver_config *config, struct driver **ret_driver, struct error *e)
{
    assert(config->id != 0);
    assert(config->message_bytes > 0);
    assert(config->inflight_max > 0);
    struct driver *d = calloc(1, sizeof *d);
    if (d == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the driver");
    }
    d->magic = DRIVER_MAGIC;
    int rv = init(d, config, e);
    if (rv == 0) {
        rv = driver_start(d, config, e);
    }
    if (rv != 0) {
        driver_free(d);
        return rv;
    }
    *ret_driver = d;
    return 0;
}

void driver_free(struct driver *d)
{
    if (d == NULL) {
        return;
    }
    assert(d->magic == DRIVER_MAGIC);
    clear_ready(d);
    if (d->raft.address != NULL) {
        raft_close(&d->raft, NULL);
    }
    install_close(&d->install);
    message_list_close(&d->messages);
    raft_configuration_close(&d->snapshot.configuration);
    d->magic = 0;
    free(d);
}

/* Messages */

static int receive(struct driver *d, struct raft_message *message)
{
    struct raft_event event = {.type = RAFT_RECEIVE, .receive = {.message = message}};
    return driver_run(d, &event);
}

static void note_contact(struct driver *d, uint64_t from)
{
    d->contact = (struct contact){
        .from = from, .term = d->raft.current_term, .at_ms = d->now_ms, .renewed_ms = d->now_ms};
}

/* Passes libraft a heartbeat that fits every log, and commits nothing. Its result acknowledges nothing. */
static int receive_heartbeat(struct driver *d, uint64_t from, const char *address, uint64_t term)
{
    struct raft_message heartbeat = {
        .type = RAFT_APPEND_ENTRIES,
        .server_id = from,
        .server_address = address,
        .append_entries = {.term = term},
    };

    return receive(d, &heartbeat);
}

static int receive_vote_request(struct driver *d, struct raft_message *message)
{
    struct raft_event event = {.type = RAFT_RECEIVE, .receive = {.message = message}};
    struct guard_ballot ballot;

    if (d->raft.state != RAFT_LEADER && message->server_id == d->contact.from) {
        d->contact = (struct contact){.from = 0}; /* the sender leads no more */
    }
    guard_vote_begin(&d->guards, &d->raft, &ballot);
    int rc = step(d, &event);
    guard_vote_end(&d->raft, &ballot);
    TRY(rc);
    return follow_up(d);
}

static int receive_append_result(struct driver *d, struct raft_message *message)
{
    struct raft_append_entries_result *result = &message->append_entries_result;

    guard_stalerej(&d->guards, &d->raft, message->server_id, result);
    if (d->raft.state == RAFT_LEADER && result->term == d->raft.current_term) {
        note_contact(d, message->server_id);
        if (result->rejected == 0) {
            progress_acked(&d->progress, message->server_id, result->last_log_index);
        } else {
            progress_forget(&d->progress, message->server_id);
        }
    }
    int rc = receive(d, message);
    progress_continue(&d->progress, d->now_ms, d->durable);
    return rc;
}

/* Passes N entries, from number FROM on, to libraft as a message of their own. libraft frees the batch, or
 * returns it with the update. The caller still owns the payloads. */
static int receive_part(struct driver *d, const struct raft_message *message, unsigned from, unsigned n)
{
    struct raft_message part = *message;
    struct raft_append_entries *ae = &part.append_entries;
    void *batch;

    assert(from + n <= ae->n_entries);
    if (d->failed) {
        return RAFT_IOERR; /* step() would not call libraft, and the batch would leak */
    }
    batch = n > 0 ? raft_malloc(1) : NULL;
    if (n > 0 && batch == NULL) {
        return RAFT_NOMEM;
    }
    if (from > 0) {
        ae->prev_log_index += from;
        ae->prev_log_term = ae->entries[from - 1].term;
        ae->entries += from;
    }
    ae->n_entries = n;
    for (unsigned i = 0; i < n; i++) {
        ae->entries[i].batch = batch;
    }
    return receive(d, &part);
}

/* True if this node follows, and its log has the entry that precedes entry number FROM of the message. */
static bool has_entry_before(struct driver *d, const struct raft_append_entries *ae, unsigned from)
{
    uint64_t term = from > 0 ? ae->entries[from - 1].term : ae->prev_log_term;
    return d->raft.state == RAFT_FOLLOWER && !install_running(&d->install) &&
           log_term(d->log, ae->prev_log_index + from) == term;
}

/* A leader proposes a configuration only after the previous one is committed. So if entry number FROM is a
 * configuration, and this log matches up to it, the previous configuration is committed. */
static int commit_previous_configuration(struct driver *d, const struct raft_append_entries *ae,
                                         unsigned from)
{
    uint64_t index = d->raft.configuration_uncommitted_index;

    if (from == ae->n_entries || ae->entries[from].type != RAFT_CHANGE || !has_entry_before(d, ae, from) ||
        !guard_acts(&d->guards, GUARD_CFGEARLY, index != 0 && index <= ae->prev_log_index + from)) {
        return 0;
    }
    return commit_configuration(d, index);
}

static int receive_parts(struct driver *d, const struct raft_message *message)
{
    const struct raft_append_entries *ae = &message->append_entries;
    unsigned from = 0, parts = 0;

    do {
        unsigned n = guard_split(&d->guards, ae, from, parts++ == 0);
        if (n > 0) {
            TRY(commit_previous_configuration(d, ae, from));
        }
        TRY(receive_part(d, message, from, n));
        from += n;
    } while (from < ae->n_entries && has_entry_before(d, ae, from));
    return 0;
}

static int receive_append(struct driver *d, const struct raft_message *original)
{
    struct raft_message message = *original;
    bool installing = install_running(&d->install);
    bool waiting = installing || d->durable < log_last(d->log);

    if (!installing) {
        uint64_t commit = d->raft.commit_index;
        guard_oldae(&d->guards, commit, log_term(d->log, commit), &message.append_entries);
    }
    int rc = receive_parts(d, &message);
    bool is_contact_due = d->now_ms - d->result_ms >= d->heartbeat_ms / CONTACTS_PER_HEARTBEAT;
    bool is_from_leader = d->raft.state == RAFT_FOLLOWER &&
                          d->raft.current_term == message.append_entries.term &&
                          d->raft.follower_state.current_leader.id == message.server_id;
    if (is_from_leader) {
        d->leader_commit = original->append_entries.leader_commit;
        d->leader_commit_ms = d->now_ms;
        note_contact(d, message.server_id);
    }
    if (guard_acts(&d->guards, GUARD_CONTACT,
                   rc == 0 && is_from_leader && waiting && is_contact_due &&
                       message.append_entries.n_entries > 0)) {
        struct raft_message contact = contact_result(&d->raft, message.server_id, message.server_address);
        send_result(d, &contact);
    }
    return rc;
}

/* Snapshots */

/* Makes METADATA (copied) the snapshot that followers are offered; the second copy goes to libraft. */
static int set_snapshot(struct driver *d, const struct raft_snapshot_metadata *metadata,
                        struct raft_snapshot_metadata *ret_for_raft)
{
    struct raft_snapshot_metadata ours = *metadata, theirs = *metadata;

    if (d->failed) {
        return RAFT_IOERR; /* step() would not call libraft, and its copy would leak */
    }
    if (configuration_copy(&metadata->configuration, &ours.configuration, NULL) != 0) {
        return RAFT_NOMEM;
    }
    if (configuration_copy(&metadata->configuration, &theirs.configuration, NULL) != 0) {
        raft_configuration_close(&ours.configuration);
        return RAFT_NOMEM;
    }
    raft_configuration_close(&d->snapshot.configuration);
    d->snapshot = ours;
    *ret_for_raft = theirs;
    return 0;
}

static bool needs_snapshot(const struct driver *d, uint64_t index, uint64_t term)
{
    return index > d->snapshot.index && log_term(d->log, index) != term;
}

uint64_t driver_snapshot_wanted(const struct driver *d)
{
    const struct raft_install_snapshot *is = &d->install.held.install_snapshot;
    bool held = d->install.state == INSTALL_FETCHING || d->install.state == INSTALL_STAGED;

    return held && needs_snapshot(d, is->last_index, is->last_term) ? is->last_index : 0;
}

static int deliver_snapshot(struct driver *d)
{
    const struct raft_install_snapshot *is = &d->install.held.install_snapshot;

    if (!install_due(&d->install, d->raft.current_term)) {
        return 0;
    }
    /* Entries that arrived meanwhile may make the snapshot unnecessary, or this node may lead the sender's
     * term. */
    if (guard_acts(&d->guards, GUARD_SAMETERM,
                   d->raft.state == RAFT_LEADER && is->term == d->raft.current_term) ||
        !needs_snapshot(d, is->last_index, is->last_term) ||
        !needs_snapshot(d, d->install.snapshot.index, d->install.snapshot.term)) {
        install_drop(&d->install);
        return 0;
    }
    struct raft_message message = install_take(&d->install);
    return receive(d, &message);
}

static int receive_heartbeat_of(struct driver *d, const struct raft_message *offer)
{
    if (!guard_acts(&d->guards, GUARD_ISHB, true)) {
        return 0;
    }
    return receive_heartbeat(d, offer->server_id, offer->server_address, offer->install_snapshot.term);
}

static int hold_snapshot(struct driver *d, const struct raft_message *message)
{
    const struct raft_install_snapshot *held = &d->install.held.install_snapshot;

    install_hold(&d->install, message);
    if (d->install.state == INSTALL_FETCHING) {
        d->ready.fetch = (struct driver_fetch){message->server_id, held->last_index, held->last_term};
    }
    TRY(receive_heartbeat_of(d, message));
    return deliver_snapshot(d);
}

static int receive_install(struct driver *d, struct raft_message *message)
{
    bool installing = install_running(&d->install);

    if (guard_acts(&d->guards, GUARD_DUPSNAP, installing)) {
        message_close(message, false);
        return receive_heartbeat_of(d, message);
    }
    const struct raft_install_snapshot *is = &message->install_snapshot;
    bool needed = !installing && needs_snapshot(d, is->last_index, is->last_term);
    return guard_acts(&d->guards, GUARD_HOLD, needed) ? hold_snapshot(d, message) : receive(d, message);
}

/* True if the message is dropped: it is from the leader of an old term, which gets an answer, or from a
 * second leader of this term. */
static bool refuse_leader(struct driver *d, struct raft_message *message)
{
    bool install = message->type == RAFT_INSTALL_SNAPSHOT;
    uint64_t term = install ? message->install_snapshot.term : message->append_entries.term;

    if (!install && message->type != RAFT_APPEND_ENTRIES) {
        return false;
    }
    if (guard_acts(&d->guards, GUARD_STALETERM, term < d->raft.current_term)) {
        struct raft_message result = contact_result(&d->raft, message->server_id, message->server_address);
        message_list_add(&d->messages, &result);
    } else if (!guard_acts(&d->guards, GUARD_SAMETERM,
                           d->raft.state == RAFT_LEADER && term == d->raft.current_term)) {
        return false;
    }
    if (install) {
        message_close(message, false);
    }
    return true;
}

static int dispatch(struct driver *d, struct raft_message *message)
{
    if (refuse_leader(d, message)) {
        return 0;
    }
    switch (message->type) {
    case RAFT_APPEND_ENTRIES: return receive_append(d, message);
    case RAFT_APPEND_ENTRIES_RESULT: return receive_append_result(d, message);
    case RAFT_REQUEST_VOTE: return receive_vote_request(d, message);
    case RAFT_REQUEST_VOTE_RESULT:
        if (guard_acts(&d->guards, GUARD_VOTERES, d->raft.state != RAFT_CANDIDATE)) {
            return 0;
        }
        return receive(d, message);
    case RAFT_INSTALL_SNAPSHOT: return receive_install(d, message);
    case RAFT_TIMEOUT_NOW: return receive(d, message);
    }
    return 0;
}

int driver_receive(struct driver *d, uint64_t now_ms, struct raft_message *message, struct error *e)
{
    if (message->type == RAFT_TIMEOUT_NOW && d->campaigns == DRIVER_CAMPAIGNS_NEVER) {
        return 0;
    }
    begin_event(d, now_ms);
    return end_event(d, dispatch(d, message), "receive", e);
}

static int renew_contact(struct driver *d, uint64_t from, const char *address)
{
    struct contact *last = &d->contact;

    if (last->term != d->raft.current_term || d->now_ms - last->at_ms >= DRIVER_ARRIVING_MS) {
        return 0;
    }
    if (d->raft.state == RAFT_LEADER) {
        struct raft_message result = contact_result(&d->raft, from, address);
        return receive(d, &result);
    }
    if (from != last->from || d->now_ms - last->renewed_ms < d->heartbeat_ms / CONTACTS_PER_HEARTBEAT) {
        return 0;
    }
    last->renewed_ms = d->now_ms;
    return receive_heartbeat(d, from, address, last->term);
}

int driver_arriving(struct driver *d, uint64_t now_ms, uint64_t from, const char *address, struct error *e)
{
    begin_event(d, now_ms);
    return end_event(d, renew_contact(d, from, address), "contact", e);
}

int driver_snapshot_staged(struct driver *d, uint64_t now_ms, const struct raft_snapshot_metadata *metadata,
                           uint64_t known_in, struct error *e)
{
    struct raft_snapshot_metadata snapshot = *metadata;
    uint64_t wanted = driver_snapshot_wanted(d);

    if (install_running(&d->install)) {
        return error_set(e, Q_BUSY, "snapshot staged: another one is being installed");
    }
    if (metadata->index < wanted) {
        return error_set(e, Q_INVALID, "snapshot staged: it is of index %llu, and %llu is asked for",
                         (unsigned long long)metadata->index, (unsigned long long)wanted);
    }
    if (wanted == 0) {
        return 0;
    }
    if (configuration_copy(&metadata->configuration, &snapshot.configuration, e) != 0) {
        return Q_NOMEM;
    }
    begin_event(d, now_ms);
    install_staged(&d->install, &snapshot, known_in > snapshot.term ? known_in : snapshot.term);
    return end_event(d, deliver_snapshot(d), "snapshot staged", e);
}

int driver_snapshot_installed(struct driver *d, uint64_t now_ms,
                              const struct raft_snapshot_metadata *metadata, struct error *e)
{
    struct raft_event event = {.type = RAFT_PERSISTED_SNAPSHOT, .persisted_snapshot = {.last = true}};

    begin_event(d, now_ms);
    assert(metadata->index == d->raft.trail.snapshot.index);
    assert(log_last(d->log) == metadata->index);
    assert(log_term(d->log, metadata->index) == metadata->term);
    install_finish(&d->install);
    d->durable = d->applicable = metadata->index;
    int rc = set_snapshot(d, metadata, &event.persisted_snapshot.metadata);
    if (rc == 0) {
        rc = driver_run(d, &event);
    }
    return end_event(d, rc, "snapshot installed", e);
}

static int check_compaction(struct driver *d, const struct raft_snapshot_metadata *metadata, struct error *e)
{
    uint64_t index = metadata->index;

    if (install_running(&d->install) || index > d->raft.commit_index || index > d->applicable) {
        return error_set(e, Q_BUSY,
                         "compaction at %llu: not known to be committed, or a snapshot is being "
                         "installed",
                         (unsigned long long)index);
    }
    /* libraft cannot handle a snapshot at index 1. It takes the snapshot's term for that of entry 1, assumes
     * that it still has the entry, and sends an empty follower neither the entry nor the snapshot
     * (replication.c: replicationProgress). */
    if (index <= 1 || index <= d->snapshot.index || log_term(d->log, index) != metadata->term ||
        metadata->configuration_index > index) {
        return error_set(e, Q_INVALID, "compaction at %llu of term %llu: does not continue the one at %llu",
                         (unsigned long long)index, (unsigned long long)metadata->term,
                         (unsigned long long)d->snapshot.index);
    }
    return 0;
}

int driver_compacted(struct driver *d, uint64_t now_ms, const struct raft_snapshot_metadata *metadata,
                     uint64_t trailing, struct error *e)
{
    struct raft_event event = {.type = RAFT_SNAPSHOT};

    TRY(check_compaction(d, metadata, e));
    begin_event(d, now_ms);
    event.snapshot.trailing = trailing < UINT_MAX ? (unsigned)trailing : UINT_MAX;
    int rc = set_snapshot(d, metadata, &event.snapshot.metadata);
    if (rc == 0) {
        rc = driver_run(d, &event);
    }
    return end_event(d, rc, "compaction", e);
}

/* Time, disk and requests */

/* libraft derives its deadline from the member that it sent to least recently, even if it no longer sends to
 * that member (a spare after its catch-up). The deadline would then stay in the past for ever. */
static void clamp_deadline(struct driver *d)
{
    if (raft_timeout(&d->raft) <= d->now_ms) {
        d->timeout_after_ms = d->now_ms + (d->heartbeat_ms + 1) / 2;
    }
}

/* Gives this node the role of a spare for one timeout: only a voter campaigns (timeout.c:
 * timeoutFollower). */
static int timeout_without_campaign(struct driver *d, struct raft_event *event)
{
    struct raft_server *self = (struct raft_server *)configuration_find(&d->raft.configuration, d->raft.id);
    int role = self != NULL ? self->role : 0, rc;

    if (self == NULL || d->raft.state != RAFT_FOLLOWER) {
        return driver_run(d, event);
    }
    self->role = RAFT_SPARE;
    rc = step(d, event);
    self->role = role;
    TRY(rc);
    return follow_up(d);
}

int driver_timeout(struct driver *d, uint64_t now_ms, struct error *e)
{
    struct raft_event event = {.type = RAFT_TIMEOUT};

    begin_event(d, now_ms);
    bool expired = d->raft.state == RAFT_FOLLOWER && raft_timeout(&d->raft) <= now_ms;
    guard_prevote(&d->guards, &d->raft, now_ms);
    int rc =
        d->campaigns == DRIVER_CAMPAIGNS_ALWAYS ? driver_run(d, &event) : timeout_without_campaign(d, &event);
    if (rc == 0 && expired) {
        guard_vote_expired(&d->guards, &d->raft);
        set_election_timeout(d, d->election_ms); /* also if this node cannot campaign yet */
    }
    clamp_deadline(d);
    return end_event(d, rc, "timeout", e);
}

uint64_t driver_deadline(const struct driver *d)
{
    uint64_t deadline = raft_timeout(&d->raft);
    return deadline > d->timeout_after_ms ? deadline : d->timeout_after_ms;
}

int driver_durable(struct driver *d, uint64_t now_ms, uint64_t index, struct error *e)
{
    struct raft_event event = {.type = RAFT_PERSISTED_ENTRIES, .persisted_entries = {.index = index}};

    begin_event(d, now_ms);
    if (install_running(&d->install) || index <= d->durable) {
        return end_event(d, 0, "durable", e);
    }
    assert(index <= log_last(d->log));
    d->durable = index;
    int rc = driver_run(d, &event);
    progress_continue(&d->progress, d->now_ms, d->durable);
    return end_event(d, rc, "durable", e);
}

int driver_send_commit(struct driver *d, uint64_t now_ms, uint64_t id, uint64_t index, struct error *e)
{
    begin_event(d, now_ms);
    progress_send_commit(&d->progress, d->now_ms, id, index); /* does nothing unless this node leads */
    return end_event(d, 0, "commit index", e);
}

int driver_submit(struct driver *d, uint64_t now_ms, enum log_entry_type type, const void *p, uint32_t len,
                  struct error *e)
{
    assert(type == LOG_COMMANDS || type == LOG_BARRIER);
    begin_event(d, now_ms);
    int rc = submit_and_follow_up(d, (enum raft_entry_type)type, p, len);
    return end_event(d, rc, "submit", e);
}

static int check_change(struct driver *d, const struct raft_configuration *configuration, struct error *e)
{
    if (d->raft.state != RAFT_LEADER || driver_transferring(d)) {
        return error_set(e, Q_NOT_LEADER, "configuration: this node does not lead");
    }
    if (d->raft.configuration_uncommitted_index != 0 || d->raft.leader_state.promotee_id != 0) {
        return error_set(e, Q_BUSY, "configuration: another change or a catch-up is under way");
    }
    if (guard_acts(&d->guards, GUARD_CHGTERM, !driver_own_term_committed(d))) {
        return error_set(e, Q_BUSY, "configuration: nothing of this leader's term is committed yet");
    }
    if (configuration->n > CONFIGURATION_SERVERS_MAX) {
        return error_set(e, Q_TOO_BIG, "configuration: more than %d servers", CONFIGURATION_SERVERS_MAX);
    }
    unsigned voters = configuration_voters(configuration);
    if (voters == 0 || guard_acts(&d->guards, GUARD_SOLE,
                                  voters == 1 && !configuration_is_voter(configuration, d->raft.id))) {
        return error_set(e, Q_INVALID, "configuration: the last voter must be the leader itself");
    }
    return configuration_check_step(&d->raft.configuration, configuration, e);
}

int driver_change(struct driver *d, uint64_t now_ms, const struct raft_configuration *configuration,
                  struct error *e)
{
    struct raft_buffer encoded;

    TRY(check_change(d, configuration, e));
    TRY(configuration_encode(configuration, META_CONFIGURATION_MAX, &encoded, e));
    begin_event(d, now_ms);
    int rc = submit_and_follow_up(d, RAFT_CHANGE, encoded.base, (uint32_t)encoded.len);
    raft_free(encoded.base);
    return end_event(d, rc, "configuration", e);
}

int driver_transfer(struct driver *d, uint64_t now_ms, uint64_t id, struct error *e)
{
    struct raft_event event = {.type = RAFT_TRANSFER, .transfer = {.server_id = id}};

    begin_event(d, now_ms);
    return end_event(d, driver_run(d, &event), "transfer", e);
}

void driver_let_campaign(struct driver *d, enum driver_campaigns when)
{
    d->campaigns = when;
}

/* Passes libraft a message of the next term: a server steps down when it sees a higher term (Raft, figure
 * 3.1). */
int driver_step_down(struct driver *d, uint64_t now_ms, struct error *e)
{
    struct raft_message message = contact_result(&d->raft, d->raft.id, d->raft.address);

    if (d->raft.state != RAFT_LEADER) {
        return error_set(e, Q_NOT_LEADER, "step down: this node does not lead");
    }
    message.append_entries_result.term++;
    begin_event(d, now_ms);
    return end_event(d, dispatch(d, &message), "step down", e);
}

/* libraft makes none of these checks. */
static int check_catch_up(struct driver *d, uint64_t id, struct error *e)
{
    const struct raft_server *server = configuration_find(&d->raft.configuration, id);

    if (d->raft.state != RAFT_LEADER || driver_transferring(d)) {
        return error_set(e, Q_NOT_LEADER, "catch-up: this node does not lead");
    }
    if (d->raft.leader_state.promotee_id != 0) {
        return error_set(e, Q_BUSY, "catch-up: one is under way");
    }
    if (server == NULL) {
        return error_set(e, Q_NOT_FOUND, "catch-up: no member %llu", (unsigned long long)id);
    }
    if (server->role == RAFT_VOTER || id == d->raft.id) {
        return error_set(e, Q_INVALID, "catch-up: %llu votes already", (unsigned long long)id);
    }
    return 0;
}

int driver_catch_up(struct driver *d, uint64_t now_ms, uint64_t id, struct error *e)
{
    struct raft_event event = {.type = RAFT_CATCH_UP, .catch_up = {.server_id = id}};

    TRY(check_catch_up(d, id, e));
    begin_event(d, now_ms);
    int rc = driver_run(d, &event);
    /* libraft checks the member's progress only when it acknowledges an entry. A member that is up to date
     * has nothing to acknowledge in an idle cluster, so append a barrier. */
    if (rc == 0) {
        rc = submit_and_follow_up(d, RAFT_BARRIER, NULL, 0);
    }
    return end_event(d, rc, "catch-up", e);
}

int driver_catch_up_status(const struct driver *d, uint64_t id)
{
    int status;
    return raft_catch_up(&d->raft, id, &status) == 0 ? status : RAFT_CATCH_UP_NONE;
}

/* State */

int driver_state(const struct driver *d)
{
    return d->raft.state;
}

uint64_t driver_term(const struct driver *d)
{
    return d->raft.current_term;
}

uint64_t driver_vote(const struct driver *d)
{
    return d->raft.voted_for;
}

uint64_t driver_leader(const struct driver *d)
{
    switch (d->raft.state) {
    case RAFT_LEADER: return d->raft.id;
    case RAFT_FOLLOWER: return d->raft.follower_state.current_leader.id;
    default: return 0;
    }
}

uint64_t driver_commit(const struct driver *d)
{
    return d->raft.commit_index;
}

uint64_t driver_applicable(const struct driver *d)
{
    return d->applicable;
}

uint64_t driver_leader_commit(const struct driver *d)
{
    bool lags = d->raft.state == RAFT_FOLLOWER && d->leader_commit > d->raft.commit_index;

    return lags ? d->leader_commit : d->raft.commit_index;
}

uint64_t driver_leader_commit_ms(const struct driver *d)
{
    return d->leader_commit_ms;
}

bool driver_own_term_committed(const struct driver *d)
{
    return d->raft.state == RAFT_LEADER && log_term(d->log, d->raft.commit_index) == d->raft.current_term;
}

bool driver_settled(const struct driver *d)
{
    return driver_own_term_committed(d) && d->raft.configuration_uncommitted_index == 0 &&
           d->raft.leader_state.promotee_id == 0;
}

bool driver_transferring(const struct driver *d)
{
    return raft_transferee(&d->raft) != 0;
}

const struct raft_configuration *driver_configuration(const struct driver *d)
{
    return &d->raft.configuration;
}

const struct raft_configuration *driver_committed_configuration(const struct driver *d, uint64_t *ret_index)
{
    *ret_index = d->raft.configuration_committed_index;
    return &d->raft.configuration_committed;
}

uint64_t driver_match(const struct driver *d, uint64_t id)
{
    raft_index match;
    return raft_match_index(&d->raft, id, &match) == 0 ? match : 0;
}

const uint64_t *driver_guard_hits(const struct driver *d)
{
    return d->guards.hits;
}
