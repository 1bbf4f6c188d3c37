#include "storage/sql/schema_list.h"

#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/quote.h"
#include "storage/sql/authorizer.h"
#include "storage/sql/sql_bind.h"
#include "storage/sqlite/statement.h"
#include "storage/sqlite/table_function.h"

/* Tables first, then the sequence, then the rest; each group in the order of creation. Without
 * MATERIALIZED, SQLite runs the pragma again for each table. */
#define LIST_SQL(in)                                                                                         \
    "WITH l AS MATERIALIZED (SELECT * FROM " in "pragma_table_list)"                                         \
    " SELECT m.type, m.name, m.tbl_name, ifnull(m.sql, ''), ifnull(l.type, ''), ifnull(l.wr, 0)"             \
    " FROM main.sqlite_schema AS m LEFT JOIN l"                                                              \
    " ON m.type = 'table' AND l.schema = 'main' AND l.name = m.name"                                         \
    " WHERE (m.sql IS NOT NULL AND m.name NOT LIKE 'sqlite\\_%' ESCAPE '\\') OR m.name = 'sqlite_sequence'"  \
    " ORDER BY CASE WHEN m.name = 'sqlite_sequence' THEN 1 WHEN m.type = 'table' THEN 0 ELSE 2 END, m.rowid"
static const char columns_sql[] = "SELECT name, hidden, pk FROM temp.pragma_table_xinfo(?1) ORDER BY cid";
static const char key_sql[] = "SELECT count(*) FROM temp.pragma_index_list(?1) WHERE origin = 'pk'";

static int out_of_memory(struct error *e)
{
    return error_set(e, Q_NOMEM, "out of memory for the schema");
}

static char *copy_text(sqlite3_stmt *row, int column)
{
    const char *text = (const char *)sqlite3_column_text(row, column);
    return text != NULL ? strdup(text) : NULL;
}

static enum schema_kind kind_of(const char *type, const char *name, const char *table_type)
{
    if (strcmp(type, "table") != 0) {
        return SCHEMA_OTHER;
    }
    if (strcmp(name, "sqlite_sequence") == 0) {
        return SCHEMA_SEQUENCE;
    }
    if (strcmp(table_type, "virtual") == 0) {
        return SCHEMA_VIRTUAL;
    }
    return strcmp(table_type, "shadow") == 0 ? SCHEMA_SHADOW : SCHEMA_TABLE;
}

static void free_object(struct schema_object *o)
{
    free(o->type);
    free(o->name);
    free(o->table);
    free(o->sql);
}

static int schema_list_add(struct schema_list *l, sqlite3_stmt *row, struct error *e)
{
    struct schema_object o = {
        .type = copy_text(row, 0),
        .name = copy_text(row, 1),
        .table = copy_text(row, 2),
        .sql = copy_text(row, 3),
        .has_rowid = sqlite3_column_int(row, 5) == 0,
    };
    const char *table_type = (const char *)sqlite3_column_text(row, 4);

    if (o.type == NULL || o.name == NULL || o.table == NULL || o.sql == NULL || table_type == NULL ||
        !array_grow(&l->object, l->count, &l->cap, sizeof *l->object)) {
        free_object(&o);
        return out_of_memory(e);
    }
    if (sqlite3_strnicmp(o.table, AUTHORIZER_OWN_PREFIX, sizeof AUTHORIZER_OWN_PREFIX - 1) == 0) {
        free_object(&o);
        return 0;
    }
    o.kind = kind_of(o.type, o.name, table_type);
    if (o.kind == SCHEMA_SEQUENCE) {
        o.sql[0] = '\0';
    }
    l->object[l->count++] = o;
    return 0;
}

int schema_list_read(sqlite3 *db, struct schema_list *ret_list, struct error *e)
{
    return schema_list_read_in_entry(db, true, ret_list, e);
}

int schema_list_read_in_entry(sqlite3 *db, bool qualifies, struct schema_list *ret_list, struct error *e)
{
    struct schema_list l = {.object = NULL};
    sqlite3_stmt *rows = NULL;
    int rv = statement_new(db, TABLE_FUNCTION_SQL(LIST_SQL, qualifies), &rows, e);

    while (statement_next(rows, "reading the schema", &rv, e)) {
        rv = schema_list_add(&l, rows, e);
    }
    sqlite3_finalize(rows);
    if (rv != 0) {
        schema_list_close(&l);
        return rv;
    }
    *ret_list = l;
    return 0;
}

void schema_list_close(struct schema_list *l)
{
    for (size_t i = 0; i < l->count; i++) {
        free_object(&l->object[i]);
    }
    free(l->object);
    *l = (struct schema_list){.object = NULL};
}

int schema_check_width(sqlite3 *db, const char *table, int columns, struct error *e)
{
    int most = sqlite3_limit(db, SQLITE_LIMIT_COLUMN, -1) - 1;

    return columns <= most ? 0
                           : error_set(e, Q_INVALID,
                                       "table %s has %d columns, and the most that one can have here are %d",
                                       table, columns, most);
}

/* What is known of a table's columns while they are read. */
struct columns {
    bool hides[SCHEMA_ROWID_NAMES]; /* True for each of schema_rowid_names[] that a column hides. */
    unsigned keys;
    struct buf sql;
};

const char *const schema_rowid_names[SCHEMA_ROWID_NAMES] = {"rowid", "_rowid_", "oid"};

bool schema_is_listed(const char *list, const char *name)
{
    while (*list != '\0') {
        size_t n = strcspn(list, ",");

        if (n == strlen(name) && sqlite3_strnicmp(list, name, (int)n) == 0) {
            return true;
        }
        list += n + (list[n] == ',');
    }
    return false;
}

static int read_columns(sqlite3 *db, const char *table, struct columns *c, struct schema_rows *r,
                        struct error *e)
{
    sqlite3_stmt *rows = NULL;
    int rv = statement_with(db, columns_sql, &rows, e, "s", table);

    while (statement_next(rows, "reading the columns", &rv, e)) {
        const char *name = (const char *)sqlite3_column_text(rows, 0);
        for (unsigned i = 0; name != NULL && i < SCHEMA_ROWID_NAMES; i++) {
            c->hides[i] = c->hides[i] || sqlite3_stricmp(name, schema_rowid_names[i]) == 0;
        }
        c->keys += sqlite3_column_int(rows, 2) > 0;
        if (sqlite3_column_int(rows, 1) != 0) {
            r->generated = true;
        } else if (name != NULL) {
            buf_put_bytes(&c->sql, ",", r->columns > 0);
            quote_put(&c->sql, '"', name, strlen(name));
            r->columns++;
        }
    }
    sqlite3_finalize(rows);
    TRY(rv);
    return buf_check(&c->sql, "the names of columns", e);
}

/* *RET_ALIAS is true if the single column of the primary key is the rowid. Such a key has no index. */
static int find_alias(sqlite3 *db, const char *table, bool *ret_alias, struct error *e)
{
    sqlite3_stmt *row = NULL;
    int rv = statement_with(db, key_sql, &row, e, "s", table);

    *ret_alias = statement_next(row, "reading the indexes", &rv, e) && sqlite3_column_int(row, 0) == 0;
    sqlite3_finalize(row);
    return rv;
}

static int find_rowid(sqlite3 *db, const struct schema_object *table, const struct columns *c,
                      struct schema_rows *r, struct error *e)
{
    bool alias = false;

    if (!table->has_rowid) {
        return 0;
    }
    if (c->keys == 1) {
        TRY(find_alias(db, table->name, &alias, e));
    }
    for (unsigned i = 0; !alias && r->rowid == NULL && i < SCHEMA_ROWID_NAMES; i++) {
        r->rowid = c->hides[i] ? NULL : schema_rowid_names[i];
    }
    return 0;
}

static int open_select(sqlite3 *db, const char *table, struct schema_rows *r, struct error *e)
{
    char *sql =
        sqlite3_mprintf("SELECT %s%s%s FROM main.\"%w\"%s%s", r->rowid != NULL ? r->rowid : "",
                        r->rowid != NULL && r->columns > 0 ? "," : "", r->columns_sql, table,
                        r->rowid != NULL ? " ORDER BY " : " NOT INDEXED", r->rowid != NULL ? r->rowid : "");
    if (sql == NULL) {
        return out_of_memory(e);
    }
    int rv = statement_new(db, sql, &r->select, e);
    sqlite3_free(sql);
    return rv;
}

/* Finds the columns and the name of the rowid. C->sql ends with a NUL. */
static int describe_rows(sqlite3 *db, const struct schema_object *table, struct columns *c,
                         struct schema_rows *r, struct error *e)
{
    TRY(read_columns(db, table->name, c, r, e));
    buf_put_u8(&c->sql, 0);
    TRY(buf_check(&c->sql, "the names of columns", e));
    TRY(schema_check_width(db, table->name, (int)r->columns, e));
    return find_rowid(db, table, c, r, e);
}

int schema_rows_open(sqlite3 *db, const struct schema_object *table, struct schema_rows *ret_rows,
                     struct error *e)
{
    struct schema_rows r = {.rowid = NULL};
    struct columns c = {.sql = {.max = SIZE_MAX}};
    int rv = describe_rows(db, table, &c, &r, e);
    r.columns_sql = (char *)c.sql.data;
    if (rv == 0) {
        rv = open_select(db, table->name, &r, e);
    }
    if (rv != 0) {
        schema_rows_close(&r);
        return rv;
    }
    *ret_rows = r;
    return 0;
}

void schema_rows_close(struct schema_rows *r)
{
    sqlite3_finalize(r->select);
    free(r->columns_sql);
    *r = (struct schema_rows){.rowid = NULL};
}

int schema_read_value(sqlite3_stmt *row, int i, struct value *ret_value, struct error *e)
{
    /* sqlite3_column_text() comes first, because it converts other encodings to UTF-8. */
    if ((sqlite3_column_type(row, i) == SQLITE_TEXT && sqlite3_column_text(row, i) == NULL) ||
        !sql_bind_column(row, i, ret_value)) {
        return error_set(e, Q_NOMEM, "out of memory for a row");
    }
    return 0;
}

int schema_rows_put(const struct schema_rows *r, struct buf *out, struct error *e)
{
    for (int i = 0, count = sqlite3_column_count(r->select); i < count; i++) {
        struct value v;

        TRY(schema_read_value(r->select, i, &v, e));
        value_put(out, &v);
    }
    return 0;
}
