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

#define TURN_LOCKED "database is locked"

enum { TURN_RESTS_MAX = 8, TURN_COUNTERS = 3 };

enum turn_ticket_state {
    TICKET_OUT,    /* the turn does not know the ticket */
    TICKET_WAITS,  /* it is in the queue of its kind, and counts in WAITING */
    TICKET_HAS,    /* it is the HOLDER if it is exclusive; otherwise it counts in WRITING */
    TICKET_PASSED, /* it has passed the turn on, and counts in PASSED */
    TICKET_STATES
};

/* The caller embeds a ticket, fills the first part, and keeps it until turn_leave(). The rest starts
 * zeroed. */
struct turn_ticket {
    /* HAS is true if the ticket now has the turn. If it is false, this node is not the leader, and the ticket
     * has left the queue. Called only inside turn_poll(). */
    void (*called)(struct turn_ticket *, bool has);
    /* Asks the holder, inside turn_poll(). Returns true if NEXT gets the turn from it now. May be NULL. */
    bool (*passes_on)(struct turn_ticket *, struct turn_ticket *next);
    bool is_exclusive; /* true if the ticket needs the turn exclusively, as a transaction does */
    bool of_commits;   /* with IS_EXCLUSIVE: true if it stands for the COMMITs of concurrent transactions */
    bool patient;      /* true if no transaction is ended because this ticket waits; it earns no rest */
    bool is_required;  /* without IS_EXCLUSIVE: true if the write needs the turn, whatever its command is */
    uint64_t party;    /* with IS_EXCLUSIVE: identifies the account or stream */

    /* Private. */
    enum turn_ticket_state state;
    bool bars; /* see turn_bar() */
    struct list link;
    uint64_t since_us, not_before_us;
};

/* The owner provides the memory and sets the first part; the rest starts zeroed. */
struct turn {
    struct context *context;

    /* Private. */
    struct list writes, transactions; /* the waiting tickets */
    uint64_t waiting, writing;        /* how many tickets wait; how many single writes have the turn */
    struct turn_ticket *holder;       /* the exclusive ticket that has the turn; WRITING is 0 then */
    uint64_t passed;  /* how many tickets have passed the turn on; WRITING is 0 while any has */
    uint64_t barring; /* how many of the single writes keep further ones waiting */
    bool writes_first;
    uint64_t passing, passing_until_us; /* single writes that may still go before the next COMMITs */
    uint64_t index;                     /* a withdrawn write may be in the log up to this index */
    struct {
        uint64_t party, until_us;
    } rest[TURN_RESTS_MAX];
    const char *broken; /* see transitions.h */
    struct env_timer *soon;
    struct histogram waited;
    struct metric counters[TURN_COUNTERS];
};

int turn_open(struct turn *t, struct error *e); /* Q_NOMEM */
void turn_close(struct turn *t);                /* also safe if T was never opened */

/* Requests the turn for a single write. Returns true if the write may proceed now: it has the turn, or needs
 * none because it changes only keys, members or the tables of stores. */
bool turn_take_for(struct turn *t, struct turn_ticket *ticket, const struct command *command);
/* Requests the turn for a transaction. */
void turn_wait(struct turn *t, struct turn_ticket *ticket);
/* Like turn_wait(), but returns true, without a callback, if the ticket gets the turn at once. */
bool turn_take(struct turn *t, struct turn_ticket *ticket);
/* For the holder: turns TICKET, which must be unused, into the ticket of a single write that has the turn. */
void turn_share(struct turn *t, struct turn_ticket *ticket);
/* If TICKET, that of a single write, has the turn: no further single write gets it until TICKET leaves. */
void turn_bar(struct turn *t, struct turn_ticket *ticket);
/* How many single writes have the turn. */
static inline uint64_t turn_writing(const struct turn *t)
{
    return t->writing;
}
/* For the holder, before it leaves with COMMITS commits. If more than half as many single writes are waiting,
 * the same number of further writes may go before the next COMMITs, provided that they arrive within some
 * milliseconds. */
void turn_let_writes_pass(struct turn *t, uint64_t commits);
static inline bool turn_is_requested(const struct turn_ticket *ticket)
{
    return ticket->state == TICKET_WAITS || ticket->state == TICKET_HAS;
}
static inline bool turn_is_passed_on(const struct turn_ticket *ticket)
{
    return ticket->state == TICKET_PASSED;
}
static inline bool turn_is_granted(const struct turn_ticket *ticket)
{
    return ticket->state == TICKET_HAS;
}
/* Releases the turn or leaves the queue. The ticket may be in any state. */
void turn_leave(struct turn *t, struct turn_ticket *ticket);
/* Call when a write leaves although it may still be applied. The next transaction then waits until the
 * current log, and the entry that runs at the head, are applied. */
void turn_wait_for_log(struct turn *t);

/* Call after a change of leadership, after entries were applied, and about every 50 ms. */
void turn_poll(struct turn *t);
static inline uint64_t turn_waiting(const struct turn *t)
{
    return t->waiting;
}
/* The exclusive ticket that has the turn, or NULL. */
static inline const struct turn_ticket *turn_holder(const struct turn *t)
{
    return t->holder;
}
/* How long an exclusive transaction has had the turn; UINT64_MAX if none has it. */
uint64_t turn_held_ms(const struct turn *t);
/* True if that time counts as long: it is a fifth of the limit. */
bool turn_is_held_long(const struct turn *t);
/* The option transaction-turn. */
uint64_t turn_limit_ms(const struct turn *t);
/* True if a ticket waits that is not patient. */
bool turn_is_wanted(const struct turn *t);
/* True if TICKET, which waits, is passed over because its party rests. */
bool turn_is_resting(const struct turn *t, const struct turn_ticket *ticket);
/* True if a transaction has had the turn for too long, and a write is waiting. EXCUSED_MS of its time do not
 * count, unless the operator has set the limit. Its time begins when its predecessors have ended. */
bool turn_is_over(const struct turn *t, uint64_t excused_ms);

/* As replica_check_state(). WRITES is at least the number of commands between the turn and their answer. */
const char *turn_check_state(const struct turn *t, uint64_t writes);
/* The same for the owner of all exclusive tickets. HOLDER is its ticket that has the turn, or NULL. WAITING
 * is the number of its tickets that wait, and PASSED of those that have passed the turn on. */
const char *turn_check_exclusive(const struct turn *t, const struct turn_ticket *holder, uint64_t waiting,
                                 uint64_t passed);

#endif
