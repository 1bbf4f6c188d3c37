#include "storage/sqlite/foreign_keys.h"

#include <string.h>

#include "storage/sqlite/statement.h"
#include "storage/sqlite/table_function.h"

#define CHILDREN_SQL(in)                                                                                     \
    "SELECT DISTINCT m.name FROM main.sqlite_schema AS m, " in "pragma_foreign_key_list(m.name)"             \
    " WHERE m.type = 'table' ORDER BY m.rowid"

static int out_of_memory(struct error *e)
{
    return error_set(e, Q_NOMEM, "out of memory for checking foreign keys");
}

static int foreign_keys_refuse(sqlite3_stmt *row, struct error *e)
{
    const char *child = (const char *)sqlite3_column_text(row, 0),
               *parent = (const char *)sqlite3_column_text(row, 2);

    if (child == NULL || parent == NULL) {
        return out_of_memory(e);
    }
    if (sqlite3_column_type(row, 1) == SQLITE_NULL) {
        return error_set(e, Q_SQL, "FOREIGN KEY constraint failed: a row of table %s has no parent in %s",
                         child, parent);
    }
    return error_set(e, Q_SQL, "FOREIGN KEY constraint failed: row %lld of table %s has no parent in %s",
                     sqlite3_column_int64(row, 1), child, parent);
}

static int check_table(sqlite3 *db, const char *name, struct error *e)
{
    char *sql = sqlite3_mprintf("PRAGMA main.foreign_key_check(\"%w\")", name);
    sqlite3_stmt *rows = NULL;

    if (sql == NULL) {
        return out_of_memory(e);
    }
    int rc = sqlite3_prepare_v2(db, sql, -1, &rows, NULL);
    sqlite3_free(sql);
    if (rc == SQLITE_OK) {
        rc = sqlite3_step(rows);
    }
    int rv = 0;
    if (rc == SQLITE_ROW) {
        rv = foreign_keys_refuse(rows, e);
    } else if (rc != SQLITE_DONE && (rc & 0xff) != SQLITE_ERROR) {
        rv = sql_error(db, rc, "checking foreign keys", e);
    }
    sqlite3_finalize(rows);
    return rv;
}

int foreign_keys_check(sqlite3 *db, bool qualifies, struct error *e)
{
    sqlite3_stmt *children = NULL;
    int rv = statement_new(db, TABLE_FUNCTION_SQL(CHILDREN_SQL, qualifies), &children, e);

    while (statement_next(children, "listing foreign keys", &rv, e)) {
        const char *name = (const char *)sqlite3_column_text(children, 0);
        rv = name != NULL ? check_table(db, name, e) : out_of_memory(e);
    }
    sqlite3_finalize(children);
    return rv;
}

/* ---- rebuilds ---- */

#define NEWEST_SQL(in)                                                                                       \
    "SELECT name FROM (SELECT name FROM main.sqlite_schema WHERE type = 'table'"                             \
    " AND name NOT GLOB 'sqlite_*' AND name NOT GLOB 'quorate_*' ORDER BY rowid DESC LIMIT 1) AS newest"     \
    " WHERE name <> ?1 COLLATE NOCASE AND EXISTS (SELECT 1 FROM " in "pragma_table_info(newest.name)"        \
    " WHERE name IN (SELECT name FROM " in "pragma_table_info(?1)))"                                         \
    " AND NOT EXISTS (SELECT 1 FROM " in "pragma_foreign_key_list(newest.name)"                              \
    " WHERE \"table\" = ?1 COLLATE NOCASE"                                                                   \
    " AND \"from\" NOT IN (SELECT name FROM " in "pragma_table_info(?1)))"
/* Has a row if table ?2 has at least half of the columns of table ?1: the list of these columns, whether they
 * are more than half, and whether the name ?2 contains ?1. Long names are left out to limit the list. */
#define SHARED_SQL(in)                                                                                       \
    "SELECT list, 2 * shared > total, instr(lower(?2), lower(?1)) > 0 FROM (SELECT count(*) AS shared,"      \
    " group_concat('\"' || replace(name, '\"', '\"\"') || '\" COLLATE BINARY') AS list"                      \
    " FROM " in "pragma_table_info(?1) WHERE length(name) <= 100"                                            \
    " AND name COLLATE NOCASE IN (SELECT name FROM " in "pragma_table_info(?2))),"                           \
    " (SELECT count(*) AS total FROM " in "pragma_table_info(?1)) WHERE shared > 0 AND 2 * shared >= total"
#define ACTING_SQL(in)                                                                                       \
    "SELECT m.name, k.\"from\" FROM main.sqlite_schema AS m, " in "pragma_foreign_key_list(m.name) AS k"     \
    " WHERE m.type = 'table' AND m.name <> ?1 COLLATE NOCASE AND k.\"table\" = ?1 COLLATE NOCASE"            \
    " AND k.on_delete IN ('CASCADE', 'SET NULL', 'SET DEFAULT') ORDER BY m.rowid"

/* As statement_ask(), and frees SQL, which comes from sqlite3_mprintf() and may be NULL. */
static int ask_and_free(sqlite3 *db, char *sql, int64_t *ret_answer, struct error *e)
{
    int rv =
        sql != NULL ? statement_ask(db, sql, "looking at foreign keys", ret_answer, e) : out_of_memory(e);

    sqlite3_free(sql);
    return rv;
}

/* Recognizes a COPY that has left out or added rows, by its name or its first row. Columns alone do not
 * suffice: many unrelated tables have `id` and `name`. */
static int resembles(sqlite3 *db, struct cursor table, const char *copy, int64_t *ret_resembles,
                     struct error *e)
{
    const struct cursor name = cursor_of(copy, strlen(copy));
    sqlite3_stmt *shared = NULL;
    int rv = statement_with(db, TABLE_FUNCTION_SQL(SHARED_SQL, true), &shared, e, "tt", &table, &name);

    if (statement_next(shared, "reading the schema", &rv, e)) {
        const char *columns = (const char *)sqlite3_column_text(shared, 0);
        bool has_most = sqlite3_column_int(shared, 1) != 0, has_name = sqlite3_column_int(shared, 2) != 0;

        rv = columns == NULL
                 ? out_of_memory(e)
                 : ask_and_free(db,
                                sqlite3_mprintf("SELECT %d AND EXISTS (SELECT 1 FROM main.\"%w\")",
                                                has_most || has_name, copy),
                                ret_resembles, e);
        if (rv == 0 && *ret_resembles != 0 && !has_name) {
            rv = ask_and_free(db,
                              sqlite3_mprintf("SELECT EXISTS (SELECT 1 FROM main.\"%.*w\" WHERE (%s) IS "
                                              "(SELECT %s FROM main.\"%w\" NOT INDEXED LIMIT 1))",
                                              (int)cursor_left(&table), table.p, columns, columns, copy),
                              ret_resembles, e);
        }
    }
    sqlite3_finalize(shared);
    return rv;
}

static int has_copy(sqlite3 *db, bool qualifies, struct cursor table, int64_t *ret_has, struct error *e)
{
    sqlite3_stmt *newest = NULL;
    int rv = statement_with(db, TABLE_FUNCTION_SQL(NEWEST_SQL, qualifies), &newest, e, "t", &table);

    if (statement_next(newest, "reading the schema", &rv, e)) {
        const char *name = (const char *)sqlite3_column_text(newest, 0);

        rv = name == NULL
                 ? out_of_memory(e)
                 : ask_and_free(db,
                                sqlite3_mprintf("SELECT count(*) > 0 AND count(*) = (SELECT count(*) "
                                                "FROM main.\"%w\") FROM main.\"%.*w\"",
                                                name, (int)cursor_left(&table), table.p),
                                ret_has, e);
        if (rv == 0 && name != NULL && *ret_has == 0 && qualifies) {
            rv = resembles(db, table, name, ret_has, e);
        }
    }
    sqlite3_finalize(newest);
    return rv;
}

int foreign_keys_find_loss(sqlite3 *db, bool qualifies, bool needs_copy, struct cursor table,
                           char ret_child[FOREIGN_KEYS_NAME_MAX], struct error *e)
{
    sqlite3_stmt *children = NULL;
    int64_t is_copied = 0, refers = 0;
    int rv = statement_with(db, TABLE_FUNCTION_SQL(ACTING_SQL, qualifies), &children, e, "t", &table);

    ret_child[0] = '\0';
    while (refers == 0 && statement_next(children, "listing foreign keys", &rv, e)) {
        const char *name = (const char *)sqlite3_column_text(children, 0),
                   *column = (const char *)sqlite3_column_text(children, 1);

        rv = name == NULL || column == NULL
                 ? out_of_memory(e)
                 : ask_and_free(
                       db,
                       sqlite3_mprintf("SELECT EXISTS (SELECT 1 FROM main.\"%w\" WHERE \"%w\" NOT NULL)",
                                       name, column),
                       &refers, e);
        if (rv == 0 && refers != 0 && needs_copy) {
            rv = has_copy(db, qualifies, table, &is_copied, e);
        }
        if (rv == 0 && refers != 0 && (is_copied != 0 || !needs_copy)) {
            sqlite3_snprintf(FOREIGN_KEYS_NAME_MAX, ret_child, "%s", name);
        }
    }
    sqlite3_finalize(children);
    return rv;
}

bool foreign_keys_are_unresolved(sqlite3 *db)
{
    int unresolved = 0, highest;

    sqlite3_db_status(db, SQLITE_DBSTATUS_DEFERRED_FKS, &unresolved, &highest, 0);
    return unresolved != 0;
}

/* The PRAGMA has its effect when it is compiled. To run it would expire all statements. */
static int compile_pragma(sqlite3 *db, const char *sql, struct error *e)
{
    sqlite3_stmt *pragma;

    TRY(statement_new(db, sql, &pragma, e));
    sqlite3_finalize(pragma);
    return 0;
}

/* True if the count is 0 and defer_foreign_keys is off. Only the built-in SQLite reports that
 * (cmake/sqlite_patches/); with any other the answer is false. */
static bool is_known_to_be_reset(sqlite3 *db)
{
    int unresolved, is_reset = 0;

    sqlite3_db_status(db, SQLITE_DBSTATUS_DEFERRED_FKS, &unresolved, &is_reset, 0);
    return is_reset != 0;
}

int foreign_keys_reset_count(sqlite3 *db, bool defers, struct error *e)
{
    if (!is_known_to_be_reset(db)) {
        TRY(compile_pragma(db, "PRAGMA defer_foreign_keys = 0", e));
    }
    return defers ? compile_pragma(db, "PRAGMA defer_foreign_keys = 1", e) : 0;
}

bool foreign_keys_can_reset_count(void)
{
    enum { KNOWN_TO_RESET = 3053000 };

    return sqlite3_libversion_number() >= KNOWN_TO_RESET;
}
