#include "clients/c/reply.h"
#include "tests/unit/test.h"

/* What the last parse() found. */
static struct reply r;
static bool whole;

static int parse_bytes(const char *text, size_t n)
{
    struct error e;

    return reply_parse(text, n, &whole, &r, &e);
}

static int parse(const char *text)
{
    return parse_bytes(text, strlen(text));
}

TEST_CASE(an_answer_is_taken_apart)
{
    assert_int_equal(parse("HTTP/1.1 200 OK\r\ncontent-length:  3\r\nX: y\r\n\r\nabcHTTP"), 0);

    assert_true(whole);
    assert_int_equal(r.status, 200);
    assert_int_equal(r.len, 3);
    assert_memory_equal(r.body, "abc", 3);
    assert_int_equal(r.total, 48);
    assert_false(r.close);
}

TEST_CASE(every_beginning_of_an_answer_waits_for_more)
{
    static const char text[] = "HTTP/1.1 503 No\r\nRetry-After: 2\r\nContent-Length: 5\r\n\r\nhello";

    for (size_t n = 0; n < strlen(text); n++) {
        assert_int_equal(parse_bytes(text, n), 0);
        assert_false(whole);
    }
    assert_int_equal(parse(text), 0);
    assert_true(whole);
}

TEST_CASE(an_answer_may_end_the_connection)
{
    assert_int_equal(parse("HTTP/1.1 200 OK\r\nConnection: Close\r\nContent-Length: 0\r\n\r\n"), 0);
    assert_true(r.close);
    assert_int_equal(parse("HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n"), 0);
    assert_true(r.close);
}

TEST_CASE(some_statuses_have_no_body)
{
    assert_int_equal(parse("HTTP/1.1 304 Not Modified\r\n\r\n"), 0);

    assert_true(whole);
    assert_int_equal(r.len, 0);
}

TEST_CASE(what_is_not_such_an_answer_is_refused)
{
    static const char *const texts[] = {
        "SSH-2.0-OpenSSH\r\n\r\n",
        "HTTP/2 200\r\n\r\n",
        "HTTP/1.1 2x0 OK\r\nContent-Length: 0\r\n\r\n",
        "HTTP/1.1 2000 OK\r\nContent-Length: 0\r\n\r\n",
        "HTTP/1.1 200 OK\r\n\r\n",
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nContent-Length: 3\r\n\r\n",
        "HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\n",
        "HTTP/1.1 200 OK\r\nContent-Length: 99999999999999999999\r\n\r\n",
        "HTTP/1.1 200 OK\r\nContent-Length: \r\n\r\n",
    };

    for (unsigned i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        assert_int_equal(parse(texts[i]), Q_CORRUPT);
    }
}

TEST_CASE(a_body_over_the_limit_is_refused_by_its_length)
{
    assert_int_equal(parse("HTTP/1.1 200 OK\r\nContent-Length: 1073741825\r\n\r\n"), Q_TOO_BIG);
}

TEST_CASE(a_head_without_end_is_refused)
{
    static const char begin[] = "HTTP/1.1 200 OK\r\nX: ";
    char *text = malloc(REPLY_HEAD_MAX);
    memset(text, 'x', REPLY_HEAD_MAX);
    memcpy(text, begin, sizeof begin - 1);

    assert_int_equal(parse_bytes(text, REPLY_HEAD_MAX), Q_TOO_BIG);

    free(text);
}
