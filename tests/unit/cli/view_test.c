#include "cli/net/cluster_view.h"

#include "cli/net/answer.h"
#include "tests/unit/cli/fake_node.h"

enum { PROBE_MS = 2000, STATUS_MAX = 4096 };

static void put_status(char to[STATUS_MAX], unsigned id, unsigned term, unsigned leader,
                       const char *other_url)
{
    snprintf(
        to, STATUS_MAX,
        "{\"quorate\":{\"id\":%u,\"state\":\"%s\",\"term\":%u,\"leader\":%u,\"ready\":true,\"fenced\":false,"
        "\"disk\":{\"full\":%s},\"commit\":10,\"applied\":9,\"digest\":\"abcd\",\"members\":[{\"id\":%u,"
        "\"role\":\"standby\",\"address\":\"p:%u\","
        "\"api_address\":\"%s\"}]},\"store\":{\"addr\":\"p:%u\"}}",
        id, id == leader ? "leader" : "follower", term, leader, id == 1 ? "true" : "false", 3 - id, 3 - id,
        other_url, id);
}

/* What a client of these endpoints, NULL: of all fake nodes, sees of the cluster. */
static int fetch(const char *urls, struct cluster_view *ret_view, struct error *e)
{
    struct endpoints list = {0};
    struct client *client;
    int rv;

    assert_int_equal(endpoints_add(&list, urls != NULL ? urls : fake_nodes_urls(), e), 0);
    assert_int_equal(client_new(&list, PROBE_MS, &client, e), 0);
    rv = cluster_view_fetch(client, PROBE_MS, ret_view, e);
    client_free(client);
    return rv;
}

/* The last one; the next one closes it. */
static struct cluster_view view;

static void view_of(const char *urls)
{
    struct error e;

    cluster_view_close(&view);
    if (fetch(urls, &view, &e) != 0) {
        fail_msg("%s", e.text);
    }
}

static struct fake_node *pair[2];

/* Two nodes that name each other, and who leads in which term as each of them knows it. */
static void view_of_two(const unsigned terms[2], const unsigned leaders[2])
{
    static char status[2][STATUS_MAX];

    pair[0] = fake_node_says(status[0]);
    pair[1] = fake_node_says(status[1]);
    for (unsigned i = 0; i < 2; i++) {
        put_status(status[i], i + 1, terms[i], leaders[i], fake_node_url(pair[1 - i]));
    }
    view_of(fake_node_url(pair[0]));
}

NODE_TEST(nodes_that_others_name_are_asked_too)
{
    view_of_two((unsigned[]){4, 4}, (unsigned[]){2, 2});

    assert_int_equal(view.count, 2);
    assert_int_equal(view.nodes[0].id, 1);
    assert_true(view.nodes[0].answered && view.nodes[1].answered);
    assert_string_equal(answer_text(view.nodes[1].own, "state"), "leader");
    assert_string_equal(view.nodes[1].address, "p:2");
    assert_string_equal(view.nodes[1].role, "standby"); /* as the other one says */
    assert_string_equal(cluster_view_leader_url(&view), fake_node_url(pair[1]));
}

NODE_TEST(the_highest_term_says_who_leads)
{
    view_of_two((unsigned[]){4, 5}, (unsigned[]){1, 2});

    assert_int_equal(view.leader, 2);
    assert_int_equal(view.term, 5);
}

NODE_TEST(what_a_removed_node_knows_of_the_others_counts_only_if_nobody_else_answers)
{
    char one[STATUS_MAX];
    struct fake_node *gone = fake_node_says(
        "{\"quorate\":{\"id\":3,\"state\":\"removed\",\"removed\":true,\"term\":4,\"leader\":0,"
        "\"members\":[{\"id\":9,\"role\":\"voter\",\"address\":\"p:9\",\"api_address\":\"\"}]}}");
    char urls[256];
    fake_node_says(one);
    snprintf(urls, sizeof urls, "%s", fake_nodes_urls());
    put_status(one, 1, 4, 1, fake_node_url(fake_node_absent()));

    view_of(urls);
    assert_int_equal(view.count, 3); /* 1, 2 and the one that was removed; not 9 */
    assert_int_equal(view.nodes[2].id, 3);
    assert_true(view.nodes[2].removed);
    assert_int_equal(view.leader, 1);

    view_of(fake_node_url(gone));
    assert_int_equal(view.count, 2);
    assert_int_equal(view.nodes[1].id, 9);
}

NODE_TEST(a_node_that_is_down_has_a_place_all_the_same)
{
    char one[STATUS_MAX];
    struct fake_node *absent = fake_node_absent();
    fake_node_says(one);
    put_status(one, 1, 4, 1, fake_node_url(absent));

    view_of(NULL);

    assert_int_equal(view.count, 2);
    assert_int_equal(view.nodes[1].id, 2);
    assert_false(view.nodes[1].answered);
    assert_string_equal(view.nodes[1].url, fake_node_url(absent));
    assert_string_equal(strrchr(view.nodes[1].error, ':'), ": Connection refused"); /* without advice */
}

NODE_TEST(an_endpoint_that_nobody_knows_is_shown_without_id)
{
    char one[STATUS_MAX] = "", urls[256];
    fake_node_says(one);
    fake_node_absent();
    snprintf(urls, sizeof urls, "%s", fake_nodes_urls());
    put_status(one, 1, 4, 1, fake_node_url(fake_node_absent()));

    view_of(urls);

    assert_int_equal(view.count, 3);
    assert_int_equal(view.nodes[0].id, 0);
}

NODE_TEST(nobody_who_answers_is_an_error)
{
    struct error e;

    cluster_view_close(&view);
    fake_node_absent();
    assert_int_equal(fetch(NULL, &view, &e), Q_NO_LEADER);
}

NODE_TEST(an_answer_of_something_else_is_not_a_node)
{
    static const char *const bodies[] = {"", "{}", "[]", "{\"quorate\":7}", "{\"quorate\":{\"id\":0}}"};

    for (unsigned i = 0; i < sizeof bodies / sizeof bodies[0]; i++) {
        struct fake_node *node = fake_node_says(bodies[i]);
        struct error e;

        cluster_view_close(&view);
        assert_int_equal(fetch(NULL, &view, &e), Q_NO_LEADER);
        assert_says(e.text, "quorated");
        fake_node_free(node);
    }
}
