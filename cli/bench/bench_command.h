/* bench: measures how fast a cluster answers one kind of request, at full speed or at a given rate. Each
 * client has one request in flight, on its own connection or a shared one. */
#ifndef QUORATE_CLI_BENCH_BENCH_COMMAND_H
#define QUORATE_CLI_BENCH_BENCH_COMMAND_H

#include "cli/bench/latencies.h"
#include "clients/c/endpoints.h"

enum { BENCH_PIDS_MAX = 64 };

enum bench_kind {
    BENCH_KEYS,    /* The benchmark puts and gets key-value entries. */
    BENCH_INSERTS, /* The benchmark inserts rows, each with a new id. */
    BENCH_UPDATES, /* The benchmark updates rows by their id. */
    BENCH_QUEUE,   /* Each benchmark operation enqueues, receives and acknowledges one message. */
};

struct bench_plan {
    const struct endpoints *endpoints;
    bool spread; /* True to spread the benchmark's clients over all endpoints; otherwise all use the first. */
    unsigned clients; /* number of clients, 1 to WIRE_CONNECTIONS_MAX */
    /* The clients share this many connections, at most WIRE_DEPTH_MAX on each. If 0, each has its own. */
    unsigned connections;
    enum bench_kind kind;
    unsigned put_percent; /* the percentage of puts in a key-value benchmark; the rest are gets */
    /* KEYS is the number of keys or, in a benchmark of updates, the number of rows. */
    unsigned keys, value_size;
    bool filled; /* true if the keys or rows that the benchmark needs already exist */
    /* Requests per second, at even intervals; 0 means unlimited. With a rate, latency counts from the time
     * when a request was due, so that it includes the wait behind a stall. */
    unsigned rate;
    /* Lengths of the warm-up and the measurement, and the timeout of each request. */
    uint64_t warmup_ms, duration_ms, timeout_ms;
    /* NS names the benchmark's key namespace, queue or SQL table. A missing table is created. */
    const char *ns, *level;
    int pids[BENCH_PIDS_MAX]; /* the pids of the nodes whose CPU time the benchmark measures */
    unsigned pid_count;
};

struct bench_result {
    uint64_t errors, elapsed_us;
    /* The latencies of successful operations. The fields `puts` and `max_us` also omit failed operations. */
    struct latencies latency;
    uint64_t puts; /* number of puts in BENCH_KEYS; the other operations were gets */
    uint64_t max_us, longest_gap_us;
    uint64_t client_cpu_us, nodes_cpu_us;
    char first_error[200];
};

/* Warms up, then measures. For gets or updates it first writes all keys or rows, unless FILLED is set.
 * Errors: as wire_new() and client_call(); Q_SQL if the table cannot be created; Q_NO_LEADER if the keys
 * could not be written. RET_RESULT is too large for a small stack. */
[[nodiscard]] int bench_run(const struct bench_plan *plan, struct bench_result *ret_result, struct error *e);

#endif
