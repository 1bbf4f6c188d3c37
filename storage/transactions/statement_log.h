/* statement_log: records the statements of an open transaction, so that they can be replayed (private_run.h),
 * and encodes its COMMIT.
 *
 *     item   one recorded statement
 *     kept   An item is kept if the COMMIT contains it: a successful write, or a CALL, that no ROLLBACK TO
 *            has undone.
 *     store read  a read of the stores' tables. The COMMIT contains it too, and validates its result
 *            (validated_result.h), even after a ROLLBACK TO.
 *
 * While other transactions may commit, the log has all statements, each with a hash of its result
 * (HAS_RESULTS). A replay must compare them all, because the client has also learned from reads, from
 * failures, and from writes that it rolled back to a savepoint. Otherwise the log needs only the kept items
 * and the store reads.
 *
 * Threads: one at a time. */
#ifndef QUORATE_STORAGE_TRANSACTIONS_STATEMENT_LOG_H
#define QUORATE_STORAGE_TRANSACTIONS_STATEMENT_LOG_H

#include "storage/command/shared_texts.h"
#include "storage/transactions/private_connection.h"

/* The cost and the effect of writes. */
struct statement_log_cost {
    uint64_t instructions, elapsed_ns, rows_affected;
    uint64_t effect; /* sql_effect() */
};

enum statement_log_kind {
    LOGGED_READ,
    LOGGED_WRITE,
    LOGGED_CALL, /* of a store's procedure: it runs only in the entry of the COMMIT */
};

struct statement_log_item {
    enum statement_log_kind kind;
    bool kept;
    bool is_unvalidated; /* true for a concurrent read of the stores alone, which only the COMMIT validates */
    bool shows_stores;   /* true for a store read, and for a write that uses the stores and returns rows */
    uint64_t shown_hash; /* with SHOWS_STORES: validated_result_hash() */
    uint32_t result_max; /* limit of its result, in bytes */
    struct command_record record;
    uint8_t result_hash[PRIVATE_HASH_BYTES];
    struct statement_log_cost cost, replayed; /* REPLAYED: the cost in a replay that is not adopted yet */
    struct touched_tables *tables;            /* tables of a long read, owned; NULL if not known */

    /* Set by this module: how many rolled-back savepoints begin just before this item, and how many end just
     * after it. */
    uint32_t saves, undoes;
    size_t at;
};

struct statement_log_savepoint {
    uint64_t name;   /* hash of the name */
    uint32_t before; /* the item that follows it */
};

/* The caller provides the memory, which starts zeroed, and may read all fields. */
struct statement_log {
    /* Set by the caller. No ROLLBACK TO resets them. */
    bool has_results;  /* from the start; the caller may drop them later */
    uint32_t numbered; /* the statements that have run, including those that are not recorded */
    bool has_written;  /* true if one of them was a write or a CALL, even one that has failed */
    bool defers_keys;  /* true if a write had defer_foreign_keys, and no later item turns that off */
    bool
        exceeds_base; /* true if a result that is validated can change although the base (state.h) does not */

    struct statement_log_item *item;
    uint32_t count;
    struct statement_log_savepoint *savepoint; /* the open savepoints */
    size_t savepoints;
    uint32_t kept, unvalidated, store_reads;
    size_t kept_bytes;              /* size of the kept statements and the store reads in the COMMIT */
    struct statement_log_cost cost; /* of the same */

    /* Private. */
    struct buf statements;
    struct shared_texts texts;
    size_t cap, savepoint_cap;
};

static inline bool statement_log_is_store_read(const struct statement_log_item *item)
{
    return item->kind == LOGGED_READ && item->shows_stores;
}

/* True if a replay can compare everything that the client has seen. */
static inline bool statement_log_compares_all(const struct statement_log *log)
{
    return log->has_results && log->unvalidated == 0;
}
/* True if an item of this KIND is kept. */
bool statement_log_keeps(const struct statement_log *log, enum statement_log_kind kind);

void statement_log_close(struct statement_log *log);
/* Returns the size of the log in bytes. */
size_t statement_log_memory(const struct statement_log *log);
/* Returns the statement of item I, encoded as in a command. It is borrowed until the log changes. */
struct cursor statement_log_statement(const struct statement_log *log, uint32_t i);

/* Appends a copy of ITEM and STATEMENT. Takes ownership of ITEM's tables. Errors: Q_NOMEM. */
[[nodiscard]] int statement_log_add(struct statement_log *log, const struct statement_log_item *item,
                                    struct cursor statement, struct error *e);
/* Makes the costs of the last replay the costs of the kept items. */
void statement_log_adopt(struct statement_log *log);

/* Opens a savepoint. NAME is a hash of its name. Errors: Q_NOMEM. */
[[nodiscard]] int statement_log_save(struct statement_log *log, uint64_t name, struct error *e);
/* Returns the depth, from 1, of the innermost savepoint with this NAME, or 0 if there is none. */
size_t statement_log_find_savepoint(const struct statement_log *log, uint64_t name);
/* Releases the innermost savepoint. */
void statement_log_release(struct statement_log *log);
/* Rolls back to the innermost savepoint, which stays open. */
void statement_log_undo(struct statement_log *log);

/* Encodes the kept statements into COMMAND, with the calls last. The caller sets all fields of RECORDED
 * except RECORDS and EFFECT. If the COMMIT VALIDATES results, it has the store reads too. */
void statement_log_put_commit(const struct statement_log *log, struct command_recorded recorded,
                              bool validates, struct buf *command);

#endif
