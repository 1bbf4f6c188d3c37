/* foreign_keys: checks that all rows have their parents, and finds rows that dropping a parent table would
 * change. QUALIFIES is as in table_function.h. */
#ifndef QUORATE_STORAGE_SQLITE_FOREIGN_KEYS_H
#define QUORATE_STORAGE_SQLITE_FOREIGN_KEYS_H

#include <sqlite3.h>

#include "base/buf.h"

/* Checks all foreign keys. One whose parent has no unique index cannot be checked, and is left to the next
 * statement that needs it. The authorizer must trust the caller. Errors: Q_SQL a row has no parent (the text
 * names both tables and the row); others are failures of this node. */
[[nodiscard]] int foreign_keys_check(sqlite3 *db, bool qualifies, struct error *e);
/* True if deferred foreign keys would fail a COMMIT now. */
bool foreign_keys_are_unresolved(sqlite3 *db);
/* Sets SQLite's count of deferred violations to 0. The count is negative after a new parent has resolved an
 * older orphan. It would then hide the next violation, or fail the COMMIT. DEFERS is the value of
 * defer_foreign_keys that is in force. Errors: SQLite's. */
[[nodiscard]] int foreign_keys_reset_count(sqlite3 *db, bool defers, struct error *e);
/* False if this SQLite may keep the count of keys that are declared as deferred until the transaction ends.
 * SQLite 3.40 does so, but commits with a negative count. */
bool foreign_keys_can_reset_count(void);
enum { FOREIGN_KEYS_NAME_MAX = 100 };
/* Finds out whether a DROP of TABLE looks like part of a table rebuild and would change other tables. It
 * looks like a rebuild if the newest table has as many rows, shares a column name, and is not a child of
 * TABLE. From command version 4 on, which QUALIFIES implies, the number of rows may differ if the newest
 * table has half of the columns and TABLE's name within its own, or most columns and a first row from TABLE.
 * Without NEEDS_COPY, each DROP counts. RET_CHILD gets the truncated name of a table that would change, or
 * "". Errors: SQLite's. */
[[nodiscard]] int foreign_keys_find_loss(sqlite3 *db, bool qualifies, bool needs_copy, struct cursor table,
                                         char ret_child[FOREIGN_KEYS_NAME_MAX], struct error *e);
#define FOREIGN_KEYS_FAILED "FOREIGN KEY constraint failed"

#endif
