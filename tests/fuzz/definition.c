/* definition: cli/import/tables/table_definition.h. Each table and index that SQLite accepts is also accepted
 * under another name, with the same columns, and with the foreign keys that should stay. The input is the
 * text after CREATE TABLE, a zero, and the text after CREATE INDEX. */
#include "storage/statement/definition.h"
#include "base/object.h"
#include "cli/import/tables/table_definition.h"
#include "tests/fuzz/target.h"

/* ?2 is true if only the foreign keys from the table to itself count. */
static const char describe_sql[] =
    "SELECT (SELECT group_concat(format('%Q %d %d %d', name, \"notnull\", pk, hidden)) FROM "
    "pragma_table_xinfo(?1)) ||"
    " (SELECT format(' %d %d', count(*), total(own)) FROM"
    " (SELECT \"table\" = ?1 COLLATE NOCASE AS own FROM pragma_foreign_key_list(?1)) WHERE own OR NOT ?2)";

static int deny_select(UNUSED void *ctx, int action, UNUSED const char *a, UNUSED const char *b,
                       UNUSED const char *schema, UNUSED const char *trigger)
{
    return action == SQLITE_SELECT ? SQLITE_DENY : SQLITE_OK;
}

/* Runs only the first statement. */
static bool create(sqlite3 *db, const char *head, const char *rest)
{
    char *sql = sqlite3_mprintf("%s%s", head, rest);
    sqlite3_stmt *statement;

    sqlite3_set_authorizer(db, deny_select, NULL);
    bool done = sqlite3_prepare_v2(db, sql, -1, &statement, NULL) == SQLITE_OK &&
                sqlite3_step(statement) == SQLITE_DONE;
    sqlite3_finalize(statement);
    sqlite3_set_authorizer(db, NULL, NULL);
    sqlite3_free(sql);
    return done;
}

/* Returned (sqlite3_free()). */
static char *describe(sqlite3 *db, const char *table, bool only_own_keys)
{
    sqlite3_stmt *row;

    FUZZ_CHECK(sqlite3_prepare_v2(db, describe_sql, -1, &row, NULL) == SQLITE_OK, sqlite3_errmsg(db));
    sqlite3_bind_text(row, 1, table, -1, SQLITE_STATIC);
    sqlite3_bind_int(row, 2, only_own_keys);
    FUZZ_CHECK(sqlite3_step(row) == SQLITE_ROW, sqlite3_errmsg(db));
    char *text = sqlite3_mprintf("%s", sqlite3_column_text(row, 0));
    sqlite3_finalize(row);
    return text;
}

static void check_object(sqlite3 *db, const struct schema_object *o, const char *suffix, bool drops)
{
    char *name = sqlite3_mprintf("copy \"%s%s%d", o->name, suffix, drops),
         *table = sqlite3_mprintf("copy \"%s%s%d", o->table, suffix, drops);
    struct buf sql = {.max = SIZE_MAX};

    FUZZ_CHECK(sql_text_has_name(sql_text_whole(o->sql), o->table), "a statement names its table");
    table_definition_put(&sql, o, &(struct table_definition){o->name, o->table, drops, 0});
    FUZZ_CHECK(buf_holds(&sql, o->sql, strlen(o->sql) + 1), "the same names give the same text");
    buf_clear(&sql);
    table_definition_put(&sql, o, &(struct table_definition){name, table, drops, 0});
    FUZZ_CHECK(create(db, "", (const char *)sql.data), sqlite3_errmsg(db));
    char *before = describe(db, o->table, drops), *after = describe(db, table, false);
    FUZZ_CHECK(strcmp(before, after) == 0, "the copy has the same columns and foreign keys");
    sqlite3_free(before);
    sqlite3_free(after);
    sqlite3_free(name);
    sqlite3_free(table);
    buf_close(&sql);
}

static void run(const uint8_t *p, size_t n)
{
    struct cursor input = cursor_of(p, n);
    char *table = input_text(&input), *index = input_text(&input), *content = strdup(table);
    char *suffix = sqlite3_mprintf("%.*c", (int)n, '_'); /* so that the input cannot have the new names */
    struct schema_list list = {.count = 0};
    struct error e;
    sqlite3 *db;

    FUZZ_CHECK(definition_content(table, content) == CONTENT_OWN || definition_is_full_text(table),
               "only FTS5 has a content");
    FUZZ_CHECK(sqlite3_open(":memory:", &db) == SQLITE_OK, "there is a connection");
    /* A table with such a name would hide a function of describe_sql. */
    if (strcasestr(table, "pragma_") == NULL && create(db, "CREATE TABLE ", table)) {
        create(db, "CREATE INDEX ", index);
        FUZZ_CHECK(schema_list_read(db, &list, &e) == 0, e.text);
    }
    for (size_t i = 0; i < list.count; i++) {
        if (list.object[i].kind != SCHEMA_SEQUENCE) {
            check_object(db, &list.object[i], suffix, false);
            check_object(db, &list.object[i], suffix, true);
        }
    }
    schema_list_close(&list);
    sqlite3_close(db);
    sqlite3_free(suffix);
    free(content);
    free(table);
    free(index);
}

static void seeds(struct seeds *s, UNUSED struct buf *b)
{
    seeds_add_literal(s, "columns",
                      "t(a INTEGER PRIMARY KEY AUTOINCREMENT, b REFERENCES T(a), c REFERENCES p ON DELETE "
                      "SET NULL NOT NULL,"
                      " d AS (a + 1.5), CHECK (main.t.a > t.b))\0i ON t(b DESC) WHERE t.c > 0");
    seeds_add_literal(
        s, "constraints",
        "\"a\"\"b\"([x], `y` /* , */, PRIMARY KEY (x), FOREIGN KEY (x, y) REFERENCES p(a, b) MATCH FULL,"
        " CONSTRAINT k FOREIGN KEY (y) REFERENCES 'q' NOT DEFERRABLE INITIALLY DEFERRED) WITHOUT ROWID");
    seeds_add_literal(s, "full_text", "CREATE VIRTUAL TABLE f USING fts5(a, content = 'it''s')");
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds, .cost = 10};
