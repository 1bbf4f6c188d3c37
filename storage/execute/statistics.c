#include "storage/execute/statistics.h"

#include <string.h>

#include "base/buf.h"
#include "storage/sqlite/statement.h"
#include "storage/sqlite/table_function.h"
#include "storage/stores/stores.h"

struct work {
    sqlite3 *db;
    struct authorizer *authorizer;
    struct budget *budget;
};

/* Views and virtual tables hold no rows of their own. */
static const char tables_sql[] = "SELECT name FROM main.sqlite_schema WHERE type = 'table' AND rootpage > 0"
                                 " AND substr(name, 1, 7) <> 'sqlite_' AND substr(name, 1, 8) <> 'quorate_'"
                                 " ORDER BY name";
static const char analyzed_sql[] = "SELECT count(*) FROM main.sqlite_schema WHERE name = 'sqlite_stat1'";
/* Selects the number of a table's indexes, the number of them without statistics, and the table's rows at its
 * last ANALYZE (NULL if never). An empty partial index never has statistics. The primary key of a table
 * WITHOUT ROWID is listed under the table's name. */
#define STATE_SQL(in)                                                                                        \
    "SELECT (SELECT count(*) FROM " in "pragma_index_list(?1)),"                                             \
    " (SELECT count(*) FROM " in "pragma_index_list(?1) AS i WHERE i.partial = 0 AND NOT EXISTS (SELECT 1"   \
    " FROM main.sqlite_stat1 AS s WHERE s.tbl = ?1"                                                          \
    " AND (s.idx = i.name OR (i.origin = 'pk' AND s.idx = ?1)))),"                                           \
    " (SELECT max(CAST(stat AS INTEGER)) FROM main.sqlite_stat1 WHERE tbl = ?1)"
/* The same for a database without sqlite_stat1. */
#define NEW_STATE_SQL(in) "SELECT (SELECT count(*) FROM " in "pragma_index_list(?1)), 1, NULL"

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
static int analyze(const struct work *w, const char *table)
{
    bool follows_leader = w->authorizer->follows_leader;
    int64_t ignored;

    w->authorizer->follows_leader = false;
    authorizer_trust(w->authorizer, false);
    int rc = run_for(w, "ANALYZE main.\"%w\"", table, 0, &ignored);
    authorizer_trust(w->authorizer, true);
    w->authorizer->follows_leader = follows_leader;
    return rc;
}

/* Counts the rows of TABLE, up to LIMIT. */
static int count(const struct work *w, const char *table, int64_t limit, int64_t *ret_rows)
{
    return run_for(w, "SELECT count(*) FROM (SELECT 1 FROM main.\"%w\" LIMIT %lld)", table, limit, ret_rows);
}

/* Analyzes TABLE if it needs it. LEFT: how many rows may still be read. */
static int optimize(const struct work *w, sqlite3_stmt *state, const char *table, int64_t *left)
{
    int64_t rows = 0;
    int rc = sqlite3_bind_text(state, 1, table, -1, SQLITE_STATIC);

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
    return *left >= 0 ? analyze(w, table) : SQLITE_OK;
}

int statistics_run(const struct sql *s, bool optimizes)
{
    const struct work all = {.db = s->db, .authorizer = s->authorizer, .budget = s->budget}, *w = &all;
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
    for (size_t at = 0; rc == SQLITE_OK && at < names.len && left >= 0;) {
        const char *name = (const char *)names.data + at;

        bool is_namesake = sql_can(s, ABILITY_STORE_IDENTITY) && digest_is_namesake(s->digest, name);
        if (is_namesake || !stores_has_table(name)) {
            rc = optimizes ? optimize(w, state, name, &left) : analyze(w, name);
        }
        at += strlen(name) + 1;
    }
    sqlite3_finalize(state);
    buf_close(&names);
    return rc;
}
