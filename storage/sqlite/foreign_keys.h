/* foreign_keys: whether all rows have their parents, and which rows would go with theirs. */
#ifndef QUORATE_STORAGE_SQLITE_FOREIGN_KEYS_H
#define QUORATE_STORAGE_SQLITE_FOREIGN_KEYS_H

#include <sqlite3.h>
#include <stdbool.h>

#include "base/buf.h"

/* Errors: Q_SQL: a row has no parent; the text names both tables and the row. Others are this node's. A
 * foreign key whose parent has no unique index cannot be checked, and is left to the next statement that
 * needs it. The authorizer must trust the caller. */
int foreign_keys_check(sqlite3 *db, struct error *e);
/* Whether deferred ones would fail a COMMIT now. */
bool foreign_keys_are_unresolved(sqlite3 *db);
enum { FOREIGN_KEYS_NAME_MAX = 100 };
/* Whether a DROP of TABLE looks like a part of a rebuild, and would change other tables: the newest table has
 * as many rows, shares a column's name, and is no child of TABLE. RET_CHILD gets a table that would change,
 * cut short, or "". Errors: SQLite's. */
int foreign_keys_find_loss(sqlite3 *db, struct cursor table, char ret_child[FOREIGN_KEYS_NAME_MAX],
                           struct error *e);
#define FOREIGN_KEYS_FAILED "FOREIGN KEY constraint failed"

#endif
