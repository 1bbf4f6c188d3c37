/* Functions of later releases of SQLite, and json_patch() as these have it. */
#include "tests/unit/storage/kit.h"

/* On the writer and on a reader. */
static void expect_gives(struct kit *k, const char *expression, const char *shown)
{
    char sql[400], rows[400];

    snprintf(sql, sizeof sql, "SELECT (%s) AS v", expression);
    snprintf(rows, sizeof rows, "%s%s", strncmp(shown, "error", 5) == 0 ? "" : "rows v | ", shown);
    expect_answer(k, REQUEST(sql), rows);
    expect_read(k, sql, rows);
}

KIT_TEST(unistr_reads_each_kind_of_escape, kit_open_file)
{
    expect_gives(k, "hex(unistr('a\\u000ab'))", "'610A62'");
    expect_gives(k, "unistr('\\00e9\\u20AC\\+01F600\\U0001f600\\\\u0041')", "'é€😀😀\\u0041'");
    expect_gives(k, "hex(unistr('a\\u0000b'))", "'610062'");
    expect_gives(k, "unistr('')", "''");
    expect_gives(k, "unistr(NULL)", "NULL");
    expect_gives(k, "unistr('a\\')", "error invalid Unicode escape");
    expect_gives(k, "unistr('\\u12')", "error invalid Unicode escape");
    expect_gives(k, "unistr('\\n')", "error invalid Unicode escape");
}

KIT_TEST(unistr_quote_escapes_only_a_text_with_control_characters, kit_open_file)
{
    expect_gives(k, "unistr_quote('a''\\' || char(10)) = 'unistr(''a''''\\\\\\u000a'')'", "1");
    expect_gives(k,
                 "SELECT min(unistr_quote(column1) = quote(column1)) FROM "
                 "(VALUES ('a''\\'), (''), (NULL), (-7), (0.5), (2.0), (x''), (x'00fe'))",
                 "1");
    expect_gives(k, "CAST(unistr_quote(0.1 + 0.2) AS REAL) = 0.1 + 0.2", "1");
}

KIT_TEST(texts_are_joined_without_their_nulls, kit_open_file)
{
    expect_gives(k, "concat('a', NULL, 1, 2.5)", "'a12.5'");
    expect_gives(k, "concat(NULL)", "''");
    expect_gives(k, "concat()", "error wrong number of arguments...");
    expect_gives(k, "concat_ws('-', NULL, 'a', '', NULL, 'b')", "'a--b'");
    expect_gives(k, "concat_ws(NULL, 'a')", "NULL");
    expect_gives(k, "concat(zeroblob(40000000), zeroblob(40000000))", "error ...too big");
    expect_gives(k, "SELECT string_agg(column1, ', ') FROM (VALUES (NULL), ('a'), (NULL), (2))", "'a, 2'");
    expect_gives(k, "SELECT string_agg(1, ',') WHERE 0", "NULL");
    expect_gives(k,
                 "SELECT group_concat(ifnull(s, '-'), ' ') FROM (SELECT string_agg(column1, column2) OVER "
                 "(ROWS 1 PRECEDING) AS s"
                 " FROM (VALUES ('a', '+'), ('bb', '::'), ('c', ''), (NULL, '+'), (NULL, '+'), ('d', '+')))",
                 "'a a::bb bbc c - d'");
}

KIT_TEST(bytes_are_counted_and_read_from_digits, kit_open_file)
{
    expect_gives(k, "octet_length('é') || octet_length(x'000102') || octet_length(-1.5)", "'234'");
    expect_gives(k, "octet_length(NULL)", "NULL");
    expect_gives(k, "hex(unhex('00fF')) || typeof(unhex(''))", "'00FFblob'");
    expect_gives(k, "hex(unhex('-01é02-', 'é-'))", "'0102'");
    expect_gives(k, "coalesce(unhex('0'), unhex('0-1', '-'), unhex('zz'), unhex('00', NULL), unhex(NULL))",
                 "NULL");
}

KIT_TEST(a_schema_can_call_them_also_after_a_restart, kit_open_file)
{
    RUN(k,
        "CREATE TABLE t(a, b CHECK (octet_length(b) < 9), c AS (concat_ws(' ', a, b)), d DEFAULT "
        "(unhex('00')))",
        "CREATE INDEX i ON t(concat(a, b))", "INSERT INTO t(a, b) VALUES ('x', 'y')");
    kit_reopen(k);
    RUN(k, "UPDATE t SET b = 'z'");
    expect_read(k, "SELECT c FROM t WHERE concat(a, b) = 'xz'", "rows c | 'x z'");
    expect_read(k, "PRAGMA integrity_check", "... | 'ok'");
}

KIT_TEST(a_patch_finds_a_key_however_it_is_escaped, kit_open_file)
{
    expect_gives(k, "json_patch('{\"caf\\u00e9\":1}', '{\"café\":null}')", "'{}'");
    expect_gives(k, "json_patch('{\"a\":{\"😀\":1}}', '{\"\\u0061\" : {\"\\uD83D\\ude00\":2}}')",
                 "'{\"a\":{\"😀\":2}}'");
    expect_gives(k,
                 "json_patch('{\"\\u0022\\/\\u000A\\u001F\\ud800\":1}', '{\"\\\"/\\n\\u001f\\uD800\":null}')",
                 "'{}'");
    /* Values stay as they are, and an escaped backslash begins no escape. */
    expect_gives(k, "json_patch('{\"\\\\u0041\":\"\\u00e9\"}', '{\"A\":null}')",
                 "'{\"\\\\u0041\":\"\\u00e9\"}'");
    expect_gives(k, "json_patch('{\"\\u00\":1}', '{}')", "error malformed JSON");
}
