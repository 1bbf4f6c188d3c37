/* stack: the stack that SQL runs on. Parsers recurse, so a statement can need megabytes of it.
 *
 * A program's thread may have far less, and nothing tells how much: a coroutine's stack can even be a local
 * array of its thread. So the library runs statements on stacks of its own, which all threads share. */
#ifndef QUORATE_BASE_STACK_H
#define QUORATE_BASE_STACK_H

#include <stddef.h>

enum {
    /* The size of each stack here, and of a node's thread, regardless of `ulimit -s`. It is twice as much as
     * the most deeply nested SQL statement needs (storage/sql/expansion.h). */
    THREAD_STACK_BYTES = 8 * 1024 * 1024,
    STACKS_MAX = 16,
};

/* Returns the bytes that are left of a node's thread or of stack_call(); 0 if that is unknown. */
size_t stack_left(void);

/* Calls FUNCTION on this thread, but on a stack of THREAD_STACK_BYTES. Returns false, without a call, if all
 * are in use or there is no memory for one.
 *
 * Signals wait meanwhile, because their handlers may rely on the thread's own stack: garbage collectors scan
 * it from there. */
[[nodiscard]] bool stack_call(void (*function)(void *arg), void *arg);
/* Within stack_call(), runs the handlers of waiting signals on the thread's own stack. It is cheap, because
 * it does so only once for each tick of the kernel's clock. Elsewhere it does nothing. */
void stack_handle_signals(void);

#endif
