#include "storage/older/table_rebuilds.h"

#include <string.h>

#include "base/shorten.h"
#include "storage/sqlite/statement.h"
#include "storage/sqlite/table_function.h"

int table_rebuilds_read(sqlite3 *db, bool *ret_on, struct error *e)
{
    char value[sizeof "off"] = "";

    TRY(statement_ask_text(db, TABLE_REBUILDS_SQL, "reading quorate_state", value, sizeof value, e));
    *ret_on = strcmp(value, "on") == 0;
    return 0;
}

int table_rebuilds_save(sqlite3 *db, bool on, struct error *e)
{
    return statement_once(db,
                          on ? "REPLACE INTO quorate_state VALUES ('table_rebuilds', 'on')"
                             : "DELETE FROM quorate_state WHERE key = 'table_rebuilds'",
                          e);
}

/* ---- the search for a copy ---- */

static int out_of_memory(struct error *e)
{
    return error_set(e, Q_NOMEM, "out of memory for checking foreign keys");
}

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

int table_rebuilds_find_loss(sqlite3 *db, bool qualifies, bool needs_copy, struct cursor table,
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
            shorten_printf(ret_child, FOREIGN_KEYS_NAME_MAX, "%s", name);
        }
    }
    sqlite3_finalize(children);
    return rv;
}
