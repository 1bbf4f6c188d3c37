/* private_run: executes the statements of one transaction on a private connection, within the transaction's
 * limits of time and memory. It executes a new statement, or *replays* the whole statement log
 * (statement_log.h).
 *
 *     stopped   The transaction has failed for good, and runs no further statement.
 *     late      A statement was interrupted, but the caller may run it again, on another thread or with
 *               the write lock.
 *
 * Every error is a failure of this node; after one, the connection must not be used again.
 *
 * Threads: one at a time; any thread may call private_run_stop(). */
#ifndef QUORATE_STORAGE_TRANSACTIONS_PRIVATE_RUN_H
#define QUORATE_STORAGE_TRANSACTIONS_PRIVATE_RUN_H

#include "storage/execute/stream_run.h"
#include "storage/sqlite/memory_watch.h"
#include "storage/transactions/statement_log.h"

enum {
    PRIVATE_NOT_STOPPED = -1,
    PRIVATE_BRIEF_NS = 25'000'000, /* how long a run without the write lock may occupy a shared thread */
    PRIVATE_MIGRATION_BYTES = 16 * 1024 * 1024, /* a write that reads more scans a large table */
};

/* The caller provides the memory, and sets the first group of fields. */
struct private_run {
    const struct store_config *config;
    const struct store_shared *shared;
    const uint8_t *seed;         /* COMMAND_SEED_BYTES; no client knows it */
    uint64_t memory_max;         /* bytes */
    const struct rights *rights; /* NULL for all permissions */
    uint64_t until_ns;           /* deadline at which a statement is interrupted; 0 for none */
    atomic_int stopped;          /* enum stream_failure, or PRIVATE_NOT_STOPPED */
    bool has_lock;               /* true if the transaction is exclusive */
    /* True if the transaction is a migration: the pages in its temporary file then do not count as memory.
     * This module sets it, too, when a write scans a large table under the write lock. */
    atomic_bool migrates;
    bool (*is_unwanted)(void *ctx); /* see open_transaction_watch() */
    void *unwanted_ctx;

    bool needs_write_lock; /* true if such a write has spilled without the lock; that makes it late, once */
    bool is_late;          /* true if the run is late, usually because of UNTIL_NS; the caller clears it */
    bool is_long;          /* set by the caller after a late run: later ones have a thread that may wait */

    /* Private. */
    struct private_connection *connection;
    struct memory_watch memory; /* of the running statement */
    bool writes;                /* true if the running statement is a write */
    struct buf result;
};

/* Frees the last result. */
void private_run_close(struct private_run *r);
/* The same, but keeps a small buffer for the next one. */
void private_run_rest(struct private_run *r);
/* Interrupts the running statement, and lets no further one run. Only the first FAILURE is recorded. */
void private_run_stop(struct private_run *r, enum stream_failure failure);
static inline bool private_run_is_stopped(const struct private_run *r)
{
    return atomic_load(&r->stopped) != PRIVATE_NOT_STOPPED;
}

/* Sets the deadline to PRIVATE_BRIEF_NS from now, or removes it if R has the write lock or is long. */
void private_run_begin_brief_time(struct private_run *r);
/* Checks the deadline. Returns true if R is late or stopped. */
bool private_run_is_over(struct private_run *r);

/* Runs STATEMENT with the kind, the record and the result limit of ITEM. A write may use up to INSTRUCTIONS.
 * *RET_RESULT is borrowed from R, and is meaningless if R is stopped or late. */
[[nodiscard]] int private_run_once(struct private_run *r, struct private_connection *c,
                                   const struct statement_log_item *item, struct cursor statement,
                                   uint64_t instructions, struct stream_result *ret_result, struct error *e);
/* Returns the cost of ITEM, which is the write that ran last. */
[[nodiscard]] int private_run_cost(struct private_connection *c, const struct statement_log_item *item,
                                   const struct stream_result *result, struct statement_log_cost *ret_cost,
                                   struct error *e);
/* Hashes everything that a client learns from RESULT. */
[[nodiscard]] int private_run_hash(const struct private_run *r, struct private_connection *c,
                                   const struct stream_result *result, uint8_t ret_hash[PRIVATE_HASH_BYTES],
                                   struct error *e);

struct private_replay {
    /* Set it if the tables may have changed: the replay then runs all statements, and compares their results.
     * Otherwise it runs only the kept writes, and compares their effect (sql_effect()). */
    bool compares;
    bool compares_store_reads; /* true to run and compare the store reads, with or without COMPARES */
    bool has_savepoints;       /* true to create the open savepoints again */
    /* A long read before the first write is skipped if its tables have not changed since this index. With 0,
     * none is skipped. */
    uint64_t read_at;

    /* Outputs. */
    bool is_same;
    uint32_t differs; /* if COMPARES is true and IS_SAME is false: the item whose result differs */
};

/* Replays STATEMENT_LOG on C, which must not have run it yet. The replay stops at the first result that
 * differs, and leaves the writes up to there on C. */
[[nodiscard]] int private_run_replay(struct private_run *r, struct private_connection *c,
                                     struct statement_log *statement_log, struct private_replay *replay,
                                     struct error *e);

#endif
