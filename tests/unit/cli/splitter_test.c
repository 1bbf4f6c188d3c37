#include "cli/sql/sql_session.h"
#include "storage/statement/token.h"
#include "tests/unit/test.h"

/* The first statement of TEXT is FIRST; NULL: it has not ended. */
static void assert_first(const char *text, const char *first)
{
    bool blank;
    assert_int_equal(splitter_next(text, strlen(text), &blank), first != NULL ? strlen(first) : 0);
}

static void assert_blank(const char *text, bool wanted)
{
    bool blank = !wanted;
    splitter_next(text, strlen(text), &blank);
    assert_int_equal(blank, wanted);
}

TEST_CASE(a_semicolon_ends_a_statement)
{
    assert_first("SELECT 1; SELECT 2;", "SELECT 1;");
    assert_first("SELECT 1", NULL);
    assert_first("", NULL);
    assert_first(";", ";");
}

TEST_CASE(quotes_hide_semicolons)
{
    assert_first("SELECT ';';x", "SELECT ';';");
    assert_first("SELECT 'it''s;';x", "SELECT 'it''s;';");
    assert_first("SELECT \"a;\"\";\";x", "SELECT \"a;\"\";\";");
    assert_first("SELECT [a;b], `c;d`;x", "SELECT [a;b], `c;d`;");
    assert_first("SELECT 'open; ", NULL);
}

TEST_CASE(comments_hide_semicolons)
{
    assert_first("SELECT 1 -- no; end\n;x", "SELECT 1 -- no; end\n;");
    assert_first("SELECT /* ; ' */ 1;x", "SELECT /* ; ' */ 1;");
    assert_first("SELECT 1 /* ;", NULL);
    assert_first("SELECT 1 - -1;x", "SELECT 1 - -1;");
}

TEST_CASE(the_body_of_a_trigger_holds_semicolons)
{
    static const char trigger[] =
        "CREATE TEMP TRIGGER t AFTER INSERT ON x BEGIN UPDATE y SET a = 1; DELETE FROM z; END;";
    char text[200];

    snprintf(text, sizeof text, "%s SELECT 1;", trigger);
    assert_first(text, trigger);
    snprintf(text, sizeof text,
             "create trigger \"end\" after insert on x begin select case when 1 then 2 end; end ; y");
    assert_first(text, "create trigger \"end\" after insert on x begin select case when 1 then 2 end; end ;");
    assert_first("CREATE TRIGGER t AFTER INSERT ON x BEGIN SELECT 1;", NULL);
    assert_first("CREATE TABLE trigger_log (a); x", "CREATE TABLE trigger_log (a);");
}

TEST_CASE(white_space_and_comments_are_blank)
{
    assert_blank(" \n-- nothing\n/* at all */ ;", true);
    assert_blank(" -- nothing", true);
    assert_blank("/* not yet", false);
    assert_blank("x", false);
    assert_blank("'", false);
}

TEST_CASE(statements_are_known_by_their_first_word)
{
    static const char *const reads[] = {"SELECT 1", " select 1", "-- c\nVALUES (1)", "/* c */VALUES (1)"};
    static const char *const others[] = {
        "INSERT INTO t VALUES (1)", "WITH x AS (SELECT 1) DELETE FROM t", "SELECTED", "PRAGMA x", "", "--"};
    for (unsigned i = 0; i < sizeof reads / sizeof reads[0]; i++) {
        assert_true(token_first_is(reads[i], reads[i] + strlen(reads[i]), "select values"));
    }
    for (unsigned i = 0; i < sizeof others / sizeof others[0]; i++) {
        assert_false(token_first_is(others[i], others[i] + strlen(others[i]), "select values"));
    }
}
