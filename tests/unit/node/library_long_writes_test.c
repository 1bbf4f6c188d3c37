/* Long writes through the public API: the status shows them, and they can be ended. */
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "tests/unit/node/embedded.h"

#define ENDLESS                                                                                              \
    "CREATE TABLE never AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT "          \
    "max(length(hex(zeroblob(99999 + i % 2)))) FROM n"

enum { LOOK_MS = 20, LOOKS_MAX = 3000 };

struct writer {
    struct quorate *node;
    pthread_t thread;
    int cancel, rv;
    struct quorate_error e;
};

static void *write_endlessly(void *arg)
{
    struct writer *w = arg;

    quorate_limit_calls(0, &w->cancel);
    w->rv = quorate_execute(w->node, ENDLESS, NULL, 0, NULL, &w->e);
    return NULL;
}

/* Waits until the status has COUNT long writes, of at least AGE_MS. Returns the id of the first, which must
 * have STAGE and SQL. */
static uint64_t await_listed(struct embedded *n, size_t count, uint64_t age_ms, const char *stage,
                             const char *sql)
{
    for (unsigned looks = 0; looks < LOOKS_MAX; looks++) {
        struct quorate_status *status;

        expect_ok(n, quorate_get_status(n->node, &status, &n->e));
        bool fits =
            status->long_write_count == count && (count == 0 || status->long_writes[0]->age_ms >= age_ms);
        uint64_t id = fits && count > 0 ? status->long_writes[0]->id : 0;
        if (id != 0) {
            assert_string_equal(status->long_writes[0]->stage, stage);
            assert_non_null(strstr(status->long_writes[0]->sql, sql));
        }
        quorate_status_free(status);
        if (fits) {
            return id;
        }
        poll(NULL, 0, LOOK_MS);
    }
    fail_msg("the status never had %zu long writes", count);
    return 0;
}

static uint64_t await_long_writes(struct embedded *n, size_t count, uint64_t age_ms)
{
    return await_listed(n, count, age_ms, "trial", "CREATE TABLE never");
}

LIBRARY_TEST(a_transaction_that_keeps_the_write_lock_beyond_its_limit_is_listed_and_can_be_ended)
{
    struct quorate_transaction *t;

    embedded_set(n, "transaction-turn", "100ms");
    embedded_set(n, "transaction-timeout", "10m");
    embedded_start(n);
    expect_ok(n, quorate_begin(n->node, 0, &t, &n->e));
    expect_ok(n, quorate_transaction_execute(t, "PRAGMA user_version = 1", NULL, 0, NULL, &n->e));

    expect_ok(n, quorate_end_write(n->node, await_listed(n, 1, 0, "transaction", ""), &n->e));

    expect_error(n, quorate_transaction_execute(t, "SELECT 1", NULL, 0, NULL, &n->e), QUORATE_SQL,
                 "operator");
    quorate_transaction_free(t);
}

/* At night, LONG_WRITE_AGE_MS is above the default timeout. */
STARTED_TEST(a_call_without_a_timeout_waits_for_its_write_until_that_is_ended)
{
    const char *age = getenv("LONG_WRITE_AGE_MS");
    struct writer w = {.node = n->node};

    embedded_execute(n, "CREATE TABLE t (x)");
    assert_int_equal(pthread_create(&w.thread, NULL, write_endlessly, &w), 0);
    uint64_t id = await_long_writes(n, 1, age != NULL ? strtoull(age, NULL, 10) : 0);

    expect_ok(n, quorate_end_write(n->node, id, &n->e));
    pthread_join(w.thread, NULL);

    assert_int_equal(w.rv, QUORATE_SQL);
    assert_non_null(strstr(w.e.text, "operator"));
    await_long_writes(n, 0, 0);
    expect_error(n, quorate_end_write(n->node, id, &n->e), QUORATE_NOT_FOUND, "no long write");
}

STARTED_TEST(a_cancelled_call_ends_its_write)
{
    struct writer w = {.node = n->node};

    embedded_execute(n, "CREATE TABLE t (x)");
    assert_int_equal(pthread_create(&w.thread, NULL, write_endlessly, &w), 0);
    await_long_writes(n, 1, 0);

    __atomic_store_n(&w.cancel, 1, __ATOMIC_RELEASE);
    pthread_join(w.thread, NULL);

    assert_int_equal(w.rv, QUORATE_UNKNOWN);
    await_long_writes(n, 0, 0);
}
