#include "http/server/server.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/percent.h"
#include "http/server/connection.h"
#include "tests/unit/node/http_fixture.h"

HTTP_TEST(a_request_gets_its_answer)
{
    assert_string_equal(world_ask(w, LAST_GET("/echo/a%20b?x=1&y")),
                        "HTTP/1.1 200 OK\r\nContent-Length: 22\r\nConnection: close\r\n"
                        "Content-Type: text/plain\r\n\r\n0 /echo/a%20b x=1&y []");
    assert_string_equal(world_ask(w, "PUT /echo HTTP/1.1\r\n" CLOSE "Content-Length: 5\r\n\r\nhello"),
                        "HTTP/1.1 200 OK\r\nContent-Length: 16\r\nConnection: close\r\n"
                        "Content-Type: text/plain\r\n\r\n3 /echo  [hello]");
}

HTTP_TEST(the_connection_is_kept_for_the_next_request)
{
    int fd = world_dial(w);
    for (unsigned i = 0; i < 3; i++) {
        world_say(w, fd, "POST /echo HTTP/1.1\r\nHost: h\r\nContent-Length: 2\r\n\r\nok\r\n");
        const char *heard = world_hear(w, fd, "2 /echo  [ok]");
        assert_int_equal(status_of(heard), 200);
        assert_null(strstr(heard, "Connection:"));
    }
}

HTTP_TEST(http_1_0_closes_unless_asked_to_keep)
{
    assert_says(world_ask(w, "GET /echo HTTP/1.0\r\n\r\n"), "Connection: close\r\n");
    int fd = world_dial(w);
    world_say(w, fd, "GET /echo HTTP/1.0\r\nConnection: keep-alive\r\n\r\n");
    assert_says(world_hear(w, fd, "[]"), "Connection: keep-alive\r\n");
    world_say(w, fd, "GET /echo HTTP/1.0\r\n\r\n");
    world_hear_end(w, fd);
}

HTTP_TEST(a_request_may_come_byte_by_byte)
{
    static const char text[] = "POST /echo?q=1 HTTP/1.1\r\nHost: h\r\nContent-Length: 3\r\n"
                               "Connection: close\r\n\r\nabc";
    int fd = world_dial(w);
    for (size_t i = 0; i < sizeof text - 1; i++) {
        world_send(w, fd, text + i, 1);
    }
    assert_says(world_hear_end(w, fd), "2 /echo q=1 [abc]");
}

HTTP_TEST(a_target_may_hold_bytes_above_ascii)
{
    static const char text[] = "PUT /echo/\xc3\xa9|\xff?q=\xc2\xb5 HTTP/1.1\r\nHost: h\r\nX: \xe9\r\n"
                               "Content-Length: 2\r\n\r\n\xc3\xa9";
    static const char heard[] = "3 /echo/\xc3\xa9|\xff q=\xc2\xb5 [\xc3\xa9]";
    int fd = world_dial(w);
    for (unsigned i = 0; i < 2; i++) {
        world_say(w, fd, text);
        world_hear(w, fd, heard);
    }
    for (size_t i = 0; i < sizeof text - 1; i++) {
        world_send(w, fd, text + i, 1);
    }
    world_hear(w, fd, heard);
}

HTTP_TEST(pipelined_answers_keep_the_order_of_the_requests)
{
    int fd = world_dial(w);
    world_say(w, fd, GET("/later") GET("/later") GET("/echo/third") "GET /later HTTP/1.1\r\n" CLOSE "\r\n");
    wait_for_later(f, 3);

    answer_text(f->later[2], "fourth");
    answer_text(f->later[1], "second");
    world_turn(w);
    answer_text(f->later[0], "first");

    const char *heard = world_hear_end(w, fd);
    const char *first = strstr(heard, "first"), *second = strstr(heard, "second"),
               *third = strstr(heard, "third"), *fourth = strstr(heard, "fourth");
    assert_true(first != NULL && first < second && second < third && third < fourth);
    assert_null(strstr(strstr(heard, "Connection: close") + 1, "Connection: close"));
}

HTTP_TEST(answers_that_leave_together_arrive_whole)
{
    enum { COUNT = 8, LARGE = 1000000, SMALL = 10 }; /* together more than the network takes at once */
    w->config.output_max = 2 * COUNT * LARGE;
    int fd = world_dial(w);
    for (unsigned i = 0; i < COUNT; i++) {
        world_say(w, fd, i + 1 < COUNT ? GET("/later") : LAST_GET("/later"));
    }
    wait_for_later(f, COUNT);

    for (unsigned i = COUNT; i-- > 0;) {
        static char body[LARGE + 1];
        size_t size = i == 0 ? SMALL : LARGE;

        memset(body, (int)('A' + i), size);
        body[size] = '\0';
        answer_text(f->later[i], body);
    }

    const char *heard = world_hear_end(w, fd);
    for (unsigned i = 0; i < COUNT; i++) {
        char letters[] = {'\r', '\n', '\r', '\n', (char)('A' + i), '\0'};

        heard = strstr(heard, letters);
        assert_non_null(heard);
        assert_int_equal(strspn(heard + 4, letters + 4), i == 0 ? SMALL : LARGE);
    }
}

HTTP_TEST(a_request_that_changes_something_waits_for_those_before_it)
{
    static const char
        post[] = "POST /later HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n",
        get[] = GET("/later"),
        any[] = "POST /later HTTP/1.1\r\nHost: h\r\nX-Quorate-Order: any\r\nContent-Length: 0\r\n\r\n";
    int fd = world_dial(w);

    world_say(w, fd, get);
    world_say(w, fd, get);
    world_say(w, fd, post);
    world_say(w, fd, get);
    world_say(w, fd, any);
    world_say(w, fd, any);
    wait_for_later(f, 2);
    world_settle(w);
    assert_int_equal(f->waiting, 2);
    answer_text(f->later[0], "first");
    answer_text(f->later[1], "second");
    wait_for_later(f, 3);
    assert_int_equal(f->waiting, 3);
    answer_text(f->later[2], "third");
    wait_for_later(f, 4);
    assert_int_equal(f->waiting, 4);
    answer_text(f->later[3], "fourth");
    wait_for_later(f, 6); /* these two have said that they may */
    answer_text(f->later[5], "sixth");
    answer_text(f->later[4], "fifth");
    world_hear(w, fd, "sixth");

    world_say(w, fd, post);
    world_say(w, fd, post); /* never begins */
    wait_for_later(f, 7);
    const struct linger reset = {.l_onoff = 1};
    setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
    world_leave(fd);
    world_settle(w);
    for (unsigned i = 6; i < f->waiting; i++) {
        answer_text(f->later[i], "nobody hears");
        world_turn(w);
    }
}

HTTP_TEST(chunked_bodies_are_put_together)
{
    assert_says(world_ask(w, "POST /echo HTTP/1.1\r\n" CLOSE "Transfer-Encoding: chunked\r\n\r\n"
                             "3\r\nabc\r\n5;x=y\r\ndefgh\r\n00A;x;y=\"a "
                             "\\\";\"\r\n\r\n34567\r\n0\r\n0;x\r\nTrailer: t\r\n\r\n"),
                "[abcdefgh\r\n34567\r\n0]");
}

HTTP_TEST(a_client_that_expects_100_continue_gets_it_in_turn)
{
    int fd = world_dial(w);
    world_say(
        w, fd,
        GET("/later") "POST /echo HTTP/1.1\r\nHost: h\r\nContent-Length: 4\r\nExpect: 100-continue\r\n\r\n");
    wait_for_later(f, 1);
    answer_text(f->later[0], "first");
    world_hear(w, fd, "first");
    assert_string_equal(world_hear(w, fd, "\r\n\r\n"), "HTTP/1.1 100 Continue\r\n\r\n");
    world_say(w, fd, "body");
    assert_int_equal(status_of(world_hear(w, fd, "[body]")), 200);

    world_say(w, fd,
              "POST /echo HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\nExpect: 100-Continue\r\n\r\n");
    assert_string_equal(world_hear(w, fd, "\r\n\r\n"), "HTTP/1.1 100 Continue\r\n\r\n");
    world_say(w, fd, "3\r\n");
    world_say(w, fd, "abc\r\n0\r\n\r\n");
    assert_int_equal(status_of(world_hear(w, fd, "[abc]")), 200);
}

HTTP_TEST(methods_and_paths_are_routed)
{
    assert_string_equal(world_ask(w, LAST_GET("/nowhere")),
                        "HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
    expect_status(w, LAST_GET("/later/x"), 404);
    assert_string_equal(world_ask(w, "POST /param HTTP/1.1\r\n" CLOSE "Content-Length: 0\r\n\r\n"),
                        "HTTP/1.1 405 Method Not Allowed\r\nContent-Length: 0\r\nConnection: close\r\n"
                        "Allow: GET, HEAD\r\n\r\n");
    expect_status(w, "PATCH /param HTTP/1.1\r\n" CLOSE "\r\n", 405);
    assert_says(world_ask(w, LAST_GET("http://h:1/echo?a")), "0 /echo a []");
    assert_says(
        world_ask(w, "GET /echo HTTP/1.1\r\nHost: h\r\nUpgrade: h2c\r\nConnection: Upgrade, close\r\n\r\n"),
        "0 /echo  []");
}

HTTP_TEST(head_has_the_length_but_no_body)
{
    assert_string_equal(world_ask(w, "HEAD /echo HTTP/1.1\r\n" CLOSE "\r\n"),
                        "HTTP/1.1 200 OK\r\nContent-Length: 11\r\nConnection: close\r\n"
                        "Content-Type: text/plain\r\n\r\n");
}

HTTP_TEST(parameters_follow_the_rules_of_go)
{
    static const struct {
        const char *query, *expected;
    } cases[] = {
        {"p=SELECT+1", "there:SELECT 1:fine:"},
        {"p=a%2Bb%00c", "there:a+b0c:fine:"},
        {"p", "there::fine:"},
        {"p=", "there::fine:"},
        {"x=1", "none::fine:"},
        {"", "none::fine:"},
        {"P=1", "none::fine:"},
        {"p=1&p=2", "there:1:fine:"},
        {"&&a=b&%70=x", "there:x:fine:"},
        {"p=a=b", "there:a=b:fine:"},
        {"p=1;x=2", "none::invalid semicolon separator in query:"},
        {"a;b&p=1", "there:1:invalid semicolon separator in query:"},
        {"p=a%3Bb", "there:a;b:fine:"},
        {"p=%zz", "none::invalid URL escape \"%zz\":"},
        {"p=%4", "none::invalid URL escape \"%4\":"},
        {"p=ab%", "none::invalid URL escape \"%\":"},
        {"p=%41", "there:A:fine:"},
    };
    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char text[300];
        snprintf(text, sizeof text, LAST_GET("/param?%s"), cases[i].query);
        const char *body = strstr(world_ask(w, text), "\r\n\r\n") + 4;
        if (strncmp(body, cases[i].expected, strlen(cases[i].expected)) != 0) {
            fail_msg("%s gives %s", cases[i].query, body);
        }
    }
}

HTTP_TEST(segments_are_decoded_strictly)
{
    char to[16];
    size_t n = 99;
    assert_true(percent_decode("a%2Fb+c%00", 10, to, &n));
    assert_int_equal(n, 6);
    assert_memory_equal(to, "a/b+c\0", 6);
    assert_false(percent_decode("a%2", 3, to, &n));
    assert_false(percent_decode("%", 1, to, &n));
    assert_false(percent_decode("%g0", 3, to, &n));
    assert_true(percent_decode("%411", 3, to, &n));
    assert_int_equal(n, 1);
}

HTTP_TEST(headers_are_found_by_any_case_and_trimmed)
{
    assert_says(world_ask(w, "GET /param HTTP/1.1\r\n" CLOSE "X-TEST:  a b \t\r\n\r\n"), "none::fine:a b");
    assert_says(world_ask(w, "GET /param HTTP/1.1\r\n" CLOSE "X-Test:\r\nA: b\r\n\r\n"), ":fine:");
}

HTTP_TEST(a_client_that_half_closes_still_gets_its_answers)
{
    int fd = world_dial(w);
    world_say(w, fd, GET("/later") GET("/echo") "GET /ec");
    shutdown(fd, SHUT_WR);
    wait_for_later(f, 1);
    world_turn(w);
    answer_text(f->later[0], "first");
    const char *heard = world_hear_end(w, fd);
    assert_says(strstr(heard, "first"), "0 /echo  []");
}

HTTP_TEST(a_request_outlives_its_client)
{
    struct linger now = {.l_onoff = 1};
    int fd = world_dial(w);
    world_say(w, fd, "GET /later HTTP/1.1\r\nHost: h\r\nX-Test: kept\r\n\r\n");
    wait_for_later(f, 1);
    setsockopt(fd, SOL_SOCKET, SO_LINGER, &now, sizeof now); /* close resets */
    world_leave(fd);
    world_settle(w);
    assert_string_equal(http_header(f->later[0], "X-Test"), "kept");
    http_set_header(f->later[0], "A", "b");
    answer_text(f->later[0], "to nobody");
}

static bool server_closed;

static void on_server_closed(void *ctx)
{
    server_closed = true;
}

HTTP_TEST(closing_waits_for_the_answers_that_are_under_way)
{
    int idle = world_dial(w), busy = world_dial(w);
    world_say(w, busy, GET("/later"));
    wait_for_later(f, 1);

    server_closed = false;
    http_server_close(w->server, 5000, on_server_closed);
    w->server = NULL;
    assert_string_equal(world_hear_end(w, idle), "");
    assert_false(server_closed);
    answer_text(f->later[0], "goodbye");
    assert_says(world_hear_end(w, busy), "Connection: close\r\n");
    world_leave(busy);
    world_leave(idle);
    WORLD_UNTIL(w, server_closed);
}

HTTP_TEST(closing_does_not_wait_longer_than_its_grace)
{
    int fd = world_dial(w);
    world_say(w, fd, GET("/later"));
    wait_for_later(f, 1);

    server_closed = false;
    http_server_close(w->server, 20, on_server_closed);
    w->server = NULL;
    WORLD_UNTIL(w, server_closed);
    answer_text(f->later[0], "the handler may answer after the server is gone");
}

static struct http_request *undecided;

static enum http_admission admit_later(void *ctx, struct http_request *r)
{
    (void)ctx;
    undecided = r;
    return HTTP_UNDECIDED;
}

HTTP_TEST(the_first_request_of_a_connection_may_wait_to_be_admitted)
{
    undecided = NULL;
    w->config.admit = admit_later;
    int fd = world_dial(w);
    world_say(w, fd, LAST_GET("/echo"));
    while (undecided == NULL) { /* over HTTPS, it comes with the last step of the handshake */
        world_turn(w);
        poll(NULL, 0, 3);
    }
    world_settle(w);
    http_decide(undecided, HTTP_ADMITTED);

    assert_int_equal(status_of(world_hear_end(w, fd)), 200);
}

HTTP_TEST(an_address_in_use_is_an_error)
{
    struct http_server *second = NULL;
    struct error e;
    char address[40];
    world_open(w);
    snprintf(address, sizeof address, "127.0.0.1:%d", http_server_port(w->server));
    w->config.address = address;
    assert_int_equal(http_server_open(&w->config, &second, &e), Q_IO);
    assert_says(e.text, "address already in use");
    w->config.address = "127.0.0.1";
    assert_int_equal(http_server_open(&w->config, &second, &e), Q_INVALID);
    w->config.address = "no.such.host.invalid:1";
    assert_int_equal(http_server_open(&w->config, &second, &e), Q_INVALID);
    assert_null(second);
}

static bool on_gate(void *ctx, struct http_request *r)
{
    if (http_param(r, "forbidden") == NULL) {
        return false;
    }
    http_respond_text(r, 400, "not here");
    return true;
}

static void on_prepare(void *ctx, struct http_request *r)
{
    if (!http_header_is_set(r, "x-every")) {
        http_set_header(r, "X-Every", "answer");
    }
}

HTTP_TEST(gate_and_prepare_see_every_answer)
{
    static const char *const requests[] = {
        LAST_GET("/echo"),
        LAST_GET("/nowhere"),
        "DELETE /param HTTP/1.1\r\n" CLOSE "\r\n",
        LAST_GET("/nowhere?forbidden"),
        "nonsense\r\n\r\n",
    };
    w->config.gate = on_gate;
    w->config.prepare = on_prepare;
    for (unsigned i = 0; i < 5; i++) {
        assert_says(world_ask(w, requests[i]), "X-Every: answer\r\n");
    }
    assert_string_equal(world_ask(w, requests[3]),
                        "HTTP/1.1 400 Bad Request\r\nContent-Length: 9\r\nConnection: close\r\n"
                        "X-Content-Type-Options: nosniff\r\nContent-Type: text/plain; charset=utf-8\r\n"
                        "X-Every: answer\r\n\r\nnot here\n");
}

HTTP_TEST(metrics_count_what_happened)
{
    world_ask(w, LAST_GET("/echo"));
    world_ask(w, LAST_GET("/nowhere"));
    assert_int_equal(metric_of(w, "quorate_http_answers_total{class=\"2xx\"}"), 1);
    assert_int_equal(metric_of(w, "quorate_http_answers_total{class=\"4xx\"}"), 1);
    assert_int_equal(metric_of(w, "quorate_http_accepted_total"), 2);
    assert_int_equal(metric_of(w, "quorate_http_answer_seconds_count"), 2);
}
