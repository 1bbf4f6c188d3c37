/* broken_rules: warns about retention rules whose table or columns a schema change has removed. */
#ifndef QUORATE_CLI_SQL_BROKEN_RULES_H
#define QUORATE_CLI_SQL_BROKEN_RULES_H

#include "clients/c/client.h"

/* Asks the node at URL, and prints a note for each retention rule whose table or columns no longer exist.
 * Prints nothing if the node does not answer soon, or if the account may not read the rules. */
void broken_rules_warn(struct client *client, const char *url);

#endif
