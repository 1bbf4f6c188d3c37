#include "cluster/snapshot/installer.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "cluster/context/command_version.h"
#include "cluster/disk/compactor.h"
#include "cluster/integrity/fence.h"
#include "cluster/integrity/repair.h"
#include "cluster/requests/speculative_runs.h"
#include "cluster/requests/trials.h"

enum { LEFT_OVER_MS = 30000 };

/* Returns the lowest index of a snapshot that can rebuild a fenced node. The log must continue after the
 * snapshot. The snapshot must also contain the entry at which the content diverged: this node might
 * apply that entry with a different result again. */
static uint64_t rebuild_index(const struct context *c)
{
    const struct meta_state *meta = c->raft->meta;
    uint64_t first = log_first(c->files->log), index = first > 1 ? first - 1 : 1;

    return meta->fence == META_FENCE_MAJORITY && meta->fence_index > index ? meta->fence_index : index;
}

/* Returns the lowest index of a snapshot that this node needs now, or 0 if it needs none. */
static uint64_t needed_index(const struct context *c)
{
    uint64_t wanted = consensus_snapshot_wanted(c->consensus);

    if (members_count(c->members) == 1 || c->stopping || c->fence->installing) {
        return 0;
    }
    if (log_damaged(c->files->log)) {
        return c->repair->needs_snapshot ? wanted : 0;
    }
    return wanted > 0 || !c->fence->raised ? wanted : rebuild_index(c);
}

/* Requests a snapshot. The receiver can reuse pages of the database file but not of the WAL, so a checkpoint
 * is requested first. */
static void request_snapshot(struct installer *i, uint64_t index)
{
    const struct context *c = i->context;

    i->handled_leftover = true;
    if (i->receiver->state == SNAPSHOT_IDLE && !c->fence->raised && applier_position(c->applier)->index > 0) {
        compactor_make_room(c->compactor, applier_floor(c->applier));
    }
    snapshot_receiver_want(i->receiver, index);
}

static bool can_install(const struct context *c)
{
    return !c->dead && !c->stopping && !c->fence->installing;
}

void installer_fetch(void *ctx, UNUSED uint64_t from, uint64_t index, UNUSED uint64_t term)
{
    const struct context *c = ctx;

    if (can_install(c) && !c->divergence->has_last_copy) {
        request_snapshot(c->installer, index);
    }
}

static void begin_install(struct installer *i, bool resets_log, uint64_t index, uint64_t term)
{
    i->context->fence->installing = true;
    i->resets_log = resets_log;
    i->index = index;
    i->term = term;
    context_log(i->context, "rebuild_started index=%" PRIu64 " term=%" PRIu64 " log=%s", index, term,
                resets_log ? "anew" : "kept");
    applier_stop(i->context->applier);
    snapshots_cancel(i->context->snapshots, false);
    batcher_abandon(i->context->batcher);
}

void installer_begin(void *ctx)
{
    const struct context *c = ctx;
    const struct meta_state *meta = c->raft->meta;

    begin_install(c->installer, true, meta->installing_index, meta->installing_term);
}

static void on_staged(struct installer *i, const struct manifest *m)
{
    const struct context *c = i->context;
    struct consensus_snapshot snapshot = {.index = m->index,
                                          .term = m->term,
                                          .configuration_index = m->configuration_index,
                                          .configuration = m->configuration,
                                          .configuration_len = m->configuration_len};
    struct error e;
    int rv;

    if (!can_install(c)) {
        return;
    }
    i->index = m->index;
    i->term = m->term;
    if (consensus_snapshot_wanted(c->consensus) > 0 || log_damaged(c->files->log)) {
        rv = consensus_staged(c->consensus, &snapshot, &e);
        if (rv == Q_INVALID) {
            uint64_t wanted = consensus_snapshot_wanted(c->consensus);
            snapshot_receiver_want(i->receiver, wanted > m->index ? wanted : m->index + 1);
        }
    } else if (!c->fence->raised || c->raft->role == CONSENSUS_LEADER) {
        return; /* the snapshot is no longer needed, or leadership is about to be transferred */
    } else {
        rv = consensus_rebuild(c->consensus, &snapshot, &e);
        if (rv == 0) {
            begin_install(i, false, m->index, m->term);
        } else if (rv == Q_CONFLICT) {
            snapshot_receiver_want(i->receiver, m->index + 1);
        }
    }
    if (rv != 0 && rv != Q_BUSY) {
        context_log(c, "image_refused index=%" PRIu64 " error=\"%s\"", m->index, e.text);
    }
}

/* ---- replacing the database ---- */

int installer_finish(void *ctx, const struct consensus_snapshot *snapshot, struct error *e)
{
    const struct context *c = ctx;

    if (stage_swap(c->env, c->config->dir, snapshot->index, snapshot->term, e) != 0) {
        const struct error why = *e;

        if (why.code == Q_NOT_FOUND) {
            error_set(e, why.code, "%s; " META_REPLACE("ID"), why.text);
        }
        return error_wrap(e, "the install that was under way, of index %" PRIu64, snapshot->index);
    }
    return 0;
}

static int swap_files(void *ctx, struct error *e)
{
    const struct installer *i = ctx;

    return stage_swap(i->context->env, i->context->config->dir, i->index, i->term, e);
}

static void swap_on_thread(struct env_work *work)
{
    struct installer *i = CONTAINER_OF(work, struct installer, work);
    const struct context *c = i->context;

    i->rv = store_swap(c->store, TIMED_WAIT_NO_LIMIT, swap_files, i, &i->error);
    if (i->rv == 0) {
        i->rv = context_keep_wal_name(c, &i->error);
    }
    i->verify_rv = i->rv == 0 && c->config->verify_installs ? store_verify(c->store, &i->error) : 0;
}

/* In a snapshot from before an upgrade, the digest can be wrong on all members. A node that is only behind
 * must not lose a source for that. */
static bool may_blame_sender(const struct installer *i)
{
    return !i->resets_log || !command_version_is_below_minimum(i->context);
}

static void log_install(struct installer *i)
{
    struct replica_snapshot_transfer p = snapshot_receiver_progress(i->receiver);

    context_log(i->context,
                "%s index=%" PRIu64 " term=%" PRIu64 " bytes=%" PRIu64 " chunks=%" PRIu32 " reused=%" PRIu32
                " fetched=%" PRIu32 " wire=%" PRIu64,
                i->resets_log ? "installed" : "rebuilt", i->index, i->term, p.bytes_all, p.chunks_all,
                p.chunks_reused, p.chunks_fetched, p.bytes_wire);
    if (i->verify_rv != 0) { /* the sender does not know that its database is wrong */
        uint64_t not_asked_ms =
            may_blame_sender(i) ? snapshot_receiver_report_verified(i->receiver, false) : 0;
        context_log(i->context,
                    "install_unverified index=%" PRIu64 " from=%" PRIu64
                    " error=\"%s\" not_asked_ms=%" PRIu64,
                    i->index, p.peer, i->error.text, not_asked_ms);
        i->context->check->wanted = true;
    } else if (i->context->config->verify_installs) {
        snapshot_receiver_report_verified(i->receiver, true);
    }
}

static void swap_done(struct env_work *work)
{
    struct installer *i = CONTAINER_OF(work, struct installer, work);
    struct context *c = i->context;
    bool recovering = log_damaged(c->files->log);

    assert(i->swapping);
    assert(c->fence->installing);
    i->swapping = c->fence->installing = false;
    if (c->dead) {
        return;
    }
    if (i->rv == 0) {
        applier_restart(c->applier);
        i->rv = consensus_installed(c->consensus, &i->error);
    }
    if (i->rv != 0) {
        c->fatal(c, &i->error);
        return;
    }
    fence_lift(c->fence);
    content_check_installed(c->check, c->config->verify_installs && i->verify_rv == 0);
    c->repair->needs_snapshot = c->repair->logged = false;
    i->count++;
    log_install(i);
    snapshot_receiver_end(i->receiver, false);
    if (c->stopping) {
        applier_stop(c->applier);
    } else if (recovering && c->repair->run(c, &i->error) != 0) {
        c->fatal(c, &i->error);
    } else {
        i->advanced(c);
    }
}

/* ---- reopening the database ---- */

static bool must_reopen(const struct context *c)
{
    return c->config->renew_wal_index != NULL && c->config->renew_wal_index(c->config->ctx) &&
           can_install(c) && !log_damaged(c->files->log) && !fence_is_unfit(c->fence);
}

static void begin_reopening(struct installer *i)
{
    const struct context *c = i->context;

    c->fence->installing = i->reopens = true;
    /* A page that has fenced the node may have been in the WAL. */
    i->bad_pages = c->fence->raised ? 0 : c->fence->bad_pages;
    applier_stop(c->applier);
    snapshots_cancel(c->snapshots, true);
    batcher_abandon(c->batcher);
}

static void reopen_on_thread(struct env_work *work)
{
    struct installer *i = CONTAINER_OF(work, struct installer, work);

    i->rv = store_reopen(i->context->store, i->bad_pages, &i->is_checked, &i->error);
    if (i->rv == 0) {
        i->rv = context_keep_wal_name(i->context, &i->error);
    }
}

static void reopen_done(struct env_work *work)
{
    struct installer *i = CONTAINER_OF(work, struct installer, work);
    struct context *c = i->context;

    i->swapping = i->reopens = c->fence->installing = false;
    if (c->dead) {
        return;
    }
    if (i->rv == Q_CORRUPT) {
        fence_page_bad(c, &i->error);
        return;
    }
    if (i->rv != 0) {
        c->fatal(c, &i->error);
        return;
    }
    fence_reopened(c->fence, i->is_checked);
    applier_restart(c->applier);
    context_log(c, "file_recreated file=\"%s-shm\"", c->database);
    if (c->stopping) {
        applier_stop(c->applier);
    } else {
        applier_poll(c->applier);
        i->advanced(c);
    }
}

/* Starts the swap when nothing uses the database any more. */
static void try_swap(struct installer *i)
{
    const struct context *c = i->context;

    if (!i->swapping && applier_idle(c->applier) && trials_idle(c->trials) &&
        speculative_runs_idle(c->speculative_runs) && !snapshots_taking(c->snapshots)) {
        i->swapping = true;
        i->work = (struct env_work){.run = i->reopens ? reopen_on_thread : swap_on_thread,
                                    .done = i->reopens ? reopen_done : swap_done,
                                    .thread = ENV_WORKER};
        env_run(c->env, &i->work);
    }
}

/* True if the stage may hold a snapshot from an earlier process that is of no use. A leader that has been
 * known for LEFT_OVER_MS would have told this node that it needs a snapshot. */
static bool is_left_over(struct installer *i)
{
    uint64_t now = env_now_ms(i->context->env);

    if (i->context->raft->leader == 0 || i->leader_since_ms == 0) {
        i->leader_since_ms = now;
    }
    return !i->handled_leftover && now - i->leader_since_ms >= LEFT_OVER_MS;
}

void installer_tick(struct installer *i)
{
    const struct context *c = i->context;

    if (must_reopen(c)) {
        begin_reopening(i);
    }
    if (c->fence->installing && !c->stopping) {
        try_swap(i);
    }
    uint64_t index = needed_index(c);
    if (index > 0) {
        request_snapshot(i, index);
    } else if (!c->fence->installing && (i->receiver->state != SNAPSHOT_IDLE || is_left_over(i))) {
        i->handled_leftover = true;
        snapshot_receiver_end(i->receiver, true);
    }
    const struct manifest *staged = snapshot_receiver_tick(i->receiver);
    if (staged != NULL) {
        on_staged(i, staged);
    }
}
