/* new_disks: the last fault of a run, which no cluster survives. A majority of the first members start with
 * empty disks and their old options, while the machines with the data are down or return. None of the former
 * may take part in Raft. */
#ifndef QUORATE_TESTS_SIM_NEW_DISKS_H
#define QUORATE_TESTS_SIM_NEW_DISKS_H

#include "tests/sim/group.h"

/* Call it after all other checks. Does nothing unless all first members still run, and are three or more. */
void new_disks_play(struct group *g, uint64_t seed);

#endif
