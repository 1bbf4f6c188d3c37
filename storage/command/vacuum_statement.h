/* vacuum_statement: finds the statement VACUUM in a command. It changes no content and works outside of
 * transactions, so it does not go into the log: the node that receives it vacuums the cluster
 * (cluster/vacuum/vacuum.h). */
#ifndef QUORATE_STORAGE_COMMAND_VACUUM_STATEMENT_H
#define QUORATE_STORAGE_COMMAND_VACUUM_STATEMENT_H

#include "storage/command/command.h"

/* True if SQL is VACUUM, or VACUUM main, and nothing else. */
bool vacuum_statement_is(struct cursor sql);
/* True if COMMAND has a VACUUM in a place where it can run, and its account may write. */
bool vacuum_statement_works(const struct command *command);

#endif
