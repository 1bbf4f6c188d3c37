/* SQL that only the pinned SQLite has. */
#include "tests/unit/storage/kit.h"

static void begin_pinned(struct kit *k)
{
    RUN(k, "CREATE TABLE t (a, b /* note */, c)", "INSERT INTO t VALUES (1, 2, 3)");
}

KIT_TEST(an_open_comment_does_not_get_into_the_definition_of_a_table, kit_open_file)
{
    begin_pinned(k);

    expect_write(k, "ALTER TABLE t ALTER a SET NOT NULL /* why", "error ...comment...");
    expect_write(k, "ALTER TABLE t ADD CHECK (a > 0) -- why\n/* / - *", "error ...comment...");
    RUN(k, "ALTER TABLE t ALTER a SET NOT NULL /* why */ -- /* and why");

    expect_read(k, "SELECT * FROM t", "rows a,b,c | 1,2,3");
}

KIT_TEST(a_check_is_added_unless_sqlite_would_test_it_with_a_function_that_the_node_replaces, kit_open_file)
{
    begin_pinned(k);

    expect_write(k, "ALTER TABLE t ADD CHECK (random() > 0)", "error ...uses random...");
    expect_write(k, "ALTER TABLE t ADD CONSTRAINT c CHECK (a LIKE '1')", "error ...uses LIKE...");
    expect_write(k, "ALTER TABLE t ADD CHECK (\"total_changes\"() >= 0)", "error ...total_changes...");
    expect_write(k,
                 "; \v;\xef\xbb\xbf"
                 "ALTER TABLE t ADD CHECK (random() > 0)",
                 "error ...uses random...");
    expect_write(k, "ALTER TABLE t ADD \v CHECK (random() > 0)", "error ...uses random...");
    RUN(k, "ALTER TABLE t ADD CHECK (length(lower(a)) > 0 AND b IN (2, 3))");

    expect_write(k, "INSERT INTO t VALUES ('', 2, 3)", "error CHECK...");
}

KIT_TEST(a_default_cannot_store_the_random_bytes_of_a_locale, kit_open_file)
{
    struct error e;
    must(store_edit(k->s, EDIT_LEAVE_CLUSTER, &e),
         &e); /* as a new cluster, it has the pinned SQLite with any rules */
    k->command_version = COMMAND_VERSION_0;
    begin_pinned(k);

    kit_execute(k, "CREATE TABLE l (id, a DEFAULT (fts5_locale('en', 'x')))");

    expect_write(k, "INSERT INTO l (id) VALUES (1)", "error ...");
}

KIT_TEST(patches_take_jsonb_and_refuse_too_many_keys_in_it, kit_open_file)
{
    begin_pinned(k);

    expect_read(k,
                "SELECT json_patch(jsonb('{\"a\":1}'), jsonb('{\"b\":2}')) AS j, "
                "json(jsonb_patch('{\"a\":1}', '{\"a\":null}')) AS b,"
                " typeof(jsonb_patch('{}', '{}')) AS t",
                "rows j...,b...,t... | '{\"a\":1,\"b\":2}','{}','blob'");
    expect_read(k,
                "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT 40000),"
                " o(j) AS (SELECT jsonb_group_object('k' || i, i) FROM n) SELECT jsonb_patch(j, j) FROM o",
                "error ...too many keys");
}

KIT_TEST(patches_find_the_keys_of_json5_behind_single_quotes_and_comments, kit_open_file)
{
    begin_pinned(k);

    expect_read(k, "SELECT length(json_patch('{a:''\"\\u0027\":''}', '{}') ->> 'a') AS n", "rows n... | 4");
    expect_read(k,
                "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT 40000),"
                " o(j) AS (SELECT '{/* \" */' || group_concat('k' || i || ':1') || '}' FROM n)"
                " SELECT json_patch(j, j) FROM o",
                "error ...too many keys");
}

KIT_TEST(the_next_statement_of_a_request_counts_no_changes_of_a_full_text_table, kit_open_file)
{
    RUN(k, "CREATE TABLE t (a)", "CREATE VIRTUAL TABLE words USING fts5 (a)",
        "CREATE TRIGGER copy AFTER INSERT ON t BEGIN INSERT INTO words VALUES (new.a); END");

    expect_answer(k, REQUEST("INSERT INTO t VALUES (1), (2), (3)", "SELECT changes() AS n"),
                  "write 3/3; rows n... | 3");
}

KIT_TEST(a_full_text_table_deletes_the_words_that_it_has_indexed_for_a_computed_real, kit_open_file)
{
    begin_pinned(k);
    RUN(k, "CREATE VIRTUAL TABLE words USING fts5 (a)", "INSERT INTO words VALUES (4.35 * 100), (0.1 + 0.2)");
    expect_read(k, "SELECT count(*) AS n FROM words ('435 OR 3')", "rows n... | 2");

    RUN(k, "DELETE FROM words WHERE rowid = 1", "UPDATE words SET a = 'tea'");

    expect_read(k, "SELECT count(*) AS n FROM words ('435 OR 3')", "rows n... | 0");
    expect_read(k, "PRAGMA integrity_check", "rows ... | 'ok'");
}

KIT_TEST(a_locale_in_a_write_is_refused_because_nodes_may_answer_differently, kit_open_file)
{
    begin_pinned(k);

    expect_write(k, "INSERT INTO t (a) VALUES (fts5_locale('en', 'x'))", "error ...differently...");
}

KIT_TEST(the_names_of_equal_columns_are_not_random, kit_open_file)
{
    begin_pinned(k);

    expect_answer(k, REQUEST("SELECT * FROM (SELECT a, a, a, a, a, a, a FROM t)"),
                  "rows a,a:1,a:2,a:3,a:4,a:6,a:7 | ...");
}

KIT_TEST(a_full_text_table_shows_no_counter_of_its_connection, kit_open_file)
{
    static const char sql[] =
        "SELECT (SELECT f FROM f), (SELECT f FROM f('*id')), (SELECT f FROM f('*reads'))";
    begin_pinned(k);
    RUN(k, "CREATE VIRTUAL TABLE f USING fts5 (x)", "INSERT INTO f VALUES ('tea')");

    expect_answer(k, REQUEST(sql), "... | 1,2,0");
    expect_answer(
        k,
        REQUEST("SELECT highlight(a.f, 0, '<', '>'), highlight(b.f, 0, '[', ']') FROM f('tea') a, f('t*') b"),
        "... | '<tea>','[tea]'");
    expect_answer(k, REQUEST(sql), "... | 1,2,0");
}

KIT_TEST(the_id_after_the_largest_rowid_is_not_random, kit_open_file)
{
    begin_pinned(k);
    RUN(k, "CREATE TRIGGER show AFTER INSERT ON t WHEN new.a = 0 BEGIN SELECT RAISE(ABORT, new.rowid); END");

    expect_write(k, "INSERT INTO t (rowid, a) VALUES (9223372036854775807, 1), (NULL, 0)",
                 "error 2305843009213693952");
}

KIT_TEST(a_long_argument_of_a_pragma_is_no_lack_of_memory, kit_open_file)
{
    begin_pinned(k);

    expect_write(k, "INSERT INTO t (a) SELECT name FROM pragma_index_list(printf('%.34000000c', ''''))",
                 "error ...");
}

KIT_TEST(a_rename_that_leaves_a_trigger_on_a_shadow_table_stops_no_node, kit_open_file)
{
    begin_pinned(k);
    RUN(k, "CREATE VIRTUAL TABLE f USING fts5 (x, content = '')", "CREATE TABLE g_content (x)",
        "CREATE TRIGGER copy AFTER INSERT ON g_content BEGIN INSERT INTO t (a) VALUES (new.x); END",
        "ALTER TABLE f RENAME TO g");

    kit_reopen(k);

    RUN(k, "DROP TRIGGER copy");
    expect_read(k, "SELECT a FROM t", "... | 1");
}

KIT_TEST(a_repeated_check_finds_no_damage_in_a_full_text_table_that_has_grown, kit_open_ticking)
{
    begin_pinned(k);
    RUN(k, "CREATE VIRTUAL TABLE f USING fts5 (x)");

    for (int i = 0; i < 3; i++) {
        RUN(k, "INSERT INTO f VALUES ('tea')");
        expect_read(k, "PRAGMA integrity_check", "... | 'ok'");
    }
}
