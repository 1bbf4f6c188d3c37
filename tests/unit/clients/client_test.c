/* The C client without the command line. tests/sessions/retries.session has its retries as users see them. */
#include "clients/c/client.h"

#include "clients/c/transfer.h"
#include "tests/unit/cli/fake_node.h"

enum { TIMEOUT_MS = 60000 };

static const struct fake_step ok = {.body = "content"};
static const struct fake_step closes = {.action = FAKE_CLOSE};
static const struct fake_step no_leader = {
    .status = 503, .headers = "X-Quorate-Reason: no_leader\r\n", .body = "leader not found"};

static unsigned ends;

static void on_step(struct reporter *, const struct reporter_step *step)
{
    ends += step == NULL;
}

/* Sends a write with POLICY to all fake nodes. */
static int put(enum client_policy policy, struct error *e)
{
    const struct client_request request = {.method = "PUT", .target = "/k", .body = "", .policy = policy};
    struct reporter reporter = {.step = on_step};
    struct endpoints endpoints = {};
    struct client_response response;
    struct client *c;

    assert_int_equal(endpoints_add(&endpoints, fake_nodes_urls(), e), 0);
    assert_int_equal(client_new(&endpoints, TIMEOUT_MS, &c, e), 0);
    c->reporter = &reporter;
    int rv = client_ask(c, &request, &response, e);
    if (rv == 0) {
        assert_string_equal((const char *)response.body.data, ok.body);
        client_response_close(&response);
    }
    client_free(c);
    return rv;
}

NODE_TEST(a_repeatable_write_finds_the_node_that_answers)
{
    struct error e;

    fake_node_absent();
    FAKE_NODE(closes);
    FAKE_NODE(no_leader);
    FAKE_NODE(ok);

    assert_int_equal(put(CLIENT_REPEATABLE, &e), 0);
}

NODE_TEST(a_write_without_a_key_is_not_sent_after_a_lost_response)
{
    struct fake_node *node = FAKE_NODE(no_leader, closes, ok);
    struct error e;

    assert_int_equal(put(CLIENT_ONCE, &e), Q_UNKNOWN);
    assert_int_equal(fake_node_requests(node), 2);
}

NODE_TEST(a_short_request_does_not_end_the_progress_of_its_caller)
{
    struct error e;

    FAKE_NODE(ok);

    assert_int_equal(put(CLIENT_REPEATABLE, &e), 0);
    assert_int_equal(ends, 0);
}

NODE_TEST(a_download_moves_to_the_next_node)
{
    struct endpoints endpoints = {};
    const struct transfer_config config = {
        .endpoints = &endpoints, .target = "/db/backup", .file = "x", .connect_ms = TIMEOUT_MS};
    char text[16] = "";
    FILE *to = fmemopen(text, sizeof text, "w");
    uint64_t bytes;
    struct error e;

    FAKE_NODE(no_leader);
    FAKE_NODE(closes, ok);
    assert_int_equal(endpoints_add(&endpoints, fake_nodes_urls(), &e), 0);

    assert_int_equal(transfer_receive(&config, to, false, &bytes, &e), 0);
    fclose(to);
    assert_string_equal(text, ok.body);
    assert_int_equal(bytes, strlen(ok.body));
}
