#include "storage/execute/transaction.h"

#include <assert.h>
#include <string.h>

#include "storage/sqlite/statement.h"

enum { ATTEMPTS = 3 };

enum {
    BEGIN,
    COMMIT,
    ROLLBACK,
    SAVE, /* each of these three is the index for the outermost savepoint */
    RELEASE = SAVE + TRANSACTION_SAVEPOINTS,
    UNDO = RELEASE + TRANSACTION_SAVEPOINTS,
};

static const char *const sql[] = {
    "BEGIN IMMEDIATE",
    "COMMIT",
    "ROLLBACK",
    "SAVEPOINT quorate_command",
    "SAVEPOINT quorate_statement",
    "SAVEPOINT quorate_try",
    "RELEASE quorate_command",
    "RELEASE quorate_statement",
    "RELEASE quorate_try",
    "ROLLBACK TO quorate_command",
    "ROLLBACK TO quorate_statement",
    "ROLLBACK TO quorate_try",
};

int transaction_init(struct transaction *t, sqlite3 *db, struct digest *digest, struct changes *changes,
                     struct error *e)
{
    *t = (struct transaction){.db = db, .digest = digest, .changes = changes};
    for (size_t i = 0; i < sizeof sql / sizeof sql[0]; i++) {
        TRY(statement_new(db, sql[i], &t->statement[i], e));
    }
    return 0;
}

void transaction_close(struct transaction *t)
{
    assert(t->depth == 0);
    for (size_t i = 0; i < sizeof sql / sizeof sql[0]; i++) {
        sqlite3_finalize(t->statement[i]);
    }
    memset(t, 0, sizeof *t);
}

static int run_control(struct transaction *t, unsigned i, struct error *e)
{
    return statement_write(t->statement[i], sql[i], e, "");
}

/* Runs SAVE, RELEASE or UNDO (FIRST) for the savepoint at DEPTH. The innermost savepoints share a name. */
static int run_savepoint_control(struct transaction *t, unsigned first, unsigned depth, struct error *e)
{
    assert(depth >= 2);
    return run_control(
        t, first + (depth - 2 < TRANSACTION_SAVEPOINTS ? depth - 2 : TRANSACTION_SAVEPOINTS - 1), e);
}

int transaction_begin(struct transaction *t, struct error *e)
{
    assert(t->depth == 0);
    assert(!t->doomed);
    TRY(run_control(t, BEGIN, e));
    int rv = digest_savepoint(t->digest, e);
    if (rv != 0) {
        run_control(t, ROLLBACK, NULL);
        return rv;
    }
    t->depth = 1;
    return 0;
}

int transaction_save(struct transaction *t, struct error *e)
{
    assert(t->depth >= 1);
    assert(t->changes == NULL || t->depth <= TRANSACTION_SAVEPOINTS);
    TRY(run_savepoint_control(t, SAVE, t->depth + 1, e));
    TRY(digest_savepoint(t->digest, e));
    t->depth++;
    if (t->changes != NULL) {
        changes_save(t->changes, t->depth);
    }
    return 0;
}

/* SQLite does not report each error of a statement that it runs itself, such as its interruption. */
static int check_open(const struct transaction *t, struct error *e)
{
    return transaction_lost(t) ? error_set(e, Q_SQL, "SQLite rolled the transaction back") : 0;
}

int transaction_release(struct transaction *t, struct error *e)
{
    assert(t->depth >= 2);
    TRY(check_open(t, e));
    TRY(run_savepoint_control(t, RELEASE, t->depth, e));
    digest_release(t->digest);
    t->depth--;
    return 0;
}

int transaction_undo(struct transaction *t, struct error *e)
{
    assert(t->depth >= 2);
    TRY(check_open(t, e));
    /* FTS5 flushes its pending changes first, so that the rollback includes them. Otherwise:
     * 1. A statement creates an FTS5 table and inserts rows, which FTS5 holds in memory.
     * 2. The rollback removes the table, and FTS5 is not notified.
     * 3. At the next savepoint, FTS5 writes the rows to tables that no longer exist. */
    if (digest_settle(t->digest, e) && sql_error_is_node_failure(e->code)) {
        return (int)e->code;
    }
    TRY(run_savepoint_control(t, UNDO, t->depth, e));
    digest_rollback(t->digest);
    if (t->changes != NULL) {
        changes_undo(t->changes, t->depth);
    }
    return transaction_release(t, e);
}

int transaction_settle(struct transaction *t, int rv, struct error *e)
{
    if (rv == 0) {
        return transaction_release(t, e);
    }
    if (sql_error_is_node_failure((enum error_code)rv)) {
        return rv;
    }
    return transaction_lost(t) ? 0 : transaction_undo(t, e);
}

int transaction_commit(struct transaction *t, struct error *e)
{
    assert(t->depth == 1);
    TRY(check_open(t, e));
    TRY(run_control(t, COMMIT, e));
    digest_release(t->digest);
    t->depth = 0;
    return 0;
}

static void roll_back(struct transaction *t)
{
    /* After a disk error, ROLLBACK may fail but still end the transaction. If it fails for lack of memory,
     * the transaction stays open, and another attempt may succeed. */
    for (unsigned i = 0; i < ATTEMPTS && sqlite3_get_autocommit(t->db) == 0; i++) {
        run_control(t, ROLLBACK, NULL);
    }
}

int transaction_abandon(struct transaction *t, struct error *e)
{
    int rv = 0;

    roll_back(t);
    /* If SQLite rolls back inside a statement of FTS5, it can keep its read lock, and with it the error of a
     * failed write. The next transaction would fail with that error, so an empty one comes first. */
    if (sqlite3_get_autocommit(t->db) != 0 && sqlite3_txn_state(t->db, "main") != SQLITE_TXN_NONE) {
        run_control(t, BEGIN, NULL);
        roll_back(t);
    }
    if (sqlite3_get_autocommit(t->db) == 0) {
        rv = error_set(e, Q_IO, "out of memory to take back a transaction");
    }
    t->doomed = false;
    while (t->depth > 0) {
        digest_rollback(t->digest);
        digest_release(t->digest);
        t->depth--;
    }
    if (rv == 0) {
        digest_forget_failure(t->digest);
    }
    return rv;
}

void transaction_doom(struct transaction *t)
{
    assert(t->depth > 0);
    t->doomed = true;
}

bool transaction_lost(const struct transaction *t)
{
    return t->depth > 0 && (t->doomed || sqlite3_get_autocommit(t->db) != 0);
}
