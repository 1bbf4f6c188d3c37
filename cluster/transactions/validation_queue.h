/* validation_queue: validates the COMMITs of concurrent transactions, one after the other. Those that pass go
 * into the log in that order, where they can share a sync.
 *
 *     validator   a connection with the applied state and the writes of the pending COMMITs (validator.h)
 *     series      one piece of work on a thread, which validates up to 64 COMMITs
 *
 *     OUT ──> WAITING ── write lock ──> VALIDATING ── passes ──> PENDING ── applied ──> OUT
 *              ^   ^                       |  `── fails ──> OUT     |
 *              |   `── needs a reset ──────'                        |
 *              `────── refused, because its base was wrong ─────────'
 *
 * The queue holds the write lock for all its COMMITs, from their validation until they are queued for the
 * log. If another write is waiting then, it follows them at once. The validator lacks that write, so the next
 * series waits until all entries are applied.
 *
 * Correctness does not depend on the lock: each COMMIT names its base, and every node refuses the COMMIT if
 * it does not directly follow that base.
 *
 * Threads: loop only; each series runs on ENV_TRANSACTION. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_VALIDATION_QUEUE_H
#define QUORATE_CLUSTER_TRANSACTIONS_VALIDATION_QUEUE_H

#include "cluster/requests/write_lock.h"
#include "storage/transactions/validator.h"

enum commit_state {
    COMMIT_OUT,        /* in no list: before validation_queue_add(), withdrawn, failed or ended */
    COMMIT_WAITING,    /* in the list WAITING or REFUSED */
    COMMIT_VALIDATING, /* in the list VALIDATING; the thread of the series uses its transaction */
    COMMIT_PENDING,    /* on its way through the log; counted in PENDING */
    COMMIT_STATES
};

/* One COMMIT. The caller embeds it, sets the first group of fields, and zeroes the others. */
struct queued_commit {
    struct open_transaction *open;
    const struct rights *rights; /* NULL: all rights */
    /* May be called inside validation_queue_add(). After VALIDATION_PASSED, the caller submits the COMMIT at
     * once, and later calls validation_queue_ended(). The result is never VALIDATION_NEEDS_RESET. */
    void (*validated)(struct queued_commit *, enum validation_result);

    enum commit_state state; /* read-only */

    /* Private. */
    struct list link;
    bool was_refused; /* true if the log has refused it before */
    enum validation_result result;
};

/* The owner provides the memory and sets the first part; the rest starts zeroed. */
struct validation_queue {
    struct context *context;

    /* Private. */
    struct list refused, waiting, validating; /* REFUSED: waiting COMMITs that go first */
    unsigned pending;                         /* COMMITs that have passed and not yet ended */
    bool has_lock;      /* true exactly while TICKET is granted; a series runs then, or a COMMIT is pending */
    bool is_validating; /* true while a series runs; implies HAS_LOCK */
    bool is_polling;    /* true only inside a call */
    /* True if the validator has all pending COMMITs, and no other write is pending. Implies HAS_LOCK. */
    bool validator_is_current;
    /* True if a pending COMMIT was refused before, so that other writes must wait. Implies HAS_LOCK. */
    bool keeps_lock;
    bool resets_validator;           /* true if the running series starts from the applied state */
    struct write_lock_ticket ticket; /* exclusive. Without HAS_LOCK, it waits exactly while a COMMIT waits */
    struct write_lock_ticket shared_ticket; /* granted exactly while COMMITs are pending without HAS_LOCK */
    const char *broken;                     /* the first forbidden transition (base/transitions.h) */
    struct validator *validator;            /* created for the first series */
    struct env_work work;
};

void validation_queue_init(struct validation_queue *q);
/* Waiting COMMITs get no callback. Q must be idle, unless the simulator has crashed the node. */
void validation_queue_close(struct validation_queue *q);

/* Queues C, which is kept until it is in the state COMMIT_OUT again. */
void validation_queue_add(struct validation_queue *q, struct queued_commit *c);
/* Removes C without a callback. Returns false if C is not waiting, for example because it is being
 * validated. */
bool validation_queue_withdraw(struct validation_queue *q, struct queued_commit *c);
/* Call for a pending C when its entry is applied, when it will not be submitted, or when this node will never
 * learn its outcome. With VALIDATES_AGAIN, C returns to the queue, before the new COMMITs. */
void validation_queue_ended(struct validation_queue *q, struct queued_commit *c, bool has_committed,
                            bool validates_again);

/* True if no series is on a thread. */
static inline bool validation_queue_idle(const struct validation_queue *q)
{
    return !q->is_validating;
}

/* The queue's exclusive ticket for the write lock. */
static inline const struct write_lock_ticket *validation_queue_ticket(const struct validation_queue *q)
{
    return &q->ticket;
}
/* As replica_check_state(). COUNT has the number of the caller's COMMITs in each state. */
const char *validation_queue_check_state(const struct validation_queue *q,
                                         const unsigned count[COMMIT_STATES]);

#endif
