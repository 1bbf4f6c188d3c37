/* chain_counter: counts for the coverage how often the write lock is passed on
 * (cluster/transactions/chain.h), which no client can see. The linker puts it between the product's
 * modules. */
#ifndef QUORATE_TESTS_SIM_CHAIN_COUNTER_H
#define QUORATE_TESTS_SIM_CHAIN_COUNTER_H

#include "tests/sim/coverage.h"

/* Call it before the nodes start. COVERAGE is kept. One simulation at a time. */
void chain_counter_start(struct coverage *coverage);

#endif
