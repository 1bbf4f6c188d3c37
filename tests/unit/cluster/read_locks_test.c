/* How long a concurrent transaction waits for the lock of another. */
#include "cluster/transactions/read_locks.h"

#include "storage/command/steps.h"
#include "tests/unit/test.h"

#define READ_ONE "SELECT balance FROM account WHERE id = 1"
#define SUM_UP   "UPDATE account SET balance = 1; SELECT avg(balance) FROM account"
#define INSERT   "INSERT INTO trial DEFAULT VALUES"
#define RANK     "SELECT count(*) FROM trial WHERE id < 7"

static struct read_locks locks;
static struct read_lock_owner a, b;

static void reset(void)
{
    memset(&locks, 0, sizeof locks);
    a = b = (struct read_lock_owner){.ranked = 0};
    read_locks_init(&locks);
}

static bool may_run(struct read_lock_owner *owner, const char *sql, uint64_t now_ms)
{
    struct steps steps = {.bytes.max = SIZE_MAX};
    uint64_t needs = 0;

    steps_add_script(&steps, 0, cursor_of(sql, strlen(sql)));
    bool may = read_locks_take(&locks, owner, cursor_of(steps.bytes.data, steps.bytes.len), now_ms, &needs);
    buf_close(&steps.bytes);
    return may;
}

/* A runs SQL, and B waits to run the same. Returns for how long. Meanwhile A sends WORK, unless it is NULL.
 */
static uint64_t wait_ms(const char *sql, const char *work)
{
    uint64_t now_ms = 0;

    assert_true(may_run(&a, sql, now_ms));
    while (!may_run(&b, sql, now_ms)) {
        now_ms += 10;
        assert_true(work == NULL || may_run(&a, work, now_ms));
    }
    return now_ms;
}

static void commit_alone(const char *sql)
{
    struct read_lock_owner owner = {.ranked = 0};

    assert_true(may_run(&owner, sql, 0));
    read_locks_release(&locks, &owner, true, 1);
}

TEST_CASE(an_idle_holder_loses_its_lock)
{
    reset();

    assert_int_equal(wait_ms(READ_ONE, NULL), READ_LOCKS_HOLDER_MS);
}

TEST_CASE(an_active_holder_keeps_its_lock_until_the_other_has_waited_its_limit)
{
    reset();

    assert_int_equal(wait_ms(READ_ONE, "SELECT 1"), READ_LOCKS_ALL_MS);
}

TEST_CASE(a_sum_over_a_table_that_was_written_waits_longer)
{
    reset();
    assert_int_equal(wait_ms(SUM_UP, NULL), READ_LOCKS_LONG_HOLDER_MS);
    reset();
    assert_int_equal(wait_ms(SUM_UP, "SELECT 1"), READ_LOCKS_LONG_ALL_MS);
}

TEST_CASE(only_the_start_of_a_long_text_decides_its_lock)
{
    static char sql[100000];

    reset();
    snprintf(sql, sizeof sql, "%s %90000s", READ_ONE, "LIMIT 1");
    assert_int_equal(wait_ms(sql, NULL), READ_LOCKS_HOLDER_MS);
    reset();
    snprintf(sql, sizeof sql, "SELECT balance %90000s", "FROM account");
    assert_int_equal(wait_ms(sql, NULL), 0);
}

TEST_CASE(inserts_wait_for_each_other_only_if_transactions_rank_their_rows)
{
    reset();
    commit_alone(INSERT);
    assert_int_equal(wait_ms(INSERT, NULL), 0);
    reset();
    commit_alone(INSERT "; " RANK);
    assert_int_equal(wait_ms(INSERT, NULL), READ_LOCKS_LONG_HOLDER_MS);
}

TEST_CASE(only_a_transaction_that_has_written_waits_for_a_delayed_holder)
{
    reset();
    a.is_delayed = true;
    assert_int_equal(wait_ms(READ_ONE, "SELECT 1"), 0);
    assert_int_equal(wait_ms(SUM_UP, "SELECT 1"), READ_LOCKS_LONG_ALL_MS);
}

TEST_CASE(a_deferred_transaction_waits_for_a_lock_and_then_needs_the_commit_of_its_holder)
{
    const uint64_t key = 7;
    uint64_t needs = 0;

    reset();
    assert_true(read_locks_take_keys(&locks, &a, &key, 1, true, 0, &needs));
    assert_true(read_locks_take_keys(&locks, &b, &key, 1, false, 0, &needs));
    assert_false(read_locks_take_keys(&locks, &b, &key, 1, true, 0, &needs));
    assert_false(read_locks_take_keys(&locks, &b, &key, 1, true, READ_LOCKS_HOLDER_MS, &needs));

    assert_true(read_locks_release(&locks, &a, true, 12));

    assert_true(read_locks_take_keys(&locks, &b, &key, 1, true, READ_LOCKS_HOLDER_MS, &needs));
    assert_int_equal(needs, 12);
}

#define ADD_GROUP "INSERT INTO team DEFAULT VALUES"
#define ADD_LOG   "INSERT INTO log DEFAULT VALUES"

static void commit_needing_order(const char *sql)
{
    struct read_lock_owner owner = {.needs_order = true};

    assert_true(may_run(&owner, sql, 0));
    read_locks_release(&locks, &owner, true, 1);
}

/* The leader has seen transactions that use the two tables in both orders. */
static void reset_with_both_orders(void)
{
    reset();
    commit_needing_order(ADD_GROUP ";" ADD_LOG);
    commit_needing_order(ADD_LOG ";" ADD_GROUP);
}

/* Returns true if a waiter was woken. */
static bool run_now(struct read_lock_owner *owner, const char *sql)
{
    assert_true(may_run(owner, sql, 0));
    return read_locks_ran(&locks, owner, false);
}

TEST_CASE(an_insert_waits_only_until_the_earlier_transaction_has_inserted_into_its_table)
{
    reset_with_both_orders();
    run_now(&a, ADD_GROUP);
    run_now(&b, ADD_GROUP);

    assert_false(may_run(&b, ADD_LOG, 0));

    assert_true(run_now(&a, ADD_LOG));
    assert_true(may_run(&b, ADD_LOG, 0));
}

TEST_CASE(a_transaction_with_the_opposite_order_of_tables_waits_before_its_first_insert)
{
    reset_with_both_orders();
    run_now(&a, ADD_GROUP);

    assert_false(may_run(&b, ADD_LOG, 0));

    assert_true(run_now(&a, ADD_LOG));
    assert_true(may_run(&b, ADD_LOG, 0));
}

TEST_CASE(an_insert_into_another_table_does_not_wait_if_all_transactions_use_one_order)
{
    reset();
    commit_needing_order(ADD_GROUP ";" ADD_LOG);
    run_now(&a, ADD_GROUP);

    assert_true(may_run(&b, ADD_LOG, 0));
}

TEST_CASE(a_transaction_that_reaches_its_commit_leaves_the_insert_queue)
{
    reset_with_both_orders();
    run_now(&a, ADD_GROUP);
    assert_false(may_run(&b, ADD_LOG, 0));

    assert_true(read_locks_ran(&locks, &a, true));

    assert_true(may_run(&b, ADD_LOG, 0));
}

TEST_CASE(an_idle_transaction_loses_its_place_in_the_insert_queue)
{
    struct read_lock_owner c = {.ranked = 0};

    reset_with_both_orders();
    run_now(&a, ADD_GROUP);
    assert_false(may_run(&b, ADD_LOG, 0));
    assert_false(may_run(&b, ADD_LOG, READ_LOCKS_LONG_HOLDER_MS - 1));

    assert_true(may_run(&b, ADD_LOG, READ_LOCKS_LONG_HOLDER_MS));

    read_locks_release(&locks, &b, true, 2);
    assert_true(may_run(&c, ADD_LOG, READ_LOCKS_LONG_HOLDER_MS));
}

TEST_CASE(inserts_stop_queueing_when_no_transaction_needs_their_order)
{
    reset_with_both_orders();
    for (unsigned i = 0; i < UINT8_MAX; i++) {
        commit_alone(ADD_GROUP ";" ADD_LOG);
    }

    run_now(&a, ADD_GROUP);

    assert_true(may_run(&b, ADD_LOG, 0));
}
