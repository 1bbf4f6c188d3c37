/* broken_rules: warns of retention rules whose table or columns a change of the schema has taken away. */
#ifndef QUORATE_NODE_CLI_DATA_BROKEN_RULES_H
#define QUORATE_NODE_CLI_DATA_BROKEN_RULES_H

#include "node/cli/net/client.h"

/* Asks the node URL, and shows a note for each such rule. It shows nothing if the node does not answer soon,
 * or if the account may not see the rules. */
void broken_rules_warn(struct client *client, const char *url);

#endif
