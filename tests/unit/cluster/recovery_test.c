/* A new cluster out of what one node has, after the others were lost. */
#include "cluster/directory/recovery.h"

#include "base/crc32c.h"
#include "cluster/replica/replica_impl.h"
#include "cluster/replica/replica_status.h"
#include "tests/unit/cluster/cluster.h"
#include "tests/unit/cluster/log_damage.h"

enum { RESULT_MAX = 64 * 1024 };

struct scene {
    struct group_node *survivor;
    struct recovery recovery;
    struct recovery_options options;
    struct sim_disk_copy *copy;
};

static struct scene scene;

static int set_up(void **state)
{
    memset(&scene, 0, sizeof scene);
    scene.options.result_max = RESULT_MAX;
    cluster_new(5);
    group_init(&cluster, cluster.sim, 3);
    return 0;
}

static int tear_down(void **state)
{
    recovery_close(&scene.recovery);
    sim_disk_copy_free(scene.copy);
    return cluster_tear_down(state);
}

static void put(const char *key, const char *value)
{
    CLUSTER_UNTIL(cluster_leader() != NULL);
    expect_done(ask_put(&client.a, cluster_leader(), key, value));
}

/* A follower is left, with everything that was acknowledged. */
static void crash_all(void)
{
    for (unsigned i = 0; i < cluster.count; i++) {
        group_crash(&cluster.nodes[i]);
    }
}

static void lose_the_others(void)
{
    cluster_settled();
    scene.survivor = cluster_follower(0);
    crash_all();
}

static struct env *machine_on(void)
{
    return sim_node_boot(scene.survivor->machine);
}

static void open_recovery(void)
{
    struct error e;

    if (recovery_open(machine_on(), "/node", sim_node_vfs(scene.survivor->machine), &scene.recovery, &e) !=
        0) {
        fail_msg("%s", e.text);
    }
}

static void recover(void)
{
    struct error e;

    open_recovery();
    if (recovery_run(&scene.recovery, &scene.options, &e) != 0) {
        fail_msg("%s", e.text);
    }
    recovery_close(&scene.recovery);
    sim_node_kill(scene.survivor->machine);
}

static void expect_serves(const char *key, const char *shown)
{
    group_boot(scene.survivor);
    CLUSTER_UNTIL(cluster_leader() == scene.survivor);
    expect_shown(ask_get(&client.a, scene.survivor, key), shown);
}

TEST_CASE_WITH(a_recovered_node_leads_alone_with_every_acknowledged_write, set_up, tear_down)
{
    put("first", "1");
    put("last", "2");
    lose_the_others();

    recover();

    expect_serves("last", "v1 2");
    put("next", "3");
}

/* The power went before the database had them. */
TEST_CASE_WITH(entries_that_only_the_log_has_are_recovered, set_up, tear_down)
{
    cluster_settled();
    scene.survivor = cluster_follower(0);
    applier_limit(scene.survivor->replica->context.applier, status_of(scene.survivor).commit);
    for (unsigned i = 0; i < 20; i++) {
        put("key", "value");
    }
    CLUSTER_UNTIL(status_of(scene.survivor).log_durable >= client.a.index);
    crash_all();
    open_recovery();
    assert_true(scene.recovery.applied < scene.recovery.index);
    recovery_close(&scene.recovery);
    sim_node_kill(scene.survivor->machine);

    recover();

    expect_serves("key", "v20 value");
}

/* ---- looking changes nothing ---- */

struct sums {
    struct env *env;
    uint32_t crc;
    unsigned files;
};

static void add_file(void *ctx, const char *path, uint64_t size)
{
    struct sums *sums = ctx;
    uint8_t *p = malloc(size + 1);
    struct env_file *f;
    struct error e;
    size_t n;

    assert_non_null(p);
    assert_int_equal(env_open(sums->env, path, 0, &f, &e), 0);
    assert_int_equal(env_read(sums->env, f, 0, p, size + 1, &n, &e), 0);
    env_close(sums->env, f);
    sums->crc = crc32c(crc32c(sums->crc, path, strlen(path)), p, n);
    sums->files++;
    free(p);
}

static struct sums sums_of(struct env *env)
{
    struct sums sums = {.env = env};

    sim_disk_each_file(sim_node_disk(scene.survivor->machine), add_file, &sums);
    return sums;
}

TEST_CASE_WITH(looking_at_a_directory_changes_no_file, set_up, tear_down)
{
    put("key", "value");
    cluster_settled();
    scene.survivor = cluster_follower(0);
    group_kill(scene.survivor); /* its WAL stays */
    struct sums before = sums_of(machine_on());
    sim_node_kill(scene.survivor->machine);

    open_recovery();
    assert_string_equal(scene.recovery.problem, "");
    assert_int_equal(scene.recovery.applied, scene.recovery.index);
    recovery_close(&scene.recovery);

    struct sums after = sums_of(sim_node_env(scene.survivor->machine));
    assert_int_equal(after.files, before.files);
    assert_int_equal(after.crc, before.crc);
    sim_node_kill(scene.survivor->machine);
}

TEST_CASE_WITH(the_voters_and_the_last_write_are_known, set_up, tear_down)
{
    put("key", "value");
    lose_the_others();

    open_recovery();

    assert_int_equal(scene.recovery.voter_count, 3);
    assert_string_equal(scene.recovery.voters[2].address, cluster.nodes[2].address);
    assert_string_equal(scene.recovery.cluster_info.name, GROUP_NAME);
    assert_true(scene.recovery.time_ms > 0);
    assert_true(scene.recovery.votes);
    recovery_close(&scene.recovery);
    sim_node_kill(scene.survivor->machine);
}

/* ---- what comes back ---- */

static bool refused_as_members_of_another_cluster(void)
{
    const char *line = "";

    cluster_said(NULL, "peer_refused", &line);
    return strstr(line, "recovered or restored") != NULL;
}

TEST_CASE_WITH(members_of_the_old_cluster_are_refused, set_up, tear_down)
{
    put("key", "value");
    lose_the_others();
    recover();
    expect_serves("key", "v1 value");

    for (unsigned i = 0; i < cluster.count; i++) {
        if (&cluster.nodes[i] != scene.survivor) {
            group_boot(&cluster.nodes[i]);
        }
    }

    CLUSTER_UNTIL(refused_as_members_of_another_cluster());
    assert_int_equal(status_of(scene.survivor).count, 1);
}

/* ---- damage ---- */

TEST_CASE_WITH(a_damaged_entry_ends_what_is_recovered, set_up, tear_down)
{
    for (unsigned i = 0; i < 10; i++) {
        put("key", "value");
    }
    lose_the_others();
    open_recovery();
    uint64_t last = scene.recovery.index;
    assert_true(scene.recovery.applied < last - 3);
    recovery_close(&scene.recovery);
    sim_node_kill(scene.survivor->machine);
    log_damage_record(scene.survivor, last - 2);

    open_recovery();

    assert_string_equal(scene.recovery.problem, "");
    assert_int_equal(scene.recovery.index, last - 3);
    assert_int_equal(scene.recovery.lost, 3);
    assert_false(scene.recovery.votes);
    recovery_close(&scene.recovery);
    sim_node_kill(scene.survivor->machine);
}

TEST_CASE_WITH(a_node_with_wrong_data_is_not_recovered, set_up, tear_down)
{
    struct meta_state meta;
    struct meta *file;
    struct error e;

    put("key", "value");
    lose_the_others();
    assert_int_equal(meta_open(machine_on(), "/node", &file, &e), 0);
    meta = *meta_state(file);
    meta.fence = META_FENCE_MAJORITY;
    meta.fence_index = 2;
    assert_int_equal(meta_save(file, &meta, &e), 0);
    meta_close(file);
    sim_node_kill(scene.survivor->machine);

    open_recovery();

    assert_says(scene.recovery.problem, "a majority of the members had other data");
    assert_int_equal(recovery_run(&scene.recovery, &scene.options, &e), Q_CONFLICT);
    recovery_close(&scene.recovery);
    sim_node_kill(scene.survivor->machine);
}

/* Found before the old state is touched: another survivor may have a sound one. */
TEST_CASE_WITH(a_damaged_database_leaves_everything_as_it_was, set_up, tear_down)
{
    struct error e;
    bool damaged = false;

    for (unsigned i = 0; i < 50; i++) {
        char key[16];

        snprintf(key, sizeof key, "key%u", i);
        put(key, "a value that makes the database longer than one page, as it is stored fifty times");
    }
    cluster_settled();
    scene.survivor = cluster_follower(0);
    cluster_stop(scene.survivor); /* its database is one file now */
    for (unsigned i = 0; i < cluster.count; i++) {
        if (&cluster.nodes[i] != scene.survivor) {
            group_crash(&cluster.nodes[i]);
        }
    }
    damaged =
        sim_disk_flip(sim_node_disk(scene.survivor->machine), "/node/db.sqlite", 5 * 4096 - 100, 0, &e) == 0;
    assert_true(damaged);
    open_recovery();
    struct sums before = sums_of(sim_node_env(scene.survivor->machine));

    assert_int_equal(recovery_run(&scene.recovery, &scene.options, &e), Q_CORRUPT);

    assert_says(e.text, "recover another node");
    assert_false(scene.recovery.under_way);
    recovery_close(&scene.recovery);
    sim_node_kill(scene.survivor->machine);
    sim_node_boot(scene.survivor->machine);
    struct sums after = sums_of(sim_node_env(scene.survivor->machine));
    assert_int_equal(after.crc, before.crc);
    sim_node_kill(scene.survivor->machine);
}

TEST_CASE_WITH(a_later_term_counts_before_a_longer_log, set_up, tear_down)
{
    struct recovery longer = {.term = 3, .index = 900}, later = {.term = 4, .index = 12};

    assert_true(recovery_is_ahead(&later, &longer));
    assert_false(recovery_is_ahead(&longer, &later));
    longer.term = 4;
    assert_true(recovery_is_ahead(&longer, &later));
}

/* ---- interrupted ---- */

/* Whatever the disk holds after the power went: the old state or a recovery that can be completed. */
static void check_after_power_loss(void)
{
    struct env *env = machine_on();
    struct meta_state *meta = malloc(sizeof *meta);
    struct error e;

    assert_non_null(meta);
    if (recovery_check(env, "/node", &e) == 0) {
        assert_int_equal(meta_read(env, "/node", meta, &e), 0);
    } else {
        assert_says(e.text, "quorate recover /node");
    }
    free(meta);
    sim_node_kill(scene.survivor->machine);
}

/* The power may have gone when all was done. */
static void recover_again(void)
{
    open_recovery();
    bool done = strstr(scene.recovery.problem, "never started: start the node") != NULL;
    recovery_close(&scene.recovery);
    sim_node_kill(scene.survivor->machine);
    if (!done) {
        recover();
    }
}

/* Each step twice: chance decides which changes outlast a power loss. */
TEST_CASE_WITH(power_may_go_at_any_step, set_up, tear_down)
{
    unsigned crashes = 0;
    bool through = false;
    struct error e;

    put("key", "value");
    lose_the_others();
    scene.copy = sim_disk_copy(scene.survivor->machine);
    for (unsigned attempt = 0; !through; attempt++) {
        sim_disk_restore(scene.survivor->machine, scene.copy);
        open_recovery();
        sim_node_crash_in(scene.survivor->machine, attempt / 2 + 1);
        through = recovery_run(&scene.recovery, &scene.options, &e) == 0;
        recovery_close(&scene.recovery);
        sim_node_crash_in(scene.survivor->machine, 0);
        if (!through) {
            crashes++;
            assert_null(sim_node_env(scene.survivor->machine));
            check_after_power_loss();
            recover_again();
            expect_serves("key", "v1 value");
            group_kill(scene.survivor);
        } else {
            sim_node_kill(scene.survivor->machine);
        }
    }
    assert_in_range(crashes, 60, 2000);
}

TEST_CASE_WITH(the_old_state_is_kept_beside_the_new_one, set_up, tear_down)
{
    struct meta_state *meta = malloc(sizeof *meta);
    struct error e;

    assert_non_null(meta);
    put("key", "value");
    lose_the_others();

    recover();

    assert_int_equal(meta_read(machine_on(), "/node/" RECOVERY_OLD, meta, &e), 0);
    assert_int_equal(meta->node_id, scene.survivor->id);
    free(meta);
    sim_node_kill(scene.survivor->machine);
}
