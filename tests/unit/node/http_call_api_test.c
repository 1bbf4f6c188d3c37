#include "tests/unit/node/api_world.h"

static struct reply call(struct api_world *w, const char *name, const char *parameters)
{
    char target[200];

    snprintf(target, sizeof target, "/v1/call/%s", name);
    return post(w, target, parameters);
}

API_TEST(a_call_answers_with_rows_as_objects)
{
    expect_part(call(w, "log.append", "{\"log\":\"l\",\"body\":\"x'61'\"}"), 200,
                "{\"rows\":[{\"position\":1}],\"index\":1}");
    expect_part(call(w, "log.append", "{\"log\":\"l\",\"body\":{\"a\":[1,true,null]},\"key\":null}"), 200,
                "\"position\":2");
    expect_part(call(w, "log.read", "{\"log\":\"l\"}"), 200, "\"body\":\"x'61'\"");
    expect_part(call(w, "log.read", "{\"log\":\"l\",\"max\":\"1\",\"from\":2}"), 200,
                "\"key\":null,\"body\":\"{\\\"a\\\":[1,true,null]}\"");
    expect_part(call(w, "log.read?level=none", "{\"log\":\"none\"}"), 200, "{\"rows\":[],");
}

/* What is sent as BODY, and what a reader then gets, as a JSON string. */
API_TEST(json_in_a_parameter_keeps_its_numbers_keys_and_strings)
{
    static const struct {
        const char *sent, *stored;
    } cases[] = {
        {"{\"price\":0.1}", "{\\\"price\\\":0.1}"},
        {"[3.14,1.0,-0,1E5,1e999]", "[3.14,1.0,-0,1E5,1e999]"},
        {"{\"id\":18446744073709551615}", "{\\\"id\\\":18446744073709551615}"},
        {"{\"b\":1,\"a\":2,\"b\":{\"c\":[]}}", "{\\\"b\\\":1,\\\"a\\\":2,\\\"b\\\":{\\\"c\\\":[]}}"},
        {"[\"\\u00e9\\u0000\\/ , : \\\"}\"]", "[\\\"\\\\u00e9\\\\u0000\\\\/ , : \\\\\\\"}\\\"]"},
        {" { \"a\" : [ 1 ,\n\t{ } ] } ", "{\\\"a\\\":[1,{}]}"},
        {"\"0.10 {\\u0000}\"", "0.10 {\\u0000}"},
    };
    char body[300], part[300];

    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        snprintf(body, sizeof body, "[{\"log\":\"l\",\"body\":%s,\"key\":\"{\"}]", cases[i].sent);
        expect_part(call(w, "log.append", body), 200, "position");
        snprintf(body, sizeof body, "{\"log\":\"l\",\"from\":%u}", i + 1);
        snprintf(part, sizeof part, "\"key\":\"{\",\"body\":\"%s\"", cases[i].stored);
        expect_part(call(w, "log.read", body), 200, part);
    }
}

API_TEST(a_parameter_that_is_no_json_is_refused_with_its_line)
{
    static const char *const wrong[] = {
        "{\"a\":tru}", "[1,]",      "[01]",        "[1.]",       "[.5]",       "[1e]",
        "[-]",         "{\"a\"}",   "{\"a\":}",    "{1:2}",      "{,}",        "[}",
        "[1",          "[\"\\x\"]", "[\"\\u12\"]", "[\"a\tb\"]", "[\"\xff\"]",
    };
    char body[100];

    for (unsigned i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        snprintf(body, sizeof body, "{\"log\":\"l\",\"key\":[\n1],\"body\":%s}", wrong[i]);
        expect_part(call(w, "log.append", body), 400, "line 2");
    }
    expect_part(call(w, "log.append", "{\"log\":\"l\",\"body\":18446744073709551615}"), 400, "string");
    expect_part(call(w, "log.append", "{\"log\":\"l\",\"body\":1,\"body\":[2]}"), 400, "duplicate");
    expect_part(call(w, "log.append", "{\"log\":\"l\",{}:1}"), 400, "JSON");
    expect_part(call(w, "log.append", "[[1]]"), 400, "object");
}

API_TEST(an_infinite_number_is_the_same_as_in_sql)
{
    expect_part(ask(w, "PUT", "/v1/procedures/r", "", "SELECT 9e999 AS x, -9e999 AS y, 0.1 AS z"), 200,
                "changed");
    expect_part(call(w, "r", "{}"), 200, "{\"x\":\"Infinity\",\"y\":\"-Infinity\",\"z\":0.1}");
}

API_TEST(an_array_of_parameters_is_a_call_for_each_all_or_none)
{
    expect_part(call(w, "log.append", "[{\"log\":\"l\",\"body\":1},{\"log\":\"l\",\"body\":2}]"), 200,
                "{\"results\":[{\"rows\":[{\"position\":1}]},{\"rows\":[{\"position\":2}]}],\"index\":1}");
    expect_part(
        call(w, "log.append", "[{\"log\":\"l\",\"body\":3},{\"log\":\"l\",\"body\":4,\"expected\":1}]"), 409,
        "\"code\":\"conflict\"");
    expect_part(call(w, "log.append", "{\"log\":\"l\",\"body\":5}"), 200, "{\"position\":3}");
}

API_TEST(a_failure_has_a_code_and_its_status)
{
    expect_part(call(w, "queue.tke", "{}"), 404, "queue.take");
    expect_part(call(w, "queue.take", "{}"), 422, "\\\"queue\\\"");
    expect_part(call(w, "queue.take", "{\"queue\":\"q\",\"mx\":1}"), 422, "\\\"mx\\\"");
    expect_part(call(w, "queue.put", "{\"queue\":\"q\",\"body\":1,\"delay\":\"soon\"}"), 422, "soon");
    expect_part(call(w, "queue.take", "[]"), 400, "1 to");
    expect_part(call(w, "queue.take", "7"), 400, "JSON");
    expect_part(call(w, "queue.take", "{\"queue\":"), 400, "JSON");
    expect_part(call(w, "queue.take?level=good", "{\"queue\":\"q\"}"), 400, "level");
    expect_part(call(w, "a%22b", "{}"), 400, "quotes");
    expect_part(call(w, "log.append", "{\"log\":\"l\",\"body\":1}"), 200, "1");
    expect_part(call(w, "log.append", "{\"log\":\"l\",\"body\":1}"), 200, "2");
    expect_part(call(w, "log.trim", "{\"log\":\"l\",\"count\":1}"), 200, "\"removed\":1");
    expect_part(call(w, "log.read", "{\"log\":\"l\"}"), 410, "\"code\":\"gone\"");
}

API_TEST(a_write_that_passes_a_limit_is_no_fault_of_the_node)
{
    w->replica.fail = (struct error){.code = Q_SQL, .text = "takes too long"};

    expect_part(call(w, "queue.put", "{\"queue\":\"q\",\"body\":\"b\"}"), 400, "takes too long");
    expect_part(ask(w, "PUT", "/v1/kv/n/k", "", "v"), 400, "takes too long");
}

API_TEST(a_call_that_finds_nothing_waits_until_it_does_or_its_time_is_over)
{
    w->replica.clock_goes_from_us = env_now_us(&w->replica.env);
    expect_part(call(w, "queue.put", "{\"queue\":\"q\",\"body\":\"late\",\"delay\":250}"), 200, "id");
    expect_part(call(w, "queue.take", "{\"queue\":\"q\"}"), 200, "{\"rows\":[],");
    expect_part(call(w, "queue.take?wait=60s", "{\"queue\":\"q\"}"), 200, "\"body\":\"late\"");
    expect_part(call(w, "queue.take?wait=150ms", "{\"queue\":\"q\"}"), 200, "{\"rows\":[],");
    expect_part(call(w, "log.read?wait=10ms", "{\"log\":\"l\"}"), 200, "{\"rows\":[],");
    expect_part(call(w, "queue.take?wait=soon", "{\"queue\":\"q\"}"), 400, "30s");
    expect_part(call(w, "queue.take?wait=1s", "[{\"queue\":\"q\"}]"), 400, "array");
    expect_part(call(w, "queue.cancel?wait=1s", "{\"id\":1}"), 404, "queue.cancel.ready");
}

API_TEST(a_claim_of_a_task_that_has_an_owner_waits_until_the_lease_ends)
{
    w->replica.clock_goes_from_us = env_now_us(&w->replica.env);
    expect_part(call(w, "task.claim", "{\"task\":\"t\",\"agent\":\"ada\",\"lease\":\"250ms\"}"), 200,
                "token");

    expect_part(call(w, "task.claim?wait=50ms", "{\"task\":\"t\",\"agent\":\"bob\"}"), 409, "held by ada");
    expect_part(call(w, "task.claim?wait=60s", "{\"task\":\"t\",\"agent\":\"bob\"}"), 200, "token");
}

API_TEST(changes_of_a_table_are_read_and_waited_for)
{
    expect_part(get(w, "/v1/changes/t"), 404, "changes.enable");
    post(w, "/db/execute", "[\"CREATE TABLE t(id INTEGER PRIMARY KEY, a)\"]");
    expect_part(call(w, "changes.enable", "{\"table\":\"t\"}"), 200, "{\"position\":1}");
    expect_part(get(w, "/v1/changes/t?from=2&wait=10ms"), 200, "{\"changes\":[],\"next\":2,\"index\":");
    post(w, "/db/execute", "[\"INSERT INTO t VALUES(7, 'x')\"]");
    expect_part(get(w, "/v1/changes/t?from=2&wait=60s"), 200,
                "{\"changes\":[{\"position\":2,\"at\":1700000000000,\"op\":\"put\",\"key\":{\"id\":7},"
                "\"row\":{\"id\":7,\"a\":\"x\"}}],\"next\":3,\"index\":");
    expect_part(get(w, "/v1/changes/t?max=1"), 200, "\"op\":\"reset\"}],\"next\":2,");
    expect_part(get(w, "/v1/changes/t?from=9"), 410, "\"code\":\"gone\"");
    expect_part(get(w, "/v1/changes/t?from=x"), 400, "from");
    expect_part(call(w, "changes.commit", "{\"table\":\"t\",\"group\":\"g 1\",\"position\":1}"), 200, "1");
    expect_part(get(w, "/v1/changes/t?group=g%201&from=0"), 200, "{\"changes\":[{\"position\":2,");
    expect_part(call(w, "changes.commit", "{\"table\":\"t\",\"group\":\"g 1\",\"position\":2}"), 200, "2");
    expect_part(get(w, "/v1/changes/t?group=g%201"), 200, "{\"changes\":[],\"next\":0,");
}

API_TEST(changes_come_as_server_sent_events)
{
    static const char accept[] = "Accept: text/event-stream\r\n";

    post(w, "/db/execute", "[\"CREATE TABLE t(id INTEGER PRIMARY KEY, a)\"]");
    expect_part(call(w, "changes.enable", "{\"table\":\"t\"}"), 200, "{\"position\":1}");
    post(w, "/db/execute", "[\"INSERT INTO t VALUES(7, 'x\\ny')\"]");

    expect_part(ask(w, "GET", "/v1/changes/t", accept, NULL), 200,
                "data: {\"position\":2,\"at\":1700000000000,\"op\":\"put\",\"key\":{\"id\":7},"
                "\"row\":{\"id\":7,\"a\":\"x\\ny\"}}\nid: 2\n\n");
    struct reply later =
        ask(w, "GET", "/v1/changes/t?wait=10ms", "Accept: text/event-stream\r\nLast-Event-ID: 2\r\n", NULL);
    expect_header(later, "Content-Type", "text/event-stream");
    expect(later, 200, "retry: 100\n\n");
    expect_part(ask(w, "GET", "/v1/changes/none", accept, NULL), 404, "changes.enable");
}

API_TEST(events_whose_changes_were_deleted_are_a_reset_and_go_on)
{
    post(w, "/db/execute", "[\"CREATE TABLE t(id INTEGER PRIMARY KEY)\"]");
    call(w, "changes.enable", "{\"table\":\"t\"}");
    post(w, "/db/execute", "[\"INSERT INTO t VALUES(1), (2), (3)\"]");
    call(w, "log.trim", "{\"log\":\"changes.t\",\"count\":1}");

    expect(
        ask(w, "GET", "/v1/changes/t", "Accept: text/event-stream\r\nLast-Event-ID: 1\r\n", NULL), 200,
        "retry: 100\n\nevent: reset\ndata: {\"position\":4,\"at\":1700000000000,\"op\":\"reset\"}\nid: 4\n\n"
        "data: {\"position\":4,\"at\":1700000000000,\"op\":\"reset\"}\nid: 4\n\n");
    expect_part(ask(w, "GET", "/v1/changes/t", "Accept: text/event-stream\r\nLast-Event-ID: 9\r\n", NULL),
                200, "\"reset\"}\nid: 4\n\n");
    expect_part(get(w, "/v1/changes/t?from=2"), 410, "gone");
}

API_TEST(procedures_are_made_shown_replaced_and_deleted)
{
    expect_part(get(w, "/v1/procedures"), 200, "\"name\":\"queue.put\"");
    expect_part(ask(w, "PUT", "/v1/procedures/add", "", "SELECT :a + :b AS sum"), 200, "\"changed\":1");
    expect_part(call(w, "add", "{\"a\":1,\"b\":2}"), 200, "{\"sum\":3}");
    expect_part(ask(w, "PUT", "/v1/procedures/add?parameters=a,%20b=10", "", "SELECT :a + :b AS sum"), 200,
                "index");
    expect_part(call(w, "add", "{\"a\":1}"), 200, "{\"sum\":11}");
    expect_part(ask(w, "PUT", "/v1/procedures/add", "", "SELECT FROM"), 400, "syntax");
    expect_part(call(w, "add", "{\"a\":1}"), 200, "{\"sum\":11}");
    expect_part(
        get(w, "/v1/procedures/add"), 200,
        "{\"procedures\":[{\"name\":\"add\",\"parameters\":\"a, b=10\",\"body\":\"SELECT :a + :b AS sum\",");
    expect_part(ask(w, "DELETE", "/v1/procedures/add", "", NULL), 200, "\"changed\":1");
    expect_part(ask(w, "DELETE", "/v1/procedures/add", "", NULL), 200, "\"changed\":0");
    expect_part(get(w, "/v1/procedures/add"), 404, "add");
    expect_part(call(w, "add", "{\"a\":1}"), 404, "not_found");
    expect_part(ask(w, "PUT", "/v1/procedures/queue.put", "", "SELECT 1"), 400, "store");
    expect_part(get(w, "/v1/procedures/queue.put"), 200, "\"error\":null,\"body\":\"-- A negative");
}

/* A clock that is ahead of the leader's looks the same: NAME.ready says yes, and the call finds nothing. */
API_TEST(a_call_that_never_finds_anything_does_not_fill_the_log)
{
    expect_part(call(w, "queue.put", "{\"queue\":\"q\",\"body\":1}"), 200, "id");
    unsigned before = w->replica.submitted;
    expect_part(call(w, "queue.take?wait=500ms", "{\"queue\":\"q\",\"max\":0}"), 200, "{\"rows\":[],");
    assert_in_range(w->replica.submitted - before, 3, 20);
}

API_TEST(a_procedure_has_an_interval_until_it_is_taken_away)
{
    expect_part(ask(w, "PUT", "/v1/procedures/one?every=1h", "", "SELECT 1"), 200, "changed");
    expect_part(get(w, "/v1/procedures/one"), 200, "\"every\":\"1h\",\"ran_at\":null,\"error\":null");
    expect_part(ask(w, "PUT", "/v1/procedures/one", "", "SELECT 2"), 200, "changed");
    expect_part(get(w, "/v1/procedures"), 200, "\"every\":\"1h\"");
    expect_part(get(w, "/v1/procedures/queue.sweep"), 200, "\"every\":\"10s\"");
    expect_part(ask(w, "PUT", "/v1/procedures/one?every=0", "", "SELECT 2"), 200, "changed");
    expect_part(get(w, "/v1/procedures/one"), 200, "\"every\":null");

    expect_part(ask(w, "PUT", "/v1/procedures/one?every=soon", "", "SELECT 3"), 422, "30s");
    expect_part(ask(w, "PUT", "/v1/procedures/one?every=1ms", "", "SELECT 3"), 422, "1s");
    expect_part(ask(w, "PUT", "/v1/procedures/one?every=1h", "", "SELECT :a"), 422, "\\\"a\\\"");
    expect_part(get(w, "/v1/procedures/one"), 200, "SELECT 2");
}

static const char *const people = "[[\"CREATE TABLE \\\"the people\\\"(id INTEGER PRIMARY KEY, at INTEGER, "
                                  "who TEXT UNIQUE, town TEXT NOT NULL)\"],"
                                  "[\"CREATE TABLE pets(owner REFERENCES \\\"the people\\\"(who))\"],"
                                  "[\"INSERT INTO \\\"the people\\\" VALUES (1, 1000, 'ada', 'Rome'), (2, "
                                  "2000, 'bob', 'Bonn'), (3, 9e9, 'cid', 'Ulm')\"]]";

API_TEST(a_rule_shows_what_it_would_do_before_it_is_confirmed)
{
    expect_part(post(w, "/db/execute", people), 200, "rows_affected");
    expect_part(ask(w, "PUT", "/v1/rules/old", "",
                    "{\"source\":\"the people\",\"time\":\"at\",\"unit\":\"s\",\"after\":\"30d\"}"),
                200, "index");
    expect_part(get(w, "/v1/rules/old"), 200, "\"town\":\"Rome\",\"rows\":2,\"of\":3}");
    expect_part(get(w, "/v1/rules"), 200, "\"confirmed\":0");
    expect_part(post(w, "/v1/rules/old", ""), 200, "\"changed\":1");
    expect_part(get(w, "/v1/rules"), 200, "\"confirmed\":1");
    expect_part(post(w, "/v1/rules/new", ""), 404, "new");
    expect_part(ask(w, "DELETE", "/v1/rules/old", "", NULL), 200, "\"name\":\"old\"");
    expect_part(get(w, "/v1/rules"), 200, "{\"rows\":[]");
}

API_TEST(a_subject_is_forgotten_by_the_rules_that_are_confirmed)
{
    expect_part(post(w, "/v1/forget", "{\"subject\":\"ada\"}"), 200, "{\"rules\":[],");
    expect_part(post(w, "/db/execute",
                     "[\"CREATE TABLE a(at, who)\", \"CREATE TABLE b(at, who)\","
                     "\"INSERT INTO a VALUES (1, 'ada'), (9e12, 'ada'), (1, 'bob')\","
                     "\"INSERT INTO b SELECT * FROM a\"]"),
                200, "rows_affected");
    expect_part(
        ask(w, "PUT", "/v1/rules/a", "",
            "{\"source\":\"a\",\"time\":\"at\",\"unit\":\"s\",\"after\":\"30d\",\"subject\":\"who\"}"),
        200, "index");
    expect_part(
        ask(w, "PUT", "/v1/rules/b", "",
            "{\"source\":\"b\",\"time\":\"at\",\"unit\":\"s\",\"after\":\"30d\",\"subject\":\"who\"}"),
        200, "index");
    expect_part(post(w, "/v1/rules/a", ""), 200, "\"changed\":1");

    expect_part(post(w, "/v1/forget", "{\"subject\":\"ada\",\"dry_run\":true}"), 200,
                "{\"rules\":[{\"name\":\"a\",\"rows\":2}],");
    expect_part(post(w, "/v1/forget", "{\"subject\":\"ada\"}"), 200,
                "{\"rules\":[{\"name\":\"a\",\"rows\":2}],");
    expect_part(post(w, "/v1/forget", "{\"subject\":\"ada\"}"), 200,
                "{\"rules\":[{\"name\":\"a\",\"rows\":0}],");
    expect_part(post(w, "/db/query", "[\"SELECT (SELECT count(*) FROM a), (SELECT count(*) FROM b)\"]"), 200,
                "[1,3]");
    expect_part(post(w, "/v1/forget", "{\"who\":\"ada\"}"), 400, "subject");
}

API_TEST(recorded_changes_lose_the_rows_of_a_subject_that_is_forgotten)
{
    expect_part(post(w, "/db/execute", "[\"CREATE TABLE a(at, Who)\"]"), 200, "results");
    expect_part(post(w, "/v1/call/changes.enable", "{\"table\":\"a\"}"), 200, "position");
    expect_part(post(w, "/db/execute", "[\"INSERT INTO a VALUES (1, 'ada'), (1, 'bob')\"]"), 200,
                "rows_affected");
    expect_part(
        ask(w, "PUT", "/v1/rules/a", "",
            "{\"source\":\"a\",\"time\":\"at\",\"unit\":\"s\",\"after\":\"30d\",\"subject\":\"who\"}"),
        200, "index");
    expect_part(post(w, "/v1/rules/a", ""), 200, "\"changed\":1");

    expect_part(post(w, "/v1/forget", "{\"subject\":\"ada\"}"), 200,
                "{\"rules\":[{\"name\":\"a\",\"rows\":1}],\"changes\":1,");
    expect_part(get(w, "/v1/changes/a"), 200, "\"key\":{\"rowid\":1},\"large\":true}");
    expect_part(get(w, "/v1/changes/a"), 200, "\"row\":{\"at\":1,\"Who\":\"bob\"}");
    expect_part(post(w, "/v1/forget", "{\"subject\":\"ada\"}"), 200, "\"changes\":0,");
}

/* More rows than one entry changes, and names that the SQL of the rules uses, too. */
API_TEST(all_rows_of_a_subject_are_forgotten_whatever_table_and_columns_are_called)
{
    static const char *const tables[] = {"seen", "found", "t", "k", "f"};
    static const char *const changes[] = {"", ",\"changes\":[[\"hash\",\"id\"],[\"remove\",\"key\"]]"};
    char body[600];

    for (unsigned i = 0; i < 5; i++) {
        snprintf(
            body, sizeof body,
            "[\"CREATE TABLE %s(value, id, position, \\\"rowid\\\", oid, key, keys, t, k, last, n, more)\"]",
            tables[i]);
        expect_part(post(w, "/db/execute", body), 200, "{\"results\":[{}]}");
        snprintf(body, sizeof body, "{\"table\":\"%s\"}", tables[i]);
        expect_part(post(w, "/v1/call/changes.enable", body), 200, "position");
        snprintf(
            body, sizeof body,
            "[\"WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 2500) INSERT INTO "
            "%s SELECT 9e12, 'ada', %s, 1, 1, 1, 1, 1, 1, 1, 1, 1 FROM c\"]",
            tables[i], i % 2 == 0 ? "x + 1000000" : "-x");
        expect_part(post(w, "/db/execute", body), 200, "\"rows_affected\":2500");
        snprintf(
            body, sizeof body,
            "{\"source\":\"%s\",\"time\":\"value\",\"unit\":\"s\",\"after\":\"30d\",\"subject\":\"id\"%s}",
            tables[i], changes[i / 3]);
        expect_part(ask(w, "PUT", "/v1/rules/r", "", body), 200, "index");
        expect_part(post(w, "/v1/rules/r", ""), 200, "\"changed\"");
        expect_part(post(w, "/v1/forget", "{\"subject\":\"ada\",\"dry_run\":true}"), 200, "\"rows\":2500}");
        expect_part(post(w, "/v1/forget", "{\"subject\":\"ada\"}"), 200,
                    "{\"rules\":[{\"name\":\"r\",\"rows\":2500}],\"changes\":2500,");
    }
}

API_TEST(forgetting_ends_when_its_client_has_left)
{
    expect_part(post(w, "/db/execute", "[\"CREATE TABLE a(at, who)\"]"), 200, "results");
    expect_part(
        ask(w, "PUT", "/v1/rules/a", "",
            "{\"source\":\"a\",\"time\":\"at\",\"unit\":\"s\",\"after\":\"30d\",\"subject\":\"who\"}"),
        200, "index");
    expect_part(post(w, "/v1/rules/a", ""), 200, "\"changed\":1");
    unsigned before = w->replica.submitted;
    w->replica.holds = true;
    int fd = world_dial(&w->http);
    world_say(&w->http, fd,
              "POST /v1/forget HTTP/1.1\r\nHost: h\r\nContent-Length: 17\r\n\r\n{\"subject\":\"ada\"}");
    WORLD_UNTIL(&w->http, w->replica.held_count == 1);
    world_leave(fd);
    world_settle(&w->http);
    fake_replica_release(&w->replica);
    WORLD_UNTIL(&w->http, w->replica.under_way == 0);
    world_settle(&w->http);
    assert_int_equal(w->replica.submitted, before + 1);
}

API_TEST(a_rule_that_breaks_the_table_or_names_no_column_is_refused)
{
    static const struct {
        const char *rest, *word;
        int status;
    } wrong[] = {
        {"\"time\":\"et\",\"unit\":\"s\",\"after\":\"1d\"", "et", 400},
        {"\"time\":\"at\",\"unit\":\"us\",\"after\":\"1d\"", "iso", 422},
        {"\"time\":\"at\",\"unit\":\"s\",\"after\":\"soon\"", "30s", 422},
        {"\"time\":\"at\",\"unit\":\"s\",\"after\":\"1d\",\"changes\":[[\"remove\",\"town\"]]", "NOT NULL",
         400},
        {"\"time\":\"at\",\"unit\":\"s\",\"after\":\"1d\",\"changes\":[[\"replace\",\"who\",\"x\"]]",
         "UNIQUE", 422},
        {"\"time\":\"at\",\"unit\":\"s\",\"after\":\"1d\",\"changes\":[[\"burn\",\"who\"]]", "burn", 422},
        {"\"time\":\"at\",\"unit\":\"s\",\"after\":\"1d\",\"subject\":\"nobody\"", "nobody", 400},
    };
    char body[300];

    expect_part(post(w, "/db/execute", people), 200, "rows_affected");
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        snprintf(body, sizeof body, "{\"source\":\"the people\",%s}", wrong[i].rest);
        expect_part(ask(w, "PUT", "/v1/rules/r", "", body), wrong[i].status, wrong[i].word);
    }
    expect_part(ask(w, "PUT", "/v1/rules/r", "",
                    "{\"source\":\"none\",\"time\":\"at\",\"unit\":\"s\",\"after\":\"1d\"}"),
                404, "none");
    expect_part(get(w, "/v1/rules"), 200, "rows");
}

API_TEST(while_a_member_knows_no_procedures_a_call_is_refused)
{
    w->replica.first_release = true;
    expect_part(call(w, "log.append", "{\"log\":\"l\",\"body\":1}"), 503, "try again");
    expect_part(call(w, "log.read", "{\"log\":\"l\"}"), 503, "try again");
}

API_TEST(the_audit_tells_who_wrote_what)
{
    expect_part(get(w, "/v1/audit"), 404, "quorate audit --keep");
    expect_part(call(w, "audit.configure", "{\"keep\":\"365d\"}"), 200, "keep");
    post(w, "/db/execute?pretty", "[[\"CREATE TABLE t (a)\"], [\"INSERT INTO t VALUES ('secret')\"]]");
    ask(w, "PUT", "/v1/kv/app/k", "", "secret");
    expect_part(
        get(w, "/v1/audit?since=0&like=%25INSERT%25"), 200,
        "\"client\":\"127.0.0.1\",\"request\":\"POST /db/execute\",\"statement\":\"CREATE TABLE t (a); "
        "INSERT INTO t VALUES (?)\",\"result\":\"done, 1 rows changed\"}],");
    expect_part(get(w, "/v1/audit?limit=1"), 200, "\"request\":\"PUT /v1/kv/app/k\"");
    ask(w, "PATCH", "/v1/kv/app/j", "Content-Type: application/merge-patch+json\r\n", "{}");
    expect_part(get(w, "/v1/audit?limit=1"), 200, "\"request\":\"PATCH /v1/kv/app/j\"");
    expect_part(get(w, "/v1/audit?since=soon"), 422, "soon");
    expect_part(get(w, "/v1/audit?since=1900000000000"), 200, "{\"rows\":[]");
    expect_part(call(w, "audit.list", "{\"since\":\"1900000000000\"}"), 200, "{\"rows\":[]");
    expect_part(get(w, "/v1/audit?limit=x"), 422, "number");
}
