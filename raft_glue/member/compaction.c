#include "raft_glue/member/compaction.h"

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
    TRY(snapshot_meta_get(&state, &ret_plan->metadata, e));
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
    TRY(meta_save(c->files->meta, &plan->state, e));
    log_trim(c->files->log, plan->state.log_first);
    return 0;
}

int compaction_last(struct compaction *c, uint64_t term, struct consensus_snapshot *ret_snapshot,
                    struct error *e)
{
    const struct meta_state *state = meta_state(c->files->meta);

    if (state->snapshot_index == 0 || member_files_installing(c->files)) {
        return error_set(e, Q_NOT_FOUND, "nothing was compacted");
    }
    return snapshot_meta_encode(state, term, &c->configuration, ret_snapshot, e);
}

int compaction_at(struct compaction *c, uint64_t index, uint64_t term,
                  struct consensus_snapshot *ret_snapshot, struct error *e)
{
    struct meta_state state = *meta_state(c->files->meta);

    if (index == 0 || log_term(c->files->log, index) == 0 || index < state.snapshot_index) {
        return error_set(e, Q_NOT_FOUND, "the log does not go back to index %" PRIu64, index);
    }
    TRY(snapshot_meta_set(&state, c->files->log, index, e));
    return snapshot_meta_encode(&state, term, &c->configuration, ret_snapshot, e);
}

int compaction_alone(struct compaction *c, uint64_t index, uint64_t term,
                     struct consensus_snapshot *ret_snapshot, struct error *e)
{
    struct compaction_plan plan;

    if (log_term(c->files->log, index) == 0 || index <= meta_state(c->files->meta)->snapshot_index) {
        return error_set(e, Q_NOT_FOUND, "the log has no whole entry %" PRIu64, index);
    }
    TRY(compaction_plan(c, index, index + 1, &plan, e));
    unsigned members = plan.metadata.configuration.n;
    raft_configuration_close(&plan.metadata.configuration);
    if (members != 1) {
        return error_set(e, Q_CONFLICT, "there are %u members", members);
    }
    return snapshot_meta_encode(&plan.state, term, &c->configuration, ret_snapshot, e);
}
