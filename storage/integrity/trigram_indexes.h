/* trigram_indexes: the full-text indexes that another SQLite fills with other words. The trigram tokenizer of
 * SQLite 3.40 stops at a NUL in a text. That of 3.53 goes on, and takes the old index for damage.
 *
 * Each function reads the texts of all trigram tables. Threads: that of the connection. */
#ifndef QUORATE_STORAGE_INTEGRITY_TRIGRAM_INDEXES_H
#define QUORATE_STORAGE_INTEGRITY_TRIGRAM_INDEXES_H

#include <sqlite3.h>

#include "base/buf.h"

/* Appends the name of each trigram table that has a text with a NUL, and a NUL. Errors: SQLite's. */
[[nodiscard]] int trigram_indexes_find(sqlite3 *db, struct buf *names, struct error *e);
/* Changes nothing, but DB must be writable. Errors: Q_SQL if the index of such a table does not fit its
 * texts; SQLite's. */
[[nodiscard]] int trigram_indexes_check(sqlite3 *db, struct error *e);
/* Rebuilds the indexes that fail this check, which changes the digest. Errors: SQLite's. */
[[nodiscard]] int trigram_indexes_rebuild(sqlite3 *db, struct error *e);

/* Gives the FTS5 table TABLE a COMMAND such as "rebuild". An "integrity-check" includes external content.
 * Returns SQLite's code. */
int full_text_command(sqlite3 *db, const char *table, const char *command);

#endif
