/* read_locks: makes conflicts between concurrent transactions rare. A transaction that reads a row in order
 * to change it locks the read: its text together with its values. A second one with the same read waits, and
 * then sees what the first has committed. No result depends on a lock: the check of the COMMIT decides
 * (commits.h).
 *
 * A read is locked if its text is new, or if transactions with that text have lately written to its table;
 * and so is an UPDATE or a DELETE with RETURNING. A transaction goes on without the lock if it would wait for
 * itself, or has waited READ_LOCKS_ALL_MS in all. It takes the lock from a holder that has sent
 * nothing for READ_LOCKS_HOLDER_MS of that wait.
 *
 * A read that sums up a table to which its transaction has written waits longer: without the lock, a conflict
 * is almost certain. Wagtail's search index has such a read.
 *
 * A transaction *ranks* a row if it inserts it, and then counts the rows of that table with a `<`. Optuna
 * numbers its trials so. That needs ids in the order of commits, so an INSERT locks its table if transactions
 * have lately ranked there, and waits longer for it. It also locks a table until the first INSERT commits.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_STREAMS_READ_LOCKS_H
#define QUORATE_CLUSTER_STREAMS_READ_LOCKS_H

#include "base/buf.h"
#include "base/list.h"

enum {
    READ_LOCKS_HOLDER_MS = 100,
    READ_LOCKS_ALL_MS = 1000,
    READ_LOCKS_PATIENT_HOLDER_MS = 1000,
    READ_LOCKS_PATIENT_ALL_MS = 5000,
    READ_LOCKS_EACH = 16, /* that one transaction holds; also its reads and tables that are learnt from */
    READ_LOCKS_SLOTS = 2048,
};

struct read_lock {
    struct read_lock *next; /* in its slot */
    struct lock_owner *owner;
    uint64_t key;
};

/* Of one transaction. Zeros at first. */
struct lock_owner {
    uint64_t ranked; /* to be read: a set of tables (row_ids.h) */

    /* Private. */
    uint64_t inserted;       /* such a set, too */
    const uint8_t *waits_at; /* the rank credit of the table whose lock it waits for; else NULL */
    bool waits_to_sum;
    struct read_lock lock[READ_LOCKS_EACH];
    uint64_t read[READ_LOCKS_EACH];    /* hashes of texts */
    uint32_t written[READ_LOCKS_EACH]; /* hashes of tables */
    unsigned locks, reads, tables;
    struct lock_owner *waits_for;
    struct list link; /* among those that wait */
    uint64_t since_ms, waited_ms, active_ms;
};

/* Zeros at first; private. */
struct read_locks {
    struct read_lock *held[READ_LOCKS_SLOTS];
    uint64_t written_at[READ_LOCKS_SLOTS]; /* the entry of the last holder that has committed */
    struct text_habit {
        uint64_t text;
        uint32_t table;
        uint8_t credit; /* commits without a write to TABLE until the text is locked no longer */
        bool inserts, sums, ranks;
    } habit[READ_LOCKS_SLOTS];
    uint8_t rank_credit[READ_LOCKS_SLOTS]; /* of each table */
    struct list waiting;
};

void read_locks_init(struct read_locks *l);
/* Takes the locks of STEPS (steps.h). *NEEDS is raised to the index that they should see. False: OWNER waits,
 * and calls again with the same steps after a release, or when time has passed. */
bool read_locks_take(struct read_locks *l, struct lock_owner *owner, struct cursor steps, uint64_t now_ms,
                     uint64_t *needs);
/* COMMITTED: it has run to its end. INDEX: of its entry; 0: it has none. Again is fine. Returns whether
 * another one has waited for it. */
bool read_locks_release(struct read_locks *l, struct lock_owner *owner, bool committed, uint64_t index);

#endif
