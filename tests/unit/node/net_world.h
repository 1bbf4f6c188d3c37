/* net_world: a world with a server and clients that count what happens to them, for the tests of
 * node/env_net. */
#ifndef QUORATE_TESTS_UNIT_NODE_NET_WORLD_H
#define QUORATE_TESTS_UNIT_NODE_NET_WORLD_H

#include "tests/unit/node/world.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "env/env_listener.h"

/* One end of a connection, and what happened to it. */
struct end {
    struct world *w;
    struct env_conn *conn; /* NULL when closed */
    unsigned opened, drained, closed;
    int why; /* -1: NULL */
    char text[ERROR_TEXT_MAX];
    uint64_t received;
    unsigned got; /* bytes received, in units of STEP */
    uint64_t sum; /* of the bytes, weighed by their places */
    bool echo, close_when_opened, close_when_received;
};

enum { STEP = 1024 };

/* A listener that makes each connection the next of ENDS. */
struct server {
    struct world *w;
    struct env_listener *listener;
    char address[64];
    struct end ends[8];
    unsigned accepted;
    bool refuse;
};

static inline uint64_t weigh(uint64_t sum, uint64_t at, const uint8_t *bytes, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        sum = sum * 31 + bytes[i] + (at + i) % 7;
    }
    return sum;
}

static inline void on_opened(void *owner)
{
    struct end *end = owner;

    assert_int_equal(end->received, 0);
    end->opened++;
    if (end->close_when_opened) {
        env_conn_close(end->w->env, end->conn);
    }
}

static inline void on_received(void *owner, const uint8_t *bytes, size_t n)
{
    struct end *end = owner;

    assert_int_equal(end->closed, 0);
    assert_true(n <= NET_READ_MAX);
    end->sum = weigh(end->sum, end->received, bytes, n);
    end->received += n;
    end->got = (unsigned)(end->received / STEP);
    if (end->echo) {
        uint8_t *copy = malloc(n);
        assert_non_null(copy);
        memcpy(copy, bytes, n);
        env_send(end->w->env, end->conn, copy, n);
    }
    if (end->close_when_received) {
        env_conn_close(end->w->env, end->conn);
    }
}

static inline void on_drained(void *owner)
{
    struct end *end = owner;

    assert_int_equal(env_unsent(end->w->env, end->conn), 0);
    end->drained++;
}

static inline void on_closed(void *owner, const struct error *why)
{
    struct end *end = owner;

    end->closed++;
    end->conn = NULL;
    end->why = why != NULL ? (int)why->code : -1;
    if (why != NULL) {
        snprintf(end->text, sizeof end->text, "%s", why->text);
    }
}

static const struct env_conn_callbacks end_callbacks = {
    .opened = on_opened,
    .received = on_received,
    .drained = on_drained,
    .closed = on_closed,
};

static inline void on_accepted(void *owner, struct env_conn *conn)
{
    struct server *s = owner;
    struct end *end = &s->ends[s->accepted++];

    if (s->refuse) {
        env_conn_close(s->w->env, conn);
        return;
    }
    end->w = s->w;
    end->conn = conn;
    env_conn_accept(s->w->env, conn, &end_callbacks, end);
}

/* The port that L listens on. */
static inline uint16_t port_of(const struct env_listener *l)
{
    struct sockaddr_storage s = {0};
    socklen_t n = sizeof s;

    assert_int_equal(getsockname(l->fd, (struct sockaddr *)&s, &n), 0);
    return s.ss_family == AF_INET6 ? ntohs(((const struct sockaddr_in6 *)(const void *)&s)->sin6_port)
                                   : ntohs(((const struct sockaddr_in *)(const void *)&s)->sin_port);
}

static inline void server_listen(struct server *s, struct world *w)
{
    struct error e;

    s->w = w;
    assert_int_equal(env_listen(w->env, "127.0.0.1:0", on_accepted, s, &s->listener, &e), 0);
    snprintf(s->address, sizeof s->address, "127.0.0.1:%u", port_of(s->listener));
}

static inline void end_connect(struct end *end, struct world *w, const char *address)
{
    end->w = w;
    end->conn = env_connect(w->env, address, &end_callbacks, end);
    assert_non_null(end->conn);
    assert_int_equal(end->opened + end->closed, 0);
}

/* It repeats itself, so that most of it is copied: ThreadSanitizer makes a loop over 10 MiB slow. */
static inline uint8_t *pattern(size_t n)
{
    enum { PERIOD = 251 * 256 };
    uint8_t *bytes = malloc(n);

    assert_non_null(bytes);
    for (size_t i = 0; i < n && i < PERIOD; i++) {
        bytes[i] = (uint8_t)(i * 7 + i / 251);
    }
    for (size_t at = PERIOD; at < n; at += PERIOD) {
        memcpy(bytes + at, bytes, n - at < PERIOD ? n - at : PERIOD);
    }
    return bytes;
}

static inline void send_pattern(struct end *end, size_t n)
{
    env_send(end->w->env, end->conn, pattern(n), n);
}

enum { FRAMES_BYTES = 10 << 20 };

/* Sends so many bytes in frames of uneven size to a server that echoes. */
static inline void send_frames(struct end *end)
{
    enum { FRAME = 100000 };
    uint8_t *all = pattern(FRAMES_BYTES);

    for (size_t at = 0; at < FRAMES_BYTES; at += FRAME) {
        size_t n = FRAMES_BYTES - at < FRAME ? FRAMES_BYTES - at : FRAME;
        uint8_t *copy = malloc(n);
        memcpy(copy, all + at, n);
        env_send(end->w->env, end->conn, copy, n);
    }
    free(all);
}

/* They come back as they were sent. */
static inline void expect_frames_back(struct end *end)
{
    uint8_t *all = pattern(FRAMES_BYTES);

    run_until(end->w, &end->got, FRAMES_BYTES / STEP);
    assert_int_equal(end->opened, 1);
    assert_int_equal(end->received, FRAMES_BYTES);
    assert_true(end->sum == weigh(0, 0, all, FRAMES_BYTES));
    assert_int_equal(env_unsent(end->w->env, end->conn), 0);
    free(all);
}

/* A client that is not of the env, so that it reads only when told; -1 if there is no room for it. */
static inline int raw_socket(void)
{
    return socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
}

static inline void raw_connect(int fd, const struct server *s)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(port_of(s->listener))};

    inet_pton(AF_INET, "127.0.0.1", &to.sin_addr);
    assert_int_equal(connect(fd, (struct sockaddr *)&to, sizeof to), 0);
}

struct net {
    struct world w;
    struct server s;
    struct end client;
};

static inline void net_open(struct net *n, const struct env_uv_config *config)
{
    world_open(&n->w, config);
    server_listen(&n->s, &n->w);
}

/* A test with a world W, a server S that listens, and a client that has not connected yet; the env may be
 * configured: NET_TEST_WITH(name, .tls = ENV_UV_TLS). */
#define NET_TEST(name) NET_TEST_WITH(name, 0)
#define NET_TEST_WITH(name, ...)                                                                             \
    static void in_net_##name(struct world *w, struct server *s, struct end *client);                        \
    TEST_CASE_OPENED(name, struct net, n, net_open(n, &(struct env_uv_config){__VA_ARGS__}),                 \
                     world_close(&n->w))                                                                     \
    {                                                                                                        \
        in_net_##name(&n->w, &n->s, &n->client);                                                             \
    }                                                                                                        \
    static void in_net_##name(struct world *w, struct server *s, struct end *client)

/* Another env on the loop of W, as of another node; OTHER has no loop of its own. */
static inline struct world *open_second_env(struct world *other, struct world *w, enum env_uv_tls tls)
{
    const struct env_uv_config config = {
        .loop = &w->loop, .readers = 1, .tls = tls, .connect_timeout_ms = WORLD_DEADLINE_MS};
    struct error e;

    *other = (struct world){.closed = 0};
    assert_int_equal(env_uv_new(&config, &other->u, &e), 0);
    other->env = env_uv_env(other->u);
    return other;
}

static inline void close_second_env(struct world *other, struct world *w)
{
    env_uv_close(other->u, world_on_closed, other);
    run_until(w, &other->closed, 1);
}

/* Connects the client, and waits until both sides know it. */
static inline void net_connect(struct world *w, struct server *s, struct end *client)
{
    end_connect(client, w, s->address);
    run_until(w, &client->opened, 1);
    run_until(w, &s->accepted, 1);
}

#endif
