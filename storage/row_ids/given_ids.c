#include "storage/row_ids/given_ids.h"

#include <stdlib.h>
#include <string.h>

#include "base/object.h"
#include "storage/sql/function_list.h"
#include "storage/sqlite/statement.h"
#include "storage/statement/definition.h"

/* A table that statements insert into. */
struct id_table {
    char *spelled;      /* the name as the first statement spelled it */
    char *name;         /* of the table that has the rows; NULL: SQLite chooses its ids */
    struct buf columns; /* of TARGET */
    struct insert_target target;
    char *rtree_key; /* the quoted name of an R-tree's first column */
    bool is_rtree, has_trigger;
    bool has_before_trigger; /* one fires before an INSERT */
    bool is_in_trigger;      /* a trigger of any table names it */
    sqlite3_stmt *highest;   /* selects the highest id up to ?1, and the counter of AUTOINCREMENT */
};

/* ---- describing a table ---- */

static void free_table(struct id_table *t)
{
    if (t != NULL) {
        sqlite3_finalize(t->highest);
        buf_close(&t->columns);
        sqlite3_free(t->name);
        sqlite3_free(t->rtree_key);
        free(t->spelled);
        free(t);
    }
}

static int no_memory(struct error *e)
{
    return error_set(e, Q_NOMEM, "out of memory for the ids of a table");
}

/* SQL comes from sqlite3_mprintf(), and is freed here. */
static int compile_and_free(sqlite3 *db, char *sql, sqlite3_stmt **ret_statement, struct error *e)
{
    int rv = sql != NULL ? statement_new(db, sql, ret_statement, e) : no_memory(e);

    sqlite3_free(sql);
    return rv;
}

static bool has_ids_as_sqlite(const struct digest *digest)
{
    return command_version_has(digest_status(digest)->command_version, ABILITY_IDS_AS_SQLITE);
}

/* As insert_form_id_shadow(), under the command version of DIGEST. */
static const char *id_shadow_of(const struct digest *digest, struct cursor sql)
{
    if (has_ids_as_sqlite(digest)) {
        return insert_form_id_shadow(sql);
    }
    return text_holds(sql, "content") ? NULL : "content";
}

/* Sets the name of T. It stays NULL if the table has a trigger and a trigger inserts into it: that could take
 * an id that the statement is about to use. A virtual table keeps its ids in another table. */
static int find_name(sqlite3 *db, const struct digest *digest, struct id_table *t, struct error *e)
{
    sqlite3_stmt *rows = NULL;
    bool is_filled = false;
    int rv = statement_new(db,
                           "SELECT tbl_name, type = 'trigger', rootpage, sql FROM main.sqlite_schema"
                           " WHERE type IN ('table', 'trigger')",
                           &rows, e);

    while (statement_next(rows, "reading the schema", &rv, e)) {
        const char *name = (const char *)sqlite3_column_text(rows, 0);
        bool is_target = name != NULL && sqlite3_stricmp(name, t->spelled) == 0;
        bool is_virtual = sqlite3_column_int64(rows, 2) == 0;
        struct cursor sql = statement_bytes(rows, 3);
        const char *shadow = is_target && is_virtual ? id_shadow_of(digest, sql) : "";

        if (name == NULL) {
            rv = no_memory(e);
        } else if (sqlite3_column_int(rows, 1) != 0) {
            t->has_trigger = t->has_trigger || is_target;
            t->is_in_trigger = t->is_in_trigger || is_target ||
                               sql_text_has_name(sql_text_frozen(sql.p, sql.end), t->spelled);
            is_filled = is_filled || definition_inserts_into(sql_text_frozen(sql.p, sql.end), t->spelled);
        } else if (is_target && t->name == NULL && !digest_is_of_store(digest, name) && shadow != NULL) {
            t->name = sqlite3_mprintf("%s%s%s", name, is_virtual ? "_" : "", shadow);
            t->is_rtree = strcmp(shadow, "rowid") == 0;
            rv = t->name == NULL ? no_memory(e) : 0;
        }
    }
    sqlite3_finalize(rows);
    if (t->has_trigger && is_filled) {
        sqlite3_free(t->name);
        t->name = NULL;
    }
    return rv;
}

static int find_columns(sqlite3 *db, struct id_table *t, struct error *e)
{
    enum { NAME = 1, KEY = 5, HIDDEN = 6 };
    sqlite3_stmt *rows = NULL;
    int rv = compile_and_free(db, sqlite3_mprintf("PRAGMA main.table_xinfo(%Q)", t->spelled), &rows, e);

    t->target.key = -1;
    for (int place = 0; statement_next(rows, "reading the columns", &rv, e);) {
        const char *name = (const char *)sqlite3_column_text(rows, NAME);

        if (name == NULL) {
            rv = no_memory(e);
        } else if (sqlite3_column_int(rows, HIDDEN) == 0) {
            t->target.key = sqlite3_column_int(rows, KEY) != 0 ? place : t->target.key;
            buf_put_bytes(&t->columns, name, strlen(name) + 1);
            place++;
        }
    }
    sqlite3_finalize(rows);
    t->target.columns = cursor_of(t->columns.data, t->columns.len);
    TRY(rv);
    return buf_check(&t->columns, "the columns of a table", e);
}

/* A primary key that is not the rowid has an index. */
static int check_key_is_rowid(sqlite3 *db, struct id_table *t, struct error *e)
{
    enum { ORIGIN = 3 };
    sqlite3_stmt *rows = NULL;
    int rv = compile_and_free(db, sqlite3_mprintf("PRAGMA main.index_list(%Q)", t->spelled), &rows, e);

    while (statement_next(rows, "reading the indexes", &rv, e)) {
        const char *origin = (const char *)sqlite3_column_text(rows, ORIGIN);

        rv = origin == NULL ? no_memory(e) : 0;
        t->target.key = origin != NULL && strcmp(origin, "pk") == 0 ? -1 : t->target.key;
    }
    sqlite3_finalize(rows);
    return rv;
}

static int find_triggers(sqlite3 *db, struct id_table *t, struct error *e)
{
    sqlite3_stmt *rows = NULL;
    int rv = compile_and_free(db,
                              sqlite3_mprintf("SELECT sql FROM main.sqlite_schema WHERE type = 'trigger' AND "
                                              "tbl_name = %Q COLLATE NOCASE",
                                              t->spelled),
                              &rows, e);

    while (statement_next(rows, "reading the triggers", &rv, e)) {
        const struct cursor trigger = statement_bytes(rows, 0);

        t->has_before_trigger =
            t->has_before_trigger ||
            definition_trigger(sql_text_frozen(trigger.p, trigger.end)) == TRIGGER_BEFORE_INSERT;
    }
    sqlite3_finalize(rows);
    return rv;
}

static int compile_highest(sqlite3 *db, struct id_table *t, struct error *e)
{
    const char *rowid = t->target.rowid;
    int counts = 0;
    int rc = sqlite3_table_column_metadata(db, "main", t->name, rowid, NULL, NULL, NULL, NULL, &counts);

    if (rc != SQLITE_OK) {
        return sql_error(db, rc, "reading the columns", e);
    }
#define HIGHEST "SELECT (SELECT %s FROM main.\"%w\" WHERE %s <= ?1 ORDER BY 1 DESC LIMIT 1), "
    char *sql = counts ? sqlite3_mprintf(HIGHEST "(SELECT seq FROM main.sqlite_sequence WHERE name = %Q)",
                                         rowid, t->name, rowid, t->name)
                       : sqlite3_mprintf(HIGHEST "NULL", rowid, t->name, rowid);
#undef HIGHEST
    return compile_and_free(db, sql, &t->highest, e);
}

static int describe_table(const struct given_ids *ids, struct id_table *t, struct error *e)
{
    buf_init(&t->columns, SIZE_MAX);
    TRY(find_name(ids->db, ids->digest, t, e));
    t->target.rowid = t->name != NULL ? digest_table_of(ids->digest, t->name)->rowid : NULL;
    if (t->target.rowid == NULL) {
        return 0;
    }
    TRY(find_columns(ids->db, t, e));
    TRY(check_key_is_rowid(ids->db, t, e));
    TRY(t->has_trigger ? find_triggers(ids->db, t, e) : 0);
    TRY(compile_highest(ids->db, t, e));
    if (t->is_rtree && t->columns.len > 0) { /* it takes an id only in its first column */
        t->target.key = 0;
        t->target.rowid = t->rtree_key = sqlite3_mprintf("\"%w\"", (const char *)t->columns.data);
    }
    return t->target.rowid == NULL ? no_memory(e) : 0;
}

void given_ids_close(struct given_ids *ids)
{
    for (unsigned i = 0; i < GIVEN_IDS_TABLES; i++) {
        free_table(ids->known[i]);
        ids->known[i] = NULL;
    }
}

static int find_table(struct given_ids *ids, struct cursor name, struct id_table **ret_table, struct error *e)
{
    /* Either can change how a table is described. */
    uint64_t schema = digest_schema_sum(ids->digest) + digest_status(ids->digest)->command_version;

    if (ids->schema != schema) {
        given_ids_close(ids);
        ids->schema = schema;
    }
    for (unsigned i = 0; i < GIVEN_IDS_TABLES; i++) {
        if (ids->known[i] != NULL && text_is(name, ids->known[i]->spelled)) {
            *ret_table = ids->known[i];
            return 0;
        }
    }
    struct id_table *t = calloc(1, sizeof *t);
    int rv = t != NULL && (t->spelled = strndup((const char *)name.p, cursor_left(&name))) != NULL
                 ? describe_table(ids, t, e)
                 : no_memory(e);
    if (rv != 0) {
        free_table(t);
        return rv;
    }
    struct id_table **place = &ids->known[ids->replaced++ % GIVEN_IDS_TABLES];
    free_table(*place);
    *ret_table = *place = t;
    return 0;
}

/* ---- the function ---- */

/* *RET_ROW is the highest id of a row up to MOST. *RET_EVER is the maximum of that id and the counter of
 * AUTOINCREMENT. Returns SQLite's code. */
static int read_highest(const struct id_table *t, int64_t most, int64_t *ret_row, int64_t *ret_ever)
{
    sqlite3_bind_int64(t->highest, 1, most);
    if (sqlite3_step(t->highest) == SQLITE_ROW) {
        int64_t counted = sqlite3_column_int64(t->highest, 1);

        *ret_row = sqlite3_column_int64(t->highest, 0);
        *ret_ever =
            sqlite3_column_type(t->highest, 1) != SQLITE_NULL && counted > *ret_row ? counted : *ret_row;
    }
    return sqlite3_reset(t->highest);
}

/* Sets NEXT; it stays 0 if SQLite is to choose. Returns SQLite's code. */
static int find_first_id(struct given_ids *ids)
{
    int64_t row = 0, highest = 0;

    if (ids->how == IDS_EXACT) {
        ids->next = ids->first;
        return SQLITE_OK;
    }
    int rc = read_highest(ids->table, INT64_MAX, &row, &highest);
    highest = ids->given > 0 && ids->given > highest ? ids->given : highest;
    if (rc != SQLITE_OK || highest < 0 || highest >= GIVEN_IDS_MAX) {
        return rc;
    }
    if (ids->how == IDS_AT_LEAST) {
        ids->next = ids->first > highest ? ids->first : highest + 1;
    } else {
        ids->next = ids->reserved = ids->reserve(ids->ctx, ids->table->spelled, highest, ids->form.rows);
    }
    return SQLITE_OK;
}

/* Compares NEXT with the ids in the table. Returns SQLite's code. */
static int check_id(struct given_ids *ids)
{
    int64_t row = 0, ever = 0;
    int rc = read_highest(ids->table, INT64_MAX, &row, &ever);

    if (rc == SQLITE_OK && row > ids->next) {
        ids->is_below = true;
        rc = read_highest(ids->table, ids->next, &row, &ever);
    }
    ids->is_taken = ids->is_taken || row == ids->next;
    return rc;
}

static void sql_row_id(sqlite3_context *context, UNUSED int n, sqlite3_value **arguments)
{
    struct given_ids *ids = sqlite3_user_data(context);

    if (ids->hides_id) {
        ids->hides_id = false;
        sqlite3_result_value(context, arguments[0]);
        return;
    }
    if (ids->table == NULL || sqlite3_value_type(arguments[0]) != SQLITE_NULL) {
        sqlite3_result_value(context, arguments[0]);
        int64_t id = sqlite3_value_int64(arguments[0]);
        ids->given = id > ids->given ? id : ids->given;
        return;
    }
    int rc = ids->next == 0 ? find_first_id(ids) : SQLITE_OK;
    bool gives = rc == SQLITE_OK && ids->next != 0 && ids->given < GIVEN_IDS_MAX;
    if (gives && ids->next <= ids->given) {
        ids->next = ids->given + 1;
    }
    if (gives && ids->how == IDS_EXACT && ids->checks) {
        rc = check_id(ids);
    }
    if (rc != SQLITE_OK) {
        sqlite3_result_error_code(context, rc);
    } else if (gives) {
        sqlite3_result_int64(context, ids->next++);
    }
}

int given_ids_attach(struct given_ids *ids, sqlite3 *db, const struct digest *digest, struct error *e)
{
    const struct sql_function function = {INSERT_ID_FUNCTION, 1, sql_row_id, ids, 0};

    if (ids->db == NULL) {
        TRY(function_list_add(db, &function, 1, SQLITE_UTF8 | SQLITE_DIRECTONLY, e));
    }
    ids->db = db;
    ids->digest = digest;
    return 0;
}

/* ---- statements ---- */

static bool is_named(const struct cursor *name, const char *text)
{
    return cursor_left(name) == strlen(text) && memcmp(name->p, text, strlen(text)) == 0;
}

/* Removes the parameter with the first id from TEXT. False if TEXT has no such parameter. */
static bool take_parameter(struct given_ids *ids, struct command_sql *text)
{
    struct cursor rest = text->parameter, name;

    if (text->parameters == 0) {
        return false;
    }
    struct value first = command_parameter(&rest, &name);
    bool is_exact = is_named(&name, GIVEN_IDS_EXACT);
    if ((!is_exact && !is_named(&name, GIVEN_IDS_AT_LEAST)) || first.type != VALUE_INTEGER ||
        first.integer <= 0 || first.integer > GIVEN_IDS_MAX) {
        return false;
    }
    ids->how = is_exact ? IDS_EXACT : IDS_AT_LEAST;
    ids->first = first.integer;
    text->parameter = rest;
    text->parameters--;
    return true;
}

static bool has_one_row(const struct insert_form *form, const struct command_sql *text)
{
    struct cursor rows;

    return form->source != INSERT_SELECT && form->rows == 1 &&
           !command_has_rows(text, COMMAND_MANY_PARAMETER, &rows) &&
           !command_has_rows(text, COMMAND_ROWS_PARAMETER, &rows);
}

/* A BEFORE trigger must see -1 for a missing id. SQLite evaluates the id of a single row once for the trigger
 * and once for the row, so the first call can hide it. It evaluates the ids of other forms only once. Returns
 * false if the statement cannot use given ids. */
static bool fit_triggers(struct given_ids *ids, const struct command_sql *text)
{
    if (!has_ids_as_sqlite(ids->digest)) {
        return ids->how != IDS_RESERVED;
    }
    ids->hides_id = has_one_row(&ids->form, text);
    return ids->hides_id;
}

/* True if given ids change nothing else that the statement does. The ids of several rows are fixed at the
 * first row. If a row, an upsert or a trigger then used one of them, OR IGNORE or REPLACE would drop a row.
 */
static bool is_safe(const struct insert_form *form, const struct id_table *t, const struct command_sql *text)
{
    bool may_set_ids = form->has_upsert || t->is_in_trigger;

    return has_one_row(form, text) ||
           (form->is_plain && !may_set_ids && !insert_form_gives_id(form, &t->target));
}

/* True if the statement must use the given ids: a client has seen them, or the release that wrote the
 * entry used them. */
static bool is_decided(const struct given_ids *ids)
{
    return ids->how == IDS_EXACT || (ids->how == IDS_AT_LEAST && !has_ids_as_sqlite(ids->digest));
}

int given_ids_begin(struct given_ids *ids, struct command_sql *text, struct error *e)
{
    struct id_table *table = NULL;

    ids->how = IDS_RESERVED;
    ids->reserved = ids->next = ids->given = 0;
    bool has_ids =
        take_parameter(ids, text) || (ids->reserve != NULL && text->parameters < COMMAND_PARAMETERS_MAX);
    if (!has_ids || !insert_form_read(text->sql, &ids->form)) {
        return 0;
    }
    int rv = find_table(ids, ids->form.table, &table, e);
    bool gives = rv == 0 && table->highest != NULL && (is_decided(ids) || is_safe(&ids->form, table, text)) &&
                 (!table->has_before_trigger || fit_triggers(ids, text));
    ids->table = gives ? table : NULL;
    return rv != 0 && sql_error_is_node_failure((enum error_code)rv)
               ? rv
               : 0; /* the statement reports the others */
}

bool given_ids_rewrite(const struct given_ids *ids, struct buf *out)
{
    return insert_form_rewrite(&ids->form, &ids->table->target, out);
}

void given_ids_end(struct given_ids *ids)
{
    ids->table = NULL;
    ids->hides_id = false;
}

void given_ids_put_statement(struct buf *out, struct cursor statement, const char *name, int64_t first)
{
    struct cursor rest = statement;
    struct command_sql text = command_statement(&rest);

    command_put_statement(out, text.sql.p, cursor_left(&text.sql), text.parameters + 1);
    command_put_parameter(out, name, strlen(name), &(struct value){.type = VALUE_INTEGER, .integer = first});
    buf_put_bytes(out, text.parameter.p, (size_t)(rest.p - text.parameter.p));
}
