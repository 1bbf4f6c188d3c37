/* Writes of a program that has a single node inside, in turn: 1,000 at a time from one thread with a queue,
 * from 64 threads that block, and from 64 HTTP clients. Then single blocking calls, in turn with those of
 * another build.
 *
 *     writes_bench DIR [SECONDS [LIBRARY]]     an empty directory; 1 second for each figure; a libquorate.so
 *
 * Prints the medians of ROUNDS rounds, and the medians of their ratios. The CPU time of a write is that of
 * the whole process, but for the HTTP clients. */
#include <dlfcn.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cli/bench/bench_command.h"
#include "node/quorate.h"

enum {
    ROUNDS = 5,
    KEYS = 1000,
    VALUE_BYTES = 100,
    AT_A_TIME = 1000,
    THREADS = 64,
    SINGLES = 2001,
    WAIT_MS = 20000
};

#define INSERT "INSERT INTO \"t\" (value) VALUES (?)"

static char value[VALUE_BYTES];
static const struct quorate_value parameter = {.type = QUORATE_TEXT, .bytes = value, .len = VALUE_BYTES};

/* The functions of this build, or of another one. */
struct library {
    typeof(quorate_options_new) *options_new;
    typeof(quorate_options_set) *options_set;
    typeof(quorate_options_free) *options_free;
    typeof(quorate_start) *start;
    typeof(quorate_wait_ready) *wait_ready;
    typeof(quorate_execute) *execute;
    typeof(quorate_query) *query;
    typeof(quorate_stop) *stop;
    struct quorate *node;
};

static void check(int rv, const char *why)
{
    if (rv != 0) {
        fprintf(stderr, "writes_bench: %s\n", why);
        exit(EXIT_FAILURE);
    }
}

static void start(struct library *l, const char *parent, const char *name)
{
    char dir[4096];
    const char *const options[][2] = {{"id", "1"},
                                      {"dir", dir},
                                      {"members", "1=127.0.0.1:1"},
                                      {"listen", "127.0.0.1:0"},
                                      {"http", "127.0.0.1:0"},
                                      {"secret", "sixteen bytes or more"},
                                      {"ballast-bytes", "0"}};
    struct quorate_options *o = l->options_new();
    struct quorate_error e;

    check(o == NULL, "out of memory");
    snprintf(dir, sizeof dir, "%s/%s", parent, name);
    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        check(l->options_set(o, options[i][0], options[i][1], &e), e.text);
    }
    check(l->start(o, &l->node, &e), e.text);
    l->options_free(o);
    check(l->wait_ready(l->node, WAIT_MS, &e), e.text);
    check(l->execute(l->node, "CREATE TABLE t (id INTEGER PRIMARY KEY, value TEXT)", NULL, 0, NULL, &e),
          e.text);
}

static double seconds_of(clockid_t clock)
{
    struct timespec t;

    clock_gettime(clock, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static int compare(const void *a, const void *b)
{
    const double *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

static double median(double *of, size_t count)
{
    qsort(of, count, sizeof *of, compare);
    return of[count / 2];
}

/* ---- many writes ---- */

struct load {
    struct quorate *node;
    struct quorate_queue *queue;
    bool sql; /* else keys */
    double seconds, until;
    atomic_uint begun;
    double cpu_of_clients;
};

/* The key of the next write. */
static size_t begin_write(struct load *load, char ret_key[20])
{
    unsigned i = load->begun++;

    return load->sql ? 0 : (size_t)snprintf(ret_key, 20, "k%u", i % KEYS);
}

static void submit_write(void *ctx, struct quorate_result *result, const struct quorate_error *error)
{
    struct load *load = ctx;
    struct quorate_error e;
    char key[20];

    check(error != NULL, error != NULL ? error->text : "");
    quorate_result_free(result);
    if (seconds_of(CLOCK_MONOTONIC) < load->until) {
        size_t n = begin_write(load, key);

        check(load->sql
                  ? quorate_submit_execute(load->queue, NULL, INSERT, &parameter, 1, submit_write, load, &e)
                  : quorate_submit_kv_put(load->queue, NULL, "t", key, n, value, VALUE_BYTES, 0, submit_write,
                                          load, &e),
              e.text);
    }
}

static void write_by_queue(struct load *load)
{
    struct quorate_error e;

    check(quorate_queue_new(load->node, 0, AT_A_TIME, &load->queue, &e), e.text);
    for (unsigned i = 0; i < AT_A_TIME; i++) {
        submit_write(load, NULL, NULL);
    }
    while (quorate_queue_pending(load->queue) > 0) {
        check(quorate_queue_run(load->queue, WAIT_MS, &e), e.text);
    }
    quorate_queue_free(load->queue);
}

static void *write_and_wait(void *arg)
{
    struct load *load = arg;
    struct quorate_error e;
    char key[20];

    while (seconds_of(CLOCK_MONOTONIC) < load->until) {
        size_t n = begin_write(load, key);

        check(load->sql ? quorate_execute(load->node, INSERT, &parameter, 1, NULL, &e)
                        : quorate_kv_put(load->node, "t", key, n, value, VALUE_BYTES, 0, NULL, &e),
              e.text);
    }
    return NULL;
}

static void write_by_threads(struct load *load)
{
    pthread_t threads[THREADS];

    for (unsigned i = 0; i < THREADS; i++) {
        check(pthread_create(&threads[i], NULL, write_and_wait, load), "a thread cannot be started");
    }
    for (unsigned i = 0; i < THREADS; i++) {
        pthread_join(threads[i], NULL);
    }
}

static void write_by_http(struct load *load)
{
    static struct bench_result result;
    struct endpoints endpoints = {0};
    const struct bench_plan plan = {.endpoints = &endpoints,
                                    .clients = THREADS,
                                    .kind = load->sql ? BENCH_INSERTS : BENCH_KEYS,
                                    .put_percent = 100,
                                    .keys = KEYS,
                                    .value_size = VALUE_BYTES,
                                    .duration_ms = (uint64_t)(load->seconds * 1000),
                                    .timeout_ms = WAIT_MS,
                                    .ns = "t",
                                    .level = "linearizable"};
    double before = seconds_of(CLOCK_THREAD_CPUTIME_ID);
    struct error e;
    char url[60];

    snprintf(url, sizeof url, "http://127.0.0.1:%d", quorate_http_port(load->node));
    check(endpoints_add(&endpoints, url, &e), e.text);
    check(bench_run(&plan, &result, &e), e.text);
    check(result.errors > 0, result.first_error);
    load->begun = (unsigned)result.latency.count;
    load->cpu_of_clients = seconds_of(CLOCK_THREAD_CPUTIME_ID) - before;
}

static void compare_ways(struct quorate *node, bool sql, double seconds)
{
    enum { QUEUE, BLOCKING, HTTP, WAYS };
    static void (*const ways[WAYS])(struct load *) = {write_by_queue, write_by_threads, write_by_http};
    static const char *const names[WAYS] = {"queue", "64 threads", "HTTP"};
    double rate[WAYS][ROUNDS], cpu_us[WAYS][ROUNDS], rate_ratio[ROUNDS], cpu_ratio[ROUNDS];
    const char *kind = sql ? "insert" : "put";

    for (unsigned i = 0; i < ROUNDS; i++) {
        for (unsigned way = 0; way < WAYS; way++) {
            double began = seconds_of(CLOCK_MONOTONIC), cpu = seconds_of(CLOCK_PROCESS_CPUTIME_ID);
            struct load load = {.node = node, .sql = sql, .seconds = seconds, .until = began + seconds};

            ways[way](&load);
            rate[way][i] = load.begun / (seconds_of(CLOCK_MONOTONIC) - began);
            cpu_us[way][i] =
                (seconds_of(CLOCK_PROCESS_CPUTIME_ID) - cpu - load.cpu_of_clients) * 1e6 / load.begun;
        }
        rate_ratio[i] = rate[QUEUE][i] / rate[BLOCKING][i];
        cpu_ratio[i] = cpu_us[QUEUE][i] / cpu_us[HTTP][i];
    }
    for (unsigned way = 0; way < WAYS; way++) {
        printf("%-6s %-10s %8.0f writes/s %6.1f us of CPU each\n", kind, names[way],
               median(rate[way], ROUNDS), median(cpu_us[way], ROUNDS));
    }
    printf("%-6s rate of queue / 64 threads: %.2f; CPU of queue / HTTP: %.2f\n", kind,
           median(rate_ratio, ROUNDS), median(cpu_ratio, ROUNDS));
}

/* ---- single calls ---- */

static void *symbol(void *handle, const char *name)
{
    void *found = dlsym(handle, name);

    check(found == NULL, name);
    return found;
}

static void load_library(const char *path, struct library *l)
{
    void *handle = dlopen(path, RTLD_NOW | RTLD_LOCAL);

    check(handle == NULL, dlerror());
    *(void **)&l->options_new = symbol(handle, "quorate_options_new");
    *(void **)&l->options_set = symbol(handle, "quorate_options_set");
    *(void **)&l->options_free = symbol(handle, "quorate_options_free");
    *(void **)&l->start = symbol(handle, "quorate_start");
    *(void **)&l->wait_ready = symbol(handle, "quorate_wait_ready");
    *(void **)&l->execute = symbol(handle, "quorate_execute");
    *(void **)&l->query = symbol(handle, "quorate_query");
    *(void **)&l->stop = symbol(handle, "quorate_stop");
}

static void compare_single_calls(const struct library libraries[2], bool writes)
{
    static double us[2][SINGLES];
    struct quorate_error e;

    for (unsigned i = 0; i < 2 * SINGLES; i++) {
        const struct library *l = &libraries[i % 2];
        double began = seconds_of(CLOCK_MONOTONIC);

        check(writes ? l->execute(l->node, INSERT, &parameter, 1, NULL, &e)
                     : l->query(l->node, QUORATE_LINEARIZABLE, "SELECT * FROM t WHERE id = 1", NULL, 0, NULL,
                                &e),
              e.text);
        us[i % 2][i / 2] = (seconds_of(CLOCK_MONOTONIC) - began) * 1e6;
    }
    double own = median(us[0], SINGLES), other = median(us[1], SINGLES);
    printf("%-6s p50 of one blocking call: %.1f us; other build %.1f us; ratio %.2f\n",
           writes ? "insert" : "select", own, other, own / other);
}

int main(int argc, char **argv)
{
    struct library libraries[2] = {{quorate_options_new, quorate_options_set, quorate_options_free,
                                    quorate_start, quorate_wait_ready, quorate_execute, quorate_query,
                                    quorate_stop, NULL}};
    double seconds = argc > 2 ? strtod(argv[2], NULL) : 1;

    if (argc < 2 || seconds <= 0) {
        fprintf(stderr, "usage: writes_bench DIR [SECONDS [LIBRARY]]\n");
        return 2;
    }
    memset(value, 'v', sizeof value);
    start(&libraries[0], argv[1], "own");
    if (argc > 3) {
        load_library(argv[3], &libraries[1]);
        start(&libraries[1], argv[1], "other");
        compare_single_calls(libraries, true);
        compare_single_calls(libraries, false);
        libraries[1].stop(libraries[1].node);
    }
    compare_ways(libraries[0].node, false, seconds);
    compare_ways(libraries[0].node, true, seconds);
    quorate_stop(libraries[0].node);
    return 0;
}
