/* A program with a function of SQLite of its own, as one has that compiles sqlite3.c into itself. The linker
 * must not give it to libquorate.so. */
#include "tests/unit/node/embedded.h"

int sqlite3_compileoption_used(const char *name);
int sqlite3_compileoption_used(const char *name)
{
    return 0;
}

LIBRARY_TEST(a_node_with_sqlite_inside_does_not_see_the_programs_copy)
{
    embedded_start(n);
    embedded_execute(n, "CREATE TABLE t (x)");
    embedded_execute(n, "INSERT INTO t VALUES (1)");
    assert_int_equal(embedded_number(n, "SELECT count(*) FROM t"), 1);
}
