/* The database as SQL text. */
#include "storage/engine/scanner.h"
#include "storage/transfer/dump.h"

#include "tests/unit/storage/kit.h"
#include "tests/unit/storage/nasty.h"

struct scene {
    sqlite3 *db, *copy; /* in memory */
    struct dump_out out;
    struct buf text; /* of the last dump */
    size_t largest;  /* of its pieces */
    bool full;       /* the disk that takes it */
    struct error e;
};

static int put(void *ctx, const void *p, size_t n, struct error *e)
{
    struct scene *s = ctx;

    if (s->full) {
        return error_set(e, Q_NO_SPACE, "the disk is full");
    }
    s->largest = n > s->largest ? n : s->largest;
    buf_put_bytes(&s->text, p, n);
    return 0;
}

static void set_up(struct scene *s)
{
    *s = (struct scene){.db = plain_open(":memory:"), .copy = plain_open(":memory:"), .out = {put, s}};
    buf_init(&s->text, SIZE_MAX);
}

static void tear_down(struct scene *s)
{
    sqlite3_close(s->db);
    sqlite3_close(s->copy);
    buf_close(&s->text);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, set_up(s), tear_down(s))

/* As text, until the next one. */
static const char *dump(struct scene *s, sqlite3 *db, const char *tables)
{
    buf_clear(&s->text);
    must(dump_sql(db, tables, &s->out, false, &s->e), &s->e);
    buf_put_u8(&s->text, 0);
    return (const char *)s->text.data;
}

static void expect_dump(struct scene *s, const char *made_by, const char *tables, const char *text)
{
    sqlite3 *db = plain_open(":memory:");

    plain_run(db, made_by);
    assert_string_equal(dump(s, db, tables), text);
    sqlite3_close(db);
}

/* The copy is made of a dump, and is then as if it were opened anew. */
static void copy(struct scene *s, const char *text)
{
    plain_run(s->copy, text);
    sqlite3_exec(s->copy, "PRAGMA writable_schema = RESET", NULL, NULL, NULL);
}

#define BEGIN "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n"

SCENE_TEST(a_dump_looks_like_that_of_the_shell)
{
    expect_dump(s, "", NULL, BEGIN "COMMIT;\n");
    expect_dump(s,
                "CREATE TABLE foo (id integer not null primary key, name text);"
                "INSERT INTO foo VALUES (1, 'fiona'), (3, NULL); CREATE INDEX i ON foo (name)",
                NULL,
                BEGIN "CREATE TABLE foo (id integer not null primary key, name text);\n"
                      "INSERT INTO \"foo\" VALUES(1,'fiona');\n"
                      "INSERT INTO \"foo\" VALUES(3,NULL);\n"
                      "CREATE INDEX i ON foo (name);\nCOMMIT;\n");
}

SCENE_TEST(a_rowid_is_written_down_where_it_is_not_the_next)
{
    expect_dump(
        s, "CREATE TABLE t (a); INSERT INTO t (rowid, a) VALUES (1, 'x'), (2, 'y'), (7, 'z'), (8, 'u')", "",
        BEGIN "CREATE TABLE t (a);\n"
              "INSERT INTO \"t\" VALUES('x');\nINSERT INTO \"t\" VALUES('y');\n"
              "INSERT INTO \"t\"(rowid,\"a\") VALUES(7,'z');\nINSERT INTO \"t\" VALUES('u');\nCOMMIT;\n");
}

SCENE_TEST(statistics_and_versions_of_the_schema_are_in_a_dump_of_all)
{
    static const char made_by[] =
        "PRAGMA user_version = 7; PRAGMA application_id = -2;"
        "CREATE TABLE t (a); CREATE INDEX i ON t (a); INSERT INTO t VALUES (1); ANALYZE";

    expect_dump(s, made_by, NULL,
                BEGIN "PRAGMA user_version=7;\nPRAGMA application_id=-2;\nCREATE TABLE t (a);\n"
                      "INSERT INTO \"t\" VALUES(1);\nCREATE INDEX i ON t (a);\nANALYZE sqlite_schema;\n"
                      "INSERT INTO sqlite_stat1 VALUES('t','i','1 1');\nCOMMIT;\n");
    expect_dump(s, made_by, "t",
                BEGIN
                "CREATE TABLE t (a);\nINSERT INTO \"t\" VALUES(1);\nCREATE INDEX i ON t (a);\nCOMMIT;\n");
}

SCENE_TEST(tables_can_be_chosen)
{
    static const char made_by[] = "CREATE TABLE a (x); CREATE TABLE b (x); CREATE TABLE ab (x);"
                                  "CREATE INDEX ia ON a (x); CREATE INDEX ib ON b (x)";

    expect_dump(s, made_by, "B,ab",
                BEGIN "CREATE TABLE b (x);\nCREATE TABLE ab (x);\nCREATE INDEX ib ON b (x);\nCOMMIT;\n");
    plain_run(s->db, made_by);
    must_fail(dump_sql(s->db, "a,nope", &s->out, false, &s->e), &s->e, Q_NOT_FOUND, "no such table: nope");
}

SCENE_TEST(a_table_comes_with_its_counter_and_leaves_those_of_others)
{
    plain_run(s->db, "CREATE TABLE gone (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO gone VALUES (1);"
                     "CREATE TABLE a (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO a VALUES (1), (3);"
                     "CREATE TABLE b (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO b VALUES (9);"
                     "DELETE FROM a WHERE id = 3; DROP TABLE gone");
    plain_run(s->copy, "CREATE TABLE other (id INTEGER PRIMARY KEY AUTOINCREMENT);"
                       "INSERT INTO other VALUES (5); INSERT INTO sqlite_sequence VALUES ('a', 1)");
    plain_run(s->copy, dump(s, s->db, "A"));
    expect_asked(s->copy, "SELECT group_concat(name || seq) FROM sqlite_sequence", "other5,a3");
    plain_run(s->copy, "DROP TABLE a");
    plain_run(s->copy, dump(s, s->db, NULL));
    expect_asked(s->copy, "SELECT group_concat(name || seq) FROM sqlite_sequence", "other5,a3,b9");
}

SCENE_TEST(a_dump_can_be_loaded_after_the_last_counted_table_has_gone)
{
    plain_run(s->db, "CREATE TABLE gone (id INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE gone;"
                     "CREATE TABLE t (a)");
    plain_run(s->copy, dump(s, s->db, NULL));
    expect_asked(s->copy, "SELECT count(*) FROM t", "0");
}

SCENE_TEST(a_virtual_table_comes_with_what_is_behind_it)
{
    plain_run(s->db, nasty_sql);
    copy(s, dump(s, s->db, "words"));

    const char *text = dump(s, s->copy, NULL);
    assert_says(text, "CREATE TABLE 'words_data'");
    assert_null(strstr(text, "plain"));
}

SCENE_TEST(what_is_hard_to_copy_comes_back_as_it_was)
{
    plain_run(s->db, nasty_sql);
    char *text = strdup(dump(s, s->db, NULL));
    copy(s, text);

    nasty_same(s->db, s->copy);
    assert_string_equal(dump(s, s->copy, NULL), text);
    free(text);
}

/* The copy has a client's rights, and is made of what dump_sql() gives of MADE_BY. */
static void copy_for_store(struct scene *s, const char *made_by)
{
    plain_run(s->db, made_by);
    must(dump_sql(s->db, NULL, &s->out, true, &s->e), &s->e);
    buf_put_u8(&s->text, 0);
    sqlite3_db_config(s->copy, SQLITE_DBCONFIG_DEFENSIVE, 1, NULL);
    plain_run(s->copy, (const char *)s->text.data);
}

SCENE_TEST(a_store_takes_the_dump_of_virtual_tables)
{
    copy_for_store(s, nasty_sql);
    nasty_same(s->db, s->copy);
}

SCENE_TEST(a_store_takes_the_dump_of_virtual_tables_over_others)
{
    copy_for_store(
        s, "CREATE TABLE t (id INTEGER PRIMARY KEY, a); INSERT INTO t VALUES (5, 'red fox');"
           "CREATE VIRTUAL TABLE x USING fts5(a, content=t, content_rowid=id); INSERT INTO x(x) VALUES "
           "('rebuild');"
           "INSERT INTO x(x, rank) VALUES ('rank', 'bm25(9.0)'); CREATE VIRTUAL TABLE v USING fts5vocab(x, "
           "row)");
    expect_asked(s->copy,
                 "SELECT (SELECT rowid FROM x('fox')) || (SELECT count(*) FROM v) ||"
                 " (SELECT v FROM x_config WHERE k = 'rank')",
                 "52bm25(9.0)");
}

SCENE_TEST(a_full_text_table_without_its_text_is_not_copied)
{
    plain_run(s->db, "CREATE VIRTUAL TABLE f USING fts5(a, content = '')");
    must_fail(dump_sql(s->db, NULL, &s->out, true, &s->e), &s->e, Q_INVALID,
              "table f does not keep its text");
}

SCENE_TEST(each_spelling_of_a_table_without_text_is_refused)
{
    static const char *const options[] = {"content=[]", "cont=''", "content = ``", "content="};
    char sql[200];

    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        snprintf(sql, sizeof sql, "DROP TABLE IF EXISTS f; CREATE VIRTUAL TABLE f USING fts5(a, %s)",
                 options[i]);
        plain_run(s->db, sql);
        must_fail(dump_sql(s->db, NULL, &s->out, true, &s->e), &s->e, Q_INVALID, "does not keep its text");
    }
}

SCENE_TEST(a_full_text_index_that_differs_from_its_content_is_not_copied)
{
    static const char *const indexed[] = {"(1, 'a b')", "(1, 'b a'), (2, 'c')", "(1, 'ab'), (2, 'c')",
                                          "(1, 'a b'), (2, 'c'), (3, 'd')"};
    char sql[200];

    plain_run(s->db, "CREATE TABLE t (a); INSERT INTO t VALUES ('a b'), ('c');"
                     "CREATE VIRTUAL TABLE f USING fts5(a, content=t)");
    for (size_t i = 0; i < sizeof indexed / sizeof *indexed; i++) {
        snprintf(sql, sizeof sql, "INSERT INTO f(f) VALUES ('delete-all'); INSERT INTO f(rowid, a) VALUES %s",
                 indexed[i]);
        plain_run(s->db, sql);
        must_fail(dump_sql(s->db, NULL, &s->out, true, &s->e), &s->e, Q_INVALID, "quorate load");
    }
}

SCENE_TEST(a_content_table_with_the_name_of_a_shadow_table_is_not_left_out)
{
    plain_run(s->db, "CREATE TABLE f_content (a); CREATE VIRTUAL TABLE f USING fts5(a, content=f_content)");
    must_fail(dump_sql(s->db, NULL, &s->out, true, &s->e), &s->e, Q_INVALID, "rename");
}

SCENE_TEST(text_of_a_utf16_database_is_dumped_as_utf8)
{
    expect_dump(s, "PRAGMA encoding = 'UTF-16le'; CREATE TABLE t (a); INSERT INTO t VALUES ('\xc3\x84')",
                NULL, BEGIN "CREATE TABLE t (a);\nINSERT INTO \"t\" VALUES('\xc3\x84');\nCOMMIT;\n");
}

SCENE_TEST(no_line_of_a_dump_loses_its_end_in_the_shell)
{
    plain_run(s->db, nasty_sql);
    assert_null(strchr(dump(s, s->db, NULL), '\r'));
}

SCENE_TEST(pieces_are_small_whatever_the_values_are)
{
    plain_run(s->db, "CREATE TABLE t (a, b); INSERT INTO t VALUES (zeroblob(1000000),"
                     " replace(hex(zeroblob(500000)), '0', ''''))");
    dump(s, s->db, NULL);
    assert_true(s->largest <= 64 * 1024);
    assert_true(s->text.len > 4000000);
}

SCENE_TEST(a_row_that_is_too_long_for_a_load_is_reported)
{
    plain_run(s->db, "CREATE TABLE t (a, b); INSERT INTO t VALUES (zeroblob(17000000), zeroblob(17000000))");

    assert_non_null(strstr(dump(s, s->db, NULL), "');\n-- a row has more than 64 MiB"));
    buf_clear(&s->text);
    must_fail(dump_sql(s->db, NULL, &s->out, true, &s->e), &s->e, Q_INVALID, "quorate load");
}

SCENE_TEST(a_dump_that_nobody_can_take_ends)
{
    plain_run(s->db, "CREATE TABLE t (a); INSERT INTO t VALUES (1)");
    s->full = true;
    must_fail(dump_sql(s->db, NULL, &s->out, false, &s->e), &s->e, Q_NO_SPACE, "the disk is full");
}

SCENE_TEST(a_store_leaves_its_keys_out_only_on_request)
{
    struct kit k;
    uint64_t index = 0;

    kit_open_file(&k);
    kit_execute(&k, "CREATE TABLE t (a)");
    kit_put(&k, "app", "key", "value");
    assert_int_equal(scanner_dump(store_scanner(k.s), NULL, &s->out, &index, &s->e), Q_INVALID);
    must(scanner_dump(store_scanner(k.s), DUMP_ALL_TABLES, &s->out, &index, &s->e), &s->e);
    buf_put_u8(&s->text, 0);
    assert_string_equal((char *)s->text.data, BEGIN "CREATE TABLE t (a);\nCOMMIT;\n");
    assert_int_equal(index, 2);
    kit_close(&k);
}
