/* Prepared statements of a program that has its database inside. tests/bench/embedded runs it for each
 * system.
 *
 *     statements_bench SYSTEM LIBRARY DIR [WORK...]
 *
 * SYSTEM is sqlite, dqlite, or for Quorate one-node, leader, leader-lease, follower or follower-lease.
 * LIBRARY is its shared library, and DIR an empty directory. Prints a line for each work: its name, the
 * microseconds of CPU time of the process and of elapsed time for one operation, and the MiB by which its
 * memory grew. */
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "tests/bench/embedded_system.h"

enum { ROWS = 100000, TRANSACTION_ROWS = 10000, SCAN_COPIES = 10, COMMITS = 2000, VISITS = 1000 };
enum { PRIME = 7919, THREADS_MAX = 2, FIRST_WORK = 4 };

#define TABLE "(id INTEGER PRIMARY KEY, name TEXT, mail TEXT, visits INTEGER, balance REAL)"

static const struct embedded_system *db;
static void *connection;

static void execute(const char *sql)
{
    db->write(db->prepare(connection, sql), NULL);
}

static void insert(void *statement, int64_t id)
{
    struct person p = {.id = id, .visits = id % VISITS, .balance = (double)id + 0.5};

    snprintf(p.name, sizeof p.name, "person %d", (int)id);
    snprintf(p.mail, sizeof p.mail, "person.%d@example.org", (int)id);
    db->write(statement, &p);
}

/* Checks the visits that were read from COPIES times all rows. */
static void check_sum(int64_t sum, int copies)
{
    if (sum != (int64_t)copies * (ROWS / VISITS) * (VISITS * (VISITS - 1) / 2)) {
        errx(EXIT_FAILURE, "the rows have a wrong sum of visits: %" PRId64, sum);
    }
}

/* Each work returns its number of operations. */
static int insert_in_transactions(void)
{
    void *statement = db->prepare(connection, "INSERT INTO person VALUES (?, ?, ?, ?, ?)");

    for (int id = 0; id < ROWS;) {
        execute("BEGIN");
        for (int end = id + TRANSACTION_ROWS; id < end; id++) {
            insert(statement, id);
        }
        execute("COMMIT");
    }
    return ROWS;
}

static void *read_each_key(void *own_connection)
{
    void *statement = db->prepare(own_connection, "SELECT * FROM person WHERE id = ?");
    int64_t sum = 0;

    for (int64_t i = 0; i < ROWS; i++) {
        sum += db->read(statement, i * PRIME % ROWS);
    }
    check_sum(sum, 1);
    return NULL;
}

static int read_in_threads(int count)
{
    pthread_t threads[THREADS_MAX];

    for (int i = 0; i < count; i++) {
        if (pthread_create(&threads[i], NULL, read_each_key, db->connect()) != 0) {
            errx(EXIT_FAILURE, "cannot start a thread");
        }
    }
    for (int i = 0; i < count; i++) {
        pthread_join(threads[i], NULL);
    }
    return count * ROWS;
}

static int read_in_one_thread(void)
{
    return read_in_threads(1);
}

static int read_in_two_threads(void)
{
    return read_in_threads(2);
}

static int commit_single_rows(void)
{
    void *statement = db->prepare(connection, "INSERT INTO person VALUES (?, ?, ?, ?, ?)");

    for (int i = 0; i < COMMITS; i++) {
        insert(statement, ROWS + i);
    }
    return COMMITS;
}

static void fill_large_table(void)
{
    char sql[200];

    execute("CREATE TABLE crowd " TABLE);
    for (int copy = 0; copy < SCAN_COPIES; copy++) {
        snprintf(sql, sizeof sql,
                 "INSERT INTO crowd SELECT id + %d, name, mail, visits, balance FROM person WHERE id < %d",
                 copy * ROWS, ROWS);
        execute(sql);
    }
}

static int scan(void)
{
    check_sum(db->read(db->prepare(connection, "SELECT * FROM crowd WHERE id >= ?"), 0), SCAN_COPIES);
    return SCAN_COPIES * ROWS;
}

static double microseconds(clockid_t clock)
{
    struct timespec t;

    clock_gettime(clock, &t);
    return (double)t.tv_sec * 1e6 + (double)t.tv_nsec / 1e3;
}

/* Returns the peak of resident memory in MiB, and lowers the peak to the present size. */
static double take_peak(void)
{
    FILE *status = fopen("/proc/self/status", "r"), *reset = fopen("/proc/self/clear_refs", "w");
    char line[200];
    double kib = 0;

    if (status == NULL || reset == NULL) {
        err(EXIT_FAILURE, "/proc/self");
    }
    while (fgets(line, sizeof line, status) != NULL) {
        kib = strncmp(line, "VmHWM:", strlen("VmHWM:")) == 0 ? strtod(strchr(line, ':') + 1, NULL) : kib;
    }
    fputs("5", reset);
    fclose(reset);
    fclose(status);
    return kib / 1024;
}

/* Lets the background work end that earlier writes have caused. */
static void wait_until_idle(void)
{
    const double interval = 200e3, idle_share = 0.05;
    double before;

    do {
        before = microseconds(CLOCK_PROCESS_CPUTIME_ID);
        nanosleep(&(struct timespec){.tv_nsec = (long)(interval * 1e3)}, NULL);
    } while (microseconds(CLOCK_PROCESS_CPUTIME_ID) - before > interval * idle_share);
}

static void measure(const char *name, int (*work)(void))
{
    wait_until_idle();
    take_peak();
    double memory = take_peak();
    double cpu = microseconds(CLOCK_PROCESS_CPUTIME_ID), began = microseconds(CLOCK_MONOTONIC);
    int operations = work();

    printf("%s %.3f %.3f", name, (microseconds(CLOCK_PROCESS_CPUTIME_ID) - cpu) / operations,
           (microseconds(CLOCK_MONOTONIC) - began) / operations);
    printf(" %.1f\n", take_peak() - memory);
    fflush(stdout);
}

static bool is_wanted(const char *name, char **names)
{
    bool wanted = *names == NULL;

    for (; *names != NULL; names++) {
        wanted |= strcmp(*names, name) == 0;
    }
    return wanted;
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        int (*run)(void);
        void (*prepare)(void);
    } works[] = {{"read", read_in_one_thread, NULL},
                 {"read-2-threads", read_in_two_threads, NULL},
                 {"commit", commit_single_rows, NULL},
                 {"scan", scan, fill_large_table}};

    if (argc < FIRST_WORK) {
        errx(2, "usage: statements_bench SYSTEM LIBRARY DIR [WORK...]");
    }
    void *library = dlopen(argv[2], RTLD_NOW);
    if (library == NULL) {
        errx(EXIT_FAILURE, "%s", dlerror());
    }
    db = strcmp(argv[1], "dqlite") == 0 ? &dqlite_system : &stepping_system;
    db->start(argv[1], library, argv[3]);
    connection = db->connect();
    execute("CREATE TABLE person " TABLE);
    measure("insert", insert_in_transactions);
    for (size_t i = 0; i < sizeof works / sizeof works[0]; i++) {
        if (is_wanted(works[i].name, argv + FIRST_WORK)) {
            if (works[i].prepare != NULL) {
                works[i].prepare();
            }
            measure(works[i].name, works[i].run);
        }
    }
    _exit(EXIT_SUCCESS); /* the systems' threads still run */
}
