#include "storage/transactions/workspace.h"

#include <assert.h>

#include "base/transitions.h"

static const struct transitions transitions[WORKSPACE_STATES] = {
    TRANSITIONS_FROM("workspace", WORKSPACE_OWN, WORKSPACE_OWN, WORKSPACE_INHERITED, WORKSPACE_INTERRUPTED),
    TRANSITIONS_FROM("workspace", WORKSPACE_INHERITED, WORKSPACE_OWN, WORKSPACE_INHERITED,
                     WORKSPACE_ABANDONED),
    TRANSITIONS_FROM("workspace", WORKSPACE_INTERRUPTED, WORKSPACE_OWN, WORKSPACE_INHERITED),
    TRANSITIONS_FROM("workspace", WORKSPACE_ABANDONED, WORKSPACE_OWN, WORKSPACE_INHERITED),
};

static void set_state(struct workspace *w, enum workspace_state state)
{
    assert(transitions_allow(&transitions[w->state], state));
    w->state = state;
}

void workspace_init(struct workspace *w, struct private_pool *pool)
{
    private_lease_init(&w->lease, pool);
    private_lease_init(&w->offered, pool);
    table_use_init(&w->use);
}

void workspace_close(struct workspace *w)
{
    if (w->lease.may_hold && w->spilled > 0) { /* deleting a large file takes long, so no lock may be held */
        private_lease_enter(&w->lease);
        private_lease_give_up(&w->lease, false);
        private_lease_leave(&w->lease);
    }
    private_lease_close(&w->lease);
    private_lease_close(&w->offered);
}

/* ---- statements ---- */

static int start_tracking(struct workspace *w, struct private_connection *c, bool with_reads, struct error *e)
{
    return w->tracking != TRACKS_NOTHING ? private_connection_track(c, &w->ids->rw_set, with_reads, e) : 0;
}

static void stop_tracking(struct private_connection *c)
{
    (void)private_connection_track(c, NULL, false, NULL);
}

int workspace_start_tracking(struct workspace *w, struct error *e)
{
    return start_tracking(w, w->lease.connection, true, e);
}

void workspace_stop_tracking(struct workspace *w)
{
    if (w->lease.connection != NULL) {
        stop_tracking(w->lease.connection);
    }
}

int workspace_find_use(struct workspace *w, struct cursor sql, bool writes, struct table_use *ret_use,
                       struct error *e)
{
    TRY(private_connection_find_use(w->lease.connection, sql, writes, ret_use, e));
    w->has_commit_effects = w->lease.connection->names.has_commit_effects;
    return 0;
}

static int64_t reserve_ids(void *ctx, const char *table, int64_t highest, uint32_t count)
{
    struct workspace *w = ctx;

    return row_ids_reserve(w->limits->shared->row_ids, w->ids, table, highest, count);
}

/* The pages that a write frees do not change here, but the COMMIT overwrites them, which needs disk space. */
static int run_counting_freed(struct workspace *w, const struct statement_log_item *item,
                              struct cursor statement, struct stream_result *ret_result, struct error *e)
{
    struct private_connection *c = w->lease.connection;
    uint64_t most = atomic_load(&w->limits->shared->instructions_max), spent = w->log->cost.instructions;
    uint64_t before = 0, after = 0;

    TRY(private_connection_unused_bytes(c, &before, e));
    TRY(private_run_once(w->limits, c, item, statement, most > spent ? most - spent : 0, ret_result, e));
    if (!private_run_is_stopped(w->limits) && !w->limits->is_late) {
        TRY(private_connection_unused_bytes(c, &after, e));
    }
    w->freed += after > before ? after - before : 0;
    return 0;
}

int workspace_write(struct workspace *w, const struct statement_log_item *item, struct cursor statement,
                    struct stream_result *ret_result, struct error *e)
{
    struct private_connection *c = w->lease.connection;

    assert(item->kind == LOGGED_WRITE && !workspace_is_interrupted(w));
    assert(!w->limits->has_lock || w->min_index == 0);
    c->ids.reserve = w->reserves_ids ? reserve_ids : NULL;
    c->ids.ctx = w;
    c->ids.reserved = 0;
    int rv = run_counting_freed(w, item, statement, ret_result, e);
    c->ids.reserve = NULL;
    if (rv == 0 && budget_exceeded(&c->budget)) {
        private_run_stop(w->limits, STREAM_TOO_MANY_INSTRUCTIONS);
    }
    w->log->has_written = true;
    w->log->defers_keys = w->log->defers_keys || (item->record.stream.flags & STREAM_DEFER_FOREIGN_KEYS) != 0;
    w->ids->may_find_newer = w->ids->may_find_newer || w->ids->sees_higher;
    w->memory = private_connection_memory(c);
    w->has_violations = private_connection_has_violations(c);
    return rv;
}

void workspace_note_interrupt(struct workspace *w)
{
    assert(w->limits->is_late);
    set_state(w, w->state == WORKSPACE_INHERITED ? WORKSPACE_ABANDONED : WORKSPACE_INTERRUPTED);
}

void workspace_shrink_to(struct workspace *w, uint64_t bytes)
{
    if (w->memory > bytes && w->lease.connection != NULL) {
        private_connection_shrink(w->lease.connection);
        w->memory = private_connection_memory(w->lease.connection);
    }
}

uint64_t workspace_measure_file(struct workspace *w)
{
    uint64_t before = w->spilled;

    w->spilled = w->lease.connection != NULL ? private_connection_spilled_bytes(w->lease.connection) : 0;
    return w->spilled > before ? w->spilled - before : 0;
}

/* ---- savepoints ---- */

/* Makes CHANGE to the savepoints of the connection, unless a replay will create them anyway. */
static int change_savepoints(struct workspace *w, int (*change)(struct transaction *, struct error *),
                             struct error *e)
{
    struct private_connection *c = w->lease.connection;

    return c != NULL && !workspace_is_interrupted(w) ? change(&c->transaction, e) : 0;
}

int workspace_save(struct workspace *w, uint64_t name, struct error *e)
{
    TRY(statement_log_save(w->log, name, e));
    return change_savepoints(w, transaction_save, e);
}

int workspace_release(struct workspace *w, size_t left, struct error *e)
{
    assert(left <= w->log->savepoints);
    while (w->log->savepoints > left) {
        statement_log_release(w->log);
        TRY(change_savepoints(w, transaction_release, e));
    }
    return 0;
}

int workspace_roll_back_to(struct workspace *w, size_t depth, struct error *e)
{
    TRY(workspace_release(w, depth, e));
    statement_log_undo(w->log);
    rw_set_undo(&w->ids->rw_set);
    w->has_violations = true; /* unknown, so assume that there are some */
    TRY(change_savepoints(w, transaction_undo, e));
    return change_savepoints(w, transaction_save, e);
}

/* ---- moving ---- */

/* Replays the statement log on C. If the results are the same, W adopts the new costs and the base of C. */
static int replay_on(struct workspace *w, struct private_connection *c, struct private_replay *replay,
                     struct error *e)
{
    bool has_moved = w->log->numbered > 0 && c->base != w->base;

    w->conflict = cursor_of(NULL, 0);
    replay->is_same = false;
    replay->compares = w->log->has_results && (has_moved || w->log->exceeds_base);
    if (has_moved && !replay->compares) {
        return 0;
    }
    TRY(start_tracking(w, c, false, e));
    c->ids.is_below = false;
    int rv = private_run_replay(w->limits, c, w->log, replay, e);
    stop_tracking(c);
    TRY(rv);
    /* Higher row ids can also appear without an insert: through a load, or a change of the schema. */
    w->ids->are_lost = w->ids->are_lost || (c->ids.is_below && !row_ids_are_overtaken(w->ids));
    if (replay->is_same) {
        uint64_t effect = w->log->cost.effect;

        statement_log_adopt(w->log);
        w->ids->may_find_newer = w->ids->may_find_newer || w->log->cost.effect != effect;
        w->base = c->base;
    } else if (replay->compares) {
        struct cursor statement = statement_log_statement(w->log, replay->differs);

        w->conflict = command_statement(&statement).sql;
    }
    return 0;
}

/* True if something in USE that the base does not cover may differ on C. The database header changes only
 * under the write lock. If the statement log has all results, the replay detects any difference, so this
 * returns false. */
static bool has_use_changed(const struct workspace *w, const struct private_connection *c)
{
    const struct table_use *use = &w->use;

    return c->index != w->use_index && !statement_log_compares_all(w->log) &&
           ((use->header && !w->limits->has_lock) ||
            ((use->stores || use->schema) &&
             touched_since(&w->limits->shared->touched, &use->tables, w->use_index)));
}

/* Replays the statement log on the borrowed C, and keeps C in STATE if the results are the same. */
static int move_to(struct workspace *w, struct private_connection *c, enum workspace_state state,
                   struct private_replay *replay, struct error *e)
{
    struct row_ids_holder *ids = w->ids;

    private_run_begin_brief_time(w->limits);
    int rv = replay_on(w, c, replay, e);
    if (rv != 0 || !replay->is_same) {
        private_pool_give_back(w->lease.pool, c, rv == 0);
        return rv;
    }
    private_lease_keep(&w->lease, c);
    set_state(w, state);
    w->inherited_bytes = state == WORKSPACE_INHERITED ? private_connection_memory(c) : 0;
    w->use_index = workspace_use_is_old(w) || has_use_changed(w, c) ? w->use_index : c->index;
    w->index = w->read_at = c->index;
    w->min_index = 0;
    ids->seen = c->pin->ids_clock;
    ids->first_seen = w->log->numbered == 0 ? ids->seen : ids->first_seen;
    ids->sees_higher = row_ids_are_overtaken(ids);
    ids->may_find_newer = ids->may_find_newer || (ids->sees_higher && w->has_violations);
    return 0;
}

/* Moves W to its predecessor's connection, if no checkpoint has taken that, and the replay gives the same
 * results. A different result is not a conflict yet, because the predecessor may still fail. */
static int move_to_offered(struct workspace *w, struct error *e)
{
    struct private_replay replay = {.has_savepoints = true};
    struct private_connection *c = private_lease_borrow_from(&w->lease, &w->offered);

    if (c == NULL) {
        return 0;
    }
    if (!w->has_predecessor) {
        private_pool_give_back(w->lease.pool, c, true);
        private_run_begin_brief_time(w->limits);
        return 0;
    }
    c->base = w->offered_base;
    return move_to(w, c, WORKSPACE_INHERITED, &replay, e);
}

int workspace_move(struct workspace *w, struct error *e)
{
    struct private_replay replay = {.has_savepoints = true, .read_at = w->read_at};
    struct private_connection *c;

    assert(!w->has_predecessor); /* no snapshot has its writes */
    TRY(private_lease_borrow(&w->lease, w->command_version, &c, e));
    int rv = move_to(w, c, WORKSPACE_OWN, &replay, e);
    if (rv != 0 || !replay.is_same) {
        w->is_behind = !w->limits->is_late;
    }
    return rv;
}

static int restart(struct workspace *w, struct error *e)
{
    struct private_replay replay = {.has_savepoints = true};

    assert(w->state == WORKSPACE_INTERRUPTED);
    set_state(w, WORKSPACE_OWN);
    TRY(private_connection_restart(w->lease.connection, e));
    TRY(private_run_replay(w->limits, w->lease.connection, w->log, &replay, e));
    if (!replay.is_same) {
        private_run_stop(w->limits, STREAM_CHANGED);
    }
    return 0;
}

int workspace_prepare(struct workspace *w, bool may_move, bool *ret_awaits, struct error *e)
{
    *ret_awaits = false;
    if (w->offered.may_hold) {
        TRY(move_to_offered(w, e));
    }
    w->min_index = w->min_index > w->index ? w->min_index : 0;
    /* A transaction that has read without the write lock must not write on its old snapshot. Otherwise:
     *     1. It reads a balance of 10, and another transaction commits 20.
     *     2. It gets the write lock, and stores 11.
     *     3. Its COMMIT names an old base and is refused, although its write has succeeded. */
    if ((w->min_index > 0 && w->limits->has_lock) || w->state == WORKSPACE_ABANDONED) {
        private_lease_give_up(&w->lease, true);
    }
    if (w->lease.connection == NULL || (w->min_index > 0 && may_move)) {
        *ret_awaits = w->has_predecessor;
        TRY(*ret_awaits ? 0 : workspace_move(w, e));
    }
    if (w->limits->is_late || *ret_awaits) {
        return 0;
    }
    return w->lease.connection != NULL && workspace_is_interrupted(w) ? restart(w, e) : 0;
}

static void on_written(void *ctx, const struct access *write)
{
    struct workspace *w = ctx;

    row_ids_note(w->limits->shared->row_ids, write, w->ids);
}

int workspace_validate(struct workspace *w, struct private_connection *validator, bool *ret_same,
                       struct error *e)
{
    struct private_replay replay = {.has_savepoints = false};

    assert(w->log->has_results);
    private_lease_close(&w->lease);
    w->read_at = 0;
    validator->tracker.noted = on_written;
    validator->tracker.ctx = w;
    int rv = replay_on(w, validator, &replay, e);
    validator->tracker.noted = NULL;
    *ret_same = replay.is_same;
    return rv;
}

int workspace_validate_store_reads(struct workspace *w, struct error *e)
{
    struct private_replay replay = {.compares = w->log->has_results, .compares_store_reads = true};
    struct private_connection *c;

    TRY(private_lease_borrow(&w->lease, w->command_version, &c, e));
    int rv = private_run_replay(w->limits, c, w->log, &replay, e);
    private_pool_give_back(w->lease.pool, c, rv == 0);
    if (rv == 0 && !replay.is_same && !w->limits->is_late) {
        private_run_stop(w->limits, STREAM_CONFLICT);
    }
    return rv;
}

bool workspace_pass_on(struct workspace *w, struct workspace *successor, uint64_t base)
{
    assert(!workspace_is_interrupted(w) && w->log->savepoints == 0);
    assert(!successor->offered.may_hold);
    if (!private_lease_pass_on(&w->lease, &successor->offered)) {
        return false;
    }
    successor->offered_base = base;
    successor->has_predecessor = true;
    return true;
}
