/* quorate_request(): the routes of the HTTP API, inside the program. */
#include <pthread.h>

#include "env/clock.h"
#include "tests/unit/node/embedded.h"

#define LONG_POLL "/v1/follow/logs/quiet?wait=5m"

static struct quorate_response *response;

static void close_node(struct embedded *n)
{
    quorate_response_free(response);
    response = nullptr;
    embedded_close(n);
}

#define REQUEST_TEST(name) TEST_CASE_OPENED(name, struct embedded, n, embedded_open(n), close_node(n))

static int send_bytes(struct embedded *n, const struct quorate_call_options *options, const char *method,
                      const char *target, const char *header, const void *body, size_t len)
{
    const char *const headers[] = {header, nullptr};

    quorate_response_free(response);
    return quorate_request(n->node, options, method, target, headers, body, len, &response, &n->e);
}

static int send_text(struct embedded *n, const char *method, const char *target, const char *header,
                     const char *body)
{
    return send_bytes(n, nullptr, method, target, header, body, strlen(body));
}

static void expect_response(struct embedded *n, int rv, int status, const char *text)
{
    expect_ok(n, rv);
    assert_says(response->body, text);
    assert_int_equal(response->status, status);
}

/* Waits until COUNT requests wait at /v1/follow. */
static void await_subscribers(struct embedded *n, int count)
{
    char line[64];

    snprintf(line, sizeof line, "\nquorate_http_subscribers %d\n", count);
    for (int i = 0; i < 6000; i++) {
        expect_ok(n, send_text(n, "GET", "/metrics", nullptr, ""));
        if (strstr(response->body, line) != nullptr) {
            return;
        }
        clock_pause(10);
    }
    fail_msg("never had %d subscribers", count);
}

REQUEST_TEST(a_node_without_a_listener_serves_its_routes_to_the_program)
{
    embedded_start(n);
    embedded_execute(n, "CREATE TABLE t (x)");

    expect_response(
        n, send_text(n, "POST", "/db/execute", "Content-Length: 1", "[\"INSERT INTO t VALUES (7)\"]"), 200,
        "\"rows_affected\":1");
    expect_response(n, send_text(n, "GET", "/db/query?q=SELECT%20x%20FROM%20t", "Connection: keep-alive", ""),
                    200, "[[7]]");
    assert_int_equal(response->len, strlen(response->body));
    assert_says(quorate_response_header(response, "content-type"), "application/json");
    assert_null(quorate_response_header(response, "Content"));
    assert_null(quorate_response_header(response, "Connection"));
    expect_response(n, send_text(n, "GET", "/metrics", nullptr, ""), 200, "# TYPE quorate_");
    expect_response(n, send_text(n, "GET", "/nothing", nullptr, ""), 404, "");
    expect_response(n, send_text(n, "GET", "/db/query?timeout=x", nullptr, ""), 400, "timeout");
    assert_int_equal(quorate_http_port(n->node), 0);
}

REQUEST_TEST(the_program_needs_no_account)
{
    static const char accounts[] =
        "[{\"username\": \"ada\", \"password\": \"long enough\", \"perms\": [\"ready\"]}]";

    embedded_set(n, "auth", scratch_file(&n->scratch, "accounts.json", accounts, strlen(accounts), 0600));
    embedded_set(n, "dir", scratch_path(&n->scratch, "data"));
    embedded_start(n);

    expect_response(n, send_text(n, "POST", "/db/execute", nullptr, "[\"CREATE TABLE t (x)\"]"), 200,
                    "results");
    assert_int_equal(embedded_number(n, "SELECT count(*) FROM t"), 0);
}

REQUEST_TEST(a_request_with_the_same_idempotency_key_runs_once)
{
    static const char body[] = "[\"INSERT INTO t VALUES (1)\"]";
    const struct quorate_call_options options = {.size = sizeof options, .idempotency_key = "order 17"};

    embedded_start(n);
    embedded_execute(n, "CREATE TABLE t (x)");

    expect_response(n, send_bytes(n, &options, "POST", "/db/execute", nullptr, body, strlen(body)), 200, "");
    expect_response(n, send_bytes(n, &options, "POST", "/db/execute", nullptr, body, strlen(body)), 200, "");

    assert_int_equal(embedded_number(n, "SELECT count(*) FROM t"), 1);
}

REQUEST_TEST(a_malformed_request_is_refused_before_it_runs)
{
    const struct quorate_call_options options = {.size = sizeof options, .idempotency_key = "a\r\nb: c"};

    embedded_start(n);

    expect_error(n, send_text(n, "GET /", "/status", nullptr, ""), QUORATE_INVALID, "method");
    expect_error(n, send_text(n, nullptr, "/status", nullptr, ""), QUORATE_INVALID, "method");
    expect_error(n, send_text(n, "GET", "status", nullptr, ""), QUORATE_INVALID, "target");
    expect_error(n, send_text(n, "GET", "/db/query?q=SELECT 1", nullptr, ""), QUORATE_INVALID, "percent");
    expect_error(n, send_text(n, "GET", "/status", "Accept", ""), QUORATE_INVALID, "header");
    expect_error(n, send_text(n, "GET", "/status", "A: b\r\nC: d", ""), QUORATE_INVALID, "header");
    expect_error(n, send_bytes(n, &options, "GET", "/status", nullptr, nullptr, 0), QUORATE_INVALID, "key");
    expect_error(n, send_bytes(n, nullptr, "PUT", "/v1/kv/a/b", nullptr, nullptr, 1), QUORATE_INVALID,
                 "body");
    assert_null(response);
    alarm(60); /* an event stream would renew the call's timeout */
    expect_response(n, send_text(n, "GET", "/v1/follow/logs/a", "Accept: text/event-stream", ""), 400,
                    "never ends");
    alarm(0);
}

REQUEST_TEST(bodies_pass_in_pieces_up_to_the_limit_of_a_response)
{
    enum { LIMIT = 2 * 1024 * 1024 };
    static char bytes[LIMIT + 1];

    for (size_t i = 0; i < sizeof bytes; i++) {
        bytes[i] = (char)(i % 127);
    }
    embedded_set(n, "http-memory", "2M");
    embedded_start(n);
    expect_response(n, send_bytes(n, nullptr, "PUT", "/v1/blobs/fits", nullptr, bytes, LIMIT), 200, "");
    expect_response(n, send_bytes(n, nullptr, "PUT", "/v1/blobs/over", nullptr, bytes, LIMIT + 1), 200, "");

    expect_response(n, send_text(n, "GET", "/v1/blobs/fits", nullptr, ""), 200, "");
    assert_int_equal(response->len, LIMIT);
    assert_memory_equal(response->body, bytes, LIMIT);
    expect_error(n, send_text(n, "GET", "/v1/blobs/over", nullptr, ""), QUORATE_TOO_BIG, "http-memory");
    expect_response(n, send_text(n, "HEAD", "/v1/blobs/over", nullptr, ""), 200, "");
    assert_string_equal(quorate_response_header(response, "Content-Length"), "2097153");
    expect_response(n, send_bytes(n, nullptr, "POST", "/db/execute", nullptr, bytes, LIMIT), 413,
                    "request-max");
}

REQUEST_TEST(a_timeout_ends_a_read_and_leaves_the_outcome_of_a_write_unknown)
{
    static const char body[] = "[\"INSERT INTO t VALUES (1)\"]";
    const struct quorate_call_options options = {.size = sizeof options, .timeout_ms = 20};
    struct quorate_transaction *lock;

    embedded_start(n);
    embedded_execute(n, "CREATE TABLE t (x)");
    expect_ok(n, quorate_begin(n->node, QUORATE_EXCLUSIVE, &lock, &n->e));

    expect_error(n, send_bytes(n, &options, "GET", LONG_POLL, nullptr, nullptr, 0), QUORATE_TIMEOUT,
                 "in time");
    expect_error(n, send_bytes(n, &options, "POST", "/db/execute", nullptr, body, strlen(body)),
                 QUORATE_UNKNOWN, "in time");

    quorate_transaction_free(lock);
    await_subscribers(n, 0);
}

struct poller {
    struct quorate *node;
    pthread_t thread;
    int cancel, rv, status;
    struct quorate_error e;
};

static void *poll_log(void *arg)
{
    struct poller *p = arg;
    const struct quorate_call_options options = {
        .size = sizeof options, .cancel = &p->cancel, .wait_ms = 300 * 1000};
    struct quorate_response *own;

    p->rv =
        quorate_request(p->node, &options, "GET", "/v1/follow/logs/quiet", nullptr, nullptr, 0, &own, &p->e);
    p->status = own != nullptr ? own->status : 0;
    quorate_response_free(own);
    return nullptr;
}

static void start_poller(struct embedded *n, struct poller *p)
{
    *p = (struct poller){.node = n->node};
    assert_int_equal(pthread_create(&p->thread, nullptr, poll_log, p), 0);
    await_subscribers(n, 1);
}

REQUEST_TEST(a_cancelled_request_stops_waiting_in_the_node)
{
    struct poller p;

    embedded_start(n);
    start_poller(n, &p);

    __atomic_store_n(&p.cancel, 1, __ATOMIC_RELEASE);
    pthread_join(p.thread, nullptr);

    assert_int_equal(p.rv, QUORATE_TIMEOUT);
    assert_int_equal(quorate_reason(&p.e), QUORATE_CANCELLED);
    await_subscribers(n, 0);
}

REQUEST_TEST(a_stop_ends_a_waiting_request_and_refuses_later_ones)
{
    struct quorate_queue *holds_node;
    struct poller p;

    embedded_start(n);
    expect_ok(n, quorate_queue_new(n->node, 0, 0, &holds_node, &n->e));
    start_poller(n, &p);

    quorate_stop(n->node);
    pthread_join(p.thread, nullptr);

    assert_int_equal(p.rv, 0);
    assert_int_equal(p.status, 503);
    expect_error(n, send_text(n, "POST", "/db/execute", nullptr, "[]"), QUORATE_CLOSED, "stopping");
    n->node = nullptr;
    quorate_queue_free(holds_node);
}
