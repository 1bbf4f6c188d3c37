/* Streams and open transactions on a whole cluster: the write lock, failed transactions, and retries. */
#include <sqlite3.h>

#include "cluster/integrity/fence.h"
#include "cluster/replica/replica_status.h"
#include "cluster/requests/key_clock.h"
#include "cluster/streams/stream_request.h"
#include "cluster/streams/streams.h"
#include "storage/execute/idempotency.h"
#include "tests/unit/cluster/streamer.h"

enum { LOCK_LIMIT_MS = 5000, TIMEOUT_MS = 10000 };

static struct streamer a, b, copy;
static struct group_node *leader, *follower, *other;

static void expect_rows(const char *shown)
{
    expect_shown(ask_sql(&client.d, cluster_leader(), COMMAND_SQL_QUERY, "SELECT group_concat(x) FROM t"),
                 shown);
}

static int set_up_clients(void)
{
    leader = cluster_settled();
    follower = cluster_follower(0);
    other = cluster_follower(1);
    a = (struct streamer){.stream.id = {1}, .request.body.timeout_ms = TIMEOUT_MS};
    b = (struct streamer){.stream.id = {2}, .request.body.timeout_ms = TIMEOUT_MS};
    assert_int_equal(run(&a, follower, "CREATE TABLE t (x UNIQUE); INSERT INTO t VALUES (1)"), 0);
    return 0;
}

static int set_up(void **state)
{
    cluster_set_up_encrypted(state);
    return set_up_clients();
}

CLUSTER_TEST(a_write_waits_for_the_open_transaction_and_a_put_does_not, set_up)
{
    run(&a, follower, "BEGIN; UPDATE t SET x = x + 1");

    ask_sql(&client.a, other, COMMAND_SQL_EXECUTE, "UPDATE t SET x = x * 10");
    expect_done(ask_put(&client.b, other, "key", "value"));
    expect_done(ask_sql(&client.c, other, COMMAND_SQL_REQUEST, "CALL queue.put('q', 'body')"));
    cluster_run_ms(1000);

    assert_int_equal(run(&a, other, "COMMIT"), 0);
    expect_done(&client.a);
    expect_rows("rows 20");
}

static void commit_at_once(struct stream_request *request, const struct stream_answer *answer)
{
    answered(request, answer);
    ask_stream(&a, leader, "COMMIT");
}

CLUSTER_TEST(a_client_may_send_its_next_request_from_the_callback_of_a_response, set_up)
{
    ask_stream(&a, leader, "BEGIN; INSERT INTO t VALUES (2)")->request.done = commit_at_once;

    assert_int_equal(code_of(&a), 0);

    expect_rows("rows 1,2");
}

CLUSTER_TEST(a_transaction_begins_after_the_writes_that_waited, set_up)
{
    run(&a, leader, "BEGIN");
    ask_stream(&b, leader, "BEGIN; SELECT x FROM t");
    ask_sql(&client.a, leader, COMMAND_SQL_EXECUTE, "UPDATE t SET x = 7");
    cluster_run_ms(100);

    run(&a, leader, "ROLLBACK");

    assert_int_equal(code_of(&b), 0);
    assert_int_equal(b.value, 7);
}

CLUSTER_TEST(a_waiting_transaction_never_begins_after_its_client_has_sent_another_request, set_up)
{
    run(&a, leader, "BEGIN");
    copy = b;
    ask_stream(&b, follower, "BEGIN; INSERT INTO t VALUES (2)");
    cluster_run_ms(100);

    ask_stream(&copy, follower, "BEGIN READONLY");
    cluster_run_ms(1000);

    assert_int_equal(copy.error, Q_CONFLICT);
    assert_false(b.waits);
    assert_int_equal(run(&a, leader, "COMMIT"), 0);
    ask_stream(&a, leader, "INSERT INTO t VALUES (3)");
    cluster_run_ms(LOCK_LIMIT_MS / 2);
    assert_false(a.waits);
    expect_rows("rows 1,3");
}

CLUSTER_TEST(a_transaction_that_has_lost_the_write_lock_refuses_all_until_its_end, set_up)
{
    run(&a, follower, "BEGIN; INSERT INTO t VALUES (2)");

    assert_int_equal(run(&b, other, "INSERT INTO t VALUES (3)"), 0);

    assert_int_equal(run(&a, follower, "INSERT INTO t VALUES (4)"), SQLITE_ABORT);
    assert_int_equal(a.stream.failure, STREAM_LOCK_OVERDUE);
    assert_int_equal(run(&a, other, "INSERT INTO t VALUES (5)"), SQLITE_ABORT);
    assert_int_equal(run(&a, leader, "COMMIT"), SQLITE_ABORT);
    assert_int_equal(run(&a, leader, "INSERT INTO t VALUES (6)"), 0);
    expect_rows("rows 1,3,6");
}

CLUSTER_TEST(a_client_that_has_made_others_wait_backs_off_for_as_long, set_up)
{
    run(&a, leader, "BEGIN");
    run(&b, leader, "INSERT INTO t VALUES (2)");
    run(&a, leader, "ROLLBACK");

    ask_stream(&a, leader, "BEGIN");
    cluster_run_ms(LOCK_LIMIT_MS / 2);

    assert_int_equal(run(&b, leader, "BEGIN; INSERT INTO t VALUES (3); COMMIT"), 0);
    assert_true(a.waits);
    assert_int_equal(code_of(&a), 0);
}

CLUSTER_TEST(a_transaction_that_is_stopped_in_a_statement_releases_the_write_lock_at_once, set_up)
{
    run(&a, leader, "BEGIN");
    copy = a;
    copy.stream.request++;
    ask_stream(&a, leader, "UPDATE t SET x = 2");

    ask_stream(&copy, leader, "SELECT 1"); /* the client has continued without the response */

    assert_null(replica_check_state(leader->replica));
    assert_int_equal(code_of(&copy), SQLITE_ABORT);
    CLUSTER_UNTIL(!a.waits);
    expect_rows("rows 1");
}

CLUSTER_TEST(a_write_that_times_out_in_the_log_releases_the_write_lock, set_up)
{
    cluster_cut(leader, true);
    client.a.request.timeout_ms = 100;
    expect_failed(ask_sql(&client.a, leader, COMMAND_SQL_EXECUTE, "UPDATE t SET x = 2"), Q_UNKNOWN, NULL);
    cluster_cut(leader, false);

    assert_int_equal(run(&a, leader, "BEGIN; SELECT x FROM t"), 0);

    assert_int_equal(a.value, 2);
}

CLUSTER_TEST(a_concurrent_transaction_that_becomes_exclusive_waits_for_the_write_lock, set_up)
{
    run(&a, leader, "BEGIN CONCURRENT; INSERT INTO t VALUES (2)");
    run(&b, leader, "BEGIN");

    ask_stream(&a, leader, "CREATE TABLE u (y)");
    cluster_run_ms(100);
    assert_true(a.waits);
    run(&b, leader, "ROLLBACK");

    assert_int_equal(code_of(&a), 0);
    assert_int_equal(run(&a, leader, "COMMIT"), 0);
    expect_rows("rows 1,2");
}

CLUSTER_TEST(a_transaction_begins_after_the_concurrent_commits_before_it, set_up)
{
    run(&a, leader, "BEGIN CONCURRENT; INSERT INTO t VALUES (2)");
    run(&b, leader, "UPDATE t SET x = x"); /* so the COMMIT needs validation */

    ask_stream(&a, leader, "COMMIT");
    ask_stream(&b, leader, "BEGIN; SELECT count(*) FROM t");

    assert_int_equal(code_of(&a), 0);
    assert_int_equal(code_of(&b), 0);
    assert_int_equal(b.value, 2);
}

CLUSTER_TEST(a_concurrent_commit_that_gets_no_write_lock_in_time_fails, set_up)
{
    run(&a, leader, "BEGIN CONCURRENT; INSERT INTO t VALUES (2)");
    run(&b, leader, "BEGIN");
    a.request.body.timeout_ms = 200;

    assert_int_equal(run(&a, leader, "COMMIT") & OUTCOME_PRIMARY, SQLITE_BUSY);

    assert_int_equal(run(&b, leader, "COMMIT"), 0);
    expect_rows("rows 1");
}

CLUSTER_TEST(a_transaction_that_waits_for_a_lock_ends_when_its_client_continues, set_up)
{
    run(&b, leader, "BEGIN CONCURRENT; SELECT x FROM t");
    run(&a, leader, "BEGIN CONCURRENT; SELECT 1");
    copy = a;
    copy.stream.request++;
    ask_stream(&a, leader, "SELECT x FROM t");
    cluster_run_ms(10);
    assert_true(a.waits);

    assert_int_equal(run(&copy, leader, "SELECT 1"), SQLITE_ABORT);

    CLUSTER_UNTIL(!a.waits);
    assert_int_equal(run(&b, leader, "COMMIT"), 0);
}

CLUSTER_TEST(a_commit_beside_the_first_statement_waits_until_the_leader_is_confirmed, set_up)
{
    uint64_t last = status_of(leader).log_last;

    cluster_cut(leader, true);
    run(&a, leader, "BEGIN");
    ask_stream(&a, leader, "INSERT INTO t VALUES (2); COMMIT");
    cluster_run_ms(100);
    assert_int_equal(status_of(leader).log_last, last);

    cluster_cut(leader, false);

    assert_int_equal(code_of(&a), 0);
    expect_rows("rows 1,2");
}

CLUSTER_TEST(a_retried_statement_of_a_transaction_runs_once, set_up)
{
    run(&a, follower, "BEGIN");
    copy = a;
    run(&copy, follower, "UPDATE t SET x = x + 1 RETURNING x");

    assert_int_equal(run(&a, other, "UPDATE t SET x = x + 1 RETURNING x"), 0);

    assert_int_equal(a.value, 2);
    assert_int_equal(run(&a, leader, "COMMIT"), 0);
    expect_rows("rows 2");
}

CLUSTER_TEST(the_next_leader_reports_the_outcome_of_a_retried_commit, set_up)
{
    run(&a, follower, "BEGIN; UPDATE t SET x = x + 1");
    copy = a;
    run(&copy, leader, "SELECT x FROM t; COMMIT");
    run(&b, follower, "BEGIN; INSERT INTO t VALUES (5)");

    group_kill(leader);
    cluster_settled();

    assert_int_equal(run(&a, other, "SELECT x FROM t; COMMIT"), 0);
    assert_int_equal(a.value, 2);
    assert_int_equal(run(&b, other, "COMMIT"), SQLITE_ABORT);
    expect_rows("rows 2");
}

CLUSTER_TEST(an_old_leader_begins_no_transaction, set_up)
{
    sim_node_pause(leader->machine);
    cluster_cut(leader, true);
    CLUSTER_UNTIL(cluster_leader() != NULL && cluster_leader() != leader);
    run(&b, cluster_leader(), "UPDATE t SET x = 2");

    ask_stream(&a, leader, "BEGIN READONLY; SELECT x FROM t");
    sim_node_resume(leader->machine);

    CLUSTER_UNTIL(!a.waits);
    assert_int_not_equal(a.error, Q_OK);
}

CLUSTER_TEST(a_leader_that_is_fenced_shows_no_row_in_an_open_transaction_or_a_new_one, set_up)
{
    assert_int_equal(run(&a, leader, "BEGIN CONCURRENT; SELECT 0"), 0);
    cluster_cut(leader, true);
    fence_page_bad(leader->replica, &(struct error){.code = Q_CORRUPT, .text = "a bad page"});

    ask_stream(&a, leader, "SELECT x FROM t");
    ask_stream(&b, leader, "BEGIN CONCURRENT; SELECT x FROM t");

    CLUSTER_UNTIL(!a.waits && !b.waits);
    assert_int_equal(a.value, 0);
    assert_int_equal(b.value, 0);
}

/* The first attempt may have waited at a node that hung. */
CLUSTER_TEST(a_write_that_has_failed_is_not_done_by_an_attempt_that_comes_late, set_up)
{
    copy = a;
    assert_int_equal(run(&a, follower, "INSERT INTO t VALUES (1)"), SQLITE_CONSTRAINT_UNIQUE);
    run(&b, follower, "UPDATE t SET x = 2");

    assert_int_equal(run(&copy, other, "INSERT INTO t VALUES (1)"), SQLITE_CONSTRAINT_UNIQUE);

    expect_rows("rows 2");
}

CLUSTER_TEST(a_write_that_got_no_write_lock_is_not_done_by_an_attempt_that_comes_late, set_up)
{
    run(&b, follower, "BEGIN");
    copy = a;
    a.request.body.timeout_ms = 1000;
    assert_int_equal(run(&a, follower, "UPDATE t SET x = 2"), SQLITE_BUSY);
    run(&b, follower, "ROLLBACK");

    assert_int_equal(run(&copy, other, "UPDATE t SET x = 2"), SQLITE_BUSY);

    expect_rows("rows 1");
}

CLUSTER_TEST(a_retry_that_gets_no_write_lock_reports_that_its_write_was_done, set_up)
{
    copy = a;
    run(&copy, other, "UPDATE t SET x = x + 1 RETURNING x");
    run(&b, follower, "BEGIN");
    a.request.body.timeout_ms = 1000;

    assert_int_equal(run(&a, follower, "UPDATE t SET x = x + 1 RETURNING x"), 0);

    assert_int_equal(a.value, 2);
    expect_rows("rows 2");
}

/* ---- reads of the stores ---- */

#define READ_N "SELECT CAST(value AS INTEGER) FROM quorate_kv WHERE CAST(key AS TEXT) = 'n'"

static const char *const openings[] = {"BEGIN IMMEDIATE", "PRAGMA transactions = deferred; BEGIN",
                                       "BEGIN CONCURRENT"};

/* In each kind of transaction, runs SQL, lets another client run CHANGE, and expects CODE from the COMMIT. */
static void expect_commit_after(const char *sql, const char *change, uint32_t code)
{
    for (size_t i = 0; i < sizeof openings / sizeof openings[0]; i++) {
        assert_int_equal(run(&b, other, "CALL kv.put('app', 'n', '10')"), 0);
        assert_int_equal(run(&a, follower, openings[i]), 0);
        assert_int_equal(run(&a, follower, sql), 0);

        assert_int_equal(run(&b, other, change), 0);

        assert_int_equal(run(&a, follower, "COMMIT"), code);
        assert_int_equal(a.stream.phase, STREAM_AUTOCOMMIT);
    }
}

static void expect_no_lost_update(void)
{
    static const char put[] = "CALL kv.put('app', 'n', '20')";

    expect_commit_after(READ_N "; CALL kv.put('app', 'n', '11')", put, SQLITE_BUSY_SNAPSHOT);
    expect_commit_after("UPDATE t SET x = 11; " READ_N, put, SQLITE_BUSY_SNAPSHOT);
    expect_commit_after("SAVEPOINT s; DELETE FROM t; " READ_N "; ROLLBACK TO s; UPDATE t SET x = 11", put,
                        SQLITE_BUSY_SNAPSHOT);
    expect_commit_after(READ_N, put, 0);
    expect_rows("rows 1");

    expect_commit_after(READ_N "; UPDATE t SET x = x + 1; SELECT x, (" READ_N "), random() FROM t",
                        "CALL kv.put('app', 'other', '1')", 0);
    expect_rows("rows 4");
}

CLUSTER_TEST(a_commit_fails_if_and_only_if_a_key_that_it_has_read_has_changed, set_up)
{
    expect_no_lost_update();
    expect_commit_after("UPDATE t SET x = 11 RETURNING (" READ_N ")", "CALL kv.put('app', 'n', '20')",
                        SQLITE_BUSY_SNAPSHOT);
}

static void hold_version_back(UNUSED struct group_node *node, struct replica_config *config)
{
    config->versions_held_back = COMMAND_VERSION_MAX - COMMAND_VERSION_6;
}

static int set_up_version_6(UNUSED void **state)
{
    cluster_new(11);
    cluster.tune = hold_version_back;
    group_init(&cluster, cluster.sim, 3);
    return set_up_clients();
}

CLUSTER_TEST(the_leader_validates_reads_of_keys_during_an_upgrade, set_up_version_6)
{
    expect_no_lost_update();
}

CLUSTER_TEST(a_commit_sees_a_put_that_is_just_before_it_in_the_log, set_up)
{
    expect_done(ask_put(&client.a, leader, "n", "10"));
    run(&a, leader, "BEGIN; " READ_N "; UPDATE t SET x = 11");

    ask_put(&client.a, leader, "n", "20");

    assert_int_equal(run(&a, leader, "COMMIT"), SQLITE_BUSY_SNAPSHOT);
    expect_done(&client.a);
    expect_rows("rows 1");
}

CLUSTER_TEST(a_commit_fails_if_a_store_that_it_has_missed_was_created, set_up)
{
    static const char sql[] = "BEGIN; SELECT count(*) FROM task_states | UPDATE t SET x = x + 1";

    run(&a, follower, sql);
    assert_int_equal(run(&a, follower, "COMMIT"), 0);
    run(&a, follower, sql);

    assert_int_equal(run(&b, other, "CALL task.put('report', 1, 'half')"), 0);

    assert_int_equal(run(&a, follower, "COMMIT"), SQLITE_BUSY_SNAPSHOT);
    expect_rows("rows 2");
}

/* ---- attempts that take different ways ---- */

#define IF_ONE "SELECT assert(count(*) = 1, 'conflict', 'no') FROM t; "

/* The next leader has no responses in its memory. */
static void change_leader(void)
{
    struct group_node *before = leader;

    cluster_transfer(leader, follower->id);
    CLUSTER_UNTIL(cluster_leader() == follower);
    leader = cluster_settled();
    follower = before;
}

/* SQL fails with CODE while t has two rows, and would write with one. */
static void expect_first_failure(const char *sql, uint32_t code)
{
    run(&b, leader, "INSERT INTO t VALUES (2)");
    copy = a;
    assert_int_equal(run(&a, follower, sql), code);
    if (a.stream.phase != STREAM_AUTOCOMMIT) {
        run(&a, follower, "ROLLBACK");
    }
    run(&b, leader, "DELETE FROM t WHERE x = 2");
    change_leader();

    assert_int_equal(run(&copy, other, sql), code);

    expect_rows("rows 1");
}

CLUSTER_TEST(a_retry_does_not_report_that_a_write_was_skipped_which_was_done, set_up)
{
    copy = a;
    assert_int_equal(run(&a, follower, IF_ONE "INSERT INTO t VALUES (2)"), 0);

    ask_stream(&copy, other, IF_ONE "INSERT INTO t VALUES (2)");

    CLUSTER_UNTIL(!copy.waits);
    assert_int_equal(copy.error, Q_CONFLICT);
    assert_int_equal(copy.replay, REPLAY_NO_ANSWER);
    expect_rows("rows 1,2");
}

static void expect_done_without_response(const char *sql)
{
    copy = a;
    assert_int_equal(run(&a, follower, sql), 0);
    change_leader();

    ask_stream(&copy, other, sql);

    CLUSTER_UNTIL(!copy.waits);
    assert_int_equal(copy.error, Q_CONFLICT);
    assert_int_equal(copy.replay, REPLAY_NO_ANSWER);
}

CLUSTER_TEST(a_retried_read_does_not_show_the_write_that_follows_it, set_up)
{
    expect_done_without_response("SELECT count(*) FROM t; INSERT INTO t VALUES (2)");
    expect_done_without_response("SELECT count(*) FROM t; BEGIN; INSERT INTO t VALUES (3); COMMIT");

    expect_rows("rows 1,2,3");
}

CLUSTER_TEST(a_libsql_client_commits_nothing_after_a_statement_has_rolled_back, set_up)
{
    a.stream.settings.flags = STREAM_EXPECTS_FOREIGN_KEYS;
    run(&a, follower, "BEGIN; INSERT INTO t VALUES (2)");

    run(&a, follower, "INSERT OR ROLLBACK INTO t VALUES (1) | INSERT INTO t VALUES (3)");

    assert_int_equal(run(&b, leader, "INSERT INTO t VALUES (4)"), 0);
    assert_int_equal(run(&a, other, "INSERT INTO t VALUES (5)"), SQLITE_ABORT);
    assert_non_null(strstr(a.text, "ON CONFLICT ROLLBACK"));
    assert_int_equal(run(&a, other, "ROLLBACK; INSERT INTO t VALUES (6)"), 0);
    expect_rows("rows 1,4,6");
}

CLUSTER_TEST(a_write_that_was_skipped_is_not_done_late, set_up)
{
    expect_first_failure(IF_ONE "INSERT INTO t VALUES (3); INSERT INTO t VALUES (4)", SQLITE_ERROR);
}

CLUSTER_TEST(a_write_that_was_skipped_behind_a_read_of_with_is_not_done_late, set_up)
{
    expect_first_failure(IF_ONE "WITH v AS (SELECT 1) SELECT * FROM v; INSERT INTO t VALUES (3)",
                         SQLITE_ERROR);
}

CLUSTER_TEST(a_write_that_was_skipped_behind_a_long_response_is_not_done_late, set_up)
{
    static const char sql[] = "SELECT zeroblob(20000) | " IF_ONE "INSERT INTO t VALUES (3)";
    run(&b, leader, "INSERT INTO t VALUES (2)");
    struct streamer late = copy = a;
    assert_int_equal(run(&a, follower, sql), SQLITE_ERROR);
    assert_int_equal(run(&copy, other, sql), SQLITE_ERROR);
    run(&b, leader, "DELETE FROM t WHERE x = 2");

    ask_stream(&late, other, sql);

    CLUSTER_UNTIL(!late.waits);
    assert_int_equal(late.error, Q_CONFLICT);
    assert_int_equal(late.replay, REPLAY_NONE);
    expect_rows("rows 1");
}

CLUSTER_TEST(a_transaction_that_was_skipped_is_not_done_late, set_up)
{
    expect_first_failure(IF_ONE "BEGIN; INSERT INTO t VALUES (3); COMMIT", SQLITE_ERROR);
}

CLUSTER_TEST(a_transaction_that_has_failed_in_one_request_is_not_done_late, set_up)
{
    expect_first_failure("BEGIN; INSERT INTO t VALUES (2); COMMIT | ROLLBACK", SQLITE_CONSTRAINT_UNIQUE);
}

CLUSTER_TEST(a_transaction_that_stayed_open_for_its_failure_is_not_done_late, set_up)
{
    expect_first_failure("SAVEPOINT s; INSERT INTO t VALUES (2); RELEASE s", SQLITE_CONSTRAINT_UNIQUE);
}

CLUSTER_TEST(a_write_that_has_failed_with_or_rollback_is_not_done_late, set_up)
{
    expect_first_failure("INSERT OR ROLLBACK INTO t VALUES (2)", SQLITE_CONSTRAINT_UNIQUE);
}

CLUSTER_TEST(a_retry_reports_the_write_behind_a_transaction_that_sql_has_rolled_back, set_up)
{
    static const char sql[] = "INSERT OR ROLLBACK INTO t VALUES (1) | INSERT INTO t VALUES (5) RETURNING x";
    run(&a, follower, "BEGIN");
    copy = a;
    run(&a, follower, sql);
    change_leader();

    assert_int_equal(run(&copy, other, sql), SQLITE_CONSTRAINT_UNIQUE);

    assert_int_equal(copy.value, 5);
    expect_rows("rows 1,5");
}

CLUSTER_TEST(a_transaction_that_got_no_write_lock_is_not_done_late, set_up)
{
    run(&b, follower, "BEGIN");
    copy = a;
    a.request.body.timeout_ms = 1000;
    assert_int_equal(run(&a, follower, "BEGIN; DELETE FROM t; COMMIT"), SQLITE_BUSY);
    assert_int_equal(a.stream.phase, STREAM_AUTOCOMMIT);
    run(&b, follower, "ROLLBACK");
    change_leader();

    assert_int_equal(run(&copy, other, "BEGIN; DELETE FROM t; COMMIT"), SQLITE_BUSY);

    expect_rows("rows 1");
}

CLUSTER_TEST(the_last_response_of_an_open_transaction_outlasts_those_of_many_others, set_up)
{
    run(&a, leader, "BEGIN");
    copy = a;
    run(&a, leader, "UPDATE t SET x = x + 1 RETURNING x");
    for (uint32_t i = 0; i < 1030; i++) {
        b.stream = (struct stream){.id = {3}};
        put_le32(b.stream.id + 1, i);
        run(&b, leader, "BEGIN READONLY; ROLLBACK");
    }

    assert_int_equal(run(&copy, leader, "UPDATE t SET x = x + 1 RETURNING x"), 0);

    assert_int_equal(copy.value, 2);
}

/* ---- a BEGIN that fails ---- */

static uint32_t run_without_lock(const char *sql)
{
    b.stream.id[1]++; /* a client that has made others wait would back off */
    run(&b, leader, "BEGIN");
    a.request.body.timeout_ms = 200;
    uint32_t code = run(&a, follower, sql);
    a.request.body.timeout_ms = TIMEOUT_MS;
    run(&b, leader, "ROLLBACK");
    return code;
}

CLUSTER_TEST(the_statements_behind_a_begin_that_got_no_write_lock_do_not_run_alone, set_up)
{
    assert_int_equal(run_without_lock("BEGIN"), SQLITE_BUSY);
    assert_int_equal(run(&a, other, "INSERT INTO t VALUES (2)"), SQLITE_ABORT);
    assert_int_equal(run(&a, other, "SAVEPOINT s"), SQLITE_ABORT);
    assert_int_equal(run(&a, other, "BEGIN; INSERT INTO t VALUES (3); COMMIT"), 0);

    assert_int_equal(run_without_lock("SAVEPOINT s"), SQLITE_BUSY);
    assert_int_equal(run(&a, other, "SAVEPOINT inner"), SQLITE_ABORT);
    assert_int_equal(run(&a, other, "INSERT INTO t VALUES (4)"), SQLITE_ABORT);
    assert_int_equal(run(&a, other, "ROLLBACK TO s"), 0);
    assert_int_equal(run(&a, other, "RELEASE s"), SQLITE_ABORT);

    assert_int_equal(run_without_lock("BEGIN IMMEDIATE | INSERT INTO t VALUES (5) | COMMIT"), SQLITE_ABORT);
    assert_int_equal(run_without_lock("BEGIN IMMEDIATE"), SQLITE_BUSY);
    assert_int_equal(a.stream.phase, STREAM_AUTOCOMMIT);
    expect_rows("rows 1,3");
}

/* ---- large commands ---- */

enum { SPLIT_BYTES = 512 };

static const struct env_ops *real_ops;
static struct env_work *held;

static void lower_split_bytes(UNUSED struct group_node *node, struct replica_config *config)
{
    config->split_bytes = SPLIT_BYTES;
}

static int set_up_large(UNUSED void **state)
{
    cluster_new(11);
    cluster.tune = lower_split_bytes;
    group_init(&cluster, cluster.sim, 3);
    return set_up_clients();
}

static const char *large_insert(void)
{
    static char sql[2 * SPLIT_BYTES];

    snprintf(sql, sizeof sql, "INSERT INTO t VALUES (%*d)", SPLIT_BYTES, 2);
    return sql;
}

static void run_or_hold(struct env *env, struct env_work *work)
{
    if (work->thread == ENV_REQUEST) {
        held = work;
        env->ops = real_ops;
    } else {
        real_ops->run(env, work);
    }
}

/* The leader's next work for a thread of requests does not run, and is kept in HELD. */
static void hold_next_work(void)
{
    static struct env_ops ops;

    real_ops = leader->env->ops;
    ops = *real_ops;
    ops.run = run_or_hold;
    leader->env->ops = &ops;
    held = NULL;
}

static void send_and_hold(struct group_node *node, const char *sql)
{
    hold_next_work();
    ask_stream(&a, node, sql);
    CLUSTER_UNTIL(held != NULL);
}

/* Other clients are served, and the large write is not done. Then runs the HELD work. */
static void expect_service(void)
{
    cluster_run_ms(LOCK_LIMIT_MS + 1000);
    expect_done(ask_put(&client.a, follower, "key", "value"));
    expect_rows("rows 1");
    env_run(leader->env, held);
}

CLUSTER_TEST(the_leader_serves_others_while_it_encodes_and_scans_a_large_write, set_up_large)
{
    send_and_hold(leader, large_insert());
    expect_service();
    hold_next_work();
    CLUSTER_UNTIL(held != NULL);
    expect_service();

    assert_int_equal(code_of(&a), 0);
    expect_rows("rows 1,2");
}

CLUSTER_TEST(a_large_command_that_ends_early_is_refused, set_up_large)
{
    expect_done(ask_sql(&client.a, leader, COMMAND_SQL_EXECUTE, large_insert()));

    ask_bytes(&client.b, leader, client.a.command.data, client.a.command.len - 1);

    expect_failed(&client.b, Q_CORRUPT, NULL);
}

CLUSTER_TEST(the_leader_serves_others_while_it_encodes_a_large_commit, set_up_large)
{
    run(&a, leader, "BEGIN");
    run(&a, leader, large_insert());

    send_and_hold(leader, "COMMIT");
    expect_service();

    assert_int_equal(code_of(&a), 0);
    expect_rows("rows 1,2");
}

CLUSTER_TEST(a_commit_that_was_encoded_beyond_its_term_is_not_stored, set_up_large)
{
    run(&a, follower, "BEGIN");
    run(&a, follower, large_insert());
    send_and_hold(follower, "COMMIT");
    cluster_cut(leader, true);
    assert_int_equal(code_of(&a), SQLITE_ABORT);
    cluster_cut(leader, false);
    assert_int_equal(cluster_transfer(cluster_settled(), status_of(leader).id).code, Q_OK);
    CLUSTER_UNTIL(cluster_leader() == leader);

    env_run(leader->env, held);
    cluster_run_ms(TIMEOUT_MS);

    expect_rows("rows 1");
}

CLUSTER_TEST(a_node_can_stop_while_it_encodes_a_commit, set_up_large)
{
    run(&a, follower, "BEGIN");
    run(&a, follower, large_insert());
    send_and_hold(follower, "COMMIT");
    env_run(leader->env, held);

    cluster_stop(leader);

    bool has_committed = code_of(&a) == 0;
    cluster_settled();
    expect_rows(has_committed ? "rows 1,2" : "rows 1");
}

/* ---- the age of keys ---- */

static int set_up_one(UNUSED void **state)
{
    cluster_new(11);
    group_init(&cluster, cluster.sim, 1);
    return 0;
}

CLUSTER_TEST(a_commit_that_is_retried_after_its_key_has_expired_has_an_unknown_outcome, set_up_one)
{
    leader = cluster_settled();
    a = (struct streamer){.stream.id = {1}, .request.body.timeout_ms = TIMEOUT_MS};
    b = (struct streamer){.stream.id = {2}, .request.body.timeout_ms = TIMEOUT_MS};
    run(&a, leader, "CREATE TABLE t (x); BEGIN; INSERT INTO t VALUES (1)");
    copy = a;
    assert_int_equal(run(&a, leader, "COMMIT"), 0);
    for (unsigned ms = 0; ms < 2 * IDEMPOTENCY_MS; ms += IDEMPOTENCY_STEP_MS / 2) {
        sim_node_wall_jump(leader->machine, IDEMPOTENCY_STEP_MS / 2);
        assert_int_equal(run(&b, leader, "UPDATE t SET x = x"), 0);
    }
    run(&b, leader, "BEGIN; DELETE FROM t");
    cluster_kill();
    cluster_boot();
    leader = cluster_settled();

    ask_stream(&copy, leader, "COMMIT");

    CLUSTER_UNTIL(!copy.waits);
    assert_int_equal(copy.error, Q_UNKNOWN);
    assert_int_equal(run(&b, leader, "COMMIT"), SQLITE_ABORT);
    expect_rows("rows 1");
}

CLUSTER_TEST(a_leader_lets_keys_grow_old_while_no_writes_come, set_up_one)
{
    static const char ticks[] = "SELECT count(*) FROM quorate_answers WHERE key = zeroblob(16)";
    leader = cluster_settled();
    a = (struct streamer){.stream.id = {1}, .request.body.timeout_ms = TIMEOUT_MS};
    run(&a, leader, "CREATE TABLE t (x)");
    expect_shown(ask_sql(&client.a, leader, COMMAND_SQL_QUERY, ticks), "rows 0");

    cluster_run_ms(KEY_CLOCK_INTERVAL_MS + 1000);

    expect_shown(ask_sql(&client.a, leader, COMMAND_SQL_QUERY, ticks), "rows 1");
}
