#include "raft_glue/member/admission.h"

#include <assert.h>
#include <inttypes.h>

#include "raft_glue/core/configuration.h"
#include "raft_glue/core/message.h"
#include "raft_glue/member/consensus_seed.h"
#include "raft_glue/member/snapshot_meta.h"

static bool is_starting(const struct admission *a)
{
    return a->files->status->phase == CONSENSUS_STARTING;
}

static void poll_soon(const struct admission *a)
{
    if (is_starting(a)) {
        env_timer_start(a->config->env, a->timer, 0);
    }
}

static void save_superseded(struct admission *a, bool superseded)
{
    struct meta_state state = *meta_state(a->files->meta);

    if (state.superseded != superseded) {
        state.superseded = superseded;
        member_files_save(a->files, &state, "the result of the bootstrap");
    }
}

/* The newest configuration of the directory, committed or not. The caller closes it. */
static int get_newest(const struct member_files *f, struct raft_snapshot_metadata *ret_newest,
                      struct error *e)
{
    struct meta_state state = *meta_state(f->meta);

    TRY(snapshot_meta_set(&state, f->log, log_last(f->log), e));
    return snapshot_meta_get(&state, ret_newest, e);
}

/* True if this node began an empty cluster alone, and no member was ever added. The first configuration of a
 * restored or recovered cluster has a later index. */
static bool was_always_alone(const struct member_files *f)
{
    const struct meta_state *state = meta_state(f->meta);
    struct raft_snapshot_metadata newest;

    if (!state->founder || state->peers > 0 || log_damaged(f->log) || get_newest(f, &newest, NULL) != 0) {
        return false;
    }
    bool is_alone = newest.configuration.n == 1 && newest.configuration_index == 1;
    raft_configuration_close(&newest.configuration);
    return is_alone;
}

/* The wait */

/* A new node that begins alone cannot know whether its cluster exists and has grown, so it gives the members
 * of that cluster the time to dial it. */
int admission_begin(struct admission *a, struct error *e)
{
    const struct consensus_config *config = a->config;
    const struct consensus_status *status = a->files->status;
    struct raft_snapshot_metadata newest;
    bool first = config->bootstrap && !status->removed && member_files_are_new(a->files);
    bool knows_others = status->meta->peers > 0 && !status->removed;

    if (!first && !knows_others && !a->copy.is_suspect) {
        return 0;
    }
    int rv = get_newest(a->files, &newest, e);
    if (rv == Q_BUSY && !first) {
        return 0; /* no leader has sent the members yet */
    }
    TRY(rv);
    copy_check_set_voters(&a->copy, &newest.configuration, config->id);
    if (knows_others && configuration_sole_voter(&newest.configuration, config->id)) {
        a->disk_check_until_ms = env_now_ms(config->env) + config->election_ms;
    }
    if (first && was_always_alone(a->files)) {
        a->disk_check_until_ms = env_now_ms(config->env) + config->redial_wait_ms;
    } else if (first) {
        bootstrap_begin(&a->bootstrap, &newest.configuration, config->id);
    }
    raft_configuration_close(&newest.configuration);
    return 0;
}

/* A copy may have forgotten a vote in any term that the others have reached, so it grants none in those. */
static void skip_forgotten_terms(struct admission *a)
{
    struct meta_state state = *meta_state(a->files->meta);

    assert(!copy_check_waits(&a->copy));
    if (a->copy.term > state.term || state.vote == 0) {
        state.vote = a->config->id;
    }
    state.term = a->copy.term > state.term ? a->copy.term : state.term;
    member_files_save(a->files, &state, "term %" PRIu64, state.term);
}

bool admission_poll(struct admission *a)
{
    if (a->bootstrap.waits && !bootstrap_poll(&a->bootstrap)) {
        save_superseded(a, false);
    }
    if (a->bootstrap.waits || copy_check_waits(&a->copy)) {
        return false;
    }
    if (env_now_ms(a->config->env) < a->disk_check_until_ms) {
        env_timer_start(a->config->env, a->timer, a->disk_check_until_ms * 1000);
        return false;
    }
    if (a->copy.is_suspect && is_starting(a)) {
        skip_forgotten_terms(a);
    }
    return is_starting(a); /* a save may have failed */
}

bool admission_is_superseded(const struct admission *a)
{
    return a->bootstrap.waits && meta_state(a->files->meta)->superseded;
}

/* Messages */

/* A message from a leader ends the bootstrap: the cluster has then begun. */
void admission_overhear(struct admission *a, uint64_t from, const uint8_t *bytes, size_t n)
{
    struct raft_message message;

    if ((!a->bootstrap.waits && !a->copy.is_suspect) ||
        message_decode(bytes, n, from, "", &message, NULL) != 0) {
        return;
    }
    bool is_from_leader = message.type == RAFT_APPEND_ENTRIES || message.type == RAFT_INSTALL_SNAPSHOT;
    if (is_from_leader && is_starting(a) && !meta_state(a->files->meta)->superseded) {
        a->bootstrap.waits = false;
        poll_soon(a);
    }
    copy_check_note_leader(&a->copy, &message);
    message_close(&message, false);
}

void admission_confirm_leader(struct admission *a, uint64_t term)
{
    if (is_starting(a) && a->copy.is_suspect) {
        copy_check_confirm_leader(&a->copy, term);
        poll_soon(a);
    }
}

void admission_poll_copy(struct admission *a)
{
    if (a->copy.is_suspect && a->files->status->phase == CONSENSUS_RUNNING) {
        uint64_t index = log_durable(a->files->log);

        copy_check_poll(&a->copy, (struct log_position){log_term(a->files->log, index), index});
    }
}

bool admission_passes(struct admission *a, const struct raft_message *message)
{
    assert(!a->bootstrap.waits);
    peer_memory_note_message(a->files, message);
    if (!a->copy.is_suspect) {
        return true;
    }
    copy_check_note_message(&a->copy, message, a->files->status->term);
    admission_poll_copy(a);
    return copy_check_admits(&a->copy, message);
}

/* The handshake */

void admission_record_peer(struct admission *a, const struct meta_peer *life)
{
    const struct meta_peer *known = meta_find_peer(a->files->meta, life->id);

    if (a->bootstrap.waits) {
        bool is_new = life->durable_index <= member_files_first_index(a->files);
        bootstrap_connected(&a->bootstrap, life->id, is_new, meta_state(a->files->meta)->superseded);
        poll_soon(a);
    }
    if (a->copy.is_suspect && a->files->status->phase != CONSENSUS_RUNNING) {
        copy_check_connected(&a->copy, life->id, life->term);
        poll_soon(a);
    }
    if (known != NULL && known->incarnation == life->incarnation) {
        meta_observe(a->files->meta, life);
    }
}

static int retire(struct admission *a, bool superseded, const struct error *why)
{
    struct meta_state state = *meta_state(a->files->meta);

    state.retired = true;
    state.superseded = superseded;
    member_files_save(a->files, &state, "the retirement of this directory");
    return member_files_fail(a->files, why);
}

/* Member FROM remembers another directory of this node, INCARNATION. */
static int refuse_incarnation(struct admission *a, uint64_t from, uint64_t incarnation, struct error *e)
{
    if (a->bootstrap.waits) {
        bootstrap_superseded(&a->bootstrap, from);
        save_superseded(a, true);
    } else if (was_always_alone(a->files)) {
        consensus_seed_refuse_superseded(a->config->id, e);
        error_wrap(e, "told by node %" PRIu64, from);
        return retire(a, true, e);
    }
    return error_set(e, Q_CONFLICT,
                     "node id %" PRIu64 " is taken: node %" PRIu64 " knows it as incarnation %016" PRIx64
                     ", and this directory is %016" PRIx64 ". " META_KEEP_BOTH,
                     a->config->id, from, incarnation, meta_state(a->files->meta)->incarnation);
}

int admission_check_own_disk(struct admission *a, uint64_t from, const struct meta_peer *seen,
                             struct error *e)
{
    const struct consensus_status *status = a->files->status;

    if (status->phase == CONSENSUS_FAILED) {
        return error_copy(e, &status->cause);
    }
    if (seen->incarnation == 0) { /* an empty record passes */
        return peer_memory_check(&a->memory, a->files, from, &(struct meta_peer){0}, e);
    }
    if (seen->incarnation != status->meta->incarnation) {
        return refuse_incarnation(a, from, seen->incarnation, e);
    }
    /* Two copies can meet, and each then takes the other's original for the second process. */
    if (seen->boots == META_SECOND_PROCESS && status->leader != 0) {
        return error_set(e, Q_CONFLICT, "node %" PRIu64 " is connected to another process of node %" PRIu64,
                         from, a->config->id);
    }
    int rv = peer_memory_check(&a->memory, a->files, from, seen, e);
    if (rv != 0) {
        return rv == Q_CONFLICT ? retire(a, false, e) : member_files_fail(a->files, e);
    }
    if (is_starting(a) && a->disk_check_until_ms > 0) {
        a->disk_check_until_ms = 0;
        poll_soon(a);
    }
    return 0;
}
