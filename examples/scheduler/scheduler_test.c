/* Tests of the scheduler. Each has its own cluster in this process, with a scheduler on each node. */
#define main scheduler_main
#include "scheduler.c" /* NOLINT(bugprone-suspicious-include): the tests call its static schedule() */
#undef main

#include <pthread.h>
#include <quorate_test.h>
#include <stdlib.h>
#include <string.h>

static struct quorate_test *cluster;
static struct quorate_error e;
static FILE *printed, *out; /* the ends of a pipe for the output of all schedulers */
static pthread_t threads[8];
static int thread_count;

static void ok(int rv)
{
    if (rv != 0) {
        printf("FAILED: %s\n", e.text);
        exit(EXIT_FAILURE);
    }
}

static void *run_scheduler(void *db)
{
    schedule(quorate_db_node(db), "10", out, &(struct quorate_error){});
    quorate_db_close(db);
    return nullptr;
}

/* Runs a scheduler on NODE until that ends. The connection keeps the node allocated for so long. */
static void serve(int node)
{
    struct quorate_db *db;

    ok(quorate_db_open(quorate_test_node(cluster, node), &db));
    ok(pthread_create(&threads[thread_count++], nullptr, run_scheduler, db));
}

/* Returns the first value of a query. */
static int64_t query(const char *sql, const struct quorate_value *values, size_t count)
{
    struct quorate *leader = quorate_test_node(cluster, quorate_test_leader(cluster));
    struct quorate_result *rows;

    ok(quorate_query(leader, QUORATE_LINEARIZABLE, sql, values, count, &rows, &e));
    int64_t value = quorate_result_value(rows, 0, 0).integer;
    quorate_result_free(rows);
    return value;
}

/* Reads a line of the schedulers' output, and returns its due time. */
static int64_t read_run(void)
{
    struct quorate_value run[] = {{.type = QUORATE_INTEGER}, {.type = QUORATE_INTEGER}};
    char verb[8];

    /* NOLINTNEXTLINE(bugprone-unchecked-string-to-number-conversion): the scheduler has printed them */
    ok(fscanf(printed, "%7s report %" SCNd64 " %" SCNd64, verb, &run[0].integer, &run[1].integer) != 3);
    if (strcmp(verb, "undone") == 0) {
        query(
            "SELECT assert(0, 'conflict', 'a recorded run was undone') FROM runs WHERE (due, term) = (?, ?)",
            run, 2);
    }
    return run[0].integer;
}

/* Waits until the job has run five more times, and checks all its runs. */
static void expect_each_run_once(void)
{
    for (int64_t until = query("SELECT due + 5 * every_ms FROM jobs", nullptr, 0); read_run() < until;) {
    }
    query("SELECT assert(0, 'conflict', 'a run is missing or recorded twice')"
          " FROM (SELECT due - lag(due) OVER (ORDER BY due) AS step FROM runs) WHERE step != 10",
          nullptr, 0);
}

static void the_leader_is_killed(void)
{
    ok(quorate_test_crash(cluster, quorate_test_leader(cluster), &e));
    expect_each_run_once();
}

static void the_leader_is_cut_off(void)
{
    ok(quorate_test_cut(cluster, quorate_test_leader(cluster), &e));
    expect_each_run_once();
    ok(quorate_test_heal(cluster, QUORATE_TEST_ALL, &e));
    expect_each_run_once();
}

static void a_response_is_lost(void)
{
    ok(quorate_test_fault(cluster, quorate_test_leader(cluster), "lose-response 2", &e));
    expect_each_run_once();
}

static void a_disk_is_lost(void)
{
    int leader = quorate_test_leader(cluster);
    ok(quorate_test_wipe(cluster, leader, &e));
    serve(leader);
    expect_each_run_once();
}

static void all_nodes_lose_power(void)
{
    ok(quorate_test_power_cut(cluster, QUORATE_TEST_ALL, &e));
    ok(quorate_test_restart(cluster, QUORATE_TEST_ALL, &e));
    serve(1), serve(2), serve(3);
    expect_each_run_once();
}

static void run_test(const char *name, void (*test)(void))
{
    int ends[2];

    alarm(120); /* A test that hangs fails. */
    ok(pipe(ends));
    printed = fdopen(ends[0], "r");
    out = fdopen(ends[1], "w");
    ok(quorate_test_start(3, nullptr, &cluster, &e));
    serve(1), serve(2), serve(3);
    read_run();

    test();

    quorate_test_free(cluster);
    while (thread_count > 0) {
        pthread_join(threads[--thread_count], nullptr);
    }
    fclose(out);
    fclose(printed);
    printf("ok %s\n", name);
}

#define RUN(test) run_test(#test, test)

int main(void)
{
    setvbuf(stdout, nullptr, _IOLBF, 0);
    RUN(the_leader_is_killed);
    RUN(the_leader_is_cut_off);
    RUN(a_response_is_lost);
    RUN(a_disk_is_lost);
    RUN(all_nodes_lose_power);
}
