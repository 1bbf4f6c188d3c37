#include "storage/command/parts.h"

#include "storage/sqlite/statement.h"

#define ENTRY_TIME "CAST(strftime('%s', 'now') AS INTEGER)"

static const char make_sql[] = "CREATE TABLE IF NOT EXISTS quorate_parts"
                               " (place INTEGER PRIMARY KEY, made INTEGER NOT NULL, data BLOB NOT NULL)";
static const char forget_sql[] = "DELETE FROM quorate_parts WHERE abs(made - " ENTRY_TIME ") > 3600";
static const char keep_sql[] = "REPLACE INTO quorate_parts VALUES (?1, " ENTRY_TIME ", ?2)";
static const char read_sql[] = "SELECT data FROM quorate_parts WHERE place = ?1";
static const char all_sql[] =
    "SELECT place, data FROM quorate_parts WHERE place BETWEEN ?1 AND ?2 ORDER BY place";
static const char drop_sql[] = "DELETE FROM quorate_parts WHERE place BETWEEN ?1 AND ?2";

static int64_t place_of(const struct load_command *step, uint64_t number)
{
    return (int64_t)((step->load & ((UINT64_C(1) << 42) - 1)) << 20 | number);
}

static int missing(struct error *e)
{
    return error_set(e, Q_CONFLICT, "parts of the command are missing");
}

int parts_keep(sqlite3 *db, const struct load_command *step, struct error *e)
{
    if (step->number == 1) {
        TRY(statement_once(db, make_sql, e));
        TRY(statement_once(db, forget_sql, e));
    }
    int rv = statement_run_with(db, keep_sql, "writing quorate_parts", e, "ib", place_of(step, step->number),
                                &step->bytes);
    return rv == Q_SQL ? error_set(e, Q_CONFLICT, "the first part of the command is missing") : rv;
}

int parts_drop(sqlite3 *db, const struct load_command *step, struct error *e)
{
    int rv = statement_run_with(db, drop_sql, "emptying quorate_parts", e, "ii", place_of(step, 0),
                                place_of(step, LOAD_PARTS_MAX));

    return rv == Q_SQL ? 0 : rv; /* there is no such table */
}

int parts_read(sqlite3 *db, const struct load_command *step, uint64_t number, struct buf *to, struct error *e)
{
    sqlite3_stmt *row = NULL;
    int rv = statement_with(db, read_sql, &row, e, "i", place_of(step, number));
    bool found = statement_next(row, "reading quorate_parts", &rv, e);

    if (found) {
        buf_put_bytes(to, sqlite3_column_blob(row, 0), (size_t)sqlite3_column_bytes(row, 0));
    }
    sqlite3_finalize(row);
    if (rv == Q_SQL || (rv == 0 && !found)) { /* Q_SQL: there is no such table */
        return missing(e);
    }
    if (rv != 0) {
        return rv;
    }
    return buf_check(to, "a command in parts", e);
}

int parts_collect(sqlite3 *db, const struct load_command *step, struct buf *ret_command, struct error *e)
{
    sqlite3_stmt *rows = NULL;
    uint64_t count = 0;
    bool whole = true;
    int rv = statement_with(db, all_sql, &rows, e, "ii", place_of(step, 0), place_of(step, LOAD_PARTS_MAX));

    if (rv == Q_SQL) {
        rv = missing(e);
    }
    while (whole && ret_command->failed == Q_OK && statement_next(rows, "reading quorate_parts", &rv, e)) {
        whole = sqlite3_column_int64(rows, 0) == place_of(step, ++count);
        buf_put_bytes(ret_command, sqlite3_column_blob(rows, 1), (size_t)sqlite3_column_bytes(rows, 1));
    }
    sqlite3_finalize(rows);
    if (rv != 0) {
        return rv;
    }
    TRY(buf_check(ret_command, "a command in parts", e));
    return whole && count == step->number ? 0 : missing(e);
}
