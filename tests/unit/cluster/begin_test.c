/* The directory of a machine that has been let in is made. Whenever power is lost meanwhile, what is found
 * afterwards is a node that starts by itself, or a new machine that may join anew, whatever cluster. */
#include "cluster/directory/cluster_info.h"
#include "cluster/membership/join.h"
#include "cluster/replica/replica_status.h"
#include "tests/unit/cluster/cluster.h"

enum { OPERATIONS_MAX = 1000 };

static struct scene {
    struct sim *sim;
    struct sim_node *machine;
    struct replica *replica;
    struct error e;
} scene;

static struct replica_config config_of(const struct join_answer *joined)
{
    struct replica_config config = cluster_config(scene.machine);

    config.cluster_name = "town";
    if (joined != NULL) {
        config.id = joined->id;
        config.incarnation = 77;
        config.joined = joined;
    }
    return config;
}

/* Member 1 is at FIRST, and this machine, as ID, at "new:7000". */
static struct join_answer answer_of(uint8_t cluster_id, uint64_t id, const char *first)
{
    struct join_answer answer = {.id = id, .cluster_id = {cluster_id}, .cluster_name = "town", .count = 2};

    answer.members[0] = (struct member){.id = 1, .state = MEMBER_AUTO};
    answer.members[1] = (struct member){.id = id, .incarnation = 77, .state = MEMBER_AUTO, .changed = 9};
    snprintf(answer.members[0].address, sizeof answer.members[0].address, "%s", first);
    snprintf(answer.members[1].address, sizeof answer.members[1].address, "new:7000");
    return answer;
}

static bool is_node(void)
{
    struct env_file *meta;

    if (env_open(sim_node_env(scene.machine), "/node/meta", 0, &meta, &scene.e) != 0) {
        return false;
    }
    env_close(sim_node_env(scene.machine), meta);
    return true;
}

static void open_replica(const struct join_answer *joined)
{
    struct replica_config config = config_of(joined);

    if (replica_open(&config, &scene.replica, &scene.e) != 0) {
        fail_msg("%s", scene.e.text);
    }
}

static void expect_members(const struct join_answer *wanted)
{
    struct replica_status status;

    replica_status(scene.replica, &status);
    assert_int_equal(status.id, wanted->id);
    assert_int_equal(status.count, wanted->count);
    for (unsigned i = 0; i < wanted->count; i++) {
        assert_int_equal(status.members[i].id, wanted->members[i].id);
        assert_string_equal(status.members[i].address, wanted->members[i].address);
    }
}

/* True if the directory was made before the power was lost. */
static bool lose_power_in(unsigned operation, unsigned *nodes, unsigned *machines)
{
    struct join_answer here = answer_of(1, 4, "a:7000"), there = answer_of(2, 5, "b:7000");

    scene = (struct scene){.sim = sim_new(operation)};
    scene.machine = sim_node_new(scene.sim, "new");
    sim_node_boot(scene.machine);
    sim_node_crash_in(scene.machine, operation);
    struct replica_config config = config_of(&here);
    bool made = replica_open(&config, &scene.replica, &scene.e) == 0 && sim_node_env(scene.machine) != NULL;
    if (made) {
        sim_node_crash(scene.machine);
    }
    replica_free(scene.replica);
    scene.replica = NULL;

    sim_node_boot(scene.machine);
    if (is_node()) {
        open_replica(NULL);
        expect_members(&here);
        ++*nodes;
    } else {
        assert_false(made);
        open_replica(&there);
        expect_members(&there);
        ++*machines;
    }
    sim_node_kill(scene.machine);
    replica_free(scene.replica);
    sim_free(scene.sim);
    return made;
}

TEST_CASE(a_machine_that_loses_power_is_a_node_or_may_join_anew)
{
    unsigned operation = 1, nodes = 0, machines = 0;

    while (!lose_power_in(operation, &nodes, &machines)) {
        operation++;
        assert_true(operation < OPERATIONS_MAX);
    }
    assert_true(nodes > 1 && machines > 1); /* both were seen */
}

/* A node that joined cluster "town", without foreign keys, and is off. */
static int set_up(void **state)
{
    struct join_answer here = answer_of(1, 4, "a:7000");

    scene = (struct scene){.sim = sim_new(1)};
    scene.machine = sim_node_new(scene.sim, "new");
    sim_node_boot(scene.machine);
    open_replica(&here);
    sim_node_crash(scene.machine);
    replica_free(scene.replica);
    scene.replica = NULL;
    sim_node_boot(scene.machine);
    return 0;
}

static int tear_down(void **state)
{
    sim_node_kill(scene.machine);
    replica_free(scene.replica);
    sim_free(scene.sim);
    return 0;
}

static void expect_refused(const struct replica_config *config, const char *text)
{
    assert_int_equal(replica_open(config, &scene.replica, &scene.e), Q_MISMATCH);
    assert_null(scene.replica);
    assert_says(scene.e.text, text);
}

TEST_CASE_WITH(a_node_is_not_started_by_other_rules_than_its_clusters, set_up, tear_down)
{
    struct replica_config config = config_of(NULL);

    config.foreign_keys = true;
    expect_refused(&config, "works with foreign-keys=off, and this node is started with foreign-keys=on");
    config.foreign_keys = false;
    config.instructions_max = 5000000;
    expect_refused(&config, "sql-instructions=5000000");
    config = config_of(NULL);
    config.cluster_name = "city";
    expect_refused(&config, "belongs to cluster \"town\", not \"city\"");
}

TEST_CASE_WITH(a_node_that_is_told_no_name_keeps_its_clusters, set_up, tear_down)
{
    struct replica_status status;
    struct replica_config config = config_of(NULL);

    config.cluster_name = NULL;
    assert_int_equal(replica_open(&config, &scene.replica, &scene.e), 0);

    replica_status(scene.replica, &status);
    assert_string_equal(status.cluster_name, "town");
}

TEST_CASE_WITH(a_list_of_members_and_a_default_name_do_not_make_another_cluster, set_up, tear_down)
{
    static const struct peers_member list[] = {{1, "a:7000"}, {2, "b:7000"}};
    struct replica_status status;
    struct replica_config config = config_of(NULL);

    config.members = list;
    config.count = 2;
    config.cluster_name = "quorate";
    expect_refused(&config, "belongs to cluster \"town\", not \"quorate\"");
    config.any_name = true;
    assert_int_equal(replica_open(&config, &scene.replica, &scene.e), 0);

    replica_status(scene.replica, &status);
    assert_string_equal(status.cluster_name, "town");
    assert_string_equal(status.members[1].address, "new:7000"); /* as it was let in */
}

TEST_CASE_WITH(a_damaged_cluster_info_is_told_and_written_again, set_up, tear_down)
{
    struct cluster_info kept;
    assert_int_equal(sim_disk_flip(sim_node_disk(scene.machine), "/node/charter", 14, 3, &scene.e), 0);
    assert_int_equal(cluster_info_load(sim_node_env(scene.machine), "/node", &kept, &scene.e), Q_CORRUPT);

    open_replica(NULL);

    assert_int_equal(cluster_info_load(sim_node_env(scene.machine), "/node", &kept, &scene.e), 0);
    assert_string_equal(kept.name, "town");
    assert_string_equal(kept.semantics, "foreign-keys=off");
}
