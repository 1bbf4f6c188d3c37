#include "raft_glue/member/log_recovery.h"

#include <assert.h>
#include <inttypes.h>

#include "raft_glue/member/snapshot_meta.h"
#include "raft_glue/repair/log_swap.h"

/* Blocking: saves STATE, and drops the entries of the damaged log up to its snapshot. */
static int begin_after_snapshot(struct member_files *f, const struct meta_state *state, struct error *e)
{
    TRY(meta_save(f->meta, state, e));
    log_skip(f->log, state->snapshot_index, state->snapshot_term);
    return 0;
}

/* Entries that the log kept only for other members need no repair. */
static int drop_trailing_entries(struct member_files *f, struct error *e)
{
    struct meta_state state = *meta_state(f->meta);

    if (state.log_first > state.snapshot_index) {
        return 0;
    }
    if (log_last(f->log) < state.snapshot_index) {
        return error_set(e, Q_CORRUPT,
                         "%s/log is damaged, ends at index %" PRIu64
                         " and does not reach the snapshot at index %" PRIu64,
                         f->config.dir, log_last(f->log), state.snapshot_index);
    }
    state.log_first = state.snapshot_index + 1;
    state.log_before_term = state.snapshot_term;
    return begin_after_snapshot(f, &state, e);
}

int log_recovery_begin(struct log_recovery *r, struct error *e)
{
    assert(log_damaged(r->files->log));
    TRY(drop_trailing_entries(r->files, e));
    if (r->files->repair != NULL) {
        return log_repair_restart(r->files->repair, e);
    }
    struct log_config config = member_files_log_config(r->files);
    return log_repair_new(&config, r->files->log, r->changed, &r->files->repair, e);
}

const struct log_want *log_recovery_wanted(const struct log_recovery *r)
{
    const struct member_files *f = r->files;

    return f->repair != NULL && f->status->phase != CONSENSUS_FAILED ? log_repair_want(f->repair) : NULL;
}

int log_recovery_add(struct log_recovery *r, enum log_proof proof, uint64_t before_term,
                     const struct log_entry *entries, uint32_t n, uint32_t *ret_taken, struct error *e)
{
    int rv = log_repair_add(r->files->repair, proof, before_term, entries, n, ret_taken, e);

    return rv == Q_NOMEM ? member_files_fail(r->files, e) : rv;
}

bool log_recovery_is_done(const struct log_recovery *r)
{
    return r->files->repair != NULL && log_repair_done(r->files->repair);
}

int log_recovery_skip(struct log_recovery *r, const struct consensus_snapshot *snapshot, struct error *e)
{
    struct meta_state state = *meta_state(r->files->meta);
    struct raft_snapshot_metadata metadata;
    uint64_t last = log_last(r->files->log), known_in;

    assert(log_damaged(r->files->log));
    assert(!member_files_installing(r->files));
    if (snapshot->index <= state.snapshot_index || snapshot->index > last) {
        return error_set(e, Q_INVALID, "the log ends at index %" PRIu64 ", before %" PRIu64, last,
                         snapshot->index);
    }
    TRY(snapshot_meta_decode(snapshot, &metadata, &known_in, e));
    int rv = snapshot_meta_put(&state, &metadata, e);
    raft_configuration_close(&metadata.configuration);
    TRY(rv);
    return begin_after_snapshot(r->files, &state, e);
}

int log_recovery_adopt(struct log_recovery *r, struct log_report *ret_report, uint64_t *ret_given,
                       struct error *e)
{
    struct log *damaged = r->files->log;
    uint64_t given = log_repair_added(r->files->repair);
    assert(log_repair_done(r->files->repair));
    TRY(log_swap_finish(r->files->config.env, r->files->config.dir, e));
    TRY(member_files_open_log(r->files, ret_report, e));
    log_recovery_end(r);
    log_close(damaged);
    *ret_given = given;
    return 0;
}

void log_recovery_end(struct log_recovery *r)
{
    log_repair_free(r->files->repair);
    r->files->repair = NULL;
}

uint64_t log_recovery_losses(const struct log_recovery *r)
{
    const struct log *log = r->files->log;
    struct log_hole hole = {0};
    uint64_t index = 0;

    for (uint64_t i = meta_state(r->files->meta)->snapshot_index + 1; log_hole(log, i, &hole);
         i = hole.last + 1) {
        index = hole.term == 0 && hole.last < log_last(log) ? hole.last + 1 : hole.last;
    }
    return index;
}
