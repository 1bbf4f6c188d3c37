#include "storage/sqlite/foreign_keys.h"

#include "storage/sqlite/statement.h"

static const char children_sql[] =
    "SELECT DISTINCT m.name FROM main.sqlite_schema AS m, pragma_foreign_key_list(m.name)"
    " WHERE m.type = 'table' ORDER BY m.rowid";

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
    rc = rc == SQLITE_OK ? sqlite3_step(rows) : rc;
    rc = rc == SQLITE_ROW                                   ? foreign_keys_refuse(rows, e)
         : rc == SQLITE_DONE || (rc & 0xff) == SQLITE_ERROR ? 0
                                                            : sql_error(db, rc, "checking foreign keys", e);
    sqlite3_finalize(rows);
    return rc;
}

int foreign_keys_check(sqlite3 *db, struct error *e)
{
    sqlite3_stmt *children = NULL;
    int rc = statement_new(db, children_sql, &children, e);

    while (statement_next(children, "listing foreign keys", &rc, e)) {
        const char *name = (const char *)sqlite3_column_text(children, 0);
        rc = name != NULL ? check_table(db, name, e) : out_of_memory(e);
    }
    sqlite3_finalize(children);
    return rc;
}

bool foreign_keys_are_unresolved(sqlite3 *db)
{
    int unresolved = 0, highest;

    sqlite3_db_status(db, SQLITE_DBSTATUS_DEFERRED_FKS, &unresolved, &highest, 0);
    return unresolved != 0;
}
