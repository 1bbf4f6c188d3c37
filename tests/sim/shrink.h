/* shrink: makes a failing life smaller, step by step, as long as it still fails: fewer kinds of faults, fewer
 * acts, less time, fewer clients. */
#ifndef QUORATE_TESTS_SIM_SHRINK_H
#define QUORATE_TESTS_SIM_SHRINK_H

#include "tests/sim/life.h"

/* LIMITS: what is left out already; changed to the smallest that was found. Prints what it tries.
 * RET_RESULT is that of the smallest run; it has no failure if the seed passes. */
void shrink(uint64_t seed, struct life_limits *limits, struct life_result *ret_result);

#endif
