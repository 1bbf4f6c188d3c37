#include "storage/execute/statistics.h"

#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "storage/functions/determinism.h"
#include "storage/sqlite/statement.h"
#include "storage/sqlite/table_function.h"
#include "storage/stores/stores.h"

/* After each ANALYZE statement, SQLite reloads all statistics. One statement for all tables needs too much
 * memory. */
enum { TABLES_AT_ONCE = 500 };

struct work {
    sqlite3 *db;
    struct authorizer *authorizer;
    struct budget *budget;
    bool is_one_by_one; /* older entries count the instructions of one statement for each table */
    struct buf chosen;  /* of const char *: the tables that are still to be analyzed, sorted */
};

struct tables {
    const char *const *name; /* sorted */
    size_t count;
};

/* A copy of a row of sqlite_stat1. Clients can store any value there. */
enum { ROW_COLUMNS = 3 };
struct row {
    sqlite3_value *column[ROW_COLUMNS];
};

/* Views and virtual tables hold no rows of their own. */
static const char tables_sql[] = "SELECT name FROM main.sqlite_schema WHERE type = 'table' AND rootpage > 0"
                                 " AND substr(name, 1, 7) <> 'sqlite_' AND substr(name, 1, 8) <> 'quorate_'"
                                 " ORDER BY name";
static const char analyzed_sql[] = "SELECT count(*) FROM main.sqlite_schema WHERE name = 'sqlite_stat1'";
/* Selects the number of a table's indexes, the number of them without statistics, and the table's rows at its
 * last ANALYZE (NULL if never). An empty partial index never has statistics. The primary key of a table
 * WITHOUT ROWID is listed under the table's name. sqlite_stat1 has no index, so ?2 and ?3 are the first and
 * the last rowid of the table's statistics. */
#define STATE_SQL(in)                                                                                        \
    "SELECT (SELECT count(*) FROM " in "pragma_index_list(?1)),"                                             \
    " (SELECT count(*) FROM " in "pragma_index_list(?1) AS i WHERE i.partial = 0 AND NOT EXISTS (SELECT 1"   \
    " FROM main.sqlite_stat1 AS s WHERE s.tbl = ?1 AND s.rowid BETWEEN ?2 AND ?3"                            \
    " AND (s.idx = i.name OR (i.origin = 'pk' AND s.idx = ?1)))),"                                           \
    " (SELECT max(CAST(stat AS INTEGER)) FROM main.sqlite_stat1 WHERE tbl = ?1"                              \
    " AND rowid BETWEEN ?2 AND ?3)"
/* The same for a database without sqlite_stat1. */
#define NEW_STATE_SQL(in) "SELECT (SELECT count(*) FROM " in "pragma_index_list(?1)), 1, NULL, ?3"
static const char rowids_sql[] = "SELECT tbl, min(rowid), max(rowid) FROM main.sqlite_stat1"
                                 " WHERE typeof(tbl) = 'text' GROUP BY tbl ORDER BY tbl";

/* Steps STATEMENT, which has one row at most, and finalizes it. ret_integer may be NULL. */
static int run_statistics(const struct work *w, sqlite3_stmt *statement, int64_t *ret_integer)
{
    int rc = budget_step(w->budget, statement);

    if (rc == SQLITE_ROW) {
        *ret_integer = sqlite3_column_int64(statement, 0);
        rc = SQLITE_DONE;
    }
    budget_ended(w->budget, statement);
    sqlite3_finalize(statement);
    if (rc != SQLITE_DONE) {
        return rc;
    }
    return budget_exceeded(w->budget) ? SQLITE_INTERRUPT : SQLITE_OK;
}

/* FORMAT has %w for the name of a table, optionally followed by %lld for LIMIT. */
static int run_for(const struct work *w, const char *format, const char *table, int64_t limit,
                   int64_t *ret_integer)
{
    sqlite3_stmt *statement = NULL;
    char *sql = sqlite3_mprintf(format, table, limit);
    int rc = sql != NULL ? sqlite3_prepare_v2(w->db, sql, -1, &statement, NULL) : SQLITE_NOMEM;

    sqlite3_free(sql);
    return rc == SQLITE_OK ? run_statistics(w, statement, ret_integer) : rc;
}

/* Runs as a client's statement, so that the authorizer records the change of statistics. It is compiled
 * within a step (run.h), so each node must refuse it alike. */
static int run_analyze(const struct work *w, const char *format, const char *table)
{
    bool follows_leader = w->authorizer->follows_leader;
    int64_t ignored;

    w->authorizer->follows_leader = false;
    authorizer_trust(w->authorizer, false);
    int rc = run_for(w, format, table, 0, &ignored);
    authorizer_trust(w->authorizer, true);
    w->authorizer->follows_leader = follows_leader;
    return rc;
}

/* ---- analyzing many tables at once ---- */

static int compare_name(const void *name, const void *element)
{
    return strcmp(name, *(const char *const *)element);
}

static bool is_among(const void *ctx, const char *table)
{
    const struct tables *tables = ctx;

    return bsearch(table, tables->name, tables->count, sizeof tables->name[0], compare_name) != NULL;
}

/* Appends a struct row to ROWS for each row of SQL, except those of the tables in LEFT_OUT, which may be
 * NULL. */
static int copy_rows(const struct work *w, const char *sql, const struct tables *left_out, struct buf *rows)
{
    sqlite3_stmt *from = NULL;
    int rc = sqlite3_prepare_v2(w->db, sql, -1, &from, NULL);

    while (rc == SQLITE_OK && (rc = sqlite3_step(from)) == SQLITE_ROW) {
        bool is_named = left_out != NULL && sqlite3_column_type(from, 0) == SQLITE_TEXT;
        const char *table = is_named ? (const char *)sqlite3_column_text(from, 0) : "";

        rc = table != NULL ? SQLITE_OK : SQLITE_NOMEM;
        if (rc != SQLITE_OK || (is_named && is_among(left_out, table))) {
            continue;
        }
        buf_put_zeros(rows, sizeof(struct row));
        rc = rows->failed == Q_OK ? SQLITE_OK : SQLITE_NOMEM;
        for (int i = 0; rc == SQLITE_OK && i < ROW_COLUMNS; i++) {
            struct row *last = (struct row *)(void *)(rows->data + rows->len) - 1;

            last->column[i] = sqlite3_value_dup(sqlite3_column_value(from, i));
            rc = last->column[i] != NULL ? SQLITE_OK : SQLITE_NOMEM;
        }
    }
    sqlite3_finalize(from);
    return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* Replaces the content of sqlite_stat1, and makes the planner read it. */
static int store_rows(const struct work *w, const struct row *row, size_t count)
{
    sqlite3_stmt *insert = NULL;
    int rc = sqlite3_exec(w->db, "DELETE FROM main.sqlite_stat1", NULL, NULL, NULL);

    if (rc == SQLITE_OK) {
        rc = sqlite3_prepare_v2(w->db, "INSERT INTO main.sqlite_stat1 VALUES (?, ?, ?)", -1, &insert, NULL);
    }
    for (size_t at = 0; rc == SQLITE_OK && at < count; at++) {
        for (int i = 0; rc == SQLITE_OK && i < ROW_COLUMNS; i++) {
            rc = sqlite3_bind_value(insert, i + 1, row[at].column[i]);
        }
        rc = rc == SQLITE_OK ? statement_run(insert) : rc;
    }
    sqlite3_finalize(insert);
    return rc == SQLITE_OK ? sqlite3_exec(w->db, "ANALYZE main.sqlite_schema", NULL, NULL, NULL) : rc;
}

/* ANALYZE of a database deletes all statistics, and takes the tables in an order that differs between nodes.
 * So this stores the statistics of the other tables again, and then the new ones by name. */
static int analyze_chosen(const struct work *w, bool has_statistics)
{
    const struct tables all = {(const void *)w->chosen.data, w->chosen.len / sizeof(const char *)};
    struct buf rows = {.max = SIZE_MAX};
    int rc = SQLITE_OK;

    if (has_statistics) {
        rc = copy_rows(w, "SELECT tbl, idx, stat FROM main.sqlite_stat1 ORDER BY rowid", &all, &rows);
    }
    for (size_t at = 0; rc == SQLITE_OK && at < all.count; at += TABLES_AT_ONCE) {
        struct tables some = {all.name + at,
                              all.count - at < TABLES_AT_ONCE ? all.count - at : TABLES_AT_ONCE};

        authorizer_limit_analyze(w->authorizer, is_among, &some);
        rc = run_analyze(w, "ANALYZE main", NULL);
        authorizer_limit_analyze(w->authorizer, NULL, NULL);
        if (rc == SQLITE_OK) {
            rc =
                copy_rows(w, "SELECT tbl, idx, stat FROM main.sqlite_stat1 ORDER BY tbl, rowid", NULL, &rows);
        }
    }
    const struct row *row = (const void *)rows.data;
    size_t count = rows.len / sizeof *row;
    if (rc == SQLITE_OK) {
        rc = store_rows(w, row, count);
    }
    for (size_t i = 0; i < count * ROW_COLUMNS; i++) {
        sqlite3_value_free(row[i / ROW_COLUMNS].column[i % ROW_COLUMNS]);
    }
    buf_close(&rows);
    return rc;
}

/* ---- choosing tables ---- */

/* Analyzes TABLE now, or keeps it for analyze_chosen(). */
static int choose(struct work *w, const char *table)
{
    if (w->is_one_by_one) {
        return run_analyze(w, "ANALYZE main.\"%w\"", table);
    }
    buf_put_bytes(&w->chosen, (const void *)&table, sizeof table);
    return w->chosen.failed == Q_OK ? SQLITE_OK : SQLITE_NOMEM;
}

/* Counts the rows of TABLE, up to LIMIT. */
static int count(const struct work *w, const char *table, int64_t limit, int64_t *ret_rows)
{
    return run_for(w, "SELECT count(*) FROM (SELECT 1 FROM main.\"%w\" LIMIT %lld)", table, limit, ret_rows);
}

/* The result of rowids_sql, which is read once, in the order of the names. */
struct rowids {
    sqlite3_stmt *rows; /* NULL: the statistics of a table may be anywhere */
    int rc;             /* of the last step */
};

/* Binds the parameters of STATE_SQL. */
static int bind_state(sqlite3_stmt *state, const char *table, struct rowids *r)
{
    if (r->rows == NULL) {
        return statement_bind(state, "sii", table, INT64_MIN, INT64_MAX);
    }
    for (; r->rc == SQLITE_ROW; r->rc = sqlite3_step(r->rows)) {
        const char *name = (const char *)sqlite3_column_text(r->rows, 0);

        if (name == NULL) {
            return SQLITE_NOMEM;
        }
        if (strcmp(name, table) == 0) {
            return statement_bind(state, "sii", table, (int64_t)sqlite3_column_int64(r->rows, 1),
                                  (int64_t)sqlite3_column_int64(r->rows, 2));
        }
        if (strcmp(name, table) > 0) {
            break;
        }
    }
    return r->rc == SQLITE_ROW || r->rc == SQLITE_DONE
               ? statement_bind(state, "sii", table, INT64_C(1), INT64_C(0))
               : r->rc;
}

/* Chooses TABLE if it needs statistics. LEFT: how many rows may still be read. */
static int optimize(struct work *w, sqlite3_stmt *state, struct rowids *rowids, const char *table,
                    int64_t *left)
{
    int64_t rows = 0;
    int rc = bind_state(state, table, rowids);

    if (rc == SQLITE_OK) {
        rc = sqlite3_step(state);
    }
    int64_t each = sqlite3_column_int64(state, 0) + 1, had = sqlite3_column_int64(state, 2);
    bool lacks = sqlite3_column_int64(state, 1) > 0 || sqlite3_column_type(state, 2) == SQLITE_NULL;
    statement_end(state);
    if (rc != SQLITE_ROW) {
        return rc;
    }
    if (!lacks && had > STATISTICS_ROWS_SMALL) {
        return SQLITE_OK;
    }
    int64_t most = STATISTICS_ROWS_MAX / each;
    rc = count(w, table, lacks ? most + 1 : 10 * had, &rows);
    bool needs = lacks ? rows > 0 && rows <= most : rows >= 10 * had || 10 * rows <= had;
    if (rc != SQLITE_OK || !needs) {
        return rc;
    }
    *left -= rows * each;
    return *left >= 0 ? choose(w, table) : SQLITE_OK;
}

int statistics_run(const struct sql *s, bool optimizes)
{
    struct work all = {.db = s->db,
                       .authorizer = s->authorizer,
                       .budget = s->budget,
                       .is_one_by_one = !sql_can(s, ABILITY_REFUSALS),
                       .chosen.max = SIZE_MAX};
    struct work *w = &all;
    struct rowids rowids = {};
    int64_t left = STATISTICS_ROWS_MAX, analyzed = 0;
    sqlite3_stmt *state = NULL;
    struct buf names = {.max = SIZE_MAX};

    if (s->tracker != NULL) {
        s->tracker->into->is_unknown = true; /* it reads tables that no statement of the client names */
    }
    authorizer_trust(w->authorizer, true);
    int rc = statement_names(w->db, tables_sql, &names);
    if (rc == SQLITE_OK) {
        rc = run_for(w, analyzed_sql, NULL, 0, &analyzed);
    }
    if (rc == SQLITE_OK) {
        bool qualifies = sql_can(s, ABILITY_TABLE_FUNCTIONS);
        const char *sql = analyzed > 0 ? TABLE_FUNCTION_SQL(STATE_SQL, qualifies)
                                       : TABLE_FUNCTION_SQL(NEW_STATE_SQL, qualifies);

        rc = sqlite3_prepare_v2(w->db, sql, -1, &state, NULL);
    }
    if (rc == SQLITE_OK && optimizes && analyzed > 0 && !w->is_one_by_one) {
        rc = sqlite3_prepare_v2(w->db, rowids_sql, -1, &rowids.rows, NULL);
        rowids.rc = rc == SQLITE_OK ? sqlite3_step(rowids.rows) : rc;
    }
    for (size_t at = 0; rc == SQLITE_OK && at < names.len && left >= 0;) {
        const char *name = (const char *)names.data + at;

        bool is_namesake =
            sql_can(s, ABILITY_STORE_IDENTITY) && digest_table_of(s->digest, name)->is_namesake;
        if (is_namesake || !stores_has_table(name)) {
            rc = optimizes ? optimize(w, state, &rowids, name, &left) : choose(w, name);
        }
        at += strlen(name) + 1;
    }
    sqlite3_finalize(rowids.rows);
    sqlite3_finalize(state);
    if (rc == SQLITE_OK && w->chosen.len > 0) {
        const struct command_counters counters = determinism_counters(s->determinism);

        rc = analyze_chosen(w, analyzed > 0);
        rc = rc == SQLITE_OK ? determinism_set_counters(s->determinism, &counters) : rc;
    }
    buf_close(&w->chosen);
    buf_close(&names);
    return rc;
}
