#include "cluster/snapshot/takes.h"

#include "cluster/disk/capacity.h"
#include "cluster/disk/snapshots.h"
#include "cluster/integrity/fence.h"
#include "raft_glue/applier.h"

enum {
    /* On a full disk, the longest time for which a snapshot is kept after its last use. */
    FULL_KEEP_MS = 60000,
};

int takes_ask(struct takes *t, struct replica_take *take, struct error *e)
{
    if (take->at_least == 0) {
        take->at_least = applier_position(t->context->applier)->index;
    }
    TRY(fence_may_copy(t->context, e));
    list_push(&t->waiting, &take->link);
    return 0;
}

int takes_ask_loan(struct takes *t, struct file_loan *loan, struct error *e)
{
    TRY(fence_may_copy(t->context, e));
    list_push(&t->loans, &loan->link);
    return 0;
}

/* Begins or fails the oldest loan that waits. */
static void lend_next(struct takes *t)
{
    struct file_loan *loan = CONTAINER_OF(list_pop(&t->loans), struct file_loan, link);
    struct error e;

    if (fence_may_copy(t->context, &e) != 0 || snapshots_lend(t->context->snapshots, loan, &e) != 0) {
        loan->ready(loan, &e);
    }
}

static void fail_requests(struct takes *t, const struct error *why)
{
    struct list requests, *link;

    list_take(&requests, &t->waiting); /* callbacks may ask again */
    while ((link = list_pop(&requests)) != NULL) {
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
    fail_requests(t, failed);
}

/* Completes the requests that a kept snapshot satisfies, and requests a new snapshot for the others. */
void takes_tick(struct takes *t)
{
    struct snapshots *snapshots = t->context->snapshots;
    struct list requests, *link;

    if (snapshots_taking(snapshots)) {
        return;
    }
    list_take(&requests, &t->waiting);
    while ((link = list_pop(&requests)) != NULL) {
        struct replica_take *take = CONTAINER_OF(link, struct replica_take, link);
        const struct kept_snapshot *snapshot = snapshots_find_for_backup(snapshots, take->at_least);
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
        snapshots_request(snapshots);
    } else if (!list_empty(&t->loans)) {
        lend_next(t);
    }
}

void takes_stop(struct takes *t)
{
    struct error closed;

    (void)context_check(t->context, &closed);
    fail_requests(t, &closed);
    while (!list_empty(&t->loans)) {
        lend_next(t);
    }
}
