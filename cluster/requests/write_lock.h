/* turn: the leader's lock on the clients' tables. It is held by one exclusive transaction, by the COMMITs of
 * concurrent transactions (cluster/transactions/validation_queue.h), or by any number of single writes.
 *
 * A transaction gets the turn when the writes before it are applied, so it never conflicts with a write. When
 * it ends, all waiting single writes go first, and then the transaction that has waited longest. So a single
 * write waits for at most one transaction.
 *
 * A holder whose COMMIT is queued may pass the turn on to the next transaction, unless a single write waits.
 * Only such a successor gets the turn before that COMMIT has ended.
 *
 * A party is an account, or a stream without an account. A party that has made others wait for long must rest
 * for the same time afterwards: until then, all others go before its next transaction.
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
    TICKET_OUT,       /* the turn does not know the ticket */
    TICKET_WAITING,   /* it is in the queue of its kind, and counts in WAITING */
    TICKET_GRANTED,   /* it is the HOLDER if it is exclusive; otherwise it counts in WRITING */
    TICKET_PASSED_ON, /* it has passed the turn on, and counts in PASSED */
    TICKET_STATES
};

/* The caller embeds a ticket, fills the first part, and keeps it until write_lock_release(). The rest starts
 * zeroed. */
struct write_lock_ticket {
    /* IS_GRANTED is true if the ticket now has the turn. If it is false, this node is not the leader, and the
     * ticket has left the queue. Called only inside write_lock_poll(). */
    void (*notify)(struct write_lock_ticket *, bool is_granted);
    /* Asks the holder, inside write_lock_poll(). Returns true if NEXT gets the turn from it now. May be NULL.
     */
    bool (*passes_on)(struct write_lock_ticket *, struct write_lock_ticket *next);
    bool is_exclusive;      /* true if the ticket needs the turn exclusively, as a transaction does */
    bool is_for_validation; /* with IS_EXCLUSIVE: true if it stands for the COMMITs of concurrent transactions
                             */
    bool is_low_priority;   /* true if no transaction is ended because this ticket waits; it earns no rest */
    bool is_required; /* without IS_EXCLUSIVE: true if the write needs the turn, whatever its command is */
    uint64_t client;  /* with IS_EXCLUSIVE: identifies the account or stream */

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
    uint64_t waiting, writing;        /* how many tickets wait; how many single writes have the turn */
    struct write_lock_ticket *holder; /* the exclusive ticket that has the turn; WRITING is 0 then */
    uint64_t passed;   /* how many tickets have passed the turn on; WRITING is 0 while any has */
    uint64_t blockers; /* how many of the single writes keep further ones waiting */
    bool writes_first;
    uint64_t yielded, yield_until_us; /* single writes that may still go before the next COMMITs */
    uint64_t index;                   /* a withdrawn write may be in the log up to this index */
    struct {
        uint64_t client, until_us;
    } backoff[WRITE_LOCK_BACKOFFS_MAX];
    const char *broken; /* see transitions.h */
    struct env_timer *timer;
    struct histogram waited;
    struct metric counters[WRITE_LOCK_COUNTERS];
};

int write_lock_open(struct write_lock *l, struct error *e); /* Q_NOMEM */
void write_lock_close(struct write_lock *l);                /* also safe if T was never opened */

/* Requests the turn for a single write. Returns true if the write may proceed now: it has the turn, or needs
 * none because it changes only keys, members or the tables of stores. */
bool write_lock_take_for(struct write_lock *l, struct write_lock_ticket *ticket,
                         const struct command *command);
/* Requests the turn for a transaction. */
void write_lock_wait(struct write_lock *l, struct write_lock_ticket *ticket);
/* Like write_lock_wait(), but returns true, without a callback, if the ticket gets the turn at once. */
bool write_lock_take(struct write_lock *l, struct write_lock_ticket *ticket);
/* For the holder: turns TICKET, which must be unused, into the ticket of a single write that has the turn. */
void write_lock_share(struct write_lock *l, struct write_lock_ticket *ticket);
/* If TICKET, that of a single write, has the turn: no further single write gets it until TICKET leaves. */
void write_lock_block_writes(struct write_lock *l, struct write_lock_ticket *ticket);
/* How many single writes have the turn. */
static inline uint64_t write_lock_writers(const struct write_lock *l)
{
    return l->writing;
}
/* For the holder, before it leaves with COMMITS commits. If more than half as many single writes are waiting,
 * the same number of further writes may go before the next COMMITs, provided that they arrive within some
 * milliseconds. */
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
/* Releases the turn or leaves the queue. The ticket may be in any state. */
void write_lock_release(struct write_lock *l, struct write_lock_ticket *ticket);
/* Call when a write leaves although it may still be applied. The next transaction then waits until the
 * current log, and the entry that runs at the head, are applied. */
void write_lock_wait_for_log(struct write_lock *l);

/* Call after a change of leadership, after entries were applied, and about every 50 ms. */
void write_lock_poll(struct write_lock *l);
static inline uint64_t write_lock_waiters(const struct write_lock *l)
{
    return l->waiting;
}
/* The exclusive ticket that has the turn, or NULL. */
static inline const struct write_lock_ticket *write_lock_holder(const struct write_lock *l)
{
    return l->holder;
}
/* How long an exclusive transaction has had the turn; UINT64_MAX if none has it. */
uint64_t write_lock_held_ms(const struct write_lock *l);
/* True if that time counts as long: it is a fifth of the limit. */
bool write_lock_is_held_long(const struct write_lock *l);
/* The option transaction-turn. */
uint64_t write_lock_limit_ms(const struct write_lock *l);
/* True if a ticket waits that is not patient. */
bool write_lock_is_wanted(const struct write_lock *l);
/* True if TICKET, which waits, is passed over because its party rests. */
bool write_lock_is_backing_off(const struct write_lock *l, const struct write_lock_ticket *ticket);
/* True if a transaction has had the turn for too long, and a write is waiting. EXCUSED_MS of its time do not
 * count, unless the operator has set the limit. Its time begins when its predecessors have ended. */
bool write_lock_is_overdue(const struct write_lock *l, uint64_t exempt_ms);

/* As replica_check_state(). WRITES is at least the number of commands between the turn and their answer. */
const char *write_lock_check_state(const struct write_lock *l, uint64_t writes);
/* The same for the owner of all exclusive tickets. HOLDER is its ticket that has the turn, or NULL. WAITING
 * is the number of its tickets that wait, and PASSED of those that have passed the turn on. */
const char *write_lock_check_exclusive(const struct write_lock *l, const struct write_lock_ticket *holder,
                                       uint64_t waiting, uint64_t passed);

#endif
