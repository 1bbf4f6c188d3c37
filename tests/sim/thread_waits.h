/* thread_waits: turns the product's waits for locks, conditions and time into sleeps of the piece of work
 * that waits (sim_work_sleep()). So a thread really waits behind a slow statement. The linker puts it between
 * the product and the C library.
 *
 * It is a violation if the loop has to wait for a piece of work that sleeps. */
#ifndef QUORATE_TESTS_SIM_THREAD_WAITS_H
#define QUORATE_TESTS_SIM_THREAD_WAITS_H

#include "tests/sim/coverage.h"
#include "tests/sim/group.h"

/* Both are kept until thread_waits_end(). One simulation at a time. */
void thread_waits_start(struct group *g, struct coverage *coverage);
void thread_waits_end(void);

#endif
