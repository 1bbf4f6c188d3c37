/* Generated statements, with comments, quotes and odd spaces. SQLite compiles each, and is the judge of what
 * the product reads in its text: where it ends, its parameters, its verb, and the tables that it uses. */
#include "base/rng.h"
#include "storage/execute/table_use.h"
#include "storage/rw_sets/rw_tracker.h"
#include "storage/statement/sql_text.h"
#include "storage/statement/sql_values.h"
#include "tests/unit/test.h"

enum { STATEMENTS = 3000, DEPTH_MAX = 3, INSTRUCTIONS_MAX = 4000, CURSORS_MAX = 256 };

#define COUNT(array) (sizeof(array) / sizeof(array)[0])
#define COLUMNS      " (id INTEGER PRIMARY KEY, a, b"

/* The tables that begin with quorate_ stand for those of the stores. */
static const char schema[] =
    "CREATE TABLE quorate_notes" COLUMNS "); CREATE TABLE quorate_marks" COLUMNS ");"
    "CREATE TABLE plain" COLUMNS "); CREATE INDEX plain_a ON plain (a);"
    "CREATE TABLE \"o\"\"dd\"" COLUMNS "); CREATE TABLE \"from x\"" COLUMNS ");"
    "CREATE TABLE replace" COLUMNS "); CREATE TABLE conflict" COLUMNS "); CREATE TABLE main" COLUMNS ");"
    "CREATE TABLE parent" COLUMNS ");"
    "CREATE TABLE child" COLUMNS " REFERENCES \xef\xbb\xbf parent ON DELETE CASCADE ON UPDATE SET NULL);"
    "CREATE TABLE holder" COLUMNS " REFERENCES quorate_marks);"
    "CREATE TRIGGER gone AFTER DELETE ON child BEGIN INSERT INTO quorate_notes (a) VALUES (old.a); END;"
    "CREATE TRIGGER \"insert\" BEFORE UPDATE ON \"o\"\"dd\" WHEN new.a IN (SELECT a FROM replace)"
    " BEGIN DELETE FROM parent WHERE a = new.a; SELECT count(*) FROM \"from x\"; END;"
    "CREATE VIEW \"vi\"\"ew\" AS SELECT * FROM plain JOIN \v quorate_marks USING (id, a, b);"
    "CREATE VIEW outer_view AS SELECT * FROM \"vi\"\"ew\";"
    "CREATE TRIGGER through INSTEAD OF INSERT ON outer_view BEGIN UPDATE conflict SET b = new.b; END;";

static const char *const tables[] = {"quorate_notes", "quorate_marks", "plain",     "o\"dd",  "from x",
                                     "replace",       "conflict",      "main",      "parent", "child",
                                     "holder",        "vi\"ew",        "outer_view"};

/* ---- the generator ---- */

/* In a form, # is a table, % a query, ^ a source of rows, & a condition and ! a value. The first form of each
 * list needs no further query. */
static const char *const statements[] = {
    "%",
    "%",
    "INSERT INTO # ( a , b ) VALUES ( ! , ! )",
    "INSERT OR IGNORE INTO # SELECT * FROM #",
    "REPLACE INTO # %",
    "INSERT INTO # VALUES ( 1 , ! , ! ) ON CONFLICT DO UPDATE SET a = ! WHERE &",
    "UPDATE # SET a = ! WHERE &",
    "UPDATE OR REPLACE # SET ( a , b ) = ( ! , ! ) , id = 3 WHERE & RETURNING !",
    "UPDATE # AS t SET b = u . k FROM ( SELECT a AS k FROM ^ ) AS u",
    "UPDATE # AS t SET b = 1 FROM # AS u , # AS v WHERE u . a = v . a",
    "DELETE FROM # WHERE &",
    "WITH replace AS ( % ) DELETE FROM # WHERE &",
    "WITH RECURSIVE c ( x , y , z ) AS NOT MATERIALIZED ( % ) INSERT INTO # SELECT * FROM c",
};
static const char *const queries[] = {
    "SELECT * FROM #",
    "SELECT id , a , ! FROM # WHERE &",
    "SELECT id , a , b FROM ^ WHERE & ORDER BY ! LIMIT 2",
    "SELECT count ( * ) , ! , 1 FROM ^",
    "SELECT id , a , b FROM # WHERE & UNION SELECT * FROM ( % )",
    "WITH plain AS ( % ) SELECT * FROM #",
    "VALUES ( 1 , ! , ! )",
};
static const char *const sources[] = {
    "#",
    "# AS x",
    "( # )",
    "# AS x JOIN # AS y USING ( id , a , b )",
    "# AS x NATURAL LEFT JOIN ( # AS y )",
    "( SELECT 1 AS k ) , #",
    "( ( SELECT 1 AS k ) CROSS JOIN # )",
    "( % )",
};
static const char *const conditions[] = {
    "id = 7",
    "id = 7",
    "id = 7 AND &",
    "id = 7 OR &",
    "id = 7 + a",
    "id = 7 IS NOT NULL",
    "id = 7 AND ( & ) ",
    "id = 7.0e0",
    "id = ?",
    "a IS DISTINCT FROM !",
    "( id , a , b ) NOT IN #",
    "EXISTS ( % )",
};
static const char *const values[] = {
    "1", "'it''s;FROM(plain)--'", "?", "?3", ":from", "$a::b(c)", "x'00'", "( SELECT max ( a ) FROM ^ )",
};

static const char *any_of(struct rng *r, const char *const *list, size_t count)
{
    return list[rng_between(r, 0, count - 1)];
}

/* A space may be missing beside punctuation. */
static void put_space(struct rng *r, bool may_lack, struct buf *sql)
{
    static const char *const spaces[] = {"\n\t",          "/**/", "/* FROM holder; ' */", "-- \" ;\n", " \v",
                                         " \xef\xbb\xbf", "\f"};
    uint64_t kind = rng_between(r, 0, 5);

    if (kind > 2 || (kind > 0 && !may_lack)) {
        buf_put_u8(sql, ' ');
    } else if (kind == 0) {
        buf_put_text(sql, any_of(r, spaces, COUNT(spaces)));
    }
}

static void put_table(struct rng *r, struct buf *sql)
{
    static const char *const quotes[] = {"", "", "\"\"", "''", "``", "[]"};
    static const char *const schemas[] = {"", "", "", "main.", "\"MAIN\" /**/ . "};
    const char *name = any_of(r, tables, COUNT(tables)), *quote = any_of(r, quotes, COUNT(quotes));
    bool is_upper = rng_between(r, 0, 3) == 0;

    quote = *quote == '\0' && strpbrk(name, "\" ") != NULL ? "\"\"" : quote;
    buf_printf(sql, "%s%.1s", any_of(r, schemas, COUNT(schemas)), quote);
    for (const char *p = name; *p != '\0'; p++) {
        buf_printf(sql, "%c%s", is_upper && *p >= 'a' ? *p - 'a' + 'A' : *p, *p == *quote ? "\"" : "");
    }
    buf_put_text(sql, *quote != '\0' ? quote + 1 : "");
}

static void put_form(struct rng *r, const char *const *forms, size_t count, int depth, struct buf *sql)
{
    for (const char *p = depth < DEPTH_MAX ? any_of(r, forms, count) : forms[0]; *p != '\0'; p++) {
        switch (*p) {
        case '#': put_table(r, sql); break;
        case '%': put_form(r, queries, COUNT(queries), depth + 1, sql); break;
        case '^': put_form(r, sources, COUNT(sources), depth + 1, sql); break;
        case '&': put_form(r, conditions, COUNT(conditions), depth + 1, sql); break;
        case '!': put_form(r, values, COUNT(values), depth + 1, sql); break;
        case ' ': put_space(r, strchr("(),=*", p[-1]) != NULL || strchr("(),=*", p[1]) != NULL, sql); break;
        default: buf_put_u8(sql, (uint8_t)*p);
        }
    }
}

/* ---- the judge ---- */

struct world {
    sqlite3 *db;
    struct digest *digest;
    struct rng r;
    struct buf text;
    const char *sql;
    sqlite3_stmt *statement;
    const char *tail;
    unsigned compiled;
};

static void open_world(struct world *w)
{
    *w = (struct world){.text = {.max = SIZE_MAX}};
    rng_init(&w->r, 1);
    assert_int_equal(sqlite3_open(":memory:", &w->db), SQLITE_OK);
    assert_int_equal(sqlite3_exec(w->db, schema, NULL, NULL, NULL), SQLITE_OK);
    assert_int_equal(digest_new_blind(w->db, &w->digest, &(struct error){0}), 0);
}

static void close_world(struct world *w)
{
    sqlite3_finalize(w->statement);
    digest_free(w->digest);
    sqlite3_close(w->db);
    buf_close(&w->text);
}

#define GENERATED_TEST(name) TEST_CASE_OPENED(name, struct world, w, open_world(w), close_world(w))

/* Generates statements until SQLite compiles one. Returns false after enough of them. */
static bool next_statement(struct world *w)
{
    sqlite3_finalize(w->statement);
    w->statement = NULL;
    for (int tries = 0; w->statement == NULL; tries++) {
        assert_in_range(tries, 0, 50);
        buf_clear(&w->text);
        buf_put_text(&w->text, rng_between(&w->r, 0, 9) == 0 ? ";" : "");
        put_space(&w->r, true, &w->text);
        put_form(&w->r, statements, COUNT(statements), 0, &w->text);
        put_space(&w->r, true, &w->text);
        buf_printf(&w->text, "%s%c", rng_between(&w->r, 0, 1) == 0 ? "" : ";", 0);
        w->sql = (const char *)w->text.data;
        sqlite3_prepare_v2(w->db, w->sql, -1, &w->statement, &w->tail);
    }
    return w->compiled++ < STATEMENTS;
}

/* What SQLite's program does with one table. */
struct verdict {
    bool opens, writes_first, scans, seeks_constant;
};

struct instruction {
    char opcode[16];
    int address, p1, p2, p3;
};

static bool is_opcode(const struct instruction *i, const char *opcodes)
{
    char word[sizeof i->opcode + 2];

    snprintf(word, sizeof word, " %s ", i->opcode);
    return strstr(opcodes, word) != NULL;
}

static size_t read_program(struct world *w, struct instruction *ret_program)
{
    char *explain = sqlite3_mprintf("EXPLAIN %s", w->sql + (w->sql[0] == ';'));
    sqlite3_stmt *rows;
    size_t n = 0;

    assert_int_equal(sqlite3_prepare_v2(w->db, explain, -1, &rows, NULL), SQLITE_OK);
    for (; sqlite3_step(rows) == SQLITE_ROW; n++) {
        assert_in_range(n, 0, INSTRUCTIONS_MAX - 1);
        ret_program[n] = (struct instruction){.address = sqlite3_column_int(rows, 0),
                                              .p1 = sqlite3_column_int(rows, 2),
                                              .p2 = sqlite3_column_int(rows, 3),
                                              .p3 = sqlite3_column_int(rows, 4)};
        snprintf(ret_program[n].opcode, sizeof ret_program[n].opcode, "%s", sqlite3_column_text(rows, 1));
    }
    sqlite3_finalize(rows);
    sqlite3_free(explain);
    return n;
}

static struct verdict *verdict_of_root(struct world *w, int root, struct verdict *verdicts)
{
    char *sql = sqlite3_mprintf("SELECT tbl_name FROM sqlite_schema WHERE rootpage = %d", root);
    sqlite3_stmt *row;
    size_t i = 0;

    assert_int_equal(sqlite3_prepare_v2(w->db, sql, -1, &row, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_step(row), SQLITE_ROW);
    while (strcmp(tables[i], (const char *)sqlite3_column_text(row, 0)) != 0) {
        i++;
    }
    sqlite3_finalize(row);
    sqlite3_free(sql);
    return &verdicts[i];
}

/* True if the register that SEEK looks for holds a literal or a parameter. */
static bool seeks_constant(const struct instruction *seek, const struct instruction *end)
{
    const struct instruction *i = seek - seek->address;

    do {
        if (is_opcode(i, " Integer Real Variable ") && i->p2 == seek->p3) {
            return true;
        }
    } while (++i < end && i->address > 0);
    return false;
}

/* The programs of triggers follow that of the statement, and have their own cursors. */
static void judge(struct world *w, struct verdict ret_verdicts[COUNT(tables)])
{
    static struct instruction program[INSTRUCTIONS_MAX];
    const struct instruction *end = program + read_program(w, program);
    struct verdict *cursors[CURSORS_MAX] = {NULL};
    bool is_main = true, has_written = false;

    memset(ret_verdicts, 0, COUNT(tables) * sizeof *ret_verdicts);
    for (const struct instruction *i = program; i < end; i++) {
        struct verdict *v = i->p1 >= 0 && i->p1 < CURSORS_MAX ? cursors[i->p1] : NULL;

        if (i->address == 0) {
            memset(cursors, 0, sizeof cursors);
            is_main = i == program;
        } else if (is_opcode(i, " OpenRead OpenWrite ReopenIdx ")) {
            v = cursors[i->p1] = verdict_of_root(w, i->p2, ret_verdicts);
            v->opens = true;
            v->writes_first = v->writes_first || (is_main && !has_written && is_opcode(i, " OpenWrite "));
            has_written = has_written || v->writes_first;
        } else if (v != NULL && is_opcode(i, " SeekRowid ") && seeks_constant(i, end)) {
            v->seeks_constant = true;
        } else if (v != NULL &&
                   is_opcode(i, " SeekRowid Next Prev Last Count SeekGE SeekGT SeekLE SeekLT ")) {
            v->scans = true;
        }
    }
}

/* ---- the tests ---- */

GENERATED_TEST(a_statement_ends_where_sqlite_stops_and_has_its_parameters)
{
    while (next_statement(w)) {
        char *script = sqlite3_mprintf("%s\n;SELECT 2", w->sql);
        struct sql_text rest = sql_text_whole(script), s;
        sqlite3_stmt *first;
        const char *tail;

        assert_int_equal(sqlite3_prepare_v2(w->db, script, -1, &first, &tail), SQLITE_OK);
        if (!sql_text_next(&rest, &s) || s.end != tail ||
            *sql_text_unclosed(sql_text_whole(script)) != '\0' ||
            sql_values_count(script, strlen(script)) != (size_t)sqlite3_bind_parameter_count(first)) {
            fail_msg("%s", w->sql);
        }
        sqlite3_finalize(first);
        sqlite3_free(script);
    }
}

GENERATED_TEST(the_verb_and_the_table_are_those_of_the_program)
{
    while (next_statement(w)) {
        const struct sql_text text = sql_text_whole(w->sql);
        bool reads = sqlite3_stmt_readonly(w->statement);
        struct cursor name = sql_text_table(text);
        struct verdict verdicts[COUNT(tables)];

        judge(w, verdicts);
        for (size_t i = 0; i < COUNT(tables); i++) {
            bool has_quote = strchr(tables[i], '"') != NULL; /* the name keeps a doubled one */

            if (verdicts[i].writes_first &&
                !(has_quote ? text_begins(name, "o\"") : text_is(name, tables[i]))) {
                fail_msg("the table of %s", w->sql);
            }
        }
        if (!sql_text_is(sql_text_after_with(text), reads ? VERBS_QUERY : VERBS_CHANGE)) {
            fail_msg("the verb of %s", w->sql);
        }
    }
}

static bool has_table(const struct table_use *use, const char *name)
{
    struct touched_tables more = use->tables;

    touched_add_table(&more, name);
    return more.count == use->tables.count;
}

GENERATED_TEST(no_table_that_the_program_opens_is_missed)
{
    struct store_names names = {.known = false};
    unsigned with_stores = 0, without = 0;
    struct error e;

    assert_int_equal(sqlite3_exec(w->db, "PRAGMA foreign_keys = ON", NULL, NULL, NULL), SQLITE_OK);
    assert_int_equal(table_use_update_names(&names, w->db, w->digest, &e), 0);
    while (next_statement(w)) {
        const struct cursor sql = cursor_of(w->sql, strlen(w->sql));
        struct table_use bound = table_use_bound(&names, sql, !sqlite3_stmt_readonly(w->statement)), asked;
        struct verdict verdicts[COUNT(tables)];

        judge(w, verdicts);
        assert_int_equal(table_use_ask(w->db, sql, &asked, &e), 0);
        for (size_t i = 0; i < COUNT(tables); i++) {
            bool is_of_store = strncmp(tables[i], "quorate_", 8) == 0;

            if (asked.tables.any || has_table(&asked, tables[i]) != verdicts[i].opens ||
                (is_of_store && verdicts[i].opens && !(bound.stores && has_table(&bound, tables[i])))) {
                fail_msg("%s in %s", tables[i], w->sql);
            }
        }
        with_stores += bound.stores;
        without += !bound.stores;
    }
    table_use_close_names(&names);
    assert_true(with_stores > STATEMENTS / 10 && without > STATEMENTS / 10);
}

static bool reads_row(const struct rw_set *f, const char *name, int64_t id)
{
    struct access row = {rw_set_table(name, strlen(name)), ACCESS_READS, id, id};

    return rw_set_meets(f, ACCESS_READS, &(struct rw_set){.access = &row, .count = 1}, ACCESS_READS);
}

/* Foreign keys are off, because a read set does not count the lookup of a key as a read. Each constant id is
 * 7, so only a statement that scans can depend on row 8. */
GENERATED_TEST(a_read_set_has_each_row_that_the_program_may_read)
{
    struct rw_tracker tracker = {.into = NULL};
    unsigned narrow = 0;

    assert_int_equal(rw_tracker_update(&tracker, w->db, w->digest, &(struct error){0}), 0);
    while (next_statement(w)) {
        struct rw_set f = {.is_unknown = false};
        struct verdict verdicts[COUNT(tables)];

        for (int i = 1; i <= sqlite3_bind_parameter_count(w->statement); i++) {
            sqlite3_bind_int(w->statement, i, 7);
        }
        tracker.into = &f;
        rw_tracker_statement(&tracker, w->statement);
        judge(w, verdicts);
        for (size_t i = 0; i < COUNT(tables) && !f.is_unknown; i++) {
            if ((verdicts[i].scans && !reads_row(&f, tables[i], 8)) ||
                (verdicts[i].seeks_constant && !reads_row(&f, tables[i], 7))) {
                fail_msg("%s in %s", tables[i], w->sql);
            }
            narrow += verdicts[i].seeks_constant && !reads_row(&f, tables[i], 8);
        }
        rw_set_close(&f);
    }
    rw_tracker_close(&tracker);
    assert_true(narrow > STATEMENTS / 50);
}
