/* bench: measures how fast a cluster answers one kind of request, as fast as its clients can send or at a
 * given rate. Each client has one request under way, on a connection of its own or one that it shares. */
#ifndef QUORATE_CLI_BENCH_BENCH_COMMAND_H
#define QUORATE_CLI_BENCH_BENCH_COMMAND_H

#include <stdbool.h>

#include "cli/bench/latencies.h"
#include "cli/net/endpoints.h"

enum { BENCH_PIDS_MAX = 64 };

enum bench_kind {
    BENCH_KEYS,    /* puts and gets of keys */
    BENCH_INSERTS, /* rows of the table, each with an id of its own */
    BENCH_UPDATES, /* of rows by their id */
    BENCH_QUEUE,   /* a message is put, taken and acknowledged: together one operation */
};

struct bench_plan {
    const struct endpoints *endpoints;
    bool spread;          /* clients over all endpoints, else all at the first */
    unsigned clients;     /* 1 to WIRE_CONNECTIONS_MAX */
    unsigned connections; /* at most WIRE_DEPTH_MAX clients share one; 0: each has its own */
    enum bench_kind kind;
    unsigned put_percent;      /* of BENCH_KEYS; the rest are gets */
    unsigned keys, value_size; /* KEYS: also how many rows are updated */
    bool filled;               /* all keys or rows are there already */
    unsigned rate; /* requests a second, at even intervals; 0: as many as go. Then latency counts from when a
                      request was due, so that what waits behind a pause is not left out */
    uint64_t warmup_ms, duration_ms, timeout_ms; /* timeout: of one request */
    const char *ns, *level; /* NS: of the keys; for SQL the name of the table, which is created if need be */
    int pids[BENCH_PIDS_MAX]; /* of the nodes, for their CPU time */
    unsigned pid_count;
};

struct bench_result {
    uint64_t errors, elapsed_us;
    struct latencies latency; /* of what succeeded, as are the rest */
    uint64_t puts;            /* of BENCH_KEYS; the others are gets */
    uint64_t max_us, longest_gap_us;
    uint64_t client_cpu_us, nodes_cpu_us;
    char first_error[200];
};

/* Writes all keys or rows first if there are gets or updates and not FILLED, warms up, measures. Errors: as
 * wire_new() and client_call(); Q_SQL if there is no such table and none can be created; Q_NO_LEADER if the
 * keys could not be written. RET_RESULT is large: not for a small stack. */
int bench_run(const struct bench_plan *plan, struct bench_result *ret_result, struct error *e);

#endif
