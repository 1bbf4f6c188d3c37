#include "tests/unit/node/tls_relay.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/list.h"
#include "env/tls.h"
#include "tests/unit/node/tls_kit.h"
#include "tests/unit/test.h"

enum { PART = 64 * 1024, WAITING_MAX = 1024 * 1024 };

struct relay {
    struct list link;
    int plain, wire;
    struct tls_session *session;
    bool open, plain_ended, wire_ended;
    struct buf to_wire, to_plain; /* what the sockets have not taken yet */
};

const struct identity *relay_client;

static struct list relays = {&relays, &relays};

struct tls_context *relay_server_context(void)
{
    const struct tls_config config = {.certificate = kit_localhost()->certificate,
                                      .key = kit_localhost()->key,
                                      .ca = relay_client != NULL ? kit_ca()->certificate : NULL,
                                      .verify = relay_client != NULL ? TLS_VERIFY_SHOWN : TLS_VERIFY_NOTHING,
                                      .resume = true};
    struct tls_context *c = NULL;

    assert_int_equal(tls_context_new(&config, &c, NULL), 0);
    return c;
}

static void end(struct relay *r)
{
    list_remove(&r->link);
    close(r->plain);
    close(r->wire);
    tls_session_free(r->session);
    buf_close(&r->to_wire);
    buf_close(&r->to_plain);
    free(r);
}

/* Sends B to FD; if that is closed, OTHER takes no more. */
static void flush(int fd, struct buf *b, int other)
{
    ssize_t n = b->len > 0 ? send(fd, b->data, b->len, MSG_NOSIGNAL) : 0;

    if (n < 0 && errno != EAGAIN) {
        n = (ssize_t)b->len;
        shutdown(other, SHUT_RD);
    }
    if (n > 0) {
        memmove(b->data, b->data + n, b->len - (size_t)n);
        b->len -= (size_t)n;
    }
}

static void take_wire(struct relay *r, const uint8_t *bytes, size_t len)
{
    struct cursor in = cursor_of(bytes, len);
    static uint8_t plain[PART];
    size_t n;

    if (!r->open) {
        r->open = tls_handshake(r->session, &in, &r->to_wire, NULL) == TLS_OK;
    }
    while (r->open && tls_read(r->session, &in, &r->to_wire, plain, sizeof plain, &n, NULL) == TLS_OK) {
        buf_put_bytes(&r->to_plain, plain, n);
    }
}

int relay_open(int wire)
{
    const struct tls_config config = {.ca = kit_ca()->certificate,
                                      .certificate = relay_client != NULL ? relay_client->certificate : NULL,
                                      .key = relay_client != NULL ? relay_client->key : NULL,
                                      .verify = TLS_VERIFY_CA};
    struct relay *r = calloc(1, sizeof *r);
    struct tls_context *c = NULL;
    int pair[2];

    assert_non_null(r);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
    assert_int_equal(tls_context_new(&config, &c, NULL), 0);
    assert_int_equal(tls_session_new(c, TLS_CLIENT, "localhost", &r->session, NULL), 0);
    tls_context_release(c);
    buf_init(&r->to_wire, SIZE_MAX);
    buf_init(&r->to_plain, SIZE_MAX);
    r->plain = pair[1];
    r->wire = wire;
    list_push(&relays, &r->link);
    take_wire(r, NULL, 0); /* the first message is the client's */
    return pair[0];
}

static void turn(struct relay *r)
{
    struct pollfd p = {.fd = r->plain, .events = POLLIN};
    static uint8_t part[PART];
    ssize_t n = 0;

    while (!r->wire_ended && r->to_plain.len < WAITING_MAX && (n = recv(r->wire, part, sizeof part, 0)) > 0) {
        take_wire(r, part, (size_t)n);
    }
    r->wire_ended = r->wire_ended || (r->to_plain.len < WAITING_MAX && (n == 0 || errno != EAGAIN));
    n = 0;
    while (r->open && !r->plain_ended && r->to_wire.len < WAITING_MAX &&
           (n = recv(r->plain, part, sizeof part, 0)) > 0) {
        (void)tls_write(r->session, part, (size_t)n, &r->to_wire, NULL);
    }
    if (r->open && !r->plain_ended && r->to_wire.len < WAITING_MAX && (n == 0 || errno != EAGAIN)) {
        r->plain_ended = true;
        tls_end(r->session, &r->to_wire);
    }
    flush(r->wire, &r->to_wire, r->plain);
    flush(r->plain, &r->to_plain, r->wire);
    if (r->plain_ended && r->to_wire.len == 0) {
        shutdown(r->wire, SHUT_WR);
    }
    if (r->wire_ended && r->to_plain.len == 0) {
        shutdown(r->plain, SHUT_WR);
    }
    poll(&p, 1, 0);
    if ((p.revents & POLLHUP) != 0 && (r->plain_ended || r->wire_ended) && r->to_wire.len == 0) {
        end(r); /* the test has closed its end */
    }
}

void relays_turn(void)
{
    LIST_EACH_SAFE (&relays, item) {
        turn(CONTAINER_OF(item, struct relay, link));
    }
}

void relays_close(void)
{
    LIST_EACH_SAFE (&relays, item) {
        end(CONTAINER_OF(item, struct relay, link));
    }
}
