#include "raft_glue/member/snapshot_install.h"

#include <assert.h>
#include <inttypes.h>

#include "raft_glue/member/snapshot_meta.h"
#include "raft_glue/repair/log_swap.h"

/* The commit point */

/* Meta records the install before the database is replaced. Otherwise:
 * 1. The snapshot at index 900 replaces the database, and the node crashes.
 * 2. The log still ends at index 500, and nothing shows that an install was in progress.
 * 3. The next start finds the database ahead of the log, and refuses the directory. */
static int commit(struct snapshot_install *i, enum meta_installing kind,
                  const struct raft_snapshot_metadata *metadata, struct meta_state *state, struct error *e)
{
    int rv = snapshot_meta_put(state, metadata, e);

    i->due = true;
    state->installing = kind;
    state->installing_index = metadata->index;
    state->installing_term = metadata->term;
    if (rv != 0 || meta_save(i->files->meta, state, e) != 0) {
        return error_wrap(e, "the snapshot at index %" PRIu64, state->installing_index);
    }
    return 0;
}

int snapshot_install_begin(struct snapshot_install *i, const struct raft_snapshot_metadata *metadata,
                           struct error *e)
{
    struct meta_state state = *meta_state(i->files->meta);

    return commit(i, META_INSTALLING_LOG, metadata, &state, e);
}

/* Entries that were durable here may have been acknowledged, so they may be committed: the snapshot must
 * cover all lost entries. Entries after the snapshot stay, unless they are of another history: those were
 * never committed. */
int snapshot_install_begin_damaged(struct snapshot_install *i, const struct raft_snapshot_metadata *metadata,
                                   uint64_t known_in, struct error *e)
{
    const struct log *log = i->files->log;
    struct meta_state state = *meta_state(i->files->meta);
    uint64_t term = known_in > metadata->term ? known_in : metadata->term;
    uint64_t losses = log_recovery_losses(i->recovery);
    bool keeps_log = metadata->index < log_last(log) && log_term(log, metadata->index) == metadata->term;

    assert(!member_files_installing(i->files));
    if (metadata->index < losses) {
        return error_set(e, Q_INVALID,
                         "the snapshot is of index %" PRIu64
                         ", but what is lost of the log reaches up to %" PRIu64,
                         (uint64_t)metadata->index, losses);
    }
    if (losses == 0) {
        return 0;
    }
    if (term > state.term) {
        state.term = term; /* a log never has entries of a later term than its node */
        state.vote = 0;
    }
    return commit(i, keeps_log ? META_INSTALLING_DATABASE : META_INSTALLING_LOG, metadata, &state, e);
}

int snapshot_install_check_beside(const struct snapshot_install *i, const struct consensus_snapshot *snapshot,
                                  struct error *e)
{
    const struct log *log = i->files->log;
    bool follows = snapshot->index + 1 >= log_first(log) && log_term(log, snapshot->index) == snapshot->term;

    if (!follows) {
        return error_set(e, Q_CONFLICT,
                         "the log, from index %" PRIu64 " on, does not follow the snapshot at index %" PRIu64
                         " of term %" PRIu64,
                         log_first(log), snapshot->index, snapshot->term);
    }
    return 0;
}

int snapshot_install_begin_beside(struct snapshot_install *i, const struct consensus_snapshot *snapshot,
                                  struct error *e)
{
    struct meta_state state = *meta_state(i->files->meta);

    assert(!member_files_installing(i->files));
    state.installing = META_INSTALLING_DATABASE;
    state.installing_index = snapshot->index;
    state.installing_term = snapshot->term;
    return meta_save(i->files->meta, &state, e);
}

/* The end */

int snapshot_install_end_beside(struct snapshot_install *i, struct error *e)
{
    struct meta_state state = *meta_state(i->files->meta);

    assert(member_files_installing(i->files));
    state.installing = META_NOT_INSTALLING;
    state.installing_index = state.installing_term = 0;
    state.fence = META_NO_FENCE;
    state.fence_index = 0;
    state.miscounted = false;
    return meta_save(i->files->meta, &state, e);
}

int snapshot_install_end(struct snapshot_install *i, struct error *e)
{
    const struct meta_state *state = meta_state(i->files->meta);
    TRY(log_reset(i->files->log, state->snapshot_index + 1, state->snapshot_term, e));
    return snapshot_install_end_beside(i, e);
}

/* Removes the files of the log, so that the next log_open() begins after the snapshot. */
static int end_without_log(struct snapshot_install *i, struct error *e)
{
    const struct log_config *config = &i->files->config;
    TRY(log_swap_recover(config->env, config->dir, e));
    TRY(log_swap_clear(config->env, config->dir, e));
    return snapshot_install_end_beside(i, e);
}

int snapshot_install_end_damaged(struct snapshot_install *i, struct error *e)
{
    struct member_files *f = i->files;
    const struct meta_state *state = meta_state(f->meta);
    struct log *damaged = f->log;
    struct log_report report;

    f->config.known_index = state->snapshot_index;
    f->config.known_term = state->snapshot_term;
    if (state->installing == META_INSTALLING_DATABASE) {
        log_skip(damaged, state->snapshot_index, state->snapshot_term);
        return snapshot_install_end_beside(i, e);
    }
    log_recovery_end(i->recovery);
    TRY(end_without_log(i, e));
    TRY(member_files_open_log(f, &report, e));
    log_close(damaged);
    return 0;
}

int snapshot_install_resume(struct snapshot_install *i, const struct consensus_config *config,
                            struct error *e)
{
    const struct meta_state *state = meta_state(i->files->meta);
    struct consensus_snapshot snapshot = {.index = state->installing_index, .term = state->installing_term};

    if (!member_files_installing(i->files)) {
        return 0;
    }
    TRY(config->swap(config->ctx, &snapshot, e));
    return state->installing == META_INSTALLING_LOG ? end_without_log(i, e)
                                                    : snapshot_install_end_beside(i, e);
}
