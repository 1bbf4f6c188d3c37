/* What the leader expects of the reads of a deferred transaction. */
#include "cluster/transactions/predictor.h"

#include <stdio.h>

#include "storage/command/steps.h"
#include "tests/unit/test.h"

#define LOGIN  "SELECT data FROM session WHERE key = 'a'"
#define PAGE   "SELECT title FROM page WHERE id = 1"
#define STOCK  "SELECT n FROM stock WHERE id = 1"
#define UPDATE "UPDATE stock SET n = 1"

static struct predictor all;
static struct predictor_trace trace;

static void reset(void)
{
    memset(&all, 0, sizeof all);
}

static enum prediction next(const char *sql)
{
    struct steps steps = {.bytes.max = SIZE_MAX};

    steps_add_script(&steps, 0, cursor_of(sql, strlen(sql)));
    predictor_add_request(&all, &trace, cursor_of(steps.bytes.data, steps.bytes.len));
    buf_close(&steps.bytes);
    return predictor_predict(&all, &trace);
}

static enum prediction begin(const char *sql)
{
    trace = (struct predictor_trace){.account = 0};
    return next(sql);
}

static void only_read(const char *sql, unsigned times)
{
    begin(sql);
    predictor_learn_reader(&all, &trace, times);
}

static void read_and_update(const char *sql)
{
    begin(sql);
    next(UPDATE);
    predictor_learn_write(&all, &trace);
}

static unsigned locks(void)
{
    uint64_t keys[PREDICTOR_READS_EACH];

    return predictor_locks(&all, &trace, false, keys);
}

TEST_CASE(a_read_is_unknown_until_enough_transactions_of_its_account_have_only_read)
{
    reset();
    only_read(PAGE, PREDICTOR_READERS - 1);
    assert_int_equal(begin(PAGE), PREDICT_UNKNOWN);
    only_read(PAGE, 1);
    assert_int_equal(begin(PAGE), PREDICT_READS);
    assert_int_equal(locks(), 0);

    trace = (struct predictor_trace){.account = 7};
    assert_int_equal(next(PAGE), PREDICT_UNKNOWN);
}

TEST_CASE(values_lists_comments_and_savepoints_do_not_make_a_read_new)
{
    reset();
    only_read("SAVEPOINT s1; SELECT a FROM t WHERE b IN (?) AND c = 'x'", PREDICTOR_READERS);

    assert_int_equal(
        begin("SAVEPOINT s2; SELECT a FROM t WHERE b IN (-1.5e-3, :b, NULL, x'00') AND c = 'it''s' -- 7"),
        PREDICT_READS);
    assert_int_equal(begin("SELECT a FROM u WHERE b IN (?) AND c = 'x'"), PREDICT_UNKNOWN);
}

TEST_CASE(requests_with_the_same_first_read_are_told_apart_where_they_branch_off)
{
    reset();
    only_read(LOGIN ";" PAGE, PREDICTOR_MIXED_READERS);
    read_and_update(LOGIN ";" STOCK);

    assert_int_equal(begin(LOGIN), PREDICT_MIXED);
    assert_int_equal(locks(), 0);
    assert_int_equal(next(PAGE), PREDICT_READS);
    begin(LOGIN);
    assert_int_equal(next(STOCK), PREDICT_WRITES);
}

TEST_CASE(a_read_whose_table_is_sometimes_written_is_locked_for_a_while)
{
    reset();
    read_and_update(STOCK);
    only_read(STOCK, PREDICTOR_LOCKED / 2);
    assert_int_equal(begin(STOCK), PREDICT_MIXED);
    assert_int_equal(locks(), 1);

    only_read(STOCK, PREDICTOR_LOCKED / 2);
    assert_int_equal(begin(STOCK), PREDICT_READS);
    assert_int_equal(locks(), 0);
}

TEST_CASE(a_conflict_guards_its_read_and_the_later_ones_for_a_while)
{
    reset();
    only_read(LOGIN ";" PAGE ";" STOCK, PREDICTOR_READERS);
    predictor_learn_conflict(&all, &trace, cursor_of(PAGE, strlen(PAGE)));
    only_read(LOGIN ";" PAGE ";" STOCK, PREDICTOR_GUARDED - 1);

    assert_int_equal(begin(LOGIN), PREDICT_READS);
    assert_int_equal(next(PAGE), PREDICT_RISKY);
    assert_int_equal(next(STOCK), PREDICT_RISKY);
    predictor_learn_reader(&all, &trace, 1);
    assert_int_equal(begin(LOGIN ";" PAGE ";" STOCK), PREDICT_READS);
}

TEST_CASE(known_reads_after_an_unknown_one_do_not_release_the_write_lock)
{
    reset();
    only_read(LOGIN ";" PAGE, PREDICTOR_READERS);
    begin(STOCK ";" LOGIN);

    assert_int_equal(next(PAGE), PREDICT_MIXED);
}

TEST_CASE(a_request_that_shows_its_end_needs_no_prediction)
{
    reset();

    assert_int_equal(begin(STOCK "; COMMIT;" UPDATE), PREDICT_MIXED);
    assert_int_equal(begin(STOCK ";" UPDATE "; COMMIT"), PREDICT_WRITES);
}

TEST_CASE(a_flood_of_new_reads_replaces_only_those_that_are_not_used)
{
    reset();
    only_read(PAGE, PREDICTOR_READERS);
    only_read(STOCK, PREDICTOR_READERS);
    for (unsigned i = 0; i < 5 * PREDICTOR_SETS * PREDICTOR_WAYS; i++) {
        char sql[32];

        snprintf(sql, sizeof sql, "SELECT c%u", i);
        if (i % PREDICTOR_READS_EACH == 0) {
            assert_int_equal(begin(PAGE), PREDICT_READS);
        }
        next(sql);
    }
    assert_int_equal(begin(STOCK), PREDICT_UNKNOWN);
}

TEST_CASE(transactions_with_a_new_read_share_one_lock_until_the_first_has_ended)
{
    uint64_t first[PREDICTOR_READS_EACH], second[PREDICTOR_READS_EACH];

    reset();
    begin(STOCK);
    assert_int_equal(predictor_locks(&all, &trace, true, first), 1);
    begin(STOCK "7");
    assert_int_equal(predictor_locks(&all, &trace, true, second), 1);
    assert_int_equal(first[0], second[0]);

    only_read(STOCK, 1);
    assert_int_equal(predictor_locks(&all, &trace, true, first), 0);
}
