/* Procedures that the leader calls at times of the day. The simulated clock begins at 22:13:20. */
#include <stdio.h>

#include "cluster/replica/replica_status.h"
#include "tests/unit/cluster/cluster.h"

enum { MINUTE_MS = 60 * 1000 };

#define CALLS "SELECT group_concat(strftime('%H:%M', at / 1000, 'unixepoch'), ' ') FROM calls"

static const char *ask(enum command_op op, const char *sql)
{
    expect_done(ask_sql(&client.a, cluster_settled(), op, sql));
    return client.a.shown;
}

static void execute(const char *sql)
{
    if (strncmp(ask(COMMAND_SQL_EXECUTE, sql), "error", 5) == 0) {
        fail_msg("%s: %s", sql, client.a.shown);
    }
}

static void expect(const char *sql, const char *shown)
{
    assert_string_equal(ask(COMMAND_SQL_QUERY, sql), shown);
}

/* With the procedure "note", which records the time of each call. */
static void start(unsigned nodes)
{
    cluster_new(29);
    group_init(&cluster, cluster.sim, nodes);
    execute("CREATE TABLE calls(at)");
    execute("CALL job.deploy('note', 'INSERT INTO calls VALUES (now_ms())')");
}

static int one_node(void **state)
{
    start(1);
    return 0;
}

static int three_nodes(void **state)
{
    start(3);
    return 0;
}

/* Runs until the given seconds behind 22:MINUTE, by a clock that is right. */
static void run_until(uint64_t minute, uint64_t seconds)
{
    cluster_run_ms((minute * 60 + seconds - (13 * 60 + 20)) * 1000 - sim_now_us(cluster.sim) / 1000);
}

static void move_clocks(unsigned nodes, int64_t ms)
{
    for (unsigned i = 0; i < nodes; i++) {
        sim_node_wall_jump(cluster.nodes[i].machine, ms);
    }
}

CLUSTER_TEST(a_job_runs_at_its_times_and_writes_nothing_between_them, one_node)
{
    execute("CALL job.set('note', cron => '15,17 23 * * * +01:00')");
    uint64_t index = client.a.index;

    run_until(19, 0);

    expect(CALLS, "rows 22:15 22:17");
    expect("SELECT max(at % 60000) < 1000 FROM calls", "rows 1");
    assert_int_equal(status_of(cluster_settled()).log_last, index + 2);
}

CLUSTER_TEST(times_that_were_missed_without_a_leader_give_one_call, three_nodes)
{
    execute("CALL job.set('note', cron => '* * * * *')");
    cluster_kill();
    run_until(17, 10);

    cluster_boot();
    run_until(18, 10);

    expect(CALLS, "rows 22:17 22:18");
}

/* The last entry of the leader is the call. */
static bool has_sent_call(uint64_t before)
{
    unsigned have = 0;

    for (unsigned i = 0; i < 3; i++) {
        have += status_of(&cluster.nodes[i]).log_last > before;
    }
    return have == 3;
}

CLUSTER_TEST(a_new_leader_does_not_repeat_a_call_that_it_has_not_applied_yet, three_nodes)
{
    execute("CALL job.set('note', at => '22:14')");
    uint64_t index = client.a.index;
    CLUSTER_UNTIL(has_sent_call(index));

    group_kill(cluster_leader());
    run_until(15, 0);

    expect(CALLS, "rows 22:14");
    assert_int_equal(cluster_said(NULL, "job_failed", NULL), 0);
}

CLUSTER_TEST(a_new_leader_whose_clock_is_behind_does_not_repeat_a_call, three_nodes)
{
    execute("CALL job.set('note', at => '22:14')");
    run_until(14, 5);

    group_kill(cluster_settled());
    move_clocks(3, -20000);
    run_until(15, 0);

    expect(CALLS, "rows 22:14");
}

CLUSTER_TEST(a_clock_that_is_set_back_just_before_the_time_gives_one_call_at_the_time, one_node)
{
    execute("CALL job.set('note', at => '22:14')");
    run_until(13, 59);

    move_clocks(1, -10000);
    run_until(15, 0);

    expect(CALLS, "rows 22:14");
    assert_int_equal(cluster_said(NULL, "job_failed", NULL), 0);
}

CLUSTER_TEST(a_clock_that_was_years_ahead_does_not_stop_a_job, one_node)
{
    const int64_t years_ms = INT64_C(3650) * 24 * 60 * MINUTE_MS;

    move_clocks(1, years_ms);
    execute("CALL job.set('note', at => '22:15')");
    move_clocks(1, -years_ms);
    run_until(16, 0);

    expect(CALLS, "rows 22:13 22:15");
}

CLUSTER_TEST(a_call_that_fails_says_why_and_the_next_one_comes_at_the_next_time, one_node)
{
    execute("CALL job.set('note', cron => '* * * * *')");
    execute("ALTER TABLE calls RENAME TO other");
    run_until(14, 30);
    expect("SELECT error FROM stored_jobs", "rows no such table: calls");
    assert_int_equal(cluster_said(NULL, "job_failed", NULL), 1);

    execute("ALTER TABLE other RENAME TO calls");
    run_until(15, 30);

    expect(CALLS, "rows 22:15");
    expect("SELECT error IS NULL FROM stored_jobs", "rows 1");
}

CLUSTER_TEST(the_log_has_no_value_from_the_error_of_a_job, one_node)
{
    const char *line = "";
    execute("CALL job.set('note', cron => '* * * * *')");
    execute("UPDATE stored_procedures SET body = 'SELECT json_set(''{}'', ''Ada'', 1)'");
    run_until(14, 30);
    assert_int_equal(cluster_said(NULL, "job_failed", &line), 1);
    assert_null(strstr(line, "Ada"));
    execute("UPDATE stored_procedures SET body = 'SELECT assert(0, ''late'', ''Ada has not paid'')'");
    run_until(15, 30);

    expect("SELECT error FROM stored_jobs", "rows late: Ada has not paid");
    assert_int_equal(cluster_said(NULL, "job_failed", &line), 2);
    assert_non_null(strstr(line, "error=\"late: ?\""));
}

CLUSTER_TEST(a_time_at_which_nothing_is_ready_passes_without_a_call, one_node)
{
    execute("CALL job.deploy('note.ready', 'SELECT unix_ms(''2023-11-14T22:14:30'')')");
    execute("CALL job.set('note', cron => '* * * * *')");

    run_until(15, 30);

    expect(CALLS, "rows 22:15");
}

CLUSTER_TEST(a_new_leader_ends_the_work_of_a_time, three_nodes)
{
    execute("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 9500) INSERT INTO calls"
            " SELECT i FROM n");
    execute(
        "CALL job.deploy('sweep', 'DELETE FROM calls WHERE rowid IN (SELECT rowid FROM calls LIMIT 1000)')");
    execute("CALL job.set('sweep', at => '22:14')");
    uint64_t index = client.a.index;
    struct group_node *leader = cluster_leader();
    CLUSTER_UNTIL(status_of(leader).log_last == index + 3);

    group_kill(leader);
    run_until(14, 30);

    expect("SELECT count(*) FROM calls", "rows 0");
    expect("SELECT datetime(next_at / 1000, 'unixepoch') FROM stored_job_times", "rows 2023-11-15 22:14:00");
}
