#include "cli/chaos/chaos_search.h"

#include "cli/chaos/chaos_shrink.h"
#include "cli/common/clock.h"

struct attempts {
    struct chaos_config config;
    struct reporter *reporter;
    const struct chaos_result *failed;
    struct chaos_result shortest;
    unsigned count;
};

static enum chaos_attempt run_attempt(void *ctx, const struct chaos_schedule *candidate)
{
    struct attempts *a = ctx;
    struct chaos_result result;
    struct error e;
    char name[32];

    if (clock_ms() + candidate->end_ms >= a->config.deadline_ms) {
        return CHAOS_ATTEMPT_GIVES_UP;
    }
    snprintf(name, sizeof name, "attempt-%u", ++a->count);
    int rv = chaos_run(&a->config, candidate, a->failed->dir, name, &result, &e);
    bool fails = rv == 0 && result.cause == a->failed->cause;
    const char *outcome = result.cause == NULL ? "passed" : result.failure;
    const char *obsolete = fails ? a->shortest.dir : result.dir;

    reporter_note(a->reporter, "attempt %u, %zu fault%s in %.1f s: %s", a->count, candidate->count,
                  candidate->count == 1 ? "" : "s", (double)candidate->end_ms / 1000,
                  rv != 0 ? e.text : outcome);
    if (obsolete[0] != 0) {
        chaos_run_delete(obsolete);
    }
    if (fails) {
        a->shortest = result;
        return CHAOS_ATTEMPT_FAILS;
    }
    return rv == 0 ? CHAOS_ATTEMPT_PASSES : CHAOS_ATTEMPT_GIVES_UP;
}

bool chaos_search(const struct chaos_config *config, struct chaos_schedule *schedule,
                  const struct chaos_result *failed, uint64_t budget_ms, struct chaos_result *ret_shortest)
{
    struct attempts a = {.config = *config, .reporter = config->reporter, .failed = failed};

    a.config.reporter = NULL;
    a.config.deadline_ms = clock_ms() + budget_ms;
    while (schedule->count > 0 && schedule->steps[schedule->count - 1].at_ms > failed->elapsed_ms) {
        schedule->count--;
    }
    if (!chaos_shrink(schedule, run_attempt, &a)) {
        reporter_note(a.reporter, "the search is incomplete; --shrink sets its time");
    }
    *ret_shortest = a.shortest;
    return a.shortest.cause != NULL;
}
