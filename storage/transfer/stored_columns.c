#include "storage/transfer/stored_columns.h"

#include <string.h>

#include "base/quote.h"
#include "base/shorten.h"
#include "base/text.h"
#include "storage/functions/determinism.h"
#include "storage/sql/sql_bind.h"
#include "storage/sqlite/connection.h"
#include "storage/sqlite/dispatch.h"
#include "storage/sqlite/statement.h"

enum { COLUMN_PLAIN = 0, COLUMN_STORED = 3 }; /* "hidden" of PRAGMA table_xinfo */

/* Each row is inserted alone into a table in memory with the same definition, and is read back. So the
 * affinities and functions are those of a real copy. */
struct comparison {
    const struct schema_object *table;
    bool is_strict;        /* true for stored_columns_check() */
    int plain, stored;     /* numbers of columns */
    struct buf columns;    /* their names, each after a comma: the plain ones, then the stored ones */
    sqlite3_stmt *rows;    /* of the source */
    struct error mismatch; /* A strict comparison goes on after it, to find values that would be lost. */

    enum which_sqlite writer; /* of all that follows */
    sqlite3 *scratch;
    struct authorizer authorizer;
    sqlite3_stmt *insert, *select, *clear;
};

static int no_memory(struct error *e)
{
    return error_set(e, Q_NOMEM, "out of memory for comparing generated columns");
}

static int list_columns(struct comparison *c, sqlite3 *db, int64_t hidden, int *count, struct error *e)
{
    sqlite3_stmt *rows = NULL;
    int rv = statement_with(db, "SELECT name FROM temp.pragma_table_xinfo(?1) WHERE hidden = ?2 ORDER BY cid",
                            &rows, e, "si", c->table->name, hidden);

    for (; statement_next(rows, "reading the columns", &rv, e); ++*count) {
        const char *name = (const char *)sqlite3_column_text(rows, 0);

        if (name == NULL) {
            rv = no_memory(e);
        } else {
            buf_put_u8(&c->columns, ',');
            quote_put(&c->columns, '"', name, strlen(name));
        }
    }
    sqlite3_finalize(rows);
    return rv != 0 ? rv : buf_check(&c->columns, "the names of columns", e);
}

/* SQL comes from SQLite, and is freed here. */
static int compile(sqlite3 *db, char *sql, sqlite3_stmt **ret_statement, struct error *e)
{
    int rv = sql != NULL ? statement_new(db, sql, ret_statement, e) : no_memory(e);

    sqlite3_free(sql);
    return rv;
}

static char *select_sql(const struct comparison *c)
{
    return sqlite3_mprintf("SELECT %.*s FROM main.\"%w\"", (int)c->columns.len - 1,
                           /* NOLINTNEXTLINE(clang-analyzer-core.NullPointerArithm): a table has a column */
                           (const char *)c->columns.data + 1, c->table->name);
}

static char *insert_sql(const struct comparison *c)
{
    sqlite3_str *sql = sqlite3_str_new(NULL);

    sqlite3_str_appendf(sql, "INSERT OR %s INTO main.\"%w\" VALUES (", c->is_strict ? "ABORT" : "IGNORE",
                        c->table->name);
    for (int i = 1; i <= c->plain; i++) {
        sqlite3_str_appendall(sql, i < c->plain ? "?," : "?)");
    }
    return sqlite3_str_finish(sql);
}

static int open_scratch(struct comparison *c, struct error *e)
{
    WITH_SQLITE(c->writer);
    TRY(connection_open_file(":memory:", NULL, SQLITE_OPEN_READWRITE, "a table in memory", &c->scratch, e));
    if (c->is_strict) { /* a CHECK may read the rowid or the clock */
        TRY(statement_once(c->scratch, "PRAGMA ignore_check_constraints = ON", e));
    }
    TRY(determinism_attach_own(&c->authorizer, c->scratch, e));
    TRY(statement_once(c->scratch, "BEGIN", e));
    TRY(statement_run_with(c->scratch, c->table->sql, "a table in memory", e, ""));
    TRY(compile(c->scratch, insert_sql(c), &c->insert, e));
    TRY(compile(c->scratch, select_sql(c), &c->select, e));
    return compile(c->scratch, sqlite3_mprintf("DELETE FROM main.\"%w\"", c->table->name), &c->clear, e);
}

static void close_scratch(struct comparison *c)
{
    WITH_SQLITE(c->writer);
    sqlite3_finalize(c->insert);
    sqlite3_finalize(c->select);
    sqlite3_finalize(c->clear);
    sqlite3_close(c->scratch);
}

static bool is_equal(const struct value *a, const struct value *b)
{
    size_t n = cursor_left(&a->bytes);

    return a->type == b->type && a->integer == b->integer && a->real == b->real &&
           n == cursor_left(&b->bytes) && (n == 0 || memcmp(a->bytes.p, b->bytes.p, n) == 0);
}

static int bind_column(struct comparison *c, int i, struct error *e)
{
    struct value v = {.type = VALUE_NULL};

    TRY(schema_read_value(c->rows, i, &v, e));
    WITH_SQLITE(c->writer);
    int rc = sql_bind_value(c->insert, i + 1, &v);
    return rc == SQLITE_OK ? 0 : sql_error(c->scratch, rc, "copying a row", e);
}

static int compute_row(struct comparison *c, bool *ret_has_row, struct error *e)
{
    WITH_SQLITE(c->writer);
    statement_end(c->select);
    TRY(statement_write(c->clear, "copying a row", e, ""));
    int rv = statement_write(c->insert, "copying a row", e, "");
    *ret_has_row = statement_next(c->select, "copying a row", &rv, e);
    return rv;
}

static int compare_column(struct comparison *c, int i, struct error *e)
{
    struct value stored = {.type = VALUE_NULL}, computed = stored;

    TRY(schema_read_value(c->rows, i, &stored, e));
    WITH_SQLITE(c->writer);
    TRY(schema_read_value(c->select, i, &computed, e));
    if (is_equal(&stored, &computed)) {
        return 0;
    }
    const char *column = sqlite3_column_name(c->select, i);
    if (column != NULL && c->is_strict && computed.type == VALUE_NULL) {
        return error_set(e, Q_SQL, "a value of the stored generated column %s.%s would become NULL",
                         SHORTENED(c->table->name, 60), SHORTENED(column, 60));
    }
    if (column != NULL && c->is_strict) {
        error_set(&c->mismatch, Q_MISMATCH, "the stored generated column %s.%s would get other values",
                  SHORTENED(c->table->name, 60), SHORTENED(column, 60));
        return 0;
    }
    return column == NULL
               ? no_memory(e)
               : error_set(e, Q_MISMATCH,
                           "a node with SQLite %s computes other values than the file has in "
                           "stored generated columns (the first is %s.%s)",
                           sqlite3_libversion(), SHORTENED(c->table->name, 60), SHORTENED(column, 60));
}

static int compare_row(struct comparison *c, struct error *e)
{
    bool has_row = false;

    for (int i = 0; i < c->plain; i++) {
        TRY(bind_column(c, i, e));
    }
    TRY(compute_row(c, &has_row, e));
    for (int i = 0; has_row && i < c->stored; i++) {
        TRY(compare_column(c, c->plain + i, e));
    }
    return 0;
}

static int compare_rows(struct comparison *c, sqlite3 *db, struct error *e)
{
    TRY(list_columns(c, db, COLUMN_PLAIN, &c->plain, e));
    TRY(list_columns(c, db, COLUMN_STORED, &c->stored, e));
    if (c->stored == 0 && !c->is_strict) {
        return 0;
    }
    TRY(compile(db, select_sql(c), &c->rows, e));
    int rv = open_scratch(c, e);
    while (statement_next(c->rows, "reading rows", &rv, e)) {
        rv = compare_row(c, e);
    }
    TRY(rv);
    return c->mismatch.code != Q_OK ? error_copy(e, &c->mismatch) : 0;
}

static int compare_and_close(struct comparison *c, sqlite3 *db, struct error *e)
{
    int rv = compare_rows(c, db, e);

    close_scratch(c);
    sqlite3_finalize(c->rows);
    buf_close(&c->columns);
    return rv;
}

int stored_columns_check(sqlite3 *db, const struct schema_object *table, struct error *e)
{
    struct comparison c = {
        .table = table, .is_strict = true, .columns = {.max = SIZE_MAX}, .writer = dispatch_current()};

    return compare_and_close(&c, db, e);
}

int stored_columns_compare(sqlite3 *db, const struct schema_object *table, struct error *e)
{
    struct comparison c = {.table = table, .columns = {.max = SIZE_MAX}, .writer = LINKED_SQLITE};

    if (table->kind != SCHEMA_TABLE || !text_holds(cursor_of(table->sql, strlen(table->sql)), "stored")) {
        return 0;
    }
    int rv = compare_and_close(&c, db, e);
    return rv == Q_SQL ? 0 : rv;
}

int stored_columns_compare_file(const char *path, const char *tables, struct error *e)
{
    struct schema_list list = {.object = NULL};
    sqlite3 *db = NULL;

    TRY(connection_open_immutable(path, NULL, &db, e));
    int rv = schema_list_read(db, &list, e);
    for (size_t i = 0; rv == 0 && i < list.count; i++) {
        if (tables == NULL || schema_is_listed(tables, list.object[i].name)) {
            rv = stored_columns_compare(db, &list.object[i], e);
        }
    }
    schema_list_close(&list);
    sqlite3_close(db);
    return rv;
}
