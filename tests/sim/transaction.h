/* transaction: what a client of a stream sends from BEGIN to the end, and what each statement was answered.
 * The statements move money between accounts, and keep the sum if all or none of them are committed.
 *
 * The first statement inside of each transaction tells its position: a writing one adds a row to a journal
 * and gets its id, and a reading one reads the next id. So a transaction at position N has seen exactly the
 * N - 1 that were committed before it.
 *
 * Concurrent transactions have tables of their own, and no position. Their first statement adds an order.
 *
 * A deferred transaction may read before that statement. Such reads must have the answers of its position.
 *
 * A quiet transaction gets no row from its first statement, so it need not wait for the COMMITs before it.
 * Its new id is its position only if it commits, or gets a row or an error later. */
#ifndef QUORATE_TESTS_SIM_TRANSACTION_H
#define QUORATE_TESTS_SIM_TRANSACTION_H

#include "base/rng.h"
#include "storage/command/outcome.h"
#include "storage/command/steps.h"

enum { TRANSACTION_STATEMENTS_MAX = 32, TRANSACTION_PARAMETERS = 4, TRANSACTION_SUM = 800 };

/* Makes the tables; it may run again. */
extern const char transaction_setup[];
/* Of the parameters of all statements. */
extern const char *const transaction_parameters[TRANSACTION_PARAMETERS];

enum transaction_kind {
    TRANSACTION_OPEN,
    TRANSACTION_READONLY,
    TRANSACTION_BATCH,
    TRANSACTION_WRITE, /* one statement */
    TRANSACTION_READ,  /* one statement */
    TRANSACTION_CONCURRENT,
    TRANSACTION_QUIET, /* only for transaction_list_add(): it becomes TRANSACTION_OPEN with IS_QUIET */
};

/* What can be compared of an outcome. */
struct reply {
    enum outcome_end end;
    bool autocommit;
    uint32_t code;
    uint32_t rows;         /* CRC32C of their values */
    int64_t first, second; /* values of the first row, if they are integers */
    int64_t last_rowid;
    uint64_t rows_affected;
};

struct statement {
    const char *sql;
    int64_t argument[TRANSACTION_PARAMETERS]; /* the first is the number of the transaction */
    struct reply reply;                       /* OUTCOME_SKIPPED also before it has one */
};

struct transaction {
    uint64_t number;
    enum transaction_kind kind;
    /* 0: a PRAGMA. 1: BEGIN, or the only statement. FIRST tells the position; COMMIT is 0 if none commits. */
    unsigned count, first, commit;
    struct statement statement[TRANSACTION_STATEMENTS_MAX];
    unsigned cut;       /* the server has ended it before this statement; COUNT: it has not */
    int64_t last_rowid; /* of the stream, before it */
    int64_t least;      /* the lowest position that is not stale */
    uint64_t index;     /* of the answer to its COMMIT */
    uint64_t known_at;  /* the highest committed index when its client learned its position */
    bool is_deferred;   /* it may be of any kind that stays open */
    bool is_quiet;
    bool may_come_late; /* an attempt may commit it after its client was told that it failed */
};

/* All that clients have begun, by number from 1. */
struct transaction_list {
    struct transaction **at;
    size_t count, capacity;
    bool defers; /* a plain BEGIN is deferred */
};

/* Draws the statements of a new one, which ALL owns. */
struct transaction *transaction_list_add(struct transaction_list *all, enum transaction_kind kind,
                                         struct rng *rng);
void transaction_list_close(struct transaction_list *all);

/* Adds the statements from FROM to before TO as the steps of one request. */
void transaction_put_steps(const struct transaction *t, unsigned from, unsigned to, struct steps *steps);
/* The transaction that STATEMENT of a command adds to the journal; 0: it is another statement. */
uint64_t transaction_number_in(struct command_sql statement);

/* 0: not known. */
int64_t transaction_position(const struct transaction *t);
bool transaction_is_committed(const struct transaction *t);

struct reply reply_of(const struct outcome *outcome);
/* The next value of its rows, which is number AT among them. */
void reply_add(struct reply *r, unsigned at, const struct value *value);
/* Whether it failed for a reason that plain SQLite does not have, such as a lost write lock. */
bool reply_is_refusal(const struct reply *r);

#endif
