/* early_lock: decides when a deferred transaction takes the turn (write_lock.h) before a read, which reads it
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
struct early_lock {
    struct context *context;
    struct predictor *predictor;
    struct open_transaction *open;
    struct write_lock_ticket *ticket; /* patient until the transaction is expected to write */
    struct predictor_trace trace;

    bool skips_locks; /* true if it waits for neither an early turn nor a lock any more; the caller may set it
                       */
    bool has_held_long; /* read-only: true if it has had the turn for long; its end then frees its reads */
};

/* The transaction that has the turn; zeroed if there is none. */
struct early_lock_holder {
    const struct early_lock *early; /* NULL unless it is deferred, and has not written */
    bool runs_long;                 /* true if its statement has run for long */
};

enum early_lock_next { EARLY_LOCK_READ, EARLY_LOCK_WAIT_FOR_READ_LOCK, EARLY_LOCK_ASK };

/* Call before the reads of a request. Takes their locks for OWNER, and releases a turn that the transaction
 * no longer needs. Returns what the caller does next. */
enum early_lock_next early_lock_before_read(struct early_lock *e, struct early_lock_holder holder,
                                            struct read_locks *locks, struct read_lock_owner *owner);
/* True if E should ask for the turn, or go on waiting for it. */
bool early_lock_is_wanted(struct early_lock *e, struct early_lock_holder holder);
/* Call about every 50 ms while E has the turn. Returns true if it must release the turn. */
bool early_lock_is_overdue(struct early_lock *e);
/* True if a wait for the turn is a wait for a long statement. */
bool early_lock_is_delayed(const struct context *c, struct early_lock_holder holder);

#endif
