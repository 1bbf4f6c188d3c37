/* determinism: makes one SQLite connection give the same rows on every replica: its clock is the entry's time
 * (vfs_layer.h), so datetime('now'), CURRENT_TIMESTAMP, column defaults and triggers all agree; random() and
 * randomblob() draw from a generator seeded by (seed, position of the command); its time zone is UTC; total
 * changes, changes and last_insert_rowid() start from 0 with each command; other functions are those of
 * functions.h; and what depends on the machine, the connection or the file is refused (authorizer.h). */
#ifndef QUORATE_STORAGE_FUNCTIONS_DETERMINISM_H
#define QUORATE_STORAGE_FUNCTIONS_DETERMINISM_H

#include <sqlite3.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "storage/command/command.h"
#include "storage/sql/authorizer.h"

struct determinism;

/* Bytes of one value, row or statement. */
enum { DETERMINISM_LENGTH_MAX = 64 * 1024 * 1024 };

/* Makes the object and registers its clock VFS, which stands on UNDER (NULL: the default VFS). Open the
 * writer connection with determinism_vfs() as its VFS name, then attach. Objects are independent of each
 * other: any number in one process, each used by one thread at a time. Errors: Q_NOT_FOUND no VFS of that
 * name; Q_MISMATCH this SQLite cannot be told the time zone; Q_NOMEM. */
int determinism_new(const char *under, struct determinism **ret_determinism, struct error *e);
const char *determinism_vfs(const struct determinism *d);
/* Installs functions, authorizer, limits and defensive settings on DB. The same D must outlive DB. The
 * authorizer trusts all statements: while a client's run it must not (authorizer_trust()). */
int determinism_attach(struct determinism *d, sqlite3 *db, struct error *e);
/* Finalizes D's own statements on DB: call it before sqlite3_close(). NULL is fine, twice is fine. */
void determinism_detach(struct determinism *d);
/* Unregisters the VFS; the connection must be closed. NULL is fine. */
void determinism_free(struct determinism *d);

/* Before the BEGIN of each entry: makes the query planner see what a node that opens the file now would see,
 * for the order of rows depends on its plans. After an entry that changed the schema, which now has VERSION,
 * or ran ANALYZE, it reads the schema again. */
int determinism_refresh(struct determinism *d, int64_t version, struct error *e);
/* Before each command: sets time (Unix ms) and randomness. */
void determinism_begin(struct determinism *d, uint64_t time_ms, const uint8_t seed[16], uint32_t position);
/* Before each command with SQL of a client: resets last_insert_rowid, changes, total_changes (the SQL
 * functions and, but for the last, the C functions). Inside the entry's transaction, before the command's
 * savepoint: it runs a statement of its own, for which it must be trusted. Errors are this node's, not the
 * command's. */
int determinism_count_anew(struct determinism *d, struct error *e);

/* What last_insert_rowid(), changes() and total_changes() answer. */
struct command_counters determinism_counters(const struct determinism *d);
/* Makes the first two answer as they did; from COMMAND_VERSION_2 on, inside the entry's transaction. The
 * authorizer must trust the caller. Returns SQLite's code. */
int determinism_restore_counters(struct determinism *d, const struct command_counters *counters);
/* The same for all three. */
int determinism_set_counters(struct determinism *d, const struct command_counters *counters);

/* Before a client's statement is compiled for the writer: refuses what the authorizer cannot see: REFERENCES
 * or RENAME TO a quorate_* table, for a foreign key would let a client's rows stop the store's own
 * statements. SQL is N bytes of UTF-8. Q_DENIED; the text is for the client. */
int determinism_check(const char *sql, size_t n, struct error *e);

/* Declares that the connection also runs reads, which may call functions of extensions. Call it before
 * determinism_set_version(). */
void determinism_allow_reads(struct determinism *d);
/* Sets the command version (batch.h) of the next entry. Call it outside of a transaction. Under the first
 * version, the schema may use only functions and virtual tables that SQLite marks as innocuous. */
int determinism_set_version(struct determinism *d, uint8_t command_version, struct error *e);

/* As call_functions_next_id(). From COMMAND_VERSION_1 on. */
int determinism_next_id(struct determinism *d, int64_t *ret_id);
/* Grows with each id that is drawn. */
uint64_t determinism_ids_drawn(const struct determinism *d);

/* Judges the client's statements. */
struct authorizer *determinism_authorizer(struct determinism *d);

/* The same authorizer and refusals, limits and time zone for a read-only connection, which keeps the
 * machine's clock and randomness. A is kept until DB is closed. */
int determinism_attach_reader(struct authorizer *a, sqlite3 *db, struct error *e);
/* For a connection that runs only statements of the store's own: the authorizer trusts them. */
int determinism_attach_own(struct authorizer *a, sqlite3 *db, struct error *e);

#endif
