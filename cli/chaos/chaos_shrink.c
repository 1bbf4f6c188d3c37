#include "cli/chaos/chaos_shrink.h"

enum {
    IDLE_MS = 1000, /* a candidate is without a fault for at most this long, and for this long at its end */
    WINDOW_STEPS = 12,
};

struct search {
    struct chaos_schedule *best;
    chaos_attempter *attempt;
    void *ctx;
    bool has_given_up;
};

/* Tries the best schedule with only the COUNT steps from FIRST on, or without them. True if that fails. */
static bool fails(struct search *s, size_t first, size_t count, bool only)
{
    struct chaos_schedule candidate = {};
    uint64_t busy_until_ms = 0, removed_ms = 0;

    for (size_t i = 0; i < s->best->count; i++) {
        struct chaos_step step = s->best->steps[i];

        if ((i >= first && i < first + count) != only) {
            continue;
        }
        if (step.at_ms - removed_ms > busy_until_ms + IDLE_MS) {
            removed_ms = step.at_ms - busy_until_ms - IDLE_MS;
        }
        step.at_ms -= removed_ms;
        busy_until_ms = step.at_ms + step.for_ms > busy_until_ms ? step.at_ms + step.for_ms : busy_until_ms;
        chaos_schedule_append(&candidate, step);
    }
    candidate.end_ms = busy_until_ms + IDLE_MS < s->best->end_ms ? busy_until_ms + IDLE_MS : s->best->end_ms;

    enum chaos_attempt result = s->has_given_up ? CHAOS_ATTEMPT_GIVES_UP : s->attempt(s->ctx, &candidate);
    s->has_given_up = result == CHAOS_ATTEMPT_GIVES_UP;
    if (result != CHAOS_ATTEMPT_FAILS) {
        chaos_schedule_close(&candidate);
        return false;
    }
    chaos_schedule_close(s->best);
    *s->best = candidate;
    return true;
}

/* The last window comes first, because a run stops at a failure that it sees. */
static void try_windows(struct search *s)
{
    for (size_t end = s->best->count; end > 0 && !s->has_given_up;) {
        size_t count = end < WINDOW_STEPS ? end : WINDOW_STEPS;

        end -= count;
        if (fails(s, end, count, true)) {
            return;
        }
    }
}

bool chaos_shrink(struct chaos_schedule *s, chaos_attempter *attempt, void *ctx)
{
    struct search search = {.best = s, .attempt = attempt, .ctx = ctx};

    if (s->count == 0 || fails(&search, 0, 0, true)) {
        return true;
    }
    if (s->count > (size_t)2 * WINDOW_STEPS) {
        try_windows(&search);
    }
    for (size_t part = s->count; part > 1 && !search.has_given_up;) {
        part = ((part < s->count ? part : s->count) + 1) / 2;
        for (size_t first = 0; first < s->count && part < s->count && !search.has_given_up;) {
            first += fails(&search, first, part, false) ? 0 : part;
        }
    }
    return !search.has_given_up;
}
