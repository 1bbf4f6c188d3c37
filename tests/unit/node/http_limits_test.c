#include "http/server/server.h"

#include <errno.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/unit/node/http_fixture.h"

HTTP_TEST(no_more_than_pipeline_max_requests_are_under_way)
{
    int fd = world_dial(w);
    for (unsigned i = 0; i < 20; i++) {
        world_say(w, fd, GET("/later"));
    }
    wait_for_later(f, 8);
    world_settle(w);
    assert_int_equal(f->waiting, 8);

    for (unsigned i = 0; i < 20; i++) {
        wait_for_later(f, i + 1);
        answer_text(f->later[i], "done");
        assert_true(f->waiting <= i + 1 + 8);
        world_hear(w, fd, "done");
    }
}

HTTP_TEST(an_unknown_expectation_is_refused)
{
    expect_status(w, "POST /echo HTTP/1.1\r\nHost: h\r\nExpect: tea\r\n\r\n", 417);
    assert_int_equal(f->handled, 0);
}

#define CHUNKED "POST /echo HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n"

/* Requests that must be refused, and how. None may reach a handler. */
HTTP_TEST(malformed_requests_are_refused)
{
    static const struct {
        int status;
        const char *text;
    } cases[] = {
        {400, "\x16\x03\x01\x02 hello\r\n\r\n"},
        {400, "hello world\r\n\r\n"},
        {501, "FROB /echo HTTP/1.1\r\nHost: h\r\n\r\n"},
        {400, "GET /echo HTTP/1.1\r\n\r\n"},
        {400, "GET /echo HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n"},
        {400, "GET echo HTTP/1.1\r\nHost: h\r\n\r\n"},
        {400, "GET * HTTP/1.1\r\nHost: h\r\n\r\n"},
        {400, "GET /ec\tho HTTP/1.1\r\nHost: h\r\n\r\n"},
        {400, "GET /echo?a\fb HTTP/1.1\r\nHost: h\r\n\r\n"},
        {400, "G\xc3\x8aT /echo HTTP/1.1\r\nHost: h\r\n\r\n"},
        {400, "GET \xc3\xa9/echo HTTP/1.1\r\nHost: h\r\n\r\n"},
        {400, "GET http://m\xc3\xbc/echo HTTP/1.1\r\nHost: h\r\n\r\n"},
        {505, "GET /echo HTTP/2.0\r\nHost: h\r\n\r\n"},
        {505, "GET /echo\r\n\r\n"},
        {400, "GET /echo HTTP/1.1\r\nHost: h\r\nConnection: cl\001ose\r\n\r\n"},
        {400, "GET /echo HTTP/1.1\r\nHost: h\r\nno colon\r\n\r\n"},
        {400, "GET /echo HTTP/1.1\r\nHost: h\r\nNo-Colon\r\n\r\n"},
        {400, "GET /echo HTTP/1.1\r\nTransfer-\r\nHost: h\r\n\r\n"},
        {400, "GET /echo HTTP/1.1\r\nHost: h\r\nX : y\r\n\r\n"},
        {400, "GET /echo HTTP/1.1\r\nHost: h\r\nTransfer-Encoding : chunked\r\n\r\n"},
        {400, "GET /echo HTTP/1.1\r\nHost: h\r\n: y\r\n\r\n"},
        {400, "GET /echo HTTP/1.1\r\nHost : h\r\n\r\n"},
        {400, "GET /echo HTTP/1.1\r\nHost: h\r\nX: a\001b\r\n\r\n"},
        {400, "POST /echo HTTP/1.1\r\nHost: h\r\nContent-Length: 3\r\nTransfer-Encoding: "
              "chunked\r\n\r\n0\r\n\r\n"},
        {400, "POST /echo HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\nContent-Length: "
              "3\r\n\r\n0\r\n\r\n"},
        {400, "POST /echo HTTP/1.1\r\nHost: h\r\nContent-Length: 3\r\nContent-Length: 4\r\n\r\nabcd"},
        {400, "POST /echo HTTP/1.1\r\nHost: h\r\nContent-Length: -3\r\n\r\n"},
        {400, "POST /echo HTTP/1.1\r\nHost: h\r\nContent-Length: 3x\r\n\r\nabc"},
        {400, "POST /echo HTTP/1.1\r\nHost: h\r\nContent-Length: 99999999999999999999999\r\n\r\n"},
        {400, "POST /echo HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n"},
        {400, CHUNKED "5\r\nhelloXX0\r\n\r\n"},
        {400, CHUNKED "5\r\nhello\rX0\r\n\r\n"},
        {400, CHUNKED "5\r\nhello\n\n0\r\n\r\n"},
        {400, CHUNKED "5\rXhello\r\n0\r\n\r\n"},
        {400, CHUNKED "5 x\r\nhello\r\n0\r\n\r\n"},
        {400, CHUNKED "5;a\nb\r\nhello\r\n0\r\n\r\n"},
        {400, CHUNKED "5;a=\"\r\nhello\r\n0\r\n\r\n"},
        {400, CHUNKED "5;a=\"\\\n\"\r\nhello\r\n0\r\n\r\n"},
        {400, CHUNKED "\r\n\r\n"},
        {400, CHUNKED "10000000000000005\r\nhello\r\n0\r\n\r\n"},
        {400, CHUNKED "0\rX\r\n"},
        {400, CHUNKED "0\r\n\rX"},
        {400, CHUNKED "0\r\n\n"},
        {400, CHUNKED "0\r\nA b: c\r\n\r\n"},
        {400, "GET /echo HTTP/1.1\r\nHost: h\r\n\rX"},
        {400, "GET /echo HTTP/1.1\r\nHost: h\r\n\n"},
        {400, "GET /echo HTTP/1.1\r\nHost: h\nX: y\r\n\r\n"},
        {400, "GET /echo HTTP/1.1\r\nHost: h\r\nX:\rY\r\n\r\n"},
        {400, "GET /echo HTTP/1.1\r\nHost: h\r\nX: y\r\n z\r\n\r\n"},
        {400, "GET /echo HTTP:1.1\r\nHost: h\r\n\r\n"},
        {400, "GET /echo HXXP/1.1\r\nHost: h\r\n\r\n"},
        {501, "POST /echo HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: gzip\r\n\r\n"},
        {501, "POST /echo HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n"},
        {400, "POST /echo HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"},
        {413, "POST /echo HTTP/1.1\r\nHost: h\r\nContent-Length: 1048577\r\n\r\n"},
    };
    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        int status = status_of(world_ask(w, cases[i].text));
        if (status != cases[i].status) {
            fail_msg("%d instead of %d for %s", status, cases[i].status, cases[i].text);
        }
    }
    assert_int_equal(f->handled, 0);
}

/* Clients send each SELECT by GET, also one with a long list. */
HTTP_TEST(a_target_may_be_longer_than_the_headers)
{
    static const char tail[] = " HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n";
    const struct {
        size_t n;
        int status;
    } cases[] = {{150000, 200}, {199991, 200}, {200001, 414}};
    w->config.target_max = 200000;
    w->config.memory_max = 64 * 1024 * 1024;

    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char *text = malloc(cases[i].n + sizeof tail + 20);
        size_t at = (size_t)snprintf(text, 20, "GET /echo?p=");
        memset(text + at, 'a', cases[i].n - 8);
        memcpy(text + at + cases[i].n - 8, tail, sizeof tail);
        assert_int_equal(status_of(world_ask(w, text)), cases[i].status);
        free(text);
    }
}

/* Sound requests with a few bytes changed, cut, doubled, in pieces of any size: whatever comes of it, the
 * server goes on. */
HTTP_TEST(no_bytes_break_the_server)
{
    static const char *const sound[] = {
        "GET /param?p=a%20b&x=1 HTTP/1.1\r\nHost: h\r\nX-Test: y\r\n\r\nGET /echo HTTP/1.1\r\nHost: "
        "h\r\n\r\n",
        "POST /echo HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\nExpect: 100-continue\r\n\r\n"
        "3\r\nabc\r\n0\r\nT: t\r\n\r\nHEAD /echo HTTP/1.0\r\n\r\n",
        "PUT http://h/echo HTTP/1.1\r\nHost: h\r\nContent-Length: 4\r\nConnection: close\r\n\r\nbody",
    };
    static const char odd[] = "\0\r\n :;%?&=\t\x7f\xff/*09aZ,\"";
    uint64_t bits = 1;
    for (unsigned i = 0; i < 250; i++) {
        char bytes[600];
        size_t n = strlen(sound[i % 3]);
        memcpy(bytes, sound[i % 3], n);
        for (unsigned k = 0; k < 1 + i % 4; k++) {
            bits = bits * UINT64_C(6364136223846793005) + 1;
            bytes[(bits >> 33) % n] = odd[(bits >> 20) % (sizeof odd - 1)];
        }
        int fd = world_dial(w);
        for (size_t at = 0; at < n;) {
            bits = bits * UINT64_C(6364136223846793005) + 1;
            size_t part = 1 + (bits >> 40) % n;
            part = part < n - at ? part : n - at;
            if (send(fd, bytes + at, part, MSG_NOSIGNAL) < 0) {
                break;
            }
            at += part;
            world_turn(w);
        }
        shutdown(fd, SHUT_WR);
        world_hear_end(w, fd);
        world_leave(fd);
    }
    expect_status(w, "GET /echo HTTP/1.1\r\n" CLOSE "\r\n", 200);
}

HTTP_TEST(a_refusal_waits_for_the_answers_before_it)
{
    int fd = world_dial(w);
    world_say(w, fd, GET("/later") "nonsense\r\n\r\n");
    wait_for_later(f, 1);
    answer_text(f->later[0], "first");
    const char *heard = world_hear_end(w, fd);
    assert_int_equal(status_of(heard), 200);
    assert_says(strstr(heard, "first"), "HTTP/1.1 400 ");
}

HTTP_TEST(a_head_over_its_limit_is_refused)
{
    static char text[40000];
    int n;

    memset(text, 'a', sizeof text);
    n = snprintf(text, sizeof text, "GET /echo HTTP/1.1\r\nHost: h\r\nX: ");
    text[n] = 'a';
    memcpy(text + 9000, "\r\n\r\n", 5);
    expect_status(w, text, 431);

    memset(text, 'a', sizeof text);
    memcpy(text, "GET /", 5);
    strncpy(text + 9000, " HTTP/1.1\r\nHost: h\r\n\r\n", 30);
    expect_status(w, text, 414);

    n = snprintf(text, sizeof text, "GET /echo HTTP/1.1\r\nHost: h\r\n");
    for (unsigned i = 0; i < 150; i++) {
        n += snprintf(text + n, sizeof text - (size_t)n, "A: b\r\n");
    }
    snprintf(text + n, sizeof text - (size_t)n, "\r\n");
    expect_status(w, text, 431);

    n = snprintf(text, sizeof text,
                 "POST /echo HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nA: ");
    memset(text + n, 'a', 20000);
    memcpy(text + n + 20000, "\r\n\r\n", 5);
    expect_status(w, text, 431);
    assert_int_equal(f->handled, 0);
}

HTTP_TEST(a_chunked_body_over_its_limit_is_refused_and_the_refusal_arrives)
{
    static char chunk[70000];
    int n = snprintf(chunk, sizeof chunk, "10000\r\n");
    w->config.body_max = 200000;
    memset(chunk + n, 'b', 65536);
    memcpy(chunk + n + 65536, "\r\n", 2);

    int fd = world_dial(w);
    world_say(w, fd, "POST /echo HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n");
    for (unsigned i = 0; i < 6; i++) {
        world_send(w, fd, chunk, (size_t)n + 65538);
    }

    assert_int_equal(status_of(world_hear_end(w, fd)), 413);
    assert_int_equal(f->handled, 0);
}

HTTP_TEST(a_slow_head_gets_408)
{
    w->config.head_ms = 300;
    w->config.body_ms = w->config.idle_ms = 10 * WORLD_WAIT_MS;
    expect_status(w, "GET /echo HTTP/1.1\r\nHost:", 408);
}

HTTP_TEST(a_slow_body_gets_408)
{
    w->config.body_ms = 300;
    w->config.head_ms = w->config.idle_ms = 10 * WORLD_WAIT_MS;
    expect_status(w, "POST /echo HTTP/1.1\r\nHost: h\r\nContent-Length: 10\r\n\r\nabc", 408);
    assert_int_equal(f->handled, 0);
}

HTTP_TEST(an_idle_connection_is_closed_without_a_word)
{
    w->config.idle_ms = 300;
    assert_string_equal(world_ask(w, ""), "");
    assert_string_equal(world_ask(w, "\r\n\r\n"), "");
}

HTTP_TEST(a_slow_handler_is_not_hurried)
{
    w->config.idle_ms = w->config.head_ms = w->config.body_ms = w->config.write_ms = 300;
    int fd = world_dial(w);
    world_say(w, fd, LAST_GET("/later"));
    wait_for_later(f, 1);
    uint64_t end = world_ms() + 700;
    WORLD_UNTIL(w, world_ms() > end);
    answer_text(f->later[0], "at last");
    assert_says(world_hear_end(w, fd), "at last");
}

HTTP_TEST(a_large_answer_arrives_whole)
{
    w->config.output_max = 1000; /* says when to cut, not how large one answer may be */
    const char *heard = world_ask(w, LAST_GET("/big?n=3000000"));
    const char *body = strstr(heard, "\r\n\r\n") + 4;
    assert_int_equal(strspn(body, "x"), 3000000);
    assert_int_equal(strlen(body), 3000000);
}

static bool has_closed(int fd)
{
    return send(fd, "\r\n", 2, MSG_NOSIGNAL) < 0 && errno != EAGAIN;
}

HTTP_TEST(a_client_that_never_reads_is_cut_off_when_it_makes_no_progress)
{
    int small = 4096, fd;
    w->config.write_ms = 50;
    w->config.output_max = SIZE_MAX / 2;
    fd = world_dial(w);
    setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &small, sizeof small);
    char text[2000] = ""; /* answers larger than what the kernel may take of one */
    for (unsigned i = 0; i < 30; i++) {
        strncat(text, GET("/big?n=12000000"), sizeof text - strlen(text) - 1);
    }
    world_say(w, fd, text);
    WORLD_UNTIL(w, has_closed(fd));
    /* Reading stopped when the line was full: the memory is bounded by it. */
    assert_int_equal(f->handled, 8);
}

HTTP_TEST(a_client_with_too_much_waiting_is_cut_off_at_once)
{
    int fd;
    w->config.output_max = 6000000;
    fd = world_dial(w);
    char text[2000] = "";
    for (unsigned i = 0; i < 8; i++) {
        strncat(text, GET("/big?n=4000000"), sizeof text - strlen(text) - 1);
    }
    world_say(w, fd, text);
    WORLD_UNTIL(w, has_closed(fd));
    assert_in_range(f->handled, 2, 7);
}

HTTP_TEST(clients_over_the_limit_wait_their_turn)
{
    int fds[10];
    w->config.connections_max = 2;
    for (unsigned i = 0; i < 10; i++) {
        fds[i] = world_dial(w);
    }
    for (unsigned i = 0; i < 10; i++) {
        world_say(w, fds[i], GET("/echo"));
    }
    WORLD_UNTIL(w, f->handled >= 2); /* over HTTPS, other threads make the handshakes */
    world_settle(w);
    assert_int_equal(f->handled, 2);
    for (unsigned i = 0; i < 10; i++) {
        world_hear(w, fds[i], "[]");
        world_leave(fds[i]);
    }
    assert_int_equal(f->handled, 10);
}

HTTP_TEST(an_idle_client_makes_room_for_another)
{
    int idle[3], fd;

    w->config.connections_max = 3;
    for (unsigned i = 0; i < 3; i++) {
        idle[i] = world_dial(w);
    }
    fd = world_dial(w);
    world_say(w, fd, GET("/echo"));
    world_hear(w, fd, "[]");
    world_hear(w, idle[0], "408 Request Timeout");
    world_say(w, idle[2], GET("/echo"));
    world_hear(w, idle[2], "[]"); /* not all of them */
}

HTTP_TEST(many_connections_are_served_side_by_side)
{
    enum { CLIENTS = 200, ROUNDS = 3 };
    static int fds[CLIENTS];
    w->config.connections_max = CLIENTS;
    w->config.idle_ms = 10 * WORLD_WAIT_MS; /* over HTTPS on a busy machine, all take a while to begin */
    for (unsigned i = 0; i < CLIENTS; i++) {
        fds[i] = world_dial(w);
    }
    for (unsigned round = 0; round < ROUNDS; round++) {
        for (unsigned i = 0; i < CLIENTS; i++) {
            char text[100];
            snprintf(text, sizeof text, GET("/echo?%u"), i);
            assert_int_equal(send(fds[i], text, strlen(text), 0), strlen(text));
        }
        for (unsigned i = 0; i < CLIENTS; i++) {
            char needle[50];
            snprintf(needle, sizeof needle, "0 /echo %u []", i);
            world_hear(w, fds[i], needle);
        }
    }
    for (unsigned i = 0; i < CLIENTS; i++) {
        world_leave(fds[i]);
    }
    assert_int_equal(f->handled, CLIENTS * ROUNDS);
}
