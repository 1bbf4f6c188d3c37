/* Which errors leave the outcome of a COMMIT unknown, and what the client reports. */
#include "storage/command/unknown_outcome.h"

#include <sqlite3.h>

#include "storage/command/outcome.h"
#include "tests/unit/test.h"

TEST_CASE(a_full_disk_does_not_prove_that_an_earlier_attempt_will_not_write)
{
    struct buf outcomes = {.max = SIZE_MAX};
    struct error e;

    outcome_put(&outcomes, &(struct outcome){.end = OUTCOME_FAILED, .code = SQLITE_CONSTRAINT});
    assert_int_equal(unknown_outcome_check_retry(cursor_of(outcomes.data, outcomes.len), &e), 0);

    outcome_put(&outcomes,
                &(struct outcome){.end = OUTCOME_FAILED, .code = SQLITE_FULL, .text = cursor_of("x", 1)});
    assert_int_equal(unknown_outcome_check_retry(cursor_of(outcomes.data, outcomes.len), &e), Q_UNKNOWN);
    buf_close(&outcomes);
}

TEST_CASE(an_error_proves_that_nothing_was_committed_only_at_the_first_attempt)
{
    static const struct {
        enum commit_attempt attempt;
        enum error_code code, reported;
        bool is_unknown;
        const char *text;
    } cases[] = {
        {COMMIT_ATTEMPT_FIRST, Q_NO_LEADER, Q_NO_LEADER, false, "cause"},
        {COMMIT_ATTEMPT_FIRST, Q_CLOSED, Q_CLOSED, false, "cause"},
        {COMMIT_ATTEMPT_FIRST, Q_UNKNOWN, Q_UNKNOWN, true, "cause"},
        {COMMIT_ATTEMPT_REPEATED, Q_NO_LEADER, Q_UNKNOWN, true, "prefix: cause"},
        {COMMIT_ATTEMPT_REPEATED, Q_CLOSED, Q_CLOSED, true, "prefix: cause"},
        {COMMIT_ATTEMPT_REPEATED, Q_UNKNOWN, Q_UNKNOWN, true, "cause"},
        {COMMIT_ATTEMPT_UNCERTAIN, Q_NO_LEADER, Q_UNKNOWN, true, "prefix: cause"},
        {COMMIT_ATTEMPT_UNCERTAIN, Q_CLOSED, Q_UNKNOWN, true, "prefix: cause"},
        {COMMIT_ATTEMPT_UNCERTAIN, Q_UNKNOWN, Q_UNKNOWN, true, "cause"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct error e = {.code = cases[i].code, .text = "cause"};

        assert_int_equal(unknown_outcome_after(cases[i].attempt, "prefix", &e), cases[i].is_unknown);
        assert_int_equal(e.code, cases[i].reported);
        assert_string_equal(e.text, cases[i].text);
    }
}

TEST_CASE(the_text_stays_without_a_prefix)
{
    struct error e = {.code = Q_TIMEOUT, .text = "cause"};

    assert_true(unknown_outcome_after(COMMIT_ATTEMPT_REPEATED, NULL, &e));
    assert_int_equal(e.code, Q_UNKNOWN);
    assert_string_equal(e.text, "cause");
}
