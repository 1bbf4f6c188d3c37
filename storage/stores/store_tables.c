#include "storage/stores/store_tables.h"

#include <stdio.h>
#include <string.h>

#include "storage/sqlite/statement.h"
#include "storage/statement/token.h"
#include "storage/stores/stores.h"

/* The tables as cli/import/once/earlier.c creates them. */
static const char imports_sql[] =
    "CREATE TABLE _imports (tbl TEXT COLLATE NOCASE, n INTEGER, records INTEGER, digest TEXT, time TEXT);"
    "CREATE TABLE _import_files (tbl TEXT COLLATE NOCASE, n INTEGER, digest TEXT, time TEXT, owner INTEGER);"
    "CREATE TABLE _import_rows (tbl TEXT COLLATE NOCASE, n INTEGER, first INTEGER, last INTEGER);";

/* The first columns of the tables of clients/file/store.sql. */
static const char files_sql[] =
    "CREATE TABLE stored_files(\n  name       TEXT PRIMARY KEY,\n  format     INTEGER NOT NULL);"
    "CREATE TABLE stored_file_pages(name TEXT NOT NULL, page INTEGER NOT NULL, version INTEGER NOT NULL);"
    "CREATE TABLE stored_file_changes(name TEXT, version INTEGER, page INTEGER, base INTEGER);";

/* The texts with definitions, in the order in which they are read. */
enum source { SOURCE_FILES, SOURCE_IMPORTS, SOURCE_FIRST_STORE };

/* A position in the SQL of all stores. */
struct definitions {
    unsigned source; /* the next one to read */
    const char *at, *end;
};

/* One CREATE. */
struct definition {
    struct token kind, name;
    const char *end; /* of the statement */
};

static bool next_store(struct definitions *all)
{
    struct stores_text sql = {imports_sql, sizeof imports_sql - 1};

    if (all->source == SOURCE_FILES) {
        sql = (struct stores_text){files_sql, sizeof files_sql - 1};
    } else if (all->source >= SOURCE_FIRST_STORE && !stores_schema(all->source - SOURCE_FIRST_STORE, &sql)) {
        return false;
    }
    *all = (struct definitions){.source = all->source + 1, .at = sql.p, .end = sql.p + sql.n};
    return true;
}

static bool next_definition(struct definitions *all, struct definition *ret_definition)
{
    struct token_statement s;

    do {
        while (all->at != NULL && token_next_statement(&all->at, all->end, &s)) {
            unsigned kind = token_is(&s.word[1], "unique") ? 2 : 1;
            unsigned name = token_is(&s.word[kind + 1], "if") ? kind + 4 : kind + 1;

            if (token_is(&s.word[0], "create") && name < TOKEN_STATEMENT_WORDS &&
                !stores_owns(s.word[name].p)) {
                *ret_definition = (struct definition){s.word[kind], s.word[name], s.to - 1};
                return true;
            }
        }
    } while (next_store(all));
    return false;
}

/* Returns the position at which ALTER TABLE would add a column. The text before it never changes. */
static const char *end_of_columns(const struct definition *table)
{
    struct token before = table->name, t;
    unsigned depth = 0;

    for (const char *at = before.p + before.n; token_next(&at, table->end, &t); before = t) {
        if (depth == 1 && token_is_byte(&before, ',') &&
            token_is_one_of(&t, "check constraint foreign primary unique")) {
            return before.p;
        }
        depth += token_is_byte(&t, '(');
        if (token_is_byte(&t, ')') && --depth == 0) {
            return t.p;
        }
    }
    return table->end;
}

/* True if SQL, a statement of sqlite_schema, begins as D does. SQLite stores "CREATE KIND " and then the text
 * from the name on. */
static bool defines(const struct definition *d, const char *sql)
{
    const char *end = token_is(&d->kind, "table") ? end_of_columns(d) : d->end;
    char create[sizeof "CREATE TABLE "];
    size_t n = (size_t)snprintf(create, sizeof create, "CREATE %.*s ", (int)d->kind.n, d->kind.p);

    return strncmp(sql, create, n) == 0 && strncmp(sql + n, d->name.p, (size_t)(end - d->name.p)) == 0;
}

/* True if the first definition of NAME from the text FIRST on matches SQL. */
static bool is_defined(enum source first, const char *name, const char *sql)
{
    struct definitions all = {.source = first};
    struct definition d;

    while (sql != NULL && next_definition(&all, &d)) {
        if (token_is(&d.name, name) && token_is_one_of(&d.kind, "table view")) {
            return defines(&d, sql);
        }
    }
    return false;
}

bool store_tables_has(const char *name, const char *sql)
{
    return stores_owns(name) || (stores_has_name(name) && is_defined(SOURCE_FIRST_STORE, name, sql));
}

bool store_tables_has_with_files(const char *name, const char *sql)
{
    static const char prefix[] = "stored_file";

    return strncmp(name, prefix, sizeof prefix - 1) == 0 ? is_defined(SOURCE_FILES, name, sql)
                                                         : store_tables_has(name, sql);
}

static void put_select(enum source first, struct buf *sql)
{
    struct definitions all = {.source = first};
    struct definition d;

    buf_printf(sql, "SELECT name FROM main.sqlite_schema WHERE CASE name");
    while (next_definition(&all, &d)) {
        if (!token_is_one_of(&d.kind, "table view")) {
            continue;
        }
        const char *end = token_is(&d.kind, "table") ? end_of_columns(&d) : d.end;

        buf_printf(sql, " WHEN '%.*s' THEN 1 = instr(sql, 'CREATE %.*s ", (int)d.name.n, d.name.p,
                   (int)d.kind.n, d.kind.p);
        for (const char *p = d.name.p; p < end; p++) {
            buf_put_bytes(sql, *p == '\'' ? "''" : p, *p == '\'' ? 2 : 1);
        }
        buf_printf(sql, "')");
    }
    buf_printf(sql, " END");
}

void store_tables_put_select(struct buf *sql)
{
    put_select(SOURCE_FILES, sql);
}

void store_tables_put_select_without_files(struct buf *sql)
{
    put_select(SOURCE_IMPORTS, sql);
}

static bool is_same(const struct token *a, const struct token *b)
{
    return a->n == b->n && sqlite3_strnicmp(a->p, b->p, (int)a->n) == 0;
}

static int is_in_database(sqlite3 *db, const struct definition *d, bool *ret_is, struct error *e)
{
    struct buf sql = {.max = SIZE_MAX};
    int64_t count = 0;

    buf_printf(&sql,
               "SELECT count(*) FROM main.sqlite_schema WHERE type = '%.*s' COLLATE NOCASE AND name = '%.*s'"
               " AND tbl_name IN (",
               (int)d->kind.n, d->kind.p, (int)d->name.n, d->name.p);
    store_tables_put_select(&sql);
    buf_put_bytes(&sql, ")", sizeof ")");
    int rv = buf_check(&sql, "the tables of the stores", e);
    if (rv == 0) {
        rv = statement_ask(db, (const char *)sql.data, "reading the schema", &count, e);
    }
    buf_close(&sql);
    *ret_is = count > 0;
    return rv;
}

int store_tables_find_dropped(sqlite3 *db, const struct token_statement *statement, bool with_files,
                              struct token *ret_name, struct error *e)
{
    unsigned words = statement->words;
    struct definitions all = {.source = with_files ? SOURCE_FILES : SOURCE_IMPORTS};
    struct definition d;

    *ret_name = (struct token){.n = 0};
    if (!token_is(&statement->word[0], "drop") ||
        !(words == 3 || (words == 5 && token_is(&statement->word[3], "exists")))) {
        return 0;
    }
    const struct token name = token_unquoted(statement->word[words - 1]);
    while (next_definition(&all, &d)) {
        if (is_same(&d.kind, &statement->word[1]) && is_same(&d.name, &name)) {
            bool is_there = false;
            int rv = is_in_database(db, &d, &is_there, e);

            *ret_name = is_there ? name : *ret_name;
            return rv;
        }
    }
    return 0;
}
