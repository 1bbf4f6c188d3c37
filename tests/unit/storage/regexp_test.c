/* REGEXP. The constants here hold for each PCRE2 that nodes may have: if one differs, so would the nodes. */
#include "storage/sqlite/budget.h"
#include "storage/sqlite/statement.h"
#include "tests/unit/storage/kit.h"
#include "tests/unit/storage/writer.h"

#define SLOW "repeat('a', 60) || 'b' REGEXP 'a*a*a*a*a*a*a*a*a*a*$[xy]'"

/* On the writer and on a reader. TEXT is SQL. */
static void expect_match(struct kit *k, const char *text, const char *pattern, const char *shown)
{
    char sql[400], rows[100];

    snprintf(sql, sizeof sql, "SELECT %s REGEXP '%s' AS v", text, pattern);
    snprintf(rows, sizeof rows, "%s%s", strncmp(shown, "error", 5) == 0 ? "" : "rows v | ", shown);
    expect_answer(k, REQUEST(sql), rows);
    expect_read(k, sql, rows);
}

KIT_TEST(patterns_mean_what_they_mean_in_python, kit_open_file)
{
    expect_match(k, "'a' || char(10)", "a$", "1");
    expect_match(k, "'a' || char(10)", "a\\Z", "0");
    expect_match(k, "'a' || char(10)", "(?m)^$", "1");
    expect_match(k, "char(10)", "\\v", "0");
    expect_match(k, "char(28)", "\\s", "1");
    expect_match(k, "'aaa'", "^a{,3}$", "1");
    expect_match(k, "'aa'", "a{ 2}", "0");
    expect_match(k, "'b'", "[[:alpha:]]", "0");
    expect_match(k, "'ÉCOLE'", "(?i)^\\u00e9cole", "1");
    expect_match(k, "'e' || char(769)", "^\\w\\b\\W$", "1");
    expect_match(k, "'é'", "(?a)\\w", "0");
    expect_match(k, "'_1'", "[^\\W\\d_]", "0");
    expect_match(k, "'abab'", "(?x) (?P<x> ab ) (?P=x) # twice", "1");
    expect_match(k, "'aab'", "a++ab|(?>a*)ab", "0");
    expect_match(k, "'<a'", "^(<)?a(?(1)>|$)", "0");
    expect_match(k, "'a' || char(0) || 'b'", "\\0b", "1");
    expect_match(k, "123", "", "1");
    expect_match(k, "NULL", "(", "NULL");
}

KIT_TEST(what_python_refuses_is_refused_although_pcre2_has_it, kit_open_file)
{
    expect_match(k, "'a'", "\\p{L}", "error ...bad escape...");
    expect_match(k, "'a'", "(*LIMIT_MATCH=1)a", "error ...nothing to repeat...");
    expect_match(k, "'a'", "a(?R)?", "error ...unknown kind of group...");
    expect_match(k, "'a'", "(?<=a{1,2})", "error ...fixed width...");
    expect_match(k, "'a'", "a(?i)", "error ...at its start...");
    expect_match(k, "'a'", "(a\\1)", "error ...group reference...");
    expect_match(k, "'a'", "((a){100}){100}", "error ...too large...");
    expect_read(k, "SELECT 'a' REGEXP repeat('(?<=|)', 1100)", "error ...too large...");
    expect_match(k, "CAST(x'ff' AS TEXT)", "a", "error ...UTF-8");
}

KIT_TEST(a_repeated_group_cannot_take_all_memory, kit_open_file)
{
    expect_match(k, "repeat('ab', 10000)", "^(a|b)*$", "1");
    expect_match(k, "repeat('ab', 100000)", "^(a|b)*$", "error ...too complex...");
    expect_match(k, "repeat('ab', 1000000)", "^[ab]*$", "1");
}

KIT_TEST(the_work_of_a_match_counts_as_instructions, kit_open_file)
{
    k->config.instructions_max = STORE_INSTRUCTIONS_MIN;
    kit_reopen(k);
    RUN(k, "CREATE TABLE t(a)", "INSERT INTO t VALUES (repeat('a', 30000) REGEXP 'b')");

    expect_write(k, "INSERT INTO t SELECT repeat('a', column1) REGEXP 'b' FROM (VALUES (50000), (50000))",
                 "error ...sql-instructions...");
    expect_write(k, "INSERT INTO t VALUES (" SLOW ")", "error ...sql-instructions...");
    expect_read(k, "SELECT a FROM t", "rows a | 0");
}

KIT_TEST(a_timeout_ends_a_match, kit_open_ticking)
{
    uint64_t index;

    assert_string_equal(kit_read(k, QUERY("SELECT " SLOW), 20, &index), "error query timeout");
}

KIT_TEST(a_write_refuses_a_character_that_unicode_versions_disagree_on, kit_open_file)
{
    expect_answer(k, REQUEST("SELECT char(0xa7cb) REGEXP '\\w'"), "error ...U+A7CB...");
    expect_answer(k, REQUEST("SELECT char(0x264) REGEXP '(?i)x'"), "error ...U+0264...");
    expect_answer(k, REQUEST("SELECT char(0x11f50) REGEXP '\\d'"), "error ...U+11F50...");
    expect_read(k, "SELECT char(0x264) REGEXP '\\w' AS v", "rows v | 1");
    expect_match(k, "char(0xa7cb)", "(?a)\\W\\B", "1");
    expect_match(k, "char(0xa7cb)", "[^a]|\\s", "1");
    expect_match(k, "'😀 नमस्ते 漢字'", "(?i)\\b\\w{2}$", "1");
}

KIT_TEST(a_write_refuses_the_letters_of_unicode_17_unless_its_entry_is_older, kit_open_file)
{
    k->command_version = COMMAND_VERSION_5;
    expect_match(k, "char(0xcdc)", "\\d", "0");

    k->command_version = COMMAND_VERSION_6;
    expect_answer(k, REQUEST("SELECT char(0x88f) REGEXP '\\w'"), "error ...U+088F...");
    expect_answer(k, REQUEST("SELECT char(0xc5c) REGEXP '\\b'"), "error ...U+0C5C...");
    expect_answer(k, REQUEST("SELECT char(0xcdc) REGEXP '\\d'"), "error ...U+0CDC...");
}

/* The sums are those of Python 3.11, which has Unicode 14. */
KIT_TEST(all_characters_that_writes_allow_have_the_classes_of_unicode_14, kit_open_file)
{
    expect_answer(
        k,
        REQUEST("WITH RECURSIVE c(c) AS (SELECT 0 UNION ALL SELECT CASE c WHEN 0x1c88 THEN 0x1c90 WHEN "
                "0xa7ca THEN 0xa7f2 WHEN 0xd7ff THEN 0xe000 WHEN 0xffff THEN 0x1f000 ELSE c + 1 END FROM "
                "c WHERE c < 0x1faff) SELECT sum(c * (char(c) REGEXP '\\w')) AS w, sum(c * (char(c) "
                "REGEXP '\\d')) AS d FROM c WHERE c NOT IN (0x19b, 0x264, 0x390, 0x3b0, 0x1fd3, 0x1fe3, "
                "0xfb05, 0xfb06, 0x88f, 0xc5c, 0xcdc)"),
        "rows w,d | 1546887415,4915445");
}

/* Whether a write is within its limit must not depend on the node. */
WRITER_TEST(the_steps_of_a_match_in_a_write_are_the_same_with_each_pcre2)
{
    static const char *const patterns[] = {"needle",
                                           "^a.*z$",
                                           ".*x",
                                           "(?i)\\bÉ\\w+\\d",
                                           "(a|ab|[^b])*?c",
                                           "(\\w+) \\1",
                                           "(?<=a)(?!b).{2,5}+x",
                                           "(?m)^(?:a{2}|(b)?){2,}(?(1)c|$)",
                                           "(?>a*)[\\s\\S]{3}(){0}q"};
    struct budget budget;
    struct error e;

    writer_own(w, "CREATE TABLE quorate_state (key, value); COMMIT");
    authorizer_trust(determinism_authorizer(w->d), true);
    must(determinism_set_version(w->d, COMMAND_VERSION_2, &e), &e);
    must(budget_attach(&budget, w->db, UINT32_MAX, &e), &e);
    budget_begin(&budget);
    for (size_t i = 0; i < sizeof patterns / sizeof patterns[0]; i++) {
        sqlite3_stmt *match;

        must(statement_new(w->db, "SELECT repeat('aab école ba' || char(10), 20) REGEXP ?", &match, &e), &e);
        sqlite3_bind_text(match, 1, patterns[i], -1, SQLITE_STATIC);
        assert_int_equal(budget_step(&budget, match), SQLITE_ROW);
        sqlite3_finalize(match);
    }
    assert_int_equal(budget_spent(&budget), 44729);
}
