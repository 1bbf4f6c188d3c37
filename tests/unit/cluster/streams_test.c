/* Streams and open transactions on a whole cluster: the turn, failed transactions, and repeated requests. */
#include <sqlite3.h>

#include "tests/unit/cluster/cluster.h"

enum { TURN_MS = 5000, TIMEOUT_MS = 10000 };

/* A client that sends one request at a time. A copy of it repeats its next request. */
struct streamer {
    struct stream_request request;
    struct stream stream;
    uint8_t steps[1024];
    bool waits;
    enum error_code error;
    uint32_t code; /* of the step that failed; 0: none did */
    int64_t value; /* the first of the last row */
};

static void take_outcome(struct streamer *s, struct outcome *outcome)
{
    struct result_sql item;

    s->code = outcome->end == OUTCOME_FAILED ? outcome->code : s->code;
    if (result_next_item(&outcome->items, &item) && result_next_row(&outcome->items)) {
        s->value = value_get(&outcome->items).integer;
    }
}

static void answered(struct stream_request *request, const struct stream_answer *answer)
{
    struct streamer *s = CONTAINER_OF(request, struct streamer, request);
    struct cursor outcomes = answer->outcomes;
    struct outcome outcome;

    s->waits = false;
    s->error = answer->error.code;
    s->code = 0;
    s->stream = s->error == Q_OK ? answer->stream : s->stream;
    while (s->error == Q_OK && outcome_next(&outcomes, &outcome)) {
        take_outcome(s, &outcome);
    }
}

static struct streamer *send(struct streamer *s, struct group_node *node, const char *sql)
{
    struct steps steps = {.bytes.max = sizeof s->steps};

    steps_add_script(&steps, 0, cursor_of(sql, strlen(sql)));
    memcpy(s->steps, steps.bytes.data, steps.bytes.len);
    s->request = (struct stream_request){.order = {.stream = s->stream,
                                                   .steps = cursor_of(s->steps, steps.bytes.len),
                                                   .level = READ_LINEARIZABLE,
                                                   .timeout_ms = s->request.order.timeout_ms},
                                         .done = answered};
    buf_close(&steps.bytes);
    s->waits = true;
    replica_submit_stream(node->replica, &s->request);
    return s;
}

/* Waits for the answer; returns the code of SQLite. */
static uint32_t code_of(struct streamer *s)
{
    CLUSTER_UNTIL(!s->waits);
    assert_int_equal(s->error, Q_OK);
    return s->code;
}

static uint32_t run(struct streamer *s, struct group_node *node, const char *sql)
{
    return code_of(send(s, node, sql));
}

static struct streamer a, b, copy;
static struct group_node *leader, *follower, *other;

static void expect_rows(const char *shown)
{
    expect_shown(ask_sql(&client.d, cluster_leader(), COMMAND_SQL_QUERY, "SELECT group_concat(x) FROM t"),
                 shown);
}

static int set_up(void **state)
{
    cluster_set_up(state);
    leader = cluster_settled();
    follower = cluster_follower(0);
    other = cluster_follower(1);
    a = (struct streamer){.stream.id = {1}, .request.order.timeout_ms = TIMEOUT_MS};
    b = (struct streamer){.stream.id = {2}, .request.order.timeout_ms = TIMEOUT_MS};
    assert_int_equal(run(&a, follower, "CREATE TABLE t (x UNIQUE); INSERT INTO t VALUES (1)"), 0);
    return 0;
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

CLUSTER_TEST(a_transaction_begins_after_the_writes_that_waited, set_up)
{
    run(&a, leader, "BEGIN");
    send(&b, leader, "BEGIN; SELECT x FROM t");
    ask_sql(&client.a, leader, COMMAND_SQL_EXECUTE, "UPDATE t SET x = 7");
    cluster_run_ms(100);

    run(&a, leader, "ROLLBACK");

    assert_int_equal(code_of(&b), 0);
    assert_int_equal(b.value, 7);
}

CLUSTER_TEST(a_transaction_that_has_lost_its_turn_refuses_all_until_its_end, set_up)
{
    run(&a, follower, "BEGIN; INSERT INTO t VALUES (2)");

    assert_int_equal(run(&b, other, "INSERT INTO t VALUES (3)"), 0);

    assert_int_equal(run(&a, follower, "INSERT INTO t VALUES (4)"), SQLITE_ABORT);
    assert_int_equal(a.stream.failure, STREAM_TURN_OVER);
    assert_int_equal(run(&a, other, "INSERT INTO t VALUES (5)"), SQLITE_ABORT);
    assert_int_equal(run(&a, leader, "COMMIT"), SQLITE_ABORT);
    assert_int_equal(run(&a, leader, "INSERT INTO t VALUES (6)"), 0);
    expect_rows("rows 1,3,6");
}

CLUSTER_TEST(a_client_that_has_made_others_wait_lets_them_pass_for_as_long, set_up)
{
    run(&a, leader, "BEGIN");
    run(&b, leader, "INSERT INTO t VALUES (2)");
    run(&a, leader, "ROLLBACK");

    send(&a, leader, "BEGIN");
    cluster_run_ms(TURN_MS / 2);

    assert_int_equal(run(&b, leader, "BEGIN; INSERT INTO t VALUES (3); COMMIT"), 0);
    assert_true(a.waits);
    assert_int_equal(code_of(&a), 0);
}

CLUSTER_TEST(a_repeated_statement_of_a_transaction_runs_once, set_up)
{
    run(&a, follower, "BEGIN");
    copy = a;
    run(&copy, follower, "UPDATE t SET x = x + 1 RETURNING x");

    assert_int_equal(run(&a, other, "UPDATE t SET x = x + 1 RETURNING x"), 0);

    assert_int_equal(a.value, 2);
    assert_int_equal(run(&a, leader, "COMMIT"), 0);
    expect_rows("rows 2");
}

CLUSTER_TEST(the_next_leader_tells_the_outcome_of_a_repeated_commit, set_up)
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

    send(&a, leader, "BEGIN READONLY; SELECT x FROM t");
    sim_node_resume(leader->machine);

    CLUSTER_UNTIL(!a.waits);
    assert_int_not_equal(a.error, Q_OK);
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

CLUSTER_TEST(a_write_that_got_no_turn_is_not_done_by_an_attempt_that_comes_late, set_up)
{
    run(&b, follower, "BEGIN");
    copy = a;
    a.request.order.timeout_ms = 1000;
    assert_int_equal(run(&a, follower, "UPDATE t SET x = 2"), SQLITE_BUSY);
    run(&b, follower, "ROLLBACK");

    assert_int_not_equal(run(&copy, other, "UPDATE t SET x = 2"), 0);

    expect_rows("rows 1");
}

CLUSTER_TEST(a_repeat_that_gets_no_turn_tells_that_its_write_was_done, set_up)
{
    copy = a;
    run(&copy, other, "UPDATE t SET x = x + 1 RETURNING x");
    run(&b, follower, "BEGIN");
    a.request.order.timeout_ms = 1000;

    assert_int_equal(run(&a, follower, "UPDATE t SET x = x + 1 RETURNING x"), 0);

    assert_int_equal(a.value, 2);
    expect_rows("rows 2");
}
