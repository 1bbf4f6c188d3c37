#include "storage/execute/sql.h"

#include <assert.h>
#include <stdlib.h>

#include "storage/command/list_stop.h"
#include "storage/command/stream.h"
#include "storage/command/vacuum_statement.h"
#include "storage/execute/run_children.h"
#include "storage/execute/run_pragma.h"
#include "storage/execute/run_rights.h"
#include "storage/execute/run_statement.h"
#include "storage/execute/run_string.h"
#include "storage/execute/statistics.h"
#include "storage/execute/stream_run.h"
#include "storage/execute/validated_result.h"
#include "storage/sqlite/foreign_keys.h"
#include "storage/sqlite/statement.h"
#include "storage/statement/sql_text.h"

#define COMMIT_DIFFERS                                                                                       \
    "the transaction was rolled back because its writes would now store other rows than it has seen; "       \
    "tables of the stores that they use may have changed: run it again"

/* ---- streams ---- */

static struct command_counters counters_of(const struct sql *s)
{
    return s->determinism != NULL ? determinism_counters(s->determinism) : s->counters;
}

/* Applies the settings and counters of STREAM to the connection. Errors: failures of this node. */
static int use_stream(struct run *run, const struct command_stream *stream, struct error *e)
{
    struct sql *s = run->s;

    if (s->determinism == NULL) {
        s->counters = stream->counters;
        sqlite3_set_last_insert_rowid(s->db, stream->counters.last_rowid);
        return 0;
    }
    if (run->t != NULL) {
        TRY(stream_settings_use(&s->settings, stream->flags, e));
    }
    int rc = determinism_set_counters(s->determinism, &stream->counters);
    return rc == SQLITE_OK ? 0 : sql_error(s->db, rc, "setting the counters", e);
}

/* Restores the time, random values and settings that a statement had in its open transaction. The calls of a
 * COMMIT follow its other statements. No client has seen them run, so they use the time of the entry, and do
 * not count towards the expected effect. */
static int use_record(struct run *run, const struct command_recorded *recorded, struct command_record record,
                      struct cursor sql, struct error *e)
{
    if (!run->has_called && sql_text_is(sql_text_frozen(sql.p, sql.end), VERB_CALL)) {
        run->has_called = true;
        run->before_calls = digest_mark_clients(run->s->digest);
    }
    determinism_begin(run->s->determinism, run->has_called ? run->s->time_ms : record.time_ms, recorded->seed,
                      record.number);
    digest_begin_effect(run->s->digest);
    return use_stream(run, &record.stream, e);
}

/* Only the tables of the stores can have changed by the time of the COMMIT. For a statement that uses none of
 * them, the effect omits whatever could differ between versions of SQLite. */
int sql_effect(struct sql *s, unsigned flags, const struct result_status *status, uint64_t *ret_effect,
               struct error *e)
{
    bool whole = (flags & STREAM_USES_STORES) != 0;
    uint64_t effect = 0;

    TRY(digest_effect(s->digest, whole, &effect, e));
    *ret_effect = effect + (whole ? status->rows_affected : 0);
    return 0;
}

/* Ends the statement as it ended in its open transaction, and adds its effect to *SUM. Otherwise FTS5 would
 * write during a later statement, and change that statement's counters. Errors: as digest_settle(). */
static int end_record(struct run *run, struct command_record record, uint64_t *sum, struct error *e)
{
    uint64_t effect = 0;

    TRY(digest_settle(run->s->digest, e));
    TRY(sql_effect(run->s, record.stream.flags, &run->status, &effect, e));
    /* The open transaction has computed no effect for a read, and a whole one includes sqlite_sequence. */
    bool is_read = (record.stream.flags & RECORD_VALIDATES_RESULT) != 0 && !run->writes;
    *sum += run->has_called || is_read ? 0 : effect;
    return 0;
}

/* Hashes the result of the statement of RECORD, which begins at byte AT. */
static uint64_t hash_result(const struct run *run, const struct command_recorded *recorded,
                            struct command_record record, size_t at)
{
    const struct buf *bytes = run->result;
    struct cursor body =
        bytes->failed == Q_OK ? cursor_of(bytes->data + at, bytes->len - at) : cursor_of("", 0);
    struct stream_result result;

    return stream_result_next(&body, &result)
               ? validated_result_hash(recorded->seed, record.number, &result.outcome)
               : 0;
}

/* Fails a COMMIT whose effect differs. If it VALIDATES results, only the leader decides that, because a read
 * can show what differs between nodes. */
static int refuse_effect(struct run *run, bool validates, struct error *e)
{
    if (!validates) {
        return run_fail(run_with_code(run, SQLITE_ABORT), e, COMMIT_DIFFERS);
    }
    return sql_checks(run->s) ? run_fail(run_with_code(run, SQLITE_BUSY_SNAPSHOT), e,
                                         "%s (it has read a table of the stores: if that changes often, read "
                                         "it before BEGIN)",
                                         stream_failure_text(STREAM_CONFLICT))
                              : 0;
}

/* Appends the RESULT_STATUS of a string. TOTAL is total_changes() before the string. */
static void put_status(struct run *run, bool has_failed, int64_t total)
{
    struct result_status *status = &run->status;

    *status = (struct result_status){
        .code = has_failed ? (uint32_t)run->code : 0, .writes = run->writes, .counters = counters_of(run->s)};
    status->rows_affected = status->counters.total_changes != total ? (uint64_t)status->counters.changes : 0;
    status->rows_affected = run->changes_of_many > 0 ? run->changes_of_many : status->rows_affected;
    result_put_status(run->result, run_elapsed_ns(run), status);
}

static void put_committed(struct run *run, const struct command *command, uint64_t rows_affected)
{
    run->status.rows_affected = rows_affected;
    run->status.answer = command->recorded.answer;
    result_put_write(run->result, 0, run->status.counters.last_rowid, rows_affected);
    result_put_status(run->result, 0, &run->status);
}

/* ---- commands ---- */

/* Runs at the end of a command. Statements that ran without enforcement must not leave a row without its
 * parent. */
static int check_all_foreign_keys(struct run *run, struct error *e)
{
    if (run->is_atomic) {
        TRY(run_check_foreign_keys(run, e));
        TRY(run_children_check_names(run, e));
    }
    if (run->had_keys_off && run->enforces_keys && run->t != NULL && sql_checks(run->s) &&
        foreign_keys_check(run->s->db, sql_can(run->s, ABILITY_TABLE_FUNCTIONS), e) != 0) {
        return e->code == Q_SQL ? run_fail_with(run, e) : (int)e->code;
    }
    return 0;
}

/* If the check fails, changes() becomes 0, as after SQLite's own commit of a statement. */
static int check_deferred_keys(struct run *run, struct error *e)
{
    TRY(run_children_check_names(run, e));
    TRY(run_begin_step(run, e));
    int rv = run_check_foreign_keys(run, e);

    if (rv != RUN_FAILED || run->s->determinism == NULL || !sql_can(run->s, ABILITY_SETTLED_STATEMENTS)) {
        return rv;
    }
    struct command_counters counters = counters_of(run->s);
    counters.changes = 0;
    int code = determinism_restore_counters(run->s->determinism, &counters);
    return code == SQLITE_OK ? rv : run_fail_sqlite(run, code, e);
}

/* FTS5 of a newer SQLite writes its pending rows at the end of a savepoint, which sets changes(). The client
 * has not asked for this savepoint, so its next statement must not see that. */
static int release_savepoint(struct run *run, struct error *e)
{
    const struct command_counters before = counters_of(run->s);

    TRY(transaction_release(run->t, e));
    if (run->s->determinism == NULL || !sql_can(run->s, ABILITY_PINNED_SQLITE) || transaction_lost(run->t)) {
        return 0;
    }
    int code = determinism_restore_counters(run->s->determinism, &before);
    return code == SQLITE_OK ? 0 : sql_error(run->s->db, code, "setting the counters", e);
}

/* Each string of a list is like a transaction of its own, so the next one counts its violations from 0. */
static int reset_deferred_keys(const struct run *run, struct error *e)
{
    const struct sql *s = run->s;
    bool defers = (s->settings.in_force & STREAM_DEFER_FOREIGN_KEYS) != 0;

    return sql_can(s, ABILITY_KNOWN_STATE) && (defers || digest_status(s->digest)->may_defer_keys)
               ? foreign_keys_reset_count(s->db, defers, e)
               : 0;
}

/* STOP is NULL unless the command is a list. */
static int run_unless_stopped(struct run *run, const struct command_sql *text, uint64_t timeout_ms,
                              struct list_stop *stop, struct error *e)
{
    bool may_stop = stop != NULL && sql_checks(run->s) && sql_can(run->s, ABILITY_REFUSALS);
    uint64_t clock = may_stop ? digest_status(run->s->digest)->change_clock : 0;

    if (!may_stop || !list_stop_refuses(stop, text->sql)) {
        int rv = run->script != NULL ? run_string_script(run, e) : run_string(run, text, timeout_ms, e);

        if (rv != 0 || !may_stop || digest_status(run->s->digest)->change_clock == clock ||
            !list_stop_refuses_change(stop, text->sql)) {
            return rv;
        }
    }
    return run_fail(run_with_code(run, SQLITE_ABORT), e, LIST_STOP_MESSAGE);
}

/* Runs one string atomically. STOP is NULL unless the command is a list. *RET_FAILED is true if the string
 * has failed. */
static int run_item(struct run *run, const struct command_sql *text, uint64_t timeout_ms,
                    struct list_stop *stop, bool deferred, bool *ret_failed, struct error *e)
{
    struct transaction *t = run->t;
    size_t at = run->result->len;
    int64_t total = counters_of(run->s).total_changes;
    bool statistics = run->s->authorizer->statistics, savepoint = stop != NULL;

    assert(!savepoint || t != NULL);
    assert(run->called == NULL);
    run->started_ns = store_now_ns(run->s->config);
    run->code = SQLITE_ERROR;
    run->writes = false;
    run->changes_of_many = 0;
    run->new_tables.len = deferred ? run->new_tables.len : 0;
    if (savepoint) {
        TRY(transaction_save(t, e));
    }
    int rv = run_unless_stopped(run, text, timeout_ms, stop, e);
    bool lost = t != NULL && transaction_lost(t);
    if (rv == 0 && lost) { /* SQLite does not report each error of a statement that it runs itself */
        rv = run_fail(run, e, "SQLite rolled the transaction back");
    } else if (rv == 0 && !deferred) {
        rv = check_deferred_keys(run, e);
    }
    rv = run_end_string(run, rv, e);
    if (rv > 0) {
        return rv;
    }
    *ret_failed = rv == RUN_FAILED;
    if (rv == RUN_FAILED && sql_has_refusals(run->s)) {
        run->s->authorizer->statistics = statistics; /* only the leader compiles a refused statement */
    }
    if (rv == RUN_FAILED && t != NULL && run->writes && run->s->tracker != NULL) {
        rw_tracker_failed(run->s->tracker, run->code);
    }
    if (rv == RUN_FAILED) {
        run_cut_result(run, at);
        result_put_statement_error(run->result, run_elapsed_ns(run), run->why);
    }
    if (run->streams) {
        put_status(run, rv == RUN_FAILED, total);
    }
    if (!savepoint || lost) {
        return 0;
    }
    if (rv == RUN_FAILED) {
        list_stop_note_failure(stop, text->sql);
        return transaction_undo(t, e);
    }
    TRY(reset_deferred_keys(run, e));
    return release_savepoint(run, e);
}

/* Runs the strings of COMMAND. *RET_KEEP is true if their changes are to be kept. */
static int run_items(struct run *run, const struct command *command, uint64_t timeout_ms, bool *ret_keep,
                     struct error *e)
{
    struct transaction *t = run->t;
    struct cursor statement = command->statement;
    struct cursor records = command->recorded.records;
    size_t at = run->result->len;
    uint64_t rows_affected = 0, effect = 0;
    bool is_atomic = run->is_atomic, any_failed = false, commits = (command->flags & COMMAND_RECORDED) != 0;
    bool savepoints = t != NULL && !is_atomic && command->statements > 1;
    bool validates = false;
    struct list_stop stop = {};

    for (uint32_t i = 0; i < command->statements && run->result->failed == Q_OK && !sql_is_long(run->s);
         i++) {
        struct command_sql text = command_statement(&statement);
        struct command_record record = {.number = 0};
        bool item_failed = false;

        run->last = i + 1 == command->statements;
        if (run->s->running != NULL) {
            atomic_store_explicit(run->s->running, i, memory_order_relaxed);
        }
        if (commits) {
            run_cut_result(run, at);
            record = command_get_record(&records);
            TRY(use_record(run, &command->recorded, record, text.sql, e));
        }
        if (cursor_left(&text.sql) == 0) {
            continue;
        }
        if (run->skips_vacuum && vacuum_statement_is(text.sql)) {
            result_put_write(run->result, 0, 0, 0);
            continue;
        }
        run_begin_string(run, i);
        TRY(run_item(run, &text, timeout_ms, savepoints ? &stop : NULL, is_atomic, &item_failed, e));
        if (t != NULL && transaction_lost(t)) {
            if (savepoints) {
                result_refuse(run->result, Q_SQL, "%s: this rolled back the whole request", run->why);
            }
            return 0;
        }
        if ((record.stream.flags & RECORD_VALIDATES_RESULT) != 0 && sql_can(run->s, ABILITY_REFUSALS)) {
            validates = true;
            effect += hash_result(run, &command->recorded, record, at);
            item_failed = item_failed && (record.stream.flags & STREAM_USES_STORES) != 0;
        }
        any_failed = any_failed || item_failed;
        rows_affected += run->has_called ? 0 : run->status.rows_affected;
        /* As in rqlite, the strings of a query share a snapshot, but do not depend on each other. */
        if (is_atomic && any_failed && (command->op != COMMAND_SQL_QUERY || run->streams)) {
            break;
        }
        if (command->recorded.checked) {
            TRY(end_record(run, record, &effect, e));
        }
    }
    bool refused = false;
    if (!run->is_rolled_back && (savepoints || !any_failed)) {
        run_begin_string(run, command->statements);
        int rv = effect != command->recorded.effect ? refuse_effect(run, validates, e) : 0;
        if (rv == 0) {
            rv = check_all_foreign_keys(run, e);
        }
        rv = run_end_string(run, rv, e);
        if (rv > 0) {
            return rv;
        }
        refused = rv == RUN_FAILED;
    }
    if (commits && !any_failed) {
        run_cut_result(run, at);
    }
    if (refused && run->streams) { /* reported as a failure of the COMMIT statement */
        result_put_statement_error(run->result, 0, run->why);
        put_status(run, true, 0);
    } else if (refused) {
        result_refuse(run->result, Q_SQL, "%s", run->why);
    } else if (commits && !any_failed) {
        put_committed(run, command, rows_affected);
    }
    *ret_keep =
        run->result->failed == Q_OK && !run->is_rolled_back && !refused && (savepoints || !any_failed);
    return 0;
}

/* Writes the command's changes to the change feed. *RET_REFUSED is true if the feed refuses them; the command
 * must then be undone. */
static int record_changes(struct run *run, bool *ret_refused, struct error *e)
{
    int rv =
        run->s->changes != NULL && sql_can(run->s, ABILITY_CHANGE_FEED) ? changes_end(run->s->changes, e) : 0;

    if (rv == 0 || sql_error_is_node_failure((enum error_code)rv)) {
        return rv;
    }
    result_refuse(run->result, e->code, "%s", e->text);
    *ret_refused = true;
    return 0;
}

/* To go back to a savepoint, SQLite writes all changed pages again. A whole transaction ends without. */
static int undo_command(const struct run *run, struct error *e)
{
    if (!run->s->undoes_by_restart || run->script != NULL) {
        return transaction_undo(run->t, e);
    }
    run->s->needs_restart = true;
    transaction_doom(run->t);
    return 0;
}

static int run_command(struct sql *s, const struct command *command, const struct sql_script *script,
                       uint64_t timeout_ms, struct buf *result, struct error *e)
{
    struct transaction *t = command->op != COMMAND_SQL_QUERY ? s->transaction : NULL;
    struct run run = {
        .s = s,
        .t = t,
        .op = command->op,
        .result = result,
        .spill = command->spill,
        .script = script,
        .run_text = run_string_statements,
        .is_atomic = (command->flags & COMMAND_TRANSACTION) != 0,
        .qualified = (command->flags & COMMAND_QUALIFY) != 0,
        .rights = run_rights_of(command),
        .account = command->rights.account,
        .new_tables = {.max = SIZE_MAX},
        .skips_vacuum = (command->flags & COMMAND_DRY) != 0 && vacuum_statement_works(command),
        .streams = (command->flags & (COMMAND_STREAM | COMMAND_RECORDED)) != 0,
        .describes = (command->stream.flags & STREAM_DESCRIBES) != 0,
    };
    int enforces = 0;
    bool keep = false;

    sqlite3_db_config(s->db, SQLITE_DBCONFIG_ENABLE_FKEY, -1, &enforces);
    run.enforces_keys = enforces != 0;

    if (s->budget != NULL) {
        budget_begin(s->budget);
        /* The estimate for a COMMIT does not include its rows. */
        if (sql_can(s, ABILITY_ROW_WEIGHTS) && !s->stays_open &&
            (budget_is_watched(s->budget) || (command->flags & COMMAND_RECORDED) == 0)) {
            budget_weigh_rows(s->budget);
        }
        s->authorizer->statistics = false;
        s->rows_changed = 0;
    }
    if (t != NULL && s->changes != NULL && sql_can(s, ABILITY_CHANGE_FEED)) {
        TRY(changes_begin(s->changes, e));
    }
    if (t != NULL) {
        TRY(transaction_save(t, e));
    }
    result_put_header(result, RESULT_SQL);
    int rv = s->determinism == NULL || (command->flags & COMMAND_STREAM) != 0
                 ? use_stream(&run, &command->stream, e)
                 : 0;
    if (rv == 0) {
        rv = run_items(&run, command, timeout_ms, &keep, e);
    }
    assert(run.called == NULL); /* each procedure has returned, even after an error */
    free(run.why);
    buf_close(&run.new_tables);
    if (rv == 0 && run.is_node_stopping) {
        result_refuse(result, Q_CLOSED, "this node is stopping");
    }
    struct error ignored; /* Restore the PRAGMAs after an error too: the entry may be retried. */
    int restored = run_pragma_restore(&run, rv == 0 ? e : &ignored);
    if (rv == 0) {
        rv = restored;
    }
    if (t != NULL && s->changes != NULL && (rv != 0 || !keep || transaction_lost(t))) {
        changes_forget(s->changes);
    }
    if (rv != 0 || t == NULL || transaction_lost(t)) {
        return rv;
    }
    if (!keep) {
        return undo_command(&run, e);
    }
    bool refused = false, checks_feeds = command->recorded.checked && sql_can(s, ABILITY_COMPLETE_BASE);
    const struct clients_mark predicted =
        checks_feeds && !run.has_called ? digest_mark_clients(s->digest) : run.before_calls;
    rv = record_changes(&run, &refused, e);
    if (rv != 0 || transaction_lost(t)) { /* a trial was stopped */
        return rv;
    }
    if (refused) {
        return undo_command(&run, e);
    }
    if (s->authorizer->statistics) {
        TRY(statement_once(s->db, STATISTICS_PUBLISH_SQL, e));
    }
    TRY(digest_settle(s->digest, e));
    /* The leader has checked the next COMMIT without the rows that a call or a feed has written through a
     * trigger. */
    if (command->recorded.checked &&
        !((run.has_called || checks_feeds) && digest_clients_changed(s->digest, &predicted))) {
        s->next_base = command_next_base(command->recorded.seed, command->recorded.base);
    }
    return transaction_release(t, e);
}

static int run_guarded(struct sql *s, const struct command *command, const struct sql_script *script,
                       uint64_t timeout_ms, struct buf *result, struct error *e)
{
    const struct rights *rights = run_rights_of(command);
    size_t result_max = result->max;

    s->authorizer->guards_files = rights != NULL && run_rights_guards_files(s);
    authorizer_guard(s->authorizer, rights != NULL ? &rights->bits : NULL);
    int rv = run_command(s, command, script, timeout_ms, result, e);
    /* A call lowers the limit. If the result has exceeded it, it stays for the message of result_finish(). */
    if (result->failed != Q_TOO_BIG || s->transaction == NULL || !sql_can(s, ABILITY_LARGE_RECORDS)) {
        result->max = result_max;
    }
    authorizer_guard(s->authorizer, NULL);
    s->authorizer->guards_files = false;
    return rv;
}

int sql_run(struct sql *s, const struct command *command, uint64_t timeout_ms, struct buf *result,
            struct error *e)
{
    return run_guarded(s, command, NULL, timeout_ms, result, e);
}

int sql_run_script(struct sql *s, const struct command *command, const struct sql_script *script,
                   struct buf *result, struct error *e)
{
    return run_guarded(s, command, script, 0, result, e);
}

/* ---- a statement that is left open ---- */

int sql_more_rows(struct sql *s, struct sql_rows *rows, struct error *e)
{
    sqlite3_stmt *statement = s->open;
    struct run run = {.s = s,
                      .op = COMMAND_SQL_QUERY,
                      .result = &rows->bytes,
                      .spill = rows->spill,
                      .timeout_ns = rows->timeout_ms * 1000000,
                      .code = SQLITE_ERROR};

    assert(statement != NULL && s->transaction == NULL);
    s->open = NULL;
    s->batch_bytes = rows->batch_bytes;
    sql_begin_statements(s, rows->timeout_ms > 0 ? store_now_ns(s->config) + run.timeout_ns : 0);
    int rv = run_statement_continue(&run, statement, e);
    sql_end_statements(s);
    if (s->open == NULL) {
        s->open = statement;
        sql_end_open(s);
    }
    if (rv == RUN_FAILED) {
        rows->code = run.code;
        rv = error_set(e, Q_SQL, "%s", run.why);
    }
    free(run.why);
    return rv;
}

void sql_end_open(struct sql *s)
{
    if (s->open != NULL && s->keeps_open) {
        kept_statements_reset(s->open);
    } else {
        sqlite3_finalize(s->open);
    }
    s->open = NULL;
}
