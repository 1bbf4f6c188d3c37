/* word_checks: checks of a statement's text for what SQLite's authorizer does not report. They run wherever
 * an entry is applied, and old logs hold the statements that they refused. So their results may not change.
 */
#ifndef QUORATE_STORAGE_SQL_WORD_CHECKS_H
#define QUORATE_STORAGE_SQL_WORD_CHECKS_H

#include "base/buf.h"

/* Called before a client's statement is compiled for the writer. Refuses what the authorizer cannot see:
 * REFERENCES or RENAME TO a quorate_* table. A foreign key would let a client's rows block the store's own
 * statements. SQL is N bytes of UTF-8. Errors: Q_DENIED, with a text for the client. */
[[nodiscard]] int word_checks_reserved_names(const char *sql, size_t n, struct error *e);
/* Returns Q_DENIED if the N bytes of SQL create a full text table with a tokenizer that is not built into
 * FTS5. SQLite does not call the authorizer for tokenizers. */
[[nodiscard]] int word_checks_tokenizers(const char *sql, size_t n, struct error *e);
/* True if the N bytes of SQL create a virtual table or rename a table, and have a name with a protected
 * prefix. */
bool word_checks_hides_name(const char *sql, size_t n);

#endif
