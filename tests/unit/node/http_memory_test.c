#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

#include "http/server/request.h"
#include "tests/unit/node/http_fixture.h"

enum { KIB = 1024, ROOM = sizeof(struct http_request) + HTTP_REQUEST_ANSWER_MIN };

static size_t used(struct http_world *w)
{
    size_t n = (size_t)metric_of(w, "quorate_http_memory_bytes");
    assert_true(n <= w->config.memory_max);
    return n;
}

/* Without waiting for room, nor minding that the server does not listen any more. */
static void try_to_send(struct http_world *w, int fd, const void *bytes, size_t n)
{
    for (const char *p = bytes; n > 0;) {
        ssize_t sent = send(fd, p, n, MSG_NOSIGNAL);
        if (sent < 0 && errno != EAGAIN) {
            return;
        }
        p += sent > 0 ? sent : 0;
        n -= sent > 0 ? (size_t)sent : 0;
        world_turn(w);
        used(w); /* checks the bound */
    }
}

static bool is_answered(int fd)
{
    char byte;
    return recv(fd, &byte, 1, MSG_PEEK) >= 0;
}

HTTP_TEST(the_bound_holds_while_many_clients_send_large_bodies_slowly)
{
    enum { CLIENTS = 24, PIECE = 16 * KIB, PIECES = 16 };
    static char piece[PIECE + 20];
    int fds[CLIENTS];
    unsigned done = 0, refused = 0;
    w->config.memory_max = 1024 * KIB;
    for (unsigned i = 0; i < CLIENTS; i++) {
        char head[200];
        fds[i] = world_dial(w);
        snprintf(head, sizeof head, "POST /big?n=10 HTTP/1.1\r\n" CLOSE "%s\r\n\r\n",
                 i % 2 == 0 ? "Content-Length: 262144" : "Transfer-Encoding: chunked");
        world_say(w, fds[i], head);
    }

    for (unsigned k = 0; k < PIECES; k++) {
        for (unsigned i = 0; i < CLIENTS; i++) {
            int n = i % 2 == 0 ? 0 : snprintf(piece, sizeof piece, "%x\r\n", PIECE);
            memset(piece + n, 'b', PIECE);
            memcpy(piece + n + PIECE, "\r\n", 2);
            if (!is_answered(fds[i])) {
                try_to_send(w, fds[i], piece, i % 2 == 0 ? PIECE : (size_t)n + PIECE + 2);
            }
        }
    }
    for (unsigned i = 0; i < CLIENTS; i++) {
        if (i % 2 == 1 && !is_answered(fds[i])) {
            try_to_send(w, fds[i], "0\r\n\r\n", 5);
        }
        const char *heard = world_hear_end(w, fds[i]);
        if (status_of(heard) == 503) {
            assert_says(heard, "\r\nRetry-After: 1\r\n");
            assert_says(heard, "\r\nConnection: close\r\n");
            refused++;
        } else {
            assert_int_equal(status_of(heard), 200);
            done++;
        }
        world_leave(fds[i]);
    }

    assert_true(done >= 1 && refused >= CLIENTS / 2);
    assert_int_equal(f->handled, done);
    assert_int_equal(metric_of(w, "quorate_http_memory_refused_total"), refused);
    WORLD_UNTIL(w, used(w) == 0);
}

HTTP_TEST(clients_that_never_read_keep_no_more_than_the_bound)
{
    enum { CLIENTS = 12 };
    static const char ask[] = GET("/big?n=1000000");
    uint64_t end_ms = world_ms() + WORLD_WAIT_MS;
    int fds[CLIENTS], small = 4096;
    const char *heard;
    w->config.memory_max = 2900 * KIB;
    w->config.output_max = SIZE_MAX / 2;
    for (unsigned i = 0; i < CLIENTS; i++) {
        fds[i] = world_dial(w);
        setsockopt(fds[i], SOL_SOCKET, SO_RCVBUF, &small, sizeof small);
    }
    /* The network takes some megabytes before the server feels that nobody reads. */
    do {
        assert_true(world_ms() < end_ms);
        for (unsigned i = 0; i < CLIENTS; i++) {
            try_to_send(w, fds[i], ask, strlen(ask));
        }
        heard = world_ask(w, LAST_GET("/big?n=1010000"));
    } while (status_of(heard) == 200);

    /* One who reads is told, and small answers still find room. */
    assert_int_equal(status_of(heard), 503);
    assert_says(heard, "\r\nRetry-After: 1\r\n");
    assert_true(metric_of(w, "quorate_http_memory_refused_total") > 0);
    expect_status(w, LAST_GET("/echo"), 200);

    for (unsigned i = 0; i < CLIENTS; i++) {
        world_leave(fds[i]);
    }
    WORLD_UNTIL(w, used(w) == 0);
    expect_status(w, LAST_GET("/big?n=1010000"), 200);
}

HTTP_TEST(an_answer_that_must_not_be_asked_for_again_ends_its_connection)
{
    w->config.memory_max = 64 * KIB;
    assert_string_equal(world_ask(w, "POST /big?n=100000 HTTP/1.1\r\n" CLOSE "\r\n"), "");
    assert_int_equal(f->handled, 1);
    WORLD_UNTIL(w, used(w) == 0);
}

HTTP_TEST(the_connection_goes_on_where_little_of_a_refused_body_is_to_come)
{
    static char body[20000];
    w->config.memory_max = 16 * KIB;
    memset(body, 'b', sizeof body);
    int fd = world_dial(w);
    world_say(w, fd, "POST /echo HTTP/1.1\r\nHost: h\r\nContent-Length: 20000\r\n\r\n");
    world_send(w, fd, body, sizeof body);
    const char *heard = world_hear(w, fd, "no memory for this request now\n");
    assert_int_equal(status_of(heard), 503);
    assert_says(heard, "\r\nRetry-After: 1\r\n");
    assert_null(strstr(heard, "Connection: close"));

    world_say(w, fd, "POST /echo HTTP/1.1\r\nHost: h\r\nContent-Length: 2\r\n\r\nhi");
    assert_int_equal(status_of(world_hear(w, fd, "[hi]")), 200);
    assert_int_equal(f->handled, 1);
}

HTTP_TEST(a_client_that_asks_before_it_sends_its_body_is_told_at_once)
{
    w->config.memory_max = 16 * KIB;
    const char *heard = world_ask(
        w, "POST /echo HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\nContent-Length: 20000\r\n\r\n");
    assert_int_equal(status_of(heard), 503);
    assert_says(heard, "Connection: close");
}

HTTP_TEST(heads_count_too)
{
    char text[4000] = "GET /echo HTTP/1.1\r\nHost: h\r\nX: ";
    w->config.memory_max = ROOM + 1000;
    memset(text + strlen(text), 'x', 2000);
    strncat(text, "\r\n\r\n", 5);
    expect_status(w, text, 503);
    assert_int_equal(f->handled, 0);
    expect_status(w, LAST_GET("/echo"), 200);
}

HTTP_TEST(parameters_count_too)
{
    char text[4000] = "GET /echo?";
    w->config.memory_max = 2 * ROOM + 4096;
    memset(text + strlen(text), '&', 1000);
    strncat(text, " HTTP/1.1\r\nHost: h\r\n\r\nGET /echo HTTP/1.1\r\n" CLOSE "\r\n", 100);
    const char *heard = world_ask(w, text);
    assert_int_equal(status_of(heard), 503);
    assert_says(heard + 10, "HTTP/1.1 200 "); /* its end was known */
}

HTTP_TEST(requests_over_the_bound_are_refused_while_others_are_under_way)
{
    w->config.memory_max = 2 * (ROOM + 300);
    int first = world_dial(w), second = world_dial(w);
    world_say(w, first, LAST_GET("/later"));
    world_say(w, second, LAST_GET("/later"));
    wait_for_later(f, 2);

    expect_status(w, GET("/echo"), 503);

    answer_text(f->later[0], "done");
    world_hear_end(w, first);
    expect_status(w, LAST_GET("/echo"), 200);
    answer_text(f->later[1], "done");
    world_hear_end(w, second);
}

HTTP_TEST(what_waits_behind_a_full_line_counts_too)
{
    char text[8000] = GET("/later");
    w->config.memory_max = ROOM + 2000;
    w->config.pipeline_max = 1;
    while (strlen(text) < 7000) {
        strncat(text, GET("/echo"), 50);
    }
    int fd = world_dial(w);
    world_send(w, fd, text, strlen(text));
    wait_for_later(f, 1);
    used(w);
    answer_text(f->later[0], "first");
    const char *heard = world_hear_end(w, fd);
    assert_int_equal(status_of(heard), 200);
    assert_says(heard, "Connection: close"); /* the rest is to be asked for again */
    world_leave(fd);
    WORLD_UNTIL(w, used(w) == 0);
}

HTTP_TEST(what_waits_behind_a_full_line_is_given_back)
{
    w->config.pipeline_max = 1;
    int fd = world_dial(w);
    world_say(w, fd, GET("/later") GET("/later") "GET /later");
    wait_for_later(f, 1);
    size_t full = used(w);
    answer_text(f->later[0], "first");
    wait_for_later(f, 2);
    answer_text(f->later[1], "second");
    assert_true(used(w) < full);
    world_leave(fd);
    WORLD_UNTIL(w, used(w) == 0);
}

HTTP_TEST(a_request_that_outlives_client_and_server_is_counted_to_its_end)
{
    int fd = world_dial(w);
    world_say(w, fd, GET("/later"));
    wait_for_later(f, 1);
    world_leave(fd);
    world_settle(w);
    assert_true(used(w) > ROOM);
    world_stop(w);
    answer_text(f->later[0], "to nobody");
}
