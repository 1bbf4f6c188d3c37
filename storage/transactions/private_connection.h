/* private_connection: an SQLite connection whose changes no other connection sees. A client's statements run
 * on it as they would on the writer, and are always rolled back. It reads one snapshot (private_vfs.h), which
 * the caller must keep open with a pin (pin.h).
 *
 *     new ── begin ── statements, savepoints ── end ── begin ── ...
 *
 * Every error is a failure of this node; after one, only private_connection_free() may be called.
 *
 * Threads: one at a time. */
#ifndef QUORATE_STORAGE_TRANSACTIONS_PRIVATE_CONNECTION_H
#define QUORATE_STORAGE_TRANSACTIONS_PRIVATE_CONNECTION_H

#include "storage/execute/shadow_guard.h"
#include "storage/execute/sql.h"
#include "storage/execute/table_use.h"
#include "storage/transactions/pin.h"

enum { PRIVATE_HASH_BYTES = 16 };

struct private_connection {
    /* Public. */
    struct list link;
    struct transaction transaction;
    struct budget budget;
    uint64_t index, base;    /* of the snapshot (state.h) */
    struct pin *pin;         /* set by the caller before private_connection_begin() */
    uint8_t command_version; /* under which its statements run */
    struct given_ids ids;
    struct rw_tracker tracker; /* the caller may set its NOTED and CTX */

    /* Private. */
    const struct store_config *config;
    const struct connection_place *place;
    struct private_vfs *vfs;
    struct journal_vfs *journal; /* above VFS */
    uint64_t spills_above;       /* bytes; 0 until it is set */
    struct determinism *determinism;
    sqlite3 *db;
    sqlite3_stmt *read_index, *read_base, *read_unused;
    struct digest *digest;
    struct cluster_zone zone;
    struct procedures procedures;
    struct store_names names;
    struct kept_statements kept;
    struct evp_md_ctx_st *hash;
    struct evp_md_st *sha256;
    struct shadow_guard shadows;
    struct sql writes, reads;
};

/* CONFIG and PLACE are kept. */
[[nodiscard]] int private_connection_new(const struct store_config *config,
                                         const struct connection_place *place,
                                         struct private_connection **ret_connection, struct error *e);
/* May be called in any state. Accepts NULL. */
void private_connection_free(struct private_connection *c);

/* Begins a transaction on the snapshot of the pin. Statements run under COMMAND_VERSION, which is at least
 * COMMAND_VERSION_MIN, or under the pin's version if that is higher. Errors: also Q_MISMATCH if, with this
 * SQLite, the connection does not see the pin's snapshot. */
[[nodiscard]] int private_connection_begin(struct private_connection *c, uint8_t command_version,
                                           struct error *e);
/* Rolls back, and begins again on the same snapshot. */
[[nodiscard]] int private_connection_restart(struct private_connection *c, struct error *e);
/* Rolls back. The connection then no longer needs its pin. */
[[nodiscard]] int private_connection_end(struct private_connection *c, struct error *e);

/* A statement is interrupted when ENDS returns true. NULL removes the callback. */
void private_connection_watch(struct private_connection *c, bool (*ends)(void *ctx), void *ctx);
/* As sql_run(), with the time of RECORD, and the random values that RECORD and SEED determine. A
 * COMMAND_SQL_QUERY has the same permissions as on a read-only connection. */
[[nodiscard]] int private_connection_run(struct private_connection *c, const struct command *command,
                                         const struct command_record *record,
                                         const uint8_t seed[COMMAND_SEED_BYTES], struct buf *result,
                                         struct error *e);

/* As sql_effect(), for the last write. */
[[nodiscard]] int private_connection_effect(struct private_connection *c, unsigned flags,
                                            const struct result_status *status, uint64_t *ret_effect,
                                            struct error *e);
/* Brings NAMES up to date with the connection's current schema. */
[[nodiscard]] int private_connection_update_names(struct private_connection *c, struct error *e);
/* As table_use_bound(), with the connection's current schema. */
[[nodiscard]] int private_connection_find_use(struct private_connection *c, struct cursor sql, bool writes,
                                              struct table_use *ret_use, struct error *e);

/* From now on, adds the rows that statements write to RW_SET. If WITH_READS is true, it also adds the rows
 * that they read. A NULL RW_SET stops the tracking. */
[[nodiscard]] int private_connection_track(struct private_connection *c, struct rw_set *rw_set,
                                           bool with_reads, struct error *e);
/* Computes the first bytes of the SHA-256 of PREFIX followed by REST. Errors: Q_NOMEM. */
[[nodiscard]] int private_connection_hash(struct private_connection *c, struct cursor prefix,
                                          struct cursor rest, uint8_t ret_hash[PRIVATE_HASH_BYTES],
                                          struct error *e);

/* Frees the cached pages that the connection has not changed. */
void private_connection_shrink(struct private_connection *c);
/* Returns the bytes of the pages that the connection has read or changed. */
uint64_t private_connection_memory(const struct private_connection *c);
/* From now on, changed pages beyond BYTES of memory spill to a temporary file. */
[[nodiscard]] int private_connection_spill_above(struct private_connection *c, uint64_t bytes,
                                                 struct error *e);
/* True if the connection has spilled. It can then restart, but cannot begin on another snapshot. */
bool private_connection_has_spilled(const struct private_connection *c);
uint64_t private_connection_spilled_bytes(const struct private_connection *c);
/* Returns the bytes that the running statement has read from files. */
uint64_t private_connection_read_bytes(const struct private_connection *c);
/* Gets the bytes of the database's unused pages, as the transaction sees them. */
[[nodiscard]] int private_connection_unused_bytes(struct private_connection *c, uint64_t *ret_bytes,
                                                  struct error *e);
/* True if deferred foreign keys would fail a COMMIT. */
bool private_connection_has_violations(const struct private_connection *c);

#endif
