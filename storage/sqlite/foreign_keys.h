/* foreign_keys: whether all rows have their parents, after statements that ran without enforcement. */
#ifndef QUORATE_STORAGE_SQLITE_FOREIGN_KEYS_H
#define QUORATE_STORAGE_SQLITE_FOREIGN_KEYS_H

#include <sqlite3.h>
#include <stdbool.h>

#include "base/error.h"

/* Errors: Q_SQL: a row has no parent; the text names both tables and the row. Others are this node's. A
 * foreign key whose parent has no unique index cannot be checked, and is left to the next statement that
 * needs it. The authorizer must trust the caller. */
int foreign_keys_check(sqlite3 *db, struct error *e);
/* Whether deferred ones would fail a COMMIT now. */
bool foreign_keys_are_unresolved(sqlite3 *db);
#define FOREIGN_KEYS_FAILED "FOREIGN KEY constraint failed"

#endif
