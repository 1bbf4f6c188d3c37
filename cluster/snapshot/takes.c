#include "cluster/snapshot/takes.h"

#include "cluster/disk/capacity.h"
#include "cluster/disk/snapshots.h"
#include "cluster/integrity/fence.h"
#include "raft_glue/applier.h"

enum {
    NO_ROOM_MS =
        15000, /* what does not fit is not tried again and again: all that it writes goes once more */
    FULL_KEEP_MS = 60000, /* a snapshot, after the last question for it, on a disk that is full */
};

int takes_check_room(const struct takes *t, struct error *e)
{
    if (env_now_ms(t->context->env) >= t->no_room_until_ms) {
        return 0;
    }
    *e = t->no_room;
    return Q_NO_SPACE;
}

int takes_ask(struct takes *t, struct replica_take *take, struct error *e)
{
    int rv = fence_may_copy(t->context, e);

    take->at_least = applier_position(t->context->applier)->index;
    if (rv == 0 && snapshots_find(t->context->snapshots, take->at_least) == NULL) {
        rv = takes_check_room(t, e);
    }
    if (rv == 0) {
        list_push(&t->waiting, &take->link);
    }
    return rv;
}

static void takes_fail(struct takes *t, const struct error *why)
{
    struct list mine, *link;

    list_take(&mine, &t->waiting); /* callbacks may ask again */
    while ((link = list_pop(&mine)) != NULL) {
        struct replica_take *take = CONTAINER_OF(link, struct replica_take, link);
        take->done(take, why);
    }
}

void takes_ended(void *ctx, const struct error *failed)
{
    struct takes *t = ((struct context *)ctx)->takes;

    if (failed == NULL) {
        return;
    }
    context_log(t->context, "take_failed error=\"%s\"", failed->text);
    if (failed->code == Q_NO_SPACE) {
        t->no_room = *failed;
        t->no_room_until_ms = env_now_ms(t->context->env) + NO_ROOM_MS;
    }
    takes_fail(t, failed);
}

/* What was asked for is there, or has to be taken yet. */
void takes_tick(struct takes *t)
{
    struct snapshots *snapshots = t->context->snapshots;
    struct list mine, *link;

    if (snapshots_taking(snapshots)) {
        return;
    }
    list_take(&mine, &t->waiting);
    while ((link = list_pop(&mine)) != NULL) {
        struct replica_take *take = CONTAINER_OF(link, struct replica_take, link);
        const struct kept_snapshot *snapshot = snapshots_find(snapshots, take->at_least);
        bool full = t->context->capacity->space->full;
        if (snapshot == NULL) {
            list_push(&t->waiting, link);
            continue;
        }
        take->index = snapshot->index;
        take->term = snapshot->term;
        snapshots_keep(snapshots, snapshot->index, snapshot->term,
                       full && take->keep_ms > FULL_KEEP_MS ? FULL_KEEP_MS : take->keep_ms);
        take->done(take, NULL);
    }
    if (!list_empty(&t->waiting)) {
        snapshots_want(snapshots);
    }
}

void takes_stop(struct takes *t)
{
    struct error closed;

    context_check(t->context, &closed);
    takes_fail(t, &closed);
}
