/* Which jobs the leader calls again at once. The table t has 1,100 rows, and each call adds one to calls. */
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/unit/cluster/cluster.h"

#define SOME(condition) "(SELECT id FROM t WHERE " condition " LIMIT 1000)"

static const char *ask(enum command_op op, const char *sql)
{
    expect_done(ask_sql(&client.a, cluster_leader(), op, sql));
    return client.a.shown;
}

static void execute(const char *sql)
{
    if (strstr(ask(COMMAND_SQL_EXECUTE, sql), "error") != NULL) {
        fail_msg("%s: %s", sql, client.a.shown);
    }
}

static void deploy(const char *name, const char *body)
{
    char *sql = sqlite3_mprintf("CALL job.deploy(%Q, %Q)", name, body);

    execute(sql);
    sqlite3_free(sql);
}

static int set_up(void **state)
{
    cluster_new(31);
    group_init(&cluster, cluster.sim, 1);
    cluster_settled();
    execute(
        "CREATE TABLE t(id INTEGER PRIMARY KEY, n, done); CREATE TABLE u(id INTEGER PRIMARY KEY, n, done);"
        "CREATE TABLE calls(at); CREATE TABLE counter(runs); INSERT INTO counter VALUES (0);"
        "CREATE VIEW todo AS SELECT id FROM t WHERE done = 0");
    return 0;
}

/* BODY is the job, with this SCHEDULE. U_ROWS: how many rows u has at first. */
static void expect_run(const char *schedule, unsigned u_rows, const char *body, unsigned calls)
{
    char sql[1000], expected[20];

    snprintf(sql, sizeof sql,
             "DELETE FROM t; DELETE FROM u; DELETE FROM calls; WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL"
             " SELECT i + 1 FROM n WHERE i < 1100) INSERT INTO t SELECT i, 100, 0 FROM n;"
             "INSERT INTO u SELECT * FROM t LIMIT %u",
             u_rows);
    execute(sql);
    snprintf(sql, sizeof sql, "INSERT INTO calls VALUES (1); %s", body);
    deploy("j", sql);
    snprintf(sql, sizeof sql, "CALL job.set('j', %s)", schedule);
    execute(sql);
    cluster_run_ms(*schedule == '\'' ? 3000 : 8000);

    snprintf(expected, sizeof expected, "rows %u,1", calls);
    if (strcmp(ask(COMMAND_SQL_QUERY, "SELECT (SELECT count(*) FROM calls), ran_at > 0 AND error IS NULL"
                                      " FROM stored_jobs WHERE name = 'j'"),
               expected) != 0) {
        fail_msg("%s: %s", body, client.a.shown);
    }
    execute("CALL job.set('j', 0)");
    cluster_run_ms(1500);
}

/* Forward, to a TIME of the same day. */
static void set_clock(const char *time)
{
    char sql[200];

    snprintf(sql, sizeof sql,
             "SELECT unixepoch(date(now_ms() / 1000, 'unixepoch') || ' %s') * 1000 - now_ms()", time);
    sim_node_wall_jump(cluster.nodes[0].machine,
                       strtoll(ask(COMMAND_SQL_QUERY, sql) + strlen("rows "), NULL, 10));
}

static void expect_calls(const char *body, unsigned calls)
{
    expect_run("'1d'", 0, body, calls);
}

CLUSTER_TEST(a_job_that_changes_all_rows_runs_once_whatever_its_schedule, set_up)
{
    set_clock("22:13:56");
    expect_run("at => '22:14'", 0, "UPDATE t SET n = n - 1", 1);
    set_clock("22:14:56");
    expect_run("cron => '15 22 * * *'", 0, "UPDATE t SET n = n - 1", 1);
    expect_calls("UPDATE t SET n = n - 1", 1);
    expect_calls("REPLACE INTO u SELECT * FROM t", 1);
}

CLUSTER_TEST(a_limit_that_chooses_no_batch_does_not_count, set_up)
{
    expect_calls("UPDATE t SET n = n - 1 /* LIMIT 1000 */ WHERE n > 0 AND 'delete limit 1000' <> ''", 1);
    expect_calls("UPDATE t SET n = n - (SELECT 1 FROM t WHERE n > 0 LIMIT 1000) WHERE n > 0", 1);
    expect_calls("UPDATE t SET n = n - 1 WHERE n >= (SELECT n FROM t WHERE n > 0 ORDER BY n LIMIT 1)", 1);
    expect_calls("UPDATE t SET n = n - 1 WHERE id NOT IN " SOME("n > 0"), 1);
    expect_calls("UPDATE t SET n = n - 1 WHERE id IN (SELECT id FROM t WHERE n > 0 LIMIT 5000)", 1);
    expect_calls("UPDATE t SET n = n - 1 WHERE id IN (SELECT id FROM t WHERE n > 0 LIMIT -1)", 1);
}

CLUSTER_TEST(a_job_that_would_find_the_same_rows_again_runs_once, set_up)
{
    expect_calls("UPDATE t SET n = n - 1 WHERE id IN (SELECT id FROM t WHERE done = 0 ORDER BY n LIMIT 1000)",
                 1);
    expect_calls("DELETE FROM u; INSERT INTO u SELECT * FROM t ORDER BY n LIMIT 1000", 1);
    expect_calls("REPLACE INTO t SELECT id, n - 1, 0 FROM t WHERE done = 0 LIMIT 1000", 1);
    expect_calls("INSERT INTO u SELECT * FROM t LIMIT 1000; DELETE FROM u", 1);
}

CLUSTER_TEST(a_deletion_does_not_repeat_other_work, set_up)
{
    expect_calls("DELETE FROM t WHERE id IN (SELECT id FROM t LIMIT 5); UPDATE t SET n = n - 1", 1);
    expect_run("'1d'", 1100, "UPDATE counter SET runs = runs + 1; DELETE FROM u WHERE done = 0", 1);
    expect_run("'1d'", 1100, "UPDATE u SET n = n - 1; DELETE FROM t WHERE id IN " SOME("1"), 1);
}

CLUSTER_TEST(a_job_that_deletes_in_batches_goes_on, set_up)
{
    expect_calls("UPDATE counter SET runs = runs + 1; DELETE FROM main.\"T\" WHERE id IN " SOME("1"), 2);
    expect_calls("DELETE FROM t WHERE id < (SELECT min(id) + 1000 FROM t)", 2);
    expect_calls("INSERT INTO u SELECT * FROM t LIMIT 1000; DELETE FROM t WHERE id IN (SELECT id FROM u)", 2);
}

CLUSTER_TEST(a_job_with_a_limit_goes_on_while_it_finds_other_rows, set_up)
{
    expect_calls("UPDATE OR IGNORE t SET (n, done) = (0, 1) WHERE id IN " SOME("NOT t.done"), 2);
    expect_calls(
        "WITH b AS (SELECT id FROM todo LIMIT 10 * 100) UPDATE t SET done = 1 FROM b WHERE b.id = t.id", 2);
    expect_calls("INSERT INTO u SELECT * FROM t WHERE id NOT IN (SELECT id FROM u) LIMIT 1000", 2);
    expect_calls("DELETE FROM u; INSERT INTO u SELECT * FROM t WHERE done = 0 LIMIT 1000;"
                 "UPDATE t SET done = 1 WHERE id IN (SELECT id FROM u)",
                 2);
    expect_calls("UPDATE t SET n = n - 50; SELECT max(n) > 0 AS more FROM t", 2);
}

CLUSTER_TEST(called_procedures_count_as_part_of_the_job, set_up)
{
    deploy("fee", "UPDATE t SET n = n - 1");
    deploy("step", "DELETE FROM t WHERE id IN " SOME("1"));
    deploy("outer", "CALL step()");
    expect_calls("DELETE FROM u WHERE id IN (SELECT id FROM u LIMIT 1000); CALL fee()", 1);
    expect_calls("CALL outer()", 2);

    deploy("j.ready", "SELECT min(0 * id), json_group_array(id) AS ids FROM " SOME("done = 0"));
    expect_calls("UPDATE t SET done = 1 WHERE id IN (SELECT value FROM json_each(:ids))", 2);
}
