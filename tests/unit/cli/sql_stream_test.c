/* Answers that no real node gives. */
#include "cli/sql/sql_stream.h"

#include "storage/command/command.h"
#include "tests/unit/cli/fake_node.h"

#define ANSWER(is_autocommit)                                                                                \
    "{\"baton\":\"b\",\"results\":[{\"response\":{\"result\":{\"step_results\":[{}],\"step_errors\":[]}}},"  \
    "{\"response\":{\"is_autocommit\":" is_autocommit "}}]}"

static bool run(struct sql_stream *s, const char *sql)
{
    const struct command_sql statement = {.sql = cursor_of(sql, strlen(sql))};
    struct buf result = {.max = SIZE_MAX};
    bool succeeded = sql_stream_run(s, &statement, false, &result);

    buf_close(&result);
    return succeeded;
}

NODE_TEST(a_garbled_answer_to_a_repeated_commit_leaves_its_outcome_unknown)
{
    struct fake_node *node =
        FAKE_NODE({.body = ANSWER("false")}, {.body = "{"}, {.body = "{"}, {.body = ANSWER("true")});
    struct endpoints endpoints = {0};
    struct sql_stream s = {.client = NULL};
    struct error e;

    assert_int_equal(endpoints_add(&endpoints, fake_node_url(node), &e), 0);
    assert_int_equal(client_new(&endpoints, 60000, &s.client, &e), 0);
    assert_true(run(&s, "BEGIN"));
    assert_false(run(&s, "COMMIT"));

    assert_false(run(&s, "COMMIT"));

    assert_non_null(s.commit);
    assert_true(s.told_outcome);
    assert_false(run(&s, "ROLLBACK"));
    assert_true(run(&s, "COMMIT"));
    assert_null(s.commit);
    sql_stream_close(&s);
    client_free(s.client);
}
