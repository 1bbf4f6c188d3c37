#include "cluster/context/handover.h"

/* Attempts that are less than this apart count as one handover, so they delay transactions only once. */
enum { PAUSE_MS = 5000 };

static bool was_asked_within(const struct context *c, uint64_t ms)
{
    const struct handover *h = c->handover;

    return h->term == c->raft->term && env_now_ms(c->env) - h->asked_ms < ms;
}

bool handover_may_begin(const struct context *c)
{
    struct handover *h = c->handover;
    uint64_t now = env_now_ms(c->env);

    if (!was_asked_within(c, PAUSE_MS)) {
        h->term = c->raft->term;
        h->since_ms = now;
        if (h->open > 0) {
            context_log(c, "handover_waiting transactions=%u", h->open);
        }
    }
    h->asked_ms = now;
    return h->open == 0 || now - h->since_ms >= HANDOVER_WAIT_MS;
}

bool handover_blocks_transactions(const struct context *c)
{
    return was_asked_within(c, HANDOVER_TRANSFER_MS) &&
           env_now_ms(c->env) - c->handover->since_ms < HANDOVER_WAIT_MS + HANDOVER_TRANSFER_MS;
}
