/* queue: runs a call (call.h) through a struct quorate_queue, instead of waiting for it. The loop sees no
 * difference: the call enters, checks call_is_left(), and ends with call_end(). But no caller leaves at a
 * timeout, so the call must end by itself: at its deadline, soon after call_is_left(), and at a stop.
 *
 *     QUEUE_OPTIONS_UNTIL_RETURN(options);
 *     TRY(queue_check(q, done != NULL, e));
 *     struct call *call = ...;      // as for call_wait(), on queue_node(q)
 *     return queue_push(q, call, finish, (call_callback *)done, ctx, e);
 *
 * Threads: any but the loop, unless a function says otherwise. */
#ifndef QUORATE_LIBRARY_QUEUE_H
#define QUORATE_LIBRARY_QUEUE_H

#include "library/call.h"
#include "library/call_options.h"
#include "library/library_result.h"

/* The first statement of a function that submits. Until it returns, OPTIONS replace the call_limits() of the
 * thread, so that a call is made in the same way as for a blocking function. */
#define QUEUE_OPTIONS_UNTIL_RETURN(options)                                                                  \
    const struct call_limits thread_limits __attribute__((cleanup(queue_restore_limits), unused)) =          \
        call_options_use(options)
void queue_restore_limits(const struct call_limits *before);

struct quorate *queue_node(const struct quorate_queue *q);
/* Errors: Q_INVALID if there is no callback, or the options are invalid; Q_CLOSED in a child of fork(). */
[[nodiscard]] int queue_check(const struct quorate_queue *q, bool has_callback, struct error *e);
/* Checks that a transaction or a follower of NODE may use Q. Errors: Q_INVALID. */
[[nodiscard]] int queue_check_node(const struct quorate_queue *q, const struct quorate *node,
                                   struct error *e);
/* Submits CALL, and takes it even after an error. When CALL has ended, FINISH runs once on the thread of the
 * callbacks. It finds DONE and CTX in call->queued, and must call DONE. CALL is released afterwards. A call
 * that is cancelled before it begins, or finds the node stopped, ends with that error and never enters.
 * Errors: Q_BUSY, Q_CLOSED; FINISH does not run then. */
[[nodiscard]] int queue_push(struct quorate_queue *q, struct call *call, void (*finish)(struct call *),
                             call_callback *done, void *ctx, struct error *e);
/* For a FINISH whose DONE is a quorate_callback. Gives it RESULT if RV is 0; otherwise frees RESULT, which
 * may be NULL, and reports call->error. */
void queue_call_back(struct call *call, int rv, struct quorate_result *result);

/* For a call that outlasts the loop of a stopping node, because it has a thread of its own. The loop calls
 * the first function, and uses CALL no more. That thread later calls the second one in place of call_end().
 */
void queue_leave_loop(struct call *call);
void queue_end_without_loop(struct call *call);

#endif
