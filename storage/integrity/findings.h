/* findings: the lines of PRAGMA integrity_check that may show damage in a store's database. SQL alone can
 * store a row that breaks a constraint, or for which a generated column fails: ALTER TABLE ADD does not check
 * every row. Such a row is no finding. Only the digest shows whether it has changed.
 *
 * If an expression fails, each table is checked alone. That can miss a wrong index: SQLite stops at a table's
 * first failing row or at its 100th line, and 3.40 reads a name that begins with a digit as a limit.
 *
 * Threads: that of the connection; calls block. */
#ifndef QUORATE_STORAGE_INTEGRITY_FINDINGS_H
#define QUORATE_STORAGE_INTEGRITY_FINDINGS_H

#include <sqlite3.h>

#include "base/error.h"

/* Returns 0 to continue, or Q_CORRUPT. It may get the same LINE again. */
typedef int (*findings_judge)(void *ctx, const char *line, struct error *e);

/* Checks DB, and calls JUDGE with each finding. Errors: that of JUDGE; SQLite's. */
[[nodiscard]] int findings_visit(sqlite3 *db, findings_judge judge, void *ctx, struct error *e);

/* True if an expression of the schema can end a check of intact rows with CODE. */
bool findings_is_expression_error(int code);

#endif
