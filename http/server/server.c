#include "http/server/server.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "env/address.h"
#include "env/descriptors.h"
#include "env/unix_socket.h"
#include "http/server/connection.h"
#include "http/server/tls_stream.h"

enum {
    SERVER_MAGIC = 0x48535631,
    SERVER_BACKLOG = 511,
    SERVER_LOOK_MS = 200,
    SERVER_HANDSHAKES = 4, /* at most one in this many connections may be in a TLS handshake */
};

struct http_server {
    OBJECT_MAGIC;
    struct connections all;
    uv_tcp_t listener; /* like the connections, it holds any kind of stream socket */
    struct unix_socket_file file;
    /* The timer `grace` limits the shutdown. The timer `look` retries accepting a waiting client. */
    uv_timer_t grace, look;
    uint64_t crowded_ms; /* when the server last reported reaching its connection limit; 0: never */
    unsigned handles;
    bool held_back; /* true while a new client waits to be accepted until another connection closes */
    bool closing;
    void (*closed)(void *ctx);
};

/* ---- closing the server ---- */

static void server_finish(struct http_server *s)
{
    if (s->closing && list_empty(&s->all.list) && s->handles == 0) {
        void (*closed)(void *) = s->closed;
        void *ctx = s->all.config.ctx;
        tls_streams_free(s->all.tls);
        http_memory_free(s->all.memory);
        s->magic = 0;
        free(s);
        if (closed != NULL) {
            closed(ctx);
        }
    }
}

static void on_handle_closed(uv_handle_t *handle)
{
    struct http_server *s = CAST(struct http_server, handle->data, SERVER_MAGIC);
    s->handles--;
    server_finish(s);
}

/* ---- accepting connections ---- */

static void tell_crowded(struct http_server *s)
{
    uint64_t now = uv_now(s->all.config.loop);

    if (s->all.config.crowded != NULL && (s->crowded_ms == 0 || now - s->crowded_ms >= SERVER_CROWDED_MS)) {
        s->crowded_ms = now > 0 ? now : 1;
        s->all.config.crowded(s->all.config.ctx, s->all.count);
    }
}

static void on_look(uv_timer_t *look);

/* Makes room for a waiting client: closes the connection that has been idle longest, or retries soon. */
static void make_place(struct http_server *s)
{
    tell_crowded(s);
    /* If an idle connection can be closed, its close callback accepts the waiting client. */
    if (!http_connections_make_place(&s->all)) {
        uv_timer_start(&s->look, on_look, SERVER_LOOK_MS, 0);
    }
}

static void accept_one(struct http_server *s)
{
    bool waited = s->held_back;

    s->held_back = s->all.count >= s->all.config.connections_max;
    if (s->closing) {
        return;
    }
    if (!s->held_back && http_connection_accept(&s->all, (uv_stream_t *)&s->listener) != 0) {
        s->held_back = true; /* there is no memory for the connection, so accept it later */
        uv_timer_start(&s->look, on_look, SERVER_LOOK_MS, 0);
    } else if (s->held_back && !waited) {
        make_place(s);
    }
}

static void on_look(uv_timer_t *look)
{
    struct http_server *s = CAST(struct http_server, look->data, SERVER_MAGIC);

    if (s->held_back && s->all.count < s->all.config.connections_max) {
        accept_one(s); /* retry an accept that has failed for lack of memory */
    } else if (s->held_back && !s->closing) {
        make_place(s);
    }
}

static void on_connection(uv_stream_t *listener, int status)
{
    if (status == 0) { /* ignore errors: the client has left already, or no descriptor is free */
        accept_one(CAST(struct http_server, listener->data, SERVER_MAGIC));
    }
}

static void on_connection_closed(struct connections *all)
{
    struct http_server *s =
        CAST(struct http_server, CONTAINER_OF(all, struct http_server, all), SERVER_MAGIC);

    if (s->held_back) {
        accept_one(s);
    }
    if (s->closing && list_empty(&s->all.list) && !uv_is_closing((uv_handle_t *)&s->grace)) {
        uv_close((uv_handle_t *)&s->grace, on_handle_closed);
    }
    server_finish(s);
}

static void init_metrics(struct connections *all)
{
    static const char answers[] = "HTTP responses by status class.";
    const struct metric table[CONNECTIONS_METRICS] = {
        [CONNECTIONS_2XX] = {.name = "quorate_http_answers_total",
                             .labels = "class=\"2xx\"",
                             .help = answers},
        [CONNECTIONS_3XX] = {.name = "quorate_http_answers_total",
                             .labels = "class=\"3xx\"",
                             .help = answers},
        [CONNECTIONS_4XX] = {.name = "quorate_http_answers_total",
                             .labels = "class=\"4xx\"",
                             .help = answers},
        [CONNECTIONS_5XX] = {.name = "quorate_http_answers_total",
                             .labels = "class=\"5xx\"",
                             .help = answers},
        [CONNECTIONS_RECEIVED] = {.name = "quorate_http_received_bytes_total",
                                  .help = "Bytes read from clients."},
        [CONNECTIONS_SENT] = {.name = "quorate_http_sent_bytes_total", .help = "Bytes sent to clients."},
        [CONNECTIONS_ACCEPTED] = {.name = "quorate_http_accepted_total",
                                  .help = "Client connections accepted."},
        [CONNECTIONS_OPEN] = {.kind = METRIC_GAUGE,
                              .name = "quorate_http_connections",
                              .help = "Client connections open now."},
        [CONNECTIONS_SECONDS] = {.kind = METRIC_HISTOGRAM,
                                 .name = "quorate_http_answer_seconds",
                                 .help = "Time from the last byte of a request to its response.",
                                 .histogram = &all->seconds},
    };
    memcpy(all->metrics, table, sizeof table);
}

static int resolve(uv_loop_t *loop, const char *text, struct sockaddr_storage *ret_address, struct error *e)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE};
    uv_getaddrinfo_t lookup;
    struct address address;
    char port[8];

    if (address_parse(text, &address, e) != 0) {
        return error_wrap(e, "HTTP");
    }
    snprintf(port, sizeof port, "%u", address.port);
    int rc = uv_getaddrinfo(loop, &lookup, NULL, address.host, port, &hints);
    if (rc != 0) {
        return error_set(e, Q_INVALID, "HTTP address %s: %s", text, uv_strerror(rc));
    }
    memcpy(ret_address, lookup.addrinfo->ai_addr, lookup.addrinfo->ai_addrlen);
    uv_freeaddrinfo(lookup.addrinfo);
    return 0;
}

/* Gives the listener its socket. RET_RC gets libuv's code. */
static int bind_to(struct http_server *s, int *ret_rc, struct error *e)
{
    const struct http_server_config *config = &s->all.config;
    const char *path = unix_socket_path(config->address);
    struct sockaddr_storage address;
    int fd;

    if (path == NULL) {
        TRY(resolve(config->loop, config->address, &address, e));
        *ret_rc = uv_tcp_bind(&s->listener, (const struct sockaddr *)&address, 0);
        return 0;
    }
    TRY(unix_socket_listen(path, config->socket_mode, &s->file, &fd, e));
    *ret_rc = uv_tcp_open(&s->listener, fd);
    if (*ret_rc != 0) {
        close(fd);
    }
    return 0;
}

static int listen_on(struct http_server *s, struct error *e)
{
    const struct http_server_config *config = &s->all.config;
    int fd, rc;

    TRY(bind_to(s, &rc, e));
    if (uv_fileno((uv_handle_t *)&s->listener, &fd) == 0) {
        descriptor_close_on_fork(fd);
    }
    if (rc == 0) {
        rc = uv_listen((uv_stream_t *)&s->listener, SERVER_BACKLOG, on_connection);
    }
    if (rc != 0) {
        return error_set(e, Q_IO, "HTTP address %s: %s", s->all.config.address, uv_strerror(rc));
    }
    if (config->tls != NULL) {
        TRY(tls_streams_new(config->env, s->all.memory, config->tls,
                            config->connections_max / SERVER_HANDSHAKES + 1, &s->all.tls, e));
    }
    return 0;
}

int http_server_open(const struct http_server_config *config, struct http_server **ret_server,
                     struct error *e)
{
    struct http_server *s = calloc(1, sizeof *s);

    if (s == NULL || (s->all.memory = http_memory_new(config->memory_max)) == NULL) {
        free(s);
        return error_set(e, Q_NOMEM, "out of memory for the HTTP server");
    }
    s->magic = SERVER_MAGIC;
    s->all.config = *config;
    s->all.closed = on_connection_closed;
    list_init(&s->all.list);
    init_metrics(&s->all);
    uv_tcp_init(config->loop, &s->listener);
    uv_timer_init(config->loop, &s->grace);
    uv_timer_init(config->loop, &s->look);
    s->handles = 3;
    s->listener.data = s->grace.data = s->look.data = s;
    int rv = config->address[0] != '\0' ? listen_on(s, e) : 0;
    if (rv != 0) {
        http_server_close(s, 0, NULL);
        return rv;
    }
    /* Clear the pointers to the address and the TLS context, which are valid only during this call. */
    s->all.config.address = NULL;
    s->all.config.tls = NULL;
    *ret_server = s;
    return 0;
}

bool http_server_begin_direct(struct http_server *s, struct http_direct *d)
{
    assert(!s->closing);
    return http_connection_begin_direct(&s->all, d);
}

void http_server_abort_direct(struct http_direct *d)
{
    if (d->connection != NULL) {
        http_connection_abort(d->connection);
    }
}

int http_server_port(const struct http_server *s)
{
    struct sockaddr_storage address = {0};
    int n = sizeof address;

    uv_tcp_getsockname(&s->listener, (struct sockaddr *)&address, &n);
    if (address.ss_family == AF_UNIX) {
        return 0;
    }
    return ntohs(address.ss_family == AF_INET6 ? ((const struct sockaddr_in6 *)&address)->sin6_port
                                               : ((const struct sockaddr_in *)&address)->sin_port);
}

bool http_server_has_attempt(const struct http_server *s, uint64_t attempt)
{
    return http_connections_find_attempt(&s->all, attempt) != NULL;
}

void http_server_drop_waiting(struct http_server *s, uint64_t ms)
{
    http_connections_drop_waiting(&s->all, ms);
}

static void on_grace(uv_timer_t *timer)
{
    struct http_server *s = CAST(struct http_server, timer->data, SERVER_MAGIC);
    http_connections_end(&s->all, true);
}

void http_server_close(struct http_server *s, uint64_t grace_ms, void (*closed)(void *ctx))
{
    int fd;

    assert(!CAST(struct http_server, s, SERVER_MAGIC)->closing);
    s->closing = true;
    s->closed = closed;
    unix_socket_remove(&s->file);
    if (uv_fileno((uv_handle_t *)&s->listener, &fd) == 0) {
        /* A child process may have a copy of the socket, which would keep the port open. */
        (void)shutdown(fd, SHUT_RDWR);
        descriptor_forget(fd);
    }
    uv_close((uv_handle_t *)&s->listener, on_handle_closed);
    uv_close((uv_handle_t *)&s->look, on_handle_closed);
    http_connections_end(&s->all, false);
    if (list_empty(&s->all.list)) {
        uv_close((uv_handle_t *)&s->grace, on_handle_closed);
    } else {
        uv_timer_start(&s->grace, on_grace, grace_ms, 0);
    }
}

void http_server_set_tls(struct http_server *s, struct tls_context *context)
{
    /* Do nothing if the server is closing, and has already freed its TLS state. */
    if (s->all.tls != NULL) {
        tls_streams_set_context(s->all.tls, context);
    }
}

void http_server_metrics(struct http_server *s, struct metrics *metrics)
{
    metrics_register(metrics, s->all.metrics, CONNECTIONS_METRICS);
    if (s->all.tls != NULL) {
        tls_streams_metrics(s->all.tls, metrics);
    }
    http_memory_metrics(s->all.memory, metrics);
}
