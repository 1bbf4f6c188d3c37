#include "raft_glue/member/member_files.h"

#include <inttypes.h>
#include <raft.h>
#include <stdarg.h>

#include "base/buf.h"
#include "base/shorten.h"
#include "raft_glue/member/consensus_seed.h"
#include "raft_glue/repair/log_repair.h"
#include "raft_glue/repair/log_swap.h"

int member_files_fail(struct member_files *f, const struct error *why)
{
    f->config.failed(f->config.ctx, why);
    return why->code;
}

void member_files_save(struct member_files *f, const struct meta_state *state, const char *format, ...)
{
    struct error e;

    if (meta_save(f->meta, state, &e) != 0) {
        char what[64];
        va_list arguments;

        va_start(arguments, format);
        shorten_vprintf(what, sizeof what, format, arguments);
        va_end(arguments);
        error_wrap(&e, "%s", what);
        member_files_fail(f, &e);
    }
}

void member_files_set_min_read(struct member_files *f, uint64_t index, uint64_t term)
{
    struct meta_state state = *meta_state(f->meta);

    if (term > state.min_read_term || (term == state.min_read_term && index > state.min_read_index)) {
        state.min_read_index = index;
        state.min_read_term = term;
        member_files_save(f, &state, "the minimum index for reads, %" PRIu64, index);
    }
}

void member_files_set_miscounted(struct member_files *f, bool miscounted)
{
    struct meta_state state = *meta_state(f->meta);

    if (state.miscounted != miscounted) {
        state.miscounted = miscounted;
        member_files_save(f, &state, "the result of a recount");
    }
}

bool member_files_lack_room(const struct member_files *f)
{
    return log_lacks_room(f->log) || (f->repair != NULL && log_repair_lacks_room(f->repair));
}

void member_files_retry(struct member_files *f)
{
    if (f->status->phase != CONSENSUS_FAILED) {
        log_retry(f->log);
    }
    if (f->status->phase != CONSENSUS_FAILED && f->repair != NULL) {
        log_repair_retry(f->repair);
    }
}

void member_files_renew_segments(struct member_files *f)
{
    if (f->status->phase != CONSENSUS_FAILED && f->repair == NULL) {
        log_renew_segments(f->log);
    }
}

enum log_wipe member_files_wipe(struct member_files *f, uint64_t index)
{
    return f->status->phase == CONSENSUS_FAILED || f->repair != NULL ? LOG_WIPE_NEEDS_TIME
                                                                     : log_wipe(f->log, index);
}

struct log_config member_files_log_config(const struct member_files *f)
{
    const struct meta_state *state = meta_state(f->meta);
    struct log_config config = f->config;

    config.cluster = get_le64(state->cluster_id);
    config.first_index = state->log_first;
    config.before_term = state->log_before_term;
    return config;
}

int member_files_open_log(struct member_files *f, struct log_report *ret_report, struct error *e)
{
    struct log_config config = member_files_log_config(f);
    struct log_report report;
    struct log *log;

    TRY(log_swap_recover(config.env, config.dir, e));
    TRY(log_open(&config, &log, &report, e));
    int rv = report.damaged ? 0 : log_swap_forget(config.env, config.dir, e);
    if (rv != 0) {
        log_close(log);
        return rv;
    }
    f->log = log;
    *ret_report = report;
    return 0;
}

void member_files_close(struct member_files *f)
{
    log_close(f->log);
    meta_close(f->meta);
}

/* Every founder writes the same bytes, so the founders need not agree on the entry first. A founder that has
 * voted once had the entry, so its absence is damage. Any other node waits for a leader to send the entry,
 * and may vote before that. */
int member_files_begin_log(struct member_files *f, const struct consensus_server *members, unsigned count,
                           struct error *e)
{
    const struct meta_state *state = meta_state(f->meta);
    struct raft_buffer bytes;

    if (log_damaged(f->log) || log_last(f->log) > 0) {
        return 0;
    }
    bool had_entries = state->founder ? state->term > 1 || state->vote != 0 : state->begun;
    if (had_entries) {
        return error_set(e, Q_CORRUPT,
                         "the log in %s is empty, but this node has taken part in term %" PRIu64
                         ": its log is lost and it must not vote any more: " META_REPLACE_IT,
                         f->config.dir, state->term);
    }
    if (!state->founder) {
        return 0;
    }
    if (count == 0) {
        return error_set(
            e, Q_NOT_FOUND,
            "%s was made, but its first configuration was not written any more: the list of members is "
            "needed once again",
            f->config.dir);
    }
    TRY(consensus_seed_members(members, count, &bytes, e));
    int rv = log_append(f->log, 1, LOG_CONFIGURATION, bytes.base, (uint32_t)bytes.len, e);
    raft_free(bytes.base);
    log_flush(f->log);
    return rv;
}

uint64_t member_files_first_index(const struct member_files *f)
{
    const struct meta_state *state = meta_state(f->meta);

    return state->snapshot_index > 0 ? state->snapshot_index : 1;
}

bool member_files_are_new(const struct member_files *f)
{
    const struct meta_state *state = meta_state(f->meta);
    uint64_t first_term = state->snapshot_index > 0 ? state->snapshot_term : 1;

    return state->founder && state->vote == 0 && state->term == first_term &&
           log_last(f->log) <= member_files_first_index(f) &&
           (state->snapshot_index == 0 || state->configuration_index == state->snapshot_index);
}

int member_files_check_database(const struct member_files *f, uint64_t index, uint64_t term, struct error *e)
{
    if (index + 1 < log_first(f->log)) {
        return error_set(e, Q_CORRUPT,
                         "the database is at index %" PRIu64 " but the log begins at %" PRIu64
                         ": put db.sqlite and its WAL back, or restore a backup (docs/run/repair.md)",
                         index, log_first(f->log));
    }
    if (index > log_last(f->log)) {
        return error_set(e, Q_CORRUPT,
                         "the database is at index %" PRIu64 " but the log ends at %" PRIu64
                         ", so this node must not vote any more: " META_REPLACE_IT,
                         index, log_last(f->log));
    }
    if (index > 0 && log_term(f->log, index) != term) {
        return error_set(e, Q_CORRUPT,
                         "the database applied index %" PRIu64 " in term %" PRIu64
                         " but the log has term %" PRIu64 " there",
                         index, term, log_term(f->log, index));
    }
    return 0;
}

bool member_files_installing(const struct member_files *f)
{
    return meta_state(f->meta)->installing != META_NOT_INSTALLING;
}

const char *member_files_check_state(const struct member_files *f)
{
    const struct meta_state *state = meta_state(f->meta);

    if (state->installing != META_NOT_INSTALLING) {
        return NULL;
    }
    if (state->log_first > state->snapshot_index + 1 || log_last(f->log) < state->snapshot_index) {
        return "consensus: the log continues the snapshot without a gap";
    }
    return log_first(f->log) != state->log_first ? "consensus: the log begins where meta says" : NULL;
}
