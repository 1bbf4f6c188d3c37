/* sizes: small limits in place of large data. A seed draws the sizes of the product that only a large
 * database would reach, so that a few kilobytes make a cache spill, a checkpoint take steps, or a write go in
 * parts. None of these sizes changes what an entry does, so in some seeds each start of a node has other
 * ones. */
#ifndef QUORATE_TESTS_SIM_SIZES_H
#define QUORATE_TESTS_SIM_SIZES_H

#include "tests/sim/coverage.h"
#include "tests/sim/group.h"
#include "tests/sim/ledger.h"

/* Sets the sizes for the next start of NODE in CONFIG, and prints them if the group prints what happens. */
void sizes_draw(uint64_t seed, struct group_node *node, struct replica_config *config);
/* Counts what the small sizes have caused. Call it once, at the end of a run. */
void sizes_count(const struct group *g, const struct ledger *ledger, struct coverage *coverage);

#endif
