/* Memory runs out, once, at every allocation in turn: on the way up, while requests are answered, replicated
 * and applied. The node says so or stops; what it acknowledged is there afterwards, on each node. Every
 * STEP-th allocation is tried; ALLOC_STEP=1 in the environment tries them all, as scripts/nightly does. */
#include <inttypes.h>

#include "cluster/replica/replica_status.h"
#include "tests/alloc/failing.h"
#include "tests/unit/cluster/cluster.h"

enum { START_STEP = 149, STEP = 3, WRITES = 40, VALUE_BYTES = 8 * 1024, PATIENCE_US = 4 * SECOND };

struct scene {
    uint64_t step, tried;
    uint64_t times; /* how many allocations fail in a row */
};

static struct scene scene;

/* How it is tried. */
struct way {
    uint64_t step, times;
    bool encrypted;
};

static int set_up(void **state)
{
    const struct way *way = *state;
    const char *step = getenv("ALLOC_STEP");

    scene = (struct scene){.step = step != NULL ? strtoull(step, NULL, 10) : way->step, .times = way->times};
    assert_true(scene.step > 0);
    cluster_new(7);
    if (way->encrypted) {
        cluster_encrypt();
    }
    return 0;
}

static int tear_down(void **state)
{
    failing_disarm();
    return cluster_tear_down(state);
}

static bool over(void)
{
    return cluster.failure[0] != 0 || cluster.nodes[0].broken;
}

static bool leads(const struct group_node *node)
{
    struct replica_role role;
    if (node->replica == NULL || node->broken) {
        return false;
    }
    replica_role(node->replica, &role);
    return role.leads && role.applied == role.last;
}

/* A cluster of one node that holds a key, switched off. Always the same one, so that its allocations can be
 * counted. */
static void make_a_node(void)
{
    group_init(&cluster, cluster.sim, 1);
    cluster_settled();
    expect_shown(ask_put(&client.a, &cluster.nodes[0], "key", "value"), "put 1");
    group_kill(&cluster.nodes[0]);
}

/* Boots it with an allocation failing. Whether one did. */
static bool boot_short_of_memory(uint64_t nth)
{
    struct group_node *node = &cluster.nodes[0];
    uint64_t until = sim_now_us(cluster.sim) + PATIENCE_US;

    failing_arm(nth, scene.times);
    group_boot(node);
    while (!over() && !leads(node) && sim_now_us(cluster.sim) < until && sim_step(cluster.sim)) {
    }
    failing_disarm();
    until += PATIENCE_US; /* what waited for memory goes on */
    while (!over() && !leads(node) && sim_now_us(cluster.sim) < until && sim_step(cluster.sim)) {
    }
    if (!over() && !leads(node)) {
        fail_msg("allocation %" PRIu64 ": neither leads nor stopped", nth);
    }
    if (cluster.failure[0] != 0 && strstr(cluster.failure, "memory") == NULL) {
        fail_msg("allocation %" PRIu64 ": %s", nth, cluster.failure);
    }
    cluster.failure[0] = 0;
    cluster_run_ms(500); /* what was under way on other threads ends, and its memory with it */
    group_kill(node);
    return failing_fired();
}

static void start(void **state)
{
    uint64_t nth;
    bool fired = true;

    for (nth = 1; fired; nth += scene.step, scene.tried += fired) {
        make_a_node();

        fired = boot_short_of_memory(nth);

        group_boot(&cluster.nodes[0]);
        cluster_settled();
        expect_shown(ask_get(&client.a, &cluster.nodes[0], "key"), "v1 value");
        group_close(&cluster);
        sim_free(cluster.sim);
        cluster.sim = sim_new(7);
    }

    printf("%" PRIu64 " of %" PRIu64 " allocations of a start\n", scene.tried, nth - scene.step);
    assert_true(scene.tried > 0);
}

/* Three nodes. */

static void run_short_of_memory(struct group_node *node)
{
    uint64_t until = sim_now_us(cluster.sim) + 2 * PATIENCE_US;
    while (client.a.done == 0 && !node->broken && sim_now_us(cluster.sim) < until && sim_step(cluster.sim)) {
    }
    cluster_run_ms(30); /* the followers' part comes after the answer */
}

static void restart_the_broken(struct group_node *asked)
{
    for (unsigned i = 0; i < cluster.count; i++) {
        struct group_node *node = &cluster.nodes[i];
        if (node->broken) {
            group_kill(node);
            group_boot(node);
            if (node == asked && client.a.asking) {
                client.a.asking = false; /* it vanished with its process: nobody knows */
                client.a.code = Q_UNKNOWN;
            }
        }
    }
    cluster_settled();
    CLUSTER_UNTIL(!client.a.asking);
}

/* What a node may show when NEW was asked to replace OLD, and CODE was the answer. */
static void expect_new_or_old(struct group_node *node, enum error_code code, const char *why, const char *new,
                              const char *old)
{
    expect_done(&client.a);
    bool is_new = strcmp(client.a.shown, new) == 0;
    bool is_old = strcmp(client.a.shown, old) == 0;
    if ((code == Q_OK && !is_new) || (code != Q_OK && code != Q_UNKNOWN && !is_old) || (!is_new && !is_old)) {
        fail_msg("after %s (%s) node %" PRIu64 " has \"%s\", not \"%s\" or \"%s\"", error_name((int)code),
                 why, node->id, client.a.shown, new, old);
    }
}

/* Asks ASKED to count up with an allocation failing, then each node for the count. Whether one failed. */
static bool count_short_of_memory(struct group_node *asked, uint64_t nth, uint64_t *count)
{
    char sql[128], new[32], old[32], why[ERROR_TEXT_MAX];

    /* Text that was never seen before: it has to be prepared. */
    snprintf(sql, sizeof sql, "UPDATE t SET n = %" PRIu64 " WHERE n = %" PRIu64, *count + 1, *count);
    snprintf(new, sizeof new, "rows %" PRIu64, *count + 1);
    snprintf(old, sizeof old, "rows %" PRIu64, *count);
    failing_arm(nth, scene.times);
    ask_sql(&client.a, asked, COMMAND_SQL_EXECUTE, sql);
    run_short_of_memory(asked);
    failing_disarm();

    restart_the_broken(asked);
    enum error_code code = client.a.code;
    if (code == Q_OK && strncmp(client.a.shown, "error", 5) == 0) {
        code = Q_SQL; /* a result, the same on each node */
    }
    snprintf(why, sizeof why, "%s", code == Q_SQL ? client.a.shown : client.a.text);
    for (unsigned i = 0; i < cluster.count; i++) {
        ask_sql(&client.a, &cluster.nodes[i], COMMAND_SQL_QUERY, "SELECT n FROM t");
        expect_new_or_old(&cluster.nodes[i], code, why, new, old);
    }
    *count += strcmp(client.a.shown, new) == 0;
    return failing_fired();
}

static void writes(void **state)
{
    uint64_t count = 0, nth;
    group_init(&cluster, cluster.sim, 3);
    cluster_settled();
    expect_shown(ask_sql(&client.a, &cluster.nodes[0], COMMAND_SQL_EXECUTE, "CREATE TABLE t (n INTEGER)"),
                 "write 0/0");
    expect_shown(ask_sql(&client.a, &cluster.nodes[0], COMMAND_SQL_EXECUTE, "INSERT INTO t VALUES (0)"),
                 "write 1/1");

    for (unsigned i = 0; i < cluster.count; i++) {
        for (nth = 1; count_short_of_memory(&cluster.nodes[i], nth, &count); nth += scene.step) {
            scene.tried++;
        }
    }

    printf("%" PRIu64 " allocations of writes to three nodes, %" PRIu64 " nodes stopped, %" PRIu64
           " writes done\n",
           scene.tried, cluster.fatals, count);
    assert_true(scene.tried > 0 && count > 0);
    assert_string_equal(cluster.failure, "");
}

/* Numbers that were written to one key. */
struct writes {
    unsigned last, acknowledged;
};

/* Writes until the log is compacted, with an allocation failing. Whether one failed. */
static bool compact_short_of_memory(uint64_t nth, char *value, struct writes *w)
{
    struct group_node *node = &cluster.nodes[0];
    uint64_t compacted = status_of(node).snapshot_index;
    unsigned found;

    failing_arm(nth, scene.times);
    for (unsigned i = 0; i < WRITES && !node->broken && status_of(node).snapshot_index == compacted; i++) {
        snprintf(value, 16, "%09u", ++w->last);
        value[9] = ' ';
        ask_put(&client.a, node, "key", value);
        run_short_of_memory(node);
        w->acknowledged = client.a.code == Q_OK && !client.a.asking ? w->last : w->acknowledged;
    }
    failing_disarm();

    restart_the_broken(node);
    expect_done(ask_get(&client.a, node, "key"));
    const char *blank = strchr(client.a.shown, ' ');
    found = client.a.shown[0] == 'v' && blank != NULL ? (unsigned)strtoul(blank, NULL, 10) : 0;
    if (blank == NULL) {
        fail_msg("allocation %" PRIu64 ": after %u writes \"%.20s\"", nth, w->last, client.a.shown);
    }
    assert_in_range(found, w->acknowledged, w->last);
    w->acknowledged = found;
    return failing_fired();
}
static void compaction(void **state)
{
    static char value[VALUE_BYTES + 1];
    struct writes w = {0, 0};
    uint64_t nth;
    memset(value, 'x', VALUE_BYTES);
    group_init(&cluster, cluster.sim, 1);
    cluster_settled();
    expect_shown(ask_put(&client.a, &cluster.nodes[0], "key", "000000000 "), "put 1");

    for (nth = 1; compact_short_of_memory(nth, value, &w); nth += scene.step) {
        scene.tried++;
    }

    uint64_t compacted = status_of(&cluster.nodes[0]).snapshot_index;
    printf("%" PRIu64 " of %" PRIu64
           " allocations on the way to a compaction, %u writes, compacted up to %" PRIu64 "\n",
           scene.tried, nth, w.last, compacted);
    assert_true(scene.tried > 0 && compacted > 0);
    assert_string_equal(cluster.failure, "");
}

/* The consensus core does not free the entries that it is started with when it fails early. The process ends
 * then. */
const char *__lsan_default_suppressions(void);
const char *__lsan_default_suppressions(void)
{
    return "leak:load_entries\n";
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        {"a start that runs out of memory says so and the next one is whole", start, set_up, tear_down,
         &(struct way){START_STEP, 1, false}},
        {"the same, with no more memory at all", start, set_up, tear_down,
         &(struct way){START_STEP, UINT64_MAX / 2, false}},
        {"the same, with encrypted files", start, set_up, tear_down, &(struct way){START_STEP, 1, true}},
        {"writes that run out of memory are refused or stop a node, and none is lost", writes, set_up,
         tear_down, &(struct way){STEP, 1, false}},
        {"the same, with no more memory at all", writes, set_up, tear_down,
         &(struct way){STEP, UINT64_MAX / 2, false}},
        {"the same, with encrypted files", writes, set_up, tear_down, &(struct way){STEP, 1, true}},
        {"a compaction that runs out of memory comes later or stops the node, and nothing is lost",
         compaction, set_up, tear_down, &(struct way){STEP, 1, false}},
        {"the same, with no more memory at all", compaction, set_up, tear_down,
         &(struct way){STEP, UINT64_MAX / 2, false}},
    };
    if (argc > 1) {
        cmocka_set_test_filter(argv[1]);
    }
    failing_install();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
