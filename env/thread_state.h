/* thread_state: replaces the settings that a thread inherits from the host program with those that the node
 * needs. With another rounding mode or "flush to zero", a member would store different numbers than the
 * others. With another locale, it might print a decimal comma, which no client parses. */
#ifndef QUORATE_ENV_THREAD_STATE_H
#define QUORATE_ENV_THREAD_STATE_H

#include <fenv.h>
#include <locale.h>

struct thread_state {
    locale_t locale;
    fenv_t floating_point;
};

/* Gives the calling thread the locale "C" and the default floating-point mode, and pauses the program's
 * race detector (race_detector.h). RET_BEFORE gets the old state. */
void thread_state_enter(struct thread_state *ret_before);
void thread_state_leave(const struct thread_state *before);

/* Calls FUNCTION on a program's thread as if it were a node's: with that state and a large stack, and without
 * pthread_cancel(). Returns false, without a call, if stack_call() does. */
[[nodiscard]] bool thread_state_call(void (*function)(void *arg), void *arg);

/* Like thread_state_enter(), but permanent, for a new thread of the node. If the system permits, the thread
 * also gets the process's initial scheduling policy (chrt), and the nice value and CPUs of the main
 * thread. */
void thread_state_reset(void);

#endif
