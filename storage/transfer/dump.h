/* dump: the content of a database as SQL text that SQLite's own shell makes it again from, rowids included.
 *
 * Like the shell's .dump, with these differences: a rowid that an insert would not give by itself is written
 * down; text with control characters is a CAST of a blob, so that no line end is lost; user_version and
 * application_id are there if they are not 0; the store's own tables are left out; only the counters
 * (AUTOINCREMENT) of dumped tables are replaced. A dump of some tables has neither these settings nor
 * statistics (sqlite_stat1). A virtual table is a row of the schema and its
 * shadow tables, so a restore of it needs `PRAGMA writable_schema`: SQLite's shell, not /db/load. */
#ifndef QUORATE_STORAGE_TRANSFER_DUMP_H
#define QUORATE_STORAGE_TRANSFER_DUMP_H

#include <sqlite3.h>

#include "base/buf.h"

/* Where the text goes, piece by piece. */
struct dump_out {
    /* The N bytes are borrowed. An error ends the dump. */
    int (*put)(void *ctx, const void *p, size_t n, struct error *e);
    void *ctx;
};

/* In constant memory, but for one value. TABLES: names with commas between, and only they are dumped, with
 * what belongs to them; NULL or "": all. FOR_STORE: virtual tables are created and filled by statements that
 * a store takes. Within a read transaction of the caller's. Its authorizer trusts. Errors: SQLite's, those of
 * OUT, Q_NOMEM; Q_NOT_FOUND one of TABLES is not there; FOR_STORE: Q_INVALID a full text table that does not
 * keep its text. */
int dump_sql(sqlite3 *db, const char *tables, const struct dump_out *out, bool for_store, struct error *e);

/* Tables of an SQLite file as SQL for a store, where no store has the file open. */
struct dump_file_facts {
    uint64_t tables, rows;
};

/* TABLES: names with commas between; NULL: all. Views stay out. No process may write to the file meanwhile,
 * and nothing is written beside it. Errors: Q_INVALID (no SQLite file, or no tables in it), Q_NOT_FOUND (no
 * such table), Q_NOMEM, and those of OUT. */
int dump_file(const char *path, const char *tables, const struct dump_out *out,
              struct dump_file_facts *ret_facts, struct error *e);

#endif
