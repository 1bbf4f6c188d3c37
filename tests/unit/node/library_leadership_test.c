/* Status events and leader terms through the public API, and through the routes of HTTP. */
#include <inttypes.h>
#include <string.h>

#include "tests/lib/nowhere.h"
#include "tests/unit/node/embedded.h"

enum { LONG_MS = 60000 };

static struct quorate_status view_of(struct embedded *n)
{
    struct quorate_status *status;

    expect_ok(n, quorate_get_status(n->node, &status, &n->e));
    struct quorate_status view = {.term = status->term, .version = status->version};
    quorate_status_free(status);
    return view;
}

static void add_member(struct embedded *n)
{
    const struct quorate_member_change add = {.verb = QUORATE_MEMBER_ADD, .id = 4, .address = nowhere()};

    expect_ok(n, quorate_member_change(n->node, &add, 0, &n->e));
}

/* ---- status events ---- */

struct seen {
    unsigned calls;
    int reason;
    size_t members;
};

static void on_status(void *ctx, struct quorate_status *status, const struct quorate_error *error)
{
    struct seen *seen = ctx;

    seen->calls++;
    seen->reason = error != NULL ? quorate_reason(error) : 0;
    seen->members = status != NULL ? status->count : 0;
    quorate_status_free(status);
}

STARTED_TEST(writes_do_not_change_the_version_of_the_status)
{
    uint64_t version = view_of(n).version;
    struct quorate_status *status;

    embedded_execute(n, "CREATE TABLE t (a)");

    assert_int_not_equal(version, 0);
    expect_error(n, quorate_wait_status(n->node, version, 100, &status, &n->e), QUORATE_TIMEOUT,
                 "not changed");
    assert_null(status);
}

STARTED_TEST(a_watch_ends_with_a_new_member_a_cancellation_a_timeout_or_the_stop)
{
    int cancel = 0;
    const struct quorate_call_options cancellable = {.size = sizeof cancellable, .cancel = &cancel},
                                      brief = {.size = sizeof brief, .timeout_ms = 1};
    struct seen changed = {}, cancelled = {}, late = {}, stopped = {};
    struct quorate_queue *queue;

    embedded_stop(n);
    embedded_set(n, "join", nowhere());
    embedded_start(n);
    uint64_t version = view_of(n).version;
    expect_ok(n, quorate_queue_new(n->node, 0, 0, &queue, &n->e));
    expect_ok(n, quorate_submit_watch(queue, NULL, version, on_status, &changed, &n->e));
    expect_ok(n, quorate_submit_watch(queue, &cancellable, version, on_status, &cancelled, &n->e));
    expect_ok(n, quorate_submit_watch(queue, &brief, version, on_status, &late, &n->e));
    expect_ok(n, quorate_queue_run(queue, LONG_MS, &n->e));
    __atomic_store_n(&cancel, 1, __ATOMIC_RELEASE);
    expect_ok(n, quorate_queue_run(queue, LONG_MS, &n->e));
    assert_int_equal(changed.calls, 0);
    add_member(n);
    expect_ok(n, quorate_queue_run(queue, LONG_MS, &n->e));
    expect_ok(n, quorate_member_change(
                     n->node, &(struct quorate_member_change){.verb = QUORATE_MEMBER_REMOVE, .id = 4},
                     LONG_MS, &n->e));
    assert_true(view_of(n).version > version);
    expect_ok(n, quorate_submit_watch(queue, NULL, view_of(n).version, on_status, &stopped, &n->e));
    embedded_stop(n);
    quorate_queue_free(queue);

    assert_int_equal(late.reason, QUORATE_TIMEOUT);
    assert_int_equal(cancelled.reason, QUORATE_CANCELLED);
    assert_int_equal(changed.members, 2);
    assert_int_equal(stopped.reason, QUORATE_CLOSED);
}

/* ---- leader terms ---- */

/* Returns options with a term that is not the node's. */
static struct quorate_call_options other_term(struct embedded *n)
{
    embedded_execute(n, "CREATE TABLE t (a)");
    return (struct quorate_call_options){.size = sizeof(struct quorate_call_options),
                                         .leader_term = view_of(n).term + 1};
}

static void expect_deposed(const struct embedded *n, int rv)
{
    expect_error(n, rv, QUORATE_CONFLICT, "leader term");
    assert_int_equal(quorate_reason(&n->e), QUORATE_DEPOSED);
}

static void on_result(void *ctx, struct quorate_result *result, const struct quorate_error *error)
{
    *(int *)ctx = error != NULL ? quorate_reason(error) : 0;
    quorate_result_free(result);
}

STARTED_TEST(each_kind_of_write_obeys_the_term)
{
    struct quorate_call_options o = other_term(n);
    struct quorate_transaction *t;
    struct quorate_queue *queue;
    struct quorate_blob *blob;
    struct quorate_response *response;
    int reason = 0;

    expect_deposed(n, quorate_execute_with(n->node, &o, "INSERT INTO t VALUES (1)", NULL, 0, NULL, &n->e));
    expect_deposed(n,
                   quorate_call_with(n->node, &o, "queue.put", "{\"queue\":\"q\",\"body\":1}", NULL, &n->e));
    expect_deposed(n, quorate_kv_put_with(n->node, &o, "ns", "k", 1, "v", 1, 0, NULL, &n->e));
    expect_deposed(n, quorate_begin_with(n->node, &o, 0, &t, &n->e));
    expect_ok(n, quorate_blob_create(n->node, &o, "name", NULL, &blob, &n->e));
    expect_deposed(n, quorate_blob_commit(blob, NULL, &n->e));
    quorate_blob_close(blob);
    expect_ok(n, quorate_queue_new(n->node, 0, 0, &queue, &n->e));
    expect_ok(
        n, quorate_submit_execute(queue, &o, "INSERT INTO t VALUES (1)", NULL, 0, on_result, &reason, &n->e));
    quorate_queue_free(queue);
    assert_int_equal(reason, QUORATE_DEPOSED);
    expect_ok(n, quorate_begin(n->node, 0, &t, &n->e));
    expect_ok(n, quorate_transaction_execute(t, "INSERT INTO t VALUES (1)", NULL, 0, NULL, &n->e));
    expect_deposed(n, quorate_commit_with(t, &o, &n->e));
    quorate_transaction_free(t);
    expect_ok(n, quorate_begin(n->node, 0, &t, &n->e));
    expect_deposed(n,
                   quorate_transaction_execute_with(t, &o, "INSERT INTO t VALUES (1)", NULL, 0, NULL, &n->e));
    expect_error(n, quorate_commit(t, &n->e), QUORATE_CONFLICT, "rolled back");
    quorate_transaction_free(t);

    expect_ok(n, quorate_request(n->node, &o, "PUT", "/v1/kv/ns/k", NULL, "v", 1, &response, &n->e));
    assert_string_equal(quorate_response_header(response, "X-Quorate-Reason"), "deposed");
    quorate_response_free(response);

    expect_ok(n, quorate_query_with(n->node, &o, QUORATE_STRONG, "SELECT 1", NULL, 0, NULL, &n->e));
    o.leader_term--;
    expect_ok(n, quorate_execute_with(n->node, &o, "INSERT INTO t VALUES (1)", NULL, 0, NULL, &n->e));
    assert_int_equal(embedded_number(n, "SELECT count(*) FROM t"), 1);
}

STARTED_TEST(options_of_release_0_6_0_have_no_term)
{
    struct quorate_call_options o = other_term(n);

    o.size = offsetof(struct quorate_call_options, cancel) + sizeof o.cancel;

    expect_ok(n, quorate_execute_with(n->node, &o, "INSERT INTO t VALUES (1)", NULL, 0, NULL, &n->e));
}

STARTED_TEST(a_connection_keeps_its_term_until_it_gets_other_options)
{
    struct quorate_call_options o = other_term(n);
    struct quorate_db *db;

    assert_int_equal(quorate_db_open(n->node, &db), QUORATE_DB_OK);
    assert_int_equal(quorate_db_options(db, &o), QUORATE_DB_OK);
    assert_int_equal(quorate_db_limit(db, LONG_MS, NULL), QUORATE_DB_OK);
    assert_int_not_equal(quorate_exec(db, "INSERT INTO t VALUES (1)", NULL, NULL, NULL), QUORATE_DB_OK);
    assert_int_equal(quorate_db_error(db)->code, QUORATE_CONFLICT);
    assert_int_equal(quorate_reason(quorate_db_error(db)), QUORATE_DEPOSED);
    assert_int_not_equal(quorate_exec(db, "BEGIN", NULL, NULL, NULL), QUORATE_DB_OK);
    assert_int_equal(quorate_reason(quorate_db_error(db)), QUORATE_DEPOSED);
    o.idempotency_key = "key";
    assert_int_equal(quorate_db_options(db, &o), QUORATE_DB_MISUSE);
    assert_int_equal(quorate_db_options(db, NULL), QUORATE_DB_OK);
    assert_int_equal(quorate_exec(db, "BEGIN; INSERT INTO t VALUES (1); COMMIT", NULL, NULL, NULL),
                     QUORATE_DB_OK);
    quorate_db_close(db);

    assert_int_equal(embedded_number(n, "SELECT count(*) FROM t"), 1);
}

/* ---- HTTP ---- */

/* Fails unless the response to TARGET, followed by NUMBER, has STATUS and contains TEXT. */
static void expect_response(struct embedded *n, const char *method, const char *target, uint64_t number,
                            const char *body, int status, const char *text)
{
    static const char *const headers[] = {"Content-Type: application/json", NULL};
    struct quorate_response *response;
    char whole[200];

    snprintf(whole, sizeof whole, "%s%" PRIu64, target, number);
    expect_ok(n,
              quorate_request(n->node, NULL, method, whole, headers, body, strlen(body), &response, &n->e));
    assert_says(response->body, text);
    assert_int_equal(response->status, status);
    quorate_response_free(response);
}

STARTED_TEST(each_route_that_writes_obeys_the_term)
{
    static const struct {
        const char *method, *target, *body;
        int status;
    } rows[] = {
        {"POST", "/db/execute?leader_term=", "[\"INSERT INTO t VALUES (1)\"]", 200},
        {"POST", "/db/request?leader_term=", "[\"INSERT INTO t VALUES (1)\"]", 200},
        {"POST", "/db/load?leader_term=", "INSERT INTO t VALUES (1);", 200},
        {"POST", "/v3/pipeline?leader_term=",
         "{\"requests\":[{\"type\":\"execute\",\"stmt\":{\"sql\":\"INSERT INTO t VALUES (1)\"}}]}", 200},
        {"POST", "/v1/call/queue.put?leader_term=", "{\"queue\":\"q\",\"body\":1}", 409},
        {"PUT", "/v1/kv/ns/key?leader_term=", "1", 409},
        {"DELETE", "/v1/kv/ns/key?leader_term=", "", 409},
        {"PUT", "/v1/blobs/name?leader_term=", "1", 409},
        {"PUT", "/v1/procedures/p?leader_term=", "SELECT 1", 409},
        {"DELETE", "/v1/rules/r?leader_term=", "", 409},
    };
    uint64_t term = other_term(n).leader_term;

    for (unsigned i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        expect_response(n, rows[i].method, rows[i].target, term, rows[i].body, rows[i].status,
                        "demanded leader term");
    }
    expect_response(n, "POST", "/snapshot?leader_term=", term, "", 400, "is for writes of data");
    expect_response(n, "PUT", "/v1/kv/ns/key?leader_term=", 0, "1", 400, "leader_term");
    expect_response(n, "POST", "/db/query?leader_term=", term, "[\"SELECT count(*) FROM t\"]", 200, "[[0]]");
    expect_response(n, "PUT", "/v1/kv/ns/key?leader_term=", term - 1, "1", 200, "\"version\":1");
}

STARTED_TEST(a_request_for_the_status_waits_while_the_version_is_the_same)
{
    const struct quorate_call_options brief = {.size = sizeof brief, .timeout_ms = 100};
    uint64_t version = view_of(n).version;
    struct quorate_response *response;
    char text[100];

    snprintf(text, sizeof text, "\"status_version\":%" PRIu64, version);
    expect_response(n, "GET", "/status?wait=1h&after=", version - 1, "", 200, text);
    expect_response(n, "GET", "/status?wait=1ms&after=", version, "", 200, text);
    expect_response(n, "GET", "/status?wait=soon&after=", version, "", 400, "duration");
    snprintf(text, sizeof text, "/status?wait=1h&after=%" PRIu64, version);
    assert_int_equal(quorate_request(n->node, &brief, "GET", text, NULL, NULL, 0, &response, &n->e),
                     QUORATE_TIMEOUT);
}
