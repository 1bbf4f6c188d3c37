/* Writes that are sent again after nodes were lost. */
#include <stdio.h>
#include <string.h>

#include "tests/cluster/command_line.h"
#include "tests/cluster/scene.h"

static const char insert[] = "[\"INSERT INTO t (name) VALUES (hex(randomblob(8))) RETURNING id, name\"]";

/* The answer of node I, to be closed; asked until it is there. */
static struct http_reply ask(struct processes *nodes, unsigned i, const char *target, const char *headers,
                             const char *body)
{
    const struct http_ask question = {
        .method = "POST", .target = target, .headers = headers, .body = body, .len = strlen(body)};
    struct deadline limit = deadline_in(PROCESSES_WAIT_MS);
    struct http_reply reply = {0};
    bool answered = false;

    while (!answered && deadline_wait(&limit)) {
        answered = http_client_ask(&nodes->node[i].client, &question, &limit, &reply) == HTTP_ANSWERED;
        if (answered && reply.status == 503) {
            http_reply_close(&reply);
            answered = false;
        }
    }
    assert_true(answered);
    assert_int_equal(reply.status, 200);
    return reply;
}

SCENE(a_write_with_a_key_has_one_answer_whatever_happens_to_the_nodes)
{
    static const char key[] = "Idempotency-Key: order 7\r\n";
    struct scene *scene = *state;
    struct processes *nodes = scene_start(scene, NULL);
    unsigned leader = processes_leader(nodes);
    char value[16];

    struct http_reply made = ask(nodes, leader, "/db/execute", NULL,
                                 "[\"CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT)\"]"),
                      first = ask(nodes, leader, "/db/execute", key, insert);
    processes_kill(nodes, leader);
    for (unsigned i = 0; i < nodes->count; i++) {
        if (i == leader) {
            processes_start(nodes);
        }
        struct http_reply again = ask(nodes, i, "/db/execute", key, insert);
        assert_string_equal(again.body, first.body);
        assert_true(http_reply_header(&again, "Idempotency-Replayed", value, sizeof value));
        http_reply_close(&again);
    }
    struct http_reply count =
        ask(nodes, leader, "/db/query?level=strong", NULL, "[\"SELECT count(*) FROM t\"]");
    assert_non_null(strstr(count.body, "[[1]]"));

    http_reply_close(&count);
    http_reply_close(&first);
    http_reply_close(&made);
    scene_finish(scene);
}

COMMAND_LINE_TEST(a_command_that_is_run_again_with_its_key_does_nothing_twice)
{
    struct command_line *c = *state;

    command_line_start_cluster(c, "1");
    MUST(c, "sql", "CREATE TABLE t (x)");
    for (unsigned i = 0; i < 2; i++) {
        MUST(c, "sql", "--idempotency-key", "job-5", "INSERT INTO t VALUES (1)", ".tables",
             "INSERT INTO t VALUES (2)");
        MUST(c, "kv", "put", "--if-absent", "--idempotency-key", "job-5", "app", "key", "value");
        assert_string_equal(c->text, "version 1\n");
        MUST(c, "call", "--idempotency-key", "job-5", "log.append", "log=l", "body=x");
    }
    MUST(c, "sql", "--list", "SELECT count(*) FROM t", "SELECT max(position) FROM log_records");
    assert_string_equal(c->text, "2\n1\n");
    assert_int_equal(RUN(c, "sql", "--idempotency-key", "job-5", "INSERT INTO t VALUES (3)"), 1);
    assert_non_null(strstr(c->text, "another request had this idempotency key"));
    assert_int_equal(RUN(c, "sql", "--idempotency-key", "job 5", "INSERT INTO t VALUES (3)"), 2);
}

COMMAND_LINE_TEST(the_audit_shows_who_wrote_what_on_every_node)
{
    struct command_line *c = *state;

    command_line_start_cluster(c, "3");
    assert_int_equal(RUN(c, "audit"), 1);
    assert_non_null(strstr(c->text, "--keep"));
    MUST(c, "audit", "--keep", "365d");
    MUST(c, "audit"); /* a follower names clients once it has applied the beginning */
    MUST(c, "sql", "CREATE TABLE t (x)", "INSERT INTO t VALUES ('secret')");
    MUST(c, "local", "kill", "1", "--dir", c->dir);
    MUST(c, "local", "restart", "1", "--dir", c->dir);
    MUST(c, "audit", "--since", "1h", "--like", "%INSERT%");
    assert_non_null(strstr(c->text, "127.0.0.1"));
    assert_non_null(strstr(c->text, "POST /db/request"));
    assert_non_null(strstr(c->text, "INSERT INTO t VALUES (?)"));
    assert_null(strstr(c->text, "secret"));
}
