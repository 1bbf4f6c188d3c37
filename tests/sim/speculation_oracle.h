/* speculation_oracle: an entry is in the log only if its leader has run exactly these bytes, within the
 * limits, on exactly the state before it. That state was applied when the run began, or the same store had
 * run the entry that the log has at the index before.
 *
 * The linker puts this module between the product's own modules, at store_run_speculatively() and
 * consensus_submit(). The digests show that the run gave the same rows as on other nodes (invariants.h). */
#ifndef QUORATE_TESTS_SIM_SPECULATION_ORACLE_H
#define QUORATE_TESTS_SIM_SPECULATION_ORACLE_H

#include "tests/sim/coverage.h"
#include "tests/sim/group.h"

/* Call it before the nodes start. Both are kept. One simulation at a time. */
void speculation_oracle_start(struct group *g, struct coverage *coverage);

#endif
