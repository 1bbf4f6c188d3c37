/* The fixture of quorate_test.h. The tests of examples/scheduler use it under load. */
#include <dirent.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/wait.h>

#include "env/clock.h"
#include "node/quorate_test.h"
#include "tests/unit/node/scratch.h"

struct scene {
    struct scratch scratch; /* TMPDIR */
    struct quorate_options *options;
    struct quorate_test *cluster;
    struct quorate_error e;
    atomic_uint power_cuts; /* a bit for each node that has logged a power cut as its end */
};

static void on_log(void *scene, const char *line)
{
    if (strncmp(line, "node=", 5) == 0 && strstr(line, " fatal ") != NULL &&
        strstr(line, "power-cut") != NULL) {
        ((struct scene *)scene)->power_cuts |= 1U << (line[5] - '0');
    }
}

static void open_scene(struct scene *s)
{
    scratch_open(&s->scratch);
    setenv("TMPDIR", s->scratch.dir, 1);
    s->options = quorate_options_new();
    quorate_options_on_log(s->options, on_log, s);
}

static void close_scene(struct scene *s)
{
    quorate_limit_calls(0, NULL);
    quorate_test_free(s->cluster);
    quorate_options_free(s->options);
    scratch_close(&s->scratch);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, open_scene(s), close_scene(s))
#define OK(call)         assert_string_equal((call) == 0 ? "" : s->e.text, "")

static int execute(struct scene *s, int node, const char *sql)
{
    return quorate_execute(quorate_test_node(s->cluster, node), sql, NULL, 0, NULL, &s->e);
}

static void start(struct scene *s, int count)
{
    OK(quorate_test_start(count, s->options, &s->cluster, &s->e));
    OK(execute(s, count, "CREATE TABLE t (a); INSERT INTO t VALUES (7)"));
}

static void expect_row(struct scene *s, int node)
{
    struct quorate *n = quorate_test_node(s->cluster, node);
    struct quorate_result *result;

    OK(quorate_wait_ready(n, 60000, &s->e));
    OK(quorate_query(n, QUORATE_LINEARIZABLE, "SELECT a FROM t", NULL, 0, &result, &s->e));
    assert_int_equal(quorate_result_value(result, 0, 0).integer, 7);
    quorate_result_free(result);
}

static uint64_t id_of(struct scene *s, int node)
{
    struct quorate_status *status;

    OK(quorate_get_status(quorate_test_node(s->cluster, node), &status, &s->e));
    uint64_t id = status->id;
    quorate_status_free(status);
    return id;
}

static int count_files(const struct scene *s)
{
    DIR *dir = opendir(s->scratch.dir);
    int count = -2;

    assert_non_null(dir);
    while (readdir(dir) != NULL) {
        count++;
    }
    closedir(dir);
    return count;
}

SCENE_TEST(five_nodes_survive_two_crashes_and_leave_no_file)
{
    start(s, 5);

    for (int i = 0; i < 2; i++) {
        int leader = quorate_test_leader(s->cluster);

        OK(quorate_test_crash(s->cluster, leader, &s->e));
        assert_int_equal(execute(s, leader, "DELETE FROM t"), QUORATE_CLOSED);
    }

    expect_row(s, quorate_test_follower(s->cluster));
    OK(quorate_test_heal(s->cluster, QUORATE_TEST_ALL, &s->e));
    quorate_test_free(s->cluster);
    s->cluster = NULL;
    assert_int_equal(count_files(s), 0);
}

SCENE_TEST(a_node_that_is_cut_off_is_neither_leader_nor_follower)
{
    start(s, 3);
    int old = quorate_test_leader(s->cluster);

    OK(quorate_test_cut(s->cluster, old, &s->e));

    int leader = quorate_test_leader(s->cluster);
    assert_int_not_equal(leader, old);
    assert_int_equal(quorate_test_follower(s->cluster), 1 + 2 + 3 - old - leader);
    OK(quorate_test_heal(s->cluster, old, &s->e));
    expect_row(s, old);
}

SCENE_TEST(without_a_majority_there_is_no_leader_until_a_restart)
{
    start(s, 2);

    quorate_stop(quorate_test_node(s->cluster, 1));

    quorate_limit_calls(200, NULL);
    assert_int_equal(quorate_test_leader(s->cluster), 0);
    quorate_limit_calls(0, NULL);
    OK(quorate_test_restart(s->cluster, 1, &s->e));
    expect_row(s, 1);
}

SCENE_TEST(a_power_cut_ends_each_node_and_spares_the_process)
{
    start(s, 3);

    OK(quorate_test_power_cut(s->cluster, QUORATE_TEST_ALL, &s->e));
    OK(quorate_test_restart(s->cluster, QUORATE_TEST_ALL, &s->e));

    expect_row(s, 1);
    quorate_test_free(s->cluster);
    s->cluster = NULL;
    assert_int_equal(s->power_cuts, 0b1110);
}

SCENE_TEST(each_wiped_node_keeps_its_number_and_gets_a_new_id_and_the_data)
{
    start(s, 3);

    for (int node = 1; node <= 2; node++) {
        OK(quorate_test_wipe(s->cluster, node, &s->e));
        assert_int_equal(id_of(s, node), 3 + node);
    }

    expect_row(s, 2);
}

SCENE_TEST(bad_arguments_are_refused_and_change_nothing)
{
    static const char *const refused[][2] = {{"dir", "d"}, {"id", "1"}, {"temporary", "true"}};
    struct quorate_test *none;

    assert_int_equal(quorate_test_start(0, NULL, &none, &s->e), QUORATE_INVALID);
    assert_int_equal(quorate_test_start(64, NULL, &none, &s->e), QUORATE_INVALID);
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
        struct quorate_options *options = quorate_options_new();

        OK(quorate_options_set(options, refused[i][0], refused[i][1], &s->e));
        assert_int_equal(quorate_test_start(1, options, &none, &s->e), QUORATE_INVALID);
        assert_says(s->e.text, refused[i][0]);
        quorate_options_free(options);
    }
    assert_int_equal(count_files(s), 0);

    start(s, 1);
    assert_int_equal(quorate_test_crash(none, 1, &s->e), QUORATE_INVALID);
    assert_int_equal(quorate_test_wipe(s->cluster, 0, &s->e), QUORATE_INVALID);
    assert_int_equal(quorate_test_restart(s->cluster, 2, &s->e), QUORATE_INVALID);
    assert_int_equal(quorate_test_fault(s->cluster, QUORATE_TEST_ALL, "flood", &s->e), QUORATE_INVALID);
    assert_null(quorate_test_node(s->cluster, 2));
    expect_row(s, 1);
}

SCENE_TEST(a_test_that_is_killed_with_its_process_group_leaves_no_file)
{
    int status;
    pid_t child = fork();

    if (child == 0) {
        if (setpgid(0, 0) == 0 && quorate_test_start(1, s->options, &s->cluster, NULL) == 0 &&
            count_files(s) == 1) {
            kill(-getpid(), SIGKILL);
        }
        _exit(1);
    }

    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFSIGNALED(status));
    for (uint64_t until = clock_ms() + 30000; count_files(s) > 0 && clock_ms() < until;) {
        clock_pause(5);
    }
    assert_int_equal(count_files(s), 0);
}
