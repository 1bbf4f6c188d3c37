/* commit_call: which CALL an open transaction takes. It runs in the entry of the COMMIT, so the client gets
 * no rows of it. Any thread. */
#ifndef QUORATE_STORAGE_ENGINE_COMMIT_CALL_H
#define QUORATE_STORAGE_ENGINE_COMMIT_CALL_H

#include "base/buf.h"
#include "base/error.h"

/* SQL is a STEP_CALL, for an entry of these RULES. Errors: Q_SQL, with the reason and the way that works. */
int commit_call_check(struct cursor sql, uint8_t command_version, struct error *e);

#endif
