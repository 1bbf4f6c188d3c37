/* Files that come into tables: what is there already stays, or is counted as replaced. */
#include <stdio.h>
#include <string.h>

#include "tests/cluster/command_line.h"
#include "tests/cluster/scene.h"

/* The one value that SQL answers with, as text. */
static void expect(struct command_line *c, const char *sql, const char *value)
{
    char wanted[200];

    MUST(c, "sql", "--json", sql);
    snprintf(wanted, sizeof wanted, "\"values\":[[%s]]", value);
    if (strstr(c->text, wanted) == NULL) {
        fail_msg("%s is not %s: %s", sql, value, c->text);
    }
}

COMMAND_LINE_TEST(a_second_file_adds_its_rows_and_the_same_file_again_adds_none)
{
    static const char jan[] = "{\"day\":\"jan 1\",\"sum\":10}\n{\"day\":\"jan 2\",\"sum\":20}\n";
    struct command_line *c = *state;
    command_line_start_cluster(c, "1");
    MUST(c, "import", "--table", "sales", "--jsonl", command_line_file(c, "jan", jan));

    MUST(c, "import", "--table", "sales", "--jsonl",
         command_line_file(c, "feb", "{\"day\":\"jan 1\",\"sum\":10}\n{\"day\":\"feb 2\",\"sum\":30}\n"));
    expect(c, "SELECT group_concat(day||sum) FROM sales", "\"jan 110,jan 220,jan 110,feb 230\"");

    MUST(c, "import", "--json", "--table", "sales", "--jsonl", command_line_file(c, "jan", jan));
    assert_non_null(strstr(c->text, "\"present\":2"));
    expect(c, "SELECT count(*) FROM sales", "4");

    MUST(c, "import", "--append", "--table", "sales", "--jsonl", command_line_file(c, "jan", jan));
    expect(c, "SELECT count(*) FROM sales", "6");
}

COMMAND_LINE_TEST(a_file_is_there_once_whatever_became_of_its_rows)
{
    static const char text[] = "{\"a\":1}\n{\"a\":2}\n{\"a\":3,\"b\":4}\n{\"a\":5}\n";
    static const char *const changes[] = {
        "UPDATE t SET a = 7 WHERE a = 1",
        "DELETE FROM t WHERE a = 7",
        "INSERT INTO t (a) VALUES (8)",
        "ALTER TABLE t DROP COLUMN b",
    };
    struct command_line *c = *state;
    command_line_start_cluster(c, "1");

    MUST(c, "import", "--limit", "2", "--table", "t", "--jsonl", command_line_file(c, "f", text));
    expect(c, "SELECT group_concat(a) FROM t", "\"1,2\"");
    for (unsigned i = 0; i < sizeof changes / sizeof changes[0]; i++) {
        MUST(c, "sql", changes[i]);
        MUST(c, "import", "--table", "t", "--jsonl", command_line_file(c, "f", text));
    }
    expect(c, "SELECT group_concat(a) FROM t", "\"2,3,5,8\"");

    MUST(c, "sql", "DROP TABLE t");
    MUST(c, "import", "--table", "t", "--jsonl", command_line_file(c, "g", "{\"a\":9}"));
    MUST(c, "import", "--table", "t", "--jsonl", command_line_file(c, "f", text));
    expect(c, "SELECT group_concat(a) FROM t", "\"9,1,2,3,5\"");
}

COMMAND_LINE_TEST(files_that_are_not_known_any_more_are_added_on_request_only)
{
    struct command_line *c = *state;
    const char *path = command_line_file(c, "f.csv", "a\n1\n");
    command_line_start_cluster(c, "1");
    MUST(c, "import", "--table", "t", path);
    MUST(c, "sql", "ALTER TABLE t RENAME TO u");

    assert_int_equal(RUN(c, "import", "--table", "u", path), 1);

    assert_non_null(strstr(c->text, "--append"));
    MUST(c, "import", "--table", "u", "--append", path);
    MUST(c, "import", "--table", "u", path);
    expect(c, "SELECT group_concat(a) FROM u", "\"1,1\"");
}

COMMAND_LINE_TEST(rows_and_entries_that_an_import_replaces_are_counted)
{
    struct command_line *c = *state;
    command_line_start_cluster(c, "1");
    MUST(c, "import", "--table", "t", "--key", "id", "--jsonl",
         command_line_file(c, "f", "{\"id\":1,\"v\":\"a\"}\n{\"id\":2,\"v\":\"b\"}\n"));

    MUST(c, "import", "--json", "--table", "t", "--key", "id", "--jsonl",
         command_line_file(c, "f",
                           "{\"id\":1,\"v\":\"a\"}\n{\"id\":2,\"v\":\"c\"}\n{\"id\":3,\"v\":\"d\"}\n"));
    assert_non_null(strstr(c->text, "\"replaced\":1}"));
    expect(c, "SELECT group_concat(id||v) FROM t", "\"1a,2c,3d\"");

    MUST(c, "kv", "put", "n", "2", "old");
    MUST(c, "import", "--json", "--namespace", "n", "--key", "id", "--jsonl",
         command_line_file(c, "f", "{\"id\":1}\n{\"id\":2}\n{\"id\":3}\n"));
    assert_non_null(strstr(c->text, "\"replaced\":1}"));
    MUST(c, "kv", "get", "n", "2");
    assert_string_equal(c->text, "{\"id\":2}");
}

COMMAND_LINE_TEST(an_import_does_not_remove_rows_that_have_another_key)
{
    struct command_line *c = *state;
    command_line_start_cluster(c, "1");
    MUST(c, "sql", "CREATE TABLE people (id INTEGER PRIMARY KEY, mail TEXT UNIQUE)",
         "INSERT INTO people VALUES (1, 'a'), (2, 'b')");

    assert_int_equal(RUN(c, "import", "--table", "people", "--key", "id", "--jsonl",
                         command_line_file(c, "f", "{\"id\":3,\"mail\":\"a\"}\n")),
                     1);

    assert_non_null(strstr(c->text, "UNIQUE"));
    expect(c, "SELECT group_concat(id||mail) FROM people", "\"1a,2b\"");
}

COMMAND_LINE_TEST(each_field_has_a_column_of_its_own)
{
    struct command_line *c = *state;
    command_line_start_cluster(c, "1");

    MUST(c, "import", "--table", "t", "--jsonl",
         command_line_file(c, "f",
                           "{\"Name\":\"a\",\"name\":\"b\",\"_line\":\"c\",\"rowid\":\"d\",\"name \":\"e\","
                           "\"\\u00e9\":\"f\",\"\\u00c9\":\"g\"}\n"
                           "{\"name\":\"h\"}\n{\"Name\":\"i\"}\n"));
    expect(c,
           "SELECT Name||name_2||_line_2||\"rowid\"||\"name \"||\"\xc3\xa9\"||\"\xc3\x89\" FROM t WHERE "
           "_line = 1",
           "\"abcdefg\"");
    expect(c, "SELECT group_concat(ifnull(Name,'-')||ifnull(name_2,'-')) FROM t", "\"ab,-h,i-\"");

    MUST(c, "import", "--table", "t", "--jsonl",
         command_line_file(c, "f", "{\"name\":\"k\",\"Name\":\"l\"}\n"));
    expect(c, "SELECT Name||name_2 FROM t WHERE _line > 3", "\"lk\"");

    assert_int_equal(
        RUN(c, "import", "--table", "u", "--jsonl", command_line_file(c, "f", "{\"a\":1,\"a\":2}\n")), 1);
    assert_non_null(strstr(c->text, "line 1"));
}

COMMAND_LINE_TEST(a_spreadsheet_is_imported_as_it_was_written_and_only_once)
{
    static const char text[] = "Customers,,\r\n\r\nid,zip,name\r\n1,01234,\"Smith, Ann\"\r\n2,98765,\r\n";
    struct command_line *c = *state;
    const char *path = command_line_file(c, "f.csv", text);
    command_line_start_cluster(c, "1");

    MUST(c, "import", path, "--table", "t");
    expect(c, "SELECT group_concat(id||zip||ifnull(name,'-'), '|') FROM t", "\"101234Smith, Ann|298765-\"");
    MUST(c, "sql", "DELETE FROM t WHERE id = 2");

    MUST(c, "import", "--json", path, "--table", "t");
    assert_non_null(strstr(c->text, "\"present\":2"));
    expect(c, "SELECT group_concat(id) FROM t", "\"1\"");
}

COMMAND_LINE_TEST(a_file_with_a_bad_row_writes_nothing_unless_it_may_leave_it_out)
{
    struct command_line *c = *state;
    const char *path = command_line_file(c, "f.csv", "a,b\n1,2\n3,4,five\n6,7\n");
    command_line_start_cluster(c, "1");

    assert_int_equal(RUN(c, "import", path, "--table", "t"), 1);
    assert_non_null(strstr(c->text, "line 3"));
    expect(c, "SELECT count(*) FROM sqlite_schema WHERE name = 't'", "0");

    MUST(c, "import", "--skip-bad", "--json", path, "--table", "t");
    assert_non_null(strstr(c->text, "\"skipped\":1"));
    expect(c, "SELECT group_concat(a) FROM t", "\"1,6\"");
}

COMMAND_LINE_TEST(tables_of_an_sqlite_file_are_added_and_replace_none)
{
    struct command_line *c = *state;
    char path[100];
    command_line_start_cluster(c, "1");
    MUST(c, "import", command_line_file(c, "a.sql", "CREATE TABLE a(x); INSERT INTO a VALUES (1), ('b');"));
    snprintf(path, sizeof path, "%s/dump.db", c->dir);
    MUST(c, "dump", path);
    MUST(c, "sql", "ALTER TABLE a RENAME TO b");

    MUST(c, "import", path);
    expect(c, "SELECT group_concat(a.x) || count(*) FROM a JOIN b ON a.x = b.x", "\"1,b2\"");
    MUST(c, "sql", "DELETE FROM a WHERE x = 1");

    assert_int_equal(RUN(c, "import", path), 1);
    assert_non_null(strstr(c->text, "already exists"));
    expect(c, "SELECT count(*) FROM a", "1");
}

COMMAND_LINE_TEST(a_table_that_was_there_gets_the_rows_of_each_file_once)
{
    static const char first[] = "Name,id\nAnn,1\nBob,2\n", grown[] = "Name,id\nAnn,1\nBob,2\nCid,3\n";
    struct command_line *c = *state;
    command_line_start_cluster(c, "1");
    MUST(c, "sql", "CREATE TABLE t (id INTEGER, name TEXT, made TEXT DEFAULT 'new')",
         "INSERT INTO t VALUES (0, 'old', 'old')");

    MUST(c, "import", "--json", "--table", "t", command_line_file(c, "f.csv", first));
    assert_non_null(strstr(c->text, "\"acknowledged\":2"));
    expect(c, "SELECT group_concat(id||name||made) FROM t", "\"0oldold,1Annnew,2Bobnew\"");

    MUST(c, "import", "--json", "--table", "t", command_line_file(c, "f.csv", first));
    assert_non_null(strstr(c->text, "\"present\":2"));
    MUST(c, "import", "--table", "T", command_line_file(c, "g.csv", grown));
    MUST(c, "import", "--table", "t", command_line_file(c, "f.csv", first));
    expect(c, "SELECT group_concat(id) FROM t", "\"0,1,2,3\"");

    MUST(c, "import", "--append", "--table", "t", command_line_file(c, "f.csv", first));
    expect(c, "SELECT group_concat(id) FROM t", "\"0,1,2,3,1,2\"");
    MUST(c, "sql", "DELETE FROM t");
    MUST(c, "import", "--table", "t", command_line_file(c, "f.csv", first));
    expect(c, "SELECT group_concat(id) FROM t", "\"1,2\"");
}

COMMAND_LINE_TEST(a_row_that_a_table_refuses_is_named_and_the_import_goes_on_there)
{
    struct command_line *c = *state;
    command_line_start_cluster(c, "1");
    MUST(c, "sql", "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT)", "INSERT INTO t VALUES (4, 'old')");

    assert_int_equal(RUN(c, "import", "--table", "t",
                         command_line_file(c, "f.csv", "id,name\n1,a\n2,b\n3,c\n4,d\n5,e\n6,f\n")),
                     1);
    assert_non_null(strstr(c->text, "line 5: UNIQUE constraint failed: t.id"));
    expect(c, "SELECT group_concat(id||name) FROM t", "\"1a,2b,3c,4old\"");

    MUST(c, "import", "--json", "--table", "t",
         command_line_file(c, "f.csv", "id,name\n1,a\n2,b\n3,c\n7,d\n5,e\n4,f\n8,h\n"), "--skip-bad");
    assert_non_null(strstr(c->text, "\"skipped\":1,\"present\":3"));
    expect(c, "SELECT group_concat(id||name) FROM t", "\"1a,2b,3c,4old,5e,7d,8h\"");
}

COMMAND_LINE_TEST(fields_without_a_column_are_refused_and_fields_without_names_go_by_their_order)
{
    struct command_line *c = *state;
    command_line_start_cluster(c, "1");
    MUST(c, "sql", "CREATE TABLE t (id INTEGER, name TEXT, twice AS (id * 2))");

    assert_int_equal(RUN(c, "import", "--table", "t", command_line_file(c, "f.csv", "id,nme\n1,a\n")), 1);
    assert_non_null(strstr(c->text, "no column \"nme\" (it has id, name)"));
    assert_int_equal(RUN(c, "import", "--table", "t", command_line_file(c, "f.csv", "x,a\ny,b\n")), 1);
    assert_non_null(strstr(c->text, "--header 0"));
    MUST(c, "import", "--table", "t", "--header", "0", command_line_file(c, "f.csv", "1,007\n2,1.50\n"));
    expect(c, "SELECT group_concat(id||name||twice) FROM t", "\"10072,21.504\"");
}

COMMAND_LINE_TEST(rows_that_were_exported_come_back_unchanged)
{
    static const char *const modes[] = {".mode spreadsheet", ".mode csv"};
    static const char columns[] =
        "(id INTEGER PRIMARY KEY, a TEXT, b TEXT, c REAL, d DATE, e BOOLEAN, f BLOB)";
    struct command_line *c = *state;
    char output[150], import[150], create[200];
    command_line_start_cluster(c, "1");
    snprintf(create, sizeof create, "CREATE TABLE t %s", columns);
    MUST(c, "sql", create,
         "INSERT INTO t VALUES (1, '=1+1', NULL, 1.5, '2024-01-02', 1, x'00ff'),"
         "(2, '''=x', '', -2.0, 1700000000, 0, x'6162'), (3, '-5', 7, NULL, '', 'a', x''),"
         "(4, '''''@', 'a, b', 1e300, NULL, NULL, NULL), (5, '+49 30 ' || char(10), '\"', 0.1, 5, 2, 'a'),"
         "(6, '007', ' x ', 3.0, '2024-01-02 03:04', 1.5, x'27')");
    snprintf(create, sizeof create, "CREATE TABLE u %s", columns);

    for (unsigned i = 0; i < 2; i++) {
        snprintf(output, sizeof output, ".output %s/export%u", c->dir, i);
        snprintf(import, sizeof import, ".import %s/export%u u", c->dir, i);
        MUST(c, "sql", "DROP TABLE IF EXISTS u", create, modes[i], output, "SELECT * FROM t", ".output",
             import);

        expect(c, "SELECT count(*) FROM (SELECT * FROM t INTERSECT SELECT * FROM u)", "6");
    }
}

COMMAND_LINE_TEST(the_shell_imports_whatever_the_command_imports)
{
    struct command_line *c = *state;
    char line[200];
    command_line_start_cluster(c, "1");

    snprintf(line, sizeof line, ".import --csv %s t", command_line_file(c, "f.txt", "a;b\n1;x\n"));
    MUST(c, "sql", line);
    snprintf(line, sizeof line, ".import '%s' t", command_line_file(c, "my rows", "[{\"a\":2,\"b\":\"y\"}]"));
    MUST(c, "sql", line);
    expect(c, "SELECT group_concat(a||b) FROM t", "\"1x,2y\"");

    assert_int_equal(RUN(c, "sql", ".import --skip 1 f t"), 1);
    assert_non_null(strstr(c->text, "--header"));
}

COMMAND_LINE_TEST(a_list_within_one_object_is_one_row_and_that_is_told)
{
    struct command_line *c = *state;
    command_line_start_cluster(c, "1");

    MUST(c, "import", "--table", "t",
         command_line_file(c, "f.json", "{\"n\": 2, \"all\": [{\"a\": 1}, {\"a\": 2}]}"));
    assert_non_null(strstr(c->text, "--rows all"));
    expect(c, "SELECT n FROM t", "2");
    MUST(c, "import", "--table", "u",
         command_line_file(c, "g.json", "{\"all\": [{\"a\": 1}]}\n{\"all\": []}"));
    assert_null(strstr(c->text, "--rows"));
}

COMMAND_LINE_TEST(a_dump_of_another_database_is_refused_with_the_way_that_works)
{
    static const struct {
        const char *text, *why, *way;
    } rows[] = {
        {"--\n-- PostgreSQL database dump\n--\n\\restrict x\nSET x = 0;\n", "unrecognized", "CSV HEADER"},
        {"PGDMP\001\016", "", "CSV HEADER"},
        {"-- phpMyAdmin SQL Dump\nSET x = 0;\n", "near \"SET\"", "--null NULL"},
        {"-- MySQL dump 10.13\nSET x = 0;\n", "near \"SET\"", "--null NULL"},
        {"CREATE TABLE quorate_state (a);", "reserved", "quorate import"},
        {"CREATE TABLE _imports (a);", "already exists", "--tables"},
    };
    struct command_line *c = *state;
    command_line_start_cluster(c, "1");
    MUST(c, "import", "--table", "t", command_line_file(c, "f.csv", "a\n1\n"));

    for (unsigned i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const char *path = command_line_file(c, "f.sql", rows[i].text);
        assert_int_equal(RUN(c, "import", path), 1);
        assert_non_null(strstr(c->text, rows[i].why));
        assert_non_null(strstr(c->text, rows[i].way));
        assert_int_equal(RUN(c, "load", path), 1);
        assert_non_null(strstr(c->text, rows[i].why));
        assert_non_null(strstr(c->text, rows[i].way));
    }
}
