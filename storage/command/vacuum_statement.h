/* vacuum_statement: finds the statement VACUUM in a command. It changes no content and works outside of
 * transactions, so it is not for the log: a node that gets it vacuums the cluster (cluster/vacuum/vacuum.h).
 */
#ifndef QUORATE_STORAGE_COMMAND_VACUUM_STATEMENT_H
#define QUORATE_STORAGE_COMMAND_VACUUM_STATEMENT_H

#include "storage/command/command.h"

/* Whether SQL is VACUUM, or VACUUM main, and nothing else. */
bool vacuum_statement_is(struct cursor sql);
/* Whether COMMAND has it where it works, and from an account that may write. */
bool vacuum_statement_works(const struct command *command);

#endif
