#include "cli/import/tables/table_source.h"

#include <stdlib.h>

#include "base/spelling.h"
#include "env/sqlite_file.h"
#include "storage/functions/determinism.h"
#include "storage/sqlite/connection.h"
#include "storage/sqlite/statement.h"
#include "storage/statement/definition.h"
#include "storage/stores/store_tables.h"
#include <assert.h>

enum {
    LISTED_BYTES = 250, /* the length limit for the list of table names in an error message */
    BATCH_BYTES = 1024 * 1024,
    BATCH_ROWS = 10000,
};

static bool is_listed(const struct schema_object *o)
{
    return (o->kind == SCHEMA_TABLE || o->kind == SCHEMA_VIRTUAL) &&
           !store_tables_has_with_files(o->name, o->sql);
}

static int refuse_unknown(const struct schema_list *l, const char *name, struct error *e)
{
    struct spelling near = {.word = name, .n = strlen(name)};
    size_t bytes = 0, tables = 0, listed = 0;

    for (size_t i = 0; i < l->count; i++) {
        if (is_listed(&l->object[i])) {
            spelling_try(&near, l->object[i].name);
        }
    }
    error_set(e, Q_NOT_FOUND, "no table \"%s\" to restore", name);
    if (near.best != NULL) {
        error_append(e, " (did you mean \"%s\"?)", near.best);
    }
    for (const struct schema_object *o = l->object; o != NULL && o < l->object + l->count; o++) {
        tables += is_listed(o);
        if (is_listed(o) && (bytes += strlen(o->name) + 2) <= LISTED_BYTES) {
            error_append(e, "%s%s", listed++ == 0 ? "; the tables at that moment: " : ", ", o->name);
        }
    }
    if (tables > listed) {
        error_append(e, "; %zu more are not listed", tables - listed);
    }
    return tables == 0 ? error_append(e, "; there was none at that moment") : Q_NOT_FOUND;
}

static int find_table(struct table_source *s, const char *name, struct error *e)
{
    for (size_t i = 0; s->table == NULL && i < s->list.count; i++) {
        const struct schema_object *o = &s->list.object[i];

        if (sqlite3_stricmp(o->name, name) == 0 && strcmp(o->type, "trigger") != 0) {
            s->table = o;
        }
    }
    if (s->table == NULL) {
        return refuse_unknown(&s->list, name, e);
    }
    if (s->table->kind == SCHEMA_SHADOW) {
        return error_set(e, Q_INVALID, "%s is a part of a virtual table: restore %.*s", name,
                         (int)(strrchr(name, '_') - name), name);
    }
    return s->table->kind == SCHEMA_TABLE || s->table->kind == SCHEMA_VIRTUAL
               ? 0
               : error_set(e, Q_INVALID, "%s is not a table; create it with: %s", name, s->table->sql);
}

/* Prepares the SQL that sqlite3_mprintf() builds from FORMAT and the table's name. */
static int prepare(const struct table_source *s, const char *format, sqlite3_stmt **ret_rows, struct error *e)
{
    char *sql = sqlite3_mprintf(format, s->table->name);
    int rv = sql != NULL ? statement_new(s->db, sql, ret_rows, e)
                         : error_set(e, Q_NOMEM, "out of memory for a statement");

    sqlite3_free(sql);
    return rv;
}

/* Appends to LIST the texts that FORMAT selects, as UTF-8, each with a NUL. FORMAT is as for prepare(). */
static int read_texts(const struct table_source *s, const char *format, const char *what, struct buf *list,
                      struct error *e)
{
    char *sql = sqlite3_mprintf(format, s->table->name);
    int rc = sql != NULL ? statement_names(s->db, sql, list) : SQLITE_NOMEM;

    sqlite3_free(sql);
    return rc == SQLITE_OK ? 0 : sql_error(s->db, rc, what, e);
}

static int read_full_text(struct table_source *s, struct error *e)
{
    enum definition_content content = definition_content(s->table->sql, NULL);

    s->content = content != CONTENT_OWN ? TABLE_IS_INDEX : TABLE_HAS_ROWS;
    if (content == CONTENT_NONE) {
        return error_set(e, Q_INVALID,
                         "the full text table %s does not keep its text (content=''), so it cannot be "
                         "copied: create it and fill it again",
                         s->table->name);
    }
    return read_texts(s, "SELECT quote(k) || ',' || quote(v) FROM \"%w_config\" WHERE k <> 'version'",
                      "reading the settings of a table", &s->settings, e);
}

static int read_virtual(struct table_source *s, struct error *e)
{
    bool is_vocabulary = definition_arguments(sql_text_whole(s->table->sql), "fts5vocab") != NULL;

    s->content = is_vocabulary ? TABLE_IS_VIEW : TABLE_HAS_ROWS;
    return definition_is_full_text(s->table->sql) ? read_full_text(s, e) : 0;
}

static int read_counter(struct table_source *s, struct error *e)
{
    sqlite3_stmt *row = NULL;

    s->autoincrement = sql_text_has(sql_text_whole(s->table->sql), "autoincrement");
    int rv = s->autoincrement ? prepare(s, "SELECT seq FROM sqlite_sequence WHERE name = %Q", &row, e) : 0;
    s->has_counter = s->autoincrement && statement_next(row, "reading sqlite_sequence", &rv, e);
    s->counter = s->has_counter ? sqlite3_column_int64(row, 0) : 0;
    sqlite3_finalize(row);
    return rv;
}

static int open_rows(struct table_source *s, struct error *e)
{
    sqlite3_stmt *row = NULL;
    int rv = prepare(s, "SELECT count(*) FROM \"%w\"", &row, e);

    s->rows_all = statement_next(row, "counting rows", &rv, e) ? (uint64_t)sqlite3_column_int64(row, 0) : 0;
    sqlite3_finalize(row);
    TRY(rv);
    TRY(schema_rows_open(s->db, s->table, &s->rows, e));
    s->batch.columns = s->rows.columns + (s->rows.rowid != NULL);
    return 0;
}

int table_source_open(struct table_source *s, const char *path, const char *name, struct error *e)
{
    *s = (struct table_source){
        .settings = {.max = SIZE_MAX}, .parents = {.max = SIZE_MAX}, .batch.values = {.max = SIZE_MAX}};
    TRY(sqlite_file_check_alone(path, e));
    if (connection_open_immutable(path, NULL, &s->db, e)) {
        return error_wrap(e, "%s", path);
    }
    /* With newer versions of SQLite, determinism_attach_own() fails if the file is unreadable. Report its
     * error only after the check for an unreadable file, which gives a clearer message. */
    int rv = determinism_attach_own(&s->authorizer, s->db, e);
    if (sqlite3_exec(s->db, "SELECT 1 FROM sqlite_schema LIMIT 1", NULL, NULL, NULL) != SQLITE_OK) {
        return error_set(e, Q_INVALID, "cannot read %s as an SQLite file: %s", path, sqlite3_errmsg(s->db));
    }
    if (rv != 0) {
        return error_wrap(e, "%s", path);
    }
    TRY(schema_list_read(s->db, &s->list, e));
    TRY(find_table(s, name, e));
    if (s->table->kind == SCHEMA_VIRTUAL) {
        TRY(read_virtual(s, e));
    } else {
        TRY(read_counter(s, e));
    }
    TRY(read_texts(s, "SELECT \"table\" FROM temp.pragma_foreign_key_list(%Q)", "reading foreign keys",
                   &s->parents, e));
    if (s->content == TABLE_HAS_ROWS) {
        return open_rows(s, e);
    }
    return 0;
}

void table_source_close(struct table_source *s)
{
    schema_rows_close(&s->rows);
    schema_list_close(&s->list);
    buf_close(&s->settings);
    buf_close(&s->parents);
    insert_close(&s->batch);
    sqlite3_close(s->db);
    s->db = NULL;
}

int table_source_next(struct table_source *s, struct error *e)
{
    int rv = 0;

    assert(s->batch.count == 0);
    /* Packed rows bind one row at a time, so the limit of parameters in insert_is_full() does not apply. */
    while (rv == 0 && !s->at_end && s->batch.count < BATCH_ROWS && s->batch.values.len < BATCH_BYTES) {
        s->at_end = !statement_next(s->rows.select, "reading rows", &rv, e);
        if (!s->at_end) {
            s->rows_read++;
            s->batch.count++;
            rv = schema_rows_put(&s->rows, &s->batch.values, e);
        }
    }
    return rv != 0 ? rv : buf_check(&s->batch.values, "a row", e);
}
