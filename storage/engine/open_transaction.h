/* open_transaction: a client's transaction between BEGIN and COMMIT. Its statements run on a private
 * connection (private_pool.h), and go into its trail (trail.h). COMMIT makes one command of those that are
 * kept, which every node applies (COMMAND_RECORDED).
 *
 * The snapshot is taken at the first statement. The transaction moves to a newer one by running its trail
 * there: after a checkpoint has taken the old one, and after it has waited for a lock.
 *
 *     exclusive    it has the turn, so the base (state.h) stays. If that moves, it is FAILED
 *     concurrent   others commit meanwhile. It moves only if all answers are the same. Its COMMIT is checked
 *                  in that way, too (head.h). If it is large, or changes the schema, it becomes exclusive
 *
 * If a table of the stores has changed that it has used (store_names.h), it is FAILED when it uses the stores
 * on a newer snapshot.
 *
 * Threads: any for one transaction, one at a time; many transactions at once. */
#ifndef QUORATE_STORAGE_ENGINE_OPEN_TRANSACTION_H
#define QUORATE_STORAGE_ENGINE_OPEN_TRANSACTION_H

#include "storage/engine/stream_run.h"

struct open_transaction;
struct private_connection;
struct private_pool;

enum { OPEN_TRANSACTION_BULK_ROWS = 1000 }; /* a transaction that writes so many is a bulk load */

struct open_transaction_config {
    bool writes;                      /* else a statement that writes fails */
    bool concurrent;                  /* it WRITES without the turn. It needs ABILITY_CHAIN */
    bool by_savepoint;                /* it began with SAVEPOINT, whose RELEASE is its COMMIT */
    uint8_t command_version;          /* of the next entry, if that raises those in force */
    uint8_t seed[COMMAND_SEED_BYTES]; /* random */
    uint64_t bytes_max;               /* of the kept statements */
    uint64_t entry_bytes;             /* with more of them, a concurrent one takes the turn for its COMMIT */
    uint64_t memory_max;              /* bytes */
};

/* Touches no file. Errors: Q_NOMEM. */
int open_transaction_new(struct private_pool *pool, const struct open_transaction_config *config,
                         struct open_transaction **ret_transaction, struct error *e);
/* Rolls it back, which may block for a moment if it holds a snapshot. NULL is fine. */
void open_transaction_free(struct open_transaction *t);
/* From any thread: the statement that runs is stopped, and the transaction is FAILED for this reason. */
void open_transaction_stop(struct open_transaction *t, enum stream_failure failure);
/* Its reserved row ids are free. It runs no further statement, and is on no thread. */
void open_transaction_release_ids(struct open_transaction *t);

enum open_transaction_end {
    OPEN_GOES_ON, /* the steps have ended */
    OPEN_ENDED,   /* it is rolled back or FAILED, as the stream says */
    OPEN_IS_DONE, /* it has committed, and had nothing to write */
    OPEN_COMMITS, /* the next step commits it: open_transaction_put_commit(), after the check of a concurrent
                     one */
    OPEN_IS_LONG, /* the next step takes long: run it again, on a thread where that holds up no other */
    OPEN_NEEDS_TURN, /* the next step needs it: run it again after open_transaction_take_turn() */
};

/* Blocking. Runs the steps of RUN, whose stream is OPEN, until they or the transaction end. TIME_MS: Unix
 * time now. DISK_BYTES: for temporary files. */
enum open_transaction_end open_transaction_run(struct open_transaction *t, struct stream_run *run,
                                               uint64_t time_ms, uint64_t disk_bytes);
/* In place of that, without blocking. False: the next step needs a thread. */
bool open_transaction_run_at_once(struct open_transaction *t, struct stream_run *run,
                                  enum open_transaction_end *ret_end);
/* Its next statement should see entry INDEX, which is applied. */
void open_transaction_need(struct open_transaction *t, uint64_t index);
/* A concurrent one has the turn, and is exclusive from now on. */
void open_transaction_take_turn(struct open_transaction *t);

/* What is known of it between two runs. */
struct open_transaction_work {
    uint64_t index; /* of its last snapshot; 0: it has had none */
    bool may_hold;  /* a snapshot */
    bool has_run;   /* a statement */
    bool is_long;   /* it has ended a run with OPEN_IS_LONG */
    /* Of its kept statements. */
    uint64_t instructions, elapsed_ns, rows_affected;
    uint64_t memory;        /* bytes of the pages that it has read or changed */
    struct cursor conflict; /* the SQL that had another answer; borrowed. Empty: none is known */
};
struct open_transaction_work open_transaction_work(const struct open_transaction *t);

enum open_transaction_check {
    CHECK_PASSED,
    CHECK_CONFLICT,
    CHECK_NEEDS_TURN, /* it takes too long */
    CHECK_FAILED,     /* a limit, or an error of this node */
    CHECK_LATER,      /* only of head.h */
};

/* Blocking, after OPEN_COMMITS of a concurrent one. Gives up its snapshot, and runs its trail with these
 * RIGHTS on HEAD, which has an open savepoint. If it passes, its COMMIT follows the base of HEAD, and becomes
 * that. After CHECK_FAILED, HEAD cannot go on. */
enum open_transaction_check open_transaction_check(struct open_transaction *t, const struct rights *rights,
                                                   struct private_connection *head);
/* It has a conflict if a higher id than one of its own commits first in one of these TABLES (row_ids.h). */
void open_transaction_order_ids(struct open_transaction *t, uint64_t tables);
/* In place of open_transaction_check(): whether its snapshot is the state at the applied INDEX. */
bool open_transaction_is_current(const struct open_transaction *t, uint64_t index);

/* Makes the command for an entry of these RULES. Its result has ANSWER if it is done. */
void open_transaction_put_commit(const struct open_transaction *t, uint8_t command_version,
                                 struct cursor answer, struct buf *command);

#endif
