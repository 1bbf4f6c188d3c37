/* commit_call: decides which CALLs an open transaction accepts. Such a call runs in the entry of the COMMIT,
 * so the client gets no rows from it. Any thread. */
#ifndef QUORATE_STORAGE_TRANSACTIONS_COMMIT_CALL_H
#define QUORATE_STORAGE_TRANSACTIONS_COMMIT_CALL_H

#include "base/buf.h"
#include "base/error.h"

/* Checks SQL, which is a STEP_CALL, for an entry of COMMAND_VERSION. Errors: Q_SQL, with the reason and an
 * alternative. */
int commit_call_check(struct cursor sql, uint8_t command_version, struct error *e);

#endif
