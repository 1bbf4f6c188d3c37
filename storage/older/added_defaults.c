#include "storage/older/added_defaults.h"

#include <string.h>

#include "storage/sqlite/dispatch.h"
#include "storage/sqlite/pristine.h"
#include "storage/sqlite/statement.h"

static const char columns_sql[] =
    "SELECT l.name, c.name, c.type, c.dflt_value, l.strict FROM temp.pragma_table_list AS l,"
    " temp.pragma_table_xinfo(l.name) AS c WHERE l.schema = 'main' AND l.type = 'table' AND"
    " c.dflt_value IS NOT NULL ORDER BY l.name, c.cid";

enum { TABLE, COLUMN, TYPE, DEFAULT, IS_STRICT };

static void put_value(struct buf *to, sqlite3_stmt *row)
{
    int type = sqlite3_column_type(row, 0);

    buf_put_u8(to, (uint8_t)type);
    if (type == SQLITE_FLOAT) {
        double real = sqlite3_column_double(row, 0);

        buf_put_bytes(to, &real, sizeof real);
    } else {
        const struct cursor bytes = statement_bytes(row, 0);

        buf_put_bytes(to, bytes.p, cursor_left(&bytes));
    }
}

/* Runs SQL, which adds the column c to the table t, on WHICH, and appends the value of c. Appends nothing if
 * no column with such a default can be added. */
static int try_default(enum which_sqlite which, const char *sql, struct buf *value, struct error *e)
{
    WITH_SQLITE(which);
    sqlite3_stmt *row = NULL;
    sqlite3 *db = NULL;
    int rc = pristine_open(":memory:", SQLITE_OPEN_READWRITE, NULL, &db);

    if (rc == SQLITE_OK) {
        rc = sqlite3_exec(db, sql, NULL, NULL, NULL);
    }
    if (rc == SQLITE_OK) {
        rc = sqlite3_prepare_v2(db, "SELECT c FROM t", -1, &row, NULL);
    }
    if (rc == SQLITE_OK && (rc = sqlite3_step(row)) == SQLITE_ROW) {
        put_value(value, row);
    }
    sqlite3_finalize(row);
    sqlite3_close(db);
    bool lacks_memory = (rc & 0xff) == SQLITE_NOMEM || value->failed != Q_OK;
    return lacks_memory ? error_set(e, Q_NOMEM, "out of memory for a default") : 0;
}

/* FORMAT makes the clause of the default. */
static int compare_default(sqlite3_stmt *column, const char *format, bool *ret_differs, struct error *e)
{
    struct buf linked = {.max = SIZE_MAX}, loaded = {.max = SIZE_MAX};
    const char *type = (const char *)sqlite3_column_text(column, TYPE);
    bool is_any = sqlite3_column_int(column, IS_STRICT) != 0 && sqlite3_stricmp(type, "any") == 0;
    const char *affinity = type == NULL || type[0] == '\0' || is_any ? "BLOB" : type;
    char *clause = sqlite3_mprintf(format, sqlite3_column_text(column, DEFAULT));
    char *sql =
        clause == NULL
            ? NULL
            : sqlite3_mprintf("CREATE TABLE t (a); INSERT INTO t VALUES (0); ALTER TABLE t ADD c \"%w\" %s",
                              affinity, clause);
    int rv =
        sql != NULL ? try_default(LINKED_SQLITE, sql, &linked, e) : error_set(e, Q_NOMEM, "out of memory");

    if (rv == 0) {
        rv = try_default(LOADED_SQLITE, sql, &loaded, e);
    }
    *ret_differs =
        loaded.len > 0 && (linked.len != loaded.len || memcmp(linked.data, loaded.data, loaded.len) != 0);
    sqlite3_free(sql);
    sqlite3_free(clause);
    buf_close(&linked);
    buf_close(&loaded);
    return rv;
}

static bool has_name(const char *text, const char *name)
{
    size_t n = name != NULL ? strlen(name) : 0;

    for (const char *at = text; n > 0 && (at = strstr(at, name)) != NULL; at++) {
        if ((at == text || at[-1] == ' ') && strchr(" ,:", at[n]) != NULL) {
            return true;
        }
    }
    return false;
}

int added_defaults_find(sqlite3 *db, const char *tables, struct buf *names, struct error *e)
{
    sqlite3_stmt *columns = NULL;
    int rv = statement_new(db, columns_sql, &columns, e);

    while (statement_next(columns, "reading the schema", &rv, e)) {
        bool differs = false;

        if (tables != NULL && !has_name(tables, (const char *)sqlite3_column_text(columns, TABLE))) {
            continue;
        }
        /* The schema does not show whether the default had parentheses. */
        rv = compare_default(columns, "DEFAULT %s", &differs, e);
        if (rv == 0 && !differs) {
            rv = compare_default(columns, "DEFAULT (%s\n)", &differs, e);
        }
        if (differs) {
            buf_printf(names, "%s%s.%s", names->len > 0 ? ", " : "", sqlite3_column_text(columns, TABLE),
                       sqlite3_column_text(columns, COLUMN));
        }
    }
    sqlite3_finalize(columns);
    return rv != 0 ? rv : buf_check(names, "the names of columns", e);
}
