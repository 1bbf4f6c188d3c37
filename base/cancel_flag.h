/* cancel_flag: an int that a program sets to cancel its call, from another thread or a signal handler. */
#ifndef QUORATE_BASE_CANCEL_FLAG_H
#define QUORATE_BASE_CANCEL_FLAG_H

#include "base/stack.h"

/* FLAG may be NULL. Any thread. A waiting signal is handled first, because its handler may set the flag. */
static inline bool cancel_flag_is_set(const volatile int *flag)
{
    stack_handle_signals();
    return flag != nullptr && __atomic_load_n(flag, __ATOMIC_ACQUIRE) != 0;
}

#endif
