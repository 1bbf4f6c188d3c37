/* uninterruptible: finds SQL in which SQLite cannot be interrupted for a long time. Such SQL runs on a thread
 * that no other request waits for. */
#ifndef QUORATE_STORAGE_EXECUTE_UNINTERRUPTIBLE_H
#define QUORATE_STORAGE_EXECUTE_UNINTERRUPTIBLE_H

#include <sqlite3.h>

#include "storage/command/command.h"

/* True if an SQL command has thousands of named parameters in a statement. SQLite compares each name with all
 * earlier ones while it compiles. */
bool uninterruptible_compile(const struct command *command);

/* True if STATEMENT reads a virtual table, or if that is unknown. SQLite cannot be interrupted while a module
 * searches for the next row, and FTS5 may compare the positions of many words in one long text. */
bool uninterruptible_step(sqlite3_stmt *statement);

#endif
