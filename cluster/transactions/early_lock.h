/* early_turn: decides when a deferred transaction takes the turn (write_lock.h) before a read, which reads it
 * locks instead (read_locks.h), and when it loses that turn. It takes the turn if it is likely to write
 * (predictor.h). It can lose an early turn at any time, and then reads on.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_EARLY_LOCK_H
#define QUORATE_CLUSTER_TRANSACTIONS_EARLY_LOCK_H

#include "cluster/requests/write_lock.h"
#include "cluster/transactions/predictor.h"
#include "cluster/transactions/read_locks.h"
#include "storage/transactions/open_transaction.h"

/* One deferred transaction. The caller sets the first part; the rest starts zeroed. */
struct early_turn {
    struct context *context;
    struct forecasts *forecasts;
    struct open_transaction *open;
    struct turn_ticket *ticket; /* patient until the transaction is expected to write */
    struct forecast_trace trace;

    bool reads_on; /* true if it waits for neither an early turn nor a lock any more; the caller may set it */
    bool is_report; /* read-only: true if it has had the turn for long; its end then frees its reads */
};

/* The transaction that has the turn; zeroed if there is none. */
struct early_turn_holder {
    const struct early_turn *early; /* NULL unless it is deferred, and has not written */
    bool runs_long;                 /* true if its statement has run for long */
};

enum early_turn_next { EARLY_TURN_READ, EARLY_TURN_WAIT_FOR_LOCK, EARLY_TURN_ASK };

/* Call before the reads of a request. Takes their locks for OWNER, and releases a turn that the transaction
 * no longer needs. Returns what the caller does next. */
enum early_turn_next early_turn_before_read(struct early_turn *e, struct early_turn_holder holder,
                                            struct read_locks *locks, struct lock_owner *owner);
/* True if E should ask for the turn, or go on waiting for it. */
bool early_turn_is_wanted(struct early_turn *e, struct early_turn_holder holder);
/* Call about every 50 ms while E has the turn. Returns true if it must release the turn. */
bool early_turn_is_over(struct early_turn *e);
/* True if a wait for the turn is a wait for a long statement. */
bool early_turn_is_delayed(const struct context *c, struct early_turn_holder holder);

#endif
