/* statement_error: the error of a statement that failed, with its reason.
 *
 * A result has only the message of such an error (result.h): results are
 * stored in that form. SQLite itself distinguishes a missing table from wrong syntax only by its message. So
 * this module parses messages, and no other does (docs/internals/decisions/0025-reasons.md). */
#ifndef QUORATE_STORAGE_COMMAND_STATEMENT_ERROR_H
#define QUORATE_STORAGE_COMMAND_STATEMENT_ERROR_H

#include "base/buf.h"
#include "base/error.h"

/* Sets E to Q_SQL, WORDS and their reason. A refusal by assert(..., 'conflict', ...) has the reason
 * Q_CONFLICT, and so on. Returns Q_SQL. */
int statement_error(struct error *e, struct cursor words);
int statement_error_of(struct error *e, const char *words);
/* True if SQLite has stopped at the keyword CALL, in any case. Results of log entries depend on this. */
bool statement_error_is_at_call(const char *words);
/* True if the statement names something that the database does not have. */
bool statement_error_is_missing(const struct error *e);
/* True if a procedure of changes.sql has failed because the followed table is gone. */
bool statement_error_is_of_dropped_table(const struct error *e);
/* True if WORDS report a conflict of a concurrent transaction. */
bool statement_error_is_conflict(const char *words);
/* True if WORDS are SQLite's own for a violated foreign key, without any advice. */
bool statement_error_is_key_violation(const char *words);
/* True if the parent of a foreign key has no unique index for it. */
bool statement_error_is_key_mismatch(const struct error *e);

#endif
