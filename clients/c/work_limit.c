#include "clients/c/work_limit.h"

#include <inttypes.h>
#include <string.h>

#include "clients/c/answer.h"
#include "env/clock.h"

enum { LOOKS = 10, STAGE_MAX = 48, SHOW_MS = 2000 };

void work_limit_start(struct work_limit *limit)
{
    limit->since_ms = limit->looked_ms = clock_ms();
}

uint64_t work_limit_turn_ms(const struct work_limit *limit, uint64_t most_ms)
{
    uint64_t spent_ms = clock_ms() - limit->since_ms;
    uint64_t left_ms = spent_ms < limit->ms ? limit->ms - spent_ms : 1;

    return left_ms < most_ms ? left_ms : most_ms;
}

bool work_limit_is_over(struct work_limit *limit, bool (*is_working)(void *ctx), void *ctx)
{
    uint64_t now = clock_ms();
    bool is_due = now - limit->looked_ms >= limit->ms / LOOKS || now - limit->since_ms >= limit->ms;

    if (limit->is_default && is_due) {
        limit->looked_ms = now;
        limit->since_ms = is_working(ctx) ? now : limit->since_ms;
    }
    return now - limit->since_ms >= limit->ms;
}

/* ---- telling from /status whether a node is making progress ---- */

bool work_disk_hangs(const json_t *own)
{
    return answer_flag(json_object_get(own, "disk"), "hangs");
}

bool work_disk_is_full(const json_t *own)
{
    return answer_flag(json_object_get(own, "disk"), "full");
}

static bool can_write(const json_t *own)
{
    return own != NULL && !work_disk_hangs(own) && !work_disk_is_full(own);
}

static bool needs_snapshot(const json_t *own)
{
    return strcmp(answer_text(json_object_get(own, "shipment"), "role"), "target") == 0;
}

bool work_node_catches_up(const json_t *own)
{
    if (!can_write(own)) {
        return false;
    }
    /* A node that is only requesting a snapshot (state "asking") does not count as making progress, because a
     * stalled transfer returns to that state. */
    if (needs_snapshot(own)) {
        return strcmp(answer_text(json_object_get(own, "shipment"), "state"), "asking") != 0;
    }
    return !answer_flag(own, "ready") && !answer_flag(own, "fenced") &&
           answer_number(own, "applied") < answer_number(own, "commit");
}

bool work_cluster_catches_up(void *endpoints)
{
    bool catches_up = false, waits = false, takes = false;
    struct cluster_view view;
    struct error ignored;

    (void)cluster_view_of(endpoints, &view, &ignored);
    for (const struct node_view *n = view.nodes; n < view.nodes + view.count; n++) {
        if (!n->removed && can_write(n->own)) {
            catches_up = catches_up || work_node_catches_up(n->own);
            waits = waits || needs_snapshot(n->own);
            takes = takes || json_object_get(n->own, "taking") != NULL;
        }
    }
    cluster_view_close(&view);
    return catches_up || (waits && takes);
}

/* Reports how much of a snapshot node N has received. Returns false if N is not receiving one. */
static bool show_receiver(struct reporter *reporter, const struct node_view *n)
{
    const json_t *s = json_object_get(n->own, "shipment");
    uint64_t chunks = answer_number(s, "chunks"), bytes = answer_number(s, "bytes");
    uint64_t done = answer_number(s, "chunks_reused") + answer_number(s, "chunks_fetched");
    char stage[STAGE_MAX];

    if (!needs_snapshot(n->own) || chunks == 0) {
        return false;
    }
    snprintf(stage, sizeof stage, "node %" PRIu64 " gets a snapshot", n->id);
    reporter_step(reporter, (struct reporter_step){
                                .stage = stage, .bytes = bytes / chunks * done, .bytes_total = bytes});
    return true;
}

void work_show_transfer(struct work_transfer *t, const struct endpoints *endpoints)
{
    struct cluster_view view;
    struct error ignored;

    if (clock_ms() < t->look_ms) {
        return;
    }
    if (t->look_ms != 0) {
        (void)cluster_view_of(endpoints, &view, &ignored);
        for (unsigned i = 0; i < view.count && !show_receiver(t->reporter, &view.nodes[i]); i++) {
        }
        cluster_view_close(&view);
    }
    t->look_ms = clock_ms() + SHOW_MS;
}
