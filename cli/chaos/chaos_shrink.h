/* chaos_shrink: looks for a shorter schedule that still fails.
 *
 * An attempt takes as long as its schedule, so the cheap ones come first: no fault at all, then a few
 * consecutive faults alone. Then it removes ever smaller parts, as delta debugging does. The time that a
 * removed step leaves idle is removed with it. A failure that depends on timing may not recur, so the result
 * is a schedule that has failed once, and not always the shortest. */
#ifndef QUORATE_CLI_CHAOS_CHAOS_SHRINK_H
#define QUORATE_CLI_CHAOS_CHAOS_SHRINK_H

#include "cli/chaos/chaos_schedule.h"

enum chaos_attempt { CHAOS_ATTEMPT_PASSES, CHAOS_ATTEMPT_FAILS, CHAOS_ATTEMPT_GIVES_UP };

/* Runs CANDIDATE, which is borrowed. CHAOS_ATTEMPT_GIVES_UP stops the search. */
typedef enum chaos_attempt chaos_attempter(void *ctx, const struct chaos_schedule *candidate);

/* S has failed. Replaces it with each candidate that fails. Returns true if the search was completed. */
bool chaos_shrink(struct chaos_schedule *s, chaos_attempter *attempt, void *ctx);

#endif
