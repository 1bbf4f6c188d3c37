/* sim_fiber: runs a function on a stack of its own, so that it can stop in the middle and go on later. It
 * has its own copy of the program's thread-local variables, as a thread would. Only one fiber runs at a
 * time, and a fiber does not resume another one. */
#ifndef QUORATE_TESTS_LIB_SIM_FIBER_H
#define QUORATE_TESTS_LIB_SIM_FIBER_H

struct sim_fiber;

/* RUN begins in the first sim_fiber_resume(). */
struct sim_fiber *sim_fiber_new(void (*run)(void *ctx), void *ctx);
/* Runs F until it yields. Returns true if its function has returned instead; F is freed then. */
bool sim_fiber_resume(struct sim_fiber *f);
/* Call it inside F: returns to the caller of sim_fiber_resume(). */
void sim_fiber_yield(struct sim_fiber *f);

#endif
