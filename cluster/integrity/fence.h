/* fence: what a node does when its database is wrong, or differs from the leader's.
 *
 * - Fenced: the database is damaged, or a majority has other content. The node answers nothing out of it
 * until it has another one, but goes on voting and keeping the log, which are as good as ever. It lets others
 * lead.
 * - Disputed: members have different content, and no majority can say which is right. A node whose content is
 *   not the leader's keeps its database, and has the leader read for its clients.
 * - Catching up: the database that replaces a wrong or lost one can be older. The node answers nothing out of
 * it until it has applied all that its log had before, so that no client sees deleted data again. It votes
 * and leads as usual.
 *
 * All are durable (consensus_fence(), consensus_set_min_read()). divergence.h finds differences,
 * content_check.h looks for their cause.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_INTEGRITY_FENCE_H
#define QUORATE_CLUSTER_INTEGRITY_FENCE_H

#include "cluster/directory/members.h"
#include "cluster/disk/snapshots.h"
#include "cluster/integrity/content_check.h"

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct fence {
    struct context *context;
    int (*transfer)(void *ctx, struct error *e); /* leadership to another member */

    bool installing;    /* set by installer.h: another database takes the place of this one */
    uint64_t bad_pages; /* of the store, as far as they were acted on; set by the part that has rewritten it,
                           too */
    /* To be read. */
    bool raised;
    struct {
        uint64_t index;         /* where it was found; 0: there is none */
        uint64_t told_ms;       /* when the operator was told last */
        uint64_t leaderless_ms; /* since when there is no leader; 0: there is one */
    } dispute;
    /* Private. */
    bool unfit; /* there is no database that the log goes on behind: nothing is applied */
    struct error unfit_why;
    bool sound; /* the database was read as a whole when it was opened */
    struct {    /* members whose content is right, as far as this node knows */
        uint64_t ids[PEERS_MAX];
        unsigned count; /* 0: any may be */
    } right;
    uint64_t transfer_ms; /* leading all the same: since when it tries to; 0: not */
};

/* The store was opened. ABSENT: why it has no database; NULL: it has one. SOUND: all of it was read. */
void fence_opened(struct fence *f, const struct error *absent, bool sound, uint64_t bad_pages);
/* Once all parts are there, before consensus starts. */
void fence_start(struct fence *f);
void fence_tick(struct fence *f);
/* The database came from another member: nothing is known against it. */
void fence_lift(struct fence *f);

/* The content of member ID is not known to be wrong. */
bool fence_agrees(const struct fence *f, uint64_t id);
/* There is no database that the log goes on behind: one that could not be opened, that was taken away, or
 * that stayed behind. Then this node is fenced. */
bool fence_is_unfit(struct fence *f);
const char *fence_reason(const struct fence *f); /* "" without a fence */
/* The database may be older than one that this node has answered from. */
bool fence_catches_up(const struct fence *f);
/* False: WHY this node answers nothing out of its database. */
bool fence_may_answer(void *ctx, struct error *why);
/* Whether the database may be copied as a whole: 0 or why not; fence_may_copy_at(): if it has INDEX, for a
 * member. Q_CLOSED, Q_CONFLICT, Q_BUSY, Q_NOT_FOUND, Q_NO_LEADER this node was removed. */
int fence_may_copy(struct context *c, struct error *e);
int fence_may_copy_at(void *ctx, uint64_t index, struct error *e);
/* Whether member TO may have a copy: 0 or Q_CONFLICT. */
int fence_may_give(void *ctx, uint64_t to, struct error *e);
/* Only the leader's content counts, and this node has another. */
bool fence_leader_reads(void *ctx);
/* As replica_judge(); HAS_SOURCE: another member is connected that could give its database. */
int fence_judge(struct fence *f, bool right, bool has_source, struct error *e);

/* The leader's log has other entries from INDEX on than those that were committed here. The content is
 * disputed from then on, and stays here until it equals the others' or an operator discards it. */
void fence_replaced(void *ctx, uint64_t index);
/* A page of the database is bad, or it cannot be read at all. */
void fence_page_bad(void *ctx, const struct error *why);
/* Callbacks of the applier and of divergence: see there. */
void fence_apply_failed(void *ctx, const struct error *why);
void fence_differs(void *ctx, uint64_t index);
void fence_odd(void *ctx, const struct divergence_verdict *verdict);
void fence_settled(void *ctx, const struct divergence_verdict *verdict);
void fence_undecided(void *ctx, const struct divergence_verdict *verdict);

#endif
