/* operation_call: runs an operation (operation.h) on the loop, for a queue or for a thread that waits. An
 * operation that calls a procedure may take several steps, and wait for work (stores/work_wait.h).
 *
 * Threads: any but the loop. */
#ifndef QUORATE_LIBRARY_OPERATION_CALL_H
#define QUORATE_LIBRARY_OPERATION_CALL_H

#include "library/call.h"
#include "library/operation.h"
#include "storage/stores/call_statement.h"

/* Makes the call of OP within the call_limits() of this thread, and takes the bytes of its command. Errors,
 * in OP: Q_INVALID, also if the limits have a wait and OP is not one call of a procedure; Q_TOO_BIG; Q_NOMEM.
 */
[[nodiscard]] int operation_call_new(struct quorate *node, struct operation *op, struct call **ret_call);
/* Moves the answer of CALL, which has ended without an error, to R, and parses it. Errors: those of the
 * operation's parser. */
[[nodiscard]] int operation_call_result(struct call *call, struct quorate_result *r, struct error *e);

/* True if SQL is one CALL, and nothing else. */
bool operation_call_read(struct cursor sql, struct call_statement *ret_call);
/* Runs the steps of COMMAND, which is one such CALL, as work_wait_resume() does for CALLS. Returns before the
 * next real call, which the caller makes; or with the final result in the zeroed RET_RESULT. Writes after
 * INDEX wake it. Errors: as those of stream_work_await(). */
[[nodiscard]] int operation_call_await(struct quorate *node, struct buf *command, unsigned calls,
                                       uint64_t index, struct call_result *ret_result, struct error *e);

#endif
