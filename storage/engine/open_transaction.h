/* open_transaction: a client's transaction between BEGIN and COMMIT. Its statements run on a private
 * connection (private_connection.h), and those that write are recorded. COMMIT makes one command of them,
 * which every node applies (COMMAND_RECORDED). A statement that failed, or was rolled back to a savepoint, is
 * not in it.
 *
 * The snapshot is taken at the first statement. A transaction that is in the way of a checkpoint gives it up,
 * and its next statement takes a new one and runs the recorded statements again. That gives the same rows as
 * long as the base (state.h) has not moved, which the turn sees to; else the transaction is FAILED. If a
 * table of the stores has changed that it has used (store_names.h), it is FAILED when it uses the stores
 * again.
 *
 * Threads: any for one transaction, one at a time; many transactions at once. */
#ifndef QUORATE_STORAGE_ENGINE_OPEN_TRANSACTION_H
#define QUORATE_STORAGE_ENGINE_OPEN_TRANSACTION_H

#include "storage/engine/gate.h"
#include "storage/engine/stream_run.h"
#include "storage/execute/reads.h"

struct connection_place;
struct open_transaction;

/* All transactions of one store. Memory of the store, which fills the first part. */
struct open_transactions {
    const struct store_config *config;
    const struct connection_place *place;
    struct gate *writing;
    struct reads *reads;
    const struct touched *touched;
    const struct store_position *position; /* read while WRITING is held alone, as is the next */
    bool has_database;

    /* Private. */
    pthread_mutex_t lock;
    struct list connected; /* struct open_transaction that have a snapshot */
    struct list spare;     /* struct private_connection */
    unsigned spares;
};

void open_transactions_init(struct open_transactions *all);
/* After open_transactions_disconnect(). */
void open_transactions_close(struct open_transactions *all);
/* Between their requests, transactions that lose little by it give up their snapshots; with INSISTS all do.
 * False: one keeps it. */
bool open_transactions_make_way(struct open_transactions *all, bool insists);
/* The database is closed: closes all connections. No read may run. */
void open_transactions_disconnect(struct open_transactions *all);

struct open_transaction_config {
    bool writes;                      /* else a statement that writes fails */
    bool by_savepoint;                /* it began with SAVEPOINT, whose RELEASE is its COMMIT */
    uint8_t rules;                    /* of the next entry, if that raises those in force */
    uint8_t seed[COMMAND_SEED_BYTES]; /* random */
    uint64_t bytes_max;               /* of the recorded statements */
    uint64_t memory_max;              /* bytes */
};

/* Touches no file. Errors: Q_NOMEM. */
int open_transaction_new(struct open_transactions *all, const struct open_transaction_config *config,
                         struct open_transaction **ret_transaction, struct error *e);
/* Rolls it back, which may block for a moment after OPEN_GOES_ON. NULL is fine. */
void open_transaction_free(struct open_transaction *t);
/* From any thread: the statement that runs is stopped, and the transaction is FAILED for this reason. */
void open_transaction_stop(struct open_transaction *t, enum stream_failure failure);

enum open_transaction_end {
    OPEN_GOES_ON, /* the steps have ended */
    OPEN_ENDED,   /* it is rolled back or FAILED, as the stream says */
    OPEN_IS_DONE, /* it has committed, and had nothing to write */
    OPEN_COMMITS, /* the next step commits it: open_transaction_put_commit() */
};

/* Blocking. Runs the steps of RUN, whose stream is OPEN, until they or the transaction end. It holds no
 * snapshot afterwards but with OPEN_GOES_ON. TIME_MS: Unix time now. DISK_BYTES: for temporary files. */
enum open_transaction_end open_transaction_run(struct open_transaction *t, struct stream_run *run,
                                               uint64_t time_ms, uint64_t disk_bytes);

/* What its recorded statements have taken and done. */
struct open_transaction_work {
    uint64_t index; /* of its snapshot; 0: it has had none */
    uint64_t instructions, elapsed_ns, rows_affected;
    uint64_t effect; /* the sum of sql_effect() */
    uint64_t memory; /* bytes of the pages that it has read or changed */
};
const struct open_transaction_work *open_transaction_work(const struct open_transaction *t);

/* Makes the command for an entry of these RULES. Its result has ANSWER if it is done. */
void open_transaction_put_commit(const struct open_transaction *t, uint8_t rules, struct cursor answer,
                                 struct buf *command);

#endif
