/* broken_rules: warns of retention rules whose table or columns a change of the schema has taken away. */
#ifndef QUORATE_CLI_SQL_BROKEN_RULES_H
#define QUORATE_CLI_SQL_BROKEN_RULES_H

#include "cli/net/client.h"

/* Asks the node URL, and shows a note for each such rule. It shows nothing if the node does not answer soon,
 * or if the account may not see the rules. */
void broken_rules_warn(struct client *client, const char *url);

#endif
