/* early_lock: decides which locks a deferred transaction takes before it reads.
 *
 * An *early lock* is the write lock, held by a deferred transaction that has not written yet. No SQL write
 * can change what it reads from then on. It takes an early lock if it is likely to write, or if its reads are
 * unknown (predictor.h). It also takes read locks (read_locks.h) for the reads that the predictor names. It
 * can lose an early lock at any time, and then continues to read without locks.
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
    struct write_lock_ticket *ticket; /* has low priority until the transaction is expected to write */
    struct predictor_trace trace;

    bool skips_locks;   /* true if it no longer waits for any lock before a read; the caller may set it */
    bool has_held_long; /* read-only. If it then ends without a write, its reads count as known at once */
};

/* The transaction that holds the write lock; zeroed if there is none. */
struct early_lock_holder {
    const struct early_lock *early; /* NULL unless it is deferred, and has not written */
    bool runs_long;                 /* true if its statement has run for a long time */
};

enum early_lock_next { EARLY_LOCK_READ, EARLY_LOCK_WAIT_FOR_READ_LOCK, EARLY_LOCK_ASK };

/* Call before the reads of a request. Takes their read locks for OWNER, and releases an early lock that the
 * transaction no longer needs. Returns whether the caller reads, waits for a read lock, or requests the write
 * lock. */
enum early_lock_next early_lock_before_read(struct early_lock *e, struct early_lock_holder holder,
                                            struct read_locks *locks, struct read_lock_owner *owner);
/* True if E should request the write lock, or continue to wait for it. */
bool early_lock_is_wanted(struct early_lock *e, struct early_lock_holder holder);
/* Call about every 50 ms while E holds an early lock. Returns true if it must release the lock. */
bool early_lock_is_overdue(struct early_lock *e);
/* True if waiting for the write lock means waiting for a long statement. */
bool early_lock_is_delayed(const struct context *c, struct early_lock_holder holder);

#endif
