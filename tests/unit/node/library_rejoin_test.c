/* Three nodes inside one process, with the options lost-disk and zone. */
#include "tests/unit/node/embedded.h"

enum { NODES = 3, WAIT_MS = 60000 };

struct scene {
    struct embedded nodes[NODES];
    int reserved[NODES];
};

static void open_scene(struct scene *s)
{
    static const char *const ids[] = {"1", "2", "3"}, *const zones[] = {"a", "b", "c"};
    char addresses[NODES][32], members[128];

    for (unsigned i = 0; i < NODES; i++) {
        s->reserved[i] = embedded_reserve_port(addresses[i]);
    }
    snprintf(members, sizeof members, "1=%s,2=%s,3=%s", addresses[0], addresses[1], addresses[2]);
    for (unsigned i = 0; i < NODES; i++) {
        struct embedded *n = &s->nodes[i];

        embedded_open(n);
        embedded_set(n, "id", ids[i]);
        embedded_set(n, "members", members);
        embedded_set(n, "listen", addresses[i]);
        embedded_set(n, "zone", zones[i]);
        embedded_set(n, "lost-disk", "rejoin");
        expect_ok(n, quorate_start(n->options, &n->node, &n->e));
    }
    for (struct embedded *n = s->nodes; n < s->nodes + NODES; n++) {
        expect_ok(n, quorate_wait_ready(n->node, WAIT_MS, &n->e));
    }
}

static void close_scene(struct scene *s)
{
    for (unsigned i = 0; i < NODES; i++) {
        embedded_close(&s->nodes[i]);
        close(s->reserved[i]);
    }
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, open_scene(s), close_scene(s))

static void expect_own_member(struct embedded *n, uint64_t id, const char *zone)
{
    struct quorate_status *status;
    const struct quorate_member *own = NULL;

    expect_ok(n, quorate_get_status(n->node, &status, &n->e));
    assert_int_equal(status->id, id);
    for (size_t i = 0; i < status->count; i++) {
        own = status->members[i]->id == id ? status->members[i] : own;
    }
    assert_non_null(own);
    assert_string_equal(own->zone, zone);
    assert_false(own->pinned);
    quorate_status_free(status);
}

SCENE_TEST(a_node_that_starts_before_the_others_after_a_lost_disk_rejoins_in_its_process)
{
    struct embedded *n = &s->nodes[0];

    embedded_execute(n, "CREATE TABLE t (a); INSERT INTO t VALUES (7)");
    for (unsigned i = 0; i < NODES; i++) {
        expect_ok(&s->nodes[i], quorate_handover(s->nodes[i].node, WAIT_MS, &s->nodes[i].e));
    }
    for (unsigned i = 0; i < NODES; i++) {
        embedded_stop(&s->nodes[i]);
    }
    scratch_close(&n->scratch);
    for (unsigned i = 0; i < NODES; i++) {
        expect_ok(&s->nodes[i], quorate_start(s->nodes[i].options, &s->nodes[i].node, &s->nodes[i].e));
    }
    expect_ok(n, quorate_wait_ready(n->node, WAIT_MS, &n->e));
    assert_int_equal(embedded_number(n, "SELECT a FROM t"), 7);
    expect_own_member(n, 4, "a");

    embedded_stop(n);
    embedded_start(n);
    expect_own_member(n, 4, "a");
}
