/* tls: the HTTPS port and the port for other nodes, on a real loop with real sockets, and one client. It cuts
 * each message of TLS into records at any place and the records into packets, and closes or resets the
 * connection at any step. A client that keeps the rules gets all its answers; after any client the connection
 * is closed. */
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "env/env_listener.h"
#include "env/env_uv.h"
#include "env/tls_certificate.h"
#include "http/server/connection.h"
#include "http/server/server.h"
#include "tests/fuzz/target.h"
#include "tests/fuzz/tls_client.h"

enum {
    PIPELINE_MAX = 2,     /* requests, then the server stops reading */
    BIG_BYTES = 500000,   /* more than the sockets hold */
    SOCKET_BYTES = 65536, /* that a socket holds, about */
    ACTS_MAX = 48,
    PATIENCE_MS = 60000,
};

/* An input is one byte for the port, then acts. Each has a byte behind it: its amount. */
enum port { HTTPS, PEERS, PORTS };
enum act {
    RECORD,     /* the next bytes of the messages become a record; 0: all messages become records */
    SEND,       /* bytes of the records; 0: all */
    RECEIVE,    /* what the server has sent */
    AWAIT,      /* the client sends all, and waits for its answers */
    GO_ON,      /* the server ends a login, or answers a request that waits */
    REQUEST,    /* this and the next two append a message, behind the handshake */
    KEY_UPDATE, /* 1: the server is asked for one, too */
    OTHER,      /* a message of OTHERS */
    END,        /* 0: reset; 1: the client sends no more; 2: it closes */
    ACTS
};

enum request { SMALL, BIG, LATER, LOGIN, LAST, REQUESTS };

static const char *const requests[REQUESTS] = {
    [SMALL] = "GET /small HTTP/1.1\r\nHost: a\r\n\r\n",
    [BIG] = "GET /big HTTP/1.1\r\nHost: a\r\n\r\n",
    [LATER] = "GET /later HTTP/1.1\r\nHost: a\r\n\r\n",
    [LOGIN] = "PUT /login HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\nhi",
    [LAST] = "GET /later HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n",
};

/* The server may end the connection for any of these. */
static const struct {
    uint8_t type, n, bytes[8];
} others[] = {
    {SSL3_RT_ALERT, 2, {SSL3_AL_WARNING, SSL_AD_CLOSE_NOTIFY}},
    {SSL3_RT_ALERT, 2, {SSL3_AL_WARNING, SSL_AD_USER_CANCELLED}},
    {SSL3_RT_ALERT, 2, {SSL3_AL_FATAL, SSL_AD_INTERNAL_ERROR}},
    {SSL3_RT_CHANGE_CIPHER_SPEC, 1, {1}},
    {SSL3_RT_APPLICATION_DATA, 0, {0}},
    {SSL3_RT_HANDSHAKE, 4, {SSL3_MT_KEY_UPDATE, 0, 0, 1}}, /* its last byte never comes */
    {SSL3_RT_HANDSHAKE, 5, {SSL3_MT_KEY_UPDATE, 0, 0, 1, 7}},
    {SSL3_RT_HANDSHAKE, 5, {SSL3_MT_KEY_UPDATE, 0xff, 0xff, 0xff}},
    {SSL3_RT_HANDSHAKE, 6, {SSL3_MT_CLIENT_HELLO, 0, 0, 2, 3, 3}},
    {SSL3_RT_HANDSHAKE, 8, {SSL3_MT_CERTIFICATE, 0, 0, 4}},
    {SSL3_RT_HANDSHAKE, 5, {SSL3_MT_NEWSESSION_TICKET, 0, 0, 1}},
};

/* Both servers live as long as the process. */
static struct {
    uv_loop_t loop;
    struct env *env;
    uint16_t ports[PORTS];
    struct http_request *login, *later[ACTS_MAX];
    unsigned waiting; /* of LATER */
} server;

struct client {
    struct tls_client tls;
    enum port port;
    int fd;          /* -1: closed */
    size_t sent;     /* bytes of the wire */
    size_t expected; /* answers; of PEERS: bytes that come back */
    bool rude;       /* it cannot expect them */
    bool asks_no_more;
};

/* ---- the servers ---- */

static void answer(struct http_request *r, size_t n)
{
    struct buf body;

    buf_init(&body, n);
    memset(buf_reserve(&body, n), 'x', n);
    body.len = n;
    http_respond(r, 200, NULL, &body);
}

static void on_request(void *ctx, struct http_request *r)
{
    if (strcmp(http_path(r), "/later") == 0) {
        server.later[server.waiting++] = r;
    } else {
        answer(r, strcmp(http_path(r), "/big") == 0 ? BIG_BYTES : 1);
    }
}

static void forget_login(void *r)
{
    server.login = server.login == r ? NULL : server.login;
}

static enum http_admission admit(void *ctx, struct http_request *r)
{
    if (strcmp(http_path(r), "/login") != 0) {
        return HTTP_ADMITTED;
    }
    server.login = r;
    http_set_client(r, r, forget_login);
    return HTTP_UNDECIDED;
}

static void go_on(void)
{
    struct http_request *login = server.login;

    server.login = NULL;
    if (login != NULL) {
        http_decide(login, HTTP_ADMITTED);
    } else if (server.waiting > 0) {
        answer(server.later[--server.waiting], 1);
    }
}

static void echo(void *conn, const uint8_t *p, size_t n)
{
    env_send(server.env, conn, copy_bytes(p, n), n);
}

static void ignore(void *conn)
{
}

static void on_accepted(void *owner, struct env_conn *conn)
{
    static const struct env_conn_callbacks callbacks = {.received = echo, .drained = ignore};

    env_conn_accept(server.env, conn, &callbacks, conn);
}

/* Accepted sockets inherit the small buffer. */
static void shrink_listener(uv_handle_t *handle, void *unused)
{
    int fd;

    if (handle->type == UV_TCP && uv_fileno(handle, &fd) == 0) {
        setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &(int){SOCKET_BYTES}, sizeof(int));
    }
}

static void open_https(void)
{
    static const struct http_route route = {.path = "/{all}", .methods = ~0U, .handler = on_request};
    struct http_server_config config = {.loop = &server.loop,
                                        .address = "127.0.0.1:0",
                                        .routes = &route,
                                        .route_count = 1,
                                        .admit = admit,
                                        .env = server.env,
                                        .connections_max = 4,
                                        .pipeline_max = PIPELINE_MAX,
                                        .head_max = 2048,
                                        .body_max = 2048,
                                        .output_max = SIZE_MAX,
                                        .memory_max = (size_t)64 * 1024 * 1024};
    struct buf certificate = {0}, key = {0};
    struct http_server *https;
    struct error e;

    config.handshake_ms = config.head_ms = config.body_ms = config.idle_ms = config.write_ms =
        UINT64_C(2) * PATIENCE_MS; /* no deadline may close a connection that was forgotten */
    FUZZ_CHECK(tls_make_certificate(&(struct tls_subject){0}, &certificate, &key, &e) == 0, e.text);
    buf_put_u8(&certificate, 0);
    buf_put_u8(&key, 0);
    const struct tls_config tls = {.certificate = (char *)certificate.data, .key = (char *)key.data};
    FUZZ_CHECK(tls_context_new(&tls, &config.tls, &e) == 0 && http_server_open(&config, &https, &e) == 0,
               e.text);
    uv_walk(&server.loop, shrink_listener, NULL);
    server.ports[HTTPS] = (uint16_t)http_server_port(https);
    buf_close(&certificate);
    buf_close(&key);
}

static void open_peers(void)
{
    const struct env_uv_config config = {.loop = &server.loop, .readers = 1, .tls = ENV_UV_TLS};
    struct sockaddr_in address = {0};
    struct env_listener *listener;
    struct env_uv *u;
    struct error e;

    FUZZ_CHECK(env_uv_new(&config, &u, &e) == 0, e.text);
    server.env = env_uv_env(u);
    FUZZ_CHECK(env_listen(server.env, "127.0.0.1:0", on_accepted, NULL, &listener, &e) == 0, e.text);
    getsockname(listener->fd, (struct sockaddr *)&address, &(socklen_t){sizeof address});
    server.ports[PEERS] = ntohs(address.sin_port);
}

/* Enough turns for all that follows from what has arrived, but for work on a thread. */
static void turn(void)
{
    for (unsigned i = 0; i < 3; i++) {
        uv_run(&server.loop, UV_RUN_NOWAIT);
    }
}

/* The same when the loop has something to do, or after a millisecond. */
static void wait_and_turn(void)
{
    poll(&(struct pollfd){.fd = uv_backend_fd(&server.loop), .events = POLLIN}, 1, 1);
    turn();
}

static void count_socket(uv_handle_t *handle, void *count)
{
    *(unsigned *)count += handle->type == UV_TCP;
}

static bool is_connected(void)
{
    unsigned count = 0;

    uv_walk(&server.loop, count_socket, &count);
    return count > 1; /* the HTTPS listener */
}

/* ---- the client ---- */

/* Does STEPS, and turns the loop, until CONDITION holds. */
#define UNTIL(condition, sentence, steps)                                                                    \
    for (uint64_t end_ms = uv_now(&server.loop) + PATIENCE_MS; !(condition); wait_and_turn()) {              \
        FUZZ_CHECK(uv_now(&server.loop) < end_ms, sentence);                                                 \
        steps;                                                                                               \
    }

static void dial(struct client *c)
{
    const struct sockaddr_in to = {.sin_family = AF_INET,
                                   .sin_port = htons(server.ports[c->port]),
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};

    c->fd = socket(AF_INET, SOCK_STREAM, 0);
    setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    FUZZ_CHECK(connect(c->fd, (const struct sockaddr *)&to, sizeof to) == 0, "the server listens");
    UNTIL(is_connected(), "the server accepts", (void)0);
    tls_client_open(&c->tls);
}

static void send_wire(struct client *c, size_t n)
{
    size_t left = c->tls.wire.len - c->sent;
    ssize_t sent = left > 0 ? send(c->fd, c->tls.wire.data + c->sent, n < left ? n : left, MSG_DONTWAIT) : 0;

    c->sent += sent > 0 ? (size_t)sent : 0;
}

static void record_all(struct client *c)
{
    while (tls_client_record(&c->tls, SIZE_MAX)) {
    }
}

static void receive(struct client *c)
{
    uint8_t bytes[64 * 1024];
    ssize_t n = recv(c->fd, bytes, sizeof bytes, MSG_DONTWAIT);

    if (n > 0) {
        tls_client_receive(&c->tls, bytes, (size_t)n);
    }
}

static void exchange(struct client *c)
{
    record_all(c);
    send_wire(c, SIZE_MAX);
    receive(c);
}

/* Until the client's last message of the handshake is made. That one is left to the acts. */
static void shake(struct client *c)
{
    UNTIL(tls_client_is_open(&c->tls) || !is_connected(), "the handshake ends", exchange(c));
}

static void end(struct client *c, unsigned how)
{
    if (how == 1) {
        shutdown(c->fd, SHUT_WR);
        return;
    }
    setsockopt(c->fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = how == 0}, sizeof(struct linger));
    close(c->fd);
    c->fd = -1;
}

static void ask(struct client *c, enum request which)
{
    size_t n = strlen(requests[which]);

    if (!c->asks_no_more) {
        tls_client_say(&c->tls, SSL3_RT_APPLICATION_DATA, requests[which], n);
        c->expected += c->port == PEERS ? n : 1;
        c->asks_no_more = which == LAST;
    }
}

/* What has come of EXPECTED. */
static size_t received(const struct client *c)
{
    static const char status[] = "HTTP/1.1 200 ";
    const struct buf *plain = &c->tls.plain;
    size_t count = 0;

    for (size_t at = 0; c->port == HTTPS && at < plain->len; count++) {
        const uint8_t *found = memmem(plain->data + at, plain->len - at, status, sizeof status - 1);
        if (found == NULL) {
            break;
        }
        at = (size_t)(found - plain->data) + 1;
    }
    return c->port == HTTPS ? count : plain->len;
}

static void await(struct client *c)
{
    UNTIL(c->rude || received(c) == c->expected, "a client that keeps the rules gets its answers",
          (go_on(), exchange(c)));
}

static void act(struct client *c, enum act what, uint8_t amount)
{
    size_t other = amount % (sizeof others / sizeof others[0]);

    if (what >= REQUEST && what <= OTHER) {
        shake(c);
    }
    c->rude = c->rude || what >= OTHER;
    switch (what) {
    case RECORD: amount > 0 ? (void)tls_client_record(&c->tls, amount) : record_all(c); break;
    case SEND: send_wire(c, amount > 0 ? amount : SIZE_MAX); break;
    case RECEIVE: receive(c); break;
    case AWAIT: await(c); break;
    case GO_ON: go_on(); break;
    case REQUEST: ask(c, (enum request)(amount % REQUESTS)); break;
    case KEY_UPDATE:
        tls_client_say(&c->tls, SSL3_RT_HANDSHAKE, (uint8_t[]){SSL3_MT_KEY_UPDATE, 0, 0, 1, amount & 1}, 5);
        break;
    case OTHER: tls_client_say(&c->tls, others[other].type, others[other].bytes, others[other].n); break;
    case END: end(c, amount % 3); return; /* the server may write before it hears of it */
    case ACTS: break;
    }
    turn();
}

static void run(const uint8_t *p, size_t n)
{
    struct cursor input = cursor_of(p, n);
    struct client c = {.port = (enum port)(cursor_u8(&input) % PORTS)};

    if (server.env == NULL) {
        signal(SIGPIPE, SIG_IGN);
        uv_loop_init(&server.loop);
        open_peers();
        open_https();
    }
    dial(&c);
    for (unsigned i = 0; i < ACTS_MAX && c.fd >= 0 && cursor_left(&input) >= 2; i++) {
        enum act what = (enum act)(cursor_u8(&input) % ACTS);
        act(&c, what, cursor_u8(&input));
    }
    await(&c);
    if (c.fd >= 0) {
        end(&c, 0);
    }
    UNTIL(!is_connected() && server.waiting == 0, "the connection is closed", go_on());
    tls_client_close(&c.tls);
}

/* ---- seeds ---- */

#define FLUSH RECORD, 0, SEND, 0
/* Until the server has left the handshake's thread. */
#define OPEN REQUEST, SMALL, AWAIT, 0
#define SEED(name, ...)                                                                                      \
    do {                                                                                                     \
        put_choices(b, port, __VA_ARGS__);                                                                   \
        snprintf(text, sizeof text, "%s_%s_%d", port == HTTPS ? "https" : "peers", name, i);                 \
        seeds_take(s, text, b);                                                                              \
    } while (0)

static void seeds(struct seeds *s, struct buf *b)
{
    char text[80];

    for (uint8_t port = 0; port < (uint8_t)PORTS; port++) {
        for (uint8_t i = 1; i < 5; i++) {
            SEED("handshake_in_records", RECORD, i, SEND, 3, RECORD, 40, SEND, 0, REQUEST, SMALL, RECORD, i,
                 SEND, 0);
            SEED("key_update_in_two_records", OPEN, KEY_UPDATE, i, RECORD, i, SEND, 0, REQUEST, SMALL);
        }
        for (uint8_t i = 0; i < 3; i++) {
            SEED("key_updates_behind_a_request", OPEN, REQUEST, i, KEY_UPDATE, 1, KEY_UPDATE, 0);
            SEED("end_during_login", OPEN, REQUEST, LOGIN, FLUSH, END, i);
            SEED("end_behind_a_large_answer", OPEN, REQUEST, BIG, REQUEST, LATER, FLUSH, END, i, GO_ON, 0);
            SEED("end_inside_a_key_update", OPEN, REQUEST, LATER, FLUSH, KEY_UPDATE, 0, RECORD, 4, SEND, 0,
                 GO_ON, 0, END, i);
            SEED("alert_in_two_records", OPEN, REQUEST, LATER, FLUSH, OTHER, i, RECORD, 1, SEND, 0, GO_ON, 0,
                 FLUSH);
        }
        for (uint8_t i = 0; i < (uint8_t)REQUESTS; i++) {
            SEED("answers_are_due_inside_a_key_update", OPEN, REQUEST, LATER, REQUEST, i, RECORD, 0,
                 KEY_UPDATE, 1, RECORD, 4, SEND, 0, GO_ON, 0, GO_ON, 0, REQUEST, SMALL);
        }
    }
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds, .cost = 30};
