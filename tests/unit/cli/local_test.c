#include "cli/setup/local_cluster.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/unit/test.h"

/* A directory; and a program that ends at once in place of the daemon. */
struct world {
    char dir[64];
    struct local_cluster cluster, loaded; /* large */
    struct error e;
};

static struct local_plan plan = {.nodes = 3, .quorated = "/bin/true"};

static void open_world(struct world *w)
{
    snprintf(w->dir, sizeof w->dir, "/tmp/quorate-test.XXXXXX");
    assert_non_null(mkdtemp(w->dir));
    plan.flags = json_pack("[s,s]", "--election-timeout", "500ms");
}

static void remove_file(const struct world *w, const char *name)
{
    char path[128];
    snprintf(path, sizeof path, "%s/%s", w->dir, name);
    unlink(path);
}

static void close_world(struct world *w)
{
    static const char *const files[] = {"cluster.json", "endpoints", "secret"};

    for (unsigned i = 0; i < sizeof files / sizeof files[0]; i++) {
        remove_file(w, files[i]);
    }
    assert_int_equal(rmdir(w->dir), 0);
    local_cluster_close(&w->cluster);
    local_cluster_close(&w->loaded);
    json_decref(plan.flags);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct world, w, open_world(w), close_world(w))

static void create(struct world *w)
{
    open_world(w);
    assert_int_equal(local_cluster_create(w->dir, &plan, &w->cluster, &w->e), 0);
}

/* A test that begins with a cluster made by PLAN. */
#define CLUSTER_TEST(name) TEST_CASE_OPENED(name, struct world, w, create(w), close_world(w))

static void load(struct world *w)
{
    assert_int_equal(local_cluster_load(w->dir, &w->loaded, &w->e), 0);
}

CLUSTER_TEST(settings_read_back_as_they_were_made)
{
    load(w);

    assert_int_equal(w->loaded.count, 3);
    assert_true(json_equal(w->loaded.flags, plan.flags));
    assert_string_equal(w->loaded.quorated, w->cluster.quorated);
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(w->loaded.nodes[i].http_port, w->cluster.nodes[i].http_port);
        assert_int_equal(w->loaded.nodes[i].peer_port, w->cluster.nodes[i].peer_port);
        assert_string_equal(w->loaded.nodes[i].dir, w->cluster.nodes[i].dir);
    }
}

CLUSTER_TEST(free_ports_are_all_different)
{
    unsigned ports[6];

    for (unsigned i = 0; i < 3; i++) {
        ports[2 * i] = w->cluster.nodes[i].http_port;
        ports[2 * i + 1] = w->cluster.nodes[i].peer_port;
    }
    for (unsigned i = 0; i < 6; i++) {
        for (unsigned k = 0; k < i; k++) {
            assert_int_not_equal(ports[i], ports[k]);
        }
    }
}

SCENE_TEST(free_ports_are_none_that_a_browser_refuses_or_an_outgoing_connection_may_take)
{
    FILE *f = fopen("/proc/sys/net/ipv4/ip_local_port_range", "re");
    char line[64];
    unsigned port;

    assert_non_null(f);
    assert_non_null(fgets(line, sizeof line, f));
    fclose(f);
    unsigned long first = strtoul(line, NULL, 10);
    if (first < 20000) {
        skip(); /* this machine leaves hardly any */
    }

    for (unsigned round = 0; round < 20; round++) {
        assert_int_equal(local_ports_claim(&port, &w->e), 0);

        assert_in_range(port, 10081, first - LOCAL_BLOCK_PORTS);
    }
}

SCENE_TEST(clusters_that_have_not_started_yet_get_different_ports)
{
    unsigned first[100];

    for (size_t i = 0; i < sizeof first / sizeof first[0]; i++) {
        assert_int_equal(local_ports_claim(&first[i], &w->e), 0);

        for (size_t earlier = 0; earlier < i; earlier++) {
            assert_true(first[i] >= first[earlier] + LOCAL_BLOCK_PORTS ||
                        first[earlier] >= first[i] + LOCAL_BLOCK_PORTS);
        }
    }
}

CLUSTER_TEST(a_directory_holds_one_cluster)
{
    assert_int_equal(local_cluster_create(w->dir, &plan, &w->loaded, &w->e), Q_CONFLICT);
}

SCENE_TEST(given_ports_follow_each_other)
{
    struct local_plan given = plan;
    given.http_port = 4001;

    assert_int_equal(local_cluster_create(w->dir, &given, &w->cluster, &w->e), 0);

    assert_int_equal(w->cluster.nodes[2].http_port, 4003);
    assert_int_equal(w->cluster.nodes[2].peer_port, 5003);
}

SCENE_TEST(a_node_that_joins_is_kept_and_never_counted_among_the_first)
{
    struct local_plan given = plan;
    struct local_node *node;
    given.http_port = 4001;
    assert_int_equal(local_cluster_create(w->dir, &given, &w->cluster, &w->e), 0);

    assert_int_equal(local_cluster_add(&w->cluster, 4, &node, &w->e), 0);
    load(w);

    assert_int_equal(w->loaded.count, 4);
    assert_true(w->loaded.nodes[3].joined && !w->loaded.nodes[2].joined);
    assert_int_equal(w->loaded.nodes[3].id, 4);
    assert_int_equal(w->loaded.nodes[3].http_port, node->http_port);
    assert_int_equal(w->loaded.nodes[3].peer_port, node->peer_port);
    assert_int_not_equal(node->http_port, node->peer_port);
}

CLUSTER_TEST(ids_of_members_from_elsewhere_are_left_out)
{
    const struct local_node *found;
    struct local_node *node;

    assert_int_equal(local_cluster_add(&w->cluster, 6, &node, &w->e), 0);
    load(w);

    assert_int_equal(w->loaded.count, 4);
    assert_int_equal(local_cluster_node(&w->loaded, 6, &found, &w->e), 0);
    assert_says(found->dir, "/node6");
    assert_int_equal(local_cluster_node(&w->loaded, 4, &found, &w->e), Q_NOT_FOUND);
    assert_int_equal(local_cluster_mark_removed(&w->loaded, 6, &w->e), 0);
    assert_true(w->loaded.nodes[3].removed);
}

CLUSTER_TEST(a_node_that_was_not_let_in_leaves_no_trace)
{
    struct local_node *node;

    assert_int_equal(local_cluster_add(&w->cluster, 4, &node, &w->e), 0);
    assert_int_equal(local_cluster_undo_add(&w->cluster, &w->e), 0);

    load(w);
    assert_int_equal(w->loaded.count, 3);
}

CLUSTER_TEST(a_removed_node_is_no_endpoint_and_its_number_is_not_used_again)
{
    const struct local_node *gone;
    struct local_node *node;
    struct endpoints list;

    assert_int_equal(local_cluster_mark_removed(&w->cluster, 3, &w->e), 0);
    load(w);

    assert_int_equal(local_cluster_node(&w->loaded, 3, &gone, &w->e), Q_NOT_FOUND);
    assert_string_equal(w->e.text, "node 3 was removed from the cluster");
    local_cluster_endpoints(&w->loaded, NULL, &list);
    assert_int_equal(list.count, 2);
    assert_int_equal(local_cluster_add(&w->loaded, 4, &node, &w->e), 0);
    assert_int_equal(node->id, 4);
}

CLUSTER_TEST(a_cluster_has_so_many_nodes_in_its_life)
{
    struct local_node *node;

    for (unsigned i = 3; i < LOCAL_NODES_MAX; i++) {
        assert_int_equal(local_cluster_add(&w->cluster, i + 1, &node, &w->e), 0);
    }
    assert_int_equal(local_cluster_add(&w->cluster, 99, &node, &w->e), Q_TOO_BIG);
    load(w);
    assert_int_equal(w->loaded.count, LOCAL_NODES_MAX);
}

SCENE_TEST(what_cannot_be_is_refused)
{
    static const struct {
        const char *name;
        struct local_plan plan;
        int error;
    } cases[] = {
        {"too many nodes", {.quorated = "/bin/true", .nodes = LOCAL_FIRST_MAX + 1}, Q_INVALID},
        {"a port beyond the last one", {.quorated = "/bin/true", .nodes = 3, .http_port = 65534}, Q_INVALID},
        {"a program that is not there", {.quorated = "/nowhere/quorated", .nodes = 3}, Q_NOT_FOUND},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        print_message("%s\n", cases[i].name);
        assert_int_equal(local_cluster_create(w->dir, &cases[i].plan, &w->cluster, &w->e), cases[i].error);
        local_cluster_close(&w->cluster);
    }
    assert_int_equal(local_cluster_load(w->dir, &w->loaded, &w->e), Q_NOT_FOUND);
}
