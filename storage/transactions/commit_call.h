/* commit_call: decides which CALL statements an open transaction accepts. An accepted call does not run until
 * the COMMIT is applied, so the client gets no rows from it.
 *
 * Threads: any. */
#ifndef QUORATE_STORAGE_TRANSACTIONS_COMMIT_CALL_H
#define QUORATE_STORAGE_TRANSACTIONS_COMMIT_CALL_H

#include "base/buf.h"
#include "base/error.h"

/* Checks SQL, a step of the kind STEP_CALL, for a log entry of COMMAND_VERSION. Errors: Q_SQL if the call is
 * refused; the message gives the reason and an alternative. */
[[nodiscard]] int commit_call_check(struct cursor sql, uint8_t command_version, struct error *e);

#endif
