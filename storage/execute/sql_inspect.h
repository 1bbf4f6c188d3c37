/* sql_inspect: answers questions about an SQL command by compiling it. Nothing is run. */
#ifndef QUORATE_STORAGE_EXECUTE_SQL_INSPECT_H
#define QUORATE_STORAGE_EXECUTE_SQL_INSPECT_H

#include "storage/command/touched.h"
#include "storage/execute/sql_connection.h"

/* True if the sender of COMMAND has the permissions for all its statements. False also if a statement does
 * not compile now. Called on the writer, between commands. */
bool sql_permits(struct sql *s, const struct command *command);

/* Adds the tables that the read-only COMMAND reads to TABLES. Only on a reader. */
void sql_tables(struct sql *s, const struct command *command, struct touched_tables *tables);

/* True if each statement of COMMAND only reads or does not compile. Only on a reader. */
bool sql_only_reads(struct sql *s, const struct command *command);

#endif
