/* workspace: the database as one open transaction sees it: a snapshot, and on top of it the changes of the
 * transaction's statement log (statement_log.h).
 *
 *     replay        executing the statement log again, on another connection
 *     move          A workspace moves to a newer snapshot by a replay on that snapshot.
 *     base          the identifier of the last change to the clients' tables or schema (state.h)
 *     the stores    the built-in tables for keys, queues and so on. They change without the write lock.
 *     predecessor   a transaction whose COMMIT is not applied yet, and that has passed its connection on.
 *                   The transaction that has inherited the connection is its successor.
 *
 * The changes exist only on a private connection (private_pool.h), which a checkpoint may take between two
 * runs. So the owner calls workspace_prepare() before each statement. A move succeeds if the base is
 * unchanged, or if the statement log has results and they all stay the same.
 *
 * The base does not cover the stores, the schema and the database header. If the transaction has used such a
 * table, that table changes, and the workspace moves, then its use is *old*, unless the replay has compared
 * all results.
 *
 * Every error is a failure of this node.
 *
 * Threads: one at a time. A function that takes an error must be called during a run of LEASE. */
#ifndef QUORATE_STORAGE_TRANSACTIONS_WORKSPACE_H
#define QUORATE_STORAGE_TRANSACTIONS_WORKSPACE_H

#include "storage/row_ids/row_ids.h"
#include "storage/transactions/private_pool.h"
#include "storage/transactions/private_run.h"

/* A MIN_INDEX that no snapshot reaches, so that the workspace moves to the newest one. */
constexpr uint64_t WORKSPACE_NEWEST = UINT64_MAX;

/* The state of the last connection. In each state the workspace may have lost that connection, and a move
 * leads from each to OWN or INHERITED.
 *
 *              interrupt                               interrupt
 *     OWN <─────────────────> INTERRUPTED    INHERITED ─────────> ABANDONED
 *               restart
 */
enum workspace_state {
    WORKSPACE_OWN,         /* it has the changes and the savepoints of the statement log */
    WORKSPACE_INHERITED,   /* likewise, and before them the changes of the predecessors */
    WORKSPACE_INTERRUPTED, /* SQLite may have rolled it back, so the log must be replayed on it */
    WORKSPACE_ABANDONED,   /* likewise, but a replay would not restore the changes of the predecessors */
    WORKSPACE_STATES
};

/* Since when the rows that statements use are added to the read and write set. */
enum workspace_tracking {
    TRACKS_NOTHING,
    TRACKS_SINCE_LOCK,  /* since the transaction was granted the write lock, which was before it wrote */
    TRACKS_SINCE_BEGIN, /* it began while row ids were watched (row_ids.h) */
};

/* The caller provides the memory, and sets the first group of fields. */
struct workspace {
    struct private_run *limits; /* kept, as the next two */
    struct statement_log *log;
    struct row_ids_holder *ids;
    uint8_t command_version;
    bool reserves_ids; /* true if its inserts take their row ids from row_ids.h */
    enum workspace_tracking tracking;
    uint64_t min_index;   /* the next statement should see this entry; 0 for any, or WORKSPACE_NEWEST */
    bool has_predecessor; /* set by workspace_pass_on(); the caller clears it */

    /* Read-only. */
    enum workspace_state state;
    struct private_lease lease;
    uint64_t index, base;     /* of the snapshot on which the statement log last ran */
    uint64_t memory;          /* of the connection, after its last write */
    uint64_t inherited_bytes; /* the part of MEMORY that the connection used when it was inherited */
    uint64_t spilled;         /* the size of its temporary file, at the last workspace_measure_file() */
    uint64_t freed;           /* bytes of the pages that its writes have freed */
    bool has_violations;      /* false only if no deferred foreign key is violated */
    bool has_commit_effects;  /* as in struct store_names, at the last workspace_find_use() */
    bool is_behind;           /* true once a replay on a newer snapshot has given a different result */
    struct cursor conflict;   /* the SQL whose result differed in the last replay; empty if unknown */
    struct table_use use;     /* by all statements, including failed and rolled-back ones */
    uint64_t use_index;       /* the last snapshot that matches what they have seen */

    /* Private. */
    struct private_lease offered; /* the predecessor's connection, until the next statement adopts it */
    uint64_t offered_base;
    uint64_t read_at; /* for the next move, as in struct private_replay */
};

void workspace_init(struct workspace *w, struct private_pool *pool);
/* Rolls back, which may block for a moment if workspace_may_hold() is true. */
void workspace_close(struct workspace *w);
/* Between two runs: false only if W holds no snapshot. */
static inline bool workspace_may_hold(const struct workspace *w)
{
    return w->lease.may_hold || w->offered.may_hold;
}
/* True if a table in USE has changed between USE_INDEX and the snapshot. */
static inline bool workspace_use_is_old(const struct workspace *w)
{
    return w->use_index != w->index;
}
static inline bool workspace_is_interrupted(const struct workspace *w)
{
    return w->state == WORKSPACE_INTERRUPTED || w->state == WORKSPACE_ABANDONED;
}

/* Gives W a connection that has all its changes. Under the write lock its snapshot contains MIN_INDEX;
 * without the lock, only if MAY_MOVE is true and the move succeeds. It fails to do so in three cases:
 * - *RET_AWAITS is true: only a snapshot that follows the predecessor's COMMIT can serve.
 * - LIMITS is late or stopped.
 * - W has no connection: it has lost its snapshot, and the newest one gives different results. */
[[nodiscard]] int workspace_prepare(struct workspace *w, bool may_move, bool *ret_awaits, struct error *e);
/* Moves W to the newest snapshot. If the results differ there, W keeps its connection, if it has one. */
[[nodiscard]] int workspace_move(struct workspace *w, struct error *e);
/* Between two runs: releases the snapshot, and replays the statement log on VALIDATOR. *RET_SAME is true if
 * all results are the same; W then has the base of VALIDATOR. */
[[nodiscard]] int workspace_validate(struct workspace *w, struct private_connection *validator,
                                     bool *ret_same, struct error *e);
/* Stops LIMITS with a conflict if a store read gives another result on the newest snapshot. That misses the
 * writes that are not applied yet. */
[[nodiscard]] int workspace_validate_store_reads(struct workspace *w, struct error *e);
/* Between two runs of both: offers the connection of W to SUCCESSOR, for which it has the base BASE. Returns
 * false, and changes nothing, as private_lease_pass_on(). */
bool workspace_pass_on(struct workspace *w, struct workspace *successor, uint64_t base);

/* As private_connection_find_use(). If the statement then runs, call workspace_add_use(). */
[[nodiscard]] int workspace_find_use(struct workspace *w, struct cursor sql, bool writes,
                                     struct table_use *ret_use, struct error *e);
static inline void workspace_add_use(struct workspace *w, const struct table_use *use)
{
    table_use_add(&w->use, use);
}
/* Call these two around each statement, so that its rows are added to the read and write set. */
[[nodiscard]] int workspace_start_tracking(struct workspace *w, struct error *e);
void workspace_stop_tracking(struct workspace *w);
/* As private_run_once(), for a write, with the instructions that the kept statements have left. Stops LIMITS
 * if it needs more. */
[[nodiscard]] int workspace_write(struct workspace *w, const struct statement_log_item *item,
                                  struct cursor statement, struct stream_result *ret_result, struct error *e);
/* Call after an interrupted statement, if SQLite may have rolled the connection back. */
void workspace_note_interrupt(struct workspace *w);
/* Frees the cached pages that are unchanged, if MEMORY exceeds BYTES. */
void workspace_shrink_to(struct workspace *w, uint64_t bytes);
/* Updates SPILLED, and returns the bytes by which it has grown. */
uint64_t workspace_measure_file(struct workspace *w);

/* Opens a savepoint, in the statement log and on the connection. NAME is a hash of its name. */
[[nodiscard]] int workspace_save(struct workspace *w, uint64_t name, struct error *e);
/* Releases the innermost savepoints, until LEFT remain. */
[[nodiscard]] int workspace_release(struct workspace *w, size_t left, struct error *e);
/* Rolls back to the savepoint at DEPTH, which stays open. */
[[nodiscard]] int workspace_roll_back_to(struct workspace *w, size_t depth, struct error *e);

#endif
