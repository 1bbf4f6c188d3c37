#include "tests/unit/node/api_world.h"

static void expect_ok(struct reply r, const char *body)
{
    expect(r, 200, body);
}

static void make_table(struct api_world *w)
{
    expect_ok(post(w, "/db/execute", "[\"CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT)\"]"),
              "{\"results\":[{}]}");
    expect_ok(post(w, "/db/execute",
                   "[[\"INSERT INTO t(name) VALUES(?)\",\"a\"],[\"INSERT INTO t(name) VALUES(:n)\","
                   "{\"n\":\"b\"}]]"),
              "{\"results\":[{\"last_insert_id\":1,\"rows_affected\":1},{\"last_insert_id\":2,\"rows_"
              "affected\":1}]}");
}

API_TEST(statements_write_and_read)
{
    make_table(w);
    struct reply r = post(w, "/db/query", "[\"SELECT * FROM t\"]");
    expect(r, 200,
           "{\"results\":[{\"columns\":[\"id\",\"name\"],\"types\":[\"integer\",\"text\"],"
           "\"values\":[[1,\"a\"],[2,\"b\"]]}]}");
    expect_header(r, "Content-Type", "application/json; charset=utf-8");
    expect_header(r, "X-Quorate-Index", "2");
    expect_header(r, "X-RQLITE-SERVED-BY", "10.0.0.1:4001");
    expect_ok(get(w, "/db/query?q=SELECT+name+FROM%20t+WHERE+id=2"),
              "{\"results\":[{\"columns\":[\"name\"],\"types\":[\"text\"],\"values\":[[\"b\"]]}]}");
    expect_ok(get(w, "/db/query"), "{\"results\":[]}");
    expect_ok(post(w, "/db/query", "[\"\"]"), "{\"results\":[]}");
    expect_ok(post(w, "/db/execute", "[\"\"]"), "{\"results\":[]}");
    expect_ok(post(w, "/db/request", "[\"INSERT INTO t(name) VALUES('c')\",\"SELECT COUNT(*) FROM t\"]"),
              "{\"results\":[{\"last_insert_id\":3,\"rows_affected\":1},"
              "{\"columns\":[\"COUNT(*)\"],\"types\":[\"integer\"],\"values\":[[3]]}]}");
}

API_TEST(failed_statements_are_told_in_band)
{
    make_table(w);
    expect_ok(post(w, "/db/execute", "[\"INSERT INTO absent VALUES(1)\",\"DELETE FROM t WHERE id=1\"]"),
              "{\"results\":[{\"error\":\"no such table: absent\"},{\"rows_affected\":1}]}");
    expect_ok(post(w, "/db/query", "[\"SELEC\",\"SELECT 1 AS one\"]"),
              "{\"results\":[{\"error\":\"near \\\"SELEC\\\": syntax error\"},"
              "{\"columns\":[\"one\"],\"types\":[\"integer\"],\"values\":[[1]]}]}");
    expect_ok(post(w, "/db/query", "[\"DELETE FROM t\"]"),
              "{\"results\":[{\"error\":\"attempt to change database via query operation\"}]}");
    expect_ok(post(w, "/db/execute?transaction",
                   "[\"DELETE FROM t\",\"INSERT INTO absent VALUES(1)\",\"SELECT 1\"]"),
              "{\"results\":[{\"rows_affected\":1},{\"error\":\"no such table: absent\"}]}");
    expect_ok(post(w, "/db/query", "[\"SELECT COUNT(*) AS n FROM t\"]"),
              "{\"results\":[{\"columns\":[\"n\"],\"types\":[\"integer\"],\"values\":[[1]]}]}");
}

/* A client that hears of a bad request sends its next write twice, as one of rqlite's does. */
API_TEST(a_statement_that_is_no_text_fails_like_any_other)
{
    make_table(w);
    static const char *const paths[] = {"/db/execute", "/db/request"};
    for (unsigned i = 0; i < 2; i++) {
        expect_ok(
            post(w, paths[i], "[\"INSERT INTO t(name) VALUES('a\\u0000b')\",\"UPDATE t SET name='x'\"]"),
            "{\"results\":[{\"error\":\"the SQL text holds a NUL byte\"},{\"rows_affected\":2}]}");
    }
    expect_ok(post(w, "/db/query", "[\"a\\u0000b\",\"SELECT 1 AS x\"]"),
              "{\"results\":[{\"error\":\"the SQL text holds a NUL byte\"},"
              "{\"columns\":[\"x\"],\"types\":[\"integer\"],\"values\":[[1]]}]}");
}

API_TEST(a_transaction_written_in_sql_is_one_and_an_open_one_is_refused_whole)
{
    make_table(w);
    struct reply r = post(w, "/db/execute", "[\"DELETE FROM t\",\"ROLLBACK\"]");
    expect_part(r, 200, "{\"results\":[{\"error\":\"ROLLBACK");
    assert_says(r.body, "?transaction");
    r = post(w, "/db/request", "[\"BEGIN\",\"DELETE FROM t\",\"ROLLBACK\"]");
    assert_int_equal(r.status, 200);
    r = ask(w, "POST", "/db/execute", "Content-Type: text/plain\r\n", "BEGIN; DELETE FROM t; ROLLBACK;");
    assert_int_equal(r.status, 200);
    expect_ok(post(w, "/db/execute", "[\"BEGIN\",\"DELETE FROM t\",\"DELETE FROM absent\",\"COMMIT\"]"),
              "{\"results\":[{},{\"rows_affected\":2},{\"error\":\"no such table: absent\"}]}");
    expect_ok(post(w, "/db/query", "[\"SELECT COUNT(*) AS n FROM t\"]"),
              "{\"results\":[{\"columns\":[\"n\"],\"types\":[\"integer\"],\"values\":[[2]]}]}");
    expect_ok(ask(w, "POST", "/db/execute", "Content-Type: text/plain\r\n",
                  "BEGIN; DELETE FROM t WHERE id=1; COMMIT;"),
              "{\"results\":[{\"rows_affected\":1}]}");
}

API_TEST(flags_shape_the_answer)
{
    make_table(w);
    expect_ok(get(w, "/db/query?q=SELECT+*+FROM+t&associative=false"),
              "{\"results\":[{\"types\":{\"id\":\"integer\",\"name\":\"text\"},"
              "\"rows\":[{\"id\":1,\"name\":\"a\"},{\"id\":2,\"name\":\"b\"}]}]}");
    expect_ok(
        get(w, "/db/query?pretty&q=SELECT+1+AS+x"),
        "{\n    \"results\": [\n        {\n            \"columns\": [\n                \"x\"\n            "
        "],\n"
        "            \"types\": [\n                \"integer\"\n            ],\n            \"values\": [\n"
        "                [\n                    1\n                ]\n            ]\n        }\n    ]\n}");
    expect_ok(post(w, "/db/execute?raft_index", "[\"DELETE FROM t WHERE id=1\"]"),
              "{\"results\":[{\"rows_affected\":1}],\"raft_index\":3}");
    expect_ok(get(w, "/db/query?raft_index&q=SELECT+1+AS+x"),
              "{\"results\":[{\"columns\":[\"x\"],\"types\":[\"integer\"],\"values\":[[1]]}]}");
    expect_ok(
        get(w, "/db/query?raft_index&level=strong&q=SELECT+1+AS+x"),
        "{\"results\":[{\"columns\":[\"x\"],\"types\":[\"integer\"],\"values\":[[1]]}],\"raft_index\":4}");
    struct reply r = get(w, "/db/query?timings&q=SELECT+1+AS+x");
    assert_says(r.body, "\"values\":[[1]],\"time\":0.0");
    assert_says(r.body, "}],\"time\":0.0");
    expect_ok(post(w, "/db/execute?blob_array",
                   "[\"CREATE TABLE b (x BLOB)\",[\"INSERT INTO b VALUES(?)\",\"x'00ff'\"]]"),
              "{\"results\":[{},{\"last_insert_id\":1,\"rows_affected\":1}]}");
    expect_ok(get(w, "/db/query?blob_array&q=SELECT+x+FROM+b"),
              "{\"results\":[{\"columns\":[\"x\"],\"types\":[\"blob\"],\"values\":[[[0,255]]]}]}");
}

API_TEST(plain_text_is_one_statement)
{
    struct reply r =
        ask(w, "POST", "/db/query", "Content-Type: text/plain; charset=x\r\n", "SELECT 'a' AS x");
    expect(r, 200, "{\"results\":[{\"columns\":[\"x\"],\"types\":[\"text\"],\"values\":[[\"a\"]]}]}");
    expect(ask(w, "POST", "/db/execute", "Content-Type: TEXT/PLAIN\r\n", "CREATE TABLE x (y)"), 200,
           "{\"results\":[{}]}");
    expect(ask(w, "POST", "/db/execute", "Content-Type: text/plain\r\n", "SELECT '\xff'"), 200,
           "{\"results\":[{\"error\":\"the SQL text is not UTF-8\"}]}");
    expect(ask(w, "POST", "/db/request", "Content-Type: text/plain\r\n", "SELECT 1"), 400,
           "invalid JSON body\n");
    r = ask(w, "POST", "/db/execute", "Content-Type: application/x-www-form-urlencoded\r\n",
            "[\"SELECT 1\"]");
    assert_int_equal(r.status, 200);
}

API_TEST(a_body_may_begin_with_the_mark_of_an_editor)
{
    expect(post(w, "/db/query", "\xef\xbb\xbf[\"SELECT 'a' AS x\"]"), 200,
           "{\"results\":[{\"columns\":[\"x\"],\"types\":[\"text\"],\"values\":[[\"a\"]]}]}");
    assert_int_equal(post(w, "/db/query", "\xff\xfe[").status, 400);
    assert_int_equal(post(w, "/db/query", "\x1f\x8b\x08").status, 400);
}

API_TEST(bad_bodies_are_400_in_words)
{
    static const char *const paths[] = {"/db/execute", "/db/query", "/db/request"};
    for (unsigned i = 0; i < 3; i++) {
        struct reply r = post(w, paths[i], "{}");
        expect(r, 400, "invalid request\n");
        expect_header(r, "Content-Type", "text/plain; charset=utf-8");
        expect_header(r, "X-Content-Type-Options", "nosniff");
        expect(post(w, paths[i], "["), 400, "invalid JSON body\n");
        expect(post(w, paths[i], "[]"), 400, "no statements\n");
        expect(post(w, paths[i], "[[\"a\",{\"k\":{}}]]"), 400, "unsupported type map[string]interface {}\n");
    }
    assert_int_equal(w->replica.submitted, 0);
}

API_TEST(parameters_are_checked_before_method_before_body)
{
    static const struct {
        const char *query, *text;
    } cases[] = {
        {"timeout=5", "timeout is not a valid duration\n"},
        {"timeout=", "timeout is not a valid duration\n"},
        {"freshness=x", "freshness is not a valid duration\n"},
        {"db_timeout=1x", "db_timeout is not a valid duration\n"},
        {"linearizable_timeout=1m30", "linearizable_timeout is not a valid duration\n"},
        {"retries=x", "retries is not a valid integer\n"},
        {"retries=", "retries is not a valid integer\n"},
        {"trailing_logs=1.5", "trailing_logs is not a valid integer\n"},
        {"freshness_strict", "freshness_strict requires freshness\n"},
        {"q=", "query parameter not set\n"},
        {"q", "query parameter not set\n"},
        {"a=1;b=2", "invalid semicolon separator in query\n"},
        {"a=%zz", "invalid URL escape \"%zz\"\n"},
    };
    static const char *const paths[] = {"/db/execute", "/db/query", "/status", "/nodes",
                                        "/readyz",     "/metrics",  "/",       "/nowhere"};
    static const char *const good[] = {
        "timeout=1m30s",     "timeout=250ms", "timeout=0",
        "timeout=1.5h",      "timeout=-1s",   "timeout=.5s",
        "timeout=1h2m3s4ms", "freshness=1us", "freshness=1\xc2\xb5s&freshness_strict",
        "retries=-3",        "unknown=%3B",   "timeout=1ns&timeout=x"};
    char target[200];
    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const char *path = paths[i % (sizeof paths / sizeof paths[0])];
        snprintf(target, sizeof target, "%s?%s", path, cases[i].query);
        expect(get(w, target), 400, cases[i].text);
        struct reply r = ask(w, "PATCH", target, "", "{}");
        expect(r, 400, cases[i].text);
    }
    for (unsigned i = 0; i < sizeof good / sizeof good[0]; i++) {
        snprintf(target, sizeof target, "/healthz?%s", good[i]);
        expect(get(w, target), 200, "ok\n");
    }
    expect(get(w, "/db/execute"), 405, "");
    expect(ask(w, "PUT", "/db/query", "", "nonsense"), 405, "");
    assert_int_equal(w->replica.submitted, 0);
}

API_TEST(options_is_always_welcome)
{
    static const char *const targets[] = {"/db/execute", "/nowhere?timeout=5", "*"};
    for (unsigned i = 0; i < 3; i++) {
        struct reply r = ask(w, "OPTIONS", targets[i], "", NULL);
        expect(r, 200, "");
    }
}

API_TEST(unknown_paths_and_the_root)
{
    expect(get(w, "/nowhere"), 404, "");
    expect(get(w, "/healthz/x"), 404, "");
    struct reply r = get(w, "/");
    expect(r, 302, "");
    expect_header(r, "Location", "/status");
    assert_int_equal(get(w, "/statusquo").status, 200); /* rqlite routes by prefix */
}

API_TEST(parameters_reach_the_replica)
{
    static const struct {
        const char *level;
        enum read_level expected;
    } levels[] = {{"none", READ_NONE},     {"NONE", READ_NONE}, {"weak", READ_WEAK},
                  {"", READ_WEAK},         {"what", READ_WEAK}, {"Linearizable", READ_LINEARIZABLE},
                  {"strong", READ_STRONG}, {"auto", READ_WEAK}};
    char target[200];
    for (unsigned i = 0; i < sizeof levels / sizeof levels[0]; i++) {
        snprintf(target, sizeof target, "/db/query?q=SELECT+1&level=%s", levels[i].level);
        get(w, target);
        assert_int_equal(w->replica.seen.level, levels[i].expected);
    }
    expect_part(get(w, "/db/query?q=SELECT+1&level=linearisable"), 400, "linearizable");
    get(w, "/db/query?q=SELECT+1");
    assert_int_equal(w->replica.seen.level, READ_WEAK);
    assert_int_equal(w->replica.seen.timeout_ms, 30000);
    assert_int_equal(w->replica.seen.sql_timeout_ms, 0);
    assert_int_equal(w->replica.seen.freshness_us, 0);
    assert_false(w->replica.seen.only_here);
    w->replica.status.members[0].voter = false;
    get(w, "/db/query?q=SELECT+1&level=auto");
    assert_int_equal(w->replica.seen.level, READ_NONE);
    get(w, "/db/query?q=SELECT+1&timeout=2s&db_timeout=1ms&freshness=1500us&level=none&redirect=no");
    assert_int_equal(w->replica.seen.timeout_ms, 2000);
    assert_int_equal(w->replica.seen.sql_timeout_ms, 1);
    assert_int_equal(w->replica.seen.freshness_us, 1500);
    assert_true(w->replica.seen.only_here);
    get(w, "/db/query?q=SELECT+1&level=linearizable");
    assert_int_equal(w->replica.seen.timeout_ms, 30000);
    assert_int_equal(w->replica.seen.index_timeout_ms, 10000);
    get(w, "/db/query?q=SELECT+1&level=linearizable&linearizable_timeout=1s");
    assert_int_equal(w->replica.seen.index_timeout_ms, 1000);
    get(w, "/db/query?q=SELECT+1&level=linearizable&timeout=5ms");
    assert_int_equal(w->replica.seen.timeout_ms, 5);
}

/* A client that sets no limit says 0 or -1; one that sets a few milliseconds must not be told that a write
 * which takes no longer has an unknown outcome. */
API_TEST(a_write_has_time_whatever_its_timeout_says)
{
    static const struct {
        const char *timeout;
        uint64_t write_ms, read_ms;
    } cases[] = {
        {"0", 30000, 30000},    {"0s", 30000, 30000},   {"-1s", 30000, 30000},
        {"-1ns", 30000, 30000}, {"1us", 1000, 1},       {"5ms", 1000, 5},
        {"999ms", 1000, 999},   {"1500ms", 1500, 1500}, {"2h", 7200000, 7200000},
    };
    static const struct {
        const char *method, *path, *body;
    } writes[] = {
        {"POST", "/db/execute", "[\"CREATE TABLE IF NOT EXISTS x (y)\"]"},
        {"POST", "/db/request", "[\"CREATE TABLE IF NOT EXISTS x (y)\"]"},
        {"PUT", "/v1/kv/ns/k", "v"},
        {"DELETE", "/v1/kv/ns/k", NULL},
    };
    char target[100];

    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        for (unsigned j = 0; j < sizeof writes / sizeof writes[0]; j++) {
            snprintf(target, sizeof target, "%s?timeout=%s", writes[j].path, cases[i].timeout);
            assert_int_equal(ask(w, writes[j].method, target, "", writes[j].body).status, 200);
            assert_int_equal(w->replica.seen.timeout_ms, cases[i].write_ms);
        }
        snprintf(target, sizeof target, "/db/query?q=SELECT+1&timeout=%s", cases[i].timeout);
        get(w, target);
        assert_int_equal(w->replica.seen.timeout_ms, cases[i].read_ms);
    }
    get(w, "/db/query?q=SELECT+1&level=linearizable&linearizable_timeout=0s&db_timeout=-1s");
    assert_int_equal(w->replica.seen.index_timeout_ms, 10000);
    assert_int_equal(w->replica.seen.sql_timeout_ms, 0);
}

API_TEST(rows_become_json_on_the_reader)
{
    get(w, "/db/query?q=SELECT+1");
    assert_int_equal(w->replica.formatted, 1);
    post(w, "/db/request", "[\"SELECT 1\"]");
    assert_int_equal(w->replica.formatted, 2);
    post(w, "/db/request", "[\"CREATE TABLE x (y)\"]");
    assert_int_equal(w->replica.formatted, 2);
}

static void fail_with(struct api_world *w, enum error_code code, const char *text)
{
    error_set(&w->replica.fail, code, "%s", text);
}

API_TEST(errors_of_the_replica_have_their_statuses)
{
    static const struct {
        enum error_code code;
        int status;
        const char *text, *body;
    } cases[] = {
        {Q_NO_LEADER, 503, "whatever", "leader not found\n"},
        {Q_NO_LEADER, 503, "leader not found: node 4 was removed", "leader not found: node 4 was removed\n"},
        {Q_BUSY, 503, "the queue is full", "the queue is full\n"},
        {Q_TIMEOUT, 503, "timeout", "timeout\n"},
        {Q_CLOSED, 503, "stopping", "stopping\n"},
        {Q_TOO_BIG, 413, "too big", "too big\n"},
        {Q_INVALID, 400, "bad", "bad\n"},
        {Q_NO_SPACE, 507, "full", "full\n"},
        {Q_IO, 500, "io", "io\n"},
        {Q_SQL, 200, "too long", "{\"results\":[{\"error\":\"too long\"}]}"},
        {Q_CONFLICT, 200, "stale read", "{\"results\":[],\"error\":\"stale read\"}"},
        {Q_UNKNOWN, 200, "still running",
         "{\"results\":[],\"error\":\"still running\",\"outcome\":\"unknown\"}"},
    };
    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        fail_with(w, cases[i].code, cases[i].text);
        struct reply r = post(w, "/db/execute", "[\"DELETE FROM t\"]");
        expect(r, cases[i].status, cases[i].body);
        if (cases[i].code == Q_BUSY) {
            expect_header(r, "Retry-After", "1");
        } else {
            assert_null(reply_header(r, "Retry-After"));
        }
    }
}

API_TEST(redirect_leads_to_the_leader)
{
    fail_with(w, Q_NOT_LEADER, "not the leader");
    w->replica.status.leader = 2;
    struct reply r = post(w, "/db/execute?redirect&q=a%20b", "[\"SELECT 1\"]");
    expect(r, 301, "");
    expect_header(r, "Location", "http://10.0.0.2:4001/db/execute?redirect&q=a%20b");
    static char target[7000], location[7100];
    memset(target, 'x', sizeof target - 1);
    memcpy(target, "/db/execute?redirect&", 21);
    snprintf(location, sizeof location, "http://10.0.0.2:4001%s", target);
    r = post(w, target, "[\"SELECT 1\"]");
    assert_int_equal(r.status, 301);
    assert_says(r.head, location);
    w->replica.status.leader = 0;
    expect(post(w, "/db/execute?redirect", "[\"SELECT 1\"]"), 500, "leader not found\n");
    expect(post(w, "/db/execute", "[\"SELECT 1\"]"), 503, "leader not found\n");
    w->replica.status.leader = 2;
    snprintf(w->replica.status.members[1].api_address, 40, "http://x\r\nSet-Cookie: y");
    expect(post(w, "/db/execute?redirect", "[\"SELECT 1\"]"), 500, "leader not found\n");
    fail_with(w, Q_NO_LEADER, "no leader");
    expect(post(w, "/db/execute?redirect", "[\"SELECT 1\"]"), 500, "leader not found\n");
    expect(post(w, "/db/execute", "[\"SELECT 1\"]"), 503, "leader not found\n");
}

API_TEST(a_forwarded_answer_names_who_served_it)
{
    w->replica.served_by = 2;
    struct reply r = get(w, "/db/query?q=SELECT+1");
    expect_header(r, "X-RQLITE-SERVED-BY", "10.0.0.2:4002");
}

/* It has a place for each of 64 members: a request that needs one fact does not pay for it. */
API_TEST(no_request_builds_the_whole_status)
{
    w->replica.status.rules = BATCH_RULES_1;
    w->replica.statuses = 0;

    w->replica.served_by = 2;
    post(w, "/db/execute", "[\"CREATE TABLE t (x)\"]");
    get(w, "/db/query?q=SELECT+1&level=auto");
    get(w, "/db/query?q=SELECT+1&qualify_columns");
    w->replica.status.leader = 2;
    fail_with(w, Q_NOT_LEADER, "this node does not lead");
    assert_int_equal(post(w, "/db/execute?redirect", "[\"SELECT 1\"]").status, 301);
    get(w, "/v1/kv/ns/key");
    get(w, "/");

    assert_int_equal(w->replica.statuses, 0);
}

API_TEST(queued_writes_are_done_and_numbered)
{
    expect_ok(post(w, "/db/execute?queue", "[\"CREATE TABLE t (x)\"]"),
              "{\"results\":[],\"sequence_number\":1700000000000000001}");
    expect_ok(post(w, "/db/execute?queue&wait&timeout=1s",
                   "[\"INSERT INTO t VALUES(1)\",\"INSERT INTO no VALUES(1)\"]"),
              "{\"results\":[],\"sequence_number\":1700000000000000002}");
    expect(post(w, "/db/execute?queue", "[]"), 400, "no statements\n");
    expect_ok(post(w, "/db/execute?queue&wait", "[]"),
              "{\"results\":[],\"sequence_number\":1700000000000000004}");
    expect_ok(get(w, "/db/query?q=SELECT+COUNT(*)+AS+n+FROM+t"),
              "{\"results\":[{\"columns\":[\"n\"],\"types\":[\"integer\"],\"values\":[[1]]}]}");
    expect_ok(get(w, "/status?key=http.queue._default.sequence_number"), "1700000000000000004");
    fail_with(w, Q_TIMEOUT, "timeout");
    expect(post(w, "/db/execute?queue&wait", "[\"INSERT INTO t VALUES(1)\"]"), 408, "queue wait timeout\n");
}

API_TEST(a_breaking_pragma_stops_the_whole_request)
{
    static const char *const paths[] = {"/db/execute", "/db/query", "/db/request", "/db/execute?queue"};
    make_table(w);
    unsigned before = w->replica.submitted;
    for (unsigned i = 0; i < 4; i++) {
        expect_ok(post(w, paths[i], "[\"DELETE FROM t\",[\"PRAGMA journal_mode=DELETE\"]]"),
                  "{\"results\":[],\"error\":\"disallowed pragma\"}");
    }
    expect_ok(get(w, "/db/query?q=PRAGMA+wal_checkpoint"),
              "{\"results\":[],\"error\":\"disallowed pragma\"}");
    struct reply r =
        ask(w, "POST", "/db/execute", "Content-Type: text/plain\r\n", "SELECT 1; PRAGMA synchronous=OFF");
    expect(r, 200, "{\"results\":[],\"error\":\"disallowed pragma\"}");
    assert_int_equal(w->replica.submitted, before);

    expect_ok(post(w, "/db/execute", "[\"INSERT INTO t(name) VALUES('PRAGMA journal_mode=DELETE')\"]"),
              "{\"results\":[{\"last_insert_id\":3,\"rows_affected\":1}]}");
    /* Others that the store refuses fail by themselves. */
    expect_ok(post(w, "/db/execute", "[\"PRAGMA max_page_count=1\",\"DELETE FROM t\"]"),
              "{\"results\":[{\"error\":\"PRAGMA max_page_count may be read but not set: all nodes work with "
              "the same value\"},{\"rows_affected\":3}]}");
}

API_TEST(a_command_or_an_answer_over_its_limit_is_refused)
{
    static char body[600 * 1024];
    memset(body, ' ', sizeof body - 1);
    memcpy(body, "[\"SELECT 1", 10);
    memcpy(body + sizeof body - 3, "\"]", 3);
    assert_int_equal(post(w, "/db/query", body).status, 413);
    assert_int_equal(w->replica.submitted, 0);
    expect(get(w, "/db/query?q=SELECT+hex(zeroblob(1000000))"), 500,
           "the answer is larger than the limit of 1048576 bytes\n");
}

API_TEST(head_is_get_without_the_body)
{
    struct reply r = ask(w, "HEAD", "/db/query?q=SELECT+1+AS+x", "", NULL);
    expect(r, 200, "");
    expect_header(r, "Content-Length", "66");
}

API_TEST(columns_can_be_called_after_their_tables)
{
    make_table(w);
    assert_int_equal(post(w, "/db/execute", "[\"CREATE TABLE u (id INTEGER, t_id INTEGER)\"]").status, 200);
    w->replica.status.rules = BATCH_RULES_1;
    expect_ok(
        get(w, "/db/query?qualify_columns&q=SELECT+*,1+AS+x+FROM+t+LEFT+JOIN+u+AS+v+ON+t.id=v.t_id+LIMIT+0"),
        "{\"results\":[{\"columns\":[\"t.id\",\"t.name\",\"u.id\",\"u.t_id\",\"x\"],"
        "\"types\":[\"integer\",\"text\",\"integer\",\"integer\",\"\"]}]}");
    expect_ok(post(w, "/db/request?qualify_columns&associative", "[\"SELECT name AS n FROM t WHERE id=1\"]"),
              "{\"results\":[{\"types\":{\"t.n\":\"text\"},\"rows\":[{\"t.n\":\"a\"}]}]}");
    expect_ok(get(w, "/db/query?qualify_columns&level=strong&q=SELECT+id+FROM+t+LIMIT+0"),
              "{\"results\":[{\"columns\":[\"t.id\"],\"types\":[\"integer\"]}]}");
    w->replica.status.rules = BATCH_RULES_0; /* a member may not know it */
    expect_ok(get(w, "/db/query?qualify_columns&q=SELECT+id+FROM+t+LIMIT+0"),
              "{\"results\":[{\"columns\":[\"id\"],\"types\":[\"integer\"]}]}");
}

/* It is made on a thread. */
API_TEST(a_write_with_a_long_answer_gets_all_of_it)
{
    static const char begin[] = "{\"results\":[{\"columns\":[\"x\"],\"types\":[\"text\"],\"values\":[[\"0000",
                      end[] = "00\"]]}]}";

    make_table(w);
    struct reply r =
        post(w, "/db/request", "[\"INSERT INTO t(name) VALUES('c') RETURNING hex(zeroblob(150000)) AS x\"]");
    assert_int_equal(r.status, 200);
    assert_memory_equal(r.body, begin, sizeof begin - 1);
    assert_int_equal(strlen(r.body), sizeof begin - 1 + sizeof end - 1 + 300000 - 6);
    assert_string_equal(r.body + strlen(r.body) - (sizeof end - 1), end);
}

API_TEST(a_write_whose_answer_is_too_large_says_that_it_was_done)
{
    static const char told[] = "this was done, but its answer is larger than the limit of ";

    make_table(w);
    struct reply r = post(w, "/db/request", "[\"DELETE FROM t\",\"SELECT hex(zeroblob(1000000))\"]");
    assert_int_equal(r.status, 200);
    assert_non_null(strstr(r.body, told));
    expect_ok(post(w, "/db/query", "[\"SELECT count(*) AS n FROM t\"]"),
              "{\"results\":[{\"columns\":[\"n\"],\"types\":[\"integer\"],\"values\":[[0]]}]}");
}

API_TEST(a_read_of_the_jdbc_driver_is_answered_though_it_has_the_flag_wait)
{
    const char *const target = "/db/query?timings=true&timeout=5s&wait=true&level=linearizable"
                               "&linearizable_timeout=5s&freshness=5s&freshness_strict=false";

    expect_part(post(w, target, "[\"SELECT 7\"]"), 200, "\"values\":[[7]]");
    expect_part(post(w, "/db/query?wait=false", "[\"SELECT 7\"]"), 200, "\"values\":[[7]]");
}
