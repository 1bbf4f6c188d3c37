/* computed_indexes: the indexes whose entries depend on what SQLite computes. Another SQLite may
 * compute other values, such as round(2.675, 2), and would take the old entries for damage.
 *
 * Threads: that of the connection. */
#ifndef QUORATE_STORAGE_INTEGRITY_COMPUTED_INDEXES_H
#define QUORATE_STORAGE_INTEGRITY_COMPUTED_INDEXES_H

#include <sqlite3.h>
#include <stddef.h>

#include "base/error.h"

/* True if the condition from AT to END does more than compare columns with integers and texts. */
bool computed_indexes_may_differ(const char *at, const char *end);
/* Rebuilds the indexes on expressions and on virtual generated columns, and the partial indexes whose
 * condition does more than compare columns, integers and texts. Errors: SQLite's, with the name of the index;
 * Q_SQL, with the first rowids, if a UNIQUE index now has equal entries. */
[[nodiscard]] int computed_indexes_rebuild(sqlite3 *db, struct error *e);
/* The same for all indexes. */
[[nodiscard]] int computed_indexes_rebuild_all(sqlite3 *db, struct error *e);
/* Runs PRAGMA integrity_check, and gets its first line that is not about the entries of such an index or of
 * one of trigram_indexes.h, truncated to SIZE bytes; "" if there is none. Errors: SQLite's. */
[[nodiscard]] int computed_indexes_check_rest(sqlite3 *db, char *ret_line, size_t size, struct error *e);

#endif
