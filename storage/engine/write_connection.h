/* write_connection: a connection that runs commands that may write, with equal results on every node. The
 * executor runs the commands of entries on one, and each trial run has its own.
 *
 * The owner calls write_connection_prepare(), begins the transaction, runs commands, and ends the
 * transaction. Each command may lose it (transaction.h). A client's mistake is a result; an error is a
 * failure of this node, unless a function names others.
 *
 * Threads: one at a time, with the connection's SQLite selected (dispatch.h). */
#ifndef QUORATE_STORAGE_ENGINE_WRITE_CONNECTION_H
#define QUORATE_STORAGE_ENGINE_WRITE_CONNECTION_H

#include "storage/engine/writer_ids.h"
#include "storage/execute/idempotency.h"
#include "storage/execute/shadow_guard.h"
#include "storage/integrity/state.h"
#include "storage/sqlite/connection.h"
#include "storage/stores/kv.h"

enum { RESULT_KEPT_BYTES = 1024 * 1024 }; /* memory of one result that is kept for the next */

/* The owner provides the memory, which starts zeroed and must not move. */
struct write_connection {
    sqlite3 *db; /* NULL while it is closed */
    enum which_sqlite sqlite;
    struct store_shared *shared;
    struct sql sql; /* points to the following parts */
    struct transaction transaction;
    struct digest *digest;
    struct determinism *determinism;
    struct authorizer *authorizer; /* owned by DETERMINISM */
    struct budget budget;
    struct changes changes;
    struct cluster_zone zone;
    struct kept_statements kept;
    struct writer_ids noted_ids;
    uint64_t instructions_max; /* limit of a command whose entry carries none */

    /* Set by the owner. */
    struct store_position state; /* after the last commit, except for the digest */
    bool may_lack_commits;       /* true if its snapshot may lack COMMITs that precede the command */
    /* True if a failed SQL command is taken back with the whole transaction, which saves a savepoint. Its
     * result then goes to *UNDONE, unless that is NULL. While *UNDONE has a result, the command gets that. */
    bool is_long;
    struct buf *undone;

    /* Left by commands. */
    struct buf result;
    uint64_t covered_rows;     /* the digest's CLIENTS_ROWS after the last SQL command */
    struct buf recounted;      /* tables whose kept sum was wrong */
    bool has_recounted, asked; /* tables were recounted; a command asked for that */

    /* Private. */
    struct journal_vfs *journal; /* below the VFS of DETERMINISM */
    struct procedures procedures;
    struct shadow_guard shadows;
    struct given_ids ids;
    struct kv kv;
    struct idempotency idempotency;
    sqlite3_stmt *read_base;
    bool saving_room;
};

/* Returns the op of an encoded COMMAND, without decoding the rest. */
static inline uint8_t command_op_of(struct cursor command)
{
    cursor_u8(&command); /* its version */
    return cursor_u8(&command);
}

/* Opens the database at PLACE with the selected SQLite, creates it if there is none, and restores its state
 * and digest. USE is CONNECTION_WRITE or CONNECTION_ASIDE. CONFIG and SHARED are kept. After an error, C is
 * closed and the WAL is unchanged. Errors: as store_open(). */
[[nodiscard]] int write_connection_open(struct write_connection *c, const struct store_config *config,
                                        const struct connection_place *place, struct store_shared *shared,
                                        enum connection_use use, enum state_other_sqlite other,
                                        struct error *e);
/* Closing the last connection checkpoints and deletes the WAL, unless write_connection_keep_wal() was called.
 * Both select the SQLite themselves, and accept a closed connection. */
void write_connection_close(struct write_connection *c);
void write_connection_keep_wal(struct write_connection *c);

/* Call it before a transaction under COMMAND_VERSION. SAVES is as in BATCH_SAVES. */
[[nodiscard]] int write_connection_prepare(struct write_connection *c, uint8_t command_version, bool saves,
                                           struct error *e);
/* Call it between two entries of one transaction. Returns true if the schema must be reloaded first. */
bool write_connection_needs_schema(struct write_connection *c, uint8_t command_version);
/* Uses the foreign key default that the database has at STATE. */
void write_connection_use_keys(struct write_connection *c, const struct store_position *state);
/* Between these two, only the beginning of the statement journal is kept (journal_vfs.h). The second returns
 * true if a rollback needed more: the transaction's results and errors mean nothing then. */
void write_connection_begin_short_journal(struct write_connection *c);
bool write_connection_end_short_journal(struct write_connection *c);

/* Runs a COMMAND that is in the log, and leaves its result in C->RESULT, which must be empty. */
[[nodiscard]] int write_connection_run(struct write_connection *c, const struct cursor *command,
                                       struct error *e);
/* The same before the log, with the checks that only keep a command out of it. STATE has the zone that C
 * uses. Errors: also Q_INVALID and Q_SQL, from those checks. */
[[nodiscard]] int write_connection_run_checked(struct write_connection *c, const struct store_position *state,
                                               const struct cursor *command, struct error *e);
/* For a COMMAND that does not run: if it came in parts, deletes them (parts.h). */
[[nodiscard]] int write_connection_skip(struct write_connection *c, const struct cursor *command,
                                        struct error *e);
/* Ends a command, or a write of the store itself, which may fire a client's trigger. A deferred foreign key
 * that stayed open would fail the COMMIT of the entry on every node. Errors: also Q_SQL. */
[[nodiscard]] int write_connection_settle_keys(struct write_connection *c, struct error *e);
/* Writes the changed pages as a commit would, so that they count for the quota. */
[[nodiscard]] int write_connection_flush(struct write_connection *c, struct error *e);

#endif
