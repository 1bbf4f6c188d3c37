/* check_statement: finds the PRAGMAs that check a whole database: foreign_key_check, integrity_check and
 * quick_check. Migrations run them. They take as long as the database is large, and end by themselves, so the
 * timeout of a patient request does not limit them. */
#ifndef QUORATE_STORAGE_COMMAND_CHECK_STATEMENT_H
#define QUORATE_STORAGE_COMMAND_CHECK_STATEMENT_H

#include "storage/command/command.h"

/* True if SQL is one such PRAGMA, and nothing else. */
bool check_statement_is(struct cursor sql);
/* True if COMMAND has statements, and each is such a PRAGMA. */
bool check_statement_is_all(const struct command *command);

#endif
