/* unattended: a cluster with standbys and without an operator, in a world of its own. Its nodes fall silent,
 * stop, hand over and lose their disks, one act at a time. What must follow is taken from the manual
 * (docs/run/machines.md); the invariants of invariants.h hold throughout. */
#ifndef QUORATE_TESTS_SIM_UNATTENDED_H
#define QUORATE_TESTS_SIM_UNATTENDED_H

#include "tests/sim/life.h"

/* Adds its figures, its coverage and its failure to RESULT. STORY: prints what happens. */
void unattended_run(uint64_t seed, bool story, struct life_result *result);

#endif
