/* What SQL text holds, word by word. */
#include "storage/statement/sql_text.h"
#include "storage/statement/token.h"

#include "storage/statement/sql_values.h"
#include "tests/unit/test.h"

TEST_CASE(parameters_are_counted_as_sqlite_numbers_them)
{
    static const struct {
        const char *sql;
        size_t count;
    } cases[] = {
        {"SELECT 1", 0},
        {"SELECT ?", 1},
        {"SELECT ?, ?", 2},
        {"SELECT ?2", 2},
        {"SELECT ?3, ?", 4},
        {"SELECT ?1, ?1", 1},
        {"SELECT :a, :a, @a, $a", 3},
        {"SELECT '?', \"?\", [?], `?` -- ?\n, ? /* ? */", 1},
        {"INSERT INTO t VALUES (?1); INSERT INTO t VALUES (?1 + 1);", 2},
        {"INSERT INTO t VALUES (:a); INSERT INTO t VALUES (:a, ?)", 3},
        {"SELECT a->>'$.b', a->'$[0]' FROM t WHERE b = ?", 1},
        {"", 0},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        if (sql_values_count(cases[i].sql, strlen(cases[i].sql)) != cases[i].count) {
            fail_msg("%s", cases[i].sql);
        }
    }
}

TEST_CASE(a_trigger_is_one_statement)
{
    static const char sql[] =
        ";; CREATE TEMP TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; SELECT 2; END; SELECT 3";
    const char *at = sql;
    struct token_statement s;

    assert_true(token_next_statement(&at, sql + strlen(sql), &s));
    assert_true(token_is(&s.word[0], "create"));
    assert_true(token_next_statement(&at, sql + strlen(sql), &s));
    assert_int_equal(s.words, 2);
    assert_string_equal(s.from, "SELECT 3");
    assert_false(token_next_statement(&at, sql + strlen(sql), &s));
}

TEST_CASE(only_a_whole_word_of_a_list_matches)
{
    static const struct {
        const char *sql;
        bool matches;
    } cases[] = {{"INSERT", true}, {"In", true},    {"set", true},   {"sert", false},    {"ins", false},
                 {"t", false},     {"sets", false}, {"'in'", false}, {"\xc3\xa9", false}};

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const char *sql = cases[i].sql;

        if (token_first_is(sql, sql + strlen(sql), "insert in set") != cases[i].matches) {
            fail_msg("%s", sql);
        }
    }
}

TEST_CASE(a_text_is_found_also_if_it_begins_with_no_letter)
{
    assert_true(text_holds(cursor_of("PRAGMA QUICK_CHECK", 18), "_check"));
    assert_false(text_holds(cursor_of("PRAGMA QUICK CHECK", 18), "_check"));
}

TEST_CASE(a_text_is_found_in_either_case_up_to_the_last_byte)
{
    assert_true(text_holds(cursor_of("e E eXplain", 11), "explain"));
    assert_true(text_holds(cursor_of("e E EXPLAIN", 11), "explain"));
    assert_false(text_holds(cursor_of("e E explain", 10), "explain"));
    assert_false(text_holds(cursor_of(NULL, 0), "explain"));
}

TEST_CASE(a_verb_is_a_whole_word_in_any_case)
{
    static const struct {
        const char *sql;
        enum verb verb;
    } cases[] = {{"sElEcT 1, 2", VERB_SELECT},
                 {"INSERT\nINTO t", VERB_INSERT},
                 {"update t", VERB_UPDATE},
                 {"DELETE FROM t", VERB_DELETE},
                 {"select(1)", VERB_SELECT},
                 {"select", VERB_SELECT},
                 {"selects 1", VERB_OTHER},
                 {"delete_me 1", VERB_OTHER},
                 {"\x13"
                  "elect 1",
                  VERB_OTHER}};

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(sql_text_verb(sql_text_whole(cases[i].sql)), cases[i].verb);
    }
}
