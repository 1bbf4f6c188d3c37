#include "tests/unit/node/http_world.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include "tests/unit/node/tls_relay.h"
#include "tests/unit/test.h"

enum { HEARD_MAX = 8 * 1024 * 1024, CLIENTS_MAX = 512 };

static char heard[HEARD_MAX + 1];

/* The clients that have not left. */
static int clients[CLIENTS_MAX];
static unsigned client_count;

void world_init(struct http_world *w, const struct http_route *routes, unsigned count, void *ctx)
{
    memset(w, 0, sizeof *w);
    signal(SIGPIPE, SIG_IGN); /* as in the daemon: clients may leave at any time */
    assert_int_equal(uv_loop_init(&w->loop), 0);
    w->loop.data = w;
    w->config = (struct http_server_config){
        .loop = &w->loop,
        .address = "127.0.0.1:0",
        .routes = routes,
        .route_count = count,
        .ctx = ctx,
        .connections_max = 64,
        .pipeline_max = 8,
        .head_max = 8192,
        .body_max = 1024 * 1024,
        .output_max = 8 * 1024 * 1024,
        .memory_max = 1024 * 1024 * 1024,
        .handshake_ms = WORLD_WAIT_MS,
        .head_ms = WORLD_WAIT_MS,
        .body_ms = WORLD_WAIT_MS,
        .idle_ms = WORLD_WAIT_MS,
        .write_ms = WORLD_WAIT_MS,
    };
    if (getenv("WORLD_TLS") != NULL) {
        const struct env_uv_config env = {.loop = &w->loop, .readers = 1, .tls = ENV_UV_TLS};

        assert_int_equal(env_uv_new(&env, &w->env, NULL), 0);
        w->config.env = env_uv_env(w->env);
        w->config.tls = w->tls = relay_server_context();
    }
}

void world_open(struct http_world *w)
{
    struct error e;
    if (http_server_open(&w->config, &w->server, &e) != 0) {
        fail_msg("%s", e.text);
    }
}

uint64_t world_ms(void)
{
    return uv_hrtime() / 1000000;
}

static bool closed;

static void on_closed(void *ctx)
{
    closed = true;
}

void world_stop(struct http_world *w)
{
    if (w->server == NULL) {
        return;
    }
    closed = false;
    http_server_close(w->server, 0, on_closed);
    w->server = NULL;
    WORLD_UNTIL(w, closed);
}

static void still_open(uv_handle_t *handle, void *arg)
{
    fail_msg("a %s is left in the loop", uv_handle_type_name(handle->type));
}

void world_close(struct http_world *w)
{
    uint64_t end = world_ms() + WORLD_WAIT_MS;
    while (client_count > 0) {
        world_leave(clients[client_count - 1]);
    }
    world_stop(w);
    relays_close();
    tls_context_release(w->tls);
    if (w->env != NULL) {
        env_uv_close(w->env, NULL, NULL);
    }
    while (uv_run(&w->loop, UV_RUN_NOWAIT) != 0) {
        assert_true(world_ms() < end);
        poll(NULL, 0, 1);
    }
    uv_walk(&w->loop, still_open, NULL);
    assert_int_equal(uv_loop_close(&w->loop), 0);
}

void world_turn(struct http_world *w)
{
    struct pollfd p = {.fd = uv_backend_fd(&w->loop), .events = POLLIN};
    relays_turn();
    uv_run(&w->loop, UV_RUN_NOWAIT);
    poll(&p, 1, 1);
    uv_run(&w->loop, UV_RUN_NOWAIT);
}

void world_settle(struct http_world *w)
{
    for (unsigned i = 0; i < 20; i++) {
        world_turn(w);
    }
}

static int add_client(int fd)
{
    assert_true(client_count < CLIENTS_MAX);
    clients[client_count++] = fd;
    return fd;
}

void world_leave(int fd)
{
    for (unsigned i = 0; i < client_count; i++) {
        if (clients[i] == fd) {
            clients[i] = clients[--client_count];
            close(fd);
            return;
        }
    }
    fail_msg("%d is no client", fd);
}

static int dial(struct http_world *w)
{
    if (w->server == NULL) {
        world_open(w);
    }
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);

    to.sin_port = htons((uint16_t)http_server_port(w->server));
    assert_true(fd >= 0);
    if (connect(fd, (struct sockaddr *)&to, sizeof to) != 0) {
        struct pollfd p = {.fd = fd, .events = POLLOUT};
        assert_int_equal(errno, EINPROGRESS);
        assert_int_equal(poll(&p, 1, WORLD_WAIT_MS), 1);
    }
    return fd;
}

int world_dial_raw(struct http_world *w)
{
    return add_client(dial(w));
}

int world_dial(struct http_world *w)
{
    int fd = dial(w);

    return add_client(w->tls != NULL ? relay_open(fd) : fd);
}

void world_send(struct http_world *w, int fd, const void *bytes, size_t n)
{
    uint64_t end = world_ms() + WORLD_WAIT_MS;
    const char *p = bytes;
    while (n > 0) {
        ssize_t sent = send(fd, p, n, MSG_NOSIGNAL);
        if (sent > 0) {
            p += sent;
            n -= (size_t)sent;
        } else {
            assert_true(errno == EAGAIN && world_ms() < end);
        }
        world_turn(w);
    }
}

void world_say(struct http_world *w, int fd, const char *text)
{
    world_send(w, fd, text, strlen(text));
}

/* Reads until NEEDLE (then true) or the end (then false). */
static bool hear(struct http_world *w, int fd, const char *needle)
{
    uint64_t end = world_ms() + WORLD_WAIT_MS;
    size_t len = 0;

    heard[0] = '\0';
    while (needle == NULL || strstr(heard, needle) == NULL) {
        /* Not past the needle: what follows it is for the next call. */
        size_t room = needle != NULL ? 1 : HEARD_MAX - len;
        ssize_t n = recv(fd, heard + len, room, 0);
        assert_true(world_ms() < end && len < HEARD_MAX);
        if (n == 0 || (n < 0 && errno == ECONNRESET)) {
            return false;
        }
        if (n < 0) {
            assert_int_equal(errno, EAGAIN);
            world_turn(w);
            continue;
        }
        for (ssize_t i = 0; i < n; i++) {
            heard[len + (size_t)i] = heard[len + (size_t)i] != '\0' ? heard[len + (size_t)i] : '0';
        }
        len += (size_t)n;
        heard[len] = '\0';
    }
    return true;
}

const char *world_hear(struct http_world *w, int fd, const char *needle)
{
    if (!hear(w, fd, needle)) {
        fail_msg("the server closed after: %s", heard);
    }
    return heard;
}

const char *world_hear_end(struct http_world *w, int fd)
{
    hear(w, fd, NULL);
    return heard;
}

const char *world_ask(struct http_world *w, const char *text)
{
    int fd = world_dial(w);
    char *date;

    world_say(w, fd, text);
    world_hear_end(w, fd);
    world_leave(fd);
    while ((date = strstr(heard, "Date: ")) != NULL) {
        char *rest = strchr(date, '\n') + 1;
        memmove(date, rest, strlen(rest) + 1);
    }
    return heard;
}
