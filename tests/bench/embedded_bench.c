/* Gets of keys by a program that has the node inside, and by HTTP clients of the same node, in turn:
 *
 *     embedded_bench DIR [SECONDS]     an empty directory; 1 second for each figure
 *
 * Prints a line for each level and number of threads, or clients: the medians of ROUNDS rounds, and the
 * median of their ratios. */
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cli/bench/bench_command.h"
#include "node/quorate.h"

enum { ROUNDS = 5, KEYS = 1000, VALUE_BYTES = 100, THREADS_MAX = 64, READY_MS = 20000 };

static void check(int rv, const struct quorate_error *e)
{
    if (rv != 0) {
        fprintf(stderr, "embedded_bench: %s\n", e->text);
        exit(EXIT_FAILURE);
    }
}

static struct quorate *start(const char *dir)
{
    const char *const options[][2] = {{"id", "1"},
                                      {"dir", dir},
                                      {"members", "1=127.0.0.1:7700"},
                                      {"listen", "127.0.0.1:0"},
                                      {"http", "127.0.0.1:0"},
                                      {"secret", "sixteen bytes or more"},
                                      {"ballast-bytes", "0"}};
    struct quorate_options *o = quorate_options_new();
    struct quorate_error e = {.text = "out of memory"};
    struct quorate *node;

    check(o == NULL, &e);
    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        check(quorate_options_set(o, options[i][0], options[i][1], &e), &e);
    }
    check(quorate_start(o, &node, &e), &e);
    quorate_options_free(o);
    check(quorate_wait_ready(node, READY_MS, &e), &e);
    return node;
}

static size_t name(char key[20], unsigned i)
{
    return (size_t)snprintf(key, 20, "k%u", i % KEYS);
}

static void put_keys(struct quorate *node)
{
    char key[20], value[VALUE_BYTES];
    struct quorate_error e;

    memset(value, 'v', sizeof value);
    for (unsigned i = 0; i < KEYS; i++) {
        check(quorate_kv_put(node, "own", key, name(key, i), value, sizeof value, QUORATE_ANY_VERSION, NULL,
                             &e),
              &e);
    }
}

struct worker {
    pthread_t thread;
    struct quorate *node;
    enum quorate_level level;
    const atomic_bool *stop;
    unsigned from;
    uint64_t gets;
};

static void *get_keys(void *arg)
{
    struct worker *w = arg;
    struct quorate_error e;
    char key[20];

    for (unsigned i = w->from; !atomic_load(w->stop); i++) {
        void *value;
        size_t len;

        check(quorate_kv_get(w->node, w->level, "own", key, name(key, i), &value, &len, NULL, &e), &e);
        quorate_free(value);
        w->gets++;
    }
    return NULL;
}

static double now(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

/* Gets a second. */
static double own_rate(struct quorate *node, enum quorate_level level, unsigned threads, double seconds)
{
    const struct timespec time = {.tv_sec = (time_t)seconds,
                                  .tv_nsec = (long)((seconds - (double)(time_t)seconds) * 1e9)};
    struct worker workers[THREADS_MAX];
    struct quorate_error e = {.text = "a thread cannot be started"};
    atomic_bool stop = false;
    double began = now();
    uint64_t gets = 0;

    for (unsigned i = 0; i < threads; i++) {
        workers[i] = (struct worker){.node = node, .level = level, .stop = &stop, .from = i * 37};
        check(pthread_create(&workers[i].thread, NULL, get_keys, &workers[i]), &e);
    }
    nanosleep(&time, NULL);
    atomic_store(&stop, true);
    for (unsigned i = 0; i < threads; i++) {
        pthread_join(workers[i].thread, NULL);
        gets += workers[i].gets;
    }
    return (double)gets / (now() - began);
}

static double http_rate(struct quorate *node, const char *level, unsigned clients, double seconds)
{
    static struct bench_result result;
    struct endpoints endpoints = {0};
    struct quorate_error told;
    struct error e;
    char url[60];

    snprintf(url, sizeof url, "http://127.0.0.1:%d", quorate_http_port(node));
    int rv = endpoints_add(&endpoints, url, &e);
    const struct bench_plan plan = {.endpoints = &endpoints,
                                    .clients = clients,
                                    .kind = BENCH_KEYS,
                                    .keys = KEYS,
                                    .value_size = VALUE_BYTES,
                                    .warmup_ms = 100,
                                    .duration_ms = (uint64_t)(seconds * 1000),
                                    .timeout_ms = 10000,
                                    .ns = "http",
                                    .level = level};
    rv = rv == 0 ? bench_run(&plan, &result, &e) : rv;
    snprintf(told.text, sizeof told.text, "%s", rv != 0 ? e.text : "");
    check(rv, &told);
    return (double)result.latency.count / ((double)result.elapsed_us / 1e6);
}

static int compare(const void *a, const void *b)
{
    const double *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

static double median(double *of)
{
    qsort(of, ROUNDS, sizeof *of, compare);
    return of[ROUNDS / 2];
}

static void measure(struct quorate *node, enum quorate_level level, unsigned threads, double seconds)
{
    const char *const words = level == QUORATE_NONE ? "none" : "linearizable";
    double own[ROUNDS], http[ROUNDS], ratio[ROUNDS];

    for (unsigned i = 0; i < ROUNDS; i++) {
        own[i] = own_rate(node, level, threads, seconds);
        http[i] = http_rate(node, words, threads, seconds);
        ratio[i] = own[i] / http[i];
    }
    printf("%-12s %7u  %11.0f  %11.0f  %6.1f\n", words, threads, median(own), median(http), median(ratio));
    fflush(stdout);
}

int main(int argc, char **argv)
{
    static const unsigned threads[] = {1, 4, 64};
    double seconds = argc > 2 ? strtod(argv[2], NULL) : 1;

    if (argc < 2 || seconds <= 0) {
        fprintf(stderr, "usage: embedded_bench DIR [SECONDS]\n");
        return 2;
    }
    struct quorate *node = start(argv[1]);
    put_keys(node);
    printf("%-12s %7s  %11s  %11s  %6s\n", "level", "threads", "own gets/s", "HTTP gets/s", "ratio");
    for (size_t i = 0; i < sizeof threads / sizeof threads[0]; i++) {
        measure(node, QUORATE_NONE, threads[i], seconds);
        measure(node, QUORATE_LINEARIZABLE, threads[i], seconds);
    }
    quorate_stop(node);
    return 0;
}
