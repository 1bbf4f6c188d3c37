/* leases: gives nodes read leases and clocks of their own, and checks each lease in true time. */
#ifndef QUORATE_TESTS_SIM_LEASES_H
#define QUORATE_TESTS_SIM_LEASES_H

#include "base/rng.h"
#include "tests/sim/coverage.h"
#include "tests/sim/group.h"

/* A rate for sim_node_clock_rate() within the lease's assumption, and mostly at its limit. */
unsigned leases_clock_rate(struct rng *rng);
/* Draws the lease, which may be none, and the clock rate for one start of NODE. */
void leases_tune(uint64_t seed, struct group_node *node, struct replica_config *config);
/* Makes NODE hand leadership over without any preparation. Returns false if it cannot. */
bool leases_begin_transfer(struct group_node *node);
/* Call it after each event. Fails if a node holds a lease, although a later term has had a leader,
 * or if a thread of its program could make a stale read. */
void leases_check(struct group *g, uint64_t last_led_term, struct coverage *coverage);

#endif
