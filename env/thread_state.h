/* thread_state: what a thread inherits from the program around it, and what the node needs in its place. With
 * another rounding mode or "flush to zero" a member stores other numbers than the others, and no client reads
 * a decimal comma. */
#ifndef QUORATE_ENV_THREAD_STATE_H
#define QUORATE_ENV_THREAD_STATE_H

#include <fenv.h>
#include <locale.h>

struct thread_state {
    locale_t locale;
    fenv_t floating_point;
};

/* Gives the calling thread the locale "C" and the default floating-point mode. RET_BEFORE is what it had. */
void thread_state_enter(struct thread_state *ret_before);
void thread_state_leave(const struct thread_state *before);

/* The same for good, for a new thread of the node. As far as the system permits, it also gets the scheduling
 * policy that the process was started with (chrt), and the nice value and processors of the main thread. */
void thread_state_reset(void);

#endif
