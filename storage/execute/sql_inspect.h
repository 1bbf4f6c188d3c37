/* sql_inspect: answers questions about an SQL command by compiling it. Nothing is run. */
#ifndef QUORATE_STORAGE_EXECUTE_SQL_INSPECT_H
#define QUORATE_STORAGE_EXECUTE_SQL_INSPECT_H

#include "storage/command/touched.h"
#include "storage/execute/sql_connection.h"

/* Whether COMMAND's sender may do all that it does. False also if a statement does not compile (any more). On
 * the writer, between commands. */
bool sql_permits(struct sql *s, const struct command *command);

/* Adds the tables that COMMAND, which only reads, needs. Only on a reader. */
void sql_tables(struct sql *s, const struct command *command, struct touched_tables *tables);

/* Whether all statements of COMMAND only read, or do not compile. Only on a reader. */
bool sql_only_reads(struct sql *s, const struct command *command);

#endif
