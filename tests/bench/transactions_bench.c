/* transactions_bench: open transactions, statement by statement, for scripts/compare. Each client is a thread
 * with one connection. Prints: commits a second, p50 and p99 in ms, commits, its own CPU in us for each,
 * conflicts, commits a second of the clients beside. */
#include <arpa/inet.h>
#include <inttypes.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/rng.h"
#include "tests/bench/sql_client.h"

enum { ACCOUNTS = 100000, TELLERS = 100, BRANCHES = 10, CLIENTS_MAX = 256, TIMES_MAX = 1 << 21 };

enum { BEGIN, COMMIT, ROLLBACK, ADD, READ, ADD_TELLER, ADD_BRANCH, LOG, SET, ORDER, STATEMENTS };

static const struct sql_statement statements[STATEMENTS] = {
    {BEGIN, "BEGIN", 0},
    {COMMIT, "COMMIT", 0},
    {ROLLBACK, "ROLLBACK", 0},
    {ADD, "UPDATE accounts SET balance = balance + $1 WHERE id = $2", 2},
    {READ, "SELECT balance FROM accounts WHERE id = $1", 1},
    {ADD_TELLER, "UPDATE tellers SET balance = balance + $1 WHERE id = $2", 2},
    {ADD_BRANCH, "UPDATE branches SET balance = balance + $1 WHERE id = $2", 2},
    {LOG, "INSERT INTO history (account, amount, at) VALUES ($1, $2, CURRENT_TIMESTAMP)", 2},
    {SET, "UPDATE accounts SET balance = $1 WHERE id = $2", 2},
    {ORDER, "INSERT INTO history (account, amount, at) VALUES ($1, $2, CURRENT_TIMESTAMP) RETURNING id", 2},
};

struct client {
    pthread_t thread;
    void *connection;
    struct rng rng;
    enum sql_end end; /* of its transaction so far */
    void (*work)(struct client *);
    bool is_beside; /* it is only counted */
};

static const struct sql_client *database;
static useconds_t pause_us;
static atomic_bool measures, ends;
static atomic_uint commits, conflicts, commits_beside;
static uint32_t took_us[TIMES_MAX];

void sql_die(const char *format, ...)
{
    va_list values;

    va_start(values, format);
    vfprintf(stderr, format, values);
    va_end(values);
    fputc('\n', stderr);
    _exit(1);
}

int sql_connect_socket(const char *address)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0), on = 1;

    /* tests/bench/delayed does not delay packets to this address, so both ends need it. */
    if (strncmp(address, "127.0.0.2:", strlen("127.0.0.2:")) == 0) {
        to.sin_addr.s_addr = htonl(INADDR_LOOPBACK + 1);
        if (fd >= 0 && bind(fd, (struct sockaddr *)&to, sizeof to) != 0) {
            sql_die("cannot bind to the host of %s", address);
        }
    }
    to.sin_port = htons((uint16_t)strtoul(strrchr(address, ':') + 1, NULL, 10));
    if (fd < 0 || connect(fd, (struct sockaddr *)&to, sizeof to) != 0) {
        sql_die("cannot connect to %s", address);
    }
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    return fd;
}

void sql_send(int fd, const void *p, unsigned long n)
{
    if (write(fd, p, n) != (ssize_t)n) {
        sql_die("cannot send");
    }
}

static uint64_t time_us(clockid_t clock)
{
    struct timespec t;

    clock_gettime(clock, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

static void wait_us(uint64_t us)
{
    nanosleep(&(struct timespec){(time_t)(us / 1000000), (long)(us % 1000000 * 1000)}, NULL);
}

/* ---- the work ---- */

static int64_t run(struct client *c, unsigned statement, int64_t first, int64_t second)
{
    int64_t value = 0;

    if (c->end == SQL_DONE && statement != BEGIN && pause_us > 0) {
        wait_us(pause_us);
    }
    if (c->end == SQL_DONE) {
        c->end =
            database->run(c->connection, &statements[statement], (const int64_t[]){first, second}, &value);
    }
    return value;
}

static int64_t draw(struct client *c, uint64_t most)
{
    return (int64_t)rng_between(&c->rng, 1, most);
}

static void update_account(struct client *c, bool with_totals)
{
    int64_t account = draw(c, ACCOUNTS), amount = draw(c, 10000) - 5000;

    run(c, ADD, amount, account);
    run(c, READ, account, 0);
    if (with_totals) {
        run(c, ADD_TELLER, amount, draw(c, TELLERS));
        run(c, ADD_BRANCH, amount, draw(c, BRANCHES));
    }
    run(c, LOG, account, amount);
}

static void tpcb(struct client *c)
{
    update_account(c, true);
}

static void simple_update(struct client *c)
{
    update_account(c, false);
}

static void mostly_reading(struct client *c)
{
    if (draw(c, 10) == 1) {
        simple_update(c);
        return;
    }
    for (unsigned i = 0; i < 3; i++) {
        run(c, READ, draw(c, ACCOUNTS), 0);
    }
}

static void read_compute_insert(struct client *c)
{
    int64_t account = draw(c, ACCOUNTS), balance = run(c, READ, account, 0);

    run(c, SET, balance + 1, account);
    run(c, LOG, account, run(c, ORDER, account, 1));
}

static void single_insert(struct client *c)
{
    run(c, LOG, draw(c, ACCOUNTS), 0);
}

/* False: it must run again, and then draws the same numbers. */
static bool run_transaction(struct client *c)
{
    const struct rng before = c->rng;
    int64_t ignored;

    c->end = SQL_DONE;
    if (c->work == single_insert) {
        single_insert(c);
        return c->end == SQL_DONE;
    }
    run(c, BEGIN, 0, 0);
    c->work(c);
    if (c->end != SQL_DONE) {
        database->run(c->connection, &statements[ROLLBACK], NULL, &ignored);
    }
    run(c, COMMIT, 0, 0);
    conflicts += measures && c->end == SQL_CONFLICT;
    c->rng = c->end == SQL_DONE ? c->rng : before;
    return c->end == SQL_DONE;
}

static void *run_client(void *client)
{
    struct client *c = client;

    while (!ends) {
        uint64_t began_us = time_us(CLOCK_MONOTONIC);
        bool done = false;

        while (!ends && !(done = run_transaction(c))) {
        }
        if (done && measures && c->is_beside) {
            commits_beside++;
        } else if (done && measures) {
            took_us[commits++ % TIMES_MAX] = (uint32_t)(time_us(CLOCK_MONOTONIC) - began_us);
        }
    }
    return NULL;
}

/* ---- the measurement ---- */

static void make_tables(const char *address, const char *id)
{
    static const char *const tables[] = {"accounts", "tellers", "branches"};
    static const int rows[] = {ACCOUNTS, TELLERS, BRANCHES};
    void *connection = database->connect(address);
    char sql[400];
    struct sql_statement statement = {.sql = sql};
    int64_t ignored;

    for (unsigned i = 0; i < 3; i++) {
        snprintf(sql, sizeof sql, "CREATE TABLE %s (id INTEGER PRIMARY KEY, balance BIGINT, filler TEXT)",
                 tables[i]);
        database->run(connection, &statement, NULL, &ignored);
        statement.number++;
        snprintf(sql, sizeof sql,
                 "INSERT INTO %s WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < "
                 "%d) SELECT i, 0, '%84s' FROM n",
                 tables[i], rows[i], "");
        database->run(connection, &statement, NULL, &ignored);
        statement.number++;
    }
    snprintf(sql, sizeof sql,
             "CREATE TABLE history (id %s PRIMARY KEY, account BIGINT, amount BIGINT, at TIMESTAMP)", id);
    database->run(connection, &statement, NULL, &ignored);
}

static int compare_times(const void *a, const void *b)
{
    return (*(const uint32_t *)a > *(const uint32_t *)b) - (*(const uint32_t *)a < *(const uint32_t *)b);
}

static void measure(struct client *clients, unsigned count, unsigned seconds)
{
    for (unsigned i = 0; i < count; i++) {
        pthread_create(&clients[i].thread, NULL, run_client, &clients[i]);
    }
    wait_us(300000);
    uint64_t cpu_us = time_us(CLOCK_PROCESS_CPUTIME_ID), began_us = time_us(CLOCK_MONOTONIC);
    measures = true;
    wait_us(seconds * UINT64_C(1000000));
    measures = false;
    ends = true;
    double took = (double)(time_us(CLOCK_MONOTONIC) - began_us) / 1e6;
    cpu_us = time_us(CLOCK_PROCESS_CPUTIME_ID) - cpu_us;
    for (unsigned i = 0; i < count; i++) {
        pthread_join(clients[i].thread, NULL);
    }
    unsigned n = commits < TIMES_MAX ? commits : TIMES_MAX;
    qsort(took_us, n, sizeof *took_us, compare_times);
    uint32_t median_us = took_us[n / 2], slow_us = took_us[n - n / 100 - (n > 0)];
    printf("%.0f %.3f %.3f %u %.1f %u %.0f\n", commits / took, median_us / 1e3, slow_us / 1e3, commits,
           (double)cpu_us / (commits + commits_beside + 1), conflicts, commits_beside / took);
}

[[noreturn]] static void usage(void)
{
    sql_die(
        "usage: transactions_bench SYSTEM ADDRESS      makes the tables\n"
        "       transactions_bench SYSTEM ADDRESS WORK CLIENTS PAUSE_US SECONDS [WORK_OF_AS_MANY_OTHERS]\n"
        "SYSTEM: quorate, postgresql, dqlite. WORK: tpcb, update, reading, compute, single");
}

static void choose_work(struct client *c, const char *name)
{
    static const struct {
        const char *name;
        void (*work)(struct client *);
    } works[] = {{"tpcb", tpcb},
                 {"update", simple_update},
                 {"reading", mostly_reading},
                 {"compute", read_compute_insert},
                 {"single", single_insert}};

    for (size_t i = 0; i < sizeof works / sizeof works[0]; i++) {
        if (strcmp(name, works[i].name) == 0) {
            c->work = works[i].work;
            return;
        }
    }
    usage();
}

static const struct sql_client *client_of(const char *system)
{
    if (strcmp(system, "postgresql") == 0) {
        return &postgresql_client;
    }
    return strcmp(system, "dqlite") == 0 ? &dqlite_client : &quorate_client;
}

int main(int argc, char **argv)
{
    static struct client clients[2 * CLIENTS_MAX];
    unsigned count = argc >= 7 ? (unsigned)strtoul(argv[4], NULL, 10) : 0;

    if ((argc != 3 && argc != 7 && argc != 8) || count > CLIENTS_MAX) {
        usage();
    }
    database = client_of(argv[1]);
    if (argc == 3) {
        make_tables(argv[2], database == &postgresql_client ? "BIGSERIAL" : "INTEGER");
        return 0;
    }
    unsigned all = argc == 8 ? 2 * count : count;
    pause_us = (useconds_t)strtoul(argv[5], NULL, 10);
    for (unsigned i = 0; i < all; i++) {
        clients[i].is_beside = i >= count;
        choose_work(&clients[i], argv[i < count ? 3 : 7]);
        clients[i].connection = database->connect(argv[2]);
        rng_init(&clients[i].rng, time_us(CLOCK_REALTIME) + i);
    }
    measure(clients, all, (unsigned)strtoul(argv[6], NULL, 10));
    return 0;
}
