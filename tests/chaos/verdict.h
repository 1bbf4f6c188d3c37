/* verdict: what must hold after the healing. */
#ifndef QUORATE_TESTS_CHAOS_VERDICT_H
#define QUORATE_TESTS_CHAOS_VERDICT_H

#include "cli/chaos/chaos_run.h"
#include "tests/sim/history.h"

/* The clients have stopped. Waits until each node accepts writes, and all have applied the same. Each must
 * then hold what the history (keys and lists) and the bank (transfers) say, and stop after SIGTERM. No log
 * may have a sanitizer's report or the secret. */
void verdict(struct chaos_run *r, const struct history *history);

#endif
