#include "base/stack.h"

#include <pthread.h>
#include <stdint.h>

size_t stack_left(void)
{
    static thread_local uintptr_t low, high;
    uintptr_t here = (uintptr_t)__builtin_frame_address(0);
    pthread_attr_t attributes;
    void *stack = NULL;
    size_t bytes = 0;

    if (high == 0 && pthread_getattr_np(pthread_self(), &attributes) == 0) {
        pthread_attr_getstack(&attributes, &stack, &bytes);
        pthread_attr_destroy(&attributes);
        low = (uintptr_t)stack;
        high = low + bytes;
    }
    return here < high && here > low ? here - low : 0;
}
