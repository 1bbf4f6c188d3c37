/* write_lock: the leader's lock on the clients' tables. Options, metrics and messages call it the "turn".
 *
 *     ticket         one request for the lock
 *     single write   a write outside of an open transaction. Any number of them share the lock
 *     holder         the ticket that has the lock exclusively: that of one transaction, or that of the
 *                    concurrent COMMITs under validation (cluster/transactions/validation_queue.h)
 *     client         an account, or a stream without an account
 *
 * A transaction gets the lock when the writes before it are applied, so it never conflicts with one. When it
 * releases the lock, all waiting single writes go first, and then the transaction that has waited longest. So
 * a single write waits for at most one transaction.
 *
 * A holder whose COMMIT is queued for the log may *pass the lock on* to the next transaction, unless a single
 * write waits. No other ticket gets the lock before that COMMIT has ended.
 *
 * A client that has made others wait for at least a fifth of write_lock_limit_ms() *backs off* afterwards for
 * the same time, but at most for that limit. Its transactions do not get the lock then, even if it is free.
 *
 * The lock never takes itself away from a holder. The caller asks write_lock_is_overdue(), and must release
 * every ticket, also after this node has stopped leading.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REQUESTS_WRITE_LOCK_H
#define QUORATE_CLUSTER_REQUESTS_WRITE_LOCK_H

#include "base/metrics.h"
#include "cluster/context/context.h"
#include "storage/command/command.h"

#define WRITE_LOCK_BUSY "database is locked"

enum { WRITE_LOCK_BACKOFFS_MAX = 8, WRITE_LOCK_COUNTERS = 3 };

enum write_lock_ticket_state {
    TICKET_OUT,       /* it neither has the lock nor waits for it */
    TICKET_WAITING,   /* it is in the queue of its kind, and counts in WAITING */
    TICKET_GRANTED,   /* it is the HOLDER if it is exclusive; otherwise it counts in WRITING */
    TICKET_PASSED_ON, /* it has passed the lock on, and counts in PASSED */
    TICKET_STATES
};

/* The caller embeds a ticket, fills the first part, and keeps it until write_lock_release(). The rest starts
 * zeroed. */
struct write_lock_ticket {
    /* Ends a wait; called only inside write_lock_poll(). If IS_GRANTED is false, this node is not the leader,
     * and the ticket has left the queue. */
    void (*notify)(struct write_lock_ticket *, bool is_granted);
    /* Optional; called for the holder inside write_lock_poll(). Returns true to pass the lock on to NEXT. */
    bool (*passes_on)(struct write_lock_ticket *, struct write_lock_ticket *next);
    bool is_exclusive;      /* true for a transaction, false for a single write */
    bool is_for_validation; /* with IS_EXCLUSIVE: true for the ticket of the concurrent COMMITs */
    bool is_low_priority;   /* true if its wait makes no holder overdue, and it causes no backoff */
    bool is_required;       /* without IS_EXCLUSIVE: true if it needs the lock, whatever its command is */
    uint64_t client;        /* with IS_EXCLUSIVE: identifies the account or stream */

    /* Private. */
    enum write_lock_ticket_state state;
    bool blocks_writes; /* see write_lock_block_writes() */
    struct list link;
    uint64_t since_us, not_before_us;
};

/* The owner provides the memory and sets the first part; the rest starts zeroed. */
struct write_lock {
    struct context *context;

    /* Private. */
    struct list writes, transactions; /* the waiting tickets */
    uint64_t waiting, writing;        /* how many tickets wait; how many single writes have the lock */
    struct write_lock_ticket *holder; /* NULL if there is none; otherwise WRITING is 0 */
    uint64_t passed;   /* how many tickets have passed the lock on; WRITING is 0 while any has */
    uint64_t blockers; /* how many of the single writes keep further ones waiting */
    bool writes_first; /* true if the waiting single writes go before the next transaction */
    uint64_t yielded, yield_until_us; /* single writes that may still go before the next COMMITs */
    uint64_t index;                   /* a withdrawn write may be in the log up to this index */
    struct {
        uint64_t client, until_us;
    } backoff[WRITE_LOCK_BACKOFFS_MAX];
    const char *broken; /* the first forbidden transition (base/transitions.h) */
    struct env_timer *timer;
    struct histogram waited;
    struct metric counters[WRITE_LOCK_COUNTERS];
};

[[nodiscard]] int write_lock_open(struct write_lock *l, struct error *e); /* Q_NOMEM */
void write_lock_close(struct write_lock *l); /* also safe if L was never opened */

/* Requests the lock for a single write. Returns true if the write may proceed now: it has the lock, or needs
 * none because it changes only keys, members or the tables of stores. Otherwise NOTIFY is called later. */
bool write_lock_take_for(struct write_lock *l, struct write_lock_ticket *ticket,
                         const struct command *command);
/* Requests the lock for a transaction. NOTIFY is called later. */
void write_lock_wait(struct write_lock *l, struct write_lock_ticket *ticket);
/* Like write_lock_wait(), but returns true, without a callback, if the ticket gets the lock at once. */
bool write_lock_take(struct write_lock *l, struct write_lock_ticket *ticket);
/* For the holder, just before it releases the lock: grants TICKET, which must be unused, as a single
 * write. */
void write_lock_share(struct write_lock *l, struct write_lock_ticket *ticket);
/* If TICKET, that of a single write, has the lock, no further single write gets it until TICKET is
 * released. */
void write_lock_block_writes(struct write_lock *l, struct write_lock_ticket *ticket);
/* How many single writes have the lock. */
static inline uint64_t write_lock_writers(const struct write_lock *l)
{
    return l->writing;
}
/* For the holder, before it releases the lock with COMMITS pending COMMITs. If several single writes are
 * waiting, and more than half as many as that, the same number of further writes may go before the next
 * COMMITs, provided that they arrive within some milliseconds. */
void write_lock_yield_to_writes(struct write_lock *l, uint64_t commits);
static inline bool write_lock_is_requested(const struct write_lock_ticket *ticket)
{
    return ticket->state == TICKET_WAITING || ticket->state == TICKET_GRANTED;
}
static inline bool write_lock_is_queued(const struct write_lock_ticket *ticket)
{
    return ticket->state == TICKET_WAITING;
}
static inline bool write_lock_is_passed_on(const struct write_lock_ticket *ticket)
{
    return ticket->state == TICKET_PASSED_ON;
}
static inline bool write_lock_is_granted(const struct write_lock_ticket *ticket)
{
    return ticket->state == TICKET_GRANTED;
}
/* Releases the lock or leaves the queue. The ticket may be in any state. */
void write_lock_release(struct write_lock *l, struct write_lock_ticket *ticket);
/* Call when a write releases the lock although it may still be applied. The next transaction then waits until
 * the current log, and the entry that is running speculatively, are applied. */
void write_lock_wait_for_log(struct write_lock *l);

/* Grants the lock to waiting tickets. Call it after a change of leadership, after entries were applied, and
 * about every 50 ms. */
void write_lock_poll(struct write_lock *l);
static inline uint64_t write_lock_waiters(const struct write_lock *l)
{
    return l->waiting;
}
/* Returns the holder, or NULL. */
static inline const struct write_lock_ticket *write_lock_holder(const struct write_lock *l)
{
    return l->holder;
}
/* How long the current transaction has held the lock; UINT64_MAX if no transaction holds it. */
uint64_t write_lock_held_ms(const struct write_lock *l);
/* True if that time is at least a fifth of the limit. */
bool write_lock_is_held_long(const struct write_lock *l);
/* How long a transaction may hold the lock while others wait: the option transaction-turn. */
uint64_t write_lock_limit_ms(const struct write_lock *l);
/* True if a ticket with normal priority is waiting. */
bool write_lock_is_wanted(const struct write_lock *l);
/* True if TICKET must let others go first: its client backs off, or it is for validation and yields to
 * writes. */
bool write_lock_is_backing_off(const struct write_lock *l, const struct write_lock_ticket *ticket);
/* True if the holder has exceeded the limit, and the lock is wanted. EXEMPT_MS of its time do not count,
 * unless the operator has set the limit. Its time begins when the COMMITs of its predecessors have ended. */
bool write_lock_is_overdue(const struct write_lock *l, uint64_t exempt_ms);

/* As replica_check_state(). WRITES is at least the number of commands that have got the lock and await their
 * response. */
const char *write_lock_check_state(const struct write_lock *l, uint64_t writes);
/* The same for the owner of all exclusive tickets. HOLDER is its ticket that has the lock, or NULL. WAITING
 * is the number of its tickets that wait, and PASSED of those that have passed the lock on. */
const char *write_lock_check_exclusive(const struct write_lock *l, const struct write_lock_ticket *holder,
                                       uint64_t waiting, uint64_t passed);

#endif
