/* Writes that demand a leader term, on a whole cluster. */
#include "cluster/replica/replica_status.h"
#include "tests/unit/cluster/streamer.h"

enum { SPLIT_BYTES = 4096 };

static struct streamer a;
static struct group_node *leader, *follower;
static uint64_t first_term;

static void lower_split_bytes(UNUSED struct group_node *node, struct replica_config *config)
{
    config->split_bytes = SPLIT_BYTES;
}

/* Client A and streamer A demand the first term. */
static int set_up(UNUSED void **state)
{
    cluster_new(5);
    cluster.tune = lower_split_bytes;
    group_init(&cluster, cluster.sim, 3);
    leader = cluster_settled();
    follower = cluster_follower(0);
    expect_done(ask_sql(&client.d, leader, COMMAND_SQL_EXECUTE, "CREATE TABLE t (x)"));
    first_term = status_of(leader).term;
    client.a.request.requester.leader_term = first_term;
    a = (struct streamer){.stream.id = {1},
                          .request.body = {.timeout_ms = 10000, .requester.leader_term = first_term}};
    return 0;
}

static void change_leader(void)
{
    assert_int_equal(cluster_transfer(leader, status_of(follower).id).code, Q_OK);
    CLUSTER_UNTIL(cluster_leader() == follower);
    cluster_settled();
}

static void expect_rows(const char *shown)
{
    expect_shown(ask_sql(&client.d, cluster_settled(), COMMAND_SQL_QUERY, "SELECT count(*) FROM t"), shown);
}

/* Client A inserts a row with a statement of at least BYTES. KEY may be NULL. */
static struct asker *insert(struct group_node *node, int bytes, const char *key)
{
    static char sql[9 * SPLIT_BYTES];
    struct buf *command = &client.a.command;
    int n = snprintf(sql, sizeof sql, "INSERT INTO t VALUES (%*d)", bytes, 1);

    buf_clear(command);
    command_put_sql(command, COMMAND_SQL_EXECUTE, 0, 1);
    command_put_statement(command, sql, (size_t)n, 0);
    if (key != NULL) {
        command_add_key(command, "test", key, strlen(key), false);
    }
    return ask_again(&client.a, node);
}

CLUSTER_TEST(a_write_commits_in_its_term_through_any_node_and_in_no_later_one, set_up)
{
    expect_done(insert(leader, 1, NULL));
    expect_done(insert(follower, 1, NULL));
    change_leader();

    expect_failed(insert(leader, 1, NULL), Q_CONFLICT, "is over");
    expect_failed(insert(follower, 1, "no key exists yet"), Q_CONFLICT, "is over");
    expect_rows("rows 2");
}

CLUSTER_TEST(a_leader_that_was_cut_off_commits_nothing_when_it_returns, set_up)
{
    cluster_cut(leader, true);
    CLUSTER_UNTIL(status_of(follower).term > first_term && status_of(follower).ready);
    assert_int_equal(status_of(leader).term, first_term);
    insert(leader, 1, NULL);
    cluster_cut(leader, false);

    expect_failed(&client.a, Q_CONFLICT, "is over");
    expect_rows("rows 0");
}

CLUSTER_TEST(a_term_that_has_not_begun_is_refused, set_up)
{
    client.a.request.requester.leader_term = first_term + 1;

    expect_failed(insert(follower, 1, NULL), Q_CONFLICT, "has not begun");
}

CLUSTER_TEST(a_read_ignores_the_term_even_in_the_log, set_up)
{
    change_leader();
    client.a.request.level = READ_STRONG;

    expect_shown(ask_sql(&client.a, leader, COMMAND_SQL_QUERY, "SELECT count(*) FROM t"), "rows 0");
}

CLUSTER_TEST(a_retry_gets_its_first_result_whatever_its_term, set_up)
{
    expect_shown(insert(follower, 1, "key"), "write 1/1");
    uint64_t index = client.a.index;
    change_leader();

    expect_shown(insert(leader, 1, "key"), "write 1/1");
    assert_int_equal(client.a.index, index);
    expect_failed(insert(leader, 2, "key"), Q_CONFLICT, "another request");
    expect_failed(insert(leader, 1, "other key"), Q_CONFLICT, "is over");
    client.a.request.requester.leader_term = status_of(leader).term;
    expect_shown(insert(leader, 1, "key"), "write 1/1");
    expect_shown(insert(leader, 1, "other key"), "write 2/1");
}

/* The leader changes while the parts of the write are on their way. */
static struct asker *insert_in_parts_across_terms(const char *key)
{
    struct group_node *other = cluster_follower(1);

    cluster_cut(leader, true);
    insert(other, 8 * SPLIT_BYTES, key);
    CLUSTER_UNTIL(!client.a.asking);
    cluster_cut(leader, false);
    return &client.a;
}

CLUSTER_TEST(a_write_in_parts_does_not_run_in_the_next_term, set_up)
{
    client.a.request.timeout_ms = 30000;

    expect_failed(insert_in_parts_across_terms(NULL), Q_CONFLICT, "is over");
    expect_rows("rows 0");
}

CLUSTER_TEST(a_retry_in_parts_gets_its_first_result_if_the_term_ends_meanwhile, set_up)
{
    client.a.request.timeout_ms = 30000;
    expect_shown(insert(follower, 8 * SPLIT_BYTES, "key"), "write 1/1");

    expect_shown(insert_in_parts_across_terms("key"), "write 1/1");
    expect_rows("rows 1");
}

static void expect_deposed(struct group_node *node, const char *sql)
{
    assert_int_not_equal(run(&a, node, sql), 0);
    assert_says(a.text, "demanded leader term");
}

CLUSTER_TEST(a_stream_neither_writes_nor_begins_in_another_term, set_up)
{
    assert_int_equal(run(&a, follower, "INSERT INTO t VALUES (1)"), 0);
    change_leader();

    expect_deposed(leader, "INSERT INTO t VALUES (2)");
    expect_deposed(leader, "BEGIN");
    run(&a, leader, "ROLLBACK");
    assert_int_equal(run(&a, leader, "SELECT count(*) FROM t"), 0);
    assert_int_equal(a.value, 1);
}

CLUSTER_TEST(a_transaction_whose_term_ends_is_deposed, set_up)
{
    assert_int_equal(run(&a, follower, "BEGIN; INSERT INTO t VALUES (1)"), 0);
    change_leader();

    expect_deposed(leader, "COMMIT");
    expect_rows("rows 0");
}

CLUSTER_TEST(a_commit_that_demands_an_earlier_term_rolls_its_transaction_back, set_up)
{
    change_leader();
    a.request.body.requester.leader_term = 0;
    assert_int_equal(run(&a, leader, "BEGIN; INSERT INTO t VALUES (1)"), 0);
    a.request.body.requester.leader_term = first_term;

    expect_deposed(leader, "COMMIT");
    expect_rows("rows 0");
}

CLUSTER_TEST(a_retried_commit_succeeds_after_its_term, set_up)
{
    assert_int_equal(run(&a, follower, "BEGIN; INSERT INTO t VALUES (1)"), 0);
    struct streamer copy = a;
    assert_int_equal(run(&a, follower, "COMMIT"), 0);
    change_leader();

    assert_int_equal(run(&copy, leader, "COMMIT"), 0);
    expect_rows("rows 1");
}

/* That release reads a byte of flags, and then the account. */
TEST_CASE(release_0_6_0_cannot_decode_a_requester_with_a_term)
{
    struct buf b = {.max = SIZE_MAX};

    requester_put(&b, &(struct requester){.leader_term = 1});
    buf_printf(&b, "%1000s", "a command");
    struct cursor old = cursor_of(b.data, b.len), now = old;
    (void)cursor_u8(&old);
    (void)cursor_blob(&old);

    assert_true(old.bad);
    assert_int_equal(requester_get(&now).leader_term, 1);
    assert_int_equal(cursor_left(&now), 1000);
    buf_close(&b);
}
