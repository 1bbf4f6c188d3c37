/* open_transaction: a client's transaction between BEGIN and COMMIT. Its statements run on a private
 * connection (private_pool.h), and are recorded in its trail (statement_log.h). COMMIT turns the kept
 * statements into one command, which every node applies (COMMAND_RECORDED).
 *
 * The snapshot is taken at the first statement. The transaction moves to a newer snapshot by replaying its
 * trail there: after a checkpoint has taken the old one away, and after it has waited for a lock.
 *
 *     exclusive    It has the turn (the right to write alone), so the base (state.h) does not change. If the
 *                  base changes anyway, the transaction is FAILED.
 *     concurrent   Other transactions commit meanwhile. It moves only if all answers are the same, and its
 *                  COMMIT is checked in the same way (validator.h). It becomes exclusive if it is large or
 * changes the schema. deferred     It only reads, and moves only if all answers are the same. At its first
 * write it becomes exclusive, and has a conflict unless it can move to the snapshot that came with the turn.
 *
 * An exclusive transaction becomes a migration with a statement that changes the schema, or with a write that
 * passes over a large table. Only the disk limits its changed pages, and no checkpoint takes its snapshot.
 *
 * A transaction that gets the turn while the COMMIT of its *predecessor* is pending continues on that
 * transaction's connection, and its own COMMIT names that one as its base. For a statement that needs more
 * than the clients' rows, and after a checkpoint, it waits for its predecessor, and replays its trail on a
 * snapshot of its own. A transaction has no successor if its entry may change clients' rows that its
 * connection lacks: through a call, or through a trigger on a feed (table_use.h).
 *
 * If it has used a table of the stores (table_use.h) that has changed since, it is FAILED when it uses the
 * stores on a newer snapshot.
 *
 * Threads: any for one transaction, one at a time; many transactions at once. */
#ifndef QUORATE_STORAGE_TRANSACTIONS_OPEN_TRANSACTION_H
#define QUORATE_STORAGE_TRANSACTIONS_OPEN_TRANSACTION_H

#include "storage/execute/stream_run.h"

struct open_transaction;
struct private_connection;
struct private_pool;

/* A transaction that has written this many rows, or has run this many writes, is a bulk load. */
enum { OPEN_TRANSACTION_BULK_ROWS = 1000 };

struct open_transaction_config {
    bool writes;                      /* if false, a statement that writes fails */
    bool concurrent;                  /* true if it writes without the turn; needs ABILITY_CHAIN */
    bool deferred;                    /* true if it reads without the turn, and needs it to write */
    bool by_savepoint;                /* true if it began with SAVEPOINT, whose RELEASE commits it */
    uint8_t command_version;          /* of the next entry, if that raises the current one */
    uint8_t seed[COMMAND_SEED_BYTES]; /* random */
    uint64_t bytes_max;               /* of the kept statements */
    uint64_t entry_bytes;             /* above this, a concurrent COMMIT needs the turn */
    uint64_t memory_max;              /* bytes */
};

/* Touches no file. Errors: Q_NOMEM. */
int open_transaction_new(struct private_pool *pool, const struct open_transaction_config *config,
                         struct open_transaction **ret_transaction, struct error *e);
/* Rolls the transaction back, which may block for a moment if it holds a snapshot. Accepts NULL. */
void open_transaction_free(struct open_transaction *t);
/* Stops the running statement; the transaction is FAILED with FAILURE. Any thread. */
void open_transaction_stop(struct open_transaction *t, enum stream_failure failure);
/* True once the transaction is a migration. Any thread. */
bool open_transaction_migrates(const struct open_transaction *t);
/* The statement that runs now, as a pointer into the steps of the run (steps.h), or NULL. Any thread. */
const uint8_t *open_transaction_statement(const struct open_transaction *t);
/* Frees the reserved row ids. The transaction must not be running, and runs no further statement. */
void open_transaction_release_ids(struct open_transaction *t);

enum open_transaction_end {
    OPEN_CONTINUES, /* the steps are done, and the transaction stays open */
    OPEN_ENDED,     /* it is rolled back or FAILED; see the stream's phase */
    OPEN_IS_DONE,   /* it has committed, and had nothing to write */
    OPEN_COMMITS,   /* next is its COMMIT: open_transaction_put_commit(), after a check if concurrent */
    OPEN_IS_LONG,   /* the next step is slow: run it again on a thread where it delays no other */
    OPEN_NEEDS_WRITE_LOCK,  /* the next step needs the turn: run again after open_transaction_make_exclusive()
                             */
    OPEN_NEEDS_PREDECESSOR, /* run again when the predecessor's COMMIT is applied */
};

/* Runs the steps of RUN, whose stream is OPEN, until they or the transaction end. TIME_MS is the current Unix
 * time. DISK_BYTES limits temporary files. Blocking. */
enum open_transaction_end open_transaction_run(struct open_transaction *t, struct stream_run *run,
                                               uint64_t time_ms, uint64_t disk_bytes);
/* As open_transaction_run(), but never blocks. Returns false if the next step needs a thread. */
bool open_transaction_run_at_once(struct open_transaction *t, struct stream_run *run,
                                  enum open_transaction_end *ret_end);
/* Asks that the next statement see entry INDEX, which is applied. */
void open_transaction_need(struct open_transaction *t, uint64_t index);
/* Asks that the next statement see the newest snapshot. Call it each time that a deferred transaction is
 * granted the turn: its first write relies on that. */
void open_transaction_need_newest(struct open_transaction *t);
/* Makes a concurrent or deferred transaction, which has the turn, exclusive. */
void open_transaction_make_exclusive(struct open_transaction *t);
/* Makes a transaction concurrent again that has taken the turn only for its COMMIT, after that was refused.
 * Returns false, and changes nothing, if its answers cannot be compared any more. */
bool open_transaction_make_concurrent(struct open_transaction *t);

/* Makes T, which has just got the turn, record its footprint from now on. */
void open_transaction_track_rw_set(struct open_transaction *t);
/* True if the COMMIT of T runs calls of procedures. */
bool open_transaction_has_calls(const struct open_transaction *t);
/* True if another transaction can continue on the connection of T, whose next step is its COMMIT. */
bool open_transaction_can_pass_on(const struct open_transaction *t);
/* Gives that connection to SUCCESSOR, which is not running, and gets the turn next. The COMMIT of T must be
 * pending, and only its predecessors may have written since its snapshot. Returns false, and changes nothing,
 * if that is not possible. */
bool open_transaction_pass_on(struct open_transaction *t, struct open_transaction *successor);
/* Call it between two runs of a successor, when no earlier COMMIT is pending any more. */
void open_transaction_settle(struct open_transaction *t);
/* True if the rows that T has read may be others without the COMMIT of EARLIER. Neither is running. */
bool open_transaction_depends_on(const struct open_transaction *t, const struct open_transaction *earlier);

/* The state of a transaction between two runs. */
struct open_transaction_work {
    uint64_t index; /* of its last snapshot; 0: it has had none */
    bool may_hold;  /* true if it may hold a snapshot */
    bool has_run;   /* true if it has run a statement */
    bool is_long;   /* true if a run has ended with OPEN_IS_LONG */
    bool can_move;  /* true if it may still reach a newer snapshot before it writes */
    bool is_behind; /* true if a newer snapshot gave another answer */
    /* Totals of the kept statements. */
    uint64_t elapsed_ns, rows_affected, bytes;
    uint64_t disk_bytes;    /* an estimate of what its COMMIT writes, in all copies */
    struct cursor conflict; /* the SQL whose answer changed, borrowed; empty if not known */
};
struct open_transaction_work open_transaction_work(const struct open_transaction *t);
/* Call it between two runs, unless the last one returned OPEN_ENDED. IS_CONCURRENT is true if the caller
 * takes T for concurrent. Returns a broken invariant as a static text, or NULL if all hold. */
const char *open_transaction_check_state(const struct open_transaction *t, bool is_concurrent);

enum validation_result {
    VALIDATION_PASSED,
    VALIDATION_CONFLICT,
    VALIDATION_TOO_SLOW, /* the check takes too long */
    VALIDATION_FAILED,   /* a limit, or an error of this node */
    VALIDATION_LATER,    /* only from validator_run() */
};

/* Checks a concurrent transaction after OPEN_COMMITS: releases its snapshot, and replays its trail with
 * RIGHTS on VALIDATOR, which has an open savepoint. If it passes, its COMMIT follows the base of VALIDATOR,
 * and becomes the new base. After VALIDATION_FAILED, VALIDATOR cannot be used any more. Blocking. */
enum validation_result open_transaction_validate(struct open_transaction *t, const struct rights *rights,
                                                 struct private_connection *validator);

enum open_transaction_state { OPEN_RUNS, OPEN_IDLE, OPEN_WAITS_TO_COMMIT };
enum open_transaction_order {
    ORDER_FREE,
    ORDER_UNSURE, /* a further statement of the other transaction may depend on this one */
    ORDER_NEEDED, /* otherwise the other transaction has a conflict */
};
/* Says whether OTHER, which is in STATE, should commit before T, because it has a lower id (row_ids.h). T
 * must not be running. */
enum open_transaction_order open_transaction_order(struct open_transaction *t, struct open_transaction *other,
                                                   enum open_transaction_state state);
/* True if two transactions like T would depend on each other, and could have ids in both orders, so that no
 * order of their COMMITs is right. T must not be running. */
bool open_transaction_needs_order(const struct open_transaction *t);
/* True if the transaction's snapshot is the state at the applied INDEX, so that it needs no
 * open_transaction_validate(). */
bool open_transaction_is_current(struct open_transaction *t, uint64_t index);

/* Writes the COMMIT's command for an entry of COMMAND_VERSION. If the COMMIT succeeds, its result contains
 * ANSWER. The command must go into the log next. */
void open_transaction_put_commit(struct open_transaction *t, uint8_t command_version, struct cursor response,
                                 struct buf *command);

#endif
