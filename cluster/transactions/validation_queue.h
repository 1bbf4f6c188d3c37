/* commits: checks the COMMITs of concurrent transactions on the head (storage/transactions/validator.h).
 * Those that pass go into the log in that order, where they share a sync.
 *
 *     OUT ──> WAITING ── the turn ──> CHECKING ── passes ──> PENDING ── its entry is applied ──> OUT
 *              ^   ^                    |  `── fails ──> OUT    |
 *              |   `── CHECK_LATER ─────'                       |
 *              `────── refused: the COMMIT before it was not done
 *
 * The COMMITs hold the turn together, from their check until they are in the log's queue. If another write is
 * waiting then, it goes right after them. The head lacks that write, so the next round waits until all
 * entries are applied.
 *
 * No result depends on the turn: each COMMIT names its predecessor, and every node refuses the COMMIT if it
 * does not follow that one.
 *
 * Threads: loop only; the checks run on ENV_TRANSACTION. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_VALIDATION_QUEUE_H
#define QUORATE_CLUSTER_TRANSACTIONS_VALIDATION_QUEUE_H

#include "cluster/requests/write_lock.h"
#include "storage/transactions/validator.h"

enum commit_state {
    COMMIT_OUT,      /* in no list: before commits_check(), withdrawn, failed or ended */
    COMMIT_WAITING,  /* in the list WAITING or REFUSED */
    COMMIT_CHECKING, /* in the list CHECKING; the thread of the round uses its transaction */
    COMMIT_PENDING,  /* on its way through the log; it counts in PENDING */
    COMMIT_STATES
};

/* The caller embeds a commit, and fills the first part. The rest starts zeroed. */
struct commit {
    struct open_transaction *open;
    const struct rights *rights; /* NULL: all rights */
    /* May be called inside commits_check(). After CHECK_PASSED, the caller sends the COMMIT at once, and
     * later calls commits_ended(). CHECK_LATER means that this node is not the leader. */
    void (*checked)(struct commit *, enum open_transaction_check);

    enum commit_state state; /* read-only */

    /* Private. */
    struct list link;
    bool was_refused;
    enum open_transaction_check check;
};

/* The owner provides the memory and sets the first part; the rest starts zeroed. */
struct commits {
    struct context *context;

    /* Private. */
    struct list refused, waiting, checking;
    unsigned pending;  /* COMMITs that have passed and not yet ended */
    bool has_turn;     /* true exactly while TURN is granted; a round runs then, or a COMMIT is pending */
    bool is_checking;  /* true while a round runs: CHECKING is not empty. Only with HAS_TURN */
    bool is_polling;   /* true only inside a call */
    bool head_is_open; /* true if the head has all pending COMMITs, and no other write. Only with HAS_TURN */
    bool keeps_turn;   /* true until all pending COMMITs end, if one was refused before. Only with HAS_TURN */
    bool resets_head;  /* true if the running round starts with a fresh head */
    struct turn_ticket turn;   /* exclusive. Without HAS_TURN, it waits exactly while a COMMIT waits */
    struct turn_ticket writes; /* granted exactly while COMMITs are pending without HAS_TURN */
    const char *broken;        /* see transitions.h */
    struct head *head;         /* created for the first round */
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

/* The exclusive ticket of the COMMITs. */
static inline const struct turn_ticket *commits_ticket(const struct commits *cs)
{
    return &cs->turn;
}
/* As replica_check_state(). COUNT has the number of the caller's commits in each state. */
const char *commits_check_state(const struct commits *cs, const unsigned count[COMMIT_STATES]);

#endif
