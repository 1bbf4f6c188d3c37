/* The reasons in the words of statements that failed. tests/sessions/reasons.session has SQLite's real words.
 */
#include "storage/command/statement_error.h"

#include "tests/unit/test.h"

TEST_CASE(words_have_a_reason_and_some_a_number)
{
    static const struct {
        const char *words;
        int reason;
        uint64_t number;
    } cases[] = {
        {"", Q_SQL, 0},
        {"conflict: the condition does not hold: the key has version 18446744073709551",
         REASON_CONDITION_FAILED, 18446744073709551},
        {"conflict: the condition does not hold: the blob has the SHA-256 123456789012345678901234567890",
         REASON_CONDITION_FAILED, 0},
        {"conflict: held by 7", Q_CONFLICT, 0},
        {"conflict: no such table: t", Q_CONFLICT, 0},
        {"gone: go on from position 12", REASON_GONE, 12},
        {"gone: 12 were deleted", REASON_GONE, 0},
        {"permission denied: this procedure writes", Q_DENIED, 0},
        {"query timeout", Q_TIMEOUT, 0},
        {"query timeout of the shop is too short", Q_SQL, 0},
        {"error in view v: no such column: x", REASON_NO_SUCH_OBJECT, 0},
        {"table t has 2 columns but 1 values were supplied", Q_SQL, 0},
        {"datatype mismatch", REASON_WRONG_TYPE, 0},
        {"ON CONFLICT clause does not match any PRIMARY KEY or UNIQUE constraint", Q_SQL, 0},
    };
    struct error e;

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(statement_error_of(&e, cases[i].words), Q_SQL);
        if (error_reason(&e) != cases[i].reason || error_number(&e) != cases[i].number) {
            fail_msg("%s: %s", cases[i].words, error_name(error_reason(&e)));
        }
    }
}

TEST_CASE(a_reason_lasts_when_words_are_added_and_not_when_the_outcome_becomes_unknown)
{
    struct error e;

    statement_error_of(&e, "gone: go on from 3");
    error_wrap(&e, "statement 2");
    error_append(&e, " (nothing was changed)");
    assert_int_equal(error_reason(&e), REASON_GONE);

    e.code = Q_UNKNOWN;
    assert_int_equal(error_reason(&e), Q_UNKNOWN);
    assert_int_equal(error_number(&e), 0);
}
