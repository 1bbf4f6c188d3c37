/* node_faults: the product's kinds of faults (cli/chaos/chaos_faults.h), adapted for a test of the node
 * itself. Some last longer than any timeout, and those that make a node exit check how it does. */
#ifndef QUORATE_TESTS_CHAOS_NODE_FAULTS_H
#define QUORATE_TESTS_CHAOS_NODE_FAULTS_H

#include "cli/chaos/chaos_run.h"

void node_faults_add(struct chaos_kinds *kinds);
/* Sends SIGTERM to node I, and fails the run unless the node exits with status 0. */
void node_faults_stop(struct chaos_run *r, unsigned i);

#endif
