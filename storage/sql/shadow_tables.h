/* shadow_tables: finds a foreign key, an index or a trigger on the shadow tables of a virtual table.
 *
 * With one, a write to a full-text table overflows the stack:
 * 1. At a savepoint, FTS5 writes its pending data to its shadow tables _data, _idx and _config.
 * 2. With such a user of that table, the write can fail halfway.
 * 3. So SQLite opens a savepoint for the write, which leads to step 1.
 *
 * An R-tree compiles its writes to _node, _rowid and _parent when a connection first uses it. With such a
 * user that can fail, but only on a node that has not used the table yet. */
#ifndef QUORATE_STORAGE_SQL_SHADOW_TABLES_H
#define QUORATE_STORAGE_SQL_SHADOW_TABLES_H

#include <sqlite3.h>

#include "base/buf.h"

struct shadow_user {
    bool of_rtree;
    char name[100];  /* such as "table place" or "trigger t" */
    char table[256]; /* the virtual table */
};

/* Appends each struct shadow_user to USERS, in the order of its fields. The authorizer must trust the caller.
 * Errors: SQLite's. */
[[nodiscard]] int shadow_tables_find_users(sqlite3 *db, struct buf *users, struct error *e);

/* These two know only FTS5, because they run wherever an entry is applied. */

/* False if the statement SQL cannot make such a schema. */
bool shadow_tables_may_matter(const char *sql, size_t n);
/* The authorizer must trust the caller. Errors: Q_INVALID DB has such a schema; SQLite's. */
[[nodiscard]] int shadow_tables_check(sqlite3 *db, struct error *e);

#endif
