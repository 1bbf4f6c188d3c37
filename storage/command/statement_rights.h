/* statement_rights: which of the permissions query and execute a client's SQL needs, judged by its text.
 *
 *     CALL with only values and parameters as arguments   neither; the call itself checks call:NAME
 *     any other CALL, SELECT, VALUES                      query
 *     all others, and any doubtful statement     execute
 *
 * The node that receives the request checks this, so the answer is in no log entry, and needs no command
 * version. Threads: any. */
#ifndef QUORATE_STORAGE_COMMAND_STATEMENT_RIGHTS_H
#define QUORATE_STORAGE_COMMAND_STATEMENT_RIGHTS_H

#include "storage/command/rights.h"

/* RIGHT_QUERY, RIGHT_EXECUTE, both or 0, for all statements of SQL. BEGIN, COMMIT and ROLLBACK need none. */
uint32_t statement_rights_needed(struct cursor sql);
/* True if RIGHTS are enough for what is NEEDED. The permission execute can also read. */
bool statement_rights_suffice(const struct rights *rights, uint32_t needed);

#endif
