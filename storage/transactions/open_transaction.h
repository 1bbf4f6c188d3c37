/* open_transaction: executes the SQL of one client's transaction, from BEGIN to COMMIT. For the whole design,
 * see docs/internals/transactions.md.
 *
 *     run           one call of open_transaction_run(), which executes steps (steps.h) of one request
 *     kept          A statement is kept if the COMMIT contains it: a successful write, or a CALL, that no
 *                   ROLLBACK TO has undone.
 *     upgrade       A concurrent or deferred transaction (txn_kind.h) becomes exclusive. It has a conflict
 *                   unless it can move to a snapshot that was taken under the write lock.
 *
 * workspace.h defines replay, move, base, the stores and predecessor.
 *
 * Statements run in the transaction's workspace, and are recorded in its statement log (statement_log.h). At
 * COMMIT, the kept statements become one command, which every node applies (COMMAND_RECORDED). A transaction
 * takes its snapshot at its first statement. It moves after a checkpoint has taken its snapshot away, and
 * after it has waited for a lock. It fails if it has no snapshot and cannot move.
 *
 * Where to read in open_transaction.c: the states are drawn at the top. Every step goes through run_step(),
 * and every statement through need_snapshot(), run_statement() and record_item(). Then, for each kind:
 *
 *     read-only    fail_without_snapshot()
 *     exclusive    commit(), open_transaction_put_commit(), and open_transaction_pass_on()
 *     deferred     is_first_write() requests the upgrade, and finish_upgrade() completes it.
 *     concurrent   write_needs_lock() and fits_validator() decide on an upgrade. Without one, the COMMIT goes
 *                  to open_transaction_validate().
 *
 * An exclusive transaction becomes a *migration* when it changes the schema, checks the database, or runs a
 * write that scans a large table. Only free disk space limits the changed pages of a migration, and no
 * checkpoint revokes its snapshot, unless a replay is cheap.
 *
 * The COMMIT of a successor names the predecessor's COMMIT as its base. The inherited connection is complete
 * only for the rows of the clients' tables. If a statement needs more, or a checkpoint has taken the
 * connection, the successor waits for its predecessor, and moves to a snapshot of its own. A transaction gets
 * no successor if its log entry may change clients' rows that its connection does not show: through a CALL,
 * or through a trigger on a change feed (table_use.h).
 *
 * If a transaction's use of the stores is old (workspace.h), their next use fails the transaction.
 *
 * The caller takes and releases the write lock; this module only reports when it is needed. Errors: a run
 * reports them in its stream_run, as the outcome of a step or as the stream's phase FAILED (stream.h).
 *
 * Threads: any thread may use a transaction, but only one at a time. Different transactions run in
 * parallel. */
#ifndef QUORATE_STORAGE_TRANSACTIONS_OPEN_TRANSACTION_H
#define QUORATE_STORAGE_TRANSACTIONS_OPEN_TRANSACTION_H

#include "storage/execute/stream_run.h"
#include "storage/transactions/txn_kind.h"

struct open_transaction;
struct private_connection;
struct private_pool;

struct open_transaction_config {
    enum txn_kind kind;
    bool by_savepoint;                /* true if it began with SAVEPOINT, whose RELEASE commits it */
    uint8_t command_version;          /* that of the next log entry, which may raise the version */
    uint8_t seed[COMMAND_SEED_BYTES]; /* random */
    uint64_t bytes_max;               /* limit of the size of the kept statements */
    uint64_t entry_bytes;             /* a larger concurrent COMMIT needs the write lock */
    uint64_t memory_max;              /* limit of its memory, in bytes */
};

/* Does no I/O. Errors: Q_NOMEM. */
[[nodiscard]] int open_transaction_new(struct private_pool *pool,
                                       const struct open_transaction_config *config,
                                       struct open_transaction **ret_transaction, struct error *e);
/* Rolls the transaction back, which may block for a moment if it holds a snapshot. Accepts NULL. */
void open_transaction_free(struct open_transaction *t);
/* Interrupts the running statement, and fails the transaction with FAILURE. Any thread. */
void open_transaction_stop(struct open_transaction *t, enum stream_failure failure);
/* From now on, a statement calls IS_UNWANTED every few microseconds, and the transaction fails with
 * STREAM_LOST if that returns true. NULL ends this. Call it between two runs. */
void open_transaction_watch(struct open_transaction *t, bool (*is_unwanted)(void *ctx), void *ctx);
/* True once the transaction is a migration. Any thread. */
bool open_transaction_migrates(const struct open_transaction *t);
/* Returns the running statement, as a pointer into the steps of the run, or NULL. Any thread. */
const uint8_t *open_transaction_statement(const struct open_transaction *t);
/* Releases the reserved row ids. The transaction must not be running, and must run no further statement. */
void open_transaction_release_ids(struct open_transaction *t);

enum open_transaction_end {
    OPEN_CONTINUES,         /* all steps have run, and the transaction stays open */
    OPEN_ENDED,             /* it is rolled back or FAILED; see the stream's phase */
    OPEN_IS_DONE,           /* it has committed, and had nothing to write */
    OPEN_COMMITS,           /* the next step is its COMMIT: validate it if concurrent, then encode it */
    OPEN_IS_LONG,           /* the next step is slow: run again on a thread where it delays no others */
    OPEN_NEEDS_WRITE_LOCK,  /* take the write lock, call open_transaction_make_exclusive(), and run again */
    OPEN_NEEDS_PREDECESSOR, /* run again when the predecessor's COMMIT is applied */
};

/* Executes the steps of RUN, whose stream must be OPEN, and returns why it has stopped. TIME_MS is the
 * current Unix time. DISK_BYTES limits the size of temporary files. Blocking. */
enum open_transaction_end open_transaction_run(struct open_transaction *t, struct stream_run *run,
                                               uint64_t time_ms, uint64_t disk_bytes);
/* As open_transaction_run(), but never blocks. Returns false if the next step needs a thread. */
bool open_transaction_run_at_once(struct open_transaction *t, struct stream_run *run,
                                  enum open_transaction_end *ret_end);
/* Requests that the next statement see the log entry INDEX, which must be applied. A transaction without the
 * write lock keeps its snapshot if it cannot move. */
void open_transaction_need(struct open_transaction *t, uint64_t index);
/* Requests that the next statement see the newest snapshot. The caller must call this each time that a
 * deferred transaction is granted the write lock, or its first write could use an outdated snapshot. */
void open_transaction_need_newest(struct open_transaction *t);
/* Makes a concurrent or deferred transaction exclusive. It must hold the write lock. */
void open_transaction_make_exclusive(struct open_transaction *t);
/* Reverses open_transaction_make_exclusive() for a concurrent transaction that took the write lock only for
 * its COMMIT, after that COMMIT was refused. Returns false, and changes nothing, if its results can no longer
 * be compared. */
bool open_transaction_make_concurrent(struct open_transaction *t);

/* Makes T record its read and write set from now on, unless it has written already. Call it when T is granted
 * the write lock. */
void open_transaction_track_rw_set(struct open_transaction *t);
/* True if the COMMIT of T runs calls of procedures. */
bool open_transaction_has_calls(const struct open_transaction *t);
/* Passes that connection on to SUCCESSOR, which gets the write lock next and must not be running. The COMMIT
 * of T must be queued for the log, and only its predecessors may have written since its snapshot. Returns
 * false, and changes nothing, if T cannot pass it on or SUCCESSOR cannot use it. */
bool open_transaction_pass_on(struct open_transaction *t, struct open_transaction *successor);
/* Tells a successor that the COMMITs of all its predecessors have ended. Call it between two runs. */
void open_transaction_forget_predecessors(struct open_transaction *t);
/* True if the COMMIT of EARLIER may affect the rows that T has read. Neither may be running. */
bool open_transaction_depends_on(const struct open_transaction *t, const struct open_transaction *earlier);

/* The status of a transaction between two runs. */
struct open_transaction_status {
    uint64_t index; /* the log index of its last snapshot; 0 if it has had none */
    bool may_hold;  /* true if it may hold a snapshot */
    bool has_run;   /* true if it has run a statement */
    bool is_long;   /* true if a run has ended with OPEN_IS_LONG */
    bool can_move;  /* true if it may still move to a newer snapshot */
    bool is_behind; /* true if a replay on a newer snapshot gave a different result */
    /* Totals of the kept statements. */
    uint64_t elapsed_ns, rows_affected, bytes;
    uint64_t disk_bytes;    /* an estimate of the disk space that its COMMIT needs */
    struct cursor conflict; /* the SQL whose result has changed, borrowed; empty if unknown */
};
struct open_transaction_status open_transaction_status(const struct open_transaction *t);
/* Checks the invariants. Call it between two runs, unless the last one returned OPEN_ENDED.
 * EXPECTS_CONCURRENT is true if the caller considers T concurrent. Returns a static text that names a broken
 * invariant, or NULL. */
const char *open_transaction_check_state(const struct open_transaction *t, bool expects_concurrent);

enum validation_result {
    VALIDATION_PASSED,
    VALIDATION_CONFLICT,
    VALIDATION_TOO_SLOW,    /* the transaction must become exclusive in order to commit */
    VALIDATION_FAILED,      /* the replay has exceeded a limit, or this node has failed */
    VALIDATION_NEEDS_RESET, /* the validator must be reset first: see validator_run() */
    VALIDATION_NOT_LEADER,  /* it was not validated, because this node is not the leader */
};

/* Validates a concurrent transaction whose run has returned OPEN_COMMITS. Releases its snapshot, and replays
 * its statement log with RIGHTS on VALIDATOR, where the caller must have opened a savepoint. If validation
 * passes, the COMMIT names the base of VALIDATOR, and becomes its new base. After VALIDATION_FAILED,
 * VALIDATOR must not be used again. Blocking. */
enum validation_result open_transaction_validate(struct open_transaction *t, const struct rights *rights,
                                                 struct private_connection *validator);

enum open_transaction_activity { OPEN_RUNS, OPEN_IDLE, OPEN_WAITS_TO_COMMIT };
enum open_transaction_order {
    ORDER_FREE,
    ORDER_UNSURE, /* a further statement of the other transaction may depend on this one */
    ORDER_NEEDED, /* otherwise the other transaction has a conflict */
};
/* Decides whether OTHER, which is in STATE, should commit before T because it has reserved a lower row id
 * (row_ids.h). T must not be running. */
enum open_transaction_order open_transaction_order(struct open_transaction *t, struct open_transaction *other,
                                                   enum open_transaction_activity state);
/* True if two transactions like T would depend on each other, and each could get the lower row id in some
 * place. Neither order of their COMMITs would then be valid. T must not be running. */
bool open_transaction_needs_order(const struct open_transaction *t);
/* True if T needs no open_transaction_validate(): its snapshot is at the applied INDEX, and its row ids are
 * still valid. */
bool open_transaction_is_current(struct open_transaction *t, uint64_t index);

/* Encodes the COMMIT into COMMAND. If the COMMIT succeeds, its result contains RESPONSE, so that a retry can
 * return it. The command must be the caller's next write to the log. */
void open_transaction_put_commit(struct open_transaction *t, struct cursor response, struct buf *command);

#endif
