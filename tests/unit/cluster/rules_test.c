/* Upgrades: the command version with which a cluster writes, and when it rises. */
#include "cluster/context/command_version.h"

#include "cluster/replica/replica_status.h"
#include "cluster/replica/sqlite_report.h"
#include "cluster/replica/version_raise.h"
#include "cluster/transport/peer_version.h"
#include "tests/unit/cluster/cluster.h"

/* By id, for the next start. */
static struct {
    unsigned held_back;    /* number of command versions that are not used yet */
    bool is_previous;      /* as release 0.6.0, its hello states no version, and it awaits and raises none */
    bool is_unheard;       /* its announcements of a version are lost */
    bool has_other_sqlite; /* it reports one, and refuses no member */
    const char *repair;
} options[GROUP_MAX + 1];

/* Which leaders write their entries as release 0.3.0 did. */
static enum { NO_LEADER_IS_OLD, ALL_LEADERS_ARE_OLD, PREVIOUS_LEADERS_ARE_OLD } old_entries;

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker demands these names */
typeof(batch_put_header) __real_batch_put_header, __wrap_batch_put_header;
typeof(command_version_received) __real_command_version_received, __wrap_command_version_received;
typeof(peers_open) __real_peers_open, __wrap_peers_open;
typeof(peer_version_is_known) __real_peer_version_is_known, __wrap_peer_version_is_known;
typeof(version_raise_tick) __real_version_raise_tick, __wrap_version_raise_tick;
typeof(rpc_refuse_clients) __real_rpc_refuse_clients, __wrap_rpc_refuse_clients;
typeof(sqlite_report_send) __real_sqlite_report_send, __wrap_sqlite_report_send;

void __wrap_batch_put_header(struct buf *out, const struct batch *batch)
{
    struct batch written = *batch;

    if (old_entries == ALL_LEADERS_ARE_OLD ||
        (old_entries == PREVIOUS_LEADERS_ARE_OLD && options[cluster_leader()->id].is_previous)) {
        written.command_version = COMMAND_VERSION_3;
        written.pinned_sqlite = 0;
    }
    __real_batch_put_header(out, &written);
}

int __wrap_command_version_received(struct member_versions *versions, uint64_t id, const uint8_t *body,
                                    size_t n, struct error *e)
{
    return options[id].is_unheard ? 0 : __real_command_version_received(versions, id, body, n, e);
}

int __wrap_peers_open(const struct peers_config *config, struct peers **ret_peers, struct error *e)
{
    struct peers_config changed = *config;

    if (options[config->self.id].is_previous) {
        changed.self.command_version = 0;
    }
    return __real_peers_open(&changed, ret_peers, e);
}

bool __wrap_peer_version_is_known(const struct peer_announcement *a, const struct hello *other)
{
    return options[other->wanted].is_previous || __real_peer_version_is_known(a, other);
}

void __wrap_version_raise_tick(struct version_raise *v, struct context *c)
{
    if (!options[c->id].is_previous) {
        __real_version_raise_tick(v, c);
    }
}

/* Release 0.6.0 serves on the system's SQLite, too. */
void __wrap_rpc_refuse_clients(struct rpc *rpc, bool refuses)
{
    __real_rpc_refuse_clients(
        rpc, refuses && (cluster_leader() == NULL || !options[cluster_leader()->id].is_previous));
}

void __wrap_sqlite_report_send(const struct context *c, struct build_id own, uint64_t id)
{
    own.number += options[c->id].has_other_sqlite;
    __real_sqlite_report_send(c, own, id);
}
/* NOLINTEND(bugprone-reserved-identifier) */

static void tune(struct group_node *node, struct replica_config *config)
{
    config->versions_held_back = options[node->id].is_previous ? 1 : options[node->id].held_back;
    config->sqlite_repair = options[node->id].repair;
}

static int set_up(void **state)
{
    memset(options, 0, sizeof options);
    old_entries = NO_LEADER_IS_OLD;
    cluster_new(21);
    cluster.tune = tune;
    return 0;
}

static void restart(unsigned id, bool is_previous)
{
    options[id].is_previous = is_previous;
    group_kill(&cluster.nodes[id - 1]);
    group_boot(&cluster.nodes[id - 1]);
    cluster_settled();
}

static void start_previous_release(void)
{
    options[1].is_previous = options[2].is_previous = options[3].is_previous = true;
    group_init(&cluster, cluster.sim, 3);
}

static bool all_have_version(unsigned command_version)
{
    for (unsigned i = 0; i < cluster.count; i++) {
        if (cluster.nodes[i].replica != NULL &&
            status_of(&cluster.nodes[i]).command_version != command_version) {
            return false;
        }
    }
    return true;
}

/* Writes, and returns the version of that entry. */
static unsigned version_of_a_write(void)
{
    expect_done(ask_put(&client.a, cluster_settled(), "key", "value"));
    unsigned command_version = status_of(cluster_settled()).command_version;

    assert_true(all_have_version(command_version));
    return command_version;
}

/* Three stopped nodes whose entries have version 3, and ran on the system's SQLite. SQL is their only write;
 * NULL sets a key. */
static void make_old_data_with(const char *sql)
{
    struct error e;

    if (build_load(&e) != 0) {
        skip();
    }
    old_entries = ALL_LEADERS_ARE_OLD;
    group_init(&cluster, cluster.sim, 3);
    expect_done(sql != NULL ? ask_sql(&client.a, cluster_settled(), COMMAND_SQL_EXECUTE, sql)
                            : ask_put(&client.a, cluster_settled(), "key", "old"));
    CLUSTER_UNTIL(all_have_version(COMMAND_VERSION_3));
    for (unsigned i = 0; i < 3; i++) {
        cluster_stop(&cluster.nodes[i]);
    }
    old_entries = NO_LEADER_IS_OLD;
    cluster_forget_said();
}

static void make_old_data(void)
{
    make_old_data_with(NULL);
}

static unsigned count_pinned(void)
{
    unsigned count = 0;

    for (unsigned i = 0; i < cluster.count; i++) {
        count += cluster.nodes[i].replica != NULL && status_of(&cluster.nodes[i]).sqlite == LINKED_SQLITE;
    }
    return count;
}

/* ---- from the previous release ---- */

CLUSTER_TEST(the_version_rises_without_a_write_when_the_last_member_is_upgraded, set_up)
{
    start_previous_release();

    assert_int_equal(version_of_a_write(), COMMAND_VERSION_6);
    restart(1, false);
    assert_int_equal(version_of_a_write(), COMMAND_VERSION_6);
    restart(2, false);
    assert_int_equal(version_of_a_write(), COMMAND_VERSION_6);
    assert_int_equal(status_of(&cluster.nodes[0]).version_waits_for, 3);
    restart(3, false);

    CLUSTER_UNTIL(all_have_version(COMMAND_VERSION_7));
    assert_int_equal(status_of(&cluster.nodes[0]).version_waits_for, 0);
}

CLUSTER_TEST(one_member_holds_the_new_version_back_until_the_operator_agrees, set_up)
{
    options[2].held_back = 1;
    group_init(&cluster, cluster.sim, 3);
    assert_int_equal(version_of_a_write(), COMMAND_VERSION_MAX - 1);
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(status_of(&cluster.nodes[i]).version_waits_for, 2);
    }

    options[2].held_back = 0;
    restart(2, false);
    assert_int_equal(version_of_a_write(), COMMAND_VERSION_MAX);

    options[2].held_back = 1; /* too late */
    restart(2, false);
    assert_int_equal(version_of_a_write(), COMMAND_VERSION_MAX);
    assert_int_equal(status_of(&cluster.nodes[1]).version_waits_for, 0);
}

CLUSTER_TEST(a_member_that_goes_back_to_the_previous_release_before_that_can_still_take_part, set_up)
{
    options[3].is_previous = true;
    group_init(&cluster, cluster.sim, 3);
    assert_int_equal(version_of_a_write(), COMMAND_VERSION_6);

    options[2].is_unheard = true;
    restart(2, true);
    restart(3, false);
    if (cluster_settled() != &cluster.nodes[0]) { /* only node 1 has known node 2 as a new one */
        assert_int_equal(cluster_transfer(&cluster.nodes[0], 1).code, Q_OK);
        CLUSTER_UNTIL(cluster_leader() == &cluster.nodes[0]);
    }

    assert_int_equal(version_of_a_write(), COMMAND_VERSION_6);
}

CLUSTER_TEST(the_new_version_stays_while_a_member_is_down_and_when_all_start_again, set_up)
{
    group_init(&cluster, cluster.sim, 3);
    assert_int_equal(version_of_a_write(), COMMAND_VERSION_MAX);

    cluster_kill();
    group_boot(&cluster.nodes[0]);
    group_boot(&cluster.nodes[1]);

    assert_int_equal(version_of_a_write(), COMMAND_VERSION_MAX);
}

/* ---- a new cluster ---- */

CLUSTER_TEST(a_new_cluster_is_ready_without_an_entry, set_up)
{
    group_init(&cluster, cluster.sim, 3);
    struct group_node *leader = cluster_settled();
    cluster_run_ms(1000);

    assert_true(status_of(leader).ready);
    assert_true(all_have_version(0));
}

CLUSTER_TEST(a_new_cluster_writes_with_the_pinned_sqlite_while_a_member_is_down, set_up)
{
    group_init(&cluster, cluster.sim, 3);
    CLUSTER_UNTIL(cluster_leader() != NULL);
    group_kill(&cluster.nodes[2]);
    restart(1, false);
    restart(2, false);

    assert_int_equal(version_of_a_write(), COMMAND_VERSION_MIN);
    group_boot(&cluster.nodes[2]);
    version_of_a_write();

    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(cluster_said(&cluster.nodes[i], "sqlite_changed", NULL), 0);
    }
}

/* ---- from an older release ---- */

CLUSTER_TEST(a_read_of_old_data_waits_until_the_leader_has_raised_the_version, set_up)
{
    make_old_data();
    group_boot(&cluster.nodes[0]);
    group_boot(&cluster.nodes[1]);
    client.a.request.level = READ_NONE;

    expect_shown(ask_get(&client.a, &cluster.nodes[0], "key"), "v1 old");

    assert_int_equal(status_of(&cluster.nodes[0]).command_version, COMMAND_VERSION_MIN);
}

CLUSTER_TEST(a_node_with_old_data_and_no_majority_names_the_way_out, set_up)
{
    make_old_data();
    group_boot(&cluster.nodes[0]);
    client.a.request.level = READ_NONE;

    expect_failed(ask_get(&client.a, &cluster.nodes[0], "key"), Q_NO_LEADER, "quorate recover");
    expect_failed(ask_put(&client.b, &cluster.nodes[0], "key", "new"), Q_NO_LEADER, "quorate recover");
    assert_says(status_of(&cluster.nodes[0]).waits, "Start a majority");
}

CLUSTER_TEST(no_node_is_ready_or_serves_while_the_version_has_not_risen, set_up)
{
    make_old_data();
    old_entries = ALL_LEADERS_ARE_OLD;
    cluster_boot();
    CLUSTER_UNTIL(cluster_leader() != NULL);
    client.a.request.timeout_ms = 4 * GROUP_ELECTION_MS;
    uint64_t began_us = sim_now_us(cluster.sim);

    expect_failed(ask_put(&client.a, cluster_leader(), "key", "new"), Q_BUSY, "raised the command version");

    assert_true(sim_now_us(cluster.sim) - began_us >= (client.a.request.timeout_ms - 1) * 1000);
    assert_false(status_of(cluster_leader()).ready);
}

/* Only node 1 is upgraded, and another node leads. */
static void upgrade_follower_of_previous_release(void)
{
    options[2].is_previous = options[3].is_previous = true;
    old_entries = PREVIOUS_LEADERS_ARE_OLD;
    group_boot(&cluster.nodes[1]);
    group_boot(&cluster.nodes[2]);
    CLUSTER_UNTIL(cluster_leader() != NULL);
    group_boot(&cluster.nodes[0]);
}

CLUSTER_TEST(a_follower_makes_an_idle_leader_of_the_previous_release_raise_the_version, set_up)
{
    make_old_data();
    upgrade_follower_of_previous_release();
    struct group_node *leader = cluster_leader();
    old_entries = NO_LEADER_IS_OLD;

    CLUSTER_UNTIL(status_of(&cluster.nodes[0]).ready);

    assert_int_equal(status_of(&cluster.nodes[0]).command_version, COMMAND_VERSION_6);
    assert_ptr_equal(cluster_leader(), leader);
}

CLUSTER_TEST(a_follower_takes_over_from_a_leader_of_the_previous_release_that_keeps_the_old_version, set_up)
{
    make_old_data();
    upgrade_follower_of_previous_release();

    CLUSTER_UNTIL(status_of(&cluster.nodes[0]).ready);

    assert_int_equal(status_of(&cluster.nodes[0]).command_version, COMMAND_VERSION_6);
    assert_ptr_equal(cluster_leader(), &cluster.nodes[0]);
}

CLUSTER_TEST(an_idle_cluster_changes_to_the_pinned_sqlite_and_no_node_counts_as_different_meanwhile, set_up)
{
    make_old_data();

    cluster_boot();
    CLUSTER_UNTIL(count_pinned() == 3);

    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(cluster_said(&cluster.nodes[i], "sqlite_changed", NULL), 1);
        assert_int_equal(cluster_said(&cluster.nodes[i], "sqlite_differs", NULL), 0);
    }
}

CLUSTER_TEST(a_majority_changes_to_the_pinned_sqlite_without_the_third_member, set_up)
{
    make_old_data();

    group_boot(&cluster.nodes[0]);
    group_boot(&cluster.nodes[1]);

    CLUSTER_UNTIL(count_pinned() == 2);
    expect_shown(ask_get(&client.a, cluster_settled(), "key"), "v1 old");
}

/* ---- rows that keep the system's SQLite ---- */

#define STORED "CREATE TABLE t (x, j AS (json_array(x)) STORED); INSERT INTO t VALUES (0.1 + 0.2)"

static bool keeps_sqlite(unsigned id)
{
    return status_of(&cluster.nodes[id - 1]).sqlite_kept;
}

static void make_kept_data(const char *sql)
{
    enum { FIRST_WITH_ALL_DIGITS = 3052 };

    make_old_data_with(sql);
    if (build_id_of(build_sqlite(LOADED_SQLITE)).number >= FIRST_WITH_ALL_DIGITS) {
        skip();
    }
}

CLUSTER_TEST(stored_values_change_only_when_all_members_have_this_release, set_up)
{
    make_kept_data(STORED);
    group_boot(&cluster.nodes[0]);
    group_boot(&cluster.nodes[1]);
    CLUSTER_UNTIL(keeps_sqlite(1) && keeps_sqlite(2));
    client.a.request.level = READ_NONE;
    client.a.request.timeout_ms = GROUP_ELECTION_MS;
    expect_failed(ask_get(&client.a, cluster_leader(), "key"), Q_BUSY, "start node 3");
    assert_false(status_of(cluster_leader()).ready);

    group_boot(&cluster.nodes[2]);

    CLUSTER_UNTIL(count_pinned() == 3);
    assert_int_equal(version_of_a_write(), COMMAND_VERSION_MAX);
    cluster_run_ms(3000);
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(cluster_said(&cluster.nodes[i], "digests_differ", NULL), 0);
    }
}

CLUSTER_TEST(a_broken_unique_index_waits_for_the_operators_repair, set_up)
{
    const char *line;

    make_kept_data("CREATE TABLE t (x, name); CREATE UNIQUE INDEX once ON t (ifnull(name, json_array(x)));"
                   "INSERT INTO t VALUES (0.1 + 0.2, NULL), (0, '[0.30000000000000004]')");
    cluster_boot();
    CLUSTER_UNTIL(all_have_version(COMMAND_VERSION_MAX) && keeps_sqlite(1));
    cluster_run_ms(1000);
    assert_in_range(cluster_said(&cluster.nodes[0], "sqlite_kept", &line), 1, 3);
    assert_says(line, "1 = 2");
    assert_says(status_of(&cluster.nodes[0]).waits, "sqlite-repair");

    cluster_kill();
    options[1].repair = options[2].repair = options[3].repair = "DROP INDEX once";
    cluster_boot();

    struct group_node *leader = cluster_settled();
    assert_int_equal(count_pinned(), 3);
    expect_shown(ask_sql(&client.a, leader, COMMAND_SQL_QUERY, "SELECT count(*) AS n FROM t"), "rows 2");
}

/* ---- members with another SQLite ---- */

CLUSTER_TEST(a_member_with_another_sqlite_is_refused_until_it_restarts_with_the_same, set_up)
{
    group_init(&cluster, cluster.sim, 3);
    version_of_a_write();
    group_kill(&cluster.nodes[2]);
    uint64_t last = status_of(cluster_settled()).applied;
    options[3].has_other_sqlite = true;
    cluster_forget_said();

    group_boot(&cluster.nodes[2]);
    cluster_run_ms(2000);
    expect_done(ask_put(&client.a, cluster_leader(), "key", "later"));
    cluster_run_ms(2000);

    assert_says(status_of(&cluster.nodes[0]).sqlite_differs, "node 3");
    assert_int_equal(cluster_said(&cluster.nodes[0], "sqlite_differs", NULL), 1);
    assert_true(status_of(&cluster.nodes[2]).applied <= last);
    options[3].has_other_sqlite = false;
    restart(3, false);
    assert_string_equal(status_of(&cluster.nodes[0]).sqlite_differs, "");
}
