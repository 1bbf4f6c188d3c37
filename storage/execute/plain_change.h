/* plain_change: recognizes a CREATE INDEX, DROP or ALTER TABLE ... DROP COLUMN that evaluates no expression.
 * It passes once over a table and only copies its values, so it ends by itself, and a trial would only double
 * its time. Like any write, it runs within limits before it enters the log.
 *
 * It reads the program that SQLite compiles (EXPLAIN). So it also sees the expressions of generated columns,
 * the actions of foreign keys, and virtual tables. An unknown opcode in a loop over a table is not plain. */
#ifndef QUORATE_STORAGE_EXECUTE_PLAIN_CHANGE_H
#define QUORATE_STORAGE_EXECUTE_PLAIN_CHANGE_H

#include "storage/command/command.h"
#include "storage/sql/authorizer.h"

/* True if COMMAND is one such statement. False after a failure. AUTHORIZER is that of DB, and trusts the
 * caller. */
bool plain_change_is(sqlite3 *db, struct authorizer *authorizer, const struct command *command);

#endif
