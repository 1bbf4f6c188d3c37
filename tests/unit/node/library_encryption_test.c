/* An embedded node with a master key. */
#include "tests/unit/crypt/known_keys.h"
#include "tests/unit/node/embedded.h"

enum { WAIT_MS = 60000 };

LIBRARY_TEST(a_rotation_encrypts_the_database_of_a_node_that_was_plain)
{
    embedded_start(n);
    embedded_execute(n, "CREATE TABLE t (x); INSERT INTO t VALUES (7)");
    expect_error(n, quorate_rotate_key(n->node, WAIT_MS, &n->e), QUORATE_CONFLICT, "key-file");
    embedded_stop(n);

    embedded_set(n, "key", KEY_A);
    embedded_start(n);
    expect_ok(n, quorate_rotate_key(n->node, WAIT_MS, &n->e));
    embedded_stop(n);
    assert_memory_equal(scratch_read(&n->scratch, "db.sqlite"), "QRTCRYP1", 8);

    embedded_set(n, "key", KEY_B);
    expect_start_refused(n, QUORATE_DENIED, KEY_A_ID);
    embedded_set(n, "key", KEY_A);
    embedded_start(n);
    assert_int_equal(embedded_number(n, "SELECT x FROM t"), 7);
}

LIBRARY_TEST(a_node_stops_in_the_middle_of_a_rotation_and_starts_again)
{
    embedded_set(n, "key", KEY_A);
    embedded_start(n);
    embedded_execute(n, "CREATE TABLE t (x); INSERT INTO t VALUES (7)");

    int rv = quorate_rotate_key(n->node, 1, &n->e);
    assert_true(rv == 0 || rv == QUORATE_TIMEOUT);
    embedded_stop(n);

    embedded_start(n);
    expect_ok(n, quorate_rotate_key(n->node, WAIT_MS, &n->e));
    assert_int_equal(embedded_number(n, "SELECT x FROM t"), 7);
}
