/* The key-value store by SQL, and keys that expire (storage/stores/kv.sql). Commands and writes have the
 * kit's clock, which is years behind that of readers. */
#include "base/rng.h"
#include "storage/stores/kv.h"
#include "tests/unit/storage/faulty_vfs.h"
#include "tests/unit/storage/kit.h"

static void set_up(struct kit *k)
{
    kit_open_file(k);
    k->tick_ms = 0;
}

KIT_TEST(keys_and_rows_change_together_or_not_at_all, set_up)
{
    kit_execute(k, "CREATE TABLE t(a)");
    expect_answer(
        k, TOGETHER("CALL kv.put('ns', 'a', 'one')", "INSERT INTO t VALUES(1)", "CALL kv.put('ns', 'b', 2)"),
        "rows version:INTEGER | 1; write 1/1; rows version:INTEGER | 1");
    expect_answer(
        k,
        TOGETHER("CALL kv.put('ns', 'a', 'two')", "INSERT INTO t VALUES(2)", "CALL kv.put('ns', 'b', 3, 7)"),
        "rows version:INTEGER | 2; write 2/1; error conflict: the condition does not hold: "
        "the key has version 1");
    expect_read(k, "SELECT ns, key, version, value FROM quorate_kv",
                "rows ns:TEXT,key:BLOB,version:INTEGER,value:BLOB | 'ns',x'61',1,x'6f6e65' | "
                "'ns',x'62',1,x'32'");
    expect_read(k, "SELECT count(*) FROM t", "rows count(*) | 1");
}

KIT_TEST(conditions_name_a_version_or_none, set_up)
{
    expect_write(k, "CALL kv.put('ns', 'a', 'x', 1)", "...there is no such key...");
    expect_write(k, "CALL kv.put('ns', 'a', 'x', 0)", "rows version:INTEGER | 1");
    expect_write(k, "CALL kv.put('ns', 'a', 'y', 0)", "...the key has version 1...");
    expect_write(k, "CALL kv.put('ns', 'a', 'y', '1')", "rows version:INTEGER | 2");
    expect_write(k, "CALL kv.delete('ns', 'a', 1)", "...the key has version 2...");
    expect_write(k, "CALL kv.delete('ns', 'a', 2)", "rows version:INTEGER | 2");
    expect_write(k, "CALL kv.delete('ns', 'a')", "rows version:INTEGER");
}

KIT_TEST(what_put_over_http_refuses_is_refused, set_up)
{
    static const char *const calls[] = {
        "CALL kv.put('', 'a', 'x')",
        "CALL kv.put('a b', 'a', 'x')",
        "CALL kv.put('a' || char(0), 'a', 'x')",
        "CALL kv.put(x'61', 'a', 'x')",
        "CALL kv.put(NULL, 'a', 'x')",
        "CALL kv.put(printf('%0129d', 0), 'a', 'x')",
        "CALL kv.put('ns', '', 'x')",
        "CALL kv.put('ns', NULL, 'x')",
        "CALL kv.put('ns', zeroblob(4097), 'x')",
        "CALL kv.put('ns', 'a', NULL)",
        "CALL kv.put('ns', 'a', 'x', 'latest')",
        "CALL kv.delete('ns', 'a', 'latest')",
    };
    for (size_t i = 0; i < sizeof calls / sizeof calls[0]; i++) {
        const char *shown = kit_execute(k, calls[i]);

        if (strncmp(shown, "error invalid: ", 15) != 0) {
            fail_msg("%s: %s", calls[i], shown);
        }
    }
    expect_read(k, "SELECT count(*) FROM quorate_kv", "rows count(*) | 0");
}

KIT_TEST(keys_can_be_read_by_sql_before_the_first_was_put_by_it, set_up)
{
    static const char refused[] = "error attempt to change database via query operation";

    kit_put(k, "ns", "a", "one");
    expect_read(k, "CALL kv.get('ns', 'a')", "rows version:INTEGER,value:BLOB | 1,x'6f6e65'");
    expect_read(k, "CALL kv.put('ns', 'a', 1)", refused);
    kit_execute(k, "CALL kv.put('ns', 'a', 'two')");
    expect_read(k, "CALL kv.put('ns', 'a', 1)", refused);
    expect_read(k, "CALL kv.get('ns', 'a')", "rows version:INTEGER,value:BLOB | 2,x'74776f'");
}

KIT_TEST(only_these_procedures_write_keys, set_up)
{
    kit_execute(k, "CALL kv.put('ns', 'a', 'one')");
    expect_write(k, "DELETE FROM quorate_kv", "...quorate_kv is reserved...");
    kit_execute(k,
                "CREATE TABLE stored_procedures(name TEXT PRIMARY KEY, parameters TEXT, body TEXT NOT NULL) "
                "WITHOUT ROWID");
    kit_execute(k, "INSERT INTO stored_procedures VALUES('mine', '', 'DELETE FROM quorate_kv')");
    expect_write(k, "CALL mine()", "...quorate_kv is reserved...");
}

/* The same operations by commands in one store and by procedures in the other. */
KIT_TEST(versions_are_those_of_put_and_delete_over_http, set_up)
{
    static const char *const keys[] = {"a", "b", "c"};
    static const char all[] = "SELECT * FROM quorate_kv", floors[] = "SELECT * FROM quorate_kv_floor";
    struct kit other;
    struct rng rng;

    kit_open_file(&other);
    rng_init(&rng, 3);
    for (int i = 0; i < 500; i++) {
        const char *key = keys[rng_between(&rng, 0, 2)], *ns = rng_between(&rng, 0, 3) > 0 ? "ns" : "other";
        uint64_t version = rng_between(&rng, 0, 12);
        bool puts = rng_between(&rng, 0, 2) > 0, any = rng_between(&rng, 0, 1) > 0;
        enum kv_condition condition = any ? KV_ALWAYS : version == 0 ? KV_IF_ABSENT : KV_IF_VERSION;
        char sql[100], wanted[12] = "NULL", shown[sizeof other.shown];

        if (!any) {
            snprintf(wanted, sizeof wanted, "%d", (int)version);
        }
        snprintf(sql, sizeof sql, "CALL kv.%s('%s', '%s', %s%s)", puts ? "put" : "delete", ns, key,
                 puts ? "'v', " : "", wanted);
        kit_execute(k, sql);
        if (puts) {
            kit_add(&other, put_command(ns, key, "v", condition, any ? 0 : version));
        } else {
            kit_add(&other, delete_command(ns, key, condition, any ? 0 : version));
        }
        kit_apply(&other);
        snprintf(shown, sizeof shown, "%s", kit_query(&other, all));
        expect_read(k, all, shown);
        snprintf(shown, sizeof shown, "%s", kit_query(&other, floors));
        expect_read(k, floors, shown);
    }
    kit_close(&other);
}

KIT_TEST(an_expired_key_does_not_exist, set_up)
{
    kit_put(k, "ns", "a", "one");
    k->time_ms = 1800000000000;
    kit_execute(k, "CALL kv.put('ns', 'b', 'two', NULL, '5s')");
    kit_execute(k, "CALL kv.put('ns', 'c', 'three', NULL, '1h')");
    expect_answer(k, get_command("ns", "a"), "get v1 'one'");
    expect_answer(k, get_command("ns", "b"), "get v1 'two' until 1800000005000");
    expect_answer(k, list_command("ns", "", NULL, 9, false),
                  "list a v1, b v1 until 1800000005000, c v1 until 1800003600000");
    k->time_ms += 4999;
    expect_answer(k, put_command("ns", "b", "new", KV_IF_ABSENT, 0), "put refused v1");
    k->time_ms += 1;

    expect_answer(k, get_command("ns", "b"), "get none");
    expect_answer(k, list_command("ns", "", NULL, 2, false), "list a v1, c v1 until 1800003600000");
    expect_answer(k, put_command("ns", "b", "new", KV_IF_PRESENT, 0), "put refused v0");
    expect_answer(k, put_command("ns", "b", "new", KV_IF_VERSION, 1), "put refused v0");
    expect_answer(k, delete_command("ns", "b", KV_IF_PRESENT, 0), "delete refused v0");
    expect_write(k, "CALL kv.put('ns', 'b', 'x', 1)", "...there is no such key...");
    expect_write(k, "CALL kv.patch('ns', 'b', '{}', '*')", "...there is no such key...");
    expect_write(k, "CALL kv.get('ns', 'b')", "rows version:INTEGER,value:BLOB");
    expect_write(k, "CALL kv.delete('ns', 'b')", "rows version:INTEGER");
    expect_write(k, "CREATE TABLE t AS SELECT count(*) AS n FROM quorate_kv", "write 0/0");
    expect_read(k, "SELECT n FROM t", "rows n | 2");
}

KIT_TEST(an_expired_key_that_is_written_again_has_a_higher_version, set_up)
{
    k->time_ms = 1800000000000;
    for (int i = 0; i < 3; i++) {
        kit_execute(k, "CALL kv.put('ns', 'a', 'x', NULL, '1s')");
        kit_execute(k, "CALL kv.put('ns', 'b', 'x', NULL, '1s')");
        kit_execute(k, "CALL kv.put('ns', 'c', 'x', NULL, '1s')");
        kit_execute(k, "CALL kv.put('ns', 'd', 'x', NULL, '1s')");
    }
    expect_read(k, "CALL kv.sweep.ready()", "rows min(until) | 1800000001000");
    k->time_ms += 1000;
    expect_answer(k, put_command("ns", "a", "new", KV_IF_ABSENT, 0), "put done v4");
    expect_write(k, "CALL kv.put('ns', 'b', 'x', 0)", "rows version:INTEGER | 4");
    expect_answer(k, delete_command("ns", "c", KV_ALWAYS, 0), "delete done v0");
    expect_answer(k, put_command("ns", "c", "new", KV_ALWAYS, 0), "put done v4");
    expect_write(k, "CALL kv.sweep()", "write 0/1");
    expect_answer(k, put_command("ns", "d", "new", KV_ALWAYS, 0), "put done v4");
    k->time_ms += 3600000;
    expect_answer(k, list_command("ns", "", NULL, 9, false), "list a v4, b v4, c v4, d v4");
}

KIT_TEST(a_put_ends_the_time_of_a_key_and_a_patch_keeps_it, set_up)
{
    k->time_ms = 1800000000000;
    kit_execute(k, "CALL kv.put('ns', 'a', '{}', NULL, '1s')");
    expect_write(k, "CALL kv.patch('ns', 'a', '{\"b\":1}')", "rows version:INTEGER | 2");
    expect_answer(k, get_command("ns", "a"), "get v2 '{\"b\":1}' until 1800000001000");
    kit_execute(k, "CALL kv.patch('ns', 'a', '{}', NULL, '2s')");
    expect_answer(k, get_command("ns", "a"), "get v3 '{\"b\":1}' until 1800000002000");
    kit_put(k, "ns", "a", "new");
    expect_answer(k, get_command("ns", "a"), "get v4 'new'");
    kit_execute(k, "CALL kv.put('ns', 'a', 'x', NULL, '1s')");
    kit_execute(k, "CALL kv.put('ns', 'a', 'x')");
    expect_answer(k, get_command("ns", "a"), "get v6 'x'");
    expect_write(k, "CALL kv.put('ns', 'a', 'x', NULL, 0)", "error invalid: ttl...");
    expect_write(k, "CALL kv.put('ns', 'a', 'x', NULL, 'soon')", "error invalid: \"soon\"...");
}

/* The first put after a start also finds out that keys may expire. */
KIT_TEST(a_put_whose_read_of_the_disk_fails_is_done_once, kit_open_faulty)
{
    bool has_failed = true;
    char shown[32];
    struct error e;

    kit_execute(k, "CALL kv.put('ns', 'a', 'old', NULL, '1h')");
    for (int nth = 1; has_failed; nth++) {
        kit_reopen(k);
        kit_add(k, put_command("ns", "a", "new", KV_ALWAYS, 0));

        faulty_vfs_fail_read(nth);
        int rc = kit_try(k, &e);
        has_failed = faulty_vfs_fail_read(0);

        assert_int_equal(rc, has_failed ? Q_IO : 0);
        assert_true(has_failed || nth > 1);
        if (has_failed) {
            kit_reopen(k);
            kit_apply(k);
        }
        snprintf(shown, sizeof shown, "put done v%d", nth + 1);
        assert_string_equal(kit_result(k, 0), shown);
    }
}

/* Such a call first looks for a client's procedure with its name. */
KIT_TEST(no_failed_read_of_the_disk_changes_the_result_of_a_call, kit_open_faulty)
{
    bool has_failed = true;
    struct error e;

    kit_execute(k, "CREATE TABLE stored_procedures (name PRIMARY KEY, parameters, body)");
    kit_execute(k, "CALL changes.enable_keys('ns')");
    for (int nth = 1; has_failed; nth++) {
        kit_reopen(k);
        kit_add(k, sql_command(COMMAND_SQL_EXECUTE, 0, "CALL changes.enable_keys('ns')", NULL));

        faulty_vfs_fail_read(nth);
        int rc = kit_try(k, &e);
        has_failed = faulty_vfs_fail_read(0);

        assert_int_equal(rc, has_failed ? Q_IO : 0);
    }
}

KIT_TEST(keys_of_the_first_release_can_expire_and_do_so_after_a_restart, kit_open_file)
{
    k->time_ms = 1800000000000;
    k->tick_ms = 0;
    k->command_version = COMMAND_VERSION_0;
    kit_put(k, "ns", "a", "old");
    kit_put(k, "ns", "b", "old");
    kit_reopen(k);
    k->command_version = COMMAND_VERSION_1;
    kit_execute(k, "CALL kv.patch('ns', 'a', '1', 0)"); /* refused: the table of expiries goes again */
    expect_answer(k, get_command("ns", "a"), "get v1 'old'");
    kit_execute(k, "CALL kv.put('ns', 'a', 'new', 1, '1h')");
    kit_reopen(k);
    expect_answer(k, list_command("ns", "", NULL, 9, false), "list a v2 until 1800003600000, b v1");
    k->time_ms += 3600000;
    kit_reopen(k);
    expect_answer(k, put_command("ns", "b", "new", KV_IF_VERSION, 1), "put done v2");
    expect_answer(k, list_command("ns", "", NULL, 9, false), "list b v2");
}

KIT_TEST(readers_do_not_find_what_has_expired_by_their_clock, set_up)
{
    uint64_t index;

    kit_put(k, "ns", "a", "one");
    assert_string_equal(kit_read(k, list_command("ns", "", NULL, 9, false), 0, &index),
                        "list a v1"); /* compiled before keys could expire */
    RUN(k, "CALL kv.put('ns', 'b', 'two', NULL, '1s')", "CALL kv.put('gone', 'b', 'two', NULL, '1s')");

    assert_string_equal(kit_read(k, list_command("ns", "", NULL, 9, false), 0, &index), "list a v1");
    expect_read(k, "SELECT count(*) FROM main.quorate_kv", "rows count(*) | 1");
    expect_read(k, "CALL kv.get('ns', 'b')", "rows version:INTEGER,value:BLOB");
    expect_read(k, kv_namespaces_counted_sql, "rows namespace,keys | 'ns',1");
    expect_read(k, kv_namespaces_sql, "rows namespace | 'ns'");
}

KIT_TEST(a_listing_of_namespaces_does_not_read_every_key, set_up)
{
    char sql[2000];

    kit_execute(k, "CALL kv.put('ns', 'b', 'two', NULL, '1s')");
    snprintf(sql, sizeof sql, "EXPLAIN QUERY PLAN %s", kv_namespaces_sql);
    expect_read(k, sql, "...SEARCH k USING PRIMARY KEY (ns>?)...");
    assert_null(strstr(kit_query(k, sql), "MATERIALIZE"));
}

/* The first use of kv.put makes the table, and is taken back. */
KIT_TEST(keys_are_written_after_the_table_of_expiries_was_taken_back, set_up)
{
    kit_add(k, TOGETHER("CALL kv.put('ns', 'a', 1)"));
    kit_add(k, put_command("ns", "b", "two", KV_ALWAYS, 0));
    kit_add(k, EXECUTE("CREATE TABLE IF NOT EXISTS t(a UNIQUE)", "INSERT INTO t VALUES(1)",
                       "INSERT OR ROLLBACK INTO t VALUES(1)"));
    kit_add(k, put_command("ns", "c", "three", KV_ALWAYS, 0));
    kit_apply(k);
    assert_string_equal(kit_result(k, 3), "put done v1");
    kit_add(k, TOGETHER("CALL kv.put('ns', 'a', 1, 7)"));
    kit_apply(k);
    expect_answer(k, list_command("ns", "", NULL, 9, false), "list a v1, b v1, c v1");
}

KIT_TEST(a_merge_patch_changes_members_of_json, set_up)
{
    expect_write(k, "CALL kv.patch('ns', 'a', '{\"b\":{\"c\":1,\"d\":null}}')", "rows version:INTEGER | 1");
    kit_execute(k, "CALL kv.patch('ns', 'a', CAST('{\"b\":{\"e\":[2]},\"f\":3}' AS BLOB))");
    expect_answer(k, get_command("ns", "a"), "get v2 '{\"b\":{\"c\":1,\"e\":[2]},\"f\":3}'");
    kit_execute(k, "CALL kv.patch('ns', 'a', '{\"b\":null}', 2)");
    expect_answer(k, get_command("ns", "a"), "get v3 '{\"f\":3}'");
    expect_write(k, "CALL kv.patch('ns', 'a', '{}', 2)", "...the key has version 3...");
    expect_write(k, "CALL kv.patch('ns', 'a', '{')", "error invalid: the patch...");
    expect_write(k, "CALL kv.patch('ns', 'a', x'7b7d00')", "error invalid: the patch...");
    kit_put(k, "ns", "a", "text");
    expect_write(k, "CALL kv.patch('ns', 'a', '{}')", "error conflict: the value of the key...");
}

KIT_TEST(a_value_has_its_hash_as_its_key, set_up)
{
    static const char id[] = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"; /* of abc */
    char sql[200], wanted[200];

    k->time_ms = 1800000000000;
    snprintf(wanted, sizeof wanted, "rows version:INTEGER,key | 1,'%s'", id);
    expect_write(k, "CALL kv.add('ns', 'abc', '1s')", wanted);
    expect_write(k, "CALL kv.add('ns', x'616263', '1h')", wanted);
    expect_write(k, "CALL kv.add('ns', 'abc', '1m')", wanted);
    expect_answer(k, get_command("ns", id), "get v1 'abc' until 1800003600000");
    expect_write(k, "CALL kv.add('ns', 'abc')", wanted);
    expect_write(k, "CALL kv.add('ns', 'abc', '1s')", wanted);
    expect_answer(k, get_command("ns", id), "get v1 'abc'");
    kit_put(k, "ns", id, "new");
    kit_execute(k, "CALL kv.add('ns', 'abc')");
    expect_answer(k, get_command("ns", id), "get v3 'abc'");
    snprintf(sql, sizeof sql, "SELECT content_id('abc') = '%s', content_id(NULL)", id);
    expect_read(k, sql, "... | 1,NULL...");
}
