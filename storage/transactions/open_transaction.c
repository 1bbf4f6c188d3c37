#include "storage/transactions/open_transaction.h"

#include <assert.h>
#include <stdlib.h>

#include "base/memory_budget.h"
#include "base/transitions.h"
#include "storage/command/check_statement.h"
#include "storage/execute/changes.h"
#include "storage/execute/validated_result.h"
#include "storage/sqlite/foreign_keys.h"
#include "storage/sqlite/read_stop.h"
#include "storage/sqlite/sql_error.h"
#include "storage/sqlite/write_quota.h"
#include "storage/statement/sql_text.h"
#include "storage/transactions/commit_call.h"
#include "storage/transactions/workspace.h"

enum {
    MS = 1000000,
    SAVEPOINTS_MAX = 10000,
    BULK_STATEMENTS = 1000,    /* a transaction with this many kept statements is a bulk load */
    RESULT_LEAST = 4096,       /* bytes: enough for an error message */
    CALL_INSTRUCTIONS = 20000, /* expected cost of a call */
    CHEAP_NS = 20 * MS,        /* a replay is cheap if the statements have taken at most this time */
    LONG_READ_NS = 2 * MS,     /* the tables of a longer read are recorded, so that a replay can skip it */
    RESULTS_FACTOR = 2,        /* limit of a statement log with results, in multiples of concurrent_bytes() */
    DISK_COPIES = 3,           /* a COMMIT writes a page to the statement journal, the WAL and the database */
    /* A connection is passed on only while it uses at most 1/INHERITED_SHARE of the memory limit. */
    INHERITED_SHARE = 16,
    FULL_SHARES = 8, /* all open transactions together get this multiple of the limit of one */
};

/* A transaction begins in the state of its kind, and can end in any state. It holds the write lock in the
 * three states on the right.
 *
 *     READ_ONLY
 *
 *     DEFERRED ──────────────┬──────────────────────────────.
 *                            v                              v
 *     CONCURRENT ───────> UPGRADING ──────────────────> EXCLUSIVE
 *       ^   |                ^  |                           ^
 *       |   `──> VALIDATED ──'  `───────> UPGRADED ─────────'
 *       `────────────────────────────────────'
 */
enum state {
    READ_ONLY,
    DEFERRED,   /* it has not written. The caller may hold the write lock for it, and release it again. */
    CONCURRENT, /* it may have written */
    VALIDATED,  /* its COMMIT was replayed on the validator, with any result. It has no snapshot. */
    UPGRADING,  /* before its next statement it must move to the newest snapshot: see finish_upgrade() */
    UPGRADED,   /* as EXCLUSIVE, but it was concurrent, and has the result of every statement so far */
    EXCLUSIVE,  /* the base does not change; if it changes anyway, the transaction fails */
    STATES
};

static const struct transitions transitions[STATES] = {
    TRANSITIONS_LAST("open_transaction", READ_ONLY),
    TRANSITIONS_FROM("open_transaction", DEFERRED, UPGRADING, EXCLUSIVE),
    TRANSITIONS_FROM("open_transaction", CONCURRENT, VALIDATED, UPGRADING),
    TRANSITIONS_FROM("open_transaction", VALIDATED, VALIDATED, UPGRADING),
    TRANSITIONS_FROM("open_transaction", UPGRADING, UPGRADED, EXCLUSIVE),
    TRANSITIONS_FROM("open_transaction", UPGRADED, EXCLUSIVE, CONCURRENT),
    TRANSITIONS_LAST("open_transaction", EXCLUSIVE),
};

struct open_transaction {
    struct open_transaction_config config;
    enum state state; /* only set_state() changes it */
    struct private_run limits;
    struct statement_log log;
    struct row_ids_holder ids;
    struct workspace workspace;
    uint64_t elapsed_ns;           /* of all its statements */
    uint64_t written;              /* bytes written to temporary files */
    _Atomic(const uint8_t *) runs; /* open_transaction_statement() */

    /* Valid during one open_transaction_run(). */
    struct stream_run *run;
    enum open_transaction_end end; /* OPEN_CONTINUES until a step ends the run */
    uint64_t time_ms, began_ns, statement_ns;
};

/* ---- lifetime and states ---- */

static void set_state(struct open_transaction *t, enum state state)
{
    assert(transitions_allow(&transitions[t->state], state));
    t->state = state;
    t->limits.has_lock = state == UPGRADING || state == UPGRADED || state == EXCLUSIVE;
}

static bool is_concurrent(const struct open_transaction *t)
{
    return t->state == CONCURRENT || t->state == VALIDATED;
}

/* True if T began without the write lock, although it may write. */
static bool may_conflict(const struct open_transaction *t)
{
    return t->config.kind == TXN_CONCURRENT || t->config.kind == TXN_DEFERRED;
}

static struct row_ids *ids_of(const struct open_transaction *t)
{
    return t->limits.shared->row_ids;
}

int open_transaction_new(struct private_pool *pool, const struct open_transaction_config *config,
                         struct open_transaction **ret_transaction, struct error *e)
{
    static const enum state first[TXN_KINDS] = {[TXN_READ_ONLY] = READ_ONLY,
                                                [TXN_EXCLUSIVE] = EXCLUSIVE,
                                                [TXN_CONCURRENT] = CONCURRENT,
                                                [TXN_DEFERRED] = DEFERRED};
    struct open_transaction *t = calloc(1, sizeof *t);

    if (t == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a transaction");
    }
    t->config = *config;
    t->state = first[config->kind];
    t->limits = (struct private_run){.config = pool->config,
                                     .shared = pool->shared,
                                     .seed = t->config.seed,
                                     .memory_max = config->memory_max,
                                     .stopped = PRIVATE_NOT_STOPPED,
                                     .has_lock = t->state == EXCLUSIVE};
    t->log.has_results = may_conflict(t);
    bool tracks = t->state == CONCURRENT || (t->state != READ_ONLY && row_ids_watches(ids_of(t)));
    t->workspace = (struct workspace){.limits = &t->limits,
                                      .log = &t->log,
                                      .ids = &t->ids,
                                      .command_version = config->command_version,
                                      .reserves_ids = t->state == CONCURRENT,
                                      .tracking = tracks ? TRACKS_SINCE_BEGIN : TRACKS_NOTHING};
    workspace_init(&t->workspace, pool);
    *ret_transaction = t;
    return 0;
}

void open_transaction_release_ids(struct open_transaction *t)
{
    row_ids_release(ids_of(t), &t->ids);
}

void open_transaction_free(struct open_transaction *t)
{
    if (t == NULL) {
        return;
    }
    workspace_close(&t->workspace);
    private_run_close(&t->limits);
    open_transaction_release_ids(t);
    rw_set_close(&t->ids.rw_set);
    statement_log_close(&t->log);
    free(t);
}

void open_transaction_stop(struct open_transaction *t, enum stream_failure failure)
{
    private_run_stop(&t->limits, failure);
}

void open_transaction_watch(struct open_transaction *t, bool (*is_unwanted)(void *ctx), void *ctx)
{
    t->limits.is_unwanted = is_unwanted;
    t->limits.unwanted_ctx = ctx;
}

bool open_transaction_migrates(const struct open_transaction *t)
{
    return atomic_load(&t->limits.migrates);
}

const uint8_t *open_transaction_statement(const struct open_transaction *t)
{
    return atomic_load(&t->runs);
}

static bool is_stopped(void *transaction)
{
    return private_run_is_stopped(&((struct open_transaction *)transaction)->limits);
}

/* True if a replay would compare everything that T has seen, and is worth its cost. */
static bool can_move(const struct open_transaction *t)
{
    return statement_log_compares_all(&t->log) && !t->workspace.is_behind &&
           (t->state == DEFERRED || (!t->log.exceeds_base && t->elapsed_ns <= CHEAP_NS));
}

struct open_transaction_status open_transaction_status(const struct open_transaction *t)
{
    const struct workspace *w = &t->workspace;
    uint64_t memory = w->memory > w->inherited_bytes ? w->memory - w->inherited_bytes : 0;

    return (struct open_transaction_status){.index = w->index,
                                            .may_hold = workspace_may_hold(w),
                                            .has_run = t->log.numbered > 0,
                                            .is_long = t->limits.is_long,
                                            .can_move = can_move(t),
                                            .is_behind = w->is_behind,
                                            .elapsed_ns = t->log.cost.elapsed_ns,
                                            .rows_affected = t->log.cost.rows_affected,
                                            .bytes = t->log.kept_bytes,
                                            .disk_bytes = DISK_COPIES * (memory + t->written + w->freed),
                                            .conflict = w->conflict};
}

/* True if the log entry of the COMMIT can validate results (validated_result.h). */
static bool entry_validates(const struct open_transaction *t)
{
    return command_version_has(t->config.command_version, ABILITY_REFUSALS);
}

void open_transaction_put_commit(struct open_transaction *t, struct cursor response, struct buf *command)
{
    struct command_recorded recorded = {.answer = response, .base = t->workspace.base, .checked = true};

    assert(t->log.kept > 0);
    assert(is_concurrent(t) || t->state == UPGRADED || t->state == EXCLUSIVE);
    memcpy(recorded.seed, t->config.seed, sizeof recorded.seed);
    statement_log_put_commit(&t->log, recorded, entry_validates(t), command);
    if (t->workspace.tracking == TRACKS_SINCE_BEGIN && t->state != VALIDATED) {
        row_ids_note_commit(ids_of(t), &t->ids, t->config.seed);
    }
}

static bool has_lost_ids(struct open_transaction *t)
{
    return row_ids_are_lost(ids_of(t), &t->ids);
}

/* ---- snapshots and upgrades ---- */

void open_transaction_need(struct open_transaction *t, uint64_t index)
{
    t->workspace.min_index = index > t->workspace.min_index ? index : t->workspace.min_index;
}

void open_transaction_need_newest(struct open_transaction *t)
{
    t->workspace.min_index = WORKSPACE_NEWEST;
}

void open_transaction_make_exclusive(struct open_transaction *t)
{
    assert(t->state == DEFERRED || !workspace_may_hold(&t->workspace));
    if (t->state == DEFERRED && t->workspace.min_index == 0) { /* it took its snapshot under the write lock */
        t->log.has_results = false;
        set_state(t, EXCLUSIVE);
    } else {
        open_transaction_need_newest(t);
        set_state(t, UPGRADING);
    }
}

bool open_transaction_make_concurrent(struct open_transaction *t)
{
    if (t->state != UPGRADED || workspace_may_hold(&t->workspace)) {
        return false;
    }
    t->log.has_results = true;
    set_state(t, CONCURRENT);
    return true;
}

/* T has just moved to a snapshot that was taken under the write lock. Its statements had seen the snapshot
 * SEEN. If T has dropped their results, the move has not validated them. For a deferred transaction, any log
 * entry since SEEN may then have changed its reads. For a concurrent one, only reads of the database header
 * count: the base covers the clients' tables, and the COMMIT validates its reads of the stores. */
static void finish_upgrade(struct open_transaction *t, uint64_t seen)
{
    bool has_old_reads =
        t->workspace.index != seen && (t->config.kind == TXN_DEFERRED || t->workspace.use.header);

    if (t->log.has_results ? has_lost_ids(t) : has_old_reads) {
        open_transaction_stop(t, STREAM_CONFLICT);
    }
    set_state(t, t->config.kind == TXN_CONCURRENT && t->log.has_results ? UPGRADED : EXCLUSIVE);
    t->log.has_results = false;
}

/* True if the run of T must end before its next step. */
static bool must_pause(struct open_transaction *t)
{
    return is_stopped(t) || t->limits.is_late || t->end == OPEN_NEEDS_PREDECESSOR;
}

/* Call after a move. Fails T if it has lost its snapshot, and the newest one gives different results. */
static void fail_without_snapshot(struct open_transaction *t)
{
    bool is_reader = !t->log.has_written && !t->limits.has_lock;

    if (t->workspace.lease.connection == NULL && !must_pause(t)) {
        open_transaction_stop(t, may_conflict(t) && !is_reader ? STREAM_CONFLICT : STREAM_CHANGED);
    }
}

/* Gives T a snapshot that contains all its changes, unless must_pause() is true afterwards. */
static int need_snapshot(struct open_transaction *t, struct error *e)
{
    uint64_t seen = t->workspace.use_index;
    bool awaits;

    TRY(workspace_prepare(&t->workspace, can_move(t), &awaits, e));
    t->end = awaits ? OPEN_NEEDS_PREDECESSOR : t->end;
    fail_without_snapshot(t);
    if (t->state == UPGRADING && !must_pause(t)) {
        finish_upgrade(t, seen);
    }
    return 0;
}

/* ---- statements ---- */

static struct statement_log_item new_item(struct open_transaction *t, const struct step *step,
                                          enum statement_log_kind kind)
{
    size_t result_max = stream_run_room(t->run);

    if (t->state == UPGRADED) {
        set_state(t, EXCLUSIVE);
    }
    result_max = result_max > RESULT_LEAST ? result_max : RESULT_LEAST;
    return (struct statement_log_item){
        .kind = kind,
        .result_max = result_max < UINT32_MAX ? (uint32_t)result_max : UINT32_MAX,
        .record = {.number = t->log.numbered++,
                   .time_ms = t->time_ms + (store_now_ns(t->limits.config) - t->began_ns) / MS,
                   .stream = stream_run_settings(t->run, step)},
    };
}

/* The limit of the changed pages and kept statements of a concurrent transaction. */
static uint64_t concurrent_bytes(const struct open_transaction *t)
{
    return t->workspace.lease.pool->config->concurrent_bytes;
}

/* Returns the bytes that each open transaction may use: MOST, or less if many are open. */
static uint64_t share_of(const struct open_transaction *t, uint64_t most)
{
    uint64_t share = FULL_SHARES * most / (atomic_load(&t->workspace.lease.pool->leases) + 1);

    return share < most ? share : most;
}

static int log_statement(struct open_transaction *t, const struct statement_log_item *item,
                         struct cursor statement, struct error *e)
{
    size_t bytes = t->log.kept_bytes + cursor_left(&statement) + COMMAND_RECORD_BYTES;

    if (item->kept && bytes > t->config.bytes_max) {
        open_transaction_stop(t, STREAM_TOO_LARGE);
        return 0;
    }
    if (statement_log_memory(&t->log) > t->config.memory_max) {
        open_transaction_stop(t, STREAM_TOO_MUCH_MEMORY);
        return 0;
    }
    int rv = statement_log_add(&t->log, item, statement, e);
    if (statement_log_memory(&t->log) > share_of(t, RESULTS_FACTOR * concurrent_bytes(t))) {
        t->log.has_results = false; /* it can now continue only while the base does not change */
    }
    return rv;
}

/* Records in ITEM, which is a read, whether a replay skips it: always if it is a concurrent read of the
 * stores alone, and otherwise if it is long and its tables are unchanged. */
static int classify_read(struct open_transaction *t, struct statement_log_item *item, const struct step *step,
                         const struct table_use *use, const struct outcome *outcome, struct error *e)
{
    bool is_long = outcome->elapsed_ns > LONG_READ_NS;
    struct table_use read;

    if (outcome->end != OUTCOME_DONE || (!is_long && !use->stores)) {
        return 0;
    }
    int rv = table_use_ask(t->workspace.lease.connection->db, step->statement.sql, &read, e);
    if (rv != 0 || read.schema) { /* entries do not report each change of sqlite_schema */
        return sql_error_is_node_failure((enum error_code)rv) ? rv : 0;
    }
    item->is_unvalidated = is_concurrent(t) && use->stores && !read.clients;
    item->tables = is_long && !read.tables.any ? malloc(sizeof *item->tables) : NULL;
    if (item->tables != NULL) {
        *item->tables = read.tables;
    }
    return 0;
}

/* Sets *RET_READS if STEP, a read whose words may name the stores, has taken its OUTCOME from them. That
 * includes the error for a store that does not exist yet. */
static int find_store_read(struct open_transaction *t, const struct step *step, const struct outcome *outcome,
                           bool *ret_reads, struct error *e)
{
    struct table_use read;

    *ret_reads = sql_text_is(sql_text_after_with(sql_text_in(step->statement.sql)), VERBS_QUERY) &&
                 (outcome->end == OUTCOME_DONE || outcome_is_plain_error(outcome));
    if (!*ret_reads || outcome->end != OUTCOME_DONE) {
        return 0;
    }
    int rv = table_use_ask(t->workspace.lease.connection->db, step->statement.sql, &read, e);
    *ret_reads = rv != 0 || read.stores || (read.tables.any && !read.schema);
    return sql_error_is_node_failure((enum error_code)rv) ? rv : 0;
}

/* Records in ITEM, which may use the stores, the result that the COMMIT must validate. */
static int note_shown_stores(struct open_transaction *t, struct statement_log_item *item,
                             const struct step *step, const struct outcome *outcome, struct error *e)
{
    if (item->kind == LOGGED_WRITE) {
        item->shows_stores = item->kept && cursor_left(&outcome->items) > 0;
    } else if (t->state != READ_ONLY && (step->options & STEP_DESCRIBES) == 0) {
        TRY(find_store_read(t, step, outcome, &item->shows_stores, e));
    }
    if (item->shows_stores) {
        item->shown_hash = validated_result_hash(t->config.seed, item->record.number, outcome);
        item->record.stream.flags |= outcome->end == OUTCOME_DONE ? STREAM_USES_STORES : 0;
        item->cost.elapsed_ns = outcome->elapsed_ns;
    }
    return 0;
}

/* True if a bulk load can leave this write out of its COMMIT, because it changed no row. Django tries an
 * UPDATE before each INSERT. */
static bool is_needless(const struct open_transaction *t, const struct statement_log_item *item,
                        const struct step *step, const struct stream_result *result)
{
    return t->log.kept >= BULK_STATEMENTS && !t->log.has_results &&
           result->status.counters.total_changes == item->record.stream.counters.total_changes &&
           sql_text_is(sql_text_in(step->statement.sql), VERB_UPDATE | VERB_DELETE);
}

/* Stores in ITEM what a replay and the COMMIT need: its cost if it is kept, and the hash of its result. */
static int describe_item(struct open_transaction *t, struct statement_log_item *item, const struct step *step,
                         const struct table_use *use, const struct stream_result *result, struct error *e)
{
    struct private_connection *c = t->workspace.lease.connection;

    if (item->kept) {
        TRY(private_run_cost(c, item, result, &item->cost, e));
    }
    if (!t->log.has_results) {
        return 0;
    }
    TRY(private_run_hash(&t->limits, c, result, item->result_hash, e));
    return item->kind == LOGGED_READ ? classify_read(t, item, step, use, &result->outcome, e) : 0;
}

/* Adds ITEM, which has run with RESULT, to the statement log. The recorded statement names the row ids that
 * it has reserved, so that it gets the same ones in a replay and on every node. */
static int record_item(struct open_transaction *t, struct statement_log_item *item, const struct step *step,
                       const struct table_use *use, const struct stream_result *result, struct error *e)
{
    struct private_connection *c = t->workspace.lease.connection;
    int64_t first_id = item->kind == LOGGED_WRITE ? c->ids.reserved : 0;
    struct buf with_ids = {.max = SIZE_MAX};

    item->kept = item->kind == LOGGED_WRITE && result->outcome.end == OUTCOME_DONE &&
                 !is_needless(t, item, step, result);
    item->record.stream.flags |= item->kept && use->stores ? STREAM_USES_STORES : 0;
    TRY(use->stores ? note_shown_stores(t, item, step, &result->outcome, e) : 0);
    if (!item->kept && !item->shows_stores && !t->log.has_results) {
        return 0;
    }
    TRY(describe_item(t, item, step, use, result, e));
    t->log.exceeds_base = t->log.exceeds_base || (!item->is_unvalidated && table_use_exceeds_base(use));
    if (first_id == 0) {
        return log_statement(t, item, step->bytes, e);
    }
    row_ids_extend(ids_of(t), &t->ids, c->ids.next - 1);
    given_ids_put_statement(&with_ids, step->bytes, GIVEN_IDS_EXACT, first_id);
    int rv = buf_check(&with_ids, "the transaction", e);
    if (rv == 0) {
        rv = log_statement(t, item, cursor_of(with_ids.data, with_ids.len), e);
    }
    buf_close(&with_ids);
    return rv;
}

static int run_write(struct open_transaction *t, struct statement_log_item *item, const struct step *step,
                     struct stream_result *ret_result, struct error *e)
{
    assert(t->state == CONCURRENT || t->state == EXCLUSIVE);
    item->kind = LOGGED_WRITE;
    if (sql_text_is(sql_text_in(step->statement.sql), VERBS_SCHEMA)) {
        atomic_store(&t->limits.migrates, true);
    }
    return workspace_write(&t->workspace, item, step->bytes, ret_result, e);
}

/* True if the statement has failed only because it was run as a read. */
static bool needs_to_write(const struct outcome *outcome)
{
    return outcome->end == OUTCOME_FAILED &&
           (outcome->code == SQLITE_READONLY || outcome->code == SQLITE_AUTH);
}

/* True if the validation of T would delay other COMMITs, or if T would use more than its share of memory.
 * That includes a transaction that has dropped its results because its statement log grew too large. */
static bool is_large(struct open_transaction *t, const struct step *next)
{
    uint64_t share = share_of(t, concurrent_bytes(t));

    share = share > PRIVATE_IDLE_BYTES ? share : PRIVATE_IDLE_BYTES;
    workspace_shrink_to(&t->workspace, share);
    return !t->log.has_results || t->log.kept >= BULK_STATEMENTS ||
           t->workspace.memory + t->log.kept_bytes + cursor_left(&next->bytes) > share;
}

static bool write_needs_lock(struct open_transaction *t, const struct step *step)
{
    struct cursor rows;

    if (t->state == DEFERRED) {
        return true;
    }
    return is_concurrent(t) &&
           (t->limits.needs_write_lock || !step_counts_changes(STEP_WRITE, step->statement.sql) ||
            command_has_rows(&step->statement, COMMAND_MANY_PARAMETER, &rows) || is_large(t, step));
}

/* True if STEP, which uses the tables in USE, needs only the rows of the clients' tables. An inherited
 * connection lacks what else the predecessors' log entries write: the audit, change feeds, and the responses
 * that are stored for retries. */
static bool needs_only_rows(const struct step *step, const struct table_use *use)
{
    return !table_use_exceeds_base(use) &&
           (step->kind == STEP_READ || step_counts_changes(step->kind, step->statement.sql));
}

/* Makes T leave its inherited connection before its next step, which uses the tables in USE. A transaction
 * without the write lock may be unable to move. It then keeps the inherited connection, and fails if its
 * predecessors may have written the tables of the stores that the step uses. Returns false if the step can
 * run on the inherited connection. */
static bool leave_inherited(struct open_transaction *t, const struct table_use *use)
{
    if (t->limits.has_lock) {
        workspace_stop_tracking(&t->workspace);
        private_lease_give_up(&t->workspace.lease, true);
    } else if (can_move(t)) {
        open_transaction_need_newest(t);
    } else if (use->stores && t->workspace.has_predecessor) {
        t->end = OPEN_NEEDS_PREDECESSOR;
    } else if (use->stores && touched_since(&t->limits.shared->touched, &use->tables, t->workspace.index)) {
        open_transaction_stop(t, STREAM_CHANGED);
    } else {
        return false;
    }
    return true;
}

/* A statement has rolled T back: OR ROLLBACK or RAISE(ROLLBACK). In SQLite, later statements then commit one
 * by one. But libSQL's clients do not ask whether their transaction is still open, so their stream fails. A
 * member that runs an older release does not know STREAM_ROLLED_BACK. */
static void end_by_statement(struct open_transaction *t)
{
    if ((t->run->stream.settings.flags & STREAM_EXPECTS_FOREIGN_KEYS) == 0) {
        stream_run_end_transaction(t->run);
    } else {
        stream_fail(&t->run->stream, command_version_has(t->config.command_version, ABILITY_REFUSALS)
                                         ? STREAM_ROLLED_BACK
                                         : STREAM_LOST);
    }
}

static int run_statement(struct open_transaction *t, const struct step *step, struct error *e)
{
    struct private_connection *c = t->workspace.lease.connection;
    bool may_write =
        t->state != READ_ONLY && stream_run_may_write(t->run) && (step->options & STEP_DESCRIBES) == 0;
    bool writes = may_write && step->kind == STEP_WRITE;
    struct stream_result result = {.outcome.end = OUTCOME_SKIPPED};
    struct table_use use;

    TRY(workspace_find_use(&t->workspace, step->statement.sql, may_write && step->kind != STEP_READ, &use,
                           e));
    if (workspace_use_is_old(&t->workspace) && table_use_exceeds_base(&use)) {
        open_transaction_stop(t, STREAM_CHANGED);
        return 0;
    }
    if (t->workspace.state == WORKSPACE_INHERITED && !needs_only_rows(step, &use) &&
        leave_inherited(t, &use)) {
        return 0; /* the step runs again */
    }
    struct statement_log_item item = new_item(t, step, LOGGED_READ);
    workspace_add_use(&t->workspace, &use);
    if (t->limits.has_lock && step->kind != STEP_WRITE && check_statement_is(step->statement.sql)) {
        atomic_store(&t->limits.migrates, true); /* Django ends each migration with such a check */
    }
    if (!writes) {
        TRY(private_run_once(&t->limits, c, &item, step->bytes, 0, &result, e));
    }
    writes = writes || (may_write && step->kind == STEP_OTHER && needs_to_write(&result.outcome));
    if (writes && write_needs_lock(t, step)) {
        t->end = OPEN_NEEDS_WRITE_LOCK;
        return 0;
    }
    if (writes) {
        TRY(run_write(t, &item, step, &result, e));
    }
    bool lost = transaction_lost(&c->transaction);
    if (t->limits.is_late) {
        if (writes || lost) {
            workspace_note_interrupt(&t->workspace);
        }
        return 0;
    }
    t->elapsed_ns += store_now_ns(t->limits.config) - t->statement_ns;
    if (!lost && !is_stopped(t)) {
        TRY(record_item(t, &item, step, &use, &result, e));
    }
    if (is_stopped(t)) {
        return 0;
    }
    if (lost && (result.outcome.code & OUTCOME_PRIMARY) == SQLITE_CONSTRAINT) {
        end_by_statement(t);
    } else if (lost) {
        stream_fail(&t->run->stream, STREAM_LOST);
    }
    stream_run_take(t->run, &result);
    return 0;
}

/* Runs STEP as an internal write, whose result the client does not see. */
static int run_own_write(struct open_transaction *t, const struct step *step, struct error *e)
{
    const struct table_use use = {.stores = false};
    struct statement_log_item item = new_item(t, step, LOGGED_WRITE);
    struct stream_result result = {.outcome.end = OUTCOME_SKIPPED};

    t->statement_ns = store_now_ns(t->limits.config);
    TRY(run_write(t, &item, step, &result, e));
    if (t->limits.is_late) {
        workspace_note_interrupt(&t->workspace);
    }
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): only the item of a read gets tables */
    return must_pause(t) ? 0 : record_item(t, &item, step, &use, &result, e);
}

/* SQLite forgets the deferred violations when defer_foreign_keys is turned off. But a stream's settings reach
 * SQLite only with its next write, and the transaction may have none. So the PRAGMA is added to the statement
 * log as a write. */
static int end_deferral(struct open_transaction *t, struct error *e)
{
    static const char sql[] = "PRAGMA defer_foreign_keys = OFF";
    struct buf bytes = {.max = SIZE_MAX};

    if (!t->workspace.has_violations || t->log.kept == 0) {
        return 0;
    }
    TRY(need_snapshot(t, e));
    if (must_pause(t)) {
        return 0;
    }
    command_put_statement(&bytes, sql, sizeof sql - 1, 0);
    int rv = buf_check(&bytes, "the transaction", e);
    if (rv == 0) {
        const struct step step = {.kind = STEP_WRITE,
                                  .bytes = cursor_of(bytes.data, bytes.len),
                                  .statement.sql = cursor_of(sql, sizeof sql - 1)};

        rv = run_own_write(t, &step, e);
    }
    buf_close(&bytes);
    return rv;
}

/* The call, with its arguments, runs only in the entry of the COMMIT. */
static int add_call(struct open_transaction *t, const struct step *step, struct error *e)
{
    struct error why;

    if (commit_call_check(step->statement.sql, t->workspace.lease.connection->command_version, &why)) {
        stream_run_fail(t->run, SQLITE_ERROR, "%s", why.text);
        return 0;
    }
    if (t->state == READ_ONLY ||
        !(stream_run_may_write(t->run) || stream_run_may_call(t->run, t->run->left, 1))) {
        stream_run_fail(t->run, SQLITE_READONLY, SQL_WRITE_REFUSED);
        return 0;
    }
    struct statement_log_item item = new_item(t, step, LOGGED_CALL);
    item.kept = t->log.has_written = true;
    item.cost.instructions = CALL_INSTRUCTIONS;
    t->ids.rw_set.is_unknown =
        t->ids.rw_set.is_unknown || sql_text_has(sql_text_in(step->statement.sql), "select in");
    TRY(log_statement(t, &item, step->bytes, e));
    if (!is_stopped(t)) {
        stream_run_succeed(t->run);
    }
    return 0;
}

/* ---- savepoints and the end ---- */

static int add_savepoint(struct open_transaction *t, const struct step *step, struct error *e)
{
    if (t->log.savepoints == SAVEPOINTS_MAX) {
        stream_run_fail(t->run, SQLITE_TOOBIG,
                        "a transaction has at most %d savepoints at once: RELEASE some", SAVEPOINTS_MAX);
        return 0;
    }
    TRY(workspace_save(&t->workspace, step_savepoint_of(step->statement.sql).hash, e));
    stream_run_succeed(t->run);
    return 0;
}

/* True if the validator can validate the COMMIT. The validator is up to date only for the clients' tables,
 * and all other COMMITs wait during a validation. */
static bool fits_validator(const struct open_transaction *t)
{
    return t->log.has_results && !t->log.exceeds_base && t->elapsed_ns <= CHEAP_NS &&
           t->workspace.memory <= concurrent_bytes(t) && t->log.kept_bytes <= t->config.entry_bytes;
}

/* A slow transaction is first replayed without the write lock, so that it delays nobody if it has a
 * conflict. */
static int request_write_lock(struct open_transaction *t, struct error *e)
{
    assert(t->state == CONCURRENT);
    if (t->elapsed_ns > CHEAP_NS && !t->limits.is_long) {
        t->limits.is_late = true;
        return 0;
    }
    private_lease_give_up(&t->workspace.lease, true);
    t->end = OPEN_NEEDS_WRITE_LOCK;
    if (t->elapsed_ns > CHEAP_NS) {
        TRY(workspace_move(&t->workspace, e));
        fail_without_snapshot(t);
    }
    return 0;
}

/* True if T has written tables, and the account of RUN has lost that permission. The entry of the COMMIT
 * checks the other permissions. */
static bool has_lost_permission(const struct open_transaction *t, const struct stream_run *run)
{
    return run->rights != NULL && !rights_have(run->rights, RIGHT_EXECUTE) &&
           statement_log_keeps(&t->log, LOGGED_WRITE);
}

/* True if T has store reads that the entry of its COMMIT cannot validate: a member runs an older release. */
static bool validates_before_log(const struct open_transaction *t)
{
    return t->log.store_reads > 0 && !entry_validates(t);
}

/* If a deferred foreign key is violated, the COMMIT fails, and the transaction stays open, as in SQLite. */
static int commit(struct open_transaction *t, struct error *e)
{
    if (t->log.kept == 0) {
        stream_run_end_transaction(t->run);
        stream_run_succeed(t->run);
        t->end = OPEN_IS_DONE;
        return 0;
    }
    if (has_lost_permission(t, t->run)) {
        stream_run_end_transaction(t->run);
        stream_run_fail(t->run, SQLITE_AUTH,
                        "permission denied: the account no longer has the permission execute, so the "
                        "transaction was rolled back");
        return 0;
    }
    if (is_concurrent(t) && !fits_validator(t)) {
        return request_write_lock(t, e);
    }
    TRY(need_snapshot(t, e));
    TRY(!must_pause(t) && validates_before_log(t) ? workspace_validate_store_reads(&t->workspace, e) : 0);
    if (must_pause(t)) {
        return 0;
    }
    if (!is_concurrent(t) && has_lost_ids(t)) {
        open_transaction_stop(t, STREAM_CONFLICT);
    } else if (private_connection_has_violations(t->workspace.lease.connection)) {
        stream_run_fail(t->run, SQLITE_CONSTRAINT_FOREIGNKEY, FOREIGN_KEYS_FAILED);
    } else {
        t->end = OPEN_COMMITS;
    }
    return 0;
}

static int end_savepoint(struct open_transaction *t, const struct step *step, struct error *e)
{
    size_t depth = statement_log_find_savepoint(&t->log, step_savepoint_of(step->statement.sql).hash);

    if (depth == 0) {
        stream_run_lack_savepoint(t->run, step);
        return 0;
    }
    if (step->kind == STEP_RELEASE && depth == 1 && t->config.by_savepoint) {
        stream_run_note_commit(t->run);
        return commit(t, e);
    }
    TRY(step->kind == STEP_RELEASE ? workspace_release(&t->workspace, depth - 1, e)
                                   : workspace_roll_back_to(&t->workspace, depth, e));
    stream_run_succeed(t->run);
    return 0;
}

/* ---- requests ---- */

/* True if STEP is the first write of a deferred transaction, as far as its keywords show. A check of the
 * database (check_statement.h) counts as a write if it is the first statement, so that it gets the time
 * limits of a migration. */
static bool is_first_write(const struct open_transaction *t, const struct stream_run *run,
                           const struct step *step)
{
    if (t->state == DEFERRED && t->log.numbered == 0 && step->kind == STEP_OTHER &&
        check_statement_is(step->statement.sql)) {
        return true;
    }
    return t->state == DEFERRED && step_may_write(step) &&
           (step->kind == STEP_CALL || (step->kind == STEP_WRITE && stream_run_may_write(run)));
}

/* Completes the step, unless the transaction is stopped, its time on this thread is over, or its END names
 * what the step needs. Errors: failures of this node. */
static int run_step(struct open_transaction *t, const struct step *step, struct error *e)
{
    if (t->log.defers_keys && (t->run->stream.settings.flags & STREAM_DEFER_FOREIGN_KEYS) == 0 &&
        step->kind != STEP_ROLLBACK) {
        TRY(end_deferral(t, e));
        if (must_pause(t)) {
            return 0;
        }
        t->log.defers_keys = false;
    }
    switch (step->kind) {
    case STEP_COMMIT: return commit(t, e);
    case STEP_ROLLBACK:
        stream_run_end_transaction(t->run);
        stream_run_succeed(t->run);
        return 0;
    case STEP_SAVEPOINT: return add_savepoint(t, step, e);
    case STEP_RELEASE:
    case STEP_ROLLBACK_TO: return end_savepoint(t, step, e);
    default: break;
    }
    if (is_first_write(t, t->run, step)) {
        t->end = OPEN_NEEDS_WRITE_LOCK;
        return 0;
    }
    TRY(need_snapshot(t, e));
    if (must_pause(t)) {
        return 0;
    }
    t->statement_ns = store_now_ns(t->limits.config);
    if (step->kind == STEP_CALL) {
        return add_call(t, step, e);
    }
    bool was_unknown = t->ids.rw_set.is_unknown;
    TRY(workspace_start_tracking(&t->workspace, e));
    int rv = run_statement(t, step, e);
    workspace_stop_tracking(&t->workspace);
    if (t->limits.is_late && rv == 0) { /* it has not failed, and runs again */
        t->ids.rw_set.is_unknown = was_unknown;
    }
    return rv;
}

/* A migration can spend minutes in one instruction of SQLite. */
static bool must_stop_reading(void *transaction)
{
    struct open_transaction *t = transaction;

    return open_transaction_migrates(t) && t->workspace.lease.connection != NULL && is_stopped(t);
}

/* The holder of the write lock makes the next write, and so has the memory of that. */
static int run_step_in_budget(struct open_transaction *t, const struct step *step, struct error *e)
{
    struct memory_claim claim;

    memory_claim_begin(&claim, t->limits.has_lock ? MEMORY_WRITE : MEMORY_SMALL);
    int rv = run_step(t, step, e);
    memory_claim_end(&claim);
    if (rv == Q_NOMEM && claim.was_refused) {
        return error_set(e, Q_NOMEM,
                         "the transaction was rolled back because the leader is out of memory: run it again "
                         "later, keep fewer transactions open, or give the node more memory");
    }
    return rv;
}

static enum open_transaction_end run_steps(struct open_transaction *t, uint64_t disk_bytes)
{
    struct stream_run *run = t->run;
    struct step step;
    struct error e;

    t->end = OPEN_CONTINUES;
    while (t->end == OPEN_CONTINUES && run->stream.phase == STREAM_OPEN && !is_stopped(t) &&
           stream_run_next(run, &step)) {
        uint64_t written;

        atomic_store(&t->runs, step_is_statement(step.kind) ? step.bytes.p : NULL);
        write_quota_begin(disk_bytes, is_stopped, t);
        read_stop_begin(must_stop_reading, t);
        int rv = run_step_in_budget(t, &step, &e);
        read_stop_end();
        if (write_quota_end(&written)) {
            open_transaction_stop(t, STREAM_NO_ROOM);
        }
        atomic_store(&t->runs, NULL);
        t->written += written;
        uint64_t kept = workspace_measure_file(&t->workspace); /* the other files are deleted */
        disk_bytes -= kept < disk_bytes ? kept : disk_bytes;
        if (rv != 0) {
            private_lease_give_up(&t->workspace.lease, false);
        }
        if (rv != 0 && !is_stopped(t)) {
            stream_fail(&run->stream, STREAM_LOST);
            stream_run_refuse(run, &e);
        }
        if ((t->end == OPEN_CONTINUES || t->end == OPEN_NEEDS_PREDECESSOR) && cursor_left(&run->left) > 0) {
            private_run_is_over(&t->limits); /* a short statement never checks the clock itself */
        }
        t->end = t->limits.is_late ? OPEN_IS_LONG : t->end;
    }
    if (is_stopped(t) && run->stream.phase == STREAM_OPEN) {
        stream_fail(&run->stream, (enum stream_failure)atomic_load(&t->limits.stopped));
    }
    return t->end != OPEN_IS_DONE && run->stream.phase != STREAM_OPEN ? OPEN_ENDED : t->end;
}

/* Decides whether T gives its snapshot up to a checkpoint. It does if it can cheaply replay its statements. A
 * transaction that has only read, and lacks the write lock, keeps its snapshot: a newer one could fail it. */
static enum lease_policy policy_of(const struct open_transaction *t)
{
    bool can_replay = t->limits.has_lock || (t->log.has_written && t->log.has_results);
    uint64_t elapsed_ns = is_concurrent(t) ? t->elapsed_ns : t->log.cost.elapsed_ns;

    if (can_replay && !t->workspace.use.stores && elapsed_ns <= CHEAP_NS) {
        return LEASE_YIELDS;
    }
    if (open_transaction_migrates(t)) {
        return LEASE_INSISTS; /* a replay would run its long statements once more */
    }
    return is_concurrent(t) || t->state == DEFERRED ? LEASE_KEEPS_BRIEFLY : LEASE_KEEPS;
}

/* The policy of a deferred transaction at its first write. If it holds the write lock already, it continues
 * on its snapshot. Otherwise it yields while it waits for the lock, unless it has used the stores. */
static enum lease_policy policy_before_lock(const struct open_transaction *t)
{
    return t->workspace.use.stores ? LEASE_KEEPS_BRIEFLY : LEASE_YIELDS;
}

/* True if another transaction can continue on the connection of T, whose next step is its COMMIT. */
static bool can_pass_on(const struct open_transaction *t)
{
    bool is_small = t->log.cost.elapsed_ns <= CHEAP_NS && t->workspace.spilled == 0 &&
                    t->workspace.memory <= concurrent_bytes(t) &&
                    t->workspace.memory <= t->config.memory_max / INHERITED_SHARE;

    return t->config.kind != TXN_CONCURRENT && is_small && !t->log.exceeds_base &&
           !workspace_is_interrupted(&t->workspace) && t->log.savepoints == 0 && !t->log.defers_keys &&
           !open_transaction_migrates(t) && !open_transaction_has_calls(t) &&
           !t->workspace.has_commit_effects;
}

enum open_transaction_end open_transaction_run(struct open_transaction *t, struct stream_run *run,
                                               uint64_t time_ms, uint64_t disk_bytes)
{
    assert(t->state != VALIDATED);
    t->run = run;
    t->time_ms = time_ms;
    t->began_ns = store_now_ns(t->limits.config);
    t->limits.rights = run->rights;
    private_lease_enter(&t->workspace.lease);
    private_run_begin_brief_time(&t->limits);
    enum open_transaction_end end = run_steps(t, disk_bytes);
    t->limits.is_long = t->limits.is_long || t->limits.is_late;
    t->limits.is_late = false;
    bool will_write = t->state == DEFERRED && end == OPEN_NEEDS_WRITE_LOCK;
    bool continues = end == OPEN_CONTINUES || end == OPEN_IS_LONG || end == OPEN_NEEDS_PREDECESSOR;
    if (!continues && !will_write && !(end == OPEN_COMMITS && can_pass_on(t))) {
        private_lease_give_up(&t->workspace.lease, true);
    }
    struct private_connection *c = t->workspace.lease.connection;
    if (c != NULL && (is_concurrent(t) || t->state == DEFERRED) &&
        private_connection_memory(c) > share_of(t, concurrent_bytes(t))) {
        private_connection_shrink(c);
    }
    atomic_store(&t->workspace.lease.policy, (int)(will_write ? policy_before_lock(t) : policy_of(t)));
    private_lease_leave(&t->workspace.lease);
    private_run_rest(&t->limits);
    return end;
}

/* True if the COMMIT step can run on the event loop. The snapshot then stays until the transaction is freed
 * or validated, so the transaction must be small. */
static bool commits_at_once(struct open_transaction *t)
{
    return !t->workspace.has_violations && t->workspace.memory <= concurrent_bytes(t) &&
           t->workspace.spilled == 0 && !validates_before_log(t) &&
           (is_concurrent(t) ? fits_validator(t) : !t->log.has_results && !has_lost_ids(t));
}

bool open_transaction_run_at_once(struct open_transaction *t, struct stream_run *run,
                                  enum open_transaction_end *ret_end)
{
    struct step step;

    if (is_stopped(t)) {
        return false;
    }
    if (!stream_run_next(run, &step)) {
        *ret_end = OPEN_CONTINUES;
        return true;
    }
    if (is_first_write(t, run, &step)) {
        atomic_store(&t->workspace.lease.policy, policy_before_lock(t));
        *ret_end = OPEN_NEEDS_WRITE_LOCK;
        return true;
    }
    bool commits = step.kind == STEP_COMMIT && t->log.kept > 0;
    if (commits ? !commits_at_once(t) || has_lost_permission(t, run)
                : step.kind != STEP_COMMIT && step.kind != STEP_ROLLBACK) {
        return false;
    }
    atomic_store(&t->workspace.lease.policy, LEASE_YIELDS);
    if (commits) {
        *ret_end = OPEN_COMMITS;
        return true;
    }
    stream_run_end_transaction(run);
    stream_run_succeed(run);
    *ret_end = step.kind == STEP_COMMIT ? OPEN_IS_DONE : OPEN_ENDED;
    return true;
}

/* ---- predecessor and successor ---- */

void open_transaction_track_rw_set(struct open_transaction *t)
{
    if (t->workspace.tracking == TRACKS_NOTHING && !t->log.has_written) {
        t->workspace.tracking = TRACKS_SINCE_LOCK;
    }
}

/* A call of a store's procedure runs only in the entry, and may write the clients' tables by a trigger. */
bool open_transaction_has_calls(const struct open_transaction *t)
{
    return statement_log_keeps(&t->log, LOGGED_CALL);
}

/* True if T can become a successor: a cheap replay would show whether the inherited connection gives it the
 * same results. */
static bool can_be_successor(const struct open_transaction *t)
{
    return t->config.kind != TXN_CONCURRENT && !t->workspace.offered.may_hold && !t->log.has_written &&
           !table_use_exceeds_base(&t->workspace.use) &&
           (t->log.numbered == 0 || (can_move(t) && t->elapsed_ns <= CHEAP_NS));
}

bool open_transaction_pass_on(struct open_transaction *t, struct open_transaction *successor)
{
    assert(t->state == EXCLUSIVE || t->state == UPGRADED);
    return can_pass_on(t) && can_be_successor(successor) &&
           successor->config.command_version == t->config.command_version &&
           workspace_pass_on(&t->workspace, &successor->workspace,
                             command_next_base(t->config.seed, t->workspace.base));
}

void open_transaction_forget_predecessors(struct open_transaction *t)
{
    t->workspace.has_predecessor = false;
}

bool open_transaction_depends_on(const struct open_transaction *t, const struct open_transaction *earlier)
{
    return t->workspace.tracking == TRACKS_NOTHING || earlier->workspace.tracking == TRACKS_NOTHING ||
           rw_set_depends(&earlier->ids.rw_set, &t->ids.rw_set, 0);
}

/* ---- validation of a concurrent COMMIT ---- */

enum open_transaction_order open_transaction_order(struct open_transaction *t, struct open_transaction *other,
                                                   enum open_transaction_activity state)
{
    const struct rw_set *own = &t->ids.rw_set;

    if (!row_ids_would_overtake(ids_of(t), &t->ids, &other->ids, state == OPEN_WAITS_TO_COMMIT)) {
        return ORDER_FREE;
    }
    if (state != OPEN_RUNS && has_lost_ids(other)) {
        return ORDER_FREE;
    }
    if (state != OPEN_RUNS && rw_set_depends(own, &other->ids.rw_set, UINT64_MAX)) {
        return ORDER_NEEDED;
    }
    return rw_set_only_inserts(own) ? ORDER_FREE : ORDER_UNSURE;
}

bool open_transaction_needs_order(const struct open_transaction *t)
{
    return t->ids.reservations > 1 && (t->ids.are_lost || rw_set_scans_own_table(&t->ids.rw_set));
}

bool open_transaction_is_current(struct open_transaction *t, uint64_t index)
{
    assert(is_concurrent(t));
    return t->workspace.index == index && t->state != VALIDATED && !has_lost_ids(t);
}

enum validation_result open_transaction_validate(struct open_transaction *t, const struct rights *rights,
                                                 struct private_connection *validator)
{
    struct error ignored;
    bool is_same;

    set_state(t, VALIDATED);
    t->limits.rights = rights;
    t->limits.until_ns = store_now_ns(t->limits.config) + 2 * (uint64_t)PRIVATE_BRIEF_NS;
    int rv = workspace_validate(&t->workspace, validator, &is_same, &ignored);
    private_run_close(&t->limits);
    if (rv != 0 || is_stopped(t)) {
        return VALIDATION_FAILED;
    }
    if (t->limits.is_late) {
        t->limits.is_late = false;
        return VALIDATION_TOO_SLOW;
    }
    if (!is_same || has_lost_ids(t) || private_connection_has_violations(validator)) {
        return VALIDATION_CONFLICT;
    }
    row_ids_note_commit(ids_of(t), &t->ids, t->config.seed);
    validator->base = command_next_base(t->config.seed, t->workspace.base);
    return VALIDATION_PASSED;
}

/* ---- invariants ---- */

const char *open_transaction_check_state(const struct open_transaction *t, bool expects_concurrent)
{
    const struct workspace *w = &t->workspace;
    bool is_validated = t->state == UPGRADED || t->state == EXCLUSIVE;

    if (is_concurrent(t) != expects_concurrent) {
        return "open_transaction: a transaction is concurrent until it gets the write lock";
    }
    if (t->log.has_written ? t->state == READ_ONLY || (t->config.kind == TXN_DEFERRED && !is_validated)
                           : t->log.kept > 0) {
        return "open_transaction: only a transaction that has written keeps statements; a read-only one "
               "never "
               "writes, and a deferred one only after its upgrade";
    }
    if ((t->state == READ_ONLY || is_validated) && (t->log.has_results || w->min_index > 0)) {
        return "open_transaction: a read-only or exclusive transaction has no results, and needs no newer "
               "snapshot";
    }
    if (!may_conflict(t) && (w->is_behind || (t->limits.is_long && t->state == EXCLUSIVE))) {
        return "open_transaction: a transaction that began as exclusive is never long; like a read-only one, "
               "it is never behind";
    }
    if (t->limits.is_late || (workspace_is_interrupted(w) && !t->limits.is_long)) {
        return "open_transaction: a run that is late leaves a long transaction";
    }
    if (w->lease.may_hold && (t->state == VALIDATED || t->state == UPGRADING)) {
        return "open_transaction: validation and the write lock each release the old snapshot";
    }
    if ((workspace_use_is_old(w) || t->log.exceeds_base) && !table_use_exceeds_base(&w->use)) {
        return "open_transaction: the base covers all but the stores, the schema and the header";
    }
    return NULL;
}
