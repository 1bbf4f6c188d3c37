/* digest: names the content of the database: the sum, modulo 2^128, of XXH3-128 of every row of every table,
 * and of the schema. Equal content gives an equal digest whatever the history; it is kept up to date by
 * SQLite's preupdate hook at a few per cent of the writer's time.
 *
 * The hash of a row covers the table's name, the rowid (0 where SQL cannot see one: WITHOUT ROWID tables, and
 * sqlite_sequence) and the values of its stored columns with their types; a REAL that holds a whole number
 * hashes as that INTEGER, because the hook shows it so. One sum is kept per table (so that a dropped or
 * altered table can be taken out or rescanned), and the digest is the sum of the tables' sums and of the hash
 * of each schema row (type, name, tbl_name, sql), sqlite_sequence and the shadow tables of FTS5 and R-tree
 * included; quorate_state, where the store keeps the digest itself, sqlite_stat* and virtual tables (which
 * hold no rows of their own) excluded.
 *
 * What SQLite does past the hook, and what is done about it:
 * - ROLLBACK TO, and the undoing of a statement that fails after some of its rows (a constraint, RAISE): the
 *   sums are saved and restored with each savepoint, so the caller gives each statement that may fail a
 *   savepoint.
 * - ALTER TABLE ADD or DROP COLUMN, CREATE TABLE AS and DROP TABLE: digest_follow() compares the schema with
 *   what it was and scans the tables whose schema rows changed.
 * - The rows that AUTOINCREMENT writes in sqlite_sequence: digest_follow() reads that table each time, if
 *   there is one.
 * - A row from before an ALTER TABLE ADD COLUMN shows NULL where SELECT shows the default, and tables with
 *   virtual generated columns show values under the wrong column: such rows are read back by their key.
 * - Of some tables WITHOUT ROWID it shows large integers rounded (digest_table.h: DIGEST_BY_GROUP).
 * - FTS5 keeps changes in memory and writes them to its shadow tables at the next SAVEPOINT or at COMMIT
 *   (SQLite 3.40 at RELEASE too): digest_settle() makes it write before the digest is read.
 *
 * Some statements would leave content that SQLite chooses by random numbers of its own: digest_follow()
 * refuses them. After the rowid 9223372036854775807 an ordinary table gets random ones (and an AUTOINCREMENT
 * table SQLITE_FULL, which rolls the transaction back); the sixth column of one name in CREATE TABLE AS gets
 * a random name. */
#ifndef QUORATE_STORAGE_INTEGRITY_DIGEST_H
#define QUORATE_STORAGE_INTEGRITY_DIGEST_H

#include <sqlite3.h>

#include "base/buf.h"
#include "storage/command/batch.h"
#include "storage/command/command.h"

struct digest;

/* What digest_check() found beside the names. */
struct digest_difference {
    struct recount_command recount; /* counts anew what differs */
    bool miscounted; /* all of it are tables that COMMAND_VERSION_0 may have counted wrongly: under these it
                        proves nothing */
};

/* Hooks into DB, which no statement that writes may have been compiled for before. Starts from the content of
 * DB as it is, by a full scan, unless SAVED (the N bytes that digest_save() gave when the content was what it
 * is now) is given. It compiles statements of its own that only read, which the authorizer of determinism.h
 * lets pass. Errors: Q_CORRUPT if SAVED does not decode or names other tables than DB has; SQLite's. */
int digest_new(sqlite3 *db, const void *saved, size_t n, struct digest **ret_digest, struct error *e);
/* The same for a connection that never commits: it follows the schema and the rows that change, but scans no
 * table. So its sums mean nothing, but digest_effect() does. */
int digest_new_blind(sqlite3 *db, struct digest **ret_digest, struct error *e);
/* Rows are counted as RULES (batch.h) have it from now on, also if what is open is rolled back; at first as
 * COMMAND_VERSION_0. Older rules never come back. WRONG: tables that older rules may have counted wrongly are
 * scanned, and it gets the names of those that were, as in digest_check(); NULL: none is. Errors: as
 * digest_recount(). */
int digest_use_version(struct digest *d, uint8_t command_version, struct buf *wrong, struct error *e);
/* The sums become those of the rows that are there, of tables whose names have a hash in TABLES (XXH3-64), or
 * of all if COUNT is 0, and of the schema. WRONG gets the names of those that change, as in digest_check().
 * Errors: SQLite's; Q_NOMEM. */
int digest_recount(struct digest *d, const uint64_t *tables, unsigned count, struct buf *wrong,
                   struct error *e);
/* Unhooks and finalizes its statements; before sqlite3_close(). NULL is fine. */
void digest_free(struct digest *d);

/* Makes virtual tables write what they hold in memory, which SQLite else makes them do some time later, and
 * follows it. Call after the last statement of each command, while it is known whose doing it is, and before
 * digest_value(), digest_save() and COMMIT. The authorizer must trust the caller. Errors: as digest_follow();
 * Q_SQL too, if a client has led such a table to contradict itself.
 *
 * FTS5 also keeps its settings in memory, even if they are rolled back or another connection changes them.
 * With ABILITY_SETTLED_STATEMENTS this changes the version of the schema if a setting was written: SQLite
 * then connects virtual tables anew after each rollback, and on all other connections. */
int digest_settle(struct digest *d, struct error *e);
/* Whether a setting of FTS5 was written since the last call, even if it was taken back. Between entries. */
bool digest_take_settings(struct digest *d);
/* The effect of a statement is a hash of the rows that it has taken out of tables and put in. Effects add up.
 * Call the first function before the statement, and the second after digest_settle(). Only the WHOLE effect
 * has the indexes of virtual tables, which differ between versions of SQLite, and the tables that must be
 * scanned: new ones, altered ones and those of DIGEST_BY_SCAN. Errors: SQLite's; Q_NOMEM. */
void digest_begin_effect(struct digest *d);
int digest_effect(struct digest *d, bool whole, uint64_t *ret_effect, struct error *e);
/* The tables A and B, of which one has the name of the other behind DIGEST_TWIN_PREFIX (digest_table.h) and
 * the same columns, have changed their rows without a statement. Errors: Q_CORRUPT they are no such tables;
 * Q_NOMEM. */
int digest_swap(struct digest *d, const char *a, const char *b, struct error *e);
/* The digest of the whole content, little-endian. */
void digest_value(const struct digest *d, uint8_t ret_value[DIGEST_BYTES]);
/* The sums of all tables as bytes, to be kept beside the content: 24 bytes and 40 a table. */
void digest_save(const struct digest *d, struct buf *out);
/* The digest that SAVED, the N bytes of digest_save(), names. False: they are damaged. */
bool digest_saved_value(const void *saved, size_t n, uint8_t ret_value[DIGEST_BYTES]);

/* Call right after SAVEPOINT, RELEASE and ROLLBACK TO, in the same order as the database sees them; nests.
 * After a rollback the sums are as at the savepoint, which stays open as SQLite's does. Cheap: only tables
 * that are then written are remembered. A savepoint of the digest alone, without one of SQLite, is fine
 * around a single statement: roll it back when the statement failed, unless that kept rows (INSERT OR FAIL,
 * RAISE(FAIL)): those need SQLite's. */
int digest_savepoint(struct digest *d, struct error *e);
void digest_release(struct digest *d);
void digest_rollback(struct digest *d);

/* Call after every statement that may have written (not sqlite3_stmt_readonly()) and succeeded, before the
 * next one and before digest_value(): brings in what the hook does not see. Two short statements when nothing
 * is to be done. Errors: Q_INVALID the statement must be rolled back, and the text is for the client (the
 * largest rowid); any other is this node's failure: Q_NOMEM, Q_IO, Q_CORRUPT, ... */
int digest_follow(struct digest *d, struct error *e);
/* The same after statements that changed nothing but rows, of tables without AUTOINCREMENT: runs none itself.
 */
int digest_follow_rows(struct digest *d, struct error *e);

/* The whole transaction was taken back: what the digest could not follow in it does not count any more. */
void digest_forget_failure(struct digest *d);
/* PRAGMA schema_version as of the last digest_follow(). */
int64_t digest_schema_version(const struct digest *d);
/* A number that changes with the text of the schema. */
uint64_t digest_schema_sum(const struct digest *d);
/* A number that changes with the rows of this table; 0: there is none. */
uint64_t digest_table_version(const struct digest *d, const char *name);
/* A number that changes with the rows and the schema of clients: of all but the stores (stores_has_name()).
 */
uint64_t digest_clients_version(const struct digest *d);
/* How many of their rows were written and not taken back, besides the indexes of virtual tables. It also
 * counts a change from 2 to 2.0, which leaves the digest as it is. */
uint64_t digest_clients_rows(const struct digest *d);
/* Both numbers: they are equal at two moments if nothing of clients has changed in between. */
struct clients_mark {
    uint64_t version, rows;
};
static inline struct clients_mark digest_mark_clients(const struct digest *d)
{
    return (struct clients_mark){digest_clients_version(d), digest_clients_rows(d)};
}
static inline bool digest_clients_changed(const struct digest *d, const struct clients_mark *since)
{
    return digest_clients_rows(d) != since->rows || digest_clients_version(d) != since->version;
}
/* Another number each time that a table of this name is made, or its columns change; 0: there is none. */
uint64_t digest_table_made(const struct digest *d, const char *name);
/* SQL's name for the table's rowid; NULL: it has none. */
const char *digest_table_rowid(const struct digest *d, const char *name);
/* Calls CHANGED for each table whose sum DIFFERS from that at the last call, at first for all; and for each
 * other table of clients that was written since. */
void digest_tell_changed(struct digest *d, void (*changed)(void *ctx, const char *table, bool differs),
                         void *ctx);
/* USED is called when a row of a client's table gets this rowid. NULL: no longer. */
void digest_watch_ids(struct digest *d, void (*used)(void *ctx, const char *table, int64_t id), void *ctx);
/* CHANGED is called before each change of a row of the main database, with the arguments of SQLite's
 * preupdate hook. NULL: no longer. */
void digest_watch(struct digest *d,
                  void (*changed)(void *ctx, const char *table, int operation, int64_t before, int64_t after),
                  void *ctx);
/* Recomputes everything by a full scan of DB and compares it with SAVED, the N bytes that digest_save() gave;
 * NULL: with nothing. NAMES gets the names of what differs, with ", " between them: tables, and
 * sqlite_schema; RET_DIFFERENCE, if not NULL, more about them. Inside one read transaction of the caller's,
 * or no connection may write. Errors: as digest_new(). */
int digest_check(sqlite3 *db, const void *saved, size_t n, uint8_t ret_found[DIGEST_BYTES], struct buf *names,
                 struct digest_difference *ret_difference, struct error *e);
/* The same with the sums of D, of whose content DB is: Q_CORRUPT names what differs. */
int digest_verify(const struct digest *d, sqlite3 *db, struct error *e);

#endif
