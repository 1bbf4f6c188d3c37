#include "storage/execute/sql.h"

#include <assert.h>
#include <inttypes.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/command/batch.h"
#include "storage/command/result.h"
#include "storage/command/result_spill.h"
#include "storage/command/token.h"
#include "storage/command/transaction_control.h"
#include "storage/command/vacuum_statement.h"
#include "storage/execute/bounded.h"
#include "storage/execute/statistics.h"
#include "storage/functions/functions.h"
#include "storage/sql/expansion.h"
#include "storage/sql/own_tables.h"
#include "storage/sql/sql_bind.h"
#include "storage/sql/tuning.h"
#include "storage/sqlite/foreign_keys.h"
#include "storage/sqlite/statement.h"
#include "storage/stores/kv.h"
#include "storage/stores/retention.h"
#include "storage/stores/stores.h"

enum {
    PROGRESS_STEPS = 200, /* of SQLite's virtual machine between two looks at the clock; one may take 0.1 s */
    COMPILE_NS = 1000 * 1000000, /* what takes longer counts as a write, which is tried before it is one */
    FAILED = -1, /* beside 0 and error codes: the client's statement failed, and why is in run.why */
};

/* One command that is being run. */
struct run {
    struct sql *s;
    struct transaction *t; /* NULL: nothing may be written */
    enum command_op op;
    struct buf *result;
    struct result_spill *spill;     /* of RESULT; NULL: none */
    uint64_t started_ns;            /* the string that is run */
    uint64_t timeout_ns;            /* of that string; 0: none */
    unsigned statement;             /* of the string, from 1 */
    bool together;                  /* all statements or none */
    bool qualified;                 /* columns have the name of their table before theirs */
    bool last;                      /* no further string follows */
    bool undone;                    /* it ended with ROLLBACK */
    bool enforces;                  /* foreign keys, before and after the command */
    bool unenforced;                /* and not during a part of it, which must be checked */
    bool defers;                    /* defer_foreign_keys was set */
    bool flagged;                   /* a PRAGMA of AUTHORIZER_FLAGS_OFF was turned on */
    bool closed;                    /* a statement was stopped because the node stops */
    bool lists_schema;              /* what is run may list the schema or keys: own_tables.h */
    const struct procedure *called; /* its statements are run; NULL: those of the command */
    const struct rights *rights;    /* of the command's sender; NULL: all */
    bool may_only_read;             /* what is called */
    bool skips_vacuum;              /* a dry run: VACUUM would work, and is not done */
    char *why;                      /* of FAILED; ours */

    bool streams, describes;     /* COMMAND_STREAM or COMMAND_RECORDED; STREAM_DESCRIBES */
    int code;                    /* of FAILED: SQLite's */
    bool writes;                 /* the string is no read */
    struct result_status status; /* of the last string */

    const struct sql_script *script; /* in place of the command's string; NULL: none */
    uint64_t lines;                  /* of its pieces before the one that is run */
};

/* Whether these rules, or later ones, hold: always for what only reads here. */
static bool has_rules_1(const struct sql *s)
{
    return s->transaction == NULL || s->rules >= BATCH_RULES_1;
}

static bool has_rules_2(const struct sql *s)
{
    return s->transaction == NULL || s->rules >= BATCH_RULES_2;
}

static uint64_t elapsed_ns(const struct run *run)
{
    return store_now_ns(run->s->config) - run->started_ns;
}

static bool is_long(struct sql *s)
{
    s->is_long = s->is_long || (s->brief_until_ns > 0 && store_now_ns(s->config) > s->brief_until_ns) ||
                 (s->reading != NULL && reading_stops(s->reading));
    return s->is_long;
}

static int on_progress(void *context)
{
    struct sql *s = context;

    return (s->ends != NULL && atomic_load(s->ends)) || is_long(s) ||
           (s->deadline_ns > 0 && store_now_ns(s->config) > s->deadline_ns);
}

static bool ends(void *context)
{
    return on_progress(context) != 0;
}

void sql_allow_timeouts(struct sql *s)
{
    sqlite3_progress_handler(s->db, PROGRESS_STEPS, on_progress, s);
    authorizer_watch(s->authorizer, ends, s);
}

/* For statements of our own; a reader has none. */
static void trust(const struct sql *s, bool trusted)
{
    authorizer_trust(s->authorizer, trusted && s->transaction != NULL);
}

/* Whether statements may write the tables of the store's own, for a procedure that is made for them. */
static void allow_own(const struct sql *s, bool owns)
{
    if (s->transaction != NULL) {
        authorizer_make_own(s->authorizer, owns);
        trust(s, true);
    }
}

/* The body of a client's procedure may do what it could do with these two, whichever account calls it; that
 * of a store everything. */
static void guard_body(const struct run *run, struct procedure *p)
{
    uint32_t held = p->tables[0][0] != '\0' ? RIGHT_ALL : RIGHT_QUERY | RIGHT_EXECUTE;

    procedures_guard(p, run->rights != NULL);
    authorizer_guard(run->s->authorizer, run->rights != NULL ? &held : NULL);
}

/* Back to what the sender of the command may do. */
static void guard_command(const struct run *run)
{
    authorizer_guard(run->s->authorizer, run->rights != NULL ? &run->rights->bits : NULL);
}

__attribute__((format(printf, 3, 4))) static int fail(struct run *run, struct error *e, const char *format,
                                                      ...)
{
    va_list values;
    char *text;

    va_start(values, format);
    int n = vasprintf(&text, format, values);
    va_end(values);
    if (n < 0) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    free(run->why);
    run->why = text;
    return FAILED;
}

/* For fail(), if the failure has another CODE than SQLITE_ERROR. */
static struct run *coded(struct run *run, int code)
{
    run->code = code;
    return run;
}

static int refuse_write(struct run *run, struct error *e)
{
    return fail(coded(run, SQLITE_READONLY), e, SQL_WRITE_REFUSED);
}

/* For what E says. */
static int fail_with(struct run *run, struct error *e)
{
    return fail(coded(run, sql_error_code(e->code)), e, "%s", e->text);
}

static int over_budget(struct run *run, struct error *e)
{
    return fail(coded(run, SQLITE_INTERRUPT), e,
                "this takes more than %llu instructions of SQLite, the limit of one request (option "
                "sql-instructions)",
                (unsigned long long)run->s->budget->max);
}

/* Takes back what the result got since it had AT bytes. */
static void cut_result(const struct run *run, size_t at)
{
    run->result->len = run->result->failed == Q_OK ? at : run->result->len;
}

/* After SQLite returned RC for a client's statement: FAILED, or this node's error. */
static int failed(struct run *run, int rc, struct error *e)
{
    struct sql *s = run->s;
    const char *reason = authorizer_reason(s->authorizer);
    int code = sql_error(s->db, rc, "statement", e);

    if (sql_error_is_nodes((enum error_code)code)) {
        return code;
    }
    if (code == Q_DENIED && s->budget == NULL && on_progress(s)) {
        code = Q_TIMEOUT; /* while it was compiled */
    }
    if (code == Q_TIMEOUT && s->budget != NULL) {
        return over_budget(run, e);
    }
    if (code == Q_TIMEOUT) {
        run->closed = s->ends != NULL && atomic_load(s->ends);
        reason = "query timeout";
    }
    run->code = code == Q_TIMEOUT ? SQLITE_INTERRUPT : reason != NULL ? SQLITE_AUTH : rc;
    return fail(run, e, "%s", reason != NULL ? reason : sqlite3_errmsg(s->db));
}

static int bind(struct run *run, struct sql_bind *given, sqlite3_stmt *statement, struct error *e)
{
    const char *name;
    int wanted, got;
    int rc = sql_bind(given, statement, &wanted, &got, &name);

    if (rc == SQLITE_RANGE && run->called != NULL) {
        char text[PROCEDURES_NAME_MAX + 100];

        snprintf(text, sizeof text, "invalid: the procedure %s uses a parameter that is not in its list",
                 run->called->name);
        return fail(run, e, "%s", text);
    }
    if (rc == SQLITE_RANGE) {
        char which[40] = "";

        if (run->statement == 1 || !has_rules_1(run->s)) {
            got = (int)given->given.parameters; /* rqlite's words, which clients know */
        } else {
            snprintf(which, sizeof which, " (statement %u)", run->statement);
        }
        name = has_rules_1(run->s) ? name : NULL;
        return fail(coded(run, rc), e, "not enough args to execute query: want %d got %d%s%s%.100s", wanted,
                    got, which, name != NULL ? ": no value for " : "", name != NULL ? name : "");
    }
    if (rc == SQLITE_NOMEM) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    if (rc == SQLITE_OK && run->streams && run->called == NULL && sql_bind_has_more(given)) {
        return fail(coded(run, SQLITE_RANGE), e, "too many args to execute query: want %d got %" PRIu32,
                    sqlite3_bind_parameter_count(statement), given->given.parameters);
    }
    return rc == SQLITE_OK ? 0 : failed(run, rc, e);
}

static void put_text(struct buf *b, const char *text)
{
    buf_put_blob(b, text, text != NULL ? strlen(text) : 0);
}

/* An SQLite that was built without SQLITE_ENABLE_COLUMN_METADATA does not have it. */
extern const char *sqlite3_column_table_name(sqlite3_stmt *, int) __attribute__((weak));

/* The name of column I, behind that of the table that it comes from, if it does. */
static void put_qualified(struct buf *b, sqlite3_stmt *statement, int i)
{
    const char *table = sqlite3_column_table_name != NULL ? sqlite3_column_table_name(statement, i) : NULL;
    const char *name = sqlite3_column_name(statement, i);
    size_t from = table != NULL ? strlen(table) + 1 : 0, n = name != NULL ? strlen(name) : 0;

    buf_put_u32(b, (uint32_t)(from + n));
    if (table != NULL) {
        buf_put_bytes(b, table, from - 1);
        buf_put_u8(b, '.');
    }
    buf_put_bytes(b, name, n);
}

/* Only after the first step: that may have compiled the statement again, for a schema that changed. */
static size_t put_columns(struct buf *b, sqlite3_stmt *statement, bool qualified)
{
    int columns = sqlite3_column_count(statement);
    size_t at = result_put_rows(b, (uint32_t)columns);

    for (int i = 0; i < columns; i++) {
        if (qualified) {
            put_qualified(b, statement, i);
        } else {
            put_text(b, sqlite3_column_name(statement, i));
        }
        put_text(b, sqlite3_column_decltype(statement, i));
    }
    return at;
}

/* False when SQLite had no memory for a value. */
static bool put_row(struct buf *b, sqlite3_stmt *statement)
{
    int columns = sqlite3_column_count(statement);

    buf_put_u8(b, 1);
    for (int i = 0; i < columns; i++) {
        struct value v;

        if (!sql_bind_column(statement, i, &v)) {
            return false;
        }
        value_put(b, &v);
    }
    return true;
}

static int step_once(const struct sql *s, sqlite3_stmt *statement)
{
    return s->budget != NULL ? budget_step(s->budget, statement) : sqlite3_step(statement);
}

/* Steps STATEMENT to its end. ROWS: writes the item; it is cut short when the result cannot hold it. */
static int step(struct run *run, sqlite3_stmt *statement, bool rows, struct error *e)
{
    struct buf *b = run->result;
    struct result_spill *spill = rows ? run->spill : NULL;
    int rc = step_once(run->s, statement);
    size_t at = 0;

    if (rows && (rc == SQLITE_ROW || rc == SQLITE_DONE)) {
        at = put_columns(b, statement, run->qualified);
    }
    result_spill_begin(spill, b);
    while (rc == SQLITE_ROW && b->failed == Q_OK) {
        if (rows && !put_row(b, statement)) {
            return error_set(e, Q_NOMEM, "out of memory for a row");
        }
        if (result_spill_row(spill, b) && run->timeout_ns > 0) {
            run->s->deadline_ns = store_now_ns(run->s->config) + run->timeout_ns;
        }
        rc = step_once(run->s, statement);
    }
    result_spill_end(spill, b);
    if (rc != SQLITE_ROW && rc != SQLITE_DONE) {
        return failed(run, rc, e);
    }
    if (rows) {
        buf_put_u8(b, 0);
        result_set_elapsed(b, at, elapsed_ns(run));
    }
    return 0;
}

static bool begins_with(sqlite3_stmt *statement, const char *word)
{
    const char *sql = sqlite3_sql(statement);

    return token_first_is(sql, sql + strlen(sql), word);
}

/* The authorizer passes no PRAGMA that changes something; SQLite says of some that they could. */
static bool only_reads(sqlite3_stmt *statement)
{
    return sqlite3_stmt_readonly(statement) != 0 || sqlite3_stmt_isexplain(statement) != 0 ||
           begins_with(statement, "pragma");
}

/* ---- PRAGMAs and ROLLBACK on the writer ---- */

/* Whether a further statement follows behind AT, in this string or in another one. */
static bool is_followed(const struct run *run, const char *at, const char *end)
{
    struct token t;

    return !run->last || token_next(&at, end, &t);
}

/* SQLite changes this only outside of a transaction, and an entry is one. Off lasts to the end of the
 * command. */
static int set_foreign_keys(struct run *run, bool on, bool followed, struct error *e)
{
    int enforced;

    sqlite3_db_config(run->s->db, SQLITE_DBCONFIG_ENABLE_FKEY, -1, &enforced);
    if (on == (enforced != 0)) {
        run->unenforced = run->unenforced || !on; /* ON may follow, to restore what was */
        return 0;
    }
    if (on && !run->enforces) {
        return run->unenforced
                   ? 0
                   : fail(run, e,
                          "PRAGMA foreign_keys cannot be turned on: this cluster does not enforce them "
                          "(option foreign-keys)");
    }
    if (!on && (!followed || run->t == NULL)) {
        return fail(run, e,
                    "PRAGMA foreign_keys = OFF ends with its request: send it in one request with the "
                    "statements that need it");
    }
    sqlite3_db_config(run->s->db, SQLITE_DBCONFIG_ENABLE_FKEY, on, &enforced);
    run->unenforced = true;
    return 0;
}

static int set_flag(struct run *run, const char *name, bool on, bool followed, struct error *e)
{
    char sql[60];

    if (on && (!followed || run->t == NULL)) {
        return fail(run, e,
                    "PRAGMA %s = ON ends with its request: send it in one request with the statements that "
                    "need it, as quorate load FILE does",
                    name);
    }
    run->flagged = run->flagged || on;
    snprintf(sql, sizeof sql, "PRAGMA %s = %d", name, on);
    trust(run->s, true);
    int rc = run->flagged ? statement_once(run->s->db, sql, e) : 0;
    trust(run->s, false);
    return rc;
}

static int optimize(struct run *run, int mask, struct error *e)
{
    if (mask & AUTHORIZER_OPTIMIZE_LISTS) {
        return fail(run, e,
                    "PRAGMA optimize cannot list what it would do: leave out the lowest bit of its value");
    }
    if ((mask & AUTHORIZER_OPTIMIZE_ANALYZE) == 0) {
        return 0;
    }
    int rc = statistics_run(run->s->db, run->s->authorizer, run->s->budget, true);
    return rc == SQLITE_OK ? 0 : failed(run, rc, e);
}

/* After PRAGMA was compiled: does what SQLite cannot do. ret_done: it must not run. */
static int serve_pragma(struct run *run, const struct authorizer_pragma *pragma, bool followed,
                        bool *ret_done, struct error *e)
{
    *ret_done = true;
    run->writes = run->writes || pragma->changes;
    if (pragma->changes && run->t == NULL) {
        return refuse_write(run, e);
    }
    if (pragma->optimizes) {
        return optimize(run, pragma->mask, e);
    }
    if (pragma->flag != NULL) {
        return set_flag(run, pragma->flag, pragma->flag_on, followed, e);
    }
    if (pragma->foreign_keys >= 0) {
        return set_foreign_keys(run, pragma->foreign_keys == 1, followed, e);
    }
    run->defers = run->defers || pragma->defers;
    if (pragma->local && run->op != COMMAND_SQL_EXECUTE) {
        return fail(
            run, e,
            "the answer of this PRAGMA may differ between nodes: ask for it in a request that only reads");
    }
    *ret_done = pragma->local || pragma->defers;
    return 0;
}

/* Back to how the command found it. */
static int restore_settings(struct run *run, struct error *e)
{
    int now;

    if (run->unenforced) {
        sqlite3_db_config(run->s->db, SQLITE_DBCONFIG_ENABLE_FKEY, run->enforces, &now);
    }
    if ((run->flagged && statement_once(run->s->db, AUTHORIZER_FLAGS_OFF, e)) ||
        (run->t != NULL && !run->s->stays_open && stream_settings_use(&run->s->settings, 0, e))) {
        return (int)e->code;
    }
    return run->defers ? statement_once(run->s->db, "PRAGMA defer_foreign_keys = OFF", e) : 0;
}

static void put_write(const struct run *run)
{
    struct command_counters counters = {0};

    if (run->s->determinism != NULL) {
        counters = determinism_counters(run->s->determinism);
    }
    result_put_write(run->result, elapsed_ns(run), counters.last_rowid, (uint64_t)counters.changes);
}

/* Runs STATEMENT, which writes, once for each of the ROWS of values. */
static int run_for_rows(struct run *run, sqlite3_stmt *statement, struct cursor rows, struct error *e)
{
    uint64_t changes = 0;

    while (cursor_left(&rows) > 0) {
        int rc = sql_bind_row(statement, &rows);

        if (rc == SQLITE_RANGE) {
            return fail(run, e, "the rows do not have a value for each parameter");
        }
        rc = rc == SQLITE_OK ? step_once(run->s, statement) : rc;
        if (rc != SQLITE_DONE) {
            return failed(run, rc, e);
        }
        changes += (uint64_t)sqlite3_changes64(run->s->db);
        sqlite3_reset(statement);
    }
    result_put_write(run->result, elapsed_ns(run), determinism_counters(run->s->determinism).last_rowid,
                     changes);
    return 0;
}

/* Its columns, and its parameters as the columns of another item. */
static void describe(const struct run *run, sqlite3_stmt *statement)
{
    int parameters = sqlite3_bind_parameter_count(statement);

    put_columns(run->result, statement, false);
    buf_put_u8(run->result, 0);
    result_put_rows(run->result, (uint32_t)parameters);
    for (int i = 1; i <= parameters; i++) {
        put_text(run->result, sqlite3_bind_parameter_name(statement, i));
        put_text(run->result, NULL);
    }
    buf_put_u8(run->result, 0);
}

/* PRAGMA: what the statement asks for if it is one on the writer, else NULL. */
static int run_statement(struct run *run, sqlite3_stmt *statement, struct sql_bind *given,
                         const struct authorizer_pragma *pragma, bool followed, struct error *e)
{
    struct sql *s = run->s;
    bool reads = only_reads(statement), done = false;

    run->writes = run->writes || !reads;
    if (run->describes) {
        describe(run, statement);
        return 0;
    }
    if (!reads && run->t == NULL) {
        return refuse_write(run, e);
    }
    if (!reads && run->may_only_read) {
        return fail(coded(run, SQLITE_AUTH), e, "permission denied: this procedure writes");
    }
    if (s->brief_until_ns > 0 && !s->may_overrun && bounded_not_by_time(statement)) {
        s->is_long = true;
        return fail(run, e, "this may not end in time");
    }
    if (s->budget != NULL && budget_exceeded(s->budget)) {
        return over_budget(run, e);
    }
    if (!reads && begins_with(statement, "vacuum")) {
        if (run->rights != NULL && (run->rights->bits & (RIGHT_ALL | RIGHT_EXECUTE)) == 0) {
            return fail(coded(run, SQLITE_AUTH), e, "permission denied: VACUUM needs the permission execute");
        }
        return fail(
            run, e,
            "VACUUM works outside of transactions only; instead of VACUUM INTO use `quorate dump --vacuum "
            "FILE`");
    }
    struct cursor values;
    if (!reads && has_rules_2(s) && sqlite3_column_count(statement) == 0 &&
        sql_bind_has_rows(given, &values)) {
        return run_for_rows(run, statement, values, e);
    }
    int rc = bind(run, given, statement, e);
    rc = rc == 0 && pragma != NULL ? serve_pragma(run, pragma, followed, &done, e) : rc;
    if (rc != 0) {
        return rc;
    }
    bool columns = sqlite3_column_count(statement) > 0;
    bool rows = columns && !done && (run->called != NULL || !(reads && run->op == COMMAND_SQL_EXECUTE));
    rc = done ? 0 : step(run, statement, rows, e);
    if (rc != 0 || rows) {
        return rc;
    }
    if (!reads || run->op == COMMAND_SQL_EXECUTE) {
        put_write(run);
    } else {
        result_put_empty(run->result, elapsed_ns(run));
    }
    return 0;
}

/* Brings the digest up to date after a statement that wrote. */
static int follow(struct run *run, struct error *e)
{
    if (run->describes || digest_follow(run->s->digest, e) == 0) {
        return 0;
    }
    return e->code == Q_INVALID ? fail_with(run, e) : (int)e->code;
}

/* Whether the first statement at SQL does not become too large (expansion.h). */
static int check_expansion(struct run *run, const char *sql, const char *end, struct error *e)
{
    if (expansion_check(run->s->db, sql, end, has_rules_2(run->s), e) == 0) {
        return 0;
    }
    return e->code == Q_SQL              ? fail_with(run, e)
           : sql_error_is_nodes(e->code) ? (int)e->code
                                         : failed(run, SQLITE_AUTH, e); /* its time is over */
}

/* Compiles the first statement at SQL, which is moved behind it, and has a NUL behind its end: else SQLite
 * copies all that is left, each time. Returns SQLite's code. */
static int compile(struct run *run, struct cursor *sql, sqlite3_stmt **ret_statement)
{
    const char *at = (const char *)sql->p, *end = (const char *)sql->end, *tail = at;
    struct buf changed = {.max = INT_MAX};
    int rc;

    if ((has_rules_2(run->s) && tuning_replace(&at, end, &changed)) ||
        (run->lists_schema && own_tables_hide(&at, end, kv_may_expire(run->s->db), &changed))) {
        rc = changed.failed != Q_OK ? SQLITE_NOMEM
                                    : sqlite3_prepare_v2(run->s->db, (const char *)changed.data,
                                                         (int)changed.len, ret_statement, NULL);
        tail = at;
    } else {
        rc = sqlite3_prepare_v2(run->s->db, at, (int)(end - at) + 1, ret_statement, &tail);
    }
    buf_close(&changed);
    if (rc == SQLITE_OK) {
        sql->p = (const uint8_t *)tail;
    }
    return rc;
}

/* ANALYZE of all tables. */
static int analyze_all(struct run *run, struct error *e)
{
    struct sql *s = run->s;

    if (run->t == NULL) {
        return refuse_write(run, e);
    }
    if (budget_exceeded(s->budget)) {
        return over_budget(run, e);
    }
    run->writes = true;
    int rc = statistics_run(s->db, s->authorizer, s->budget, false);
    if (rc != SQLITE_OK) {
        return failed(run, rc, e);
    }
    put_write(run);
    return follow(run, e);
}

/* A virtual table can show another one, and a table can get a name that has a meaning: neither does the
 * authorizer see. */
static int check_names(const struct run *run, const char *p, size_t n, struct error *e)
{
    const char *at = p;
    bool hides = false;
    struct token t;

    if (run->rights == NULL || (run->rights->bits & RIGHT_ALL) != 0) {
        return 0;
    }
    bool named = token_holds(p, n, AUTHORIZER_OWN_PREFIX) || token_holds(p, n, "stored_");
    while (named && !hides && token_next(&at, p + n, &t)) {
        hides = token_is_one_of(&t, "virtual rename");
    }
    return hides ? error_set(e, Q_DENIED,
                             "permission denied: a virtual table or a new name for what begins with quorate_ "
                             "or stored_")
                 : 0;
}

/* What a client wrote, in a request or as the body of a procedure: what neither SQLite nor the authorizer
 * refuses. */
static int check_text(const struct run *run, const struct cursor *sql, bool may_write, struct error *e)
{
    const char *p = (const char *)sql->p;
    size_t n = cursor_left(sql);

    return command_check_text(sql, e) || check_names(run, p, n, e) ||
                   (may_write && (determinism_check(p, n, e) ||
                                  (has_rules_1(run->s) && extensions_check_tokenizers(p, n, e))))
               ? (int)e->code
               : 0;
}

/* ---- procedures ---- */

/* Runs STATEMENT, which its owner finalizes, and brings the digest up to date. */
static int run_kept(struct run *run, sqlite3_stmt *statement, struct sql_bind *given, struct error *e)
{
    struct sql *s = run->s;
    bool wrote = !only_reads(statement);

    sqlite3_stmt_status(statement, SQLITE_STMTSTATUS_VM_STEP, 1); /* as if it was compiled for this run */
    trust(s, false);
    int rc = run_statement(run, statement, given, NULL, false, e);
    budget_ended(s->budget, statement);
    statement_end(statement);
    authorizer_reason(s->authorizer);
    trust(s, true);
    return rc == 0 && wrote ? follow(run, e) : rc;
}

/* The next statement of P that is not compiled yet, if there is one: then P has it. */
static int compile_next(struct run *run, struct procedure *p, struct error *e)
{
    struct sql *s = run->s;
    struct cursor text = cursor_of(p->next, (size_t)(p->body_end - p->next));
    unsigned before = p->statements;
    int rc = 0;

    /* It stays compiled: a later call may write. */
    if (check_text(run, &text, s->transaction != NULL, e)) {
        return fail_with(run, e);
    }
    run->lists_schema = own_tables_may_show(p->body, (size_t)(p->body_end - p->body));
    while (rc == 0 && p->statements == before && cursor_left(&text) > 0) {
        sqlite3_stmt *statement = NULL;

        rc = check_expansion(run, (const char *)text.p, p->body_end, e);
        if (rc != 0) {
            return rc;
        }
        trust(s, false);
        int code = compile(run, &text, &statement);
        rc = code != SQLITE_OK ? failed(run, code, e) : 0;
        trust(s, true);
        if (rc == FAILED && has_rules_2(s) && call_statement_unknown(run->why)) {
            rc = fail(run, e, "invalid: " PROCEDURES_NO_CALL);
        }
        if (statement != NULL) {
            rc = procedures_keep(p, statement, (const char *)text.p, e);
        }
    }
    return rc;
}

/* :call is drawn when the first statement uses it. */
static int add_call_id(struct run *run, sqlite3_stmt *statement, struct buf *values, uint32_t *count,
                       bool *has, struct error *e)
{
    struct value id = {.type = VALUE_NULL};

    if (*has || sqlite3_bind_parameter_index(statement, ":" PROCEDURES_CALL) == 0) {
        return 0;
    }
    if (run->t != NULL) {
        id.type = VALUE_INTEGER;
        int rc = determinism_next_id(run->s->determinism, &id.integer);
        if (rc != SQLITE_OK) {
            return failed(run, rc, e);
        }
    }
    command_put_parameter(values, PROCEDURES_CALL, strlen(PROCEDURES_CALL), &id);
    *has = true;
    (*count)++;
    return buf_check(values, "the parameters of a call", e);
}

/* Runs the statements of P with COUNT VALUES; only the last one's answer stays. */
static int run_procedure(struct run *run, struct procedure *p, struct buf *values, uint32_t count,
                         struct error *e)
{
    size_t at = run->result->len;
    bool has_id = false;
    int rc = 0;

    for (unsigned i = 0; rc == 0; i++) {
        rc = i == p->statements ? compile_next(run, p, e) : 0;
        if (rc != 0 || i == p->statements) {
            break;
        }
        rc = add_call_id(run, p->statement[i], values, &count, &has_id, e);
        if (rc == 0) {
            const struct command_sql all = {.parameters = count,
                                            .parameter = cursor_of(values->data, values->len)};
            struct sql_bind given = sql_bind_of(&all);

            cut_result(run, at);
            rc = run_kept(run, p->statement[i], &given, e);
        }
    }
    if (rc == 0 && run->result->len == at) {
        result_put_empty(run->result, elapsed_ns(run));
    }
    return rc;
}

/* The values of the arguments in brackets, as parameters. */
static int read_arguments(struct run *run, const struct call_statement *call, struct sql_bind *given,
                          struct buf *values, uint32_t *ret_count, struct error *e)
{
    struct sql *s = run->s;
    sqlite3_stmt *statement = NULL;
    struct cursor names[PROCEDURES_PARAMETERS_MAX] = {{.p = NULL}};

    if (strspn(call->arguments, " \t\r\n") >= call->arguments_len) {
        return 0;
    }
    char *text = call_statement_select(call, has_rules_2(s) ? names : NULL);
    if (text == NULL) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    trust(s, false);
    int rc = sqlite3_prepare_v2(s->db, text, -1, &statement, NULL);
    free(text);
    rc = rc != SQLITE_OK ? failed(run, rc, e) : bind(run, given, statement, e);
    if (rc == 0) {
        int step = step_once(s, statement);

        *ret_count = step == SQLITE_ROW ? (uint32_t)sqlite3_column_count(statement) : 0;
        for (int i = 0; i < (int)*ret_count; i++) {
            const struct cursor *name =
                i < PROCEDURES_PARAMETERS_MAX && names[i].p != NULL ? &names[i] : NULL;
            struct value v;

            if (!sql_bind_column(statement, i, &v)) {
                step = SQLITE_NOMEM;
            }
            command_put_parameter(values, name != NULL ? (const char *)name->p : "",
                                  name != NULL ? cursor_left(name) : 0, &v);
        }
        rc = step == SQLITE_ROW || step == SQLITE_DONE ? buf_check(values, "the arguments of a call", e)
                                                       : failed(run, step, e);
        budget_ended(s->budget, statement);
    }
    sqlite3_finalize(statement);
    trust(s, true);
    return rc;
}

static int run_all(struct run *run, struct cursor sql, struct sql_bind *given, struct error *e);
static int check_foreign_keys(struct run *run, struct error *e);

/* Makes the store that has this procedure, if there is one. */
static int make_store(struct run *run, const struct call_statement *call, struct error *e)
{
    const struct command_sql nothing = {.parameters = 0};
    struct sql_bind given = sql_bind_of(&nothing);
    size_t at = run->result->len;
    struct stores_procedure one;

    if (run->t == NULL || !stores_find_by_rules(call->name, call->name_len, run->s->rules, &one)) {
        return fail_with(run, e);
    }
    struct stores_text tables = stores_tables(&one);
    char *sql = strndup(tables.p, tables.n);
    if (sql == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the SQL of a store");
    }
    char names[2][STORES_NAME_MAX];
    stores_ends(&one, names);
    const uint32_t all = RIGHT_ALL;
    allow_own(run->s, stores_owns(names[0]));
    authorizer_guard(run->s->authorizer, run->rights != NULL ? &all : NULL);
    int rc = run_all(run, cursor_of(sql, tables.n), &given, e);
    guard_command(run);
    allow_own(run->s, false);
    free(sql);
    if (rc == FAILED) {
        char text[300];

        snprintf(text, sizeof text, "conflict: the store of %.*s cannot be made: %s", (int)call->name_len,
                 call->name, run->why);
        rc = fail(run, e, "%s", text);
    }
    cut_result(run, at);
    return rc;
}

/* FAILED: there is none, or its parameters are wrong. */
static int find_procedure(struct run *run, const struct call_statement *call,
                          struct procedure **ret_procedure, struct error *e)
{
    struct procedures *all = run->s->procedures;
    int rc = procedures_find(all, call->name, call->name_len, ret_procedure, e);

    if (rc == Q_NOT_FOUND) {
        rc = make_store(run, call, e);
        rc = rc == 0 ? procedures_find(all, call->name, call->name_len, ret_procedure, e) : rc;
    }
    return rc == Q_NOT_FOUND || rc == Q_SQL ? fail_with(run, e) : rc;
}

/* EXPLAIN CALL: only compiles it. */
static int compile_all(struct run *run, struct procedure *p, struct error *e)
{
    int rc = 0;

    for (unsigned before = UINT32_MAX; rc == 0 && p->statements != before;) {
        before = p->statements;
        rc = compile_next(run, p, e);
    }
    return rc == 0 && has_rules_2(run->s) && procedures_check_parameters(p, e) ? fail_with(run, e) : rc;
}

/* A rule that was added with these VALUES is tried, and that is taken back. */
static int try_rule(struct run *run, const struct buf *values, struct error *e)
{
    const struct command_sql nothing = {.parameters = 0};
    struct sql_bind given = sql_bind_of(&nothing);
    size_t at = run->result->len;
    char *sql = retention_trial(cursor_of(values->data, values->len), run->s->rules);

    if (sql == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a rule");
    }
    int rc = transaction_save(run->t, e) != 0 ? (int)e->code
                                              : run_all(run, cursor_of(sql, strlen(sql)), &given, e);
    sqlite3_free(sql);
    if (rc == 0) {
        rc = check_foreign_keys(run, e);
    }
    if (rc > 0 || transaction_lost(run->t)) {
        return rc;
    }
    cut_result(run, at);
    return transaction_undo(run->t, e) != 0 ? (int)e->code : rc;
}

/* Procedures that need a permission of their own; a name that ends in . or : stands for all that begin so. */
static uint32_t special_right(const char *name, size_t n)
{
    static const struct {
        const char *name;
        uint32_t right;
    } special[] = {{"audit.", RIGHT_AUDIT},
                   {"changes.forget", RIGHT_PRIVACY},
                   {"job.", RIGHT_PROCEDURE},
                   {"rule.", RIGHT_PRIVACY},
                   {"rule:", RIGHT_PRIVACY}};

    for (size_t i = 0; i < sizeof special / sizeof special[0]; i++) {
        size_t len = strlen(special[i].name);

        if (n >= len && memcmp(name, special[i].name, len) == 0) {
            return special[i].right;
        }
    }
    return 0;
}

/* Whether the permission to call NAME is there, also for NAME.ready, which says when to call it. */
static bool names_call(const struct rights *rights, const char *name, size_t n)
{
    return rights_name_call(rights, name, n) ||
           (stores_asks(name, n) && rights_name_call(rights, name, n - strlen(".ready")));
}

/* Whether the sender of the command may call it; if it may only read, it must not write. */
static int check_call(struct run *run, const struct call_statement *call, struct error *e)
{
    const struct rights *rights = run->rights;
    uint32_t special = special_right(call->name, call->name_len);

    if (rights == NULL || run->called != NULL || (rights->bits & (RIGHT_ALL | special)) != 0) {
        return 0;
    }
    if (special == 0) {
        bool may = (rights->bits & RIGHT_EXECUTE) != 0 || names_call(rights, call->name, call->name_len) ||
                   (call->explains && (rights->bits & RIGHT_PROCEDURE) != 0);

        run->may_only_read = !may;
        if (may || (rights->bits & RIGHT_QUERY) != 0) {
            return 0;
        }
    }
    return fail(coded(run, SQLITE_AUTH), e, "permission denied for procedure %.*s",
                (int)(call->name_len < PROCEDURES_NAME_MAX ? call->name_len : PROCEDURES_NAME_MAX),
                call->name);
}

static int call_procedure(struct run *run, const struct call_statement *call, struct sql_bind *given,
                          struct error *e)
{
    struct buf arguments = {.max = SIZE_MAX}, values = {.max = SIZE_MAX};
    struct procedure *p;
    uint32_t count = given->given.parameters;

    int rc = find_procedure(run, call, &p, e);
    if (rc != 0) {
        return rc;
    }
    bool owns = stores_owns(p->tables[0]);
    if (call->explains) {
        allow_own(run->s, owns);
        guard_body(run, p);
        rc = compile_all(run, p, e);
        guard_command(run);
        allow_own(run->s, false);
        result_put_empty(run->result, elapsed_ns(run));
        if (rc != 0 || call->arguments == NULL) {
            return rc;
        }
    }
    if (call->arguments != NULL) {
        count = 0;
        rc = read_arguments(run, call, given, &arguments, &count, e);
    }
    if (rc == 0) {
        struct cursor from =
            call->arguments != NULL ? cursor_of(arguments.data, arguments.len) : given->given.parameter;
        rc = procedures_arguments(p, from, count, &values, &count, e);
        rc = rc == Q_INVALID ? fail_with(run, e) : rc;
    }
    if (rc == 0 && !call->explains) {
        const struct procedure *outer = run->called;

        run->called = p;
        allow_own(run->s, owns);
        guard_body(run, p);
        rc = run_procedure(run, p, &values, count, e);
        guard_command(run);
        allow_own(run->s, false);
        run->called = outer;
        if (rc == 0 && run->t != NULL && stores_adds_rule(call->name, call->name_len)) {
            rc = try_rule(run, &values, e);
        }
    }
    buf_close(&arguments);
    buf_close(&values);
    return rc;
}

/* Whether it is a procedure that writes tables of the store's own: for a reader those are reserved. */
static bool writes_own(const struct call_statement *call)
{
    char names[2][STORES_NAME_MAX];
    struct stores_procedure one;

    if (!stores_find(call->name, call->name_len, &one) || stores_reads(&one)) {
        return false;
    }
    stores_ends(&one, names);
    return stores_owns(names[0]);
}

/* As after a trigger, last_insert_rowid() and changes() are after a call what they were before it. */
static int call_keeping_counters(struct run *run, const struct call_statement *call, struct sql_bind *given,
                                 struct error *e)
{
    if (run->t == NULL || !has_rules_2(run->s)) {
        return call_procedure(run, call, given, e);
    }
    struct command_counters before = determinism_counters(run->s->determinism);
    int rc = call_procedure(run, call, given, e);
    if (rc > 0 || transaction_lost(run->t)) {
        return rc;
    }
    int code = determinism_restore_counters(run->s->determinism, &before);
    return code == SQLITE_OK ? rc : failed(run, code, e);
}

static int run_call(struct run *run, const struct call_statement *call, struct sql_bind *given,
                    struct error *e)
{
    bool before = run->may_only_read;
    int rc = check_call(run, call, e);

    if (run->t != NULL && run->result->max > STORE_CALL_RESULT_MAX) {
        run->result->max = STORE_CALL_RESULT_MAX; /* until the command ends */
    }
    if (rc == 0) {
        rc = call_keeping_counters(run, call, given, e);
        rc = rc == FAILED && run->t == NULL && writes_own(call) ? refuse_write(run, e) : rc;
    }
    run->may_only_read = before;
    return rc;
}

/* The first statement at SQL, if it is one that the rules of this release do in place of SQLite: then SQL
 * moves behind it, and ret_ran is set. Most statements begin with another word. */
static int take_own(struct run *run, struct cursor *sql, struct sql_bind *given, bool *ret_ran,
                    struct error *e)
{
    const char *at = (const char *)sql->p, *end = (const char *)sql->end;
    bool writer = run->s->transaction != NULL;
    struct token_statement first;
    struct call_statement call;

    if (!has_rules_1(run->s) || !token_first_is(at, end, "rollback analyze call explain") ||
        !token_next_statement(&at, end, &first)) {
        return 0;
    }
    bool calls = call_statement_is(&first), analyzes = token_is(&first.word[0], "analyze");
    /* The last statement of a command that is all or nothing. */
    bool undoes = writer && run->together && transaction_control_of(&first) == CONTROL_ROLLBACK &&
                  !is_followed(run, at, end);
    *ret_ran = undoes || calls || (writer && analyzes && statistics_of_all(&first));
    if (!*ret_ran) {
        return 0;
    }
    sql->p = undoes ? sql->end : (const uint8_t *)at;
    run->statement++;
    if (undoes) {
        run->undone = true;
        result_put_empty(run->result, elapsed_ns(run));
        return 0;
    }
    return analyzes ? analyze_all(run, e)
           : call_statement_read(&first, &call)
               ? run_call(run, &call, given, e)
               : fail(run, e, "invalid: write CALL NAME or CALL NAME(ARGUMENT, ...)");
}

/* Compiles and runs the first statement at SQL, which is moved behind it. ret_ran: there was one. */
static int run_next(struct run *run, struct cursor *sql, struct sql_bind *given, bool *ret_ran,
                    struct error *e)
{
    struct sql *s = run->s;
    sqlite3_stmt *statement = NULL;
    struct authorizer_pragma pragma = {.foreign_keys = -1};
    bool wrote = false, is_pragma = s->transaction != NULL && has_rules_1(s) &&
                                    token_first_is((const char *)sql->p, (const char *)sql->end, "pragma");

    int taken = take_own(run, sql, given, ret_ran, e);
    if (*ret_ran) {
        return taken;
    }
    int large = has_rules_1(s) ? check_expansion(run, (const char *)sql->p, (const char *)sql->end, e) : 0;
    if (large != 0) {
        *ret_ran = true;
        return large;
    }
    trust(s, false);
    s->authorizer->pragma = is_pragma ? &pragma : NULL;
    int rc = compile(run, sql, &statement);
    if (rc != SQLITE_OK) {
        rc = failed(run, rc, e);
        *ret_ran = true;
    } else if (statement != NULL) {
        bool followed = is_pragma && is_followed(run, (const char *)sql->p, (const char *)sql->end);

        run->statement++;
        rc = run_statement(run, statement, given, is_pragma ? &pragma : NULL, followed, e);
        wrote = !only_reads(statement);
        budget_ended(s->budget, statement);
        *ret_ran = true;
    }
    sqlite3_finalize(statement);
    s->authorizer->pragma = NULL;
    authorizer_reason(s->authorizer); /* forgotten, so that it does not explain another failure */
    trust(s, true);
    return rc == 0 && wrote ? follow(run, e) : rc;
}

/* Immediate constraints fail their statement; deferred ones would fail the COMMIT of the whole entry. */
static int check_foreign_keys(struct run *run, struct error *e)
{
    return run->t != NULL && !run->s->stays_open && foreign_keys_are_unresolved(run->s->db)
               ? fail(coded(run, SQLITE_CONSTRAINT_FOREIGNKEY), e, FOREIGN_KEYS_FAILED)
               : 0;
}

/* At the end of a command. What ran without enforcement must leave no row without its parent. */
static int check_all_foreign_keys(struct run *run, struct error *e)
{
    int rc = run->together ? check_foreign_keys(run, e) : 0;

    if (rc == 0 && run->unenforced && run->enforces && run->t != NULL &&
        foreign_keys_check(run->s->db, e) != 0) {
        rc = e->code == Q_SQL ? fail_with(run, e) : (int)e->code;
    }
    return rc;
}

/* Whether the text has more than one statement, or a comment before its only one. */
static bool is_script(const char *sql, const char *end)
{
    const char *at = sql;
    struct token_statement first, second;

    return token_next_statement(&at, end, &first) &&
           (sql + strspn(sql, " \t\r\n\f") < first.from || token_next_statement(&at, end, &second));
}

/* In a script, a failure says where: AT is behind the statement before the one that failed. */
static int name_line(struct run *run, const char *sql, const char *at, const char *end, struct error *e)
{
    const char *next = at;
    struct token first;

    if (!has_rules_1(run->s) || !token_next(&next, end, &first) ||
        (at == sql && run->script == NULL && !(has_rules_2(run->s) && is_script(sql, end)))) {
        return FAILED;
    }
    uint64_t line = 1 + run->lines + token_line_ends(sql, first.p);
    return line == 1 ? FAILED : fail(run, e, "%s (line %" PRIu64 ")", run->why, line);
}

/* All statements of SQL, which has a NUL behind its end. */
static int run_all(struct run *run, struct cursor sql, struct sql_bind *given, struct error *e)
{
    const char *begin = (const char *)sql.p, *last = begin;
    size_t at = run->result->len;
    bool ran = false;
    int rc = 0;

    while (rc == 0 && cursor_left(&sql) > 0) {
        bool another = false;
        size_t before = run->result->len;

        last = (const char *)sql.p;
        rc = run_next(run, &sql, given, &another, e);
        if (another && before > at && run->result->failed == Q_OK) {
            /* Only the last statement answers. */
            memmove(run->result->data + at, run->result->data + before, run->result->len - before);
            run->result->len -= before - at;
        }
        ran = ran || another;
    }
    if (rc == 0 && !ran) {
        result_put_empty(run->result, elapsed_ns(run));
    }
    return rc == FAILED ? name_line(run, begin, last, (const char *)sql.end, e) : rc;
}

/* Appends one item, but for FAILED. */
static int run_string(struct run *run, const struct command_sql *text, uint64_t timeout_ms, struct error *e)
{
    struct sql *s = run->s;
    struct sql_bind given = sql_bind_of(text);
    size_t n = cursor_left(&text->sql);

    run->statement = 0;
    if (n >= INT_MAX) {
        return fail(run, e, "statement too long");
    }
    if (check_text(run, &text->sql, run->t != NULL, e)) {
        return fail_with(run, e);
    }
    char *sql = strndup((const char *)text->sql.p, n);
    if (sql == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a statement of %zu bytes", n);
    }
    run->lists_schema = has_rules_1(s) && own_tables_may_show(sql, n);
    run->timeout_ns = timeout_ms * 1000000;
    s->deadline_ns = timeout_ms > 0 ? run->started_ns + run->timeout_ns : 0;
    int rc = run_all(run, cursor_of(sql, n), &given, e);
    s->deadline_ns = 0; /* the connection's next statement may be the store's own */
    free(sql);
    return rc;
}

/* The same for all pieces of the script. Only a failure answers. */
static int run_script(struct run *run, struct error *e)
{
    struct command_sql text = {.parameters = 0};
    size_t at = run->result->len;
    int rc;

    run->last = false;
    do {
        rc = run->script->next(run->script->ctx, &text.sql, e);
        if (rc != 0) {
            return sql_error_is_nodes((enum error_code)rc) ? rc : fail_with(run, e);
        }
        cut_result(run, at);
        rc = cursor_left(&text.sql) > 0 ? run_string(run, &text, 0, e) : 0;
        run->lines += token_line_ends((const char *)text.sql.p, (const char *)text.sql.end);
    } while (rc == 0 && cursor_left(&text.sql) > 0 && run->result->failed == Q_OK);
    return rc;
}

/* ---- streams ---- */

static struct command_counters counters_of(const struct sql *s)
{
    return s->determinism != NULL ? determinism_counters(s->determinism) : s->counters;
}

/* Errors: this node's. */
static int use_stream(struct run *run, const struct command_stream *stream, struct error *e)
{
    struct sql *s = run->s;

    if (s->determinism == NULL) {
        s->counters = stream->counters;
        sqlite3_set_last_insert_rowid(s->db, stream->counters.last_rowid);
        return 0;
    }
    if (run->t != NULL && stream_settings_use(&s->settings, stream->flags, e)) {
        return (int)e->code;
    }
    int rc = determinism_set_counters(s->determinism, &stream->counters);
    return rc == SQLITE_OK ? 0 : sql_error(s->db, rc, "setting the counters", e);
}

static int use_record(struct run *run, const struct command_recorded *recorded, struct cursor *records,
                      struct error *e)
{
    struct command_record record = command_get_record(records);

    determinism_begin(run->s->determinism, record.time_ms, recorded->seed, record.number);
    return use_stream(run, &record.stream, e);
}

/* How a string has ended. TOTAL: total_changes() before it. */
static void put_status(struct run *run, bool has_failed, int64_t total)
{
    struct result_status *status = &run->status;

    *status = (struct result_status){
        .code = has_failed ? (uint32_t)run->code : 0, .writes = run->writes, .counters = counters_of(run->s)};
    status->rows_affected = status->counters.total_changes != total ? (uint64_t)status->counters.changes : 0;
    result_put_status(run->result, elapsed_ns(run), status);
}

static void put_committed(struct run *run, const struct command *command, uint64_t rows_affected)
{
    run->status.rows_affected = rows_affected;
    run->status.answer = command->recorded.answer;
    result_put_write(run->result, 0, run->status.counters.last_rowid, rows_affected);
    result_put_status(run->result, 0, &run->status);
}

/* ---- commands ---- */

/* One string as a unit: done or not done. ret_failed: not. */
static int run_item(struct run *run, const struct command_sql *text, uint64_t timeout_ms, bool savepoint,
                    bool deferred, bool *ret_failed, struct error *e)
{
    struct transaction *t = run->t;
    size_t at = run->result->len;
    int64_t total = counters_of(run->s).total_changes;

    run->started_ns = store_now_ns(run->s->config);
    run->code = SQLITE_ERROR;
    run->writes = false;
    if (savepoint && transaction_save(t, e)) {
        return (int)e->code;
    }
    int rc = run->script != NULL ? run_script(run, e) : run_string(run, text, timeout_ms, e);
    bool lost = t != NULL && transaction_lost(t);
    if (rc == 0 && lost) { /* SQLite does not report each error of a statement that it runs itself */
        rc = fail(run, e, "SQLite rolled the transaction back");
    } else if (rc == 0 && !deferred) {
        rc = check_foreign_keys(run, e);
    }
    if (rc > 0) {
        return rc;
    }
    *ret_failed = rc == FAILED;
    if (rc == FAILED) {
        cut_result(run, at);
        result_put_statement_error(run->result, elapsed_ns(run), run->why);
    }
    if (run->streams) {
        put_status(run, rc == FAILED, total);
    }
    if (!savepoint || lost) {
        return 0;
    }
    return rc == FAILED ? transaction_undo(t, e) : transaction_release(t, e);
}

/* Runs the items; ret_keep: what they did stands. */
static int run_items(struct run *run, const struct command *command, uint64_t timeout_ms, bool *ret_keep,
                     struct error *e)
{
    struct transaction *t = run->t;
    struct cursor statement = command->statement;
    struct cursor records = command->recorded.records;
    size_t at = run->result->len;
    uint64_t rows_affected = 0;
    bool together = run->together, failed_one = false, commits = (command->flags & COMMAND_RECORDED) != 0;
    bool savepoints = t != NULL && !together && command->statements > 1;

    for (uint32_t i = 0; i < command->statements && run->result->failed == Q_OK && !is_long(run->s); i++) {
        struct command_sql text = command_statement(&statement);
        bool item_failed = false;

        run->last = i + 1 == command->statements;
        if (commits) {
            cut_result(run, at);
            if (use_record(run, &command->recorded, &records, e)) {
                return (int)e->code;
            }
        }
        if (cursor_left(&text.sql) == 0) {
            continue;
        }
        if (run->skips_vacuum && vacuum_statement_is(text.sql)) {
            result_put_write(run->result, 0, 0, 0);
            continue;
        }
        if (run_item(run, &text, timeout_ms, savepoints, together, &item_failed, e)) {
            return (int)e->code;
        }
        if (t != NULL && transaction_lost(t)) {
            if (savepoints) {
                result_refuse(run->result, Q_SQL, "%s: this rolled back the whole request", run->why);
            }
            return 0;
        }
        failed_one = failed_one || item_failed;
        rows_affected += run->status.rows_affected;
        if (together && failed_one) {
            break;
        }
    }
    bool refused = false;
    if (!run->undone && (savepoints || !failed_one)) {
        int rc = check_all_foreign_keys(run, e);
        if (rc > 0) {
            return rc;
        }
        refused = rc == FAILED;
    }
    if (commits && !failed_one) {
        cut_result(run, at);
    }
    if (refused && run->streams) { /* as the failure of a further statement, the COMMIT */
        result_put_statement_error(run->result, 0, run->why);
        put_status(run, true, 0);
    } else if (refused) {
        result_refuse(run->result, Q_SQL, "%s", run->why);
    } else if (commits && !failed_one) {
        put_committed(run, command, rows_affected);
    }
    *ret_keep = run->result->failed == Q_OK && !run->undone && !refused && (savepoints || !failed_one);
    return 0;
}

/* What the command changed goes into the change feed. ret_refused: it cannot, so nothing is to be done. */
static int tell_changes(struct run *run, bool *ret_refused, struct error *e)
{
    int rc = run->s->changes != NULL && has_rules_1(run->s) ? changes_end(run->s->changes, e) : 0;

    if (rc == 0 || sql_error_is_nodes((enum error_code)rc)) {
        return rc;
    }
    result_refuse(run->result, e->code, "%s", e->text);
    *ret_refused = true;
    return 0;
}

/* NULL: its sender may do everything. */
static const struct rights *rights_of(const struct command *command)
{
    return (command->flags & COMMAND_RIGHTS) != 0 ? &command->rights : NULL;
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
        .together = (command->flags & COMMAND_TRANSACTION) != 0,
        .qualified = (command->flags & COMMAND_QUALIFY) != 0,
        .rights = rights_of(command),
        .skips_vacuum = (command->flags & COMMAND_DRY) != 0 && vacuum_statement_works(command),
        .streams = (command->flags & (COMMAND_STREAM | COMMAND_RECORDED)) != 0,
        .describes = (command->stream.flags & STREAM_DESCRIBES) != 0,
    };
    int enforces = 0;
    bool keep = false;

    sqlite3_db_config(s->db, SQLITE_DBCONFIG_ENABLE_FKEY, -1, &enforces);
    run.enforces = enforces != 0;

    if (s->budget != NULL) {
        budget_begin(s->budget);
        s->authorizer->statistics = false;
    }
    if (t != NULL && s->changes != NULL && has_rules_1(s) && changes_begin(s->changes, e)) {
        return (int)e->code;
    }
    if (t != NULL && transaction_save(t, e)) {
        return (int)e->code;
    }
    result_put_header(result, RESULT_SQL);
    int rc = s->determinism == NULL || (command->flags & COMMAND_STREAM) != 0
                 ? use_stream(&run, &command->stream, e)
                 : 0;
    rc = rc == 0 ? run_items(&run, command, timeout_ms, &keep, e) : rc;
    free(run.why);
    if (rc == 0 && run.closed) {
        result_refuse(result, Q_CLOSED, "this node is stopping");
    }
    struct error later; /* after an error, too: the entry may be tried again */
    int restored = restore_settings(&run, rc == 0 ? e : &later);
    rc = rc == 0 ? restored : rc;
    if (t != NULL && s->changes != NULL && (rc != 0 || !keep || transaction_lost(t))) {
        changes_forget(s->changes);
    }
    if (rc != 0 || t == NULL || transaction_lost(t)) {
        return rc;
    }
    if (!keep) {
        return transaction_undo(t, e);
    }
    bool refused = false;
    rc = tell_changes(&run, &refused, e);
    if (rc != 0 || transaction_lost(t)) { /* a try was stopped */
        return rc;
    }
    if (refused) {
        return transaction_undo(t, e);
    }
    bool publishes = s->authorizer->statistics && s->rules >= BATCH_RULES_1;
    return (publishes && statement_once(s->db, STATISTICS_PUBLISH_SQL, e)) || digest_settle(s->digest, e)
               ? (int)e->code
               : transaction_release(t, e);
}

static int run_guarded(struct sql *s, const struct command *command, const struct sql_script *script,
                       uint64_t timeout_ms, struct buf *result, struct error *e)
{
    const struct rights *rights = rights_of(command);
    size_t result_max = result->max;

    authorizer_guard(s->authorizer, rights != NULL ? &rights->bits : NULL);
    int rc = run_command(s, command, script, timeout_ms, result, e);
    result->max = result_max;
    authorizer_guard(s->authorizer, NULL);
    return rc;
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

/* Whether CALL can run on this reader: its procedure is here and only reads. */
static bool call_reads(struct sql *s, const struct token_statement *statement, const struct rights *rights)
{
    struct run run = {.s = s, .rights = rights};
    struct call_statement call;
    struct procedure *p = NULL;
    struct error e;
    bool reads = call_statement_read(statement, &call) &&
                 procedures_find(s->procedures, call.name, call.name_len, &p, &e) == 0;

    if (reads) {
        guard_body(&run, p);
    }
    for (unsigned i = 0;
         reads && (i < p->statements || (compile_next(&run, p, &e) == 0 && i < p->statements)); i++) {
        reads = only_reads(p->statement[i]);
    }
    authorizer_guard(s->authorizer, NULL);
    reads = reads && p->statements > 0 && run.why == NULL;
    free(run.why);
    return reads;
}

static bool permits_call(struct run *run, const struct token_statement *statement)
{
    struct call_statement call;
    struct error e;

    run->may_only_read = false;
    return call_statement_read(statement, &call) && check_call(run, &call, &e) == 0 &&
           (!run->may_only_read || call_reads(run->s, statement, run->rights));
}

/* Whether the sender of the command may do all that TEXT does, which has a NUL behind its end; or, if READS,
 * whether it only reads. */
static bool judge_all(struct run *run, struct cursor text, bool reads)
{
    const char *end = (const char *)text.end;
    bool good = true;

    while (good && cursor_left(&text) > 0) {
        sqlite3_stmt *compiled = NULL;
        struct token_statement first;
        const char *at = (const char *)text.p;

        if (token_first_is(at, end, "call explain") && token_next_statement(&at, end, &first) &&
            call_statement_is(&first)) {
            good = reads ? call_reads(run->s, &first, run->rights) : permits_call(run, &first);
            text.p = (const uint8_t *)at;
            if (!reads) {
                guard_command(run);
            }
            continue;
        }
        if (expansion_check(run->s->db, (const char *)text.p, end, has_rules_2(run->s), NULL)) {
            return reads; /* a reader refuses it */
        }
        good = compile(run, &text, &compiled) == SQLITE_OK &&
               (!reads || compiled == NULL || only_reads(compiled));
        sqlite3_finalize(compiled);
    }
    return good;
}

/* The same of all strings of COMMAND. */
static bool judge_command(struct run *run, const struct command *command, bool reads)
{
    struct cursor next = command->statement;
    bool good = true;

    for (uint32_t i = 0; i < command->statements && good; i++) {
        struct cursor text = command_statement(&next).sql;
        size_t n = cursor_left(&text);

        if (command_check_text(&text, NULL) != 0) {
            good = reads; /* it fails, and writes nothing */
            continue;
        }
        char *sql = n < INT_MAX ? strndup((const char *)text.p, n) : NULL;
        good = sql != NULL && judge_all(run, cursor_of(sql, n), reads);
        free(sql);
    }
    authorizer_reason(run->s->authorizer); /* forgotten: it must not explain another statement */
    return good;
}

bool sql_permits(struct sql *s, const struct command *command)
{
    struct run run = {.s = s, .op = command->op, .rights = rights_of(command)};

    if (run.rights == NULL || (run.rights->bits & RIGHT_ALL) != 0) {
        return true;
    }
    guard_command(&run);
    trust(s, false);
    bool permits = judge_command(&run, command, false);
    authorizer_guard(s->authorizer, NULL);
    trust(s, true);
    free(run.why);
    return permits;
}

bool sql_only_reads(struct sql *s, const struct command *command)
{
    struct run run = {.s = s, .rights = rights_of(command)};

    s->deadline_ns = store_now_ns(s->config) + COMPILE_NS;
    bool reads = judge_command(&run, command, true);
    s->deadline_ns = 0;
    return reads;
}
