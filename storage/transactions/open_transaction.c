#include "storage/transactions/open_transaction.h"

#include <assert.h>
#include <stdlib.h>

#include "base/memory_budget.h"
#include "storage/command/check_statement.h"
#include "storage/execute/changes.h"
#include "storage/execute/validated_result.h"
#include "storage/row_ids/row_ids.h"
#include "storage/sqlite/foreign_keys.h"
#include "storage/sqlite/read_stop.h"
#include "storage/sqlite/sql_error.h"
#include "storage/sqlite/write_quota.h"
#include "storage/statement/sql_text.h"
#include "storage/transactions/commit_call.h"
#include "storage/transactions/private_pool.h"
#include "storage/transactions/private_run.h"

enum {
    MS = 1000000,
    SAVEPOINTS_MAX = 10000,
    BULK_STATEMENTS = 1000,    /* a transaction with this many kept statements is a bulk load */
    RESULT_LEAST = 4096,       /* bytes: enough for an error message */
    CALL_INSTRUCTIONS = 20000, /* expected cost of a call */
    CHEAP_NS = 20 * MS,        /* a replay is cheap if the statements have taken at most this time */
    BRIEF_NS = 25 * MS,        /* how long a run without the write lock may occupy a shared thread */
    LONG_READ_NS = 2 * MS,     /* the tables of a longer read are recorded, so that a replay can skip it */
    RESULTS_FACTOR = 2,        /* limit of a statement log with results, in multiples of concurrent_bytes() */
    DISK_COPIES = 3,           /* a COMMIT writes a page to the statement journal, the WAL and the database */
    /* A connection is passed on only while it uses at most 1/INHERITED_SHARE of the memory limit. */
    INHERITED_SHARE = 16,
    FULL_SHARES = 8, /* all open transactions together get this multiple of the limit of one */
};

/* A min_index that no snapshot reaches, so that need_snapshot() moves the transaction to the newest one. */
constexpr uint64_t NEWEST_SNAPSHOT = UINT64_MAX;

/* The flags that may be true between two runs, for each kind (open_transaction_check_state()):
 *
 *                                       read-only   exclusive   became exclusive   concurrent   deferred
 *     is_concurrent                                                                always
 *     is_deferred                                                                               always
 *     has_rw_set                                    may         may                always       may
 *     has_written                                   may         may                may
 *     is_long, is_interrupted           may                     may                may          may
 *     is_behind, has_results                                    may                may          may
 *     was_validated                                             may                may
 *
 *     is_interrupted      only with is_long
 *     may_hold            not while a concurrent transaction has was_validated, nor while one that has become
 *                         exclusive still has its results
 *     use_is_old          only if USE names the stores, the schema or the database header; the same holds
 *                         for a false base_covers
 *
 * has_results is a field of the statement log. The flags defers_keys, has_violations, sees_higher_ids and
 * has_lost_its_ids depend on the data, and can occur with all others. */
struct open_transaction {
    struct open_transaction_config config;
    struct private_lease lease;
    struct private_run limits;
    struct statement_log statement_log;
    struct row_ids_holder ids;

    uint64_t index, base; /* of the snapshot on which the statement log last ran */
    uint64_t min_index;   /* its next statement should see this entry; 0 for any, or NEWEST_SNAPSHOT */
    uint32_t statements;  /* how many have run */
    uint64_t elapsed_ns;  /* of all of them */
    uint64_t memory;
    uint64_t spilled;        /* the size of its connection's temporary file */
    uint64_t written, freed; /* bytes written to temporary files; bytes of the pages that it has freed */
    _Atomic(const uint8_t *) runs; /* open_transaction_statement() */
    bool is_concurrent, is_deferred;
    bool may_hold, is_long, has_violations; /* as of the end of its last run */
    bool has_written;                       /* even if the write was rolled back */
    bool is_interrupted;                    /* SQLite may have rolled its connection back */
    bool is_behind;                         /* a replay on a newer snapshot gave a different result */
    bool defers_keys;       /* a write had defer_foreign_keys, and end_deferral() has not followed */
    bool was_validated;     /* on the validator; an upgrade does not set it */
    bool can_be_concurrent; /* it became exclusive with all its results, and has run nothing since */
    bool has_rw_set;        /* it began while row ids were watched (row_ids.h) */
    bool sees_higher_ids;   /* its snapshot may contain a commit that has overtaken it (row_ids.h) */
    bool has_lost_its_ids;
    struct cursor conflict;

    /* For a successor. OFFERED holds the predecessor's connection until the next statement adopts it. */
    struct private_lease offered;
    uint64_t offered_base;
    bool has_offer, has_predecessor;
    bool is_inherited;        /* its last connection came from a predecessor */
    uint64_t inherited_bytes; /* the memory that this connection used when it was inherited */
    bool tracks_rw_set;       /* it records its read and write set since it got the write lock */

    struct table_use use;    /* by all its statements, including failed and rolled-back ones */
    bool has_commit_effects; /* as in struct store_names, at its last statement */
    bool base_covers;        /* while the base is unchanged, no result that is validated can change */
    bool use_is_old;         /* a table in USE has changed between USE_INDEX and its snapshot */
    uint64_t use_index;      /* last snapshot that matches what its statements have seen */

    /* Valid during one open_transaction_run(). */
    struct stream_run *run;
    uint64_t time_ms, began_ns, statement_ns;
    bool awaits_predecessor;
};

/* ---- lifetime ---- */

static struct row_ids *ids_of(const struct open_transaction *t)
{
    return t->limits.shared->row_ids;
}

int open_transaction_new(struct private_pool *pool, const struct open_transaction_config *config,
                         struct open_transaction **ret_transaction, struct error *e)
{
    struct open_transaction *t = calloc(1, sizeof *t);

    assert(config->concurrent + config->deferred <= config->writes);
    if (t == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a transaction");
    }
    t->config = *config;
    t->limits = (struct private_run){.config = pool->config,
                                     .shared = pool->shared,
                                     .seed = t->config.seed,
                                     .memory_max = config->memory_max,
                                     .stopped = PRIVATE_NOT_STOPPED,
                                     .has_lock = config->writes && !config->concurrent && !config->deferred};
    t->is_concurrent = config->concurrent;
    t->is_deferred = config->deferred;
    t->statement_log.has_results = config->concurrent || config->deferred;
    t->base_covers = true;
    t->has_rw_set = config->concurrent || (config->writes && row_ids_watches(ids_of(t)));
    private_lease_init(&t->lease, pool);
    private_lease_init(&t->offered, pool);
    table_use_init(&t->use);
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
    if (t->may_hold && t->spilled > 0) { /* deleting a large file takes long, so no lock may be held */
        private_lease_enter(&t->lease);
        private_lease_give_up(&t->lease, false);
        private_lease_leave(&t->lease);
    } else if (t->may_hold) {
        private_lease_close(&t->lease);
    }
    if (t->has_offer) {
        private_lease_close(&t->offered);
    }
    open_transaction_release_ids(t);
    rw_set_close(&t->ids.rw_set);
    statement_log_close(&t->statement_log);
    free(t);
}

void open_transaction_stop(struct open_transaction *t, enum stream_failure failure)
{
    private_run_stop(&t->limits, failure);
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
    return t->statement_log.has_results && t->statement_log.unvalidated == 0 && !t->is_behind &&
           (t->is_deferred || (t->base_covers && t->elapsed_ns <= CHEAP_NS));
}

struct open_transaction_status open_transaction_status(const struct open_transaction *t)
{
    uint64_t memory = t->memory > t->inherited_bytes ? t->memory - t->inherited_bytes : 0;

    return (struct open_transaction_status){.index = t->index,
                                            .may_hold = t->may_hold || t->has_offer,
                                            .has_run = t->statements > 0,
                                            .is_long = t->is_long,
                                            .can_move = can_move(t),
                                            .is_behind = t->is_behind,
                                            .elapsed_ns = t->statement_log.cost.elapsed_ns,
                                            .rows_affected = t->statement_log.cost.rows_affected,
                                            .bytes = t->statement_log.kept_bytes,
                                            .disk_bytes = DISK_COPIES * (memory + t->written + t->freed),
                                            .conflict = t->conflict};
}

/* True if the log entry of the COMMIT can validate results (validated_result.h). */
static bool entry_validates(const struct open_transaction *t)
{
    return command_version_has(t->config.command_version, ABILITY_REFUSALS);
}

void open_transaction_put_commit(struct open_transaction *t, struct cursor response, struct buf *command)
{
    struct command_recorded recorded = {.answer = response, .base = t->base, .checked = true};

    memcpy(recorded.seed, t->config.seed, sizeof recorded.seed);
    statement_log_put_commit(&t->statement_log, recorded, entry_validates(t), command);
    if (t->has_rw_set && !(t->is_concurrent && t->was_validated)) {
        row_ids_note_commit(ids_of(t), &t->ids, t->config.seed);
    }
}

static bool has_lost_ids(struct open_transaction *t)
{
    t->has_lost_its_ids = t->has_lost_its_ids || row_ids_are_lost(ids_of(t), &t->ids);
    return t->has_lost_its_ids;
}

static bool knows_rw_set(const struct open_transaction *t)
{
    return t->has_rw_set || t->tracks_rw_set;
}

/* Makes C add the rows that it uses to the read and write set of T, until stop_tracking(). */
static int start_tracking(struct open_transaction *t, struct private_connection *c, bool with_reads,
                          struct error *e)
{
    return knows_rw_set(t) ? private_connection_track(c, &t->ids.rw_set, with_reads, e) : 0;
}

static void stop_tracking(struct private_connection *c)
{
    (void)private_connection_track(c, NULL, false, NULL);
}

/* ---- snapshots ---- */

static void begin_brief_time(struct open_transaction *t)
{
    t->limits.until_ns = !t->limits.has_lock && !t->is_long ? store_now_ns(t->limits.config) + BRIEF_NS : 0;
}

void open_transaction_need(struct open_transaction *t, uint64_t index)
{
    t->min_index = index > t->min_index ? index : t->min_index;
}

void open_transaction_need_newest(struct open_transaction *t)
{
    t->min_index = NEWEST_SNAPSHOT;
}

void open_transaction_make_exclusive(struct open_transaction *t)
{
    assert(t->is_deferred || (t->is_concurrent && !t->may_hold));
    if (t->is_deferred && t->min_index == 0) {
        t->statement_log.has_results = false; /* it took its snapshot under the write lock */
    } else {
        open_transaction_need_newest(t);
    }
    t->can_be_concurrent = t->is_concurrent && t->statement_log.has_results;
    t->is_concurrent = t->is_deferred = false;
    t->limits.has_lock = true;
}

bool open_transaction_make_concurrent(struct open_transaction *t)
{
    if (!t->can_be_concurrent || t->may_hold) {
        return false;
    }
    t->is_concurrent = t->statement_log.has_results = true;
    t->limits.has_lock = false;
    return true;
}

/* True if something that T has used, and that the base does not cover, may differ on C. The database header
 * changes only under the write lock. If the statement log has all results, the replay detects any difference,
 * so this returns false. */
static bool has_use_changed(const struct open_transaction *t, const struct private_connection *c)
{
    const struct table_use *use = &t->use;
    bool is_compared = t->statement_log.has_results && t->statement_log.unvalidated == 0;

    return c->index != t->use_index && !is_compared &&
           ((use->header && !t->limits.has_lock) ||
            ((use->stores || use->schema) &&
             touched_since(&t->limits.shared->touched, &use->tables, t->use_index)));
}

/* True if C is the first snapshot that T takes under the write lock, and earlier reads of T cannot be
 * validated because it has dropped their results. For a deferred transaction, any log entry since its
 * snapshot may have changed those reads. For a concurrent one, only reads of the database header count here:
 * the base covers the clients' tables, and the COMMIT validates its reads of the stores. */
static bool has_unverified_reads(const struct open_transaction *t, const struct private_connection *c)
{
    return t->min_index > 0 && !t->statement_log.has_results && c->index != t->use_index &&
           (t->config.deferred || t->use.header);
}

/* Replays the statement log on C. If the results are the same, T adopts the new costs and the base of C. */
static int replay_on(struct open_transaction *t, struct private_connection *c, struct private_replay *replay,
                     struct error *e)
{
    bool has_moved = t->statements > 0 && c->base != t->base;

    t->conflict = cursor_of(NULL, 0);
    replay->is_same = false;
    replay->compares = t->statement_log.has_results && (has_moved || !t->base_covers);
    if (has_moved && !replay->compares) {
        return 0;
    }
    TRY(start_tracking(t, c, false, e));
    c->ids.is_below = false;
    int rv = private_run_replay(&t->limits, c, &t->statement_log, replay, e);
    stop_tracking(c);
    TRY(rv);
    /* Higher row ids can also appear without an insert: through a load, or a change of the schema. */
    t->has_lost_its_ids = t->has_lost_its_ids || (c->ids.is_below && !row_ids_are_overtaken(&t->ids));
    if (replay->is_same) {
        uint64_t effect = t->statement_log.cost.effect;

        statement_log_adopt(&t->statement_log);
        t->ids.may_find_newer = t->ids.may_find_newer || t->statement_log.cost.effect != effect;
        t->base = c->base;
    } else if (replay->compares) {
        struct cursor statement = statement_log_statement(&t->statement_log, replay->differs);

        t->conflict = command_statement(&statement).sql;
    }
    return 0;
}

/* Makes C the connection of T. The statement log has just been replayed on C with the same results. */
static void adopt_connection(struct open_transaction *t, struct private_connection *c, bool is_inherited)
{
    private_lease_keep(&t->lease, c);
    t->is_inherited = is_inherited;
    t->inherited_bytes = is_inherited ? private_connection_memory(c) : 0;
    t->is_interrupted = false;
    t->index = c->index;
    t->ids.seen = c->pin->ids_clock;
    t->ids.first_seen = t->statements == 0 ? t->ids.seen : t->ids.first_seen;
    t->sees_higher_ids = row_ids_are_overtaken(&t->ids);
    t->ids.may_find_newer = t->ids.may_find_newer || (t->sees_higher_ids && t->has_violations);
    bool has_old_reads = has_unverified_reads(t, c);
    t->use_is_old = t->use_is_old || has_use_changed(t, c);
    t->use_index = t->use_is_old ? t->use_index : c->index;
    if (t->limits.has_lock && (has_old_reads || (t->statement_log.has_results && has_lost_ids(t)))) {
        open_transaction_stop(t, STREAM_CONFLICT);
    }
    t->min_index = 0;
    t->statement_log.has_results = t->statement_log.has_results && !t->limits.has_lock;
}

/* Moves T to its predecessor's connection, if no checkpoint has taken that, and the replay gives the same
 * results. A different result is not a conflict yet, because the predecessor may still fail. */
static int move_to_offered(struct open_transaction *t, struct error *e)
{
    struct private_replay replay = {.has_savepoints = true};
    struct private_connection *c = private_lease_borrow_from(&t->lease, &t->offered);

    t->has_offer = false;
    if (c == NULL) {
        return 0;
    }
    c->base = t->offered_base;
    begin_brief_time(t);
    int rv = t->has_predecessor ? replay_on(t, c, &replay, e) : 0;
    if (rv == 0 && replay.is_same) {
        adopt_connection(t, c, true);
    } else {
        private_pool_give_back(t->lease.pool, c, rv == 0);
    }
    return rv;
}

/* Moves T to the newest snapshot. If the replay gives different results, T keeps its old snapshot, or fails
 * if it has none. This is also the validation of an upgrade, for which need_snapshot() has released the old
 * snapshot. */
static int move_to_newest(struct open_transaction *t, struct error *e)
{
    struct private_replay replay = {.has_savepoints = true, .read_at = t->was_validated ? 0 : t->index};
    struct private_connection *c;

    TRY(private_lease_borrow(&t->lease, t->config.command_version, &c, e));
    begin_brief_time(t);
    int rv = replay_on(t, c, &replay, e);
    if (rv != 0 || !replay.is_same) {
        private_pool_give_back(t->lease.pool, c, rv == 0);
        t->is_behind = !t->limits.is_late;
        if (rv == 0 && t->is_behind && t->lease.connection == NULL) {
            bool is_reader = !t->has_written && !t->limits.has_lock;
            bool may_conflict = t->config.concurrent || t->config.deferred;

            open_transaction_stop(t, may_conflict && !is_reader ? STREAM_CONFLICT : STREAM_CHANGED);
        }
        return rv;
    }
    adopt_connection(t, c, false);
    return 0;
}

static int restart(struct open_transaction *t, struct error *e)
{
    struct private_replay replay = {.has_savepoints = true};

    assert(t->is_interrupted);
    t->is_interrupted = false;
    TRY(private_connection_restart(t->lease.connection, e));
    TRY(private_run_replay(&t->limits, t->lease.connection, &t->statement_log, &replay, e));
    if (!replay.is_same) {
        open_transaction_stop(t, STREAM_CHANGED);
    }
    return 0;
}

/* True if the run of T must end before its next step. */
static bool must_pause(struct open_transaction *t)
{
    return is_stopped(t) || t->limits.is_late || t->awaits_predecessor;
}

/* Gives T a snapshot that contains all its changes, unless must_pause() is true afterwards. */
static int need_snapshot(struct open_transaction *t, struct error *e)
{
    if (t->has_offer) {
        TRY(move_to_offered(t, e));
    }
    t->min_index = t->min_index > t->index ? t->min_index : 0;
    /* A transaction that has read without the write lock must not write on its old snapshot. Otherwise:
     *     1. It reads a balance of 10, and another transaction commits 20.
     *     2. It gets the write lock, and stores 11.
     *     3. Its COMMIT names an old base and is refused, although its write has succeeded. */
    if (t->min_index > 0 && t->limits.has_lock) {
        private_lease_give_up(&t->lease, true);
    }
    if (t->is_inherited && t->is_interrupted) { /* a restart would lose the changes of the predecessors */
        private_lease_give_up(&t->lease, true);
    }
    if (t->lease.connection == NULL || (t->min_index > 0 && can_move(t))) {
        t->awaits_predecessor = t->has_predecessor; /* no snapshot has the predecessor's writes */
        if (!t->awaits_predecessor) {
            TRY(move_to_newest(t, e));
        }
    }
    if (t->limits.is_late || t->awaits_predecessor) {
        return 0;
    }
    return t->lease.connection != NULL && t->is_interrupted ? restart(t, e) : 0;
}

/* ---- statements ---- */

static uint64_t instructions_left(const struct open_transaction *t)
{
    uint64_t max = atomic_load(&t->limits.shared->instructions_max);

    return max > t->statement_log.cost.instructions ? max - t->statement_log.cost.instructions : 0;
}

static struct statement_log_item new_item(struct open_transaction *t, const struct step *step,
                                          enum statement_log_kind kind)
{
    size_t result_max = stream_run_room(t->run);

    t->can_be_concurrent = false;
    result_max = result_max > RESULT_LEAST ? result_max : RESULT_LEAST;
    return (struct statement_log_item){
        .kind = kind,
        .result_max = result_max < UINT32_MAX ? (uint32_t)result_max : UINT32_MAX,
        .record = {.number = t->statements++,
                   .time_ms = t->time_ms + (store_now_ns(t->limits.config) - t->began_ns) / MS,
                   .stream = stream_run_settings(t->run, step)},
    };
}

/* The limit of the changed pages and kept statements of a concurrent transaction. */
static uint64_t concurrent_bytes(const struct open_transaction *t)
{
    return t->lease.pool->config->concurrent_bytes;
}

/* Returns the bytes that each open transaction may use: MOST, or less if many are open. */
static uint64_t share_of(const struct open_transaction *t, uint64_t most)
{
    uint64_t share = FULL_SHARES * most / (atomic_load(&t->lease.pool->leases) + 1);

    return share < most ? share : most;
}

static int log_statement(struct open_transaction *t, const struct statement_log_item *item,
                         struct cursor statement, struct error *e)
{
    size_t bytes = t->statement_log.kept_bytes + cursor_left(&statement) + COMMAND_RECORD_BYTES;

    if (item->kept && bytes > t->config.bytes_max) {
        open_transaction_stop(t, STREAM_TOO_LARGE);
        return 0;
    }
    if (statement_log_memory(&t->statement_log) > t->config.memory_max) {
        open_transaction_stop(t, STREAM_TOO_MUCH_MEMORY);
        return 0;
    }
    int rv = statement_log_add(&t->statement_log, item, statement, e);
    if (statement_log_memory(&t->statement_log) > share_of(t, RESULTS_FACTOR * concurrent_bytes(t))) {
        t->statement_log.has_results = false; /* it can now continue only while the base does not change */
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
    int rv = table_use_ask(t->lease.connection->db, step->statement.sql, &read, e);
    if (rv != 0 || read.schema) { /* entries do not report each change of sqlite_schema */
        return sql_error_is_node_failure((enum error_code)rv) ? rv : 0;
    }
    item->is_unvalidated = t->is_concurrent && use->stores && !read.clients;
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
    int rv = table_use_ask(t->lease.connection->db, step->statement.sql, &read, e);
    *ret_reads = rv != 0 || read.stores || (read.tables.any && !read.schema);
    return sql_error_is_node_failure((enum error_code)rv) ? rv : 0;
}

/* Records in ITEM, which may use the stores, the result that the COMMIT must validate. */
static int note_shown_stores(struct open_transaction *t, struct statement_log_item *item,
                             const struct step *step, const struct outcome *outcome, struct error *e)
{
    if (item->kind == LOGGED_WRITE) {
        item->shows_stores = item->kept && cursor_left(&outcome->items) > 0;
    } else if (t->config.writes && (step->options & STEP_DESCRIBES) == 0) {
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
    return t->statement_log.kept >= BULK_STATEMENTS && !t->statement_log.has_results &&
           result->status.counters.total_changes == item->record.stream.counters.total_changes &&
           sql_text_is(sql_text_in(step->statement.sql), VERB_UPDATE | VERB_DELETE);
}

/* Stores in ITEM what a replay and the COMMIT need: its cost if it is kept, and the hash of its result. */
static int describe_item(struct open_transaction *t, struct statement_log_item *item, const struct step *step,
                         const struct table_use *use, const struct stream_result *result, struct error *e)
{
    struct private_connection *c = t->lease.connection;

    if (item->kept) {
        TRY(private_run_cost(c, item, result, &item->cost, e));
    }
    if (!t->statement_log.has_results) {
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
    struct private_connection *c = t->lease.connection;
    int64_t first_id = item->kind == LOGGED_WRITE ? c->ids.reserved : 0;
    struct buf with_ids = {.max = SIZE_MAX};

    item->kept = item->kind == LOGGED_WRITE && result->outcome.end == OUTCOME_DONE &&
                 !is_needless(t, item, step, result);
    item->record.stream.flags |= item->kept && use->stores ? STREAM_USES_STORES : 0;
    TRY(use->stores ? note_shown_stores(t, item, step, &result->outcome, e) : 0);
    if (!item->kept && !item->shows_stores && !t->statement_log.has_results) {
        return 0;
    }
    TRY(describe_item(t, item, step, use, result, e));
    t->base_covers = t->base_covers && (item->is_unvalidated || !(use->stores || use->schema || use->header));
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

static int64_t reserve_ids(void *ctx, const char *table, int64_t highest, uint32_t count)
{
    struct open_transaction *t = ctx;

    return row_ids_reserve(ids_of(t), &t->ids, table, highest, count);
}

/* Runs a write, and counts the pages that it frees. They do not change here, but the COMMIT overwrites them,
 * which needs disk space. */
static int run_counting_freed(struct open_transaction *t, const struct statement_log_item *item,
                              const struct step *step, struct stream_result *ret_result, struct error *e)
{
    struct private_connection *c = t->lease.connection;
    uint64_t before = 0, after = 0;

    TRY(private_connection_unused_bytes(c, &before, e));
    TRY(private_run_once(&t->limits, c, item, step->bytes, instructions_left(t), ret_result, e));
    if (!is_stopped(t) && !t->limits.is_late) {
        TRY(private_connection_unused_bytes(c, &after, e));
    }
    t->freed += after > before ? after - before : 0;
    return 0;
}

static int run_write(struct open_transaction *t, struct statement_log_item *item, const struct step *step,
                     struct stream_result *ret_result, struct error *e)
{
    struct private_connection *c = t->lease.connection;

    assert(t->config.writes);
    item->kind = LOGGED_WRITE;
    c->ids.reserve = t->config.concurrent ? reserve_ids : NULL;
    c->ids.ctx = t;
    c->ids.reserved = 0;
    if (sql_text_is(sql_text_in(step->statement.sql), VERBS_SCHEMA)) {
        atomic_store(&t->limits.migrates, true);
    }
    int rv = run_counting_freed(t, item, step, ret_result, e);
    c->ids.reserve = NULL;
    if (rv == 0 && budget_exceeded(&c->budget)) {
        open_transaction_stop(t, STREAM_TOO_MANY_INSTRUCTIONS);
    }
    t->defers_keys = t->defers_keys || (item->record.stream.flags & STREAM_DEFER_FOREIGN_KEYS) != 0;
    t->has_written = true;
    t->ids.may_find_newer = t->ids.may_find_newer || t->sees_higher_ids;
    t->memory = private_connection_memory(c);
    t->has_violations = private_connection_has_violations(c);
    return rv;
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
    if (t->memory > share && t->lease.connection != NULL) {
        private_connection_shrink(t->lease.connection);
        t->memory = private_connection_memory(t->lease.connection);
    }
    return !t->statement_log.has_results || t->statement_log.kept >= BULK_STATEMENTS ||
           t->memory + t->statement_log.kept_bytes + cursor_left(&next->bytes) > share;
}

static bool write_needs_lock(struct open_transaction *t, const struct step *step)
{
    struct cursor rows;

    if (t->is_deferred) {
        return true;
    }
    return t->is_concurrent &&
           (t->limits.needs_write_lock || !step_counts_changes(STEP_WRITE, step->statement.sql) ||
            command_has_rows(&step->statement, COMMAND_MANY_PARAMETER, &rows) || is_large(t, step));
}

/* True if STEP, which uses the tables in USE, needs only the rows of the clients' tables. An inherited
 * connection lacks what else the predecessors' log entries write: the audit, change feeds, and the responses
 * that are stored for retries. */
static bool needs_only_rows(const struct step *step, const struct table_use *use)
{
    return !use->stores && !use->schema && !use->header &&
           (step->kind == STEP_READ || step_counts_changes(step->kind, step->statement.sql));
}

/* Makes T leave its inherited connection before its next step, which uses the tables in USE. A transaction
 * without the write lock may be unable to move. It then keeps the inherited connection, and fails if its
 * predecessors may have written the tables of the stores that the step uses. Returns false if the step can
 * run on the inherited connection. */
static bool leave_inherited(struct open_transaction *t, const struct table_use *use)
{
    if (t->limits.has_lock) {
        stop_tracking(t->lease.connection);
        private_lease_give_up(&t->lease, true);
    } else if (can_move(t)) {
        open_transaction_need_newest(t);
    } else if (use->stores && t->has_predecessor) {
        t->awaits_predecessor = true;
    } else if (use->stores && touched_since(&t->limits.shared->touched, &use->tables, t->index)) {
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

static int run_statement(struct open_transaction *t, const struct step *step,
                         enum open_transaction_end *ret_end, struct error *e)
{
    struct private_connection *c = t->lease.connection;
    bool may_write =
        t->config.writes && stream_run_may_write(t->run) && (step->options & STEP_DESCRIBES) == 0;
    bool writes = may_write && step->kind == STEP_WRITE;
    struct stream_result result = {.outcome.end = OUTCOME_SKIPPED};
    struct table_use use;

    TRY(private_connection_find_use(c, step->statement.sql, may_write && step->kind != STEP_READ, &use, e));
    t->has_commit_effects = c->names.has_commit_effects;
    if (t->use_is_old && (use.stores || use.schema || use.header)) {
        open_transaction_stop(t, STREAM_CHANGED);
        return 0;
    }
    if (t->is_inherited && !needs_only_rows(step, &use) && leave_inherited(t, &use)) {
        return 0; /* the step runs again */
    }
    struct statement_log_item item = new_item(t, step, LOGGED_READ);
    table_use_add(&t->use, &use);
    if (t->limits.has_lock && step->kind != STEP_WRITE && check_statement_is(step->statement.sql)) {
        atomic_store(&t->limits.migrates, true); /* Django ends each migration with such a check */
    }
    if (!writes) {
        TRY(private_run_once(&t->limits, c, &item, step->bytes, 0, &result, e));
    }
    writes = writes || (may_write && step->kind == STEP_OTHER && needs_to_write(&result.outcome));
    if (writes && write_needs_lock(t, step)) {
        *ret_end = OPEN_NEEDS_WRITE_LOCK;
        return 0;
    }
    if (writes) {
        TRY(run_write(t, &item, step, &result, e));
    }
    if (t->limits.is_late) {
        t->is_interrupted = writes || transaction_lost(&c->transaction);
        return 0;
    }
    bool lost = transaction_lost(&c->transaction);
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
    t->is_interrupted = t->limits.is_late;
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): only the item of a read gets tables */
    return is_stopped(t) || t->limits.is_late ? 0 : record_item(t, &item, step, &use, &result, e);
}

/* SQLite forgets the deferred violations when defer_foreign_keys is turned off. But a stream's settings reach
 * SQLite only with its next write, and the transaction may have none. So the PRAGMA is added to the statement
 * log as a write. */
static int end_deferral(struct open_transaction *t, struct error *e)
{
    static const char sql[] = "PRAGMA defer_foreign_keys = OFF";
    struct buf bytes = {.max = SIZE_MAX};

    if (!t->has_violations || t->statement_log.kept == 0) {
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

    if (commit_call_check(step->statement.sql, t->lease.connection->command_version, &why)) {
        stream_run_fail(t->run, SQLITE_ERROR, "%s", why.text);
        return 0;
    }
    if (!t->config.writes ||
        !(stream_run_may_write(t->run) || stream_run_may_call(t->run, t->run->left, 1))) {
        stream_run_fail(t->run, SQLITE_READONLY, SQL_WRITE_REFUSED);
        return 0;
    }
    struct statement_log_item item = new_item(t, step, LOGGED_CALL);
    item.kept = t->has_written = true;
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

/* True if T has a connection with the same savepoints as its statement log. */
static bool has_savepoints_in_sync(const struct open_transaction *t)
{
    return t->lease.connection != NULL && !t->is_interrupted;
}

static int add_savepoint(struct open_transaction *t, const struct step *step, struct error *e)
{
    if (t->statement_log.savepoints == SAVEPOINTS_MAX) {
        stream_run_fail(t->run, SQLITE_TOOBIG,
                        "a transaction has at most %d savepoints at once: RELEASE some", SAVEPOINTS_MAX);
        return 0;
    }
    TRY(statement_log_save(&t->statement_log, step_savepoint_of(step->statement.sql).hash, e));
    if (has_savepoints_in_sync(t)) {
        TRY(transaction_save(&t->lease.connection->transaction, e));
    }
    stream_run_succeed(t->run);
    return 0;
}

/* Releases the innermost savepoints, until LEFT remain. */
static int release_savepoints(struct open_transaction *t, size_t left, struct error *e)
{
    assert(left <= t->statement_log.savepoints);
    while (t->statement_log.savepoints > left) {
        statement_log_release(&t->statement_log);
        if (has_savepoints_in_sync(t)) {
            TRY(transaction_release(&t->lease.connection->transaction, e));
        }
    }
    return 0;
}

/* Rolls back to the savepoint at DEPTH, which stays open. */
static int roll_back_to(struct open_transaction *t, size_t depth, struct error *e)
{
    TRY(release_savepoints(t, depth, e));
    statement_log_undo(&t->statement_log);
    rw_set_undo(&t->ids.rw_set);
    t->has_violations = true; /* unknown, so assume that there are some */
    if (!has_savepoints_in_sync(t)) {
        return 0;
    }
    TRY(transaction_undo(&t->lease.connection->transaction, e));
    return transaction_save(&t->lease.connection->transaction, e);
}

/* True if the validator can validate the COMMIT. The validator is up to date only for the clients' tables,
 * and all other COMMITs wait during a validation. */
static bool fits_validator(const struct open_transaction *t)
{
    return t->statement_log.has_results && t->base_covers && t->elapsed_ns <= CHEAP_NS &&
           t->memory <= concurrent_bytes(t) && t->statement_log.kept_bytes <= t->config.entry_bytes;
}

/* A slow transaction is first replayed without the write lock, so that it delays nobody if it has a
 * conflict. */
static int request_write_lock(struct open_transaction *t, enum open_transaction_end *ret_end, struct error *e)
{
    assert(t->is_concurrent);
    if (t->elapsed_ns > CHEAP_NS && !t->is_long) {
        t->limits.is_late = true;
        return 0;
    }
    private_lease_give_up(&t->lease, true);
    *ret_end = OPEN_NEEDS_WRITE_LOCK;
    return t->elapsed_ns > CHEAP_NS ? move_to_newest(t, e) : 0;
}

/* True if T has written tables, and the account of RUN has lost that permission. The entry of the COMMIT
 * checks the other permissions. */
static bool has_lost_permission(const struct open_transaction *t, const struct stream_run *run)
{
    bool may_write = run->rights == NULL || rights_have(run->rights, RIGHT_EXECUTE);

    for (uint32_t i = 0; !may_write && i < t->statement_log.count; i++) {
        if (t->statement_log.item[i].kept && t->statement_log.item[i].kind == LOGGED_WRITE) {
            return true;
        }
    }
    return false;
}

/* True if T has store reads that the entry of its COMMIT cannot validate: a member runs an older release. */
static bool validates_before_log(const struct open_transaction *t)
{
    return t->statement_log.store_reads > 0 && !entry_validates(t);
}

/* Validates the store reads on the newest snapshot. That misses the writes that are not applied yet. */
static int validate_store_reads(struct open_transaction *t, struct error *e)
{
    struct private_replay replay = {.compares = t->statement_log.has_results, .compares_store_reads = true};
    struct private_connection *c;

    TRY(private_lease_borrow(&t->lease, t->config.command_version, &c, e));
    int rv = private_run_replay(&t->limits, c, &t->statement_log, &replay, e);
    private_pool_give_back(t->lease.pool, c, rv == 0);
    if (rv == 0 && !replay.is_same && !t->limits.is_late) {
        open_transaction_stop(t, STREAM_CONFLICT);
    }
    return rv;
}

/* If a deferred foreign key is violated, the COMMIT fails, and the transaction stays open, as in SQLite. */
static int commit(struct open_transaction *t, enum open_transaction_end *ret_end, struct error *e)
{
    if (t->statement_log.kept == 0) {
        stream_run_end_transaction(t->run);
        stream_run_succeed(t->run);
        *ret_end = OPEN_IS_DONE;
        return 0;
    }
    if (has_lost_permission(t, t->run)) {
        stream_run_end_transaction(t->run);
        stream_run_fail(t->run, SQLITE_AUTH,
                        "permission denied: the account no longer has the permission execute, so the "
                        "transaction was rolled back");
        return 0;
    }
    if (t->is_concurrent && !fits_validator(t)) {
        return request_write_lock(t, ret_end, e);
    }
    TRY(need_snapshot(t, e));
    TRY(!must_pause(t) && validates_before_log(t) ? validate_store_reads(t, e) : 0);
    if (must_pause(t)) {
        return 0;
    }
    if (!t->is_concurrent && has_lost_ids(t)) {
        open_transaction_stop(t, STREAM_CONFLICT);
    } else if (private_connection_has_violations(t->lease.connection)) {
        stream_run_fail(t->run, SQLITE_CONSTRAINT_FOREIGNKEY, FOREIGN_KEYS_FAILED);
    } else {
        *ret_end = OPEN_COMMITS;
    }
    return 0;
}

static int end_savepoint(struct open_transaction *t, const struct step *step,
                         enum open_transaction_end *ret_end, struct error *e)
{
    size_t depth =
        statement_log_find_savepoint(&t->statement_log, step_savepoint_of(step->statement.sql).hash);

    if (depth == 0) {
        stream_run_lack_savepoint(t->run, step);
        return 0;
    }
    if (step->kind == STEP_RELEASE && depth == 1 && t->config.by_savepoint) {
        stream_run_note_commit(t->run);
        return commit(t, ret_end, e);
    }
    TRY(step->kind == STEP_RELEASE ? release_savepoints(t, depth - 1, e) : roll_back_to(t, depth, e));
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
    if (t->is_deferred && t->statements == 0 && step->kind == STEP_OTHER &&
        check_statement_is(step->statement.sql)) {
        return true;
    }
    return t->is_deferred && step_may_write(step) &&
           (step->kind == STEP_CALL || (step->kind == STEP_WRITE && stream_run_may_write(run)));
}

/* Completes the step, unless the transaction is stopped, its time on this thread is over, or *RET_END names
 * what the step needs. Errors: failures of this node. */
static int run_step(struct open_transaction *t, const struct step *step, enum open_transaction_end *ret_end,
                    struct error *e)
{
    if (t->defers_keys && (t->run->stream.settings.flags & STREAM_DEFER_FOREIGN_KEYS) == 0 &&
        step->kind != STEP_ROLLBACK) {
        TRY(end_deferral(t, e));
        if (must_pause(t)) {
            return 0;
        }
        t->defers_keys = false;
    }
    switch (step->kind) {
    case STEP_COMMIT: return commit(t, ret_end, e);
    case STEP_ROLLBACK:
        stream_run_end_transaction(t->run);
        stream_run_succeed(t->run);
        return 0;
    case STEP_SAVEPOINT: return add_savepoint(t, step, e);
    case STEP_RELEASE:
    case STEP_ROLLBACK_TO: return end_savepoint(t, step, ret_end, e);
    default: break;
    }
    if (is_first_write(t, t->run, step)) {
        *ret_end = OPEN_NEEDS_WRITE_LOCK;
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
    TRY(start_tracking(t, t->lease.connection, true, e));
    int rv = run_statement(t, step, ret_end, e);
    if (t->lease.connection != NULL) {
        stop_tracking(t->lease.connection);
    }
    if (t->limits.is_late && rv == 0) { /* it has not failed, and runs again */
        t->ids.rw_set.is_unknown = was_unknown;
    }
    return rv;
}

/* A migration can spend minutes in one instruction of SQLite. */
static bool must_stop_reading(void *transaction)
{
    struct open_transaction *t = transaction;

    return open_transaction_migrates(t) && t->lease.connection != NULL && is_stopped(t);
}

/* The holder of the write lock makes the next write, and so has the memory of that. */
static int run_step_in_budget(struct open_transaction *t, const struct step *step,
                              enum open_transaction_end *ret_end, struct error *e)
{
    struct memory_claim claim;

    memory_claim_begin(&claim, t->limits.has_lock ? MEMORY_WRITE : MEMORY_SMALL);
    int rv = run_step(t, step, ret_end, e);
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
    enum open_transaction_end end = OPEN_CONTINUES;
    struct stream_run *run = t->run;
    struct step step;
    struct error e;

    while (end == OPEN_CONTINUES && run->stream.phase == STREAM_OPEN && !is_stopped(t) &&
           stream_run_next(run, &step)) {
        uint64_t written, spilled = t->spilled;

        atomic_store(&t->runs, step_is_statement(step.kind) ? step.bytes.p : NULL);
        write_quota_begin(disk_bytes, is_stopped, t);
        read_stop_begin(must_stop_reading, t);
        int rv = run_step_in_budget(t, &step, &end, &e);
        read_stop_end();
        if (write_quota_end(&written)) {
            open_transaction_stop(t, STREAM_NO_ROOM);
        }
        atomic_store(&t->runs, NULL);
        t->written += written;
        t->spilled = t->lease.connection != NULL ? private_connection_spilled_bytes(t->lease.connection) : 0;
        uint64_t kept = t->spilled > spilled ? t->spilled - spilled : 0; /* the other files are deleted */
        disk_bytes -= kept < disk_bytes ? kept : disk_bytes;
        if (rv != 0) {
            private_lease_give_up(&t->lease, false);
        }
        if (rv != 0 && !is_stopped(t)) {
            stream_fail(&run->stream, STREAM_LOST);
            stream_run_refuse(run, &e);
        }
        if (end == OPEN_CONTINUES && cursor_left(&run->left) > 0) {
            private_run_is_over(&t->limits); /* a short statement never checks the clock itself */
        }
        end = t->awaits_predecessor ? OPEN_NEEDS_PREDECESSOR : end;
        end = t->limits.is_late ? OPEN_IS_LONG : end;
    }
    if (is_stopped(t) && run->stream.phase == STREAM_OPEN) {
        stream_fail(&run->stream, (enum stream_failure)atomic_load(&t->limits.stopped));
    }
    return end != OPEN_IS_DONE && run->stream.phase != STREAM_OPEN ? OPEN_ENDED : end;
}

/* Decides whether T gives its snapshot up to a checkpoint. It does if it can cheaply replay its statements. A
 * transaction that has only read, and lacks the write lock, keeps its snapshot: a newer one could fail it. */
static enum lease_policy policy_of(const struct open_transaction *t)
{
    bool can_replay = t->limits.has_lock || (t->has_written && t->statement_log.has_results);
    uint64_t elapsed_ns = t->is_concurrent ? t->elapsed_ns : t->statement_log.cost.elapsed_ns;

    if (can_replay && !t->use.stores && elapsed_ns <= CHEAP_NS) {
        return LEASE_YIELDS;
    }
    if (open_transaction_migrates(t)) {
        return LEASE_INSISTS; /* a replay would run its long statements once more */
    }
    return t->is_concurrent || t->is_deferred ? LEASE_KEEPS_BRIEFLY : LEASE_KEEPS;
}

/* The policy of a deferred transaction at its first write. If it holds the write lock already, it continues
 * on its snapshot. Otherwise it yields while it waits for the lock, unless it has used the stores. */
static enum lease_policy policy_before_lock(const struct open_transaction *t)
{
    return t->use.stores ? LEASE_KEEPS_BRIEFLY : LEASE_YIELDS;
}

enum open_transaction_end open_transaction_run(struct open_transaction *t, struct stream_run *run,
                                               uint64_t time_ms, uint64_t disk_bytes)
{
    t->run = run;
    t->time_ms = time_ms;
    t->began_ns = store_now_ns(t->limits.config);
    t->limits.rights = run->rights;
    private_lease_enter(&t->lease);
    begin_brief_time(t);
    enum open_transaction_end end = run_steps(t, disk_bytes);
    t->is_long = t->is_long || t->limits.is_late;
    t->limits.is_late = t->awaits_predecessor = false;
    bool will_write = t->is_deferred && end == OPEN_NEEDS_WRITE_LOCK;
    bool continues = end == OPEN_CONTINUES || end == OPEN_IS_LONG || end == OPEN_NEEDS_PREDECESSOR;
    if (!continues && !will_write && !(end == OPEN_COMMITS && open_transaction_can_pass_on(t))) {
        private_lease_give_up(&t->lease, true);
    }
    struct private_connection *c = t->lease.connection;
    if (c != NULL && (t->is_concurrent || t->is_deferred) &&
        private_connection_memory(c) > share_of(t, concurrent_bytes(t))) {
        private_connection_shrink(c);
    }
    t->may_hold = c != NULL;
    atomic_store(&t->lease.policy, (int)(will_write ? policy_before_lock(t) : policy_of(t)));
    private_lease_leave(&t->lease);
    private_run_close(&t->limits);
    return end;
}

/* True if the COMMIT step can run on the event loop. The snapshot then stays until the transaction is freed
 * or validated, so the transaction must be small. */
static bool commits_at_once(struct open_transaction *t)
{
    return !t->has_violations && t->memory <= concurrent_bytes(t) && t->spilled == 0 &&
           !validates_before_log(t) &&
           (t->is_concurrent ? fits_validator(t) : !t->statement_log.has_results && !has_lost_ids(t));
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
        atomic_store(&t->lease.policy, policy_before_lock(t));
        *ret_end = OPEN_NEEDS_WRITE_LOCK;
        return true;
    }
    bool commits = step.kind == STEP_COMMIT && t->statement_log.kept > 0;
    if (commits ? !commits_at_once(t) || has_lost_permission(t, run)
                : step.kind != STEP_COMMIT && step.kind != STEP_ROLLBACK) {
        return false;
    }
    atomic_store(&t->lease.policy, LEASE_YIELDS);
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
    t->tracks_rw_set = t->tracks_rw_set || !t->has_written;
}

/* A call of a store's procedure runs only in the entry, and may write the clients' tables by a trigger. */
bool open_transaction_has_calls(const struct open_transaction *t)
{
    for (uint32_t i = 0; i < t->statement_log.count; i++) {
        if (t->statement_log.item[i].kept && t->statement_log.item[i].kind == LOGGED_CALL) {
            return true;
        }
    }
    return false;
}

bool open_transaction_can_pass_on(const struct open_transaction *t)
{
    bool is_small = t->statement_log.cost.elapsed_ns <= CHEAP_NS && t->spilled == 0 &&
                    t->memory <= concurrent_bytes(t) && t->memory <= t->config.memory_max / INHERITED_SHARE;

    return !t->config.concurrent && is_small && t->base_covers && !t->is_interrupted &&
           t->statement_log.savepoints == 0 && !t->defers_keys && !open_transaction_migrates(t) &&
           !open_transaction_has_calls(t) && !t->has_commit_effects;
}

/* True if T can become a successor: a cheap replay would show whether the inherited connection gives it the
 * same results. */
static bool can_be_successor(const struct open_transaction *t)
{
    bool uses_only_rows = !t->use.stores && !t->use.schema && !t->use.header;

    return !t->config.concurrent && !t->has_offer && !t->has_written && uses_only_rows &&
           (t->statements == 0 || (can_move(t) && t->elapsed_ns <= CHEAP_NS));
}

bool open_transaction_pass_on(struct open_transaction *t, struct open_transaction *successor)
{
    if (!open_transaction_can_pass_on(t) || !can_be_successor(successor) ||
        successor->config.command_version != t->config.command_version ||
        !private_lease_pass_on(&t->lease, &successor->offered)) {
        return false;
    }
    t->may_hold = false;
    successor->offered_base = command_next_base(t->config.seed, t->base);
    successor->has_offer = successor->has_predecessor = true;
    return true;
}

void open_transaction_forget_predecessors(struct open_transaction *t)
{
    t->has_predecessor = false;
}

bool open_transaction_depends_on(const struct open_transaction *t, const struct open_transaction *earlier)
{
    return !knows_rw_set(t) || !knows_rw_set(earlier) ||
           rw_set_depends(&earlier->ids.rw_set, &t->ids.rw_set, 0);
}

/* ---- validation of a concurrent COMMIT ---- */

enum open_transaction_order open_transaction_order(struct open_transaction *t, struct open_transaction *other,
                                                   enum open_transaction_state state)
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
    return t->ids.reservations > 1 && (t->has_lost_its_ids || rw_set_scans_own_table(&t->ids.rw_set));
}

bool open_transaction_is_current(struct open_transaction *t, uint64_t index)
{
    return t->index == index && !t->was_validated && !has_lost_ids(t);
}

static void on_written(void *ctx, const struct access *write)
{
    struct open_transaction *t = ctx;

    row_ids_note(ids_of(t), write, &t->ids);
}

enum validation_result open_transaction_validate(struct open_transaction *t, const struct rights *rights,
                                                 struct private_connection *validator)
{
    struct private_replay replay = {.has_savepoints = false};
    struct error ignored;

    assert(t->is_concurrent && t->statement_log.has_results);
    if (t->may_hold) {
        private_lease_close(&t->lease);
        t->may_hold = false;
    }
    t->was_validated = true;
    t->limits.rights = rights;
    t->limits.until_ns = store_now_ns(t->limits.config) + 2 * (uint64_t)BRIEF_NS;
    validator->tracker.noted = on_written;
    validator->tracker.ctx = t;
    int rv = replay_on(t, validator, &replay, &ignored);
    validator->tracker.noted = NULL;
    private_run_close(&t->limits);
    if (rv != 0 || is_stopped(t)) {
        return VALIDATION_FAILED;
    }
    if (t->limits.is_late) {
        t->limits.is_late = false;
        return VALIDATION_TOO_SLOW;
    }
    if (!replay.is_same || has_lost_ids(t) || private_connection_has_violations(validator)) {
        return VALIDATION_CONFLICT;
    }
    row_ids_note_commit(ids_of(t), &t->ids, t->config.seed);
    validator->base = command_next_base(t->config.seed, t->base);
    return VALIDATION_PASSED;
}

/* ---- invariants ---- */

static const char *check_kind(const struct open_transaction *t)
{
    if (!t->config.writes && (t->has_rw_set || t->has_written)) {
        return "open_transaction: a read-only transaction has no read and write set, and has not written";
    }
    if (t->config.concurrent) {
        return t->has_rw_set
                   ? NULL
                   : "open_transaction: a transaction that began as concurrent has a read and write set";
    }
    if (t->is_concurrent || t->was_validated) {
        return "open_transaction: only a transaction that began as concurrent uses the validator";
    }
    if (t->config.deferred) {
        return t->has_written && (t->is_deferred || t->min_index > 0)
                   ? "open_transaction: a deferred transaction writes only on a snapshot taken under the "
                     "write lock"
                   : NULL;
    }
    return (t->is_long && t->config.writes) || t->is_behind || t->statement_log.has_results
               ? "open_transaction: an exclusive transaction is never long; like a read-only one, it is "
                 "never behind, and has no results"
               : NULL;
}

static const char *check_use(const struct open_transaction *t)
{
    if ((t->use_is_old || !t->base_covers) && !(t->use.stores || t->use.schema || t->use.header)) {
        return "open_transaction: the base covers all but the stores, the schema and the header";
    }
    return !t->use_is_old && t->use_index != t->index
               ? "open_transaction: use_index follows the snapshot until the use is old"
               : NULL;
}

const char *open_transaction_check_state(const struct open_transaction *t, bool is_concurrent)
{
    const char *broken = check_kind(t);

    if (broken != NULL) {
        return broken;
    }
    if (t->is_concurrent != is_concurrent) {
        return "open_transaction: a transaction is concurrent until it gets the write lock";
    }
    if (t->limits.is_late || (t->is_interrupted && !t->is_long)) {
        return "open_transaction: a run that is late leaves a long transaction";
    }
    if (t->statement_log.kept > 0 && !t->has_written) {
        return "open_transaction: only a transaction that has written keeps statements";
    }
    if (t->may_hold &&
        (t->is_concurrent ? t->was_validated : t->limits.has_lock && t->statement_log.has_results)) {
        return "open_transaction: validation and the write lock each release the old snapshot";
    }
    return check_use(t);
}
