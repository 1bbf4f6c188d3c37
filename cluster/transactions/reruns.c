#include "cluster/transactions/reruns.h"

#include "raft_glue/applier.h"

void reruns_poll(struct reruns *r, const struct context *c)
{
    uint64_t now = env_now_ms(c->env), term = c->raft->term;

    if (term != r->term && c->raft->leads) {
        /* A database that is new, or is being upgraded, has had no clients that could come back. */
        bool has_served = applier_position(c->applier)->command_version >= COMMAND_VERSION_MIN;

        *r =
            (struct reruns){.term = term, .since_ms = now, .until_ms = has_served ? now + RERUNS_WAIT_MS : 0};
    }
}

void reruns_expect(struct reruns *r, const struct context *c, const uint8_t id[STREAM_ID_BYTES])
{
    uint64_t until = env_now_ms(c->env) + RERUNS_WAIT_MS;

    reruns_poll(r, c);
    if (until <= r->since_ms + RERUNS_WAIT_MAX_MS && r->count < RERUNS_STREAMS) {
        memcpy(r->stream[r->count++], id, STREAM_ID_BYTES);
        r->until_ms = until;
    }
}

bool reruns_hold(struct reruns *r, const struct context *c, const uint8_t id[STREAM_ID_BYTES])
{
    reruns_poll(r, c);
    if (env_now_ms(c->env) >= r->until_ms) {
        return false;
    }
    for (unsigned i = 0; i < r->count; i++) {
        if (memcmp(r->stream[i], id, STREAM_ID_BYTES) == 0) {
            return false;
        }
    }
    return true;
}
