/* bounded: tells SQL commands that surely take little, whatever the tables hold, from those that have to be
 * tried before they go into the log, and tells what cannot be interrupted. It does not run them.
 *
 * It reads the program that SQLite compiles (EXPLAIN), with those of triggers: a statement is bounded if it
 * has no loop but over what it brings itself (VALUES, RETURNING) and over the few rows of sqlite_sequence, no
 * function that makes large values from small ones, no virtual table, and no ROLLBACK. That holds for INSERT
 * ... VALUES, and for UPDATE and DELETE by a unique key. Instructions that are not known count as not
 * bounded, so another SQLite can only make more statements be tried. */
#ifndef QUORATE_STORAGE_EXECUTE_BOUNDED_H
#define QUORATE_STORAGE_EXECUTE_BOUNDED_H

#include <sqlite3.h>
#include <stdbool.h>

#include "storage/command/command.h"

/* Whether all statements of an SQL command are bounded, with the schema as DB has it now. What does not
 * compile is not. The authorizer judges as for a client's statement. SEQUENCE: bounded_sequence(). */
bool bounded_command(sqlite3 *db, const struct command *command, int sequence);
/* Where the table sqlite_sequence begins in the file; 0: there is none. The authorizer trusts the caller. */
int bounded_sequence(sqlite3 *db);

/* Whether STATEMENT asks a virtual table for rows. SQLite cannot be interrupted while a module looks for the
 * next one, and FTS5 may compare the places of many words in one long text. True also if that is unknown. */
bool bounded_not_by_time(sqlite3_stmt *statement);

/* A name for what such a verdict depends on besides the schema: the text of its statements but for the values
 * in it. Never 0. For long texts the values count, too. */
uint64_t bounded_shape(const struct command *command);

#endif
