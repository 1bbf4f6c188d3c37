/* commits: checks the COMMITs of concurrent transactions on the head (storage/transactions/validator.h).
 * Those that pass go into the log in that order, where they share a sync.
 *
 *     OUT ──> WAITING ── the turn ──> VALIDATING ── passes ──> PENDING ── its entry is applied ──> OUT
 *              ^   ^                    |  `── fails ──> OUT    |
 *              |   `── VALIDATION_LATER ─────'                       |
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
    COMMIT_OUT,        /* in no list: before validation_queue_add(), withdrawn, failed or ended */
    COMMIT_WAITING,    /* in the list WAITING or REFUSED */
    COMMIT_VALIDATING, /* in the list VALIDATING; the thread of the round uses its transaction */
    COMMIT_PENDING,    /* on its way through the log; it counts in PENDING */
    COMMIT_STATES
};

/* The caller embeds a commit, and fills the first part. The rest starts zeroed. */
struct queued_commit {
    struct open_transaction *open;
    const struct rights *rights; /* NULL: all rights */
    /* May be called inside validation_queue_add(). After VALIDATION_PASSED, the caller sends the COMMIT at
     * once, and later calls validation_queue_ended(). VALIDATION_LATER means that this node is not the
     * leader. */
    void (*validated)(struct queued_commit *, enum validation_result);

    enum commit_state state; /* read-only */

    /* Private. */
    struct list link;
    bool was_refused;
    enum validation_result result;
};

/* The owner provides the memory and sets the first part; the rest starts zeroed. */
struct validation_queue {
    struct context *context;

    /* Private. */
    struct list refused, waiting, validating;
    unsigned pending; /* COMMITs that have passed and not yet ended */
    bool has_lock; /* true exactly while WRITE_LOCK is granted; a round runs then, or a COMMIT is pending */
    bool is_validating;        /* true while a round runs: VALIDATING is not empty. Only with HAS_LOCK */
    bool is_polling;           /* true only inside a call */
    bool validator_is_current; /* true if the head has all pending COMMITs, and no other write. Only with
                                  HAS_LOCK */
    bool keeps_lock; /* true until all pending COMMITs end, if one was refused before. Only with HAS_LOCK */
    bool resets_validator;           /* true if the running round starts with a fresh head */
    struct write_lock_ticket ticket; /* exclusive. Without HAS_LOCK, it waits exactly while a COMMIT waits */
    struct write_lock_ticket shared_ticket; /* granted exactly while COMMITs are pending without HAS_LOCK */
    const char *broken;                     /* see transitions.h */
    struct validator *validator;            /* created for the first round */
    struct env_work work;
};

void validation_queue_init(struct validation_queue *q);
/* Waiting COMMITs get no callback. Q must be idle, unless the simulator has crashed the node. */
void validation_queue_close(struct validation_queue *q);

void validation_queue_add(struct validation_queue *q, struct queued_commit *c);
/* Returns false if it is too late: C is being checked, or has passed. */
bool validation_queue_withdraw(struct validation_queue *q, struct queued_commit *c);
/* Call when C's entry is applied, or its outcome will never be known. DONE is true if C has committed. AGAIN
 * is true if C must be checked again. */
void validation_queue_ended(struct validation_queue *q, struct queued_commit *c, bool has_committed,
                            bool validates_again);

static inline bool validation_queue_idle(const struct validation_queue *q)
{
    return !q->is_validating;
}

/* The exclusive ticket of the COMMITs. */
static inline const struct write_lock_ticket *validation_queue_ticket(const struct validation_queue *q)
{
    return &q->ticket;
}
/* As replica_check_state(). COUNT has the number of the caller's commits in each state. */
const char *validation_queue_check_state(const struct validation_queue *q,
                                         const unsigned count[COMMIT_STATES]);

#endif
