/* call_options: converts struct quorate_call_options to the limits of a call. Threads: any. */
#ifndef QUORATE_LIBRARY_CALL_OPTIONS_H
#define QUORATE_LIBRARY_CALL_OPTIONS_H

#include "node/host/call_limits.h"
#include "node/quorate.h"

/* Copies the timeout, cancel flag and idempotency key from OPTIONS (may be NULL) to RET_LIMITS. If OPTIONS
 * are invalid, RET_LIMITS->invalid gives the reason. */
void call_options_read(const struct quorate_call_options *options, struct call_limits *ret_limits);
/* Sets the calling thread's limits from OPTIONS, and returns the old ones. */
struct call_limits call_options_use(const struct quorate_call_options *options);
/* Undoes call_options_use(), which has returned BEFORE. Returns RV unchanged. */
int call_options_restore(const struct call_limits *before, int rv);
/* Marks the call_limits() of this thread as invalid if they have an idempotency key, which would not prevent
 * a transaction from running twice, or a wait. */
void call_options_refuse_for_transaction(void);

#endif
