#include "storage/sql/shadow_tables.h"

#include <stdio.h>

#include "storage/sqlite/statement.h"
#include "storage/statement/sql_text.h"

/* A virtual table is one of FTS5, or an R-tree, if it has all three tables. */
static const char users_sql[] =
    "WITH ends (rtree, word) AS (VALUES (0, '_data'), (0, '_idx'), (0, '_config'),"
    "  (1, '_node'), (1, '_rowid'), (1, '_parent')),"
    " shadows AS MATERIALIZED (SELECT rtree, v.name AS owner, lower(v.name) || word AS shadow"
    "  FROM main.sqlite_schema AS v CROSS JOIN ends"
    "  WHERE v.type = 'table' AND v.rootpage = 0 AND NOT EXISTS (SELECT 1 FROM ends AS other"
    "   WHERE other.rtree = ends.rtree"
    "   AND lower(v.name) || other.word NOT IN (SELECT lower(name) FROM main.sqlite_schema))),"
    " uses AS MATERIALIZED (SELECT type || ' ' || name AS user, lower(tbl_name) AS shadow"
    "   FROM main.sqlite_schema WHERE type != 'table' AND EXISTS (SELECT 1 FROM shadows)"
    "  UNION ALL SELECT 'table ' || m.name, lower(k.\"table\")"
    "   FROM main.sqlite_schema AS m CROSS JOIN temp.pragma_foreign_key_list(m.name) AS k"
    "   WHERE m.type = 'table' AND m.rootpage > 0 AND instr(lower(m.sql), 'references')"
    "   AND EXISTS (SELECT 1 FROM shadows))"
    " SELECT DISTINCT rtree, user, owner FROM shadows JOIN uses USING (shadow) ORDER BY 1, 2, 3";

bool shadow_tables_may_matter(const char *sql, size_t n)
{
    const struct cursor text = cursor_of(sql, n);

    return sql_text_is(sql_text_in(text), VERB_CREATE | VERB_ALTER) &&
           (text_holds(text, "fts5") || text_holds(text, "rename") || text_holds(text, "data") ||
            text_holds(text, "idx") || text_holds(text, "config"));
}

int shadow_tables_find_users(sqlite3 *db, struct buf *users, struct error *e)
{
    sqlite3_stmt *rows = NULL;
    int64_t virtual_tables = 0;

    TRY(statement_ask(db, "SELECT count(*) FROM main.sqlite_schema WHERE type = 'table' AND rootpage = 0",
                      "reading the schema", &virtual_tables, e));
    if (virtual_tables == 0) { /* most databases; the long query takes a while to compile */
        return 0;
    }
    int rv = statement_new(db, users_sql, &rows, e);

    while (statement_next(rows, "reading the schema", &rv, e)) {
        struct shadow_user user = {.of_rtree = sqlite3_column_int(rows, 0) != 0};
        const struct cursor name = statement_bytes(rows, 1), table = statement_bytes(rows, 2);

        snprintf(user.name, sizeof user.name, "%.*s", (int)cursor_left(&name), (const char *)name.p);
        snprintf(user.table, sizeof user.table, "%.*s", (int)cursor_left(&table), (const char *)table.p);
        buf_put_bytes(users, &user, sizeof user);
    }
    sqlite3_finalize(rows);
    TRY(rv);
    return buf_check(users, "the users of shadow tables", e);
}

int shadow_tables_check(sqlite3 *db, struct error *e)
{
    struct buf users = {.max = SIZE_MAX / 2};
    int rv = shadow_tables_find_users(db, &users, e);
    const struct shadow_user *first = (const void *)users.data;

    if (rv == 0 && users.len > 0 && !first->of_rtree) {
        rv = error_set(e, Q_INVALID,
                       "%s refers to an internal table of FTS5: its tables _data, _idx and _config allow no "
                       "foreign key, index or trigger",
                       first->name);
    }
    buf_close(&users);
    return rv;
}
