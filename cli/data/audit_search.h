/* audit_search: says how many rows of the audit still have a subject that was forgotten. No purge removes
 * them: the audit has the keys and the paths that were written, and no account can change it. */
#ifndef QUORATE_CLI_DATA_AUDIT_SEARCH_H
#define QUORATE_CLI_DATA_AUDIT_SEARCH_H

#include <jansson.h>

#include "cli/net/client.h"

/* An object, to be released by the caller: "rows" is their number, or null with an "error" if the audit
 * cannot be read. The search is a read, so SUBJECT does not get into the log again. */
json_t *audit_search(struct client *client, const char *subject);
/* One line about FOUND, of audit_search(); none if no row has the subject. */
void audit_search_print(const json_t *found);

#endif
