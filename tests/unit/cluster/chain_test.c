/* The write lock is passed on while a COMMIT is pending: what the next transaction may learn, and when it
 * fails. */
#include <inttypes.h>
#include <sqlite3.h>

#include "cluster/replica/replica_status.h"
#include "tests/lib/sim_disk.h"
#include "tests/unit/cluster/streamer.h"

enum { TIMEOUT_MS = 10000, MOMENT_MS = 20, CROWD = 8, CHECKPOINT_BYTES = 256 * 1024, LONG_CHAIN = 1000 };

#define ADD "UPDATE t SET x = x + 1 WHERE id = 1"
#define X   "SELECT x FROM t WHERE id = 1"

static struct streamer crowd[CROWD], reader;
static struct streamer *const a = &crowd[0], *const b = &crowd[1], *const c = &crowd[2], *const d = &crowd[3];
static struct group_node *leader;

static void lower_checkpoint_bytes(UNUSED struct group_node *node, struct replica_config *config)
{
    config->checkpoint_bytes = CHECKPOINT_BYTES;
}

static void allow_one_entry_in_flight(UNUSED struct group_node *node, struct replica_config *config)
{
    config->batches_inflight = 1;
}

static int set_up_with(void (*tune)(struct group_node *node, struct replica_config *config))
{
    cluster_new(11);
    cluster.tune = tune;
    group_init(&cluster, cluster.sim, 3);
    leader = cluster_settled();
    for (unsigned i = 0; i < CROWD; i++) {
        crowd[i] = (struct streamer){.stream.id = {(uint8_t)(i + 1)}, .request.body.timeout_ms = TIMEOUT_MS};
    }
    reader = (struct streamer){.stream.id = {CROWD + 1}, .request.body.timeout_ms = TIMEOUT_MS};
    assert_int_equal(run(a, leader,
                         "CREATE TABLE t (id INTEGER PRIMARY KEY, x); CREATE TABLE u (y UNIQUE);"
                         "INSERT INTO t VALUES (1, 10), (2, 20)"),
                     0);
    return 0;
}

static int set_up(UNUSED void **state)
{
    return set_up_with(lower_checkpoint_bytes);
}

static int set_up_one_in_flight(UNUSED void **state)
{
    return set_up_with(allow_one_entry_in_flight);
}

static void expect_rows(const char *shown)
{
    expect_shown(ask_sql(&client.d, cluster_settled(), COMMAND_SQL_QUERY,
                         "SELECT group_concat(x) FROM (SELECT x FROM t UNION ALL SELECT y FROM u)"),
                 shown);
}

/* S waits for the write lock. The round of another transaction confirms the leader for it. */
static void queue_up(struct streamer *s, const char *sql)
{
    ask_stream(s, leader, sql);
    cluster_run_ms(MOMENT_MS);
    assert_int_equal(run(&reader, leader, "BEGIN READONLY; SELECT 1"), 0);
    assert_int_equal(run(&reader, leader, "COMMIT"), 0);
    assert_true(s->waits);
}

/* A holds the write lock before B, and has run SQL. It got the lock from D, so its read and write set is
 * known. */
static void begin_both(const char *sql, const char *of_b)
{
    run(d, leader, "BEGIN");
    queue_up(a, "BEGIN");
    queue_up(b, of_b);
    run(d, leader, "ROLLBACK");
    assert_int_equal(code_of(a), 0);
    assert_int_equal(run(a, leader, sql), 0);
}

/* The COMMIT of A stays pending until the leader's links work again. */
static void commit_without_majority(void)
{
    cluster_cut(leader, true);
    ask_stream(a, leader, "COMMIT");
    cluster_run_ms(MOMENT_MS);
    assert_true(a->waits);
}

static void expect_wait(struct streamer *s, const char *sql)
{
    ask_stream(s, leader, sql);
    cluster_run_ms(MOMENT_MS);
    assert_true(s->waits);
    assert_null(replica_check_state(leader->replica));
}

static void expect_at_once(struct streamer *s, const char *sql)
{
    assert_int_equal(run(s, leader, sql), 0);
    assert_true(a->waits);
}

/* The leader stays cut off until another one leads, which lacks the pending COMMITs. */
static void depose_leader(void)
{
    CLUSTER_UNTIL(cluster_leader() != NULL && cluster_leader() != leader);
    cluster_cut(leader, false);
}

CLUSTER_TEST(the_next_transaction_writes_while_the_commit_before_it_is_pending, set_up)
{
    begin_both(ADD, "BEGIN");
    commit_without_majority();

    assert_false(b->waits);
    expect_at_once(b, "UPDATE t SET x = x * 10 WHERE id = 1");
    expect_wait(b, "COMMIT");
    cluster_cut(leader, false);

    assert_int_equal(code_of(a), 0);
    assert_int_equal(code_of(b), 0);
    expect_rows("rows 110,20");
}

CLUSTER_TEST(a_deferred_transaction_gets_the_write_lock_in_the_same_way, set_up)
{
    run(b, leader, "PRAGMA transactions = deferred");
    begin_both(ADD, "BEGIN; UPDATE t SET x = x * 10 WHERE id = 1");
    commit_without_majority();

    assert_false(b->waits);
    cluster_cut(leader, false);

    assert_int_equal(run(b, leader, "COMMIT"), 0);
    expect_rows("rows 110,20");
}

CLUSTER_TEST(only_a_row_that_the_pending_commit_has_written_waits_for_it, set_up)
{
    begin_both(ADD, "BEGIN");
    commit_without_majority();

    expect_at_once(b, "SELECT count(*) FROM u");
    expect_wait(b, X);
    cluster_cut(leader, false);

    assert_int_equal(code_of(b), 0);
    assert_int_equal(b->value, 11);
}

CLUSTER_TEST(a_row_that_was_copied_from_a_pending_commit_waits_for_it, set_up)
{
    begin_both(ADD, "BEGIN");
    commit_without_majority();

    expect_at_once(b, "INSERT INTO u " X);

    expect_wait(b, "SELECT y FROM u");
}

CLUSTER_TEST(a_row_waits_for_the_commit_before_the_last_one, set_up)
{
    begin_both(ADD, "BEGIN; INSERT INTO u VALUES (5); COMMIT");
    queue_up(c, "BEGIN");
    commit_without_majority();

    assert_false(c->waits);

    expect_wait(c, X);
}

CLUSTER_TEST(a_row_of_a_lost_commit_is_never_shown, set_up)
{
    begin_both(ADD, "BEGIN");
    commit_without_majority();
    expect_wait(b, X);

    depose_leader();

    assert_int_equal(code_of(b), SQLITE_ABORT);
    assert_int_equal(b->value, 0);
    expect_rows("rows 10,20");
}

CLUSTER_TEST(an_error_that_a_lost_commit_has_caused_is_never_shown, set_up)
{
    begin_both("INSERT INTO u VALUES (5)", "BEGIN");
    commit_without_majority();
    expect_wait(b, "INSERT INTO u VALUES (5)");

    depose_leader();

    assert_int_equal(code_of(b), SQLITE_ABORT);
}

CLUSTER_TEST(a_transaction_that_stores_nothing_ends_after_its_predecessor, set_up)
{
    begin_both(ADD, "BEGIN");
    commit_without_majority();
    expect_at_once(b, "SELECT count(*) FROM u");

    expect_wait(b, "COMMIT");

    depose_leader();
    assert_int_equal(code_of(b), SQLITE_ABORT);
}

CLUSTER_TEST(both_transactions_are_lost_with_a_leader_that_dies_between_them, set_up)
{
    struct group_node *follower = cluster_follower(0);

    begin_both(ADD, "BEGIN");
    commit_without_majority();
    expect_at_once(b, "INSERT INTO u " X);

    group_kill(leader);

    assert_int_equal(run(b, follower, "COMMIT"), SQLITE_ABORT);
    expect_rows("rows 10,20");
}

static struct asker *put_message(void)
{
    return ask_sql(&client.b, leader, COMMAND_SQL_EXECUTE, "CALL queue.put('q', 'body')");
}

/* A put needs no write lock, and now changes the table of the transactions. */
static void add_trigger_to_queue(void)
{
    expect_done(put_message());
    assert_int_equal(run(d, leader,
                         "CREATE TRIGGER on_put AFTER INSERT ON queue_messages BEGIN"
                         " UPDATE t SET x = 21 WHERE id = 2; END"),
                     0);
}

static void begin_doomed(const char *of_b)
{
    add_trigger_to_queue();
    begin_both(ADD, of_b);
}

/* The put gets into the queue of the log just before the COMMIT of A, which is refused for that. */
static void commit_doomed(void)
{
    put_message();
    assert_int_equal(run(a, leader, "COMMIT"), SQLITE_ABORT);
}

CLUSTER_TEST(a_transaction_fails_if_the_commit_before_it_is_refused, set_up)
{
    begin_doomed("BEGIN; INSERT INTO u " X);

    commit_doomed();

    assert_int_equal(code_of(b), 0);
    assert_int_equal(run(b, leader, "SELECT y FROM u"), SQLITE_ABORT);
    assert_int_equal(b->value, 0);
    assert_says(b->text, "whose COMMIT has failed");
    expect_rows("rows 10,21");
}

static void stall_followers(bool stalls)
{
    for (unsigned i = 0; i < 2; i++) {
        sim_node_disk_faults(cluster_follower(i)->machine, &(struct sim_disk_faults){.stuck = stalls});
    }
}

/* The put would end the chain once it runs. So it waits behind the COMMIT of A, until D has begun. */
CLUSTER_TEST(all_later_transactions_fail_with_a_refused_commit_and_the_next_one_succeeds,
             set_up_one_in_flight)
{
    add_trigger_to_queue();
    begin_both("INSERT INTO u VALUES (4)", "BEGIN; " ADD);
    queue_up(c, "BEGIN; INSERT INTO u VALUES (5); COMMIT");
    queue_up(d, "BEGIN; " X);
    stall_followers(true);
    expect_wait(a, "COMMIT");
    assert_int_equal(code_of(b), 0);

    put_message();
    expect_wait(b, "COMMIT");
    stall_followers(false);

    assert_int_equal(code_of(a), 0);
    assert_int_equal(code_of(b), SQLITE_ABORT);
    assert_int_not_equal(code_of(c), 0);
    assert_says(c->text, "whose COMMIT has failed");
    assert_int_equal(code_of(d), SQLITE_ABORT);
    assert_int_equal(d->value, 0);
    assert_int_equal(run(a, leader, "BEGIN; " ADD "; COMMIT"), 0);
    expect_rows("rows 11,21,4");
}

CLUSTER_TEST(the_next_transaction_sees_what_the_trigger_of_an_acknowledged_put_has_written, set_up)
{
    add_trigger_to_queue();
    run(d, leader, "BEGIN");
    queue_up(a, "BEGIN; INSERT INTO u VALUES (5)");
    run(d, leader, "ROLLBACK");
    code_of(a);
    expect_done(put_message());
    queue_up(b, "BEGIN; SELECT x FROM t WHERE id = 2");

    run(a, leader, "COMMIT");

    assert_int_equal(code_of(b), 0);
    assert_int_equal(b->value, 21);
}

CLUSTER_TEST(the_next_transaction_may_refer_to_an_acknowledged_message, set_up)
{
    expect_done(put_message());
    run(a, leader, "CREATE TABLE job (message REFERENCES queue_messages (id))");
    run(b, leader, "PRAGMA foreign_keys = ON");
    run(a, leader, "BEGIN; " ADD);
    expect_done(put_message());
    assert_int_equal(run(c, leader, "SELECT max(id) FROM queue_messages"), 0);
    char sql[80];
    snprintf(sql, sizeof sql, "BEGIN; INSERT INTO job VALUES (%" PRId64 ")", c->value);
    queue_up(b, sql);

    assert_int_equal(run(a, leader, "COMMIT"), 0);

    assert_int_equal(code_of(b), 0);
}

CLUSTER_TEST(a_successor_reads_what_the_entry_of_its_predecessor_has_written_besides, set_up)
{
    assert_int_equal(run(c, leader, "SELECT count(*) FROM quorate_answers"), 0);
    begin_both(ADD, "BEGIN; " X "; SELECT count(*) FROM quorate_answers");

    assert_int_equal(run(a, leader, "COMMIT"), 0);

    assert_int_equal(code_of(b), 0);
    assert_int_equal(b->value, c->value + 1);
}

CLUSTER_TEST(a_reader_that_has_inherited_and_lost_the_write_lock_keeps_its_snapshot, set_up)
{
    run(b, leader, "PRAGMA transactions = deferred");
    begin_both(ADD, "BEGIN; " X);
    assert_int_equal(run(a, leader, "COMMIT"), 0);
    assert_int_equal(code_of(b), 0);
    assert_int_equal(run(c, leader, ADD), 0);

    assert_int_equal(run(b, leader, "SELECT count(*) FROM sqlite_schema; " X), 0);

    assert_int_equal(b->value, 11);
}

#define TALLY "SELECT x FROM t WHERE id = 2"

/* Each new row of u now adds 1 to the TALLY, through its record in the feed. */
static void count_feed_with(const char *schema)
{
    expect_done(ask_sql(&client.b, leader, COMMAND_SQL_EXECUTE, "CALL changes.enable('u')"));
    expect_done(ask_sql(&client.b, leader, COMMAND_SQL_EXECUTE, schema));
}

static void count_feed(void)
{
    count_feed_with("CREATE TRIGGER counts AFTER INSERT ON log_records BEGIN"
                    " UPDATE t SET x = x + 1 WHERE id = 2; END");
}

static void expect_tally_after_insert(void)
{
    begin_both("INSERT INTO u VALUES (5)", "BEGIN; " TALLY);

    assert_int_equal(run(a, leader, "COMMIT"), 0);

    assert_int_equal(code_of(b), 0);
    assert_int_equal(b->value, 21);
}

CLUSTER_TEST(the_next_transaction_sees_what_the_trigger_of_a_feed_has_written, set_up)
{
    count_feed();

    expect_tally_after_insert();
}

CLUSTER_TEST(the_next_deferred_transaction_sees_what_the_trigger_of_a_feed_has_written, set_up)
{
    count_feed();
    run(b, leader, "PRAGMA transactions = deferred");
    begin_both("INSERT INTO u VALUES (5)", "BEGIN; INSERT INTO t SELECT 3, x FROM t WHERE id = 2; COMMIT");

    assert_int_equal(run(a, leader, "COMMIT"), 0);

    assert_int_equal(code_of(b), 0);
    expect_rows("rows 10,21,21,5");
}

CLUSTER_TEST(the_next_transaction_sees_what_a_feed_has_written_through_another_store, set_up)
{
    add_trigger_to_queue();
    count_feed_with("CREATE TRIGGER posts AFTER UPDATE ON \"Log_Ends\" BEGIN INSERT INTO queue_messages"
                    " (queue, due_at, attempts_max, bytes) VALUES ('q', 0, 1, 0); END");

    expect_tally_after_insert();
}

CLUSTER_TEST(a_feed_without_triggers_allows_passing_the_lock_on, set_up)
{
    count_feed_with("SELECT 1");
    begin_both("INSERT INTO u VALUES (5)", "BEGIN");

    commit_without_majority();

    assert_false(b->waits);
}

CLUSTER_TEST(a_concurrent_commit_is_validated_against_what_the_trigger_of_a_feed_has_written, set_up)
{
    count_feed();
    assert_int_equal(run(a, leader, "BEGIN CONCURRENT; INSERT INTO u VALUES (5)"), 0);
    assert_int_equal(run(b, leader, "BEGIN CONCURRENT; " TALLY "; " ADD), 0);
    assert_int_equal(run(c, leader, "INSERT INTO t VALUES (3, 30)"), 0);

    ask_stream(a, leader, "COMMIT");
    ask_stream(b, leader, "COMMIT");

    assert_int_equal(code_of(a), 0);
    assert_int_equal(code_of(b), SQLITE_BUSY_SNAPSHOT);
    expect_rows("rows 10,21,30,5");
}

CLUSTER_TEST(a_concurrent_commit_is_validated_against_what_the_feed_of_a_key_has_written, set_up)
{
    count_feed();
    expect_done(ask_sql(&client.b, leader, COMMAND_SQL_EXECUTE, "CALL changes.enable_keys('ns')"));
    assert_int_equal(run(a, leader, "BEGIN CONCURRENT; " TALLY "; " ADD), 0);

    expect_done(ask_put(&client.a, leader, "key", "value"));

    assert_int_equal(run(a, leader, "COMMIT"), SQLITE_BUSY_SNAPSHOT);
}

CLUSTER_TEST(a_reader_that_has_inherited_a_row_never_misses_its_record_in_the_feed, set_up)
{
    count_feed_with("SELECT 1");
    run(b, leader, "PRAGMA transactions = deferred");
    begin_both("INSERT INTO u VALUES (5)", "BEGIN; SELECT count(*) FROM u");
    assert_int_equal(run(a, leader, "COMMIT"), 0);
    assert_int_equal(code_of(b), 0);
    assert_int_equal(b->value, 1);
    assert_int_equal(run(c, leader, "INSERT INTO u VALUES (6)"), 0);

    assert_int_equal(run(b, leader, "SELECT count(*) FROM log_records WHERE body LIKE '%put%'"),
                     SQLITE_ABORT);
}

CLUSTER_TEST(a_successor_may_change_the_schema, set_up)
{
    begin_both(ADD, "BEGIN; " ADD "; CREATE INDEX of_x ON t (x); " ADD "; COMMIT");

    assert_int_equal(run(a, leader, "COMMIT"), 0);

    assert_int_equal(code_of(b), 0);
    expect_rows("rows 13,20");
}

CLUSTER_TEST(a_single_write_that_waits_comes_before_the_next_transaction, set_up)
{
    begin_both(ADD, "BEGIN; " X);
    ask_sql(&client.b, leader, COMMAND_SQL_EXECUTE, "UPDATE t SET x = x * 10 WHERE id = 1");
    cluster_run_ms(MOMENT_MS);

    assert_int_equal(run(a, leader, "COMMIT"), 0);

    assert_int_equal(code_of(b), 0);
    assert_int_equal(b->value, 110);
}

CLUSTER_TEST(a_single_write_waits_until_the_whole_chain_has_ended, set_up)
{
    begin_both(ADD, "BEGIN");
    commit_without_majority();
    expect_at_once(b, ADD);
    ask_sql(&client.b, leader, COMMAND_SQL_EXECUTE, "UPDATE t SET x = x * 10 WHERE id = 1");
    cluster_cut(leader, false);
    assert_int_equal(code_of(a), 0);

    assert_int_equal(run(b, leader, "COMMIT"), 0);

    expect_done(&client.b);
    expect_rows("rows 120,20");
}

CLUSTER_TEST(the_commits_of_a_chain_share_entries, set_up)
{
    run(a, leader, "BEGIN; " ADD);
    for (unsigned i = 1; i < CROWD; i++) {
        queue_up(&crowd[i], "BEGIN; " ADD "; COMMIT");
    }
    uint64_t last = status_of(leader).log_last;

    ask_stream(a, leader, "COMMIT");
    for (unsigned i = 0; i < CROWD; i++) {
        assert_int_equal(code_of(&crowd[i]), 0);
    }

    assert_in_range(status_of(leader).log_last - last, 1, CROWD / 2);
    expect_rows("rows 18,20");
}

static void note_wal(void *most, const char *path, uint64_t size)
{
    uint64_t *bytes = most;

    *bytes = strstr(path, "-wal") != NULL && size > *bytes ? size : *bytes;
}

static unsigned begun;

static void commit_again(struct stream_request *request, const struct stream_answer *answer)
{
    struct streamer *s = CONTAINER_OF(request, struct streamer, request);

    answered(request, answer);
    assert_int_equal(s->code, 0);
    if (begun++ < LONG_CHAIN - CROWD) {
        ask_stream(s, leader, "BEGIN; " ADD "; COMMIT")->request.done = commit_again;
    }
}

CLUSTER_TEST(a_chain_that_never_pauses_lets_checkpoints_empty_the_wal, set_up)
{
    uint64_t wal_bytes = 0;

    sim_node_wal_readers(leader->machine, 0);
    begun = 0;
    for (unsigned i = 0; i < CROWD; i++) {
        ask_stream(&crowd[i], leader, "BEGIN; " ADD "; COMMIT")->request.done = commit_again;
    }
    CLUSTER_UNTIL(begun == LONG_CHAIN);

    sim_disk_each_file(sim_node_disk(leader->machine), note_wal, &wal_bytes);
    assert_in_range(wal_bytes, 1, 3 * CHECKPOINT_BYTES);
    expect_rows("rows 1010,20");
}
