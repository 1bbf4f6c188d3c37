/* The last hour of a node's rates. */
#include "node/report/metric_history.h"

#include "base/json.h"
#include "base/whole_file.h"
#include "tests/lib/sim.h"
#include "tests/unit/test.h"

enum { WRITES, READS_NONE, READS_WEAK, OTHER_REQUESTS, LATENCY, METRICS };
enum { START_MS = 100000000, HOUR_MS = 3600000, ANSWER_MAX = 65536 };

struct scene {
    struct sim *sim;
    struct sim_node *machine;
    struct env *env;
    struct metrics metrics;
    struct metric metric[METRICS];
    struct histogram latency;
    struct metric_history metric_history;
    struct buf answer;
};

static void open_scene(struct scene *s)
{
    const struct metric table[METRICS] = {
        [WRITES] = {.name = "quorate_apply_commands_total"},
        [READS_NONE] = {.name = "quorate_requests_total", .labels = "kind=\"read_none\""},
        [READS_WEAK] = {.name = "quorate_requests_total", .labels = "kind=\"read_weak\""},
        [OTHER_REQUESTS] = {.name = "quorate_requests_total", .labels = "kind=\"write\""},
        [LATENCY] = {.name = "quorate_command_seconds", .histogram = &s->latency},
    };

    s->sim = sim_new(1);
    s->machine = sim_node_new(s->sim, "n");
    s->env = sim_node_boot(s->machine);
    assert_int_equal(env_make_dir(s->env, "data", NULL), 0);
    memcpy(s->metric, table, sizeof table);
    metrics_init(&s->metrics);
    metrics_register(&s->metrics, s->metric, METRICS);
    buf_init(&s->answer, ANSWER_MAX);
    metric_add(&s->metric[WRITES], 1000); /* replayed at the start */
    metric_history_tick(&s->metric_history, &s->metrics, START_MS);
}

static void close_scene(struct scene *s)
{
    sim_node_kill(s->machine);
    buf_close(&s->answer);
    sim_free(s->sim);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, open_scene(s), close_scene(s))
#define POINTS(list)     "{\"curves\":{\"step_ms\":10000,\"points\":[" list "]}}"

static const char *points_at(struct scene *s, uint64_t wall_ms)
{
    struct json j;

    metric_history_tick(&s->metric_history, &s->metrics, wall_ms);
    buf_clear(&s->answer);
    js_init(&j, &s->answer, false);
    js_begin_object(&j);
    metric_history_put(&s->metric_history, &j, wall_ms);
    js_end_object(&j);
    buf_put_u8(&s->answer, 0);
    return (const char *)s->answer.data;
}

SCENE_TEST(a_point_has_the_writes_and_reads_of_its_ten_seconds)
{
    metric_add(&s->metric[WRITES], 7);
    metric_add(&s->metric[READS_NONE], 2);
    metric_add(&s->metric[READS_WEAK], 3);
    metric_add(&s->metric[OTHER_REQUESTS], 50);
    assert_string_equal(points_at(s, START_MS + 9999), POINTS(""));
    assert_string_equal(points_at(s, START_MS + 10400), POINTS("[100000000,7,5,null]"));
    assert_string_equal(points_at(s, START_MS + 20000), POINTS("[100000000,7,5,null],[100010000,0,0,null]"));
}

SCENE_TEST(the_latency_of_a_point_leaves_out_the_slowest_hundredth_and_earlier_writes)
{
    for (unsigned i = 0; i < 99; i++) {
        histogram_add(&s->latency, 2000);
    }
    histogram_add(&s->latency, 900000);
    points_at(s, START_MS + 10000);
    histogram_add(&s->latency, 6000000);
    assert_string_equal(points_at(s, START_MS + 20000), POINTS("[100000000,0,0,2500],[100010000,0,0,-1]"));
}

SCENE_TEST(a_follower_takes_the_latencies_of_the_leader_and_no_other_answer)
{
    static struct metric_history leader;
    struct buf told = {.max = METRIC_HISTORY_LATENCIES_BYTES};
    metric_history_tick(&leader, &s->metrics, START_MS);
    points_at(s, START_MS + 10000);
    histogram_add(&s->latency, 2000);
    metric_history_tick(&leader, &s->metrics, START_MS + 10000);
    metric_history_put_latencies(&leader, &told);

    metric_history_take_latencies(&s->metric_history, told.data, told.len - 1);
    assert_string_equal(points_at(s, START_MS + 10000), POINTS("[100000000,0,0,null]"));
    metric_history_take_latencies(&s->metric_history, told.data, told.len);
    assert_string_equal(points_at(s, START_MS + 10000), POINTS("[100000000,0,0,2500]"));
    buf_close(&told);
}

SCENE_TEST(a_point_is_kept_for_an_hour)
{
    points_at(s, START_MS + 10000);
    assert_string_equal(points_at(s, START_MS + HOUR_MS + 9999), POINTS("[100000000,0,0,null]"));
    assert_string_equal(points_at(s, START_MS + 2 * HOUR_MS), POINTS(""));
}

SCENE_TEST(a_pause_of_the_node_leaves_a_gap_and_no_peak)
{
    metric_add(&s->metric[WRITES], 600);
    points_at(s, START_MS + 60000);
    assert_string_equal(points_at(s, START_MS + 70000), POINTS("[100060000,0,0,null]"));
}

SCENE_TEST(the_points_outlast_a_restart_unless_their_file_is_damaged)
{
    struct env_file *file;

    metric_add(&s->metric[WRITES], 7);
    points_at(s, START_MS + 10000);
    metric_history_save(&s->metric_history, s->env, "data");
    memset(&s->metric_history, 0, sizeof s->metric_history);
    metric_history_load(&s->metric_history, s->env, "data");
    assert_string_equal(points_at(s, START_MS + 50000), POINTS("[100000000,7,0,null]"));

    assert_int_equal(env_open(s->env, "data/curves", ENV_WRITE, &file, NULL), 0);
    assert_int_equal(env_write(s->env, file, 100, "x", 1, NULL), 0);
    env_close(s->env, file);
    memset(&s->metric_history, 0, sizeof s->metric_history);
    metric_history_load(&s->metric_history, s->env, "data");
    assert_string_equal(points_at(s, START_MS + 50000), POINTS(""));
}
