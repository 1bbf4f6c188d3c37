/* commits: checks the COMMITs of concurrent transactions on the head (storage/engine/head.h). Those that pass
 * go into the log in that order, where they share a sync.
 *
 *     waiting ── gets the turn ── checked, in a round with others ── pending in the log ── ended
 *       ^                                                                                   |
 *       `───────────────── refused: the COMMIT before it was not done ─────────────────────'
 *
 * The COMMITs hold the turn together, from their check until they are in the log's queue. If another write is
 * waiting then, it goes right after them. The head lacks that write, so the next round waits until all
 * entries are applied.
 *
 * No result depends on the turn: each COMMIT names its predecessor, and every node refuses the COMMIT if it
 * does not follow that one.
 *
 * Threads: loop only; the checks run on ENV_TRANSACTION. */
#ifndef QUORATE_CLUSTER_STREAMS_COMMITS_H
#define QUORATE_CLUSTER_STREAMS_COMMITS_H

#include "cluster/requests/turn.h"
#include "storage/engine/head.h"

/* The caller embeds a commit, and fills the first part. The rest starts zeroed. */
struct commit {
    struct open_transaction *open;
    const struct rights *rights; /* NULL: all rights */
    /* May be called inside commits_check(). After CHECK_PASSED, the caller sends the COMMIT at once, and
     * later calls commits_ended(). CHECK_LATER means that this node is not the leader. */
    void (*checked)(struct commit *, enum open_transaction_check);

    /* Private. */
    struct list link;
    bool is_waiting, was_refused;
    enum open_transaction_check check;
};

/* The owner provides the memory and sets the first part; the rest starts zeroed. */
struct commits {
    struct context *context;

    /* Private. */
    struct list refused, waiting, checking;
    unsigned pending; /* COMMITs that have passed and not yet ended */
    bool has_turn, is_checking, is_polling;
    bool head_is_open; /* true if the head has all pending COMMITs, and nothing else was written */
    bool keeps_turn;   /* true until all pending COMMITs end, if one of them was refused before */
    bool resets_head;  /* true if the running round starts with a fresh head */
    struct turn_ticket turn, writes;
    struct head *head; /* created for the first round */
    struct env_work work;
};

void commits_init(struct commits *cs);
/* Waiting COMMITs get no callback. CS must be idle, unless the simulator has crashed the node. */
void commits_close(struct commits *cs);

void commits_check(struct commits *cs, struct commit *c);
/* Returns false if it is too late: C is being checked, or has passed. */
bool commits_withdraw(struct commits *cs, struct commit *c);
/* Call when C's entry is applied, or its outcome will never be known. DONE is true if C has committed. AGAIN
 * is true if C must be checked again. */
void commits_ended(struct commits *cs, struct commit *c, bool done, bool again);

static inline bool commits_idle(const struct commits *cs)
{
    return !cs->is_checking;
}

#endif
