/* A transaction that is lent to its client: when the leader lends it, and which limits still apply. */
#include <sqlite3.h>

#include "cluster/context/context.h"
#include "cluster/streams/streams.h"
#include "tests/unit/cluster/streamer.h"

enum {
    TIMEOUT_MS = 10000,
    LIFETIME_MS = 2000,
    TURN_MS = 500,
    MOMENT_MS = 20,
    POLL_MS = 200,
    MINUTE_MS = 60000
};

#define INSERT "INSERT INTO t (x) VALUES (1)"
#define COUNT  "SELECT count(*) FROM t"
#define THOUSAND                                                                                             \
    "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1000) INSERT INTO t (x) SELECT i FROM n"

static struct streamer a, b, c;
static struct group_node *leader;
static struct loan *loan;

static void shorten_limits(UNUSED struct group_node *node, struct replica_config *config)
{
    config->transaction_timeout_ms = LIFETIME_MS;
    config->transaction_turn_ms = TURN_MS;
}

static int set_up(UNUSED void **state)
{
    cluster_new(11);
    cluster.tune = shorten_limits;
    group_init(&cluster, cluster.sim, 3);
    leader = cluster_settled();
    a = b = c = (struct streamer){.request.body.timeout_ms = TIMEOUT_MS};
    b.stream.id[0] = 1;
    c.stream.id[0] = 2;
    assert_int_equal(run(&a, leader, "CREATE TABLE t (id INTEGER PRIMARY KEY, x NOT NULL)"), 0);
    return 0;
}

static int tear_down(void **state)
{
    loan_release(loan);
    loan = NULL;
    return cluster_tear_down(state);
}

#define LOAN_TEST(name) TEST_CASE_WITH(name, set_up, tear_down)

static bool borrow(const struct streamer *s)
{
    loan_release(loan);
    loan = replica_lend_transaction(leader->replica, &s->stream);
    assert_null(replica_check_state(leader->replica));
    return loan != NULL;
}

/* A begins a transaction with SQL, and borrows it. */
static void begin(const char *sql)
{
    assert_int_equal(run(&a, leader, sql), 0);
    assert_true(borrow(&a));
}

/* No event of the cluster occurs meanwhile. */
static enum loan_end run_here(struct streamer *s, const char *sql)
{
    struct stream_answer answer = {.stream = s->stream};
    struct buf outcomes;

    prepare_request(s, sql);
    enum loan_end end =
        loan_run(loan,
                 &(struct loan_request){
                     .stream = &answer.stream, .steps = s->request.body.steps, .timeout_ms = TIMEOUT_MS},
                 &outcomes, &answer.index);
    if (end == LOAN_ANSWERED) {
        answer.outcomes = cursor_of(outcomes.data, outcomes.len);
        answered(&s->request, &answer);
        buf_close(&outcomes);
    }
    return end;
}

static void expect_here(struct streamer *s, const char *sql)
{
    assert_int_equal(run_here(s, sql), LOAN_ANSWERED);
    assert_int_equal(s->code, 0);
}

static void expect_rows(int64_t count)
{
    assert_int_equal(run(&c, cluster_settled(), COUNT), 0);
    assert_int_equal(c.value, count);
}

static void expect_aborted(const char *why)
{
    assert_int_equal(run_here(&a, INSERT), LOAN_DECLINED);
    assert_int_equal(run(&a, leader, INSERT), SQLITE_ABORT);
    assert_says(a.text, why);
}

LOAN_TEST(borrowed_statements_are_committed_with_those_that_the_loop_has_run)
{
    begin("BEGIN; " INSERT);
    expect_here(&a, INSERT "; SAVEPOINT s; " INSERT "; ROLLBACK TO s; RELEASE s");
    assert_int_equal(run_here(&a, "INSERT INTO t (x) VALUES (NULL)"), LOAN_ANSWERED);
    assert_int_equal(a.code, SQLITE_CONSTRAINT_NOTNULL);
    expect_here(&a, COUNT);
    assert_int_equal(a.value, 2);

    assert_int_equal(run_here(&a, "CREATE INDEX i ON t (x)"), LOAN_DECLINED);
    assert_int_equal(run(&a, leader, "CREATE INDEX i ON t (x)"), 0);
    assert_true(borrow(&a));
    expect_here(&a, INSERT);
    assert_int_equal(run(&a, leader, "COMMIT"), 0);

    expect_rows(3);
    assert_int_equal(run_here(&a, INSERT), LOAN_DECLINED);
}

LOAN_TEST(a_request_that_was_handed_over_does_not_run_its_statements_again)
{
    begin("SAVEPOINT outer; " INSERT);

    assert_int_equal(run_here(&a, INSERT "; RELEASE outer"), LOAN_DECLINED);
    cluster_run_ms(POLL_MS);
    assert_int_equal(run(&a, leader, INSERT "; RELEASE outer"), 0);

    expect_rows(2);
}

LOAN_TEST(another_request_in_place_of_the_one_that_was_handed_over_fails_the_transaction)
{
    begin("SAVEPOINT outer; " INSERT);

    assert_int_equal(run_here(&a, INSERT "; RELEASE outer"), LOAN_DECLINED);

    assert_int_equal(run(&a, leader, COUNT "; RELEASE outer"), SQLITE_ABORT);
    expect_rows(0);
}

LOAN_TEST(a_borrowed_statement_that_rolls_back_releases_the_write_lock)
{
    static const char sql[] = "INSERT OR ROLLBACK INTO t (x) VALUES (NULL)";
    begin("BEGIN; " INSERT);

    assert_int_equal(run_here(&a, sql), LOAN_DECLINED);
    assert_int_equal(run(&a, leader, sql), SQLITE_CONSTRAINT_NOTNULL);

    assert_int_equal(a.stream.phase, STREAM_AUTOCOMMIT);
    ask_stream(&b, leader, INSERT);
    cluster_run_ms(TURN_MS / 2);
    assert_false(b.waits);
    expect_rows(1);
}

LOAN_TEST(a_deferred_transaction_is_lent_after_its_first_write_and_a_concurrent_one_is_not)
{
    assert_int_equal(run(&a, leader, "PRAGMA transactions = deferred; BEGIN; " COUNT), 0);
    assert_false(borrow(&a));
    begin(INSERT);
    expect_here(&a, INSERT);
    assert_int_equal(run(&a, leader, "COMMIT"), 0);

    assert_int_equal(run(&a, leader, "BEGIN CONCURRENT; " INSERT), 0);
    assert_false(borrow(&a));
    expect_rows(2);
}

LOAN_TEST(a_transaction_is_not_lent_before_a_majority_has_confirmed_the_leader)
{
    cluster_cut(leader, true);
    assert_int_equal(run(&a, leader, "BEGIN READONLY"), 0);

    assert_false(borrow(&a));
}

LOAN_TEST(a_transaction_is_not_lent_while_the_commit_before_it_is_pending)
{
    assert_int_equal(run(&a, leader, "BEGIN; " INSERT), 0);
    ask_stream(&b, leader, "BEGIN");
    cluster_run_ms(MOMENT_MS);
    assert_int_equal(run(&c, leader, "BEGIN READONLY; SELECT 1"), 0); /* confirms the leader for B */
    cluster_cut(leader, true);
    ask_stream(&a, leader, "COMMIT");
    assert_int_equal(code_of(&b), 0);
    assert_true(a.waits);

    assert_false(borrow(&b));
}

LOAN_TEST(a_lent_transaction_times_out_unless_it_keeps_changing_rows)
{
    begin("BEGIN; " INSERT);
    for (unsigned i = 0; i < 3; i++) {
        cluster_run_ms(LIFETIME_MS / 2);
        expect_here(&a, THOUSAND);
    }

    cluster_run_ms(LIFETIME_MS + 2 * POLL_MS);

    expect_aborted("transaction-timeout");
}

LOAN_TEST(a_lent_transaction_loses_the_write_lock_to_a_write_that_waits)
{
    begin("BEGIN; " INSERT);

    assert_int_equal(run(&b, leader, INSERT), 0);

    expect_aborted("transaction-turn");
    expect_rows(1);
}

LOAN_TEST(no_borrowed_statement_begins_once_the_node_has_stopped_leading)
{
    begin("BEGIN READONLY; " COUNT);
    cluster_cut(leader, true);

    CLUSTER_UNTIL(!replica_context(leader->replica)->raft->leads);

    assert_int_equal(run_here(&a, COUNT), LOAN_DECLINED);
}

LOAN_TEST(a_loan_outlives_its_node)
{
    begin("BEGIN; " INSERT);

    cluster_kill();

    assert_int_equal(run_here(&a, INSERT), LOAN_DECLINED);
}

LOAN_TEST(after_a_jump_of_the_clock_a_borrowed_statement_has_the_time_of_the_majority)
{
    static const char now[] = "SELECT unixepoch()";
    begin("BEGIN; SELECT unixepoch()");
    int64_t before = a.value;

    sim_node_wall_jump(leader->machine, 60 * MINUTE_MS);

    assert_int_equal(run_here(&a, now), LOAN_DECLINED);
    begin(now);
    expect_here(&a, now);
    assert_in_range(a.value, before, before + 2);
}
