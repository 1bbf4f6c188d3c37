/* A node that is started with the option join becomes a member of a cluster that is there, all inside one
 * process. */
#include <stdatomic.h>
#include <string.h>
#include <unistd.h>

#include "tests/unit/node/embedded.h"

enum { READY_MS = 60000 };

struct scene {
    struct embedded first, second;
    int reserved[2];
    char address[2][32];
};

/* The second node is to join the first, whatever it was told before. */
static void is_to_join(struct scene *s)
{
    quorate_options_free(s->second.options);
    s->second.options = quorate_options_new();
    assert_non_null(s->second.options);
    embedded_set(&s->second, "dir", s->second.scratch.dir);
    embedded_set(&s->second, "listen", s->address[1]);
    embedded_set(&s->second, "join", s->address[0]);
    embedded_set(&s->second, "http", "");
    embedded_set(&s->second, "secret", "correct horse battery staple");
    embedded_set(&s->second, "segment-bytes", "1M");
    embedded_set(&s->second, "request-max", "512K");
    embedded_set(&s->second, "ballast-bytes", "0");
}

static void open_scene(struct scene *s)
{
    char members[64];

    for (unsigned i = 0; i < 2; i++) {
        s->reserved[i] = embedded_reserve_port(s->address[i]);
    }
    embedded_open(&s->first);
    snprintf(members, sizeof members, "1=%s", s->address[0]);
    embedded_set(&s->first, "members", members);
    embedded_set(&s->first, "listen", s->address[0]);
    embedded_open(&s->second);
    is_to_join(s);
}

static void close_scene(struct scene *s)
{
    embedded_close(&s->second);
    embedded_close(&s->first);
    close(s->reserved[0]);
    close(s->reserved[1]);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, open_scene(s), close_scene(s))

/* Starts the first node again with the option join. */
static void let_grow(struct scene *s)
{
    embedded_stop(&s->first);
    embedded_set(&s->first, "join", s->address[1]);
    embedded_start(&s->first);
}

SCENE_TEST(no_node_joins_while_the_first_would_begin_an_empty_cluster)
{
    embedded_start(&s->first);

    expect_start_refused(&s->second, QUORATE_CONFLICT, "add the option join");
}

SCENE_TEST(a_node_that_joins_has_what_the_others_have)
{
    embedded_start(&s->first);
    let_grow(s);
    embedded_execute(&s->first, "CREATE TABLE t (a); INSERT INTO t VALUES (7)");
    embedded_start(&s->second);
    assert_int_equal(embedded_number(&s->second, "SELECT a FROM t"), 7);
    embedded_execute(&s->second, "UPDATE t SET a = 8");
    assert_int_equal(embedded_number(&s->first, "SELECT a FROM t"), 8);

    embedded_stop(&s->second);
    embedded_start(&s->second); /* the same options: it is a member already */
    assert_int_equal(embedded_number(&s->second, "SELECT a FROM t"), 8);
}

SCENE_TEST(a_transaction_works_at_a_node_that_does_not_lead)
{
    struct embedded *n = &s->second;
    struct quorate_transaction *t;
    embedded_start(&s->first);
    let_grow(s);
    embedded_start(n);

    expect_ok(n, quorate_begin(n->node, 0, &t, &n->e));
    expect_ok(n, quorate_transaction_execute(t, "CREATE TABLE t (a); INSERT INTO t VALUES (7) RETURNING a",
                                             NULL, 0, &n->result, &n->e));
    expect_ok(n, quorate_commit(t, &n->e));

    assert_int_equal(quorate_result_value(n->result, 0, 0).integer, 7);
    assert_int_equal(embedded_number(&s->first, "SELECT a FROM t"), 7);
    quorate_transaction_free(t);
}

SCENE_TEST(a_node_that_is_not_wanted_hears_why_and_is_not_started)
{
    embedded_start(&s->first);
    embedded_set(&s->second, "cluster-name", "another");
    expect_start_refused(&s->second, QUORATE_MISMATCH, "this is cluster \"quorate\", not \"another\"");
}

/* The second node is a cluster of its own, which is stopped. */
static void begin_another_cluster(struct scene *s)
{
    char members[64];

    snprintf(members, sizeof members, "7=%s", s->address[1]);
    embedded_set(&s->second, "join", "");
    embedded_set(&s->second, "members", members);
    embedded_set(&s->second, "id", "7");
    embedded_start(&s->second);
    embedded_stop(&s->second);
    is_to_join(s);
}

SCENE_TEST(a_directory_of_another_cluster_is_not_started_as_if_it_had_joined)
{
    begin_another_cluster(s);
    embedded_start(&s->first);

    expect_start_refused(&s->second, QUORATE_MISMATCH, "holds node 7 of cluster \"quorate\" (");
    assert_says(s->second.e.text, s->address[0]);
    assert_says(s->second.e.text, "empty directory");
}

SCENE_TEST(a_node_starts_again_while_nobody_of_those_it_joined_is_there)
{
    begin_another_cluster(s);

    embedded_start(&s->second); /* nobody says that it is another one */
}

SCENE_TEST(a_node_does_not_take_its_own_place)
{
    begin_another_cluster(s);

    embedded_set(&s->second, "replace", "7");
    expect_start_refused(&s->second, QUORATE_INVALID, "holds node 7 itself");
}

SCENE_TEST(a_node_whose_port_is_taken_does_not_become_a_member)
{
    static const char *const options[] = {"http", "listen"};
    struct quorate_member_change out = {.verb = QUORATE_MEMBER_REMOVE, .id = 2};
    embedded_start(&s->first);
    let_grow(s);

    for (unsigned i = 0; i < 2; i++) {
        embedded_set(&s->second, options[i], s->address[0]);
        expect_start_refused(&s->second, QUORATE_CONFLICT, "it is in use");
        embedded_set(&s->second, options[i], i == 0 ? "" : s->address[1]);
    }

    embedded_start(&s->second);
    /* It is the first that was let in: else another one would have this id. */
    expect_ok(&s->first, quorate_member_change(s->first.node, &out, READY_MS, &s->first.e));
}

/* Nobody is there. */
SCENE_TEST(a_node_waits_for_an_answer_as_long_as_it_is_told_to)
{
    embedded_set(&s->second, "join-timeout", "100ms");
    assert_int_equal(quorate_start(s->second.options, &s->second.node, &s->second.e), QUORATE_TIMEOUT);
    assert_says(s->second.e.text, s->address[0]); /* whom it asked in vain */
}

SCENE_TEST(a_member_that_is_removed_is_out_when_the_call_returns)
{
    struct quorate_member_change out = {.verb = QUORATE_MEMBER_REMOVE, .id = 2};

    embedded_start(&s->first);
    let_grow(s);
    embedded_start(&s->second);
    expect_ok(&s->first, quorate_member_change(s->first.node, &out, READY_MS, &s->first.e));
    embedded_stop(&s->second);
    embedded_execute(&s->first, "CREATE TABLE t (a)"); /* it decides alone again */
}

static void on_end(void *ctx, const struct quorate_error *reason)
{
    atomic_store((atomic_int *)ctx, quorate_reason(reason));
}

/* Waits for the end of N, and stops it. The stop waits for the callback. */
static void expect_excluded(struct embedded *n, atomic_int *reason, const char *text)
{
    expect_ok(n, quorate_wait_end(n->node, READY_MS, &n->e));
    expect_error(n, quorate_execute(n->node, "SELECT 1", NULL, 0, NULL, &n->e), QUORATE_CLOSED, text);
    assert_int_equal(quorate_reason(&n->e), QUORATE_REMOVED);
    embedded_stop(n);
    assert_int_equal(atomic_exchange(reason, 0), QUORATE_REMOVED);
}

SCENE_TEST(a_node_that_removes_itself_ends_and_so_does_its_next_start)
{
    const struct quorate_member_change out = {.verb = QUORATE_MEMBER_REMOVE, .id = 2};
    struct embedded *n = &s->second;
    static atomic_int reason;

    embedded_start(&s->first);
    let_grow(s);
    quorate_options_on_end(n->options, on_end, &reason);
    embedded_start(n);
    expect_ok(n, quorate_member_change(n->node, &out, READY_MS, &n->e));
    expect_error(n, quorate_execute(n->node, "SELECT 1", NULL, 0, NULL, &n->e), QUORATE_CLOSED,
                 "was removed");
    expect_excluded(n, &reason, "was removed");

    expect_ok(n, quorate_start(n->options, &n->node, &n->e));
    expect_excluded(n, &reason, "was removed");
}

/* Starts both nodes as the founders of one cluster. */
static void found_together(struct scene *s)
{
    char members[80];

    snprintf(members, sizeof members, "1=%s,2=%s", s->address[0], s->address[1]);
    embedded_set(&s->first, "members", members);
    embedded_set(&s->second, "members", members);
    embedded_set(&s->second, "join", "");
    embedded_set(&s->second, "id", "2");
    expect_ok(&s->first, quorate_start(s->first.options, &s->first.node, &s->first.e));
    embedded_start(&s->second);
    embedded_execute(&s->second, "CREATE TABLE t (a)");
}

SCENE_TEST(the_loss_of_the_leader_is_an_event)
{
    struct embedded *n = &s->second;
    uint64_t version = 0, leader = 1;

    found_together(s);
    embedded_stop(&s->first);

    while (leader != 0) {
        struct quorate_status *status;

        expect_ok(n, quorate_wait_status(n->node, version, READY_MS, &status, &n->e));
        assert_true(status->version > version);
        version = status->version;
        leader = status->leader;
        quorate_status_free(status);
    }
}

SCENE_TEST(a_founder_with_an_empty_directory_ends_when_a_member_refuses_it)
{
    struct embedded *n = &s->second;
    static atomic_int reason;
    char empty[sizeof n->scratch.dir + 8];

    found_together(s);
    embedded_stop(n);
    snprintf(empty, sizeof empty, "%s/empty", n->scratch.dir);
    embedded_set(n, "dir", empty);
    quorate_options_on_end(n->options, on_end, &reason);
    expect_ok(n, quorate_start(n->options, &n->node, &n->e));
    expect_excluded(n, &reason, "remembers data of node 2");
}
