/* failures: stores the seed, the options and the commit of each run that fails, so that it can be repeated.
 *
 * Each run has a file SEED-PID.seed in $XDG_STATE_HOME/quorate/sim-failures (by default below
 * ~/.local/state), in the format of tests/sim/seeds. The file is written before the run, and deleted if the
 * run passes. So it also remains after a crash, or after a run without an end was killed. If it cannot be
 * written, the runs continue with a warning. */
#ifndef QUORATE_TESTS_SIM_FAILURES_H
#define QUORATE_TESTS_SIM_FAILURES_H

#include "tests/sim/life.h"

/* TWICE: the option --twice. */
void failures_begin(uint64_t seed, const struct life_limits *limits, bool twice);
/* If RESULT is a failure, also prints the command that repeats it. */
void failures_end(const struct life_result *result, const struct life_limits *limits, bool twice);

#endif
