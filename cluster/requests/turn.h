/* turn: what may change the tables of clients, at the leader: one exclusive transaction, the COMMITs of
 * concurrent ones (cluster/streams/commits.h), or any number of single writes.
 *
 * A transaction gets the turn when the writes before it are applied, so it never conflicts with one. When it
 * ends, all single writes that wait go first, and then the transaction that has waited longest. So a single
 * write waits for one transaction at most.
 *
 * A party (an account, or a stream without one) that has made others wait for long rests for as long
 * afterwards: its next transaction lets all others pass until then.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REQUESTS_TURN_H
#define QUORATE_CLUSTER_REQUESTS_TURN_H

#include "base/metrics.h"
#include "cluster/context/context.h"
#include "storage/command/command.h"

#define TURN_LOCKED "database is locked"

enum { TURN_RESTS_MAX = 8, TURN_COUNTERS = 2 };

/* The asker embeds it, fills the first part, and keeps it until turn_leave(). The rest begins as zeros. */
struct turn_ticket {
    /* HAS: the turn; else this node does not lead, and the ticket has left. Never inside a function of this
     * module but turn_poll(). */
    void (*called)(struct turn_ticket *, bool has);
    bool alone;      /* of a transaction */
    bool of_commits; /* ALONE: it stands for the COMMITs of concurrent transactions */
    bool patient;    /* no transaction is ended for it */
    uint64_t party;  /* ALONE */

    /* Private. */
    enum { TICKET_OUT, TICKET_WAITS, TICKET_HAS } state;
    struct list link;
    uint64_t since_us, not_before_us;
};

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct turn {
    struct context *context;

    /* Private. */
    struct list writes, transactions; /* that wait */
    uint64_t waiting, writing;        /* how many tickets wait; how many single writes have the turn */
    struct turn_ticket *holder;       /* the transaction that has it */
    bool writes_first;
    uint64_t passing, passing_until_us; /* single writes that may still go before the next COMMITs */
    uint64_t index;                     /* a write that was given up may be in the log up to here */
    struct {
        uint64_t party, until_us;
    } rest[TURN_RESTS_MAX];
    struct env_timer *soon;
    struct histogram waited;
    struct metric counters[TURN_COUNTERS];
};

int turn_open(struct turn *t, struct error *e); /* Q_NOMEM */
void turn_close(struct turn *t);                /* also of one that was never opened */

/* The ticket of a single write. True: it may go on now, because it has the turn, or needs none: it changes
 * only keys, members or the tables of stores. */
bool turn_take_for(struct turn *t, struct turn_ticket *ticket, const struct command *command);
/* That of a transaction. */
void turn_wait(struct turn *t, struct turn_ticket *ticket);
/* The same, but true if it has the turn at once, without a callback. */
bool turn_take(struct turn *t, struct turn_ticket *ticket);
/* For the holder: TICKET, which has left, becomes that of a single write with the turn. */
void turn_share(struct turn *t, struct turn_ticket *ticket);
/* For the holder, before it leaves with so many COMMITS. If over half as many single writes wait, as many
 * further ones may go before the next COMMITs, if they come within some milliseconds. */
void turn_let_writes_pass(struct turn *t, uint64_t commits);
static inline bool turn_is_asked_by(const struct turn_ticket *ticket)
{
    return ticket->state != TICKET_OUT;
}
/* In any state. */
void turn_leave(struct turn *t, struct turn_ticket *ticket);
/* A write that has left may still be applied. */
void turn_wait_for_log(struct turn *t);

/* After a change of leadership, when more was applied, and about every 50 ms. */
void turn_poll(struct turn *t);
static inline uint64_t turn_waiting(const struct turn *t)
{
    return t->waiting;
}
/* How long an exclusive transaction has had the turn; UINT64_MAX: none has it. */
uint64_t turn_held_ms(const struct turn *t);
/* Whether the transaction that has the turn has had it for too long, and a write waits. */
bool turn_is_over(const struct turn *t);

#endif
