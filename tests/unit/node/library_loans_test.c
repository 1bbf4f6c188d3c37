/* Statements of open transactions on the threads of their callers, and what can happen to them meanwhile. */
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <sqlite3.h>
#include <stdatomic.h>
#include <sys/resource.h>
#include <unistd.h>

#include "node/node.h"
#include "tests/unit/node/embedded.h"

#define TABLE         "CREATE TABLE t (id INTEGER PRIMARY KEY, x NOT NULL)"
#define INSERT        "INSERT INTO t (x) VALUES (7)"
#define NUMBERS       "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) "
#define ENDLESS_READ  NUMBERS "SELECT max(i) FROM n"
#define ENDLESS_WRITE "INSERT INTO t (x) " ENDLESS_READ

enum { LARGE_STACK = 8 * 1024 * 1024, SMALL_STACK = 1024 * 1024 };
enum { BRIEF_MS = 100, LOOK_MS = 10, LOOKS_MAX = 12000, READY_MS = 120000, NODES = 3 };

/* A transaction is listed as a long write when its turn is over. */
static void start(struct embedded *n, const char *option, const char *value)
{
    embedded_open(n);
    embedded_set(n, "transaction-turn", "100ms");
    embedded_set(n, "caller-reads", "true");
    embedded_set(n, option, value);
    embedded_start(n);
    embedded_execute(n, TABLE);
    embedded_forget(n);
}

#define TEST_WITH(name, option, value)                                                                       \
    TEST_CASE_OPENED(name, struct embedded, n, start(n, option, value), embedded_close(n))
#define LOAN_TEST(name) TEST_WITH(name, "transactions", "exclusive")

/* The transaction has run SQL, so the leader is confirmed for it. */
static struct quorate_transaction *begin(struct embedded *n, unsigned flags, const char *sql)
{
    struct quorate_transaction *t;

    expect_ok(n, quorate_begin(n->node, flags, &t, &n->e));
    expect_ok(n, quorate_transaction_execute(t, sql, NULL, 0, NULL, &n->e));
    return t;
}

/* ---- a loop that does nothing ---- */

static struct {
    struct loop_queue_item visit;
    sem_t began, over;
} stall;

static void wait_for(sem_t *semaphore)
{
    while (sem_wait(semaphore) != 0) {
    }
}

static void stall_on_loop(UNUSED struct loop_queue_item *visit)
{
    sem_post(&stall.began);
    wait_for(&stall.over);
    sem_post(&stall.began);
}

static void stall_loop(struct embedded *n)
{
    struct error e;

    stall.visit = (struct loop_queue_item){.enter = stall_on_loop};
    sem_init(&stall.began, 0, 0);
    sem_init(&stall.over, 0, 0);
    assert_true(node_run_on_loop(n->node, &stall.visit, &e));
    wait_for(&stall.began);
}

static void resume_loop(void)
{
    sem_post(&stall.over);
    wait_for(&stall.began);
}

/* ---- a statement on another thread ---- */

struct caller {
    struct quorate_transaction *t;
    const char *sql;
    uint64_t timeout_ms;
    pthread_t thread;
    int cancel, rv;
    struct quorate_error e;
};

static void *execute(void *caller)
{
    struct caller *c = caller;

    quorate_limit_calls(c->timeout_ms, &c->cancel);
    c->rv = quorate_transaction_execute(c->t, c->sql, NULL, 0, NULL, &c->e);
    return NULL;
}

static void start_thread(pthread_t *ret_thread, size_t stack_bytes, void *(*run)(void *), void *arg)
{
    pthread_attr_t attributes;

    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, stack_bytes);
    assert_int_equal(pthread_create(ret_thread, &attributes, run, arg), 0);
    pthread_attr_destroy(&attributes);
}

/* Returns the id of the long write, once the node has seen that the statement of C runs. */
static uint64_t start_endless_write(struct embedded *n, struct caller *c)
{
    uint64_t id = 0;

    *c = (struct caller){.t = begin(n, 0, INSERT), .sql = ENDLESS_WRITE};
    start_thread(&c->thread, LARGE_STACK, execute, c);
    for (unsigned looks = 0; id == 0; looks++) {
        struct quorate_status *status;

        assert_true(looks < LOOKS_MAX);
        poll(NULL, 0, LOOK_MS);
        expect_ok(n, quorate_get_status(n->node, &status, &n->e));
        if (status->long_write_count > 0 && strstr(status->long_writes[0]->sql, "RECURSIVE") != NULL) {
            id = status->long_writes[0]->id;
        }
        quorate_status_free(status);
    }
    return id;
}

static void expect_failure(struct caller *c, int code, const char *text)
{
    pthread_join(c->thread, NULL);
    assert_int_equal(c->rv, code);
    assert_says(c->e.text, text);
    assert_int_equal(quorate_transaction_get_state(c->t), QUORATE_TRANSACTION_FAILED);
    quorate_transaction_free(c->t);
}

static void expect_only_the_next_write(struct embedded *n)
{
    embedded_execute(n, INSERT);
    assert_int_equal(embedded_number(n, "SELECT count(*) FROM t"), 1);
}

/* ---- one node ---- */

LOAN_TEST(the_statements_of_a_transaction_need_no_other_thread)
{
    struct quorate_transaction *reader = begin(n, QUORATE_READ_ONLY, "SELECT * FROM t");
    struct quorate_stmt *insert;
    struct quorate_db *db;
    int failures = 0;

    assert_int_equal(quorate_db_open(n->node, &db), 0);
    assert_int_equal(quorate_prepare(db, "INSERT INTO t (x) VALUES (?)", -1, &insert, NULL), 0);
    assert_int_equal(quorate_exec(db, "BEGIN; " INSERT, NULL, NULL, NULL), 0);

    stall_loop(n);
    for (int i = 1; i <= 3; i++) {
        quorate_bind_int(insert, 1, i);
        failures += quorate_step(insert) != QUORATE_DB_DONE || quorate_last_insert_rowid(db) != i + 1;
        quorate_reset(insert);
    }
    failures +=
        quorate_exec(db, "SAVEPOINT s; DELETE FROM t; ROLLBACK TO s; RELEASE s", NULL, NULL, NULL) != 0;
    failures += quorate_transaction_execute(reader, "SELECT 'rows: ' || count(*) FROM t", NULL, 0, &n->result,
                                            &n->e) != 0;
    resume_loop();

    assert_int_equal(failures, 0);
    assert_string_equal(quorate_result_value(n->result, 0, 0).bytes, "rows: 0");
    assert_int_equal(quorate_exec(db, "COMMIT", NULL, NULL, NULL), 0);
    assert_int_equal(embedded_number(n, "SELECT sum(x) FROM t"), 7 + 1 + 2 + 3);
    quorate_transaction_free(reader);
    quorate_finalize(insert);
    quorate_db_close(db);
}

static int execute_without_loop(struct embedded *n, size_t stack_bytes, uint64_t timeout_ms)
{
    struct caller c = {.t = begin(n, 0, INSERT), .sql = INSERT, .timeout_ms = timeout_ms};

    stall_loop(n);
    start_thread(&c.thread, stack_bytes, execute, &c);
    pthread_join(c.thread, NULL);
    resume_loop();
    quorate_transaction_free(c.t);
    return c.rv;
}

LOAN_TEST(a_thread_with_a_small_stack_runs_its_statement_without_the_loop)
{
    assert_int_equal(execute_without_loop(n, SMALL_STACK, 0), 0);
}

TEST_WITH(without_the_option_caller_reads_the_node_runs_each_statement, "caller-reads", "false")
{
    assert_int_equal(execute_without_loop(n, LARGE_STACK, BRIEF_MS), QUORATE_TIMEOUT);
}

LOAN_TEST(a_statement_times_out_although_the_loop_hangs)
{
    struct caller c = {.t = begin(n, 0, INSERT), .sql = ENDLESS_WRITE, .timeout_ms = BRIEF_MS};

    stall_loop(n);
    start_thread(&c.thread, LARGE_STACK, execute, &c);
    pthread_join(c.thread, NULL);
    resume_loop();

    assert_int_equal(c.rv, QUORATE_TIMEOUT);
    assert_int_equal(quorate_transaction_get_state(c.t), QUORATE_TRANSACTION_FAILED);
    expect_only_the_next_write(n);
    quorate_transaction_free(c.t);
}

LOAN_TEST(a_running_statement_can_be_cancelled)
{
    struct caller c;

    start_endless_write(n, &c);
    __atomic_store_n(&c.cancel, 1, __ATOMIC_RELEASE);

    expect_failure(&c, QUORATE_TIMEOUT, "cancelled");
    assert_int_equal(quorate_reason(&c.e), QUORATE_CANCELLED);
    expect_only_the_next_write(n);
}

LOAN_TEST(an_operator_can_end_a_running_statement)
{
    struct caller c;

    expect_ok(n, quorate_end_write(n->node, start_endless_write(n, &c), &n->e));

    expect_failure(&c, QUORATE_SQL, "operator");
    expect_only_the_next_write(n);
}

LOAN_TEST(a_running_statement_loses_the_write_lock_to_a_write_that_waits)
{
    struct caller c;

    start_endless_write(n, &c);
    expect_only_the_next_write(n);

    expect_failure(&c, QUORATE_SQL, "transaction-turn");
}

LOAN_TEST(a_stop_ends_a_running_statement)
{
    struct caller c;

    start_endless_write(n, &c);
    embedded_stop(n);

    expect_failure(&c, QUORATE_CLOSED, "stopping");
    embedded_start(n);
    expect_only_the_next_write(n);
}

LOAN_TEST(a_fatal_error_ends_a_running_statement)
{
    static const char value[200 * 1000];
    struct rlimit before;
    struct caller c;

    start_endless_write(n, &c);
    getrlimit(RLIMIT_FSIZE, &before);
    setrlimit(RLIMIT_FSIZE, &(struct rlimit){.rlim_cur = sizeof value, .rlim_max = before.rlim_max});
    for (unsigned i = 0;
         i < LOOKS_MAX && quorate_kv_put(n->node, "ns", "k", 1, value, sizeof value, 0, NULL, NULL) == 0;
         i++) {
    }
    setrlimit(RLIMIT_FSIZE, &before);

    expect_failure(&c, QUORATE_CLOSED, "has stopped");
}

/* ---- transactions without a pause ---- */

enum { ROWS_AT_ONCE = 20, TRANSFERS = 2, COMMITS_BETWEEN = 3, NUMBERS_EACH = 1000000 };

/* Writes transactions of ROWS_AT_ONCE equal numbers at one node. On the leader, every second one ends
 * with a statement that times out. */
struct writer {
    struct embedded n;
    pthread_t thread;
    atomic_int committed, unknown;
};

static struct writer writers[NODES];
static struct writer *_Atomic at_leader;
static atomic_bool is_over;

static void write_transaction(struct writer *w, int64_t number)
{
    const struct quorate_value value = {.type = QUORATE_INTEGER, .integer = number};
    const struct quorate_call_options brief = {.size = sizeof brief, .timeout_ms = LOOK_MS};
    struct quorate_transaction *t;
    int rv = quorate_begin(w->n.node, 0, &t, NULL);

    for (int i = 0; rv == 0 && i < ROWS_AT_ONCE; i++) {
        rv = quorate_transaction_execute(t, "INSERT INTO t (x) VALUES (?)", &value, 1, NULL, NULL);
    }
    if (rv == 0 && number % 2 == 1 && w == at_leader) {
        (void)quorate_transaction_execute_with(t, &brief, ENDLESS_READ, NULL, 0, NULL, NULL);
    } else if (rv == 0) {
        rv = quorate_commit(t, NULL);
        w->committed += rv == 0;
        w->unknown += rv == QUORATE_UNKNOWN;
    }
    quorate_transaction_free(t);
    if (rv != 0) {
        poll(NULL, 0, LOOK_MS);
    }
}

static void *write_until_over(void *writer)
{
    struct writer *w = writer;

    for (int64_t number = (w - writers) * NUMBERS_EACH; !is_over; number++) {
        write_transaction(w, number);
    }
    return NULL;
}

static void expect_whole(struct embedded *n, int committed, int unknown)
{
    int64_t numbers = embedded_number(n, "SELECT count(DISTINCT x) FROM t");

    assert_in_range(numbers, committed, committed + unknown);
    assert_int_equal(embedded_number(n, "SELECT max(n) FROM (SELECT count(*) AS n FROM t GROUP BY x)"),
                     ROWS_AT_ONCE);
    assert_int_equal(embedded_number(n, "SELECT count(*) FROM t"), numbers * ROWS_AT_ONCE);
}

static void open_three(void)
{
    char members[100], id[8];
    int fds[NODES], len = 0;
    unsigned ports[NODES];

    for (int i = 0; i < NODES; i++) {
        struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
        socklen_t size = sizeof at;

        fds[i] = socket(AF_INET, SOCK_STREAM, 0);
        assert_int_equal(bind(fds[i], (struct sockaddr *)&at, size), 0);
        assert_int_equal(getsockname(fds[i], (struct sockaddr *)&at, &size), 0);
        ports[i] = ntohs(at.sin_port);
        len += snprintf(members + len, sizeof members - (size_t)len, "%s%d=127.0.0.1:%u", i > 0 ? "," : "",
                        i + 1, ports[i]);
    }
    for (int i = 0; i < NODES; i++) {
        struct embedded *n = &writers[i].n;
        char listen[24];

        embedded_open(n);
        snprintf(id, sizeof id, "%d", i + 1);
        snprintf(listen, sizeof listen, "127.0.0.1:%u", ports[i]);
        embedded_set(n, "id", id);
        embedded_set(n, "members", members);
        embedded_set(n, "listen", listen);
        embedded_set(n, "caller-reads", "true");
        close(fds[i]);
        expect_ok(n, quorate_start(n->options, &n->node, &n->e));
    }
    for (int i = 0; i < NODES; i++) {
        expect_ok(&writers[i].n, quorate_wait_ready(writers[i].n.node, READY_MS, &writers[i].n.e));
    }
}

/* Returns the writer at the leader, once it has committed several further transactions. ASKED runs. */
static struct writer *await_commits(struct embedded *asked)
{
    int goal = 0;

    at_leader = NULL;
    for (unsigned looks = 0; at_leader == NULL || at_leader->committed < goal; looks++) {
        struct quorate_status *status;

        assert_true(looks < LOOKS_MAX);
        poll(NULL, 0, LOOK_MS);
        expect_ok(asked, quorate_get_status(asked->node, &status, &asked->e));
        if (status->leader != 0 && at_leader != &writers[status->leader - 1]) {
            at_leader = &writers[status->leader - 1];
            goal = at_leader->committed + COMMITS_BETWEEN;
        }
        quorate_status_free(status);
    }
    return at_leader;
}

static void forget_writers(void)
{
    memset(writers, 0, sizeof writers);
    at_leader = NULL;
    is_over = false;
}

TEST_CASE(transactions_stay_whole_through_a_vacuum)
{
    struct embedded *n = &writers[0].n;

    forget_writers();
    start(n, "transaction-turn", "30s");
    start_thread(&writers[0].thread, LARGE_STACK, write_until_over, &writers[0]);
    await_commits(n);

    int rv = quorate_vacuum(n->node, READY_MS, &n->result, NULL);
    await_commits(n);
    is_over = true;
    pthread_join(writers[0].thread, NULL);

    assert_int_equal(rv, 0);
    expect_whole(n, writers[0].committed, writers[0].unknown);
    embedded_close(n);
}

TEST_CASE(transactions_stay_whole_through_timeouts_transfers_and_a_stop_of_the_leader)
{
    int committed = 0, unknown = 0;

    forget_writers();
    open_three();
    embedded_execute(&writers[0].n, TABLE);
    for (int i = 0; i < NODES; i++) {
        node_hold(writers[i].n.node);
        start_thread(&writers[i].thread, LARGE_STACK, write_until_over, &writers[i]);
    }

    for (int i = 0; i < TRANSFERS; i++) {
        (void)quorate_transfer(await_commits(&writers[0].n)->n.node, 0, NULL); /* an election may be faster */
    }
    struct writer *stopped = await_commits(&writers[0].n);
    struct embedded *left = &writers[stopped == writers].n;
    quorate_stop(stopped->n.node);
    await_commits(left);
    is_over = true;

    for (int i = 0; i < NODES; i++) {
        pthread_join(writers[i].thread, NULL);
        committed += writers[i].committed;
        unknown += writers[i].unknown;
    }
    expect_whole(left, committed, unknown);
    for (int i = 0; i < NODES; i++) {
        struct quorate *node = writers[i].n.node;

        embedded_close(&writers[i].n);
        node_release(node);
    }
}
