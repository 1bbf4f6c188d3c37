#include "storage/command/check_statement.h"

#include <string.h>

#include "tests/unit/test.h"

static bool is_check(const char *sql)
{
    return check_statement_is(cursor_of(sql, strlen(sql)));
}

TEST_CASE(the_pragmas_that_check_a_database_are_found)
{
    assert_true(is_check("PRAGMA foreign_key_check"));
    assert_true(is_check("/* Django */ pragma FOREIGN_KEY_CHECK(\"t\");"));
    assert_true(is_check("PRAGMA main.integrity_check(5)"));
    assert_true(is_check("PRAGMA \"quick_check\""));
}

TEST_CASE(no_other_statement_passes_for_a_check)
{
    assert_false(is_check(""));
    assert_false(is_check("PRAGMA"));
    assert_false(is_check("PRAGMA quick_check.table_list"));
    assert_false(is_check("PRAGMA quick_check; SELECT 1"));
    assert_false(is_check("SELECT * FROM pragma_foreign_key_check, endless"));
}
