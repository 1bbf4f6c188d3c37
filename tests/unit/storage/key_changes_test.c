/* The changes of keys (storage/execute/changes.h), and the procedure changes.follow. */
#include "tests/unit/storage/feeds.h"
#include "tests/unit/storage/kit.h"

static void set_up(struct kit *k)
{
    kit_open_file(k);
    k->time_ms = 1800000000000;
    RUN(k, "CALL changes.enable_keys('app')", FEEDS_FROM_ONE);
}

/* The records behind the first reset, with a blank between them and without their double quotes. */
static void expect_records(struct kit *k, const char *expected)
{
    char shown[1000];

    snprintf(shown, sizeof shown, "rows r | '%s'", expected);
    expect_read(k,
                "SELECT ifnull(group_concat(replace(body, '\"', ''), ' '), '') AS r FROM (SELECT body FROM "
                "log_records WHERE log = 'changes.quorate_kv/617070' AND position > 1 ORDER BY position)",
                shown);
}

/* The position and op of each row of the call with these ARGUMENTS. */
static void expect_follow(struct kit *k, const char *arguments, const char *expected)
{
    char sql[300], found[300] = "";

    snprintf(sql, sizeof sql, "CALL changes.follow(%s)", arguments);
    const char *shown = kit_query(k, sql);
    for (const char *row = shown; (row = strstr(row, " | ")) != NULL; row++) {
        const char *op = strchr(row, '\'') + 1;
        size_t n = strlen(found);

        snprintf(found + n, sizeof found - n, "%s%.*s %.*s", n > 0 ? ", " : "", (int)strcspn(row + 3, ","),
                 row + 3, (int)strcspn(op, "'"), op);
    }
    assert_string_equal(found[0] != '\0' ? found : shown, expected);
}

KIT_TEST(commands_and_procedures_record_puts_and_deletes_of_the_namespace_alone, set_up)
{
    kit_put(k, "app", "a", "one");
    kit_put(k, "App", "a", "other");
    kit_put(k, "app2", "a", "other");
    RUN(k, "CALL kv.put('app', 'a', '{}')", "CALL kv.put('other', 'a', '{}')",
        "CALL kv.touch('app', 'a', '1h')");
    kit_answer(k, delete_command("app", "a", KV_ALWAYS, 0));
    RUN(k, "CALL kv.put('app', x'ff', '')", "CALL kv.delete('app', x'ff')");

    expect_records(
        k, "{op:put,key:a,version:1,value:b25l} {op:put,key:a,version:2,value:e30=} {op:delete,key:a} "
           "{op:put,key_base64:/w==,version:3,value:} {op:delete,key_base64:/w==}");
}

KIT_TEST(a_write_that_is_refused_or_taken_back_has_no_record, set_up)
{
    expect_answer(k, put_command("app", "a", "one", KV_IF_PRESENT, 0), "put refused v0");
    kit_answer(k, delete_command("app", "a", KV_ALWAYS, 0));
    kit_answer(k, TOGETHER("CALL kv.put('app', 'a', 'x')", "SELECT assert(0, 'conflict', 'no')"));
    expect_records(k, "");

    kit_answer(k, EXECUTE("CALL kv.put('app', 'b', 'x'); SELECT assert(0, 'conflict', 'no')"));
    kit_answer(k, EXECUTE("CALL kv.put('app', 'b', 'y')"));
    expect_records(k, "{op:put,key:b,version:1,value:eQ==}");
}

KIT_TEST(an_expired_key_is_deleted_by_the_sweep_or_replaced_by_one_put, set_up)
{
    RUN(k, "CALL kv.put('app', 'a', 'x', ttl => '1m')", "CALL kv.put('app', 'b', 'x', ttl => '1m')");
    k->time_ms += 60000;
    kit_put(k, "app", "a", "y");
    RUN(k, "CALL kv.sweep()");

    expect_records(k, "{op:put,key:a,version:1,value:eA==} {op:put,key:b,version:1,value:eA==} "
                      "{op:put,key:a,version:2,value:eQ==} {op:delete,key:b}");
}

KIT_TEST(a_large_value_is_left_out, set_up)
{
    RUN(k, "CALL kv.put('app', 'a', zeroblob(786433))");

    expect_records(k, "{op:put,key:a,version:1,large:true}");
}

KIT_TEST(recording_outlasts_a_restart_and_begins_with_a_reset_after_a_pause, set_up)
{
    kit_reopen(k);
    kit_put(k, "app", "a", "x");
    expect_write(k, "CALL changes.disable_keys('app')", "rows ns | 'app'");
    kit_put(k, "app", "missed", "x");
    expect_read(k, "CALL changes.follow(ns => 'app')", "error not_found: ...changes.enable_keys");
    expect_write(k, "CALL changes.enable_keys('app')", "rows position | 3");

    expect_records(k, "{op:put,key:a,version:1,value:eA==} {op:reset}");
}

KIT_TEST(a_put_whose_record_cannot_be_written_changes_nothing, set_up)
{
    RUN(k, "CREATE TRIGGER refuses BEFORE INSERT ON log_records BEGIN SELECT RAISE(ABORT, 'no'); END");

    kit_add(k, put_command("app", "a", "x", KV_ALWAYS, 0));
    kit_add(k, put_command("other", "a", "x", KV_ALWAYS, 0));
    expect_results(k, "failed ...", "put done v1", NULL);

    expect_answer(k, get_command("app", "a"), "get none");
}

KIT_TEST(older_rules_record_no_keys_and_their_store_does_after_the_upgrade, kit_open_file)
{
    k->command_version = COMMAND_VERSION_1;
    RUN(k, "CALL log.append('l', 'x')", "INSERT INTO log_changes VALUES('quorate_kv/617070')");
    expect_write(k, "CALL changes.enable_keys('app')", "error not_found: ...");
    kit_put(k, "app", "a", "x");
    RUN(k, "CALL kv.put('app', 'b', 'x')");
    expect_records(k, "");

    k->command_version = COMMAND_VERSION_2;
    kit_put(k, "app", "c", "x");
    expect_records(k, "{op:put,key:c,version:1,value:eA==}");
}

KIT_TEST(following_a_prefix_skips_other_keys_and_says_where_to_go_on, set_up)
{
    kit_put(k, "app", "a/1", "x");
    kit_put(k, "app", "b/1", "x");
    kit_put(k, "app", "a", "x");
    kit_answer(k, delete_command("app", "a/1", KV_ALWAYS, 0));

    expect_follow(k, "ns => 'app', prefix => 'a/'", "1 reset, 2 put, 5 delete, 5 end");
    expect_follow(k, "ns => 'app', prefix => 'a/', from => 3, max => 2", "4 more");
    expect_follow(k, "ns => 'app', from => '2', bytes => 1", "2 put, 2 more");
    expect_follow(k, "ns => 'app', from => 'latest'", "5 end");
    expect_read(k, "CALL changes.position(ns => 'app')", "rows position | 6");
}

KIT_TEST(a_lost_position_is_a_reset_to_the_end_of_changes_or_to_the_beginning_of_a_log, set_up)
{
    RUN(k, "CREATE TABLE t(a)", "CALL changes.enable('t')", FEEDS_FROM_ONE,
        "INSERT INTO t VALUES(1), (2), (3)", "CALL log.trim('changes.t', count => 2)");

    expect_follow(k, "'T', from => 3", "3 put, 4 put, 4 end");
    expect_follow(k, "'t', from => 2", "4 reset, 4 end");
    expect_follow(k, "'t'", "4 reset, 4 end");
    expect_follow(k, "'t', from => 6", "4 reset, 4 end");
    expect_follow(k, "log => 'changes.t', from => 2", "2 reset, 3 append, 4 append, 4 end");
    expect_follow(k, "log => 'changes.t'", "3 append, 4 append, 4 end");
    expect_follow(k, "log => 'none'", "0 end");
}

KIT_TEST(wrong_arguments_are_refused, set_up)
{
    expect_write(k, "CALL changes.enable_keys('a/b')", "error invalid: ...namespace...");
    expect_read(k, "CALL changes.follow()", "error invalid: ...one of...");
    expect_read(k, "CALL changes.position(ns => 'app', log => 'l')", "error invalid: ...one of...");
    expect_read(k, "CALL changes.follow(log => 'l', prefix => 'a')", "error invalid: prefix...");
    expect_read(k, "CALL changes.follow(log => 'l', from => 'newest')", "error invalid: from...");
    expect_read(k, "CALL changes.follow(log => 'l', from => -1)", "error invalid: from...");
    expect_read(k, "CALL changes.follow(log => 'l', max => 0)", "error invalid: max...");
    expect_read(k, "CALL changes.follow('quorate_kv/617070')", "error not_found: ...");
}
