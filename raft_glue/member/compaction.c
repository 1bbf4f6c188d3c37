#include "raft_glue/member/compaction.h"

#include <assert.h>
#include <inttypes.h>

#include "raft_glue/member/snapshot_meta.h"

void compaction_init(struct compaction *c, struct member_files *files)
{
    c->files = files;
    buf_init(&c->configuration, META_CONFIGURATION_MAX);
}

void compaction_close(struct compaction *c)
{
    buf_close(&c->configuration);
}

int compaction_plan(const struct compaction *c, uint64_t index, uint64_t keep_from,
                    struct compaction_plan *ret_plan, struct error *e)
{
    struct log *log = c->files->log;
    struct meta_state state = *meta_state(c->files->meta);
    uint64_t from = keep_from > log_first(log) ? keep_from : log_first(log);
    TRY(snapshot_meta_set(&state, log, index, e));
    if (from <= state.snapshot_index) {
        state.log_first = from;
        state.log_before_term = log_term(log, from - 1);
    }
    ret_plan->trailing = index + 1 - state.log_first;
    ret_plan->state = state;
    return 0;
}

/* Meta is saved before the log is trimmed. Otherwise:
 * 1. The log recycles its oldest segments, and the node crashes before the save.
 * 2. The next start expects those entries, and finds the log damaged. */
int compaction_commit(struct compaction *c, const struct compaction_plan *plan, struct error *e)
{
    assert(plan->state.snapshot_index <= c->files->status->applicable);
    TRY(meta_save(c->files->meta, &plan->state, e));
    log_trim(c->files->log, plan->state.log_first);
    return 0;
}

int compaction_last(struct compaction *c, struct consensus_snapshot *ret_snapshot, struct error *e)
{
    const struct meta_state *state = meta_state(c->files->meta);

    if (state->snapshot_index == 0 || member_files_installing(c->files)) {
        return error_set(e, Q_NOT_FOUND, "nothing was compacted");
    }
    return snapshot_meta_encode(state, c->files->status->term, &c->configuration, ret_snapshot, e);
}

int compaction_at(struct compaction *c, uint64_t index, struct consensus_snapshot *ret_snapshot,
                  struct error *e)
{
    struct meta_state state = *meta_state(c->files->meta);

    if (c->files->status->phase != CONSENSUS_RUNNING || member_files_installing(c->files) ||
        index > c->files->status->applicable) {
        return error_set(e, Q_BUSY, "index %" PRIu64 " is not known to be committed now", index);
    }
    if (index == 0 || log_term(c->files->log, index) == 0 || index < state.snapshot_index) {
        return error_set(e, Q_NOT_FOUND, "the log does not go back to index %" PRIu64, index);
    }
    TRY(snapshot_meta_set(&state, c->files->log, index, e));
    return snapshot_meta_encode(&state, c->files->status->term, &c->configuration, ret_snapshot, e);
}

int compaction_alone(struct compaction *c, uint64_t index, struct consensus_snapshot *ret_snapshot,
                     struct error *e)
{
    struct raft_snapshot_metadata metadata;
    struct compaction_plan plan;

    if (log_term(c->files->log, index) == 0 || index <= meta_state(c->files->meta)->snapshot_index) {
        return error_set(e, Q_NOT_FOUND, "the log has no whole entry %" PRIu64, index);
    }
    TRY(compaction_plan(c, index, index + 1, &plan, e));
    TRY(snapshot_meta_get(&plan.state, &metadata, e));
    unsigned members = metadata.configuration.n;
    raft_configuration_close(&metadata.configuration);
    if (members != 1) {
        return error_set(e, Q_CONFLICT, "there are %u members", members);
    }
    return snapshot_meta_encode(&plan.state, c->files->status->term, &c->configuration, ret_snapshot, e);
}
