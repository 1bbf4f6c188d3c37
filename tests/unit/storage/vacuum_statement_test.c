#include "storage/command/vacuum_statement.h"

#include "tests/unit/storage/kit.h"

TEST_CASE(only_the_schema_main_may_follow_vacuum)
{
    assert_true(vacuum_statement_is(kit_cursor("VACUUM")));
    assert_true(vacuum_statement_is(kit_cursor("vacuum MAIN;")));
    assert_true(vacuum_statement_is(kit_cursor("VACUUM \"main\"")));
    assert_true(vacuum_statement_is(kit_cursor("VACUUM [main]")));
    assert_false(vacuum_statement_is(kit_cursor("VACUUM maintenance")));
    assert_false(vacuum_statement_is(kit_cursor("VACUUM \"main 2\"")));
}
