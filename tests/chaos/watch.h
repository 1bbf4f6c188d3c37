/* watch: polls the /status of every node, and compares what they say at every moment of the run: one leader
 * in a term, terms that never fall, and equal digests at equal indexes. */
#ifndef QUORATE_TESTS_CHAOS_WATCH_H
#define QUORATE_TESTS_CHAOS_WATCH_H

#include "cli/chaos/chaos_run.h"

struct watch;

/* R is kept. Starts a thread for each node, in the caller's network namespace. */
struct watch *watch_start(struct chaos_run *r);
void watch_stop(struct watch *w);

#endif
