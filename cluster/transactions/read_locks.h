/* read_locks: makes conflicts between concurrent transactions, and between deferred ones, rare.
 *
 * A *read lock* is an exclusive lock on the text and the values of a read, not on rows. A transaction takes
 * one if it probably reads a row in order to change it. A second transaction with the same read waits, and
 * then sees what the first has committed. Correctness does not depend on these locks: validation decides.
 *
 * A concurrent transaction locks:
 *   - a read whose text is new, or after which transactions have recently written to the same table;
 *   - an UPDATE or a DELETE with RETURNING;
 *   - the table of an INSERT, until the first INSERT into it has committed, and if transactions have recently
 *     ranked rows there. A transaction *ranks* a row if it inserts the row, and then counts the rows of that
 *     table with a `<`, as Optuna does. That needs row ids in the order of commits.
 * A deferred transaction locks the reads that predictor.h names.
 *
 * Transactions with NEEDS_ORDER conflict unless their row ids are in the same order in all their tables. The
 * leader remembers the order in which they use these tables. A transaction joins the *insert queue* at its
 * first INSERT into such a table. An INSERT waits for an earlier transaction in the queue if that one is
 * expected to insert into the same table, and has inserted into a table that the waiter has used or is
 * expected to use. The wait ends when the earlier one has inserted into this table, or has reached its
 * COMMIT.
 *
 * A transaction continues without the lock if waiting would deadlock, or if it has waited READ_LOCKS_ALL_MS
 * in total. It takes the lock from a holder that has been idle for READ_LOCKS_HOLDER_MS of that wait. If it
 * has only read, it does not wait for a holder that a long statement delays.
 *
 * The two long limits apply to a deferred transaction, to the insert queue, to the lock of a table with
 * ranked rows, and to a read that aggregates a table to which its transaction has written, as Wagtail's
 * search index does. Without the wait, a conflict is almost certain in the last three cases.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_READ_LOCKS_H
#define QUORATE_CLUSTER_TRANSACTIONS_READ_LOCKS_H

#include "base/buf.h"
#include "base/list.h"

enum {
    READ_LOCKS_HOLDER_MS = 100,
    READ_LOCKS_ALL_MS = 1000,
    READ_LOCKS_LONG_HOLDER_MS = 1000,
    READ_LOCKS_LONG_ALL_MS = 5000,
    READ_LOCKS_EACH = 16, /* per transaction: its locks, and the reads and tables that are learned from */
    READ_LOCKS_SLOTS = 2048,
};

struct read_lock {
    struct read_lock *next; /* the next lock in the same slot */
    struct read_lock_owner *owner;
    uint64_t key;
};

/* The locks of one transaction. Starts zeroed. */
struct read_lock_owner {
    bool needs_order; /* set by the owner before the release: open_transaction_needs_order() */
    bool is_delayed;  /* set by the owner: true while it runs a long statement, or waits for one */

    /* Private. */
    uint64_t ranked;         /* the tables in which it ranks rows, as a set (row_ids.h) */
    uint64_t inserted;       /* the tables into which it inserts, as a set */
    uint64_t has_ids;        /* those of INSERTED whose INSERT has run */
    uint64_t expected;       /* the tables that have recently followed those of INSERTED */
    struct list queued;      /* in the insert queue; zeroed if it is not */
    bool waits_in_queue;     /* true if WAITS_FOR is ahead of it in the insert queue */
    const uint8_t *waits_at; /* the rank credit of the table whose lock it waits for, or NULL */
    bool waits_longer;
    struct read_lock lock[READ_LOCKS_EACH];
    uint64_t read[READ_LOCKS_EACH];    /* hashes of texts */
    uint32_t written[READ_LOCKS_EACH]; /* hashes of tables */
    unsigned locks, reads, tables;
    struct read_lock_owner *waits_for;
    struct list link; /* in the list of waiting owners */
    uint64_t since_ms, waited_ms, active_ms;
};

/* Private. Starts zeroed. */
struct read_locks {
    struct read_lock *held[READ_LOCKS_SLOTS];
    uint64_t written_at[READ_LOCKS_SLOTS]; /* the log index of the last holder that has committed */
    struct text_history {
        uint64_t text;
        uint32_t table;
        uint8_t credit; /* the text stays locked for this many commits without a write to TABLE */
        bool inserts, sums, ranks;
    } history[READ_LOCKS_SLOTS];
    uint8_t rank_credit[READ_LOCKS_SLOTS];  /* for each table, as are the next two */
    uint8_t order_credit[READ_LOCKS_SLOTS]; /* its INSERTs queue until so many commits need no order */
    uint64_t followers[READ_LOCKS_SLOTS];   /* the tables that transactions have used after it */
    struct list waiting, insert_queue;
};

void read_locks_init(struct read_locks *l);
/* Takes the locks of STEPS (steps.h), and raises *MIN_INDEX to the log index that the steps should see.
 * Returns false if OWNER must wait. It then calls again with the same steps, after a release or when time has
 * passed. */
bool read_locks_take(struct read_locks *l, struct read_lock_owner *owner, struct cursor steps,
                     uint64_t now_ms, uint64_t *min_index);
/* As read_locks_take(), for COUNT KEYS. Without MAY_WAIT, OWNER takes only the locks that are free. */
bool read_locks_take_keys(struct read_locks *l, struct read_lock_owner *owner, const uint64_t *keys,
                          unsigned count, bool may_wait, uint64_t now_ms, uint64_t *min_index);
/* Call it when the steps of read_locks_take() have run. IS_LAST is true if the COMMIT follows. Returns true
 * if another transaction may stop waiting for OWNER. */
bool read_locks_ran(struct read_locks *l, struct read_lock_owner *owner, bool is_last);
/* The key of the lock of STATEMENT, which is encoded as in a command. */
uint64_t read_locks_key_of(struct cursor statement);
/* The start of SQL that is examined. The limit bounds the time on the loop. */
struct cursor read_locks_start_of(struct cursor sql);
/* A case-insensitive hash of the first name after FROM, INTO or UPDATE; 0 if there is none. */
uint32_t read_locks_table_of(struct cursor sql);
/* Records that OWNER is not idle, although it takes no lock. */
static inline void read_locks_keep(struct read_lock_owner *owner, uint64_t now_ms)
{
    owner->active_ms = now_ms;
}
/* True if WAITER waits for a lock of OWNER, directly or through others. */
bool read_locks_waits_for(const struct read_lock_owner *waiter, const struct read_lock_owner *owner);
static inline bool read_locks_is_waiting(const struct read_lock_owner *owner)
{
    return owner->waits_for != NULL;
}
/* True if OWNER has taken a lock since its last release. */
static inline bool read_locks_has_taken(const struct read_lock_owner *owner)
{
    return owner->locks > 0;
}
/* Releases OWNER's locks; may be called twice. COMMITTED is true if the transaction has run to its end. INDEX
 * is that of its entry, or 0 if it has none. Returns true if another transaction was waiting for OWNER. */
bool read_locks_release(struct read_locks *l, struct read_lock_owner *owner, bool committed, uint64_t index);

#endif
