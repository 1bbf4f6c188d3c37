/* audit_search: counts the audit rows that still mention a forgotten subject. A purge does not remove them:
 * the audit records the keys and paths that were written, and no account can change it. */
#ifndef QUORATE_CLI_DATA_AUDIT_SEARCH_H
#define QUORATE_CLI_DATA_AUDIT_SEARCH_H

#include <jansson.h>

#include "cli/net/client.h"

/* Returns an object that the caller releases: "rows" is the count, or null with an "error" if the audit
 * cannot be read. The search is a read, so SUBJECT does not enter the Raft log again. */
json_t *audit_search(struct client *client, const char *subject);
/* Prints a line about FOUND, the result of audit_search(), unless no row mentions the subject. */
void audit_search_print(const json_t *found);

#endif
