/* The small codecs: endpoints, percent, and the set of what was seen. */
#include "base/percent.h"
#include "cli/import/records/seen.h"
#include "clients/c/endpoints.h"
#include "tests/unit/test.h"

TEST_CASE(endpoints_are_made_uniform)
{
    struct endpoints list = {0};
    struct error e;

    assert_int_equal(endpoints_add(&list, "http://a:1/, b:2 http://[::1]:3,c ", &e), 0);
    assert_int_equal(endpoints_add(&list, "http://b:2", &e), 0);

    assert_int_equal(endpoints_add(&list, "https://a:1", &e), 0);

    assert_int_equal(list.count, 5);
    assert_string_equal(list.url[0], "http://a:1");
    assert_string_equal(list.url[1], "http://b:2");
    assert_string_equal(list.url[2], "http://[::1]:3");
    assert_string_equal(list.url[3], "http://c");
    assert_string_equal(list.url[4], "https://a:1");
}

TEST_CASE(what_is_no_endpoint_is_refused)
{
    static const char *const texts[] = {"",        "http://",     "http://:1", "http://a:1/path",
                                        "a:70000", "a:0",         "a:x",       "http://u@a",
                                        "a:1?x",   "ftp://a",     "http://a:", "http://a:-1",
                                        "[]",      "http://[]:1", "a:00000080"};

    for (unsigned i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        struct endpoints list = {0};
        struct error e;
        assert_int_equal(endpoints_add(&list, texts[i], &e), Q_INVALID);
        assert_int_equal(list.count, 0);
    }
}

TEST_CASE(an_endpoint_is_host_and_port)
{
    static const char *const rows[][3] = {{"http://a:1", "a", "1"},
                                          {"http://[::1]:3", "::1", "3"},
                                          {"http://c", "c", "80"},
                                          {"http://[::1]", "::1", "80"},
                                          {"https://c", "c", "443"}};

    for (unsigned i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        char host[ENDPOINT_MAX], port[8];
        endpoint_split(rows[i][0], host, port);
        assert_string_equal(host, rows[i][1]);
        assert_string_equal(port, rows[i][2]);
    }
}

TEST_CASE(all_but_plain_bytes_are_escaped)
{
    struct buf b;
    buf_init(&b, 1000);

    percent_put(&b, "aZ09-._~ /?%+\0\xff", 15);
    buf_put_u8(&b, 0);

    assert_string_equal((char *)b.data, "aZ09-._~%20%2F%3F%25%2B%00%FF");
    buf_close(&b);
}

TEST_CASE(a_key_is_new_once)
{
    enum { KEYS = 20000 };
    struct seen s = {0};

    for (unsigned round = 0; round < 2; round++) {
        for (unsigned i = 0; i < KEYS; i++) {
            assert_int_equal(seen_add(&s, &i, sizeof i), round == 0);
        }
    }
    assert_int_equal(s.count, KEYS);
    seen_close(&s);
}
