/* chaos_search: after a failed run, tries the schedules of chaos_shrink.h, each on a new cluster. */
#ifndef QUORATE_CLI_CHAOS_CHAOS_SEARCH_H
#define QUORATE_CLI_CHAOS_CHAOS_SEARCH_H

#include "cli/chaos/chaos_run.h"

/* SCHEDULE has failed with FAILED. Searches for up to BUDGET_MS, and returns true if a shorter schedule has
 * failed in the same way. SCHEDULE and RET_SHORTEST are then those of the shortest, whose directory is in
 * that of FAILED. The reporter of CONFIG gets a note for each attempt. */
bool chaos_search(const struct chaos_config *config, struct chaos_schedule *schedule,
                  const struct chaos_result *failed, uint64_t budget_ms, struct chaos_result *ret_shortest);

#endif
