#include "storage/execute/transaction.h"

#include <assert.h>
#include <string.h>

#include "storage/sqlite/statement.h"

enum { ATTEMPTS = 3 };

enum {
    BEGIN,
    COMMIT,
    ROLLBACK,
    SAVE, /* of these three the first one, of the outermost savepoint */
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

static int run_transaction(struct transaction *t, unsigned i, struct error *e)
{
    return statement_write(t->statement[i], sql[i], e, "");
}

/* Statement FIRST, of the savepoint that makes the transaction DEPTH deep. The inner ones share a name. */
static int run_at(struct transaction *t, unsigned first, unsigned depth, struct error *e)
{
    return run_transaction(
        t, first + (depth - 2 < TRANSACTION_SAVEPOINTS ? depth - 2 : TRANSACTION_SAVEPOINTS - 1), e);
}

int transaction_begin(struct transaction *t, struct error *e)
{
    assert(t->depth == 0);
    TRY(run_transaction(t, BEGIN, e));
    int rv = digest_savepoint(t->digest, e);
    if (rv != 0) {
        run_transaction(t, ROLLBACK, NULL);
        return rv;
    }
    t->depth = 1;
    return 0;
}

int transaction_save(struct transaction *t, struct error *e)
{
    assert(t->depth >= 1 && (t->changes == NULL || t->depth <= TRANSACTION_SAVEPOINTS));
    TRY(run_at(t, SAVE, t->depth + 1, e));
    TRY(digest_savepoint(t->digest, e));
    t->depth++;
    if (t->changes != NULL) {
        changes_save(t->changes, t->depth);
    }
    return 0;
}

int transaction_release(struct transaction *t, struct error *e)
{
    assert(t->depth >= 2 && !transaction_lost(t));
    TRY(run_at(t, RELEASE, t->depth, e));
    digest_release(t->digest);
    t->depth--;
    return 0;
}

int transaction_undo(struct transaction *t, struct error *e)
{
    assert(t->depth >= 2 && !transaction_lost(t));
    /* If what FTS5 holds in memory goes back together with its table, FTS5 is not told, and would write it at
     * the next savepoint into tables that are gone. So it writes before, and that goes back too. */
    if (digest_settle(t->digest, e) && sql_error_is_node_failure(e->code)) {
        return (int)e->code;
    }
    TRY(run_at(t, UNDO, t->depth, e));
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
    assert(t->depth == 1 && !transaction_lost(t));
    TRY(run_transaction(t, COMMIT, e));
    digest_release(t->digest);
    t->depth = 0;
    return 0;
}

int transaction_abandon(struct transaction *t, struct error *e)
{
    int rv = 0;

    /* After an error of the disk ROLLBACK may fail too; the transaction is gone then as well. Without memory
     * it is not, and another attempt may find some. */
    for (unsigned i = 0; i < ATTEMPTS && sqlite3_get_autocommit(t->db) == 0; i++) {
        run_transaction(t, ROLLBACK, NULL);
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
