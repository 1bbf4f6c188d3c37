/* stack: how much of its stack the calling thread has left. */
#ifndef QUORATE_BASE_STACK_H
#define QUORATE_BASE_STACK_H

#include <stddef.h>

/* Bytes. 0: unknown, as on the stack of a coroutine. */
size_t stack_left(void);

#endif
