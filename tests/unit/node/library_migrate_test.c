/* quorate_migrate(). The linker lets a test run its own code around each attempt of the library. */
#include <pthread.h>

#include "library/call.h"
#include "tests/unit/node/embedded.h"

/* The second step counts its runs. */
static const char *const steps[] = {
    "CREATE TABLE t (x); CREATE TABLE u (x UNIQUE) -- a comment",
    "BEGIN; INSERT INTO t VALUES (1); COMMIT;",
    "ALTER TABLE t ADD COLUMN y",
};

static enum { AS_USUAL, LOSE_REPLIES, OVERTAKE, CANCEL_THIRD } fault;
static unsigned attempts;
static int cancel;

int real_run(struct quorate *node, struct buf *command, enum read_level level, struct call_result *ret_result,
             struct error *e) __asm__("__real_call_run");
int wrapped_run(struct quorate *node, struct buf *command, enum read_level level,
                struct call_result *ret_result, struct error *e) __asm__("__wrap_call_run");

int wrapped_run(struct quorate *node, struct buf *command, enum read_level level,
                struct call_result *ret_result, struct error *e)
{
    if (fault == OVERTAKE && level == READ_STRONG) {
        fault = AS_USUAL;
        assert_int_equal(quorate_migrate(node, steps, 3, NULL), 0);
    }
    int rv = real_run(node, command, level, ret_result, e);

    if (fault == LOSE_REPLIES && level == READ_STRONG && rv == 0 && attempts++ % 2 == 0) {
        free(ret_result->bytes);
        ret_result->bytes = NULL;
        return error_set(e, Q_UNKNOWN, "the reply is lost");
    }
    if (fault == CANCEL_THIRD && ++attempts == 3) {
        cancel = 1;
    }
    return rv;
}

static void expect_steps(struct embedded *n, int64_t count)
{
    fault = AS_USUAL;
    assert_int_equal(embedded_number(n, "SELECT count(*) FROM schema_steps"), count);
    assert_int_equal(embedded_number(n, "SELECT count(*) FROM t"), 1);
}

STARTED_TEST(a_later_start_runs_only_the_new_steps)
{
    expect_ok(n, quorate_migrate(n->node, NULL, 0, &n->e));
    expect_ok(n, quorate_migrate(n->node, steps, 2, &n->e));
    expect_ok(n, quorate_migrate(n->node, steps, 3, &n->e));
    expect_steps(n, 3);
    uint64_t index = quorate_result_index(n->result);

    expect_ok(n, quorate_migrate(n->node, steps, 3, &n->e));

    assert_int_equal(embedded_number(n, "SELECT count(y) FROM t"), 0);
    assert_int_equal(quorate_result_index(n->result), index);
}

static void *migrate_all(void *node)
{
    return quorate_migrate(node, steps, 3, NULL) == 0 ? node : NULL;
}

STARTED_TEST(instances_that_start_together_run_each_step_once)
{
    pthread_t threads[8];
    void *succeeded;

    for (unsigned i = 0; i < 8; i++) {
        assert_int_equal(pthread_create(&threads[i], NULL, migrate_all, n->node), 0);
    }
    for (unsigned i = 0; i < 8; i++) {
        pthread_join(threads[i], &succeeded);
        assert_non_null(succeeded);
    }
    expect_steps(n, 3);
}

STARTED_TEST(a_step_whose_reply_is_lost_runs_once)
{
    fault = LOSE_REPLIES;
    attempts = 0;
    expect_ok(n, quorate_migrate(n->node, steps, 3, &n->e));
    assert_int_equal(attempts, 6);
    expect_steps(n, 3);
}

STARTED_TEST(a_program_that_a_newer_one_overtakes_is_told_so)
{
    fault = OVERTAKE;
    expect_error(n, quorate_migrate(n->node, steps, 2, &n->e), QUORATE_MISMATCH, "newer");
    assert_int_equal(quorate_reason(&n->e), QUORATE_NEWER_SCHEMA);
    assert_int_equal(quorate_reason_number(&n->e), 3);
    expect_steps(n, 3);
}

STARTED_TEST(an_edited_step_is_refused_before_any_new_step_runs)
{
    const char *const edited[] = {steps[0], "BEGIN; INSERT INTO t VALUES (2); COMMIT;", steps[2]};
    expect_ok(n, quorate_migrate(n->node, steps, 2, &n->e));

    expect_error(n, quorate_migrate(n->node, edited, 3, &n->e), QUORATE_CONFLICT, "schema_steps");

    assert_int_equal(quorate_reason(&n->e), QUORATE_STEP_EDITED);
    assert_int_equal(quorate_reason_number(&n->e), 2);
    expect_steps(n, 2);
}

STARTED_TEST(a_step_that_fails_changes_nothing_and_can_be_corrected)
{
    static const char *const bad[] = {
        "INSERT INTO t VALUES (2); INSERT INTO u VALUES (1), (1)",
        "INSERT INTO t VALUES (2); COMMIT; INSERT INTO t VALUES (3)",
        "BEGIN; INSERT INTO t VALUES (2); ROLLBACK",
        "ROLLBACK",
        "INSERT INTO t VALUES (2); SELEC",
        "INSERT INTO t VALUES (?)",
        NULL,
    };
    expect_ok(n, quorate_migrate(n->node, steps, 2, &n->e));

    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        const char *const list[] = {steps[0], steps[1], bad[i]};

        assert_int_not_equal(quorate_migrate(n->node, list, 3, &n->e), 0);
        assert_says(n->e.text, "step 3");
        expect_steps(n, 2);
    }
    expect_ok(n, quorate_migrate(n->node, steps, 3, &n->e));
}

STARTED_TEST(a_step_can_rebuild_a_parent_table_without_deleting_its_children)
{
    static const char *const rebuild[] = {
        "CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p ON DELETE CASCADE);"
        "INSERT INTO p VALUES (1); INSERT INTO c VALUES (1)",
        "PRAGMA foreign_keys = OFF; BEGIN; CREATE TABLE q (id INTEGER PRIMARY KEY, name);"
        "INSERT INTO q SELECT id, '' FROM p; DROP TABLE p; ALTER TABLE q RENAME TO p; COMMIT;"
        "PRAGMA foreign_keys = ON",
    };
    embedded_execute(n, "PRAGMA cluster_foreign_keys = on");

    expect_ok(n, quorate_migrate(n->node, rebuild, 2, &n->e));

    assert_int_equal(embedded_number(n, "SELECT count(*) FROM c JOIN p ON p = id AND name = ''"), 1);
}

LIBRARY_TEST(without_a_leader_the_call_outlasts_the_default_timeout_but_not_its_own)
{
    const struct quorate_call_options cancellable = {.size = sizeof cancellable, .cancel = &cancel};
    const struct quorate_call_options brief = {.size = sizeof brief, .timeout_ms = 50};
    embedded_set(n, "request-timeout", "100ms");
    embedded_start_alone(n);

    assert_true(quorate_may_retry(quorate_migrate_with(n->node, &brief, steps, 3, &n->e)));
    fault = CANCEL_THIRD;
    attempts = 0;
    expect_error(n, quorate_migrate_with(n->node, &cancellable, steps, 3, &n->e), QUORATE_TIMEOUT,
                 "cancelled");
    fault = AS_USUAL;
}

LIBRARY_TEST(a_migration_outlasts_injected_losses_and_runs_its_step_once)
{
    embedded_set(n, "test-faults", "true");
    embedded_start(n);
    expect_ok(n, quorate_fault(n->node, "lose-request", &n->e));
    expect_ok(n, quorate_fault(n->node, "lose-response", &n->e));

    expect_ok(n, quorate_migrate(n->node, (const char *[]){"CREATE TABLE t AS SELECT 1"}, 1, &n->e));

    assert_int_equal(embedded_number(n, "SELECT count(*) FROM schema_steps"), 1);
}
