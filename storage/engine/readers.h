/* readers: runs the reads of a store on read-only connections (reader_pool.h), and restarts those that a
 * checkpoint or a swap has stopped (reads.h). A read sees at least what was applied when it began.
 *
 * Threads: any that may wait for a free reader, many at a time. */
#ifndef QUORATE_STORAGE_ENGINE_READERS_H
#define QUORATE_STORAGE_ENGINE_READERS_H

#include "storage/execute/reads.h"

struct sql_rows;

/* The store provides the memory, and sets the first group of fields. */
struct readers {
    const struct store_config *config;
    const struct connection_place *place;
    struct store_shared *shared;
    struct private_pool *transactions;

    struct reads reads;
    struct reader_pool *pool;      /* NULL while there is no database */
    _Atomic uint64_t schema_bytes; /* of one connection's copy of the schema, as of readers_reclaim() */

    /* Private. */
    _Atomic uint64_t sized_schema;   /* the schema version of SCHEMA_BYTES */
    struct reader_pool *caller_pool; /* for reads ON_CALLER_THREAD; NULL together with POOL */
    atomic_uint open_queries;
};

/* Runs a read-only command, and appends its result (not wrapped in a blob). A command that would write gets
 * an error item or an error result. *RET_INDEX is the applied index that the result reflects.
 *
 * A read that blocks a checkpoint, a hold or a swap is restarted with the same limits. It fails with Q_SQL
 * instead if it made the WAL reach its limit, or was restarted too often. Errors: also Q_BUSY, by LIMITS. */
[[nodiscard]] int readers_run(struct readers *r, const struct command *command, struct read_limits limits,
                              struct buf *result, uint64_t *ret_index, struct error *e);

/* A query that has returned its first rows, and keeps its snapshot and its connection for the others. */
struct open_query;

/* A read on a thread of the program. */
struct caller_query {
    const struct command *command; /* its bytes are kept until OPEN is closed */
    uint64_t timeout_ms;
    struct reading_caller caller;
    /* Not 0 only for a command with one statement of SQLite: it stays open after this many bytes of rows. */
    size_t batch_bytes;

    /* The outcome. */
    struct buf result; /* the caller closes it after a success */
    uint64_t index;
    struct open_query *open; /* NULL if RESULT has all rows */
};

/* As readers_run(), but it waits for no checkpoint or swap, and does not run a stopped read again. Errors:
 * also Q_BUSY in these cases, and if no further query can stay open. */
[[nodiscard]] int readers_run_for_caller(struct readers *r, struct caller_query *query, struct error *e);
/* Reads further ROWS (sql.h), and stops if HAS_LEFT returns true for CTX. *RET_MORE is false after the last
 * row and after an error; only readers_close_query() may follow then. Errors: as sql_more_rows(); Q_TOO_BIG,
 * Q_NOMEM; Q_BUSY it was stopped. */
[[nodiscard]] int readers_more_rows(struct open_query *q, struct sql_rows *rows, bool (*has_left)(void *ctx),
                                    void *ctx, bool *ret_more, struct error *e);
/* True if Q is in the way of a checkpoint or a swap (reads.h). Also while another thread uses Q. */
bool readers_must_drain(const struct open_query *q);
void readers_close_query(struct open_query *q);

/* True if every statement of an SQL command only reads, according to SQLite's compiler. A statement that does
 * not compile counts as a write: this node may not yet have applied the entry that created its table, and
 * running it through the log gives the right result. */
bool readers_is_read_only(struct readers *r, const struct command *command);
/* Finds the tables that a read-only command needs. */
void readers_find_tables(struct readers *r, const struct command *command, struct touched_tables *ret_tables);
/* The rows of quorate_members (storage/execute/member_table.h), by id; none if there is no table. Errors:
 * Q_TOO_BIG there are more than MAX. */
[[nodiscard]] int readers_members(struct readers *r, struct member *ret_members, unsigned max,
                                  unsigned *ret_count, struct error *e);

/* Frees the connections and caches that were not used since the last call, and measures the schema if it has
 * changed. KEEPS_SPARES exempts the connections of transactions. */
void readers_reclaim(struct readers *r, bool keeps_spares);
/* Estimates the further memory that COUNT open transactions need for their connections. It never waits. */
uint64_t readers_memory_for_transactions(struct readers *r, unsigned count);

/* ---- for the other parts of the store ---- */

void readers_init(struct readers *r);
void readers_close(struct readers *r);
/* Open and close the connections. No read may be running. */
[[nodiscard]] int readers_connect(struct readers *r, struct error *e);
void readers_disconnect(struct readers *r);
/* As reader_pool_keep_snapshots() and reader_pool_drop_schemas(). */
void readers_keep_snapshots(struct readers *r, bool keeps);
void readers_drop_schemas(struct readers *r);
/* Starts READING and returns a connection as reader_pool_take() does, or NULL after an error. */
struct sql *readers_borrow(struct readers *r, struct reading *reading, enum reading_kind kind,
                           struct error *e);
void readers_give_back(struct readers *r, struct reading *reading, struct sql *reader);

#endif
