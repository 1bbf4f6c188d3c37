/* Usage: corrections and roll-ups (storage/stores/usage.sql). */
#include "tests/unit/storage/kit.h"

#define NUMBERS(n) "WITH RECURSIVE c(x) AS (VALUES (1) UNION ALL SELECT x + 1 FROM c WHERE x < " #n ") "

static void set_up(struct kit *k)
{
    kit_open_file(k);
    k->time_ms = 1800000000000;
    k->tick_ms = 0;
}

static void roll_up_all(struct kit *k)
{
    RUN(k, "CALL usage.configure('1d')");
    k->time_ms += 86400000;
    expect_write(k, "CALL usage.sweep()", "rows changed,more | ...,0");
    expect_read(k, "SELECT count(*) FROM usage_records", "... | 0");
}

KIT_TEST(a_correction_changes_what_it_names, set_up)
{
    RUN(k, "CALL usage.record('r', 'a', '{\"n\":1,\"old\":2}', 't', 'c', 5)",
        "CALL usage.record('s', 'a', '{\"n\":10}', at => 6)");

    expect_write(k, "CALL usage.correct('r', '{\"n\":\"8000000000000.000001\"}')", "... | 'r'");
    expect_read(k, "SELECT metric, millionths FROM usage_values ORDER BY record",
                "... | 'n',8000000000000000001 | 'n',10000000");
    RUN(k, "CALL usage.correct('r', '{\"n\":3}')",
        "CALL usage.correct('r', consumer_id => 'd', at => '1970-01-02')");
    expect_read(k, "CALL usage.query('a', 7)", "...metrics | 'r','t','d',86400000,'{\"n\":3}'");
    RUN(k, "CALL usage.correct('r', agent_id => 'b', task_id => 'u')");
    expect_write(k, "CALL usage.record('r', 'a', '{\"n\":1}')", "... | 'r',0");
    expect_read(k, "CALL usage.query('b')", "...metrics | 'r','u','d',86400000,'{\"n\":3}'");
    expect_read(k, "CALL usage.total()", "...tasks | NULL,'n',13,2,NULL,1");
}

KIT_TEST(a_wrong_correction_changes_nothing, set_up)
{
    RUN(k, "CALL usage.record('r', 'a', '{\"n\":1}')");

    expect_write(k, "CALL usage.correct('none', '{}')", "error not_found: ...none...");
    expect_write(k, "CALL usage.correct('r', '[1]')", "error invalid: metrics...");
    expect_write(k, "CALL usage.correct('r', '{\"n\":\"much\"}')", "error invalid: ...no number");
    expect_write(k, "CALL usage.correct('r', '{\"n\":1e13}')", "error invalid: ...below...");
    expect_write(k, "CALL usage.correct('r', '{}', at => -1)", "error invalid: at...");
    expect_read(k, "CALL usage.total()", "...tasks | NULL,'n',1,1,NULL,0");
}

KIT_TEST(a_deleted_record_no_longer_counts, set_up)
{
    RUN(k, "CALL usage.record('r', 'a', '{\"n\":1}')", "CALL usage.record('s', 'a', '{\"n\":10}')");

    expect_write(k, "CALL usage.delete('r')", "rows id... | 'r'");
    expect_write(k, "CALL usage.delete('r')", "rows id:TEXT");
    expect_read(k, "CALL usage.total()", "...tasks | NULL,'n',10,1,NULL,0");
    expect_read(k, "SELECT count(*) FROM usage_values", "... | 1");
}

/* The answer to SQL with 0 for each NULL: without task ids, the number of tasks is 0, or NULL after a
 * roll-up. */
static const char *null_as_0(struct kit *k, const char *sql)
{
    assert_ptr_equal(kit_query(k, sql), k->shown);
    for (char *at; (at = strstr(k->shown, "NULL")) != NULL;) {
        *at = '0';
        memmove(at + 1, at + 4, strlen(at + 4) + 1);
    }
    return k->shown;
}

/* Two stores get the same records. One of them rolls up, also into hours that have sums already. */
KIT_TEST(totals_are_the_same_with_and_without_roll_ups, set_up)
{
    static const char *const questions[] = {
        "CALL usage.total()",
        "CALL usage.total(period => 'hour', by => 'consumer_id')",
        "CALL usage.total(period => 'day', by => 'agent_id')",
        "CALL usage.total('0', period => 'month')",
        "CALL usage.total(consumer_id => 1, period => 'hour')",
        "CALL usage.total(1, 2, from => '2026-01-31T23', to => '2026-02-01T01')",
        "CALL usage.total(from => '2026-02')",
        "CALL usage.summary('0')",
        "CALL usage.summary(1, 'hour', to => '2026-02-01T01')",
    };
    static const char *const metrics[] = {
        "{\"tokens\":7,\"bytes\":8999999999999}", "{\"tokens\":3,\"tokens_in\":1,\"tokens_out\":2}", "{}",
        "{\"duration_ms\":0.999999,\"api_calls\":1}", "{\"duration_ms\":\"-2.5\",\"bytes\":8999999999999}"};
    static struct kit plain;
    char sql[200];

    set_up(&plain);
    RUN(k, "CALL usage.configure('1m')");
    for (int i = 0; i < 140; i++) {
        snprintf(sql, sizeof sql,
                 "CALL usage.record(%d, %d, '%s', NULL, nullif(%d, 0), 1769896800000 + %d * 1700000)", i,
                 i % 2, metrics[i % 5], i % 3, i % 7);
        RUN(k, sql, "CALL usage.sweep()");
        RUN(&plain, sql);
        k->time_ms += 2000;
    }

    expect_read(k, "SELECT count(*), (SELECT count(*) FROM stored_usage_hours) FROM usage_records",
                "... | 30,18");
    for (size_t i = 0; i < sizeof questions / sizeof questions[0]; i++) {
        const char *expected = null_as_0(&plain, questions[i]);

        assert_non_null(strchr(expected, '|'));
        assert_string_equal(null_as_0(k, questions[i]), expected);
    }
    kit_end(&plain);
}

KIT_TEST(a_record_is_rolled_up_by_the_time_of_its_call, set_up)
{
    RUN(k, "CALL usage.record('r', 'a', '{\"n\":1}', 't', at => '2020-01-01T10:30')");
    expect_write(k, "CALL usage.sweep()", "... | 0,0");
    expect_read(k, "CALL usage.sweep.ready()", "... | NULL");
    expect_write(k, "CALL usage.configure('1h')", "... | 3600000");
    expect_read(k, "CALL usage.sweep.ready()", "... | 1800003600000");
    k->time_ms += 3599999;
    expect_write(k, "CALL usage.sweep()", "... | 0,0");
    RUN(k, "CALL usage.record('s', 'a', '{\"n\":2}', 'u', at => '2020-01-02')");

    k->time_ms += 1;
    expect_write(k, "CALL usage.sweep()", "... | 1,0");

    expect_read(k, "CALL usage.total(period => 'day')",
                "...tasks | '2020-01-01','n',1,1,NULL,NULL | '2020-01-02','n',2,1,NULL,1");
    expect_read(k, "CALL usage.total(by => 'task_id')",
                "...tasks | NULL,'n',1,1,NULL,NULL | NULL,'n',2,1,'u',1");
    expect_read(k, "CALL usage.summary('a', 'day')",
                "...records | '2020-01-01',0,0,0,NULL,1 | '2020-01-02',0,0,0,1,1");
    expect_read(k, "CALL usage.total(to => '2020-01-01T10:01')", "...tasks | NULL,'n',1,1,NULL,NULL");
    expect_write(k, "CALL usage.correct('r', '{}')", "error not_found: ...rolled up...");
    expect_write(k, "CALL usage.configure('0s')", "error invalid: keep...");
    expect_write(k, "CALL usage.configure('-1')", "... | NULL");
    k->time_ms += 3600000;
    expect_write(k, "CALL usage.sweep()", "... | 0,0");
}

KIT_TEST(a_sweep_takes_a_limited_number_of_records_and_values, set_up)
{
    RUN(k, "CALL usage.configure('1s')",
        NUMBERS(1600) "INSERT INTO usage_records SELECT x, x, 'a', NULL, NULL, 0 FROM c",
        NUMBERS(10) "INSERT INTO usage_values SELECT number, x, 1000000 FROM usage_records, c WHERE number > "
                    "1000");

    expect_write(k, "CALL usage.sweep()", "... | 1000,1");
    expect_write(k, "CALL usage.sweep()", "... | 500,1");
    expect_write(k, "CALL usage.sweep()", "... | 100,0");
    expect_read(k, "CALL usage.total()", "...tasks | NULL,'1',600,600,NULL,NULL | ...");
}

KIT_TEST(roll_ups_beyond_64_bits_do_not_overflow, set_up)
{
    RUN(k, "CALL usage.record('r', 'a', '{\"n\":8000000000000}', at => 0)");
    roll_up_all(k);
    RUN(k, "UPDATE stored_usage_sums SET millions = millions * 9999999, records = 9999999",
        "CALL usage.record('s', 'a', '{\"n\":8000000000000}', at => 0)");
    roll_up_all(k);

    expect_read(k, "CALL usage.total()", "...tasks | NULL,'n',8e+19,10000000,NULL,NULL");
    RUN(k, "DELETE FROM stored_usage_hours");
    expect_read(k, "SELECT count(*) FROM stored_usage_sums", "... | 0");
}

KIT_TEST(records_of_rules_1_are_added_corrected_and_rolled_up, set_up)
{
    k->command_version = COMMAND_VERSION_1;
    RUN(k, "CALL usage.record('r', 'a', '{\"tokens\":1}')",
        "CALL usage.record('early', 'a', '{\"tokens\":9}', NULL, NULL, -1)");
    expect_write(k, "CALL usage.delete('r')", "error not_found: ...");
    k->command_version = COMMAND_VERSION_MAX;
    RUN(k, "CREATE TABLE upgraded(a)");

    expect_read(k, "CALL usage.total()", "...tasks | NULL,'tokens',1,1,NULL,0");
    expect_read(k, "CALL usage.summary('a')", "...records | NULL,1,0,0,0,1");
    expect_read(k, "CALL usage.sweep.ready()", "... | NULL");
    RUN(k, "CALL usage.correct('r', '{\"tokens\":2}')");
    roll_up_all(k);
    expect_read(k, "CALL usage.total()", "...tasks | NULL,'tokens',2,1,NULL,NULL");
}
