/* The work of a call does not grow with what a store holds. It is counted in steps of SQLite's virtual
 * machine. STORES_ROWS in the environment is the number of rows to fill in; then the steps are printed. */
#include <inttypes.h>

#include "storage/command/result.h"
#include "storage/engine/private_trial.h"
#include "tests/unit/storage/kit.h"

#define COUNT(array) (sizeof(array) / sizeof(array)[0])
#define NOW          UINT64_C(1800000000000)

static void set_up(struct kit *k)
{
    kit_open_file(k);
    k->time_ms = NOW;
    k->tick_ms = 0;
}

/* Runs CALL and takes it back. */
static uint64_t steps_of(struct kit *k, const char *call)
{
    struct buf command = EXECUTE(call), results = {.max = SIZE_MAX};
    const struct trial_limits limits = {.time_ms = k->time_ms,
                                        .write.elapsed_ns = UINT64_C(3600) * 1000000000,
                                        .write.memory = 1 << 30,
                                        .write.bytes = 1 << 30,
                                        .results = &results};
    struct result_sql item;
    struct trial trial;
    struct cursor body;
    struct error e;

    assert_int_equal(
        private_trial_run(store_transactions(k->s), &limits, command.data, command.len, &trial, &e), 0);
    assert_int_equal(trial.end, TRIAL_PASSED);
    assert_int_equal(result_open(results.data, results.len, RESULT_SQL, &body, &e), 0);
    assert_true(result_next_item(&body, &item));
    if (item.item != RESULT_ROWS || !result_next_row(&body)) {
        fail_msg("%s answers with no row", call);
    }
    buf_close(&command);
    buf_close(&results);
    return trial.cost.instructions;
}

/* FILLS are statements that add a row for each x of the table c. */
static void expect_same_steps(struct kit *k, const char *const *calls, const char *const *fills)
{
    const char *rows = getenv("STORES_ROWS");
    uint64_t before[20];
    char sql[400];

    for (size_t i = 0; calls[i] != NULL; i++) {
        assert_true(i < COUNT(before));
        before[i] = steps_of(k, calls[i]);
    }
    for (; *fills != NULL; fills++) {
        snprintf(sql, sizeof sql,
                 "WITH RECURSIVE c(x) AS (VALUES (1) UNION ALL SELECT x + 1 FROM c WHERE x < %s) %s",
                 rows != NULL ? rows : "2000", *fills);
        RUN(k, sql);
    }
    for (size_t i = 0; calls[i] != NULL; i++) {
        uint64_t after = steps_of(k, calls[i]);

        if (rows != NULL) {
            print_message("%6" PRIu64 " %6" PRIu64 "  %s\n", before[i], after, calls[i]);
        }
        if (after * 10 > before[i] * 11) {
            fail_msg("%s: %" PRIu64 " steps, and %" PRIu64 " before", calls[i], after, before[i]);
        }
    }
}

KIT_TEST(a_long_log_with_many_open_records_takes_no_more_steps, set_up)
{
#define LEASE "(SELECT lease FROM stored_log_open WHERE log = 'l' AND name = 'g' AND position = 1)"
    static const char *const calls[] = {
        "CALL log.append('l', 'x')",
        "CALL log.read('l', max => 2, group => 'g')",
        "CALL log.read.ready('l', group => 'g')",
        "CALL log.commit('l', 'reader', 2)",
        "CALL log.groups('l', 'g')",
        "CALL log.take('l', 'new', 2)",
        "CALL log.take('l', 'g')",
        "CALL log.take.ready('l', 'g')",
        "CALL log.ack('l', 'g', 1, " LEASE ")",
        "CALL log.retry('l', 'g', 1, " LEASE ")",
        "CALL log.extend('l', 'g', 1, " LEASE ", '1s')",
        "CALL log.sweep()",
        NULL,
    };
    static const char *const fills[] = {
        "INSERT INTO log_records SELECT 'l', 4 + x, 0, 1, x, 'x' FROM c",
        "UPDATE log_ends SET last = 4 + (SELECT max(x) FROM c)",
        "INSERT INTO stored_log_open SELECT 'l', 'g', 4 + x, x, 1, 9000000000000, 1, 1 FROM c WHERE x <= "
        "1000",
        "INSERT INTO log_groups SELECT 'l', x, 0 FROM c WHERE x <= 1000",
        NULL,
    };

    RUN(k, "CALL log.append('l', 'x', 'a')", "CALL log.append('l', 'x', 'b')",
        "CALL log.append('l', 'x', 'c')", "CALL log.append('l', 'x', 'd')",
        "CALL log.configure('l', count => 1e9)", "CALL log.take('l', 'g', 2)");
    expect_same_steps(k, calls, fills);
#undef LEASE
}

KIT_TEST(the_usage_of_one_customer_does_not_depend_on_the_others, set_up)
{
    static const char *const calls[] = {
        "CALL usage.record('new', 'a', '{\"n\":1}', NULL, 'mine')",
        "CALL usage.correct('r', '{\"n\":2}')",
        "CALL usage.delete('r')",
        "CALL usage.total(consumer_id => 'mine', period => 'month')",
        "CALL usage.total('a', 'mine')",
        "CALL usage.total('own', by => 'consumer_id')",
        "CALL usage.summary('own')",
        "CALL usage.query('own')",
        "CALL usage.sweep.ready()",
        "CALL usage.sweep()",
        NULL,
    };
    static const char *const fills[] = {
        "INSERT INTO usage_records SELECT (1 << 52) + x, x, 'a', NULL, x % 100, x FROM c",
        "INSERT INTO usage_values SELECT (1 << 52) + x, 'n', 1 FROM c",
        "INSERT INTO stored_usage_hours SELECT 100 + x, 'a', x, 0, 1 FROM c",
        "INSERT INTO stored_usage_sums SELECT 100 + x, 'n', 0, 1, 0, 1, 0 FROM c",
        NULL,
    };

    RUN(k, "CALL usage.configure('1s')", "CALL usage.record('old', 'own', '{\"n\":1}', NULL, 'mine', 0)");
    k->time_ms += 1000;
    RUN(k, "CALL usage.sweep()", "CALL usage.record('r', 'a', '{\"n\":1}', NULL, 'mine', 0)",
        "CALL usage.record('s', 'own', '{\"n\":1}', NULL, 'mine', 0)");
    k->time_ms += 1000;
    expect_same_steps(k, calls, fills);
}

KIT_TEST(many_tasks_take_no_more_steps, set_up)
{
#define TOKEN "(SELECT token FROM task_owners WHERE task = 't')"
    static const char *const calls[] = {
        "CALL task.claim('t', 'a')",
        "CALL task.save('t', " TOKEN ", 'y')",
        "CALL task.extend('t', " TOKEN ")",
        "CALL task.delete('t', " TOKEN ")",
        NULL,
    };
    static const char *const fills[] = {
        "INSERT INTO task_owners SELECT x, 'a', x, x, 1 FROM c",
        "INSERT INTO task_states SELECT x, 1, 'a', 0, 'x' FROM c",
        "INSERT INTO stored_task_leases SELECT x, 1 FROM c",
        NULL,
    };

    RUN(k, "CALL task.claim('t', 'a')", "CALL task.save('t', " TOKEN ", 'x')");
    expect_same_steps(k, calls, fills);
#undef TOKEN
}
