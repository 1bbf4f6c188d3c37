/* etcd_bench: puts and linearizable gets of etcd's gRPC API, measured as `quorate bench` measures Quorate.
 *
 * One thread, HTTP/2 without TLS, several clients on each connection, one request under way for each client.
 * Only what such requests need of HTTP/2 (RFC 9113) and HPACK (RFC 7541) is here: answers are told apart by
 * their streams, their headers are skipped, and a call without a message in its answer has failed.
 *
 * A client sends its next request as soon as it has an answer. Headers are indexed: from the second request
 * of a connection on they take a byte each. */
#include <errno.h>
#include <inttypes.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/rng.h"
#include "cli/bench/latencies.h"
#include "cli/common/clock.h"
#include "cli/setup/process.h"
#include "cli/terminal/args.h"
#include "clients/c/endpoints.h"

enum {
    PIDS_MAX = 16,
    KEY_BYTES = 16,
    VALUE_MAX = 16 << 10,     /* a request fits into one frame */
    IN_FLIGHT_MAX = 32 << 10, /* bytes on a connection: below the window that a server begins with */
    REQUEST_OVERHEAD = 64,
    INPUT_BYTES = 64 << 10,
    FRAME_HEADER = 9,
    EVENTS_MAX = 64,
    CREDIT = 1 << 30, /* bytes that the server may send before we extend its window */
};

enum frame { DATA = 0, HEADERS = 1, RST_STREAM = 3, SETTINGS = 4, PING = 6, GOAWAY = 7, WINDOW_UPDATE = 8 };
enum { END_STREAM = 1, ACK = 1, END_HEADERS = 4 };

/* Those that are not in HPACK's static table. NAME is the index of the name there, 0: the name is ours. */
enum field { PATH_PUT, PATH_RANGE, AUTHORITY, CONTENT_TYPE, TE, FIELDS };
static const struct {
    unsigned name_index;
    const char *name, *value;
} fields[FIELDS] = {
    [PATH_PUT] = {4, NULL, "/etcdserverpb.KV/Put"},
    [PATH_RANGE] = {4, NULL, "/etcdserverpb.KV/Range"},
    [AUTHORITY] = {1, NULL, "etcd"},
    [CONTENT_TYPE] = {31, NULL, "application/grpc"},
    [TE] = {0, "te", "trailers"},
};
enum { STATIC_POST = 3, STATIC_HTTP = 6, STATIC_COUNT = 61 };

enum phase { FILLING, WARMING, MEASURING, ENDED };

struct client {
    uint32_t stream; /* of the request that is under way; 0: none */
    uint64_t sent_us;
    size_t message; /* bytes of the answer's message so far */
};

struct connection {
    int fd;
    struct client *clients;
    unsigned client_count;
    uint32_t next_stream;
    unsigned indexed;          /* fields in the dynamic table */
    unsigned position[FIELDS]; /* when it was added, from 1; 0: not yet */
    struct buf out;
    size_t out_sent;
    bool waits_for_room;
    uint8_t in[INPUT_BYTES];
    size_t in_len;
    uint64_t received; /* bytes of DATA since the window was extended */
};

struct bench {
    struct connection *connections;
    struct client *all_clients;
    unsigned connection_count, clients, keys, value_size;
    int poll;
    bool gets;
    enum phase phase;
    unsigned fill_next, filled;
    struct rng rng;
    char value[VALUE_MAX];
    int pids[PIDS_MAX];
    unsigned pid_count;
    uint64_t done, errors;
    struct latencies latencies;
};

static const struct args_option options[] = {
    {"clients", ARGS_NUMBER, "N", "64", 1, 4096, "each with one request under way"},
    {"connections", ARGS_NUMBER, "N", "0", 0, 4096, "that the clients share; 0: one for 32 clients"},
    {"mix", ARGS_TEXT, "MIX", "put", 0, 0, "put or get"},
    {"keys", ARGS_NUMBER, "N", "10000", 1, 89999999, "how many different ones, of 16 bytes"},
    {"value-size", ARGS_SIZE, "BYTES", "100", 1, VALUE_MAX, "of each value put"},
    {"warmup", ARGS_TIME, "TIME", "1s", 0, 3600000, "how long to run before"},
    {"seconds", ARGS_TIME, "TIME", "5s", 100, 86400000, "how long to measure"},
    {"filled", .help = "the keys exist: do not write them first"},
    {"pids", ARGS_TEXT, "PIDS", "", 0, 0, "processes whose CPU time is counted, comma separated"},
};

[[noreturn]] static void die(const char *what, const char *why)
{
    fprintf(stderr, "etcd_bench: %s: %s\n", what, why);
    exit(1);
}

static void put_be32(struct buf *b, uint32_t v)
{
    for (int shift = 24; shift >= 0; shift -= 8) {
        buf_put_u8(b, (uint8_t)(v >> shift));
    }
}

static void put_frame(struct buf *b, enum frame type, unsigned flags, uint32_t stream, size_t len)
{
    buf_put_u8(b, (uint8_t)(len >> 16));
    buf_put_u8(b, (uint8_t)(len >> 8));
    buf_put_u8(b, (uint8_t)len);
    buf_put_u8(b, (uint8_t)type);
    buf_put_u8(b, (uint8_t)flags);
    put_be32(b, stream);
}

static void put_window_update(struct buf *b, uint32_t bytes)
{
    put_frame(b, WINDOW_UPDATE, 0, 0, 4);
    put_be32(b, bytes);
}

static void put_text(struct buf *b, const char *text)
{
    buf_put_u8(b, (uint8_t)strlen(text)); /* all are shorter than 127 bytes */
    buf_put_bytes(b, text, strlen(text));
}

/* The newest field of the dynamic table has the lowest index. */
static void put_field(struct connection *c, enum field f)
{
    if (c->position[f] != 0) {
        buf_put_u8(&c->out, (uint8_t)(0x80 | (STATIC_COUNT + 1 + c->indexed - c->position[f])));
        return;
    }
    buf_put_u8(&c->out, (uint8_t)(0x40 | fields[f].name_index));
    if (fields[f].name != NULL) {
        put_text(&c->out, fields[f].name);
    }
    put_text(&c->out, fields[f].value);
    c->position[f] = ++c->indexed;
}

static void put_varint(struct buf *b, uint32_t v)
{
    for (; v >= 0x80; v >>= 7) {
        buf_put_u8(b, (uint8_t)(v | 0x80));
    }
    buf_put_u8(b, (uint8_t)v);
}

/* PutRequest {bytes key = 1; bytes value = 2} or RangeRequest {bytes key = 1}, which is linearizable. */
static void put_message(struct bench *b, struct connection *c, uint32_t stream, unsigned key, bool put)
{
    char text[KEY_BYTES + 1];
    size_t varint = b->value_size < 0x80 ? 1 : 2; /* VALUE_MAX needs three */
    size_t len = 2 + KEY_BYTES;

    if (put) {
        len += 1 + (b->value_size >= 0x4000 ? 3 : varint) + b->value_size;
    }
    snprintf(text, sizeof text, "benchkey%08u", (key + 10000000) % 100000000);
    put_frame(&c->out, DATA, END_STREAM, stream, 5 + len);
    buf_put_u8(&c->out, 0); /* not compressed */
    put_be32(&c->out, (uint32_t)len);
    buf_put_u8(&c->out, 1 << 3 | 2);
    buf_put_u8(&c->out, KEY_BYTES);
    buf_put_bytes(&c->out, text, KEY_BYTES);
    if (put) {
        buf_put_u8(&c->out, 2 << 3 | 2);
        put_varint(&c->out, b->value_size);
        buf_put_bytes(&c->out, b->value, b->value_size);
    }
}

static void send_next(struct bench *b, struct connection *c, struct client *client)
{
    bool put = !b->gets || b->phase == FILLING;
    unsigned key;
    size_t at;

    client->stream = 0;
    if (b->phase == ENDED || (b->phase == FILLING && b->fill_next == b->keys)) {
        return;
    }
    key = b->phase == FILLING ? b->fill_next++ : (unsigned)(rng_next(&b->rng) % b->keys);
    client->stream = c->next_stream;
    client->message = 0;
    client->sent_us = clock_us();
    c->next_stream += 2;

    at = c->out.len;
    put_frame(&c->out, HEADERS, END_HEADERS, client->stream, 0);
    buf_put_u8(&c->out, 0x80 | STATIC_POST);
    buf_put_u8(&c->out, 0x80 | STATIC_HTTP);
    put_field(c, put ? PATH_PUT : PATH_RANGE);
    put_field(c, AUTHORITY);
    put_field(c, CONTENT_TYPE);
    put_field(c, TE);
    if (c->out.failed != Q_OK) {
        die("request", "out of memory");
    }
    c->out.data[at + 2] = (uint8_t)(c->out.len - at - FRAME_HEADER);
    put_message(b, c, client->stream, key, put);
}

static void flush(struct bench *b, struct connection *c)
{
    while (c->out_sent < c->out.len) {
        ssize_t n =
            send(c->fd, c->out.data + c->out_sent, c->out.len - c->out_sent, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (n < 0 && errno == EAGAIN) {
            break;
        }
        if (n < 0) {
            die("send", strerror(errno));
        }
        c->out_sent += (size_t)n;
    }
    bool waits = c->out_sent < c->out.len;
    if (!waits) {
        buf_clear(&c->out);
        c->out_sent = 0;
    }
    if (waits != c->waits_for_room) {
        struct epoll_event event = {.events = EPOLLIN | (waits ? (unsigned)EPOLLOUT : 0), .data.ptr = c};
        epoll_ctl(b->poll, EPOLL_CTL_MOD, c->fd, &event);
        c->waits_for_room = waits;
    }
}

static void end_request(struct bench *b, struct connection *c, struct client *client, bool success)
{
    if (success && b->phase == MEASURING) {
        b->done++;
        latencies_add(&b->latencies, clock_us() - client->sent_us);
    }
    if (!success && b->phase == FILLING) {
        die("fill", "etcd refused a put");
    }
    b->errors += !success && b->phase == MEASURING;
    b->filled += b->phase == FILLING;
    send_next(b, c, client);
}

static void take_frame(struct bench *b, struct connection *c, const uint8_t *frame, size_t len)
{
    const uint8_t *body = frame + FRAME_HEADER;
    uint32_t stream = get_be32(frame + 5) & INT32_MAX;
    unsigned type = frame[3], flags = frame[4];
    struct client *client = NULL;

    for (unsigned i = 0; stream != 0 && client == NULL && i < c->client_count; i++) {
        client = c->clients[i].stream == stream ? &c->clients[i] : NULL;
    }
    switch (type) {
    case DATA:
        c->received += len;
        if (c->received > CREDIT / 2) {
            put_window_update(&c->out, (uint32_t)c->received);
            c->received = 0;
        }
        if (client != NULL) {
            client->message += len;
        }
        break;
    case SETTINGS:
        if ((flags & ACK) == 0) {
            put_frame(&c->out, SETTINGS, ACK, 0, 0);
        }
        return;
    case PING:
        if ((flags & ACK) == 0) {
            put_frame(&c->out, PING, ACK, 0, len);
            buf_put_bytes(&c->out, body, len);
        }
        return;
    case GOAWAY: die("connection", "etcd closes it");
    default: break;
    }
    if (client != NULL &&
        (type == RST_STREAM || ((type == DATA || type == HEADERS) && (flags & END_STREAM) != 0))) {
        /* A get is answered with the value, so its message is longer than one without. */
        size_t least = b->gets && b->phase != FILLING ? 5 + b->value_size : 5;
        end_request(b, c, client, type != RST_STREAM && client->message > least);
    }
}

static void receive(struct bench *b, struct connection *c)
{
    ssize_t n = recv(c->fd, c->in + c->in_len, sizeof c->in - c->in_len, MSG_DONTWAIT);
    size_t at = 0;

    if (n < 0 && errno == EAGAIN) {
        return;
    }
    if (n <= 0) {
        die("connection", n < 0 ? strerror(errno) : "etcd closed it");
    }
    c->in_len += (size_t)n;
    while (c->in_len - at >= FRAME_HEADER) {
        const uint8_t *frame = c->in + at;
        size_t len = (size_t)frame[0] << 16 | (size_t)frame[1] << 8 | frame[2];
        if (len + FRAME_HEADER > sizeof c->in) {
            die("answer", "a frame is too long");
        }
        if (c->in_len - at < len + FRAME_HEADER) {
            break;
        }
        take_frame(b, c, frame, len);
        at += len + FRAME_HEADER;
    }
    memmove(c->in, c->in + at, c->in_len - at);
    c->in_len -= at;
}

static void run_until(struct bench *b, uint64_t end_us)
{
    struct epoll_event events[EVENTS_MAX];

    while (clock_us() < end_us && (b->phase != FILLING || b->filled < b->keys)) {
        int n = epoll_wait(b->poll, events, EVENTS_MAX, 20);
        for (int i = 0; i < n; i++) {
            struct connection *c = events[i].data.ptr;
            receive(b, c);
            flush(b, c);
        }
    }
}

static void start_all(struct bench *b)
{
    for (unsigned i = 0; i < b->connection_count; i++) {
        struct connection *c = &b->connections[i];
        for (unsigned j = 0; j < c->client_count; j++) {
            if (c->clients[j].stream == 0) {
                send_next(b, c, &c->clients[j]);
            }
        }
        flush(b, c);
    }
}

static void open_connection(struct bench *b, struct connection *c, const char *url)
{
    static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found;
    char host[ENDPOINT_MAX], port[8];
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = c};
    int one = 1;

    endpoint_split(url, host, port);
    if (getaddrinfo(host, port, &hints, &found) != 0) {
        die(url, "no such host");
    }
    c->fd = socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (c->fd < 0 || connect(c->fd, found->ai_addr, found->ai_addrlen) != 0) {
        die(url, strerror(errno));
    }
    freeaddrinfo(found);
    setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    epoll_ctl(b->poll, EPOLL_CTL_ADD, c->fd, &event);
    buf_init(&c->out, 64 << 20);
    c->next_stream = 1;
    buf_put_bytes(&c->out, preface, sizeof preface - 1);
    put_frame(&c->out, SETTINGS, 0, 0, 6);
    buf_put_u8(&c->out, 0);
    buf_put_u8(&c->out, 4); /* SETTINGS_INITIAL_WINDOW_SIZE */
    put_be32(&c->out, CREDIT);
    put_window_update(&c->out, CREDIT);
}

static uint64_t own_cpu_us(void)
{
    struct rusage use;

    getrusage(RUSAGE_SELF, &use);
    return (uint64_t)(use.ru_utime.tv_sec + use.ru_stime.tv_sec) * 1000000 +
           (uint64_t)(use.ru_utime.tv_usec + use.ru_stime.tv_usec);
}

static uint64_t nodes_cpu_us(const struct bench *b)
{
    uint64_t sum = 0;

    for (unsigned i = 0; i < b->pid_count; i++) {
        sum += process_cpu_us(b->pids[i]);
    }
    return sum;
}

static void measure(struct bench *b, uint64_t duration_us)
{
    uint64_t nodes = nodes_cpu_us(b), own = own_cpu_us(), begin = clock_us();
    double seconds, per_op;

    b->phase = MEASURING;
    run_until(b, begin + duration_us);
    seconds = (double)(clock_us() - begin) / 1e6;
    own = own_cpu_us() - own;
    nodes = nodes_cpu_us(b) - nodes;
    per_op = b->done > 0 ? 1 / (double)b->done : 0;
    printf("{\"%ss\":%" PRIu64 ",\"errors\":%" PRIu64
           ",\"seconds\":%.3f,\"ops_per_second\":%.1f,\"p50_ms\":%.3f,"
           "\"p99_ms\":%.3f,\"client_cpu_us_per_op\":%.2f,\"nodes_cpu_us_per_op\":%.2f}\n",
           b->gets ? "get" : "put", b->done, b->errors, seconds, (double)b->done / seconds,
           (double)latencies_quantile(&b->latencies, 0.5) / 1000,
           (double)latencies_quantile(&b->latencies, 0.99) / 1000, (double)own * per_op,
           (double)nodes * per_op);
}

static void read_pids(struct bench *b, const char *text)
{
    for (char *end; *text != 0; text = *end == ',' ? end + 1 : end) {
        long pid = strtol(text, &end, 10);
        if (end == text || pid <= 0 || pid > INT32_MAX || (*end != 0 && *end != ',') ||
            b->pid_count == PIDS_MAX) {
            die("--pids", "not a list of process ids");
        }
        b->pids[b->pid_count++] = (int)pid;
    }
}

static void prepare(struct bench *b, const struct args *a)
{
    struct endpoints endpoints = {0};
    struct error e;
    unsigned connections = (unsigned)args_number(a, "connections"), first = 0;

    b->clients = (unsigned)args_number(a, "clients");
    b->keys = (unsigned)args_number(a, "keys");
    b->value_size = (unsigned)args_number(a, "value-size");
    b->gets = strcmp(args_text(a, "mix"), "get") == 0;
    if (!b->gets && strcmp(args_text(a, "mix"), "put") != 0) {
        die("--mix", "neither put nor get");
    }
    read_pids(b, args_text(a, "pids"));
    connections = connections == 0 ? (b->clients + 31) / 32 : connections;
    b->connection_count = connections < b->clients ? connections : b->clients;
    if ((b->clients / b->connection_count + 1) * (b->value_size + REQUEST_OVERHEAD) > IN_FLIGHT_MAX &&
        b->connection_count < b->clients) {
        die("--connections", "too few for so many clients with such values");
    }
    if (a->endpoint_count == 0 || endpoints_add(&endpoints, a->endpoints[0], &e) != 0) {
        die("--endpoint", a->endpoint_count == 0 ? "missing" : e.text);
    }
    b->poll = epoll_create1(EPOLL_CLOEXEC);
    b->connections = calloc(b->connection_count, sizeof *b->connections);
    b->all_clients = calloc(b->clients, sizeof *b->all_clients);
    if (b->poll < 0 || b->connections == NULL || b->all_clients == NULL) {
        die("start", "out of memory");
    }
    memset(b->value, 'v', sizeof b->value);
    rng_init(&b->rng, clock_us());
    for (unsigned i = 0; i < b->connection_count; i++) {
        struct connection *c = &b->connections[i];
        c->clients = b->all_clients + first;
        c->client_count = (b->clients - first) / (b->connection_count - i);
        first += c->client_count;
        open_connection(b, c, endpoints.url[i % endpoints.count]);
    }
}

int main(int argc, char **argv)
{
    static struct bench b;
    struct args a;
    struct error e;

    if (args_parse(&a, options, sizeof options / sizeof options[0], argc - 1, argv + 1, &e) != 0) {
        die("usage", e.text);
    }
    if (args_flag(&a, "help")) {
        printf("etcd_bench --endpoint URL[,URL...] [OPTIONS]\n\n");
        args_help(options, sizeof options / sizeof options[0], stdout);
        return 0;
    }
    prepare(&b, &a);
    if (b.gets && !args_flag(&a, "filled")) {
        b.phase = FILLING;
        start_all(&b);
        run_until(&b, UINT64_MAX);
    }
    b.phase = WARMING;
    start_all(&b);
    run_until(&b, clock_us() + (uint64_t)args_number(&a, "warmup") * 1000);
    measure(&b, (uint64_t)args_number(&a, "seconds") * 1000);
    /* Connections and memory end with the process. */
    args_close(&a);
    return 0;
}
