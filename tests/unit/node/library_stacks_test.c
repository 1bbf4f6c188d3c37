/* Statements on the calling thread use a stack of the library, and need little of the caller's. */
#include <pthread.h>
#include <signal.h>
#include <time.h>
#include <ucontext.h>

#include "base/buf.h"
#include "base/stack.h"
#include "tests/unit/node/connected.h"

#define NUMBERS(last) "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < " last ") "

enum { TERMS = 900, ROWS = 10'000, PROMISED_BYTES = 64 * 1024, BELOW_BYTES = 1024 * 1024, UNTOUCHED = 0xa5 };

static struct {
    struct connected *c;
    struct buf sql;
    int rv;
} deep;

static void run_deep_statements(void)
{
    deep.rv = quorate_exec(deep.c->db, (const char *)deep.sql.data, NULL, NULL, NULL);
}

CONNECTED_TEST(a_deep_statement_stays_within_a_coroutines_stack_that_is_a_local_array)
{
    unsigned char memory[BELOW_BYTES + PROMISED_BYTES];
    ucontext_t thread, coroutine;
    size_t untouched = 0;

    deep.c = c;
    buf_init(&deep.sql, SIZE_MAX);
    for (int i = 0; i < 2; i++) {
        buf_printf(&deep.sql, "%s; SELECT 1 FROM t WHERE x = 0", i == 0 ? "" : "; BEGIN IMMEDIATE");
        for (int term = 1; term < TERMS; term++) {
            buf_printf(&deep.sql, " OR x + 1 = %d", term);
        }
    }
    buf_printf(&deep.sql, "; COMMIT%c", 0);
    memset(memory, UNTOUCHED, sizeof memory);
    getcontext(&coroutine);
    coroutine.uc_stack = (stack_t){.ss_sp = memory + BELOW_BYTES, .ss_size = PROMISED_BYTES};
    coroutine.uc_link = &thread;
    makecontext(&coroutine, run_deep_statements, 0);

    swapcontext(&thread, &coroutine);

    expect_code(c->db, deep.rv, QUORATE_DB_OK);
    while (untouched < BELOW_BYTES && memory[untouched] == UNTOUCHED) {
        untouched++;
    }
    assert_int_equal(untouched, BELOW_BYTES);
    buf_close(&deep.sql);
}

static volatile int is_cancelled;
static volatile uintptr_t handler_frame;

static void cancel(int)
{
    handler_frame = (uintptr_t)__builtin_frame_address(0); /* NOLINT(bugprone-signal-handler): no call */
    __atomic_store_n(&is_cancelled, 1, __ATOMIC_RELEASE);
}

/* The timer counts this thread's CPU time, so it expires while the query runs. */
LIBRARY_TEST(a_signal_handler_runs_on_the_threads_own_stack_and_can_cancel_a_query)
{
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGUSR1};
    timer_t timer;

    embedded_start(n);
    signal(SIGUSR1, cancel);
    assert_int_equal(timer_create(CLOCK_THREAD_CPUTIME_ID, &event, &timer), 0);
    timer_settime(timer, 0, &(struct itimerspec){.it_value.tv_nsec = 50'000'000}, NULL);

    quorate_limit_calls(0, &is_cancelled);
    int rv =
        quorate_query(n->node, QUORATE_NONE, NUMBERS("2e7") "SELECT max(i) FROM n", NULL, 0, NULL, &n->e);
    quorate_limit_calls(0, NULL);

    assert_int_equal(rv, QUORATE_TIMEOUT);
    assert_int_equal(quorate_reason(&n->e), QUORATE_CANCELLED);
    assert_in_range((uintptr_t)__builtin_frame_address(0) - handler_frame, 0, PROMISED_BYTES);
    timer_delete(timer);
}

struct without_stacks {
    struct quorate_db *db;
    struct quorate_stmt *open;
    long long sum;
    int stepped, written;
};

static void take_all_stacks(void *arg)
{
    struct without_stacks *w = arg;

    if (stack_call(take_all_stacks, w)) {
        return;
    }
    while ((w->stepped = quorate_step(w->open)) == QUORATE_DB_ROW) {
        w->sum += quorate_column_int64(w->open, 0);
    }
    w->written = quorate_exec(w->db, "SELECT 1; BEGIN IMMEDIATE; INSERT INTO t (x) VALUES (1); COMMIT", NULL,
                              NULL, NULL);
}

CONNECTED_TEST(the_nodes_threads_run_statements_while_all_stacks_are_in_use)
{
    struct without_stacks w = {.db = c->db, .open = prepare(c->db, NUMBERS("10000") "SELECT i FROM n")};
    expect_code(c->db, quorate_step(w.open), QUORATE_DB_ROW);

    take_all_stacks(&w);

    assert_int_equal(w.stepped, QUORATE_DB_DONE);
    assert_int_equal(w.sum, ROWS * (ROWS + 1) / 2 - 1);
    expect_code(c->db, w.written, QUORATE_DB_OK);
    quorate_finalize(w.open);
}
