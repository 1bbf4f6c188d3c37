/* What only a server with HTTPS does. http_server_test and http_limits_test run over HTTPS, too. */
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "env/tls.h"
#include "tests/unit/node/http_fixture.h"
#include "tests/unit/node/tls_kit.h"

static char refused[300];

static void on_refused(void *ctx, const char *address, const char *why)
{
    snprintf(refused, sizeof refused, "%s: %s", address, why);
}

static void open_https(struct fixture *f)
{
    setenv("WORLD_TLS", "1", 1);
    fixture_open(f);
    f->world.config.refused = on_refused;
    refused[0] = '\0';
}

static void open_plain(struct fixture *f)
{
    open_https(f);
    f->world.config.tls = NULL;
}

HTTP_TEST_WITH(plain_http_on_the_https_port_is_told_to_use_https, open_https)
{
    int fd = world_dial_raw(w);
    world_say(w, fd, GET("/echo"));
    const char *heard = world_hear_end(w, fd);

    assert_int_equal(status_of(heard), 400);
    assert_says(heard, "use https://");
    assert_says(refused, "127.0.0.1: a client used plain HTTP");
    assert_int_equal(f->handled, 0);
}

HTTP_TEST_WITH(https_on_a_plain_port_is_named_in_the_log, open_plain)
{
    int fd = world_dial(w); /* begins a handshake */
    world_hear_end(w, fd);

    assert_says(refused, "127.0.0.1: a client used TLS on a plain HTTP port");
}

HTTP_TEST_WITH(a_request_of_many_records_arrives_whole, open_https)
{
    enum { SIZE = 300000 };
    static char text[SIZE + 200];
    int head = snprintf(text, sizeof text, "PUT /echo HTTP/1.1\r\n" CLOSE "Content-Length: %d\r\n\r\n", SIZE);
    memset(text + head, 'x', SIZE);
    int fd = world_dial(w);
    world_send(w, fd, text, (size_t)head + SIZE);

    assert_int_equal(strspn(strstr(world_hear_end(w, fd), "[x") + 1, "x"), SIZE);
}

HTTP_TEST_WITH(handshakes_have_a_limit_and_the_others_their_turn, open_https)
{
    enum { CLIENTS = 40 };
    static const char begin[] = "\x16\x03\x01\x02\x00\x01";
    int fds[CLIENTS];

    w->config.connections_max = 64; /* a quarter of them, and one */
    for (unsigned i = 0; i < CLIENTS; i++) {
        fds[i] = world_dial_raw(w);
        world_send(w, fds[i], begin, sizeof begin - 1);
    }
    WORLD_UNTIL(w, metric_of(w, "quorate_http_tls_handshakes_active") == 17);
    world_settle(w);
    assert_int_equal(metric_of(w, "quorate_http_tls_handshakes_active"), 17);
    for (unsigned i = 0; i < CLIENTS; i++) {
        world_leave(fds[i]);
    }

    expect_status(w, LAST_GET("/echo"), 200);
    assert_int_equal(metric_of(w, "quorate_http_tls_handshakes_active"), 0);
}

HTTP_TEST_WITH(a_client_that_stops_in_its_handshake_is_cut_off, open_https)
{
    w->config.handshake_ms = 50;
    int silent = world_dial_raw(w), half = world_dial_raw(w);
    world_send(w, half, "\x16\x03\x01", 3);

    assert_string_equal(world_hear_end(w, silent), "");
    assert_string_equal(world_hear_end(w, half), "");
}

HTTP_TEST_WITH(the_time_in_which_a_handshake_waits_for_its_turn_does_not_count, open_https)
{
    enum { LIMIT_MS = 400 };
    static const char begin[] = "\x16\x03\x01\x02\x00\x01";
    w->config.connections_max = 3; /* one handshake at a time */
    w->config.handshake_ms = LIMIT_MS;
    int first = world_dial_raw(w), second = world_dial_raw(w);
    world_send(w, first, begin, sizeof begin - 1);
    WORLD_UNTIL(w, metric_of(w, "quorate_http_tls_handshakes_active") == 1);
    world_send(w, second, begin, sizeof begin - 1);

    world_hear_end(w, first);
    uint64_t ms = world_ms();
    world_hear_end(w, second);
    assert_true(world_ms() - ms >= LIMIT_MS / 4);
}

HTTP_TEST_WITH(clients_may_leave_at_any_point_of_the_handshake, open_https)
{
    for (unsigned turns = 0; turns < 12; turns++) {
        int fd = world_dial(w);
        for (unsigned i = 0; i < turns; i++) {
            world_turn(w);
        }
        world_leave(fd);
    }

    expect_status(w, LAST_GET("/echo"), 200);
}

HTTP_TEST_WITH(a_server_stops_in_the_middle_of_handshakes, open_https)
{
    for (unsigned i = 0; i < 10; i++) {
        world_dial(w);
    }
    world_turn(w);
    world_stop(w);
}

HTTP_TEST_WITH(a_new_certificate_is_for_new_connections, open_https)
{
    static const char *const names[] = {"DNS:elsewhere", NULL};
    struct identity other;
    struct tls_context *c;

    int fd = world_dial(w);
    world_say(w, fd, GET("/echo"));
    world_hear(w, fd, "[]");
    kit_make(kit_ca(), -1, 1, names, &other);
    assert_int_equal(
        tls_context_new(&(struct tls_config){.certificate = other.certificate, .key = other.key}, &c, NULL),
        0);
    http_server_set_tls(w->server, c);
    tls_context_release(c);

    world_say(w, fd, GET("/echo"));
    world_hear(w, fd, "[]");
    int late = world_dial(w); /* expects the old name */
    assert_string_equal(world_hear_end(w, late), "");
    assert_says(refused, "refused this side's certificate");
}
