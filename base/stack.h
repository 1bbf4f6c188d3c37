/* stack: how much of its stack the calling thread has left. */
#ifndef QUORATE_BASE_STACK_H
#define QUORATE_BASE_STACK_H

#include <stddef.h>

/* Returns the number of bytes; 0 if it is unknown, as on the stack of a coroutine. */
size_t stack_left(void);

#endif
