/* operation_call: runs an operation (operation.h) on the loop, for a queue or for a thread that waits. An
 * operation that calls a procedure may take several steps, and wait for work (stores/work_wait.h).
 *
 * Threads: any but the loop. */
#ifndef QUORATE_LIBRARY_OPERATION_CALL_H
#define QUORATE_LIBRARY_OPERATION_CALL_H

#include "library/call.h"
#include "library/operation.h"

/* Makes the call of OP within the call_limits() of this thread, and takes the bytes of its command. Errors,
 * in OP: Q_INVALID, also if the limits have a wait and OP is not one call of a procedure; Q_TOO_BIG; Q_NOMEM.
 */
[[nodiscard]] int operation_call_new(struct quorate *node, struct operation *op, struct call **ret_call);
/* Moves the answer of CALL, which has ended without an error, to R, and parses it. Errors: those of the
 * operation's parser. */
[[nodiscard]] int operation_call_result(struct call *call, struct quorate_result *r, struct error *e);

#endif
