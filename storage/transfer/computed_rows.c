#include "storage/transfer/computed_rows.h"

#include <string.h>

#include "base/shorten.h"
#include "storage/integrity/computed_indexes.h"
#include "storage/sqlite/statement.h"
#include "storage/statement/token.h"
#include "storage/transfer/external_indexes.h"
#include "storage/transfer/stored_columns.h"

enum { SHOWN_BYTES = 80 };

static const char virtual_sql[] = "SELECT name FROM temp.pragma_table_xinfo(%Q) WHERE hidden = 2";
static const char plain_sql[] = "SELECT name FROM temp.pragma_table_xinfo(%Q) WHERE hidden = 0 ORDER BY cid";

/* The generated columns whose values are stored, or must have a type. */
static const char enforced_sql[] =
    "SELECT c.name FROM temp.pragma_table_xinfo(%Q) AS c WHERE hidden = 3 OR hidden = 2 AND (\"notnull\" OR"
    " (SELECT strict FROM temp.pragma_table_list(%Q) WHERE schema = 'main'))";

/* The foreign keys of table ?1 with a column at either end that is virtual, or with ?2 also stored. */
static const char keys_sql[] =
    "SELECT k.id, k.\"from\" FROM temp.pragma_foreign_key_list(?1) AS k WHERE EXISTS (SELECT 1 FROM"
    " temp.pragma_table_xinfo(?1) WHERE name = k.\"from\" COLLATE NOCASE AND hidden IN (2, 2 + ?2)) OR EXISTS"
    " (SELECT 1 FROM temp.pragma_table_xinfo(k.\"table\") WHERE name = k.\"to\" COLLATE NOCASE AND"
    " hidden IN (2, 2 + ?2)) ORDER BY k.id, k.seq";

struct renewal {
    const struct schema_list *list;
    struct buf *tables; /* the names of those with new values; NULL if no row may change */
    struct buf indexes; /* see external_indexes.h */
};

static int no_memory(struct error *e)
{
    return error_set(e, Q_NOMEM, "out of memory for checking rows");
}

/* SQL comes from SQLite, and is freed here. */
static int has_row(sqlite3 *db, char *sql, bool *ret_has_row, struct error *e)
{
    sqlite3_stmt *rows = NULL;
    int rv = sql != NULL ? statement_new(db, sql, &rows, e) : no_memory(e);

    *ret_has_row = statement_next(rows, "checking its rows", &rv, e);
    sqlite3_finalize(rows);
    sqlite3_free(sql);
    return rv;
}

/* ---- constraints ---- */

/* Moves *AT past the next expression in parentheses. Returns false if the clock or chance decides it: no
 * SQLite then promises that an old row still fulfils it. */
static bool read_condition(const char **at, const char *end)
{
    bool is_repeatable = true;
    struct token t, before = {.kind = TOKEN_OTHER, .p = "", .n = 0};

    for (int depth = 0; token_next(at, end, &t); before = t) {
        depth += token_is_byte(&t, '(');
        if (token_is_byte(&t, ')') && --depth == 0) {
            break;
        }
        if (token_is_one_of(&t, "current_date current_time current_timestamp") ||
            (token_is_byte(&t, '(') && token_is_one_of(&before, "random randomblob"))) {
            is_repeatable = false;
        }
    }
    return is_repeatable;
}

static int check_condition(sqlite3 *db, const char *table, const char *text, int n, struct error *e)
{
    char *sql = sqlite3_mprintf("SELECT 1 FROM main.\"%w\" NOT INDEXED WHERE NOT %.*s", table, n, text);
    bool is_broken = false;

    TRY(has_row(db, sql, &is_broken, e));
    return is_broken ? error_set(e, Q_SQL, "a row breaks CHECK%s", SHORTENED_N(text, (size_t)n, SHOWN_BYTES))
                     : 0;
}

static int check_conditions(sqlite3 *db, const struct schema_object *table, bool is_renewed, struct error *e)
{
    const char *at = table->sql, *end = at + strlen(at);
    bool has_virtual = false;
    struct token t;

    TRY(has_row(db, sqlite3_mprintf(virtual_sql, table->name), &has_virtual, e));
    while (token_next(&at, end, &t)) {
        const char *from = at;

        if (token_is(&t, "check") && read_condition(&at, end) &&
            (is_renewed || has_virtual || computed_indexes_may_differ(from, at))) {
            TRY(check_condition(db, table->name, from, (int)(at - from), e));
        }
    }
    return 0;
}

static int check_keys(sqlite3 *db, const char *table, bool with_stored, struct error *e)
{
    sqlite3_stmt *keys = NULL;
    int rv = statement_with(db, keys_sql, &keys, e, "si", table, (int64_t)with_stored);

    while (statement_next(keys, "reading its foreign keys", &rv, e)) {
        char *sql = sqlite3_mprintf("SELECT 1 FROM temp.pragma_foreign_key_check(%Q) WHERE fkid = %d", table,
                                    sqlite3_column_int(keys, 0));
        bool is_broken = false;

        rv = has_row(db, sql, &is_broken, e);
        if (is_broken) {
            const char *column = (const char *)sqlite3_column_text(keys, 1);

            rv = column == NULL ? no_memory(e)
                                : error_set(e, Q_SQL, "a row breaks the foreign key of column %s",
                                            SHORTENED(column, 60));
        }
    }
    sqlite3_finalize(keys);
    return rv;
}

/* ---- generated columns ---- */

static int run_without_effects(sqlite3 *db, const char *sql, struct error *e)
{
    int triggers = 0, keys = 0;

    sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_TRIGGER, -1, &triggers);
    sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, -1, &keys);
    sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_TRIGGER, 0, NULL);
    sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, 0, NULL);
    int rc = sqlite3_exec(db, sql, NULL, NULL, NULL);
    int rv = rc == SQLITE_OK ? 0 : sql_error(db, rc, "computing its stored columns again", e);
    sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_TRIGGER, triggers, NULL);
    sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, keys, NULL);
    return rv;
}

static int renew_columns(sqlite3 *db, const char *table, struct error *e)
{
    struct buf column = {.max = SIZE_MAX};
    char *sql = sqlite3_mprintf(plain_sql, table);
    int rv = sql != NULL ? statement_ask_long(db, sql, "reading its columns", &column, e) : no_memory(e);

    sqlite3_free(sql);
    if (rv == 0) {
        sql = sqlite3_mprintf(
            "UPDATE OR ABORT main.\"%w\" NOT INDEXED SET \"%w\" = \"%w\"; REINDEX main.\"%w\"", table,
            column.data, column.data, table);
        rv = sql != NULL ? run_without_effects(db, sql, e) : no_memory(e);
        sqlite3_free(sql);
    }
    buf_close(&column);
    return rv;
}

static int check_columns(sqlite3 *db, const struct schema_object *table, struct renewal *r, struct error *e)
{
    struct buf *renewed = r->tables;
    bool is_enforced = false;

    TRY(has_row(db, sqlite3_mprintf(enforced_sql, table->name, table->name), &is_enforced, e));
    int rv = is_enforced ? stored_columns_check(db, table, e) : 0;
    if (rv != Q_MISMATCH || renewed == NULL) {
        return rv;
    }
    if (renewed->len == 0) {
        TRY(external_indexes_record(db, r->list, &r->indexes, e));
    }
    buf_printf(renewed, "%s%s", renewed->len > 0 ? ", " : "", table->name);
    TRY(buf_check(renewed, "the names of tables", e));
    TRY(renew_columns(db, table->name, e));
    return stored_columns_check(db, table, e);
}

/* ---- all tables ---- */

static int blame_table(const char *table, struct error *e)
{
    const struct error why = *e;

    if (why.code != Q_SQL && why.code != Q_MISMATCH) {
        return (int)why.code;
    }
    return error_set(e, Q_SQL, "table %s, with SQLite %s: %s", SHORTENED(table, 60), sqlite3_libversion(),
                     SHORTENED(why.text, 200));
}

static int check_tables(sqlite3 *db, struct renewal *r, struct error *e)
{
    const struct schema_list *list = r->list;
    const struct buf *renewed = r->tables;

    for (size_t i = 0; i < list->count; i++) {
        const struct schema_object *table = &list->object[i];
        size_t before = renewed != NULL ? renewed->len : 0;

        if (table->kind == SCHEMA_TABLE &&
            (check_columns(db, table, r, e) ||
             check_conditions(db, table, renewed != NULL && renewed->len > before, e))) {
            return blame_table(table->name, e);
        }
    }
    /* A file that is taken unchanged may have broken keys, as any file of SQLite. */
    for (size_t i = 0; i < list->count && (renewed == NULL || renewed->len > 0); i++) {
        const struct schema_object *table = &list->object[i];

        if (table->kind == SCHEMA_TABLE && check_keys(db, table->name, renewed != NULL, e)) {
            return blame_table(table->name, e);
        }
    }
    return external_indexes_renew(db, &r->indexes, e);
}

int computed_rows_renew(sqlite3 *db, struct buf *tables, struct error *e)
{
    struct schema_list list = {.object = NULL};
    struct renewal r = {.list = &list, .tables = tables, .indexes = {.max = SIZE_MAX}};
    int rv = schema_list_read(db, &list, e);

    if (rv == 0) {
        rv = check_tables(db, &r, e);
    }
    buf_close(&r.indexes);
    schema_list_close(&list);
    return rv;
}

int computed_rows_check(sqlite3 *db, struct error *e)
{
    return computed_rows_renew(db, NULL, e);
}
