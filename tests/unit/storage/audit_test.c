/* The audit: a row for each write. */
#include "storage/execute/audit.h"

#include "tests/unit/storage/kit.h"

static void set_up(struct kit *k)
{
    kit_open_file(k);
    kit_execute(k, "CREATE TABLE t (a UNIQUE)");
}

static void expect_last(struct kit *k, const char *row)
{
    char expected[600];

    snprintf(expected, sizeof expected, "rows row | '%s'", row);
    expect_read(k,
                "SELECT client || '|' || request || '|' || statement || '|' || result AS row"
                " FROM quorate_audit ORDER BY number DESC LIMIT 1",
                expected);
}

KIT_TEST(each_write_has_a_row_while_the_audit_is_on, set_up)
{
    kit_execute(k, "INSERT INTO t VALUES (1)");
    expect_write(k, "CALL audit.configure('1h')", "rows keep:INTEGER | 3600000");
    expect_last(k, "||CALL audit.configure(?)|done, 0 rows changed");
    kit_reopen(k);
    kit_execute(k, "INSERT  INTO t(a) VALUES (-5.5), ('it''s secret'), (x'00')  -- a comment");
    expect_last(k, "||INSERT INTO t(a) VALUES (-?), (?), (x?)|done, 3 rows changed");
    kit_execute(k, "INSERT INTO t VALUES (-5.5)");
    expect_last(k, "||INSERT INTO t VALUES (-?)|UNIQUE constraint failed: t.a");
    kit_execute(k, "UPDATE t SET a = \"Ada Lovelace\" WHERE a = 0");
    expect_last(k, "||UPDATE t SET a = ? WHERE a = ?|done, 0 rows changed");
    kit_execute(k, "SELECT assert(0, 'no', '\"Ada\" is nobody')");
    expect_last(k, "||SELECT assert(?, ?, ?)|no: ? is nobody");
    kit_execute(k, "INSERT INTO t VALUES ('Ada\"s)");
    expect_last(k, "||INSERT INTO t VALUES (?|unrecognized token: ?");
    kit_put(k, "app", "key", "value");
    expect_last(k, "||put app/key|done");
    kit_reopen(k);
    kit_execute(k, "CALL audit.configure(0)");
    expect_last(k, "||CALL audit.configure(?)|done, 0 rows changed");
    kit_execute(k, "INSERT INTO t VALUES (6)");
    expect_read(k, "SELECT count(*) AS n FROM quorate_audit", "rows n | 8");
}

KIT_TEST(the_rows_of_a_write_count_whatever_its_answer_is, set_up)
{
    RUN(k, "CALL audit.configure('1h')", "CALL job.deploy('clear', 'DELETE FROM t; SELECT 1')");

    kit_execute(k, "INSERT INTO t VALUES (1), (2), (3) RETURNING a");
    expect_last(k, "...|done, 3 rows changed");
    kit_answer(k, REQUEST("UPDATE t SET a = -a RETURNING a", "SELECT * FROM t", "INSERT INTO t VALUES (4)"));
    expect_last(k, "...|done, 4 rows changed");
    kit_answer(k, REQUEST("WITH one AS (SELECT 4) DELETE FROM t WHERE a IN one; SELECT 1"));
    expect_last(k, "...|done, 1 rows changed");
    kit_execute(k, "CALL clear()");
    expect_last(k, "...|done, 3 rows changed");
    kit_execute(k, "; ; INSERT INTO t VALUES (1), (2) RETURNING a");
    expect_last(k, "...|done, 2 rows changed");
}

KIT_TEST(entries_of_rules_3_count_no_rows_of_a_write_with_returning, kit_open_file)
{
    k->command_version = COMMAND_VERSION_3;
    RUN(k, "CREATE TABLE t (a)", "CALL audit.configure('1h')", "INSERT INTO t VALUES (1) RETURNING a");

    expect_last(k, "...|done, 0 rows changed");
}

KIT_TEST(a_row_says_who_sent_the_write, set_up)
{
    static const char *const rows[] = {
        "a b@10.0.0.7|POST /db/execute|INSERT INTO t VALUES (?)|done, 1 rows changed",
        "a b@10.0.0.7|POST /db/execute|INSERT INTO t VALUES (?)|was done already by log entry 3",
        "a b@10.0.0.7|POST /db/execute|INSERT INTO t VALUES (?)|was done already by log entry 3",
    };

    kit_execute(k, "CALL audit.configure");
    for (unsigned i = 0; i < 3; i++) {
        struct buf b = EXECUTE("INSERT INTO t VALUES (1)");
        command_add_key(&b, "", "k", 1, false);
        command_add_sender(&b, "a b@10.0.0.7 POST /db/execute", i < 2 ? 29 : 0);
        kit_answer(k, b);
        expect_last(k, rows[i]);
    }
}

KIT_TEST(a_write_that_takes_its_entry_back_has_a_row, set_up)
{
    RUN(k, "CREATE TABLE r (a UNIQUE ON CONFLICT ROLLBACK)", "CALL audit.configure");
    kit_execute(k, "INSERT INTO r VALUES (1), (1)");
    expect_last(k, "||INSERT INTO r VALUES (?), (?)|UNIQUE constraint failed: r.a");
}

KIT_TEST(clients_read_the_audit_and_do_not_change_it, set_up)
{
    kit_execute(k, "CALL audit.configure");
    expect_write(k, "DELETE FROM quorate_audit", "...reserved...");
    expect_write(k, "UPDATE quorate_audit_settings SET keep = 0", "...reserved...");
    expect_read(k, "CALL audit.list(0, 'update%')", "...reserved...");
    assert_null(strstr(kit_query(k, "CALL audit.list(0, 'update%')"), "DELETE"));
    expect_write(k, "CALL audit.configure('1s')", "...invalid...");
}

KIT_TEST(old_rows_are_swept, set_up)
{
    RUN(k, "CALL audit.configure('1h')", "INSERT INTO t VALUES (1)");
    k->time_ms += UINT64_C(3600000);
    kit_execute(k, "INSERT INTO t VALUES (2)");
    expect_read(k, "SELECT count(*) AS n FROM quorate_audit", "rows n | 3");
    kit_execute(k, "CALL audit.sweep");
    expect_read(k, "SELECT count(*) AS n, min(log_index) AS i FROM quorate_audit", "rows n,i | 2,4");
}

KIT_TEST(the_digest_is_that_of_the_rows, set_up)
{
    RUN(k, "CALL audit.configure", "INSERT INTO t VALUES (1)");
    kit_reopen(k);
    kit_execute(k, "INSERT INTO t VALUES (2)");
}
