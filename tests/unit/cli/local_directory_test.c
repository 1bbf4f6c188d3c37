#include "cli/setup/local_directory.h"

#include <signal.h>
#include <stdlib.h>

#include "base/object.h"
#include "cli/common/files.h"
#include "tests/unit/test.h"

/* An empty directory; and a program that exits at once in place of the daemon. */
struct world {
    char dir[64], seen[256];
    struct local_directory directory;
    struct local_plan plan;
    struct local_cluster cluster;
    struct error e;
};

static const struct work_limit limit = {.ms = 60000};

static void open_world(struct world *w)
{
    snprintf(w->dir, sizeof w->dir, "/tmp/quorate-test.XXXXXX");
    assert_non_null(mkdtemp(w->dir));
    w->directory.dir = w->dir;
    w->plan = (struct local_plan){
        .nodes = 2, .quorated = "/bin/true", .flags = json_pack("[s]", "--cluster-name=own")};
}

static void close_world(struct world *w)
{
    local_cluster_close(&w->cluster);
    json_decref(w->plan.flags);
    assert_true(files_delete_tree(w->dir));
}

#define LOCAL_TEST(name) TEST_CASE_OPENED(name, struct world, w, open_world(w), close_world(w))

LOCAL_TEST(a_cluster_whose_nodes_exit_is_not_kept)
{
    assert_int_equal(local_directory_create(&w->directory, &w->plan, limit, &w->cluster, &w->e), Q_CLOSED);

    assert_says(w->e.text, "node 1");
    assert_false(local_directory_has(&w->directory, NULL));
}

static int fail_restore(UNUSED const void *ctx, const struct local_cluster *c, struct error *e)
{
    assert_true(c->nodes[1].joined);
    assert_string_equal(local_flags_value(c->flags, "--space-min-bytes"), "320M");
    assert_string_equal(local_flags_value(c->flags, "--cluster-name"), "own");
    return error_set(e, Q_CORRUPT, "a bad backup");
}

LOCAL_TEST(a_named_copy_gets_the_flags_that_it_lacks_and_is_not_kept_if_its_restore_fails)
{
    w->directory.database = "shop";
    w->plan.restore = fail_restore;

    assert_int_equal(local_directory_create(&w->directory, &w->plan, limit, &w->cluster, &w->e), Q_CORRUPT);

    assert_false(local_directory_has(&w->directory, "shop"));
}

static void make_stopped(struct world *w, const char *folder)
{
    char dir[128];

    snprintf(dir, sizeof dir, "%s/%s", w->dir, folder);
    local_cluster_close(&w->cluster);
    assert_int_equal(local_cluster_create(dir, &w->plan, &w->cluster, &w->e), 0);
}

static int note_name(void *ctx, const char *name, struct local_cluster *c, UNUSED struct error *e)
{
    struct world *w = ctx;
    size_t n = strlen(w->seen);

    snprintf(w->seen + n, sizeof w->seen - n, "%s:%u ", name != NULL ? name : "-", local_nodes_down(c));
    return 0;
}

static int visit(struct world *w)
{
    w->seen[0] = '\0';
    return local_directory_visit(&w->directory, note_name, w, &w->e);
}

LOCAL_TEST(a_visit_needs_the_default_database_only_if_there_is_no_other)
{
    assert_int_equal(visit(w), Q_NOT_FOUND);
    make_stopped(w, "@shop");
    assert_int_equal(visit(w), 0);
    assert_string_equal(w->seen, "shop:2 ");

    make_stopped(w, ".");
    assert_int_equal(visit(w), 0);
    assert_string_equal(w->seen, "-:2 shop:2 ");

    w->directory.is_for_one = true;
    assert_int_equal(visit(w), 0);
    assert_string_equal(w->seen, "-:2 ");
}

LOCAL_TEST(a_stopped_database_takes_no_signal_and_can_be_dropped)
{
    unsigned stopped;
    pid_t pid;

    make_stopped(w, "@shop");

    assert_int_equal(local_nodes_signal(&w->cluster, w->cluster.nodes, SIGCONT, &pid, &w->e), Q_NOT_FOUND);
    assert_int_equal(local_directory_stop(&w->directory, &stopped, &w->e), 0);
    assert_int_equal(stopped, 0);
    assert_int_equal(local_directory_drop(&w->cluster, &w->e), 0);
    assert_false(local_directory_has(&w->directory, "shop"));
}
