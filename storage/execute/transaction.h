/* transaction: the writer's transaction and the savepoints in it, kept in step with the digest.
 *
 *     begin ── save ── save ── release / undo ── release / undo ── commit
 *       └───────┴───────┴── abandon, from anywhere
 *
 * A client's statement can roll back the whole transaction (ON CONFLICT ROLLBACK, RAISE(ROLLBACK)), or leave
 * changes that cannot be saved. The transaction is then lost, and the caller must abandon it. */
#ifndef QUORATE_STORAGE_EXECUTE_TRANSACTION_H
#define QUORATE_STORAGE_EXECUTE_TRANSACTION_H

#include "storage/execute/changes.h"

/* The savepoints that are open at once: for a command, for a statement, and for a trial within the statement.
 * Without a change feed there may be more. */
enum { TRANSACTION_SAVEPOINTS = 3 };

/* The caller owns the memory; the fields are private. Zeroed until init. */
struct transaction {
    sqlite3 *db;
    struct digest *digest;
    struct changes *changes; /* rolled back with each savepoint; may be NULL */
    sqlite3_stmt *statement[3 + 3 * TRANSACTION_SAVEPOINTS];
    bool doomed;
    unsigned depth; /* 0 none, 1 begun, 2 and more: savepoints */
};

/* DB, DIGEST and CHANGES are kept until close. Errors of all functions: SQLite's, and failures of this
 * node. */
[[nodiscard]] int transaction_init(struct transaction *t, sqlite3 *db, struct digest *digest,
                                   struct changes *changes, struct error *e);
/* No transaction may be open. A zeroed struct may be closed. */
void transaction_close(struct transaction *t);

/* Takes the write lock at once. */
[[nodiscard]] int transaction_begin(struct transaction *t, struct error *e);
[[nodiscard]] int transaction_save(struct transaction *t, struct error *e);
/* Keeps the changes since the last savepoint, and ends that savepoint. */
[[nodiscard]] int transaction_release(struct transaction *t, struct error *e);
/* Rolls back the changes since the last savepoint, and ends that savepoint. */
[[nodiscard]] int transaction_undo(struct transaction *t, struct error *e);
/* Releases the savepoint if RV is 0, and undoes it if RV and E are an error of the client. A failure of this
 * node is returned as it is. */
[[nodiscard]] int transaction_settle(struct transaction *t, int rv, struct error *e);
[[nodiscard]] int transaction_commit(struct transaction *t, struct error *e);
/* Rolls back everything. The transaction may be lost, or none may be open. Q_IO: the rollback failed, and the
 * connection must not be used again. */
[[nodiscard]] int transaction_abandon(struct transaction *t, struct error *e);
/* Marks the transaction as lost: it has a change that can neither be kept nor be rolled back alone. */
void transaction_doom(struct transaction *t);
/* True if SQLite has rolled the transaction back by itself, or after transaction_doom(). */
bool transaction_lost(const struct transaction *t);

#endif
