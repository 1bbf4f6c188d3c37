/* commits: checks the COMMITs of concurrent transactions on the head (storage/engine/head.h), and lets those
 * that pass into the log in that order, where they share a sync.
 *
 *     waits ── the turn ── checked, in a round with others ── on its way ── landed
 *       ^                                                                     |
 *       `───────────────── refused: what it follows was not done ────────────'
 *
 * The COMMITs have the turn together, from a check until they are in the queue of the log. If another write
 * waits then, it goes right behind them. The head lacks that write, so the next round waits until all is
 * applied.
 *
 * No result depends on the turn: each COMMIT names the one that it follows, and every node refuses it
 * otherwise.
 *
 * Threads: loop only; the checks run on ENV_TRANSACTION. */
#ifndef QUORATE_CLUSTER_STREAMS_COMMITS_H
#define QUORATE_CLUSTER_STREAMS_COMMITS_H

#include "cluster/requests/turn.h"
#include "storage/engine/head.h"

/* The asker embeds it, and fills the first part. The rest begins as zeros. */
struct commit {
    struct open_transaction *open;
    const struct rights *rights; /* NULL: all */
    /* After CHECK_PASSED the asker sends it at once, and later calls commits_landed(). CHECK_LATER: this node
     * does not lead. It may come inside commits_check(). */
    void (*checked)(struct commit *, enum open_transaction_check);

    /* Private. */
    struct list link;
    bool waits, was_refused;
    enum open_transaction_check check;
};

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct commits {
    struct context *context;

    /* Private. */
    struct list refused, waiting, checking;
    unsigned flying; /* on their way */
    bool has_turn, is_checking, is_polling;
    bool head_is_open; /* the head has all that is on its way, and nothing else was written */
    bool keeps_turn;   /* until all have landed, as one of them was refused before */
    bool begins_anew;  /* the round on the thread */
    struct turn_ticket turn, writes;
    struct head *head; /* made for the first round */
    struct env_work work;
};

void commits_init(struct commits *cs);
/* Those that wait get no callback. Idle, or the world has crashed. */
void commits_close(struct commits *cs);

void commits_check(struct commits *cs, struct commit *c);
/* False: it is being checked, or on its way. */
bool commits_withdraw(struct commits *cs, struct commit *c);
/* Its entry is applied, or will never be known to be. DONE: it has committed. AGAIN: it is to be checked
 * again. */
void commits_landed(struct commits *cs, struct commit *c, bool done, bool again);

static inline bool commits_idle(const struct commits *cs)
{
    return !cs->is_checking;
}

#endif
