/* Requests that web pages make, as browsers send them. */
#include "http/access/origin.h"
#include "tests/unit/node/api_world.h"

#define WRITE "[\"CREATE TABLE IF NOT EXISTS t (a)\"]"

/* HEADERS has a Host. */
static struct reply say(struct api_world *w, const char *method, const char *path, const char *headers,
                        const char *body)
{
    static char text[4096];
    struct reply r;

    snprintf(text, sizeof text, "%s %s HTTP/1.1\r\n%sConnection: close\r\nContent-Length: %zu\r\n\r\n%s",
             method, path, headers, strlen(body), body);
    r.head = world_ask(&w->http, text);
    r.status = (int)strtol(r.head + 9, NULL, 10);
    r.body = strstr(r.head, "\r\n\r\n") + 4;
    return r;
}

static void expect_write(struct api_world *w, const char *headers, int status)
{
    struct reply r = say(w, "POST", "/db/execute", headers, WRITE);

    if (r.status != status) {
        fail_msg("%d instead of %d for %s%s", r.status, status, headers, r.body);
    }
}

API_TEST(a_page_uses_only_the_node_that_it_came_from)
{
    expect_write(w, "Host: localhost:4001\r\n", 200); /* no browser */
    expect_write(w, "Host: localhost:4001\r\nOrigin: http://localhost:4001\r\n", 200);
    expect_write(w, "Host: LocalHost:4001\r\nOrigin: http://localhost:4001\r\n", 200);
    expect_write(w, "Host: [::1]:4001\r\nOrigin: http://[::1]:4001\r\n", 200);
    expect_write(w, "Host: 127.0.0.1:4001\r\nOrigin: https://evil.example\r\n", 403);
    expect_write(w, "Host: localhost:4001\r\nOrigin: http://localhost:3000\r\n", 403);
    expect_write(w, "Host: localhost:4001\r\nOrigin: http://localhost\r\n", 403);
    expect_write(w, "Host: localhost:4001\r\nOrigin: null\r\n", 403);
    expect_write(w, "Host: localhost:4001\r\nOrigin:\r\n", 403);
    expect_write(w, "Host:\r\nOrigin: x\r\n", 403);
    assert_int_equal(w->replica.submitted, 4);
}

API_TEST(every_route_and_method_is_closed_to_other_pages)
{
    static const char *const routes[][2] = {
        {"GET", "/db/query?q=SELECT+1"}, {"POST", "/db/load"}, {"PUT", "/v1/kv/a/b"},
        {"DELETE", "/remove"},           {"GET", "/status"},   {"GET", "/nowhere"}};

    for (unsigned i = 0; i < sizeof routes / sizeof routes[0]; i++) {
        struct reply r =
            say(w, routes[i][0], routes[i][1], "Host: localhost\r\nOrigin: http://evil.example\r\n", "x");
        expect_part(r, 403, "http-allow-origin");
        assert_null(reply_header(r, "Access-Control-Allow-Origin"));
    }
}

/* The page's own name leads to this machine. */
API_TEST(a_name_that_anybody_may_own_is_not_this_machine)
{
    static const char query[] = "/db/query?q=SELECT+1";

    expect_write(w, "Host: evil.example:4001\r\nOrigin: http://evil.example:4001\r\n", 403);
    assert_int_equal(say(w, "GET", query, "Host: evil.example\r\nUser-Agent: Mozilla/5.0\r\n", "").status,
                     403);
    assert_int_equal(say(w, "GET", query, "Host: evil.example\r\nAccept-Language: de\r\n", "").status, 403);
    assert_int_equal(say(w, "GET", query, "Host: evil.example\r\nUser-Agent: curl/7\r\n", "").status, 200);
    assert_int_equal(say(w, "GET", query, "Host: localhost.\r\nUser-Agent: Mozilla/5.0\r\n", "").status, 200);
    assert_int_equal(say(w, "GET", query, "Host: a.localhost\r\nUser-Agent: Mozilla/5.0\r\n", "").status,
                     200);
    assert_int_equal(say(w, "GET", query, "Host: db1:4001\r\nUser-Agent: Mozilla/5.0\r\n", "").status, 200);
    assert_int_equal(say(w, "GET", query, "Host: 127.1.2.3\r\nUser-Agent: Mozilla/5.0\r\n", "").status, 200);
    w->api->origins.allowed = "https://db.example.com";
    expect_write(w, "Host: db.example.com\r\nOrigin: https://db.example.com\r\n", 200);
    assert_int_equal(say(w, "GET", query, "Host: db.example.com\r\nUser-Agent: Mozilla/5.0\r\n", "").status,
                     200);
}

API_TEST(a_link_may_be_followed_but_nothing_be_embedded)
{
    static const char host[] = "Host: localhost\r\nSec-Fetch-Site: ";
    static const struct {
        const char *rest;
        int status;
    } cases[] = {{"cross-site\r\nSec-Fetch-Mode: no-cors\r\nSec-Fetch-Dest: image\r\n", 403},
                 {"same-site\r\nSec-Fetch-Mode: no-cors\r\nSec-Fetch-Dest: script\r\n", 403},
                 {"cross-site\r\nSec-Fetch-Mode: navigate\r\nSec-Fetch-Dest: iframe\r\n", 403},
                 {"cross-site\r\nSec-Fetch-Mode: navigate\r\nSec-Fetch-Dest: document\r\n", 200},
                 {"same-origin\r\nSec-Fetch-Mode: no-cors\r\nSec-Fetch-Dest: image\r\n", 200},
                 {"none\r\nSec-Fetch-Mode: navigate\r\nSec-Fetch-Dest: document\r\n", 200}};

    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char headers[300];
        snprintf(headers, sizeof headers, "%s%s", host, cases[i].rest);
        assert_int_equal(say(w, "GET", "/status", headers, "").status, cases[i].status);
    }
}

static void expect_origin(struct api_world *w, const char *headers, int status, const char *allowed)
{
    struct reply r = say(w, "POST", "/db/execute", headers, WRITE);
    const char *origin = reply_header(r, "Access-Control-Allow-Origin");

    assert_int_equal(r.status, status);
    assert_true((origin == NULL) == (allowed == NULL));
    if (origin != NULL) {
        assert_string_equal(origin, allowed);
    }
}

API_TEST(a_page_that_is_allowed_may_read_the_answer)
{
    w->api->origins.allowed = "https://app.example.com";
    expect_origin(w, "Host: h\r\nOrigin: https://app.example.com\r\n", 200, "https://app.example.com");
    expect_origin(w, "Host: h\r\n", 200, "https://app.example.com");
    expect_origin(w, "Host: h\r\nOrigin: https://app.example.com:8443\r\n", 403, NULL);
    w->api->origins.allowed = "https://a.example, http://b.example:81";
    expect_origin(w, "Host: h\r\nOrigin: http://b.example:81\r\n", 200, "http://b.example:81");
    expect_origin(w, "Host: h\r\nOrigin: http://h\r\n", 200, NULL);
    expect_origin(w, "Host: h\r\nOrigin: null\r\n", 403, NULL);
    w->api->origins.allowed = "*";
    expect_origin(w, "Host: h\r\nOrigin: null\r\n", 200, "*");
    expect_origin(w, "Host: evil.example\r\nOrigin: http://evil.example\r\n", 200, "*");
}

API_TEST(a_browser_is_told_beforehand_what_it_may_send)
{
    static const char headers[] = "Host: h\r\nOrigin: http://a.example\r\n"
                                  "Access-Control-Request-Method: PUT\r\n"
                                  "Access-Control-Request-Private-Network: true\r\n";
    struct reply r = say(w, "OPTIONS", "/db/execute", headers, "");

    assert_int_equal(r.status, 200);
    assert_null(reply_header(r, "Access-Control-Allow-Origin"));
    w->api->origins.allowed = "http://a.example";
    r = say(w, "OPTIONS", "/db/execute", headers, "");
    assert_int_equal(r.status, 200);
    expect_header(r, "Access-Control-Allow-Origin", "http://a.example");
    expect_header(r, "Access-Control-Allow-Private-Network", "true");
}

/* Whether NAME is an item of LIST, as browsers compare them. */
static bool lists(const char *list, const char *name)
{
    size_t n = strlen(name);

    for (; list != NULL && *list != '\0'; list += strcspn(list, ","), list += strspn(list, ", ")) {
        if (strcspn(list, ", ") == n && strncasecmp(list, name, n) == 0) {
            return true;
        }
    }
    return false;
}

API_TEST(a_page_that_is_allowed_may_send_and_read_every_header_of_the_api)
{
    static const char *const paths[] = {"/db/execute", "/db/query", "/remove", "/v1/kv/ns/k"};
    static const char *const sent[] = {"Authorization",
                                       "Content-Type",
                                       "Idempotency-Key",
                                       "If-Match",
                                       "If-None-Match",
                                       "If-Range",
                                       "Last-Event-ID",
                                       "Range",
                                       "X-Quorate-Order",
                                       "X-Requested-With",
                                       NULL};
    static const char *const read[] = {
        "X-Quorate-Reason", "Accept-Ranges",        "Allow", "Content-Range", "ETag",
        "Retry-After",      "Idempotency-Replayed", NULL};
    static const char headers[] = "Host: h\r\nOrigin: http://a.example\r\n"
                                  "Access-Control-Request-Method: DELETE\r\n";

    w->api->origins.allowed = "http://a.example";
    for (unsigned i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        struct reply r = say(w, "OPTIONS", paths[i], headers, "");

        assert_true(lists(reply_header(r, "Access-Control-Allow-Methods"), "DELETE"));
        for (unsigned k = 0; sent[k] != NULL; k++) {
            if (!lists(reply_header(r, "Access-Control-Allow-Headers"), sent[k])) {
                fail_msg("%s: a page may not send %s", paths[i], sent[k]);
            }
        }
        for (unsigned k = 0; read[k] != NULL; k++) {
            if (!lists(reply_header(r, "Access-Control-Expose-Headers"), read[k])) {
                fail_msg("%s: a page may not read %s", paths[i], read[k]);
            }
        }
    }
}

API_TEST(what_is_no_origin_is_refused_at_the_start)
{
    struct error e;

    assert_int_equal(origin_check("", &e), 0);
    assert_int_equal(origin_check("*", &e), 0);
    assert_int_equal(origin_check(" https://a.example:1 ,http://[::1]:3000 null", &e), 0);
    assert_int_equal(origin_check("a.example", &e), Q_INVALID);
    assert_says(e.text, "a.example");
    assert_int_equal(origin_check("https://a.example/", &e), Q_INVALID);
    assert_int_equal(origin_check("http://a.example, https://\xc3\xa4.example", &e), Q_INVALID);
    assert_int_equal(origin_check("http://a.example\r\nX: y", &e), Q_INVALID);
}
