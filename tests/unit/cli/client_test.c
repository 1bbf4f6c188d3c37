#include "cli/net/client.h"
#include "cli/net/credentials.h"
#include "tests/unit/cli/fake_node.h"

enum { TIMEOUT_MS = 3000, SHORT_MS = 300 };

static const struct fake_step ok = {.body = "fine"};
static const struct fake_step no_leader = {.status = 503, .body = "leader not found\n"};
static const struct fake_step busy = {
    .status = 503, .headers = "Retry-After: 1\r\n", .body = "too much is waiting"};
static const struct fake_step closes = {.action = FAKE_CLOSE};
static const struct fake_step silent = {.action = FAKE_SILENT};
static const struct fake_step unknown_kv = {
    .status = 503, .body = "{\"error\":\"leadership was lost\",\"outcome\":\"unknown\"}"};
static const struct fake_step unknown_sql = {
    .body = "{\"results\":[],\"error\":\"leadership lost\",\"outcome\":\"unknown\"}"};

/* A client, and what its last call gave. */
static struct client *client;
static struct client_response response;
static struct error e;

/* A client of these endpoints; NULL: of all fake nodes. */
static void open_client(uint64_t timeout_ms, const char *urls)
{
    struct endpoints endpoints = {0};

    assert_int_equal(endpoints_add(&endpoints, urls != NULL ? urls : fake_nodes_urls(), &e), 0);
    client_free(client);
    assert_int_equal(client_new(&endpoints, timeout_ms, &client, &e), 0);
}

static int close_client(void **state)
{
    client_response_close(&response);
    client_free(client);
    client = NULL;
    return fake_nodes_end(state);
}

#define CLIENT_TEST(name) TEST_CASE_WITH(name, NULL, close_client)

static int call(const char *method, enum client_policy policy)
{
    struct client_request request = {
        .method = method, .target = "/x?y=1", .body = "body", .len = 4, .policy = policy};

    client_response_close(&response);
    return client_call(client, &request, &response, &e);
}

static void expect_error(int rv, enum error_code code, const char *text)
{
    assert_int_equal(rv, code);
    assert_says(e.text, text);
}

CLIENT_TEST(an_answer_comes_with_its_headers)
{
    struct fake_node *node =
        FAKE_NODE({.headers = "ETag: \"7\"\r\nX-Quorate-Index: 42\r\n", .body = "value"});
    open_client(TIMEOUT_MS, NULL);

    assert_int_equal(call("PUT", CLIENT_ONCE), 0);

    assert_int_equal(response.status, 200);
    assert_string_equal((char *)response.body.data, "value");
    assert_string_equal(response.etag, "\"7\"");
    assert_int_equal(response.index, 42);
    expect_request(node, 0, "PUT /x?y=1&timeout=2850ms HTTP/1.1\r\n");
    expect_request(node, 0, "\r\n\r\nbody");
}

CLIENT_TEST(a_node_that_refuses_connections_is_left_for_the_next_which_is_asked_first_then)
{
    fake_node_absent();
    struct fake_node *node = FAKE_NODE(ok);
    open_client(TIMEOUT_MS, NULL);

    assert_int_equal(call("POST", CLIENT_ONCE), 0);
    assert_int_equal(response.attempts, 2);
    assert_string_equal(response.endpoint, fake_node_url(node));
    assert_int_equal(call("POST", CLIENT_ONCE), 0);
    assert_int_equal(response.attempts, 1);
}

/* What becomes of a request whose node answers so; the last answer is for all further attempts. */
CLIENT_TEST(a_request_is_sent_again_only_if_that_does_no_harm)
{
    static const struct fake_step rows = {
        .body = "{\"results\":[{\"values\":[[\"\\\"outcome\\\":\\\"unknown\\\"\"]]}]}"};
    const struct {
        const char *name;
        struct fake_step first, second, last;
        enum client_policy policy;
        int code;
        unsigned requests; /* 0: any number */
    } cases[] = {
        {"what was certainly not done is sent again even once", no_leader, no_leader, ok, CLIENT_ONCE, 0, 3},
        {"a lost connection makes a single request unknown", closes, ok, ok, CLIENT_ONCE, Q_UNKNOWN, 1},
        {"a lost connection makes a repeatable request go on", closes, closes, ok, CLIENT_REPEATABLE, 0, 3},
        {"a node that does not know itself is believed", unknown_kv, ok, ok, CLIENT_ONCE, Q_UNKNOWN, 1},
        {"a node that does not know itself is believed about SQL", unknown_sql, ok, ok, CLIENT_ONCE,
         Q_UNKNOWN, 1},
        {"a repeatable request is sent again then", unknown_kv, ok, ok, CLIENT_REPEATABLE, 0, 2},
        {"a repeatable request of SQL is sent again then", unknown_sql, ok, ok, CLIENT_REPEATABLE, 0, 2},
        {"rows that look like an unknown outcome are rows", rows, ok, ok, CLIENT_ONCE, 0, 1},
        {"a silent node makes a single request unknown", silent, silent, silent, CLIENT_ONCE, Q_UNKNOWN, 0},
        {"one attempt of unknown outcome makes the whole unknown", closes, no_leader, no_leader,
         CLIENT_REPEATABLE, Q_UNKNOWN, 0},
        {"a busy node is left alone for as long as it says, here beyond the timeout", busy, busy, busy,
         CLIENT_REPEATABLE, Q_NO_LEADER, 1},
        {"a probe is one attempt", no_leader, no_leader, no_leader, CLIENT_PROBE, Q_NO_LEADER, 1},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct fake_node *node = FAKE_NODE(cases[i].first, cases[i].second, cases[i].last);
        open_client(cases[i].last.body == ok.body ? TIMEOUT_MS : SHORT_MS, NULL);

        int rv = call("PUT", cases[i].policy);

        unsigned requests = fake_node_requests(node);
        if (rv != cases[i].code || (cases[i].requests != 0 && requests != cases[i].requests)) {
            fail_msg("%s: code %d after %u requests", cases[i].name, rv, requests);
        }
        fake_node_free(node);
    }
}

static const char *key_in(const char *request)
{
    const char *key = strstr(request, "\r\nIdempotency-Key: ");
    return key != NULL ? key : "none";
}

CLIENT_TEST(a_lost_connection_makes_a_request_with_a_key_go_on)
{
    struct fake_node *node = FAKE_NODE(closes, closes, ok);
    fake_node_know_keys(node);
    open_client(TIMEOUT_MS, NULL);

    assert_int_equal(call("POST", CLIENT_KEYED), 0);

    assert_int_equal(fake_node_requests(node), 3);
    const char *first = key_in(fake_node_request(node, 0));
    assert_memory_equal(first, key_in(fake_node_request(node, 2)), 52);
    assert_int_equal(call("POST", CLIENT_KEYED), 0);
    assert_memory_not_equal(first, key_in(fake_node_request(node, 3)), 52);
}

CLIENT_TEST(where_keys_are_not_known_a_write_is_sent_once)
{
    struct client_request request = {
        .method = "POST", .target = "/x", .body = "", .policy = CLIENT_KEYED, .key = "mine"};
    struct fake_node *node = FAKE_NODE(closes, ok);
    open_client(SHORT_MS, NULL);

    assert_int_equal(call("POST", CLIENT_KEYED), Q_UNKNOWN);
    assert_string_equal(key_in(fake_node_request(node, 0)), "none");
    expect_error(client_call(client, &request, &response, &e), Q_NO_LEADER, "idempotency keys");
}

CLIENT_TEST(a_kept_connection_that_breaks_sends_nothing_twice)
{
    struct fake_node *node = FAKE_NODE(ok, closes, ok);
    open_client(TIMEOUT_MS, NULL);
    assert_int_equal(call("POST", CLIENT_ONCE), 0);

    expect_error(call("POST", CLIENT_ONCE), Q_UNKNOWN, "the outcome is unknown");

    assert_int_equal(fake_node_requests(node), 2);
}

CLIENT_TEST(a_silent_node_leaves_time_for_another)
{
    FAKE_NODE({.action = FAKE_HANG});
    struct fake_node *node = FAKE_NODE(ok);
    open_client(2500, NULL);

    assert_int_equal(call("PUT", CLIENT_REPEATABLE), 0);

    assert_string_equal(response.endpoint, fake_node_url(node));
}

CLIENT_TEST(a_write_is_not_sent_to_a_node_that_hangs)
{
    struct fake_node *hung = fake_node_hung(), *node = FAKE_NODE(ok);
    fake_node_know_keys(node);
    open_client(2500, NULL);

    assert_int_equal(call("POST", CLIENT_KEYED), 0);

    assert_int_equal(fake_node_requests(hung), 0);
    expect_request(node, 0, "Idempotency-Key");
}

CLIENT_TEST(time_that_runs_out_without_a_leader_means_nothing_was_done)
{
    struct fake_node *node = FAKE_NODE(no_leader);
    open_client(SHORT_MS, NULL);

    expect_error(call("PUT", CLIENT_REPEATABLE), Q_NO_LEADER, "leader not found");

    assert_null(strstr(e.text, "unknown"));
    assert_true(fake_node_requests(node) > 2);
    expect_request(node, 0, "timeout=285ms");
    assert_null(strstr(fake_node_request(node, 2), "timeout=285ms")); /* what is left then */
}

CLIENT_TEST(without_a_majority_the_client_says_so_instead_of_waiting)
{
    static const struct fake_step status = {
        .body = "{\"quorate\":{\"leader\":0,\"members\":[{\"voter\":true,\"reachable\":true},"
                "{\"voter\":true,\"reachable\":false},{\"voter\":true,\"reachable\":false},"
                "{\"voter\":false,\"reachable\":true}]}}"};
    fake_node_set_answer(FAKE_NODE(no_leader), "/status", &status);
    fake_node_absent();
    open_client(1000 * TIMEOUT_MS, NULL);

    expect_error(call("PUT", CLIENT_REPEATABLE), Q_NO_LEADER, "1 of 3 voters");

    assert_null(strstr(e.text, "unknown"));
}

CLIENT_TEST(a_client_that_may_end_at_once_does_not_wait_where_nothing_listens)
{
    fake_node_absent();
    fake_node_absent();
    open_client(TIMEOUT_MS, NULL);
    client->hasty = true;
    expect_error(call("PUT", CLIENT_ONCE), Q_NO_LEADER, "is a node running");
    assert_null(strstr(e.text, "within")); /* as it says when the time is over */

    open_client(TIMEOUT_MS, fake_node_url(FAKE_NODE(closes))); /* as the port for the other nodes does */
    client->hasty = true;
    expect_error(call("GET", CLIENT_REPEATABLE), Q_TIMEOUT, "--endpoint");
    assert_null(strstr(e.text, "within"));
}

CLIENT_TEST(a_node_that_has_answered_before_is_waited_for)
{
    struct fake_node *node = FAKE_NODE(ok);
    open_client(SHORT_MS, NULL);
    client->hasty = true;
    assert_int_equal(call("GET", CLIENT_REPEATABLE), 0);
    fake_node_free(node);

    expect_error(call("GET", CLIENT_REPEATABLE), Q_NO_LEADER, "within");
}

CLIENT_TEST(a_read_has_no_outcome_that_could_be_unknown)
{
    const struct fake_step *const steps[] = {&silent, &closes, &unknown_kv, &unknown_sql};

    for (unsigned i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        struct fake_node *node = FAKE_NODE(*steps[i]);
        struct client_request request = {
            .method = "POST", .target = "/x", .body = "", .policy = CLIENT_REPEATABLE, .reads = true};
        open_client(SHORT_MS, NULL);

        int rv = client_call(client, &request, &response, &e);

        assert_true(rv == Q_TIMEOUT || rv == Q_NO_LEADER);
        assert_null(strstr(e.text, "outcome"));
        fake_node_free(node);
    }
}

CLIENT_TEST(a_node_that_works_on_a_long_query_is_waited_for)
{
    FAKE_NODE(silent);
    struct fake_node *other = FAKE_NODE(ok);
    open_client(2500, NULL);

    assert_int_equal(call("PUT", CLIENT_REPEATABLE), Q_UNKNOWN);

    assert_int_equal(fake_node_requests(other), 0);
}

/* A node that sends its clients to another one. */
static struct fake_node *redirecting_node(const struct fake_node *to)
{
    static char location[128];

    snprintf(location, sizeof location, "Location: %s/x?y=1\r\n", fake_node_url(to));
    return FAKE_NODE({.status = 301, .headers = location});
}

CLIENT_TEST(a_redirect_is_followed_with_method_and_body)
{
    struct fake_node *leader = FAKE_NODE(ok);
    open_client(TIMEOUT_MS, fake_node_url(redirecting_node(leader)));

    assert_int_equal(call("PUT", CLIENT_ONCE), 0);

    assert_int_equal(response.status, 200);
    expect_request(leader, 0, "PUT /x?y=1");
    expect_request(leader, 0, "\r\n\r\nbody");
}

CLIENT_TEST(refusals_are_answers_with_the_nodes_words)
{
    static const struct {
        struct fake_step step;
        enum error_code code;
        const char *text;
    } rows[] = {
        {{.status = 400, .body = "invalid JSON body\n"}, Q_INVALID, "invalid JSON body"},
        {{.status = 404, .body = "{\"error\":\"no such key\"}"}, Q_NOT_FOUND, "no such key"},
        {{.status = 412, .body = "{\"error\":\"no\",\"version\":3}"}, Q_CONFLICT, "no"},
        {{.status = 507, .body = "full"}, Q_NO_SPACE, "full"},
        {{.status = 500, .body = "oh"}, Q_IO, "oh"},
    };

    for (unsigned i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct fake_node *node = FAKE_NODE(rows[i].step);
        open_client(TIMEOUT_MS, NULL);

        assert_int_equal(call("PUT", CLIENT_REPEATABLE), 0);
        assert_int_equal(client_refusal(&response, &e), rows[i].code);
        assert_string_equal(e.text, rows[i].text);
        assert_int_equal(fake_node_requests(node), 1);
        fake_node_free(node);
    }
}

/* Whoever runs that node would learn the password. The last test: the credentials stay. */
CLIENT_TEST(credentials_follow_a_redirect_only_to_a_member)
{
    for (unsigned member = 0; member < 2; member++) {
        struct fake_node *other = FAKE_NODE(ok), *node = redirecting_node(other);
        char members[200];

        snprintf(members, sizeof members, "{\"members\":[{\"id\":2,\"api_address\":\"%s\"}]}",
                 member == 1 ? fake_node_url(other) : "http://127.0.0.1:4001");
        fake_node_set_answer(node, "/v1/cluster/members", &(struct fake_step){.body = members});
        assert_int_equal(credentials_take_url("ada:p%40ss", 10, NULL), 0);
        open_client(TIMEOUT_MS, fake_node_url(node));

        assert_int_equal(call("PUT", CLIENT_ONCE), 0);

        expect_request(node, 0, "Authorization: Basic YWRhOnBAc3M=\r\n");
        expect_request(other, 0, "\r\n\r\nbody");
        assert_int_equal(strstr(fake_node_request(other, 0), "Authorization") != NULL, member);
    }
}
