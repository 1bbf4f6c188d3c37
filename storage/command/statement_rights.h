/* statement_rights: which of the permissions query and execute a client's SQL needs, by its words.
 *
 *     CALL with only values and parameters as arguments   neither; the call itself checks call:NAME
 *     any other CALL, SELECT, VALUES                      query
 *     all others, and what is not surely one of these     execute
 *
 * The node that gets the request asks, so the answer is in no entry of the log, and needs no rules. Threads:
 * any. */
#ifndef QUORATE_STORAGE_COMMAND_STATEMENT_RIGHTS_H
#define QUORATE_STORAGE_COMMAND_STATEMENT_RIGHTS_H

#include "storage/command/rights.h"

/* RIGHT_QUERY, RIGHT_EXECUTE, both or 0, for all statements of SQL. BEGIN, COMMIT and ROLLBACK need none. */
uint32_t statement_rights_needed(struct cursor sql);
/* Whether RIGHTS are enough for what is NEEDED. The permission execute can also read. */
bool statement_rights_suffice(const struct rights *rights, uint32_t needed);

#endif
