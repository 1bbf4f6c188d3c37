/* A member whose log cannot bring it forward any more gets a snapshot of the database from the others, and
 * only what differs travels. */
#include "base/object.h"
#include "cluster/disk/snapshots.h"
#include "cluster/replica/replica_impl.h"
#include "cluster/replica/replica_snapshots.h"
#include "cluster/replica/replica_status.h"
#include "tests/unit/cluster/snapshot_scene.h"

CLUSTER_TEST(who_was_away_past_the_log_comes_back_by_a_snapshot, snapshot_set_up)
{
    const char *line;

    snapshot_start(3);
    struct group_node *away = cluster_follower(0);
    uint64_t applied = status_of(away).applied;
    group_crash(away);
    snapshot_write_past(applied);

    group_boot(away);
    snapshot_installed(away);
    assert_int_equal(cluster_said(away, "ship_started", NULL), 1);
    assert_int_equal(cluster_said(away, "installed", &line), 1);
    assert_true(snapshot_number(line, "index") > applied);

    away = snapshot_send_away(); /* checkpoints and compactions have gone on */
    group_boot(away);
    snapshot_installed(away);
}

static void (*tune_scene)(struct group_node *, struct replica_config *);

static void measure_disk(void *ctx, struct disk_wait *ret_wait)
{
    *ret_wait = sim_node_disk_wait(((struct group_node *)ctx)->machine);
}

static void tune_watched(struct group_node *node, struct replica_config *config)
{
    tune_scene(node, config);
    config->disk_wait = measure_disk;
}

static void watch_disks(void)
{
    tune_scene = cluster.tune;
    cluster.tune = tune_watched;
}

CLUSTER_TEST(a_member_whose_disk_hangs_does_not_keep_a_receiver_from_the_others, snapshot_set_up)
{
    watch_disks();
    snapshot_start(3);
    struct group_node *away = snapshot_send_away(), *sick = cluster_leader();

    sim_node_disk_faults(sick->machine, &(struct sim_disk_faults){.stuck = true});
    group_boot(away);

    CLUSTER_UNTIL(status_of(away).installs == 1);
    CLUSTER_UNTIL(status_of(away).leader != sick->id);
    expect_done(ask_put(&client.a, away, "key", "x"));
}

CLUSTER_TEST(a_leader_hands_over_if_only_a_file_of_its_snapshots_hangs, snapshot_set_up)
{
    struct replica_take take;
    struct error e;

    watch_disks();
    snapshot_start(3);
    struct group_node *sick = cluster_leader(), *other = cluster_follower(0);

    assert_int_equal(snapshot_take(sick, &take, &e), 0);
    snapshot_write(1, 1, 9);
    sim_node_disk_faults(sick->machine,
                         &(struct sim_disk_faults){.file = "/node/spool/*", .file_us = SIM_DISK_HANGS});
    replica_compact(sick->replica);
    cluster_run_ms(7000);
    assert_ptr_equal(cluster_leader(), sick);
    cluster_run_ms(3000);

    assert_int_equal(cluster_said(sick, "disk_hangs file=spool", NULL), 1);
    assert_ptr_not_equal(cluster_leader(), sick);
    expect_done(ask_put(&client.a, other, "key", "x"));
}

static void start_five(void)
{
    watch_disks();
    snapshot_start(5);
}

static void cut_between(const struct group_node *a, const struct group_node *b)
{
    sim_net_cut(sim_network(cluster.sim), a->machine, b->machine, true);
    sim_net_cut(sim_network(cluster.sim), b->machine, a->machine, true);
}

/* The leader of five reaches the first two followers, and the log of the first hangs. Returns the second. */
static struct group_node *leave_the_leader_a_hanging_follower(bool others_live)
{
    struct group_node *leader = cluster_leader(), *healthy = cluster_follower(1);
    struct group_node *cut_off[] = {cluster_follower(2), cluster_follower(3)};

    sim_node_disk_faults(cluster_follower(0)->machine,
                         &(struct sim_disk_faults){.file = "/node/log/*", .file_us = SIM_DISK_HANGS});
    for (unsigned i = 0; i < 2; i++) {
        cut_between(leader, cut_off[i]);
        if (!others_live) {
            group_kill(cut_off[i]);
        }
    }
    ask_put(&client.b, leader, "key", "x");
    cluster_run_ms(10000);
    return healthy;
}

CLUSTER_TEST(a_leader_that_has_its_majority_only_with_a_hanging_follower_hands_over, snapshot_set_up)
{
    start_five();
    struct group_node *healthy = leave_the_leader_a_hanging_follower(true);

    assert_int_equal(cluster_said(NULL, "transfer to=", NULL), 1);
    assert_ptr_equal(cluster_leader(), healthy);
    expect_done(ask_put(&client.a, healthy, "key", "y"));
}

CLUSTER_TEST(a_leader_stays_if_no_node_has_a_majority_of_working_disks, snapshot_set_up)
{
    start_five();
    leave_the_leader_a_hanging_follower(false);

    assert_int_equal(cluster_said(NULL, "transfer to=", NULL), 0);
    assert_non_null(cluster_leader());
}

CLUSTER_TEST(a_leader_does_not_hand_over_to_a_voter_that_reaches_no_majority, snapshot_set_up)
{
    start_five();
    cut_between(cluster_follower(0), cluster_follower(1));
    leave_the_leader_a_hanging_follower(false);

    assert_int_equal(cluster_said(NULL, "transfer to=", NULL), 0);
    assert_non_null(cluster_leader());
}

CLUSTER_TEST(a_snapshot_of_another_cluster_is_refused, snapshot_set_up)
{
    struct manifest m = {.index = 100, .term = 1};
    struct error e;

    snapshot_start(3);
    struct replica *r = cluster.nodes[0].replica;
    memcpy(m.cluster_id, status_of(&cluster.nodes[0]).cluster_id, sizeof m.cluster_id);
    assert_int_equal(snapshot_receiver_check((struct context *)r, &m, &e), 0);
    m.cluster_id[3] ^= 1;
    assert_int_equal(snapshot_receiver_check((struct context *)r, &m, &e), Q_MISMATCH);
}

CLUSTER_TEST(a_snapshot_of_another_sqlite_is_refused_before_it_is_fetched, snapshot_set_up)
{
    struct manifest m = {.index = 100, .term = 1, .node = 2};
    struct error e;

    snapshot_start(3);
    struct replica *r = cluster.nodes[0].replica;
    memcpy(m.cluster_id, status_of(&cluster.nodes[0]).cluster_id, sizeof m.cluster_id);
    assert_int_equal(build_text(m.sqlite, 0, &e), 0);
    assert_int_equal(snapshot_receiver_check((struct context *)r, &m, &e), 0);
    size_t n = strlen(m.sqlite);
    snprintf(m.sqlite + n, sizeof m.sqlite - n, " ENABLE_NOTHING");
    assert_int_equal(snapshot_receiver_check((struct context *)r, &m, &e), Q_MISMATCH);
    assert_says(e.text, "index 100 of member 2");
    assert_says(e.text, "ENABLE_NOTHING");
    assert_int_equal(build_text(m.sqlite, 0, &e), 0);
    m.sqlite[0] = '9';
    assert_int_equal(snapshot_receiver_check((struct context *)r, &m, &e), Q_MISMATCH);
}

CLUSTER_TEST(the_log_waits_for_a_snapshot_transfer_that_is_under_way, snapshot_set_up)
{
    struct group_node *away = snapshot_under_way(4000, 1024 * 1024, 1);
    assert_string_equal(status_of(away).snapshot_transfer.role, "target");
    assert_false(status_of(away).ready);
    for (unsigned i = 0; i < 90 && status_of(away).installs == 0; i++) {
        snapshot_write(1, 10, i); /* of 4 KiB in the log: more than is kept for who is only away */
    }
    CLUSTER_UNTIL(status_of(away).installs == 1);
    assert_int_equal(cluster_said(away, "ship_resumed", NULL), 0);
    snapshot_settled();
}

CLUSTER_TEST(only_what_differs_travels, snapshot_set_up)
{
    const char *line;

    scene.rows = 6000;
    snapshot_start(3);
    snapshot_checkpointed(cluster_follower(0));     /* else it lacks what only its WAL had */
    struct group_node *away = snapshot_send_away(); /* a hundred rows were written again and again */
    group_boot(away);
    snapshot_installed(away);
    assert_int_equal(cluster_said(away, "installed", &line), 1);
    assert_true(snapshot_number(line, "bytes") > 3000000);
    assert_true(snapshot_number(line, "wire") * 10 < snapshot_number(line, "bytes"));
    assert_true(snapshot_number(line, "reused") * 10 > snapshot_number(line, "chunks") * 6);
}

CLUSTER_TEST(pages_that_change_during_a_transfer_are_sent_as_they_were, snapshot_set_up)
{
    struct group_node *away = snapshot_under_way(4000, 128 * 1024, 1), *leader = cluster_leader();

    snapshot_write(3001, 1000, 9);
    replica_compact(leader->replica);
    CLUSTER_UNTIL(snapshot_files(leader, "/node/spool/pages-") == 1);
    assert_int_equal(status_of(away).installs, 0);

    snapshot_installed(away);
    snapshot_scanned(away);
    assert_int_equal(cluster_said(leader, "image_taken", NULL), 1);
    assert_int_equal(snapshot_files(leader, "/node/chunks/"), 0);

    cluster_run_ms(SNAPSHOTS_SEND_MS + 2000);
    assert_int_equal(snapshot_files(leader, "/node/spool/pages-"), 0);
    assert_int_equal(snapshot_files(away, "/node/stage/db"), 0);
}

CLUSTER_TEST(a_snapshot_whose_pages_cannot_be_saved_is_taken_again, snapshot_set_up)
{
    struct group_node *away = snapshot_under_way(4000, 256 * 1024, 1), *leader = cluster_leader();
    struct env *env = sim_node_env(leader->machine);
    struct env_file *in_the_way;

    assert_int_equal(env_open(env, "/node/spool", ENV_CREATE, &in_the_way, NULL), 0);
    env_close(env, in_the_way);

    snapshot_write(3001, 1000, 9);
    replica_compact(leader->replica);
    CLUSTER_UNTIL(cluster_said(leader, "image_damaged", NULL) == 1);
    assert_int_equal(env_unlink(env, "/node/spool", NULL), 0);

    snapshot_installed(away);
    snapshot_scanned(away);
}

CLUSTER_TEST(a_member_catches_up_though_much_more_than_the_kept_log_is_written_meanwhile, snapshot_set_up)
{
    scene.keep_bytes = 128 * 1024;
    struct group_node *away = snapshot_under_way(4000, 128 * 1024, 1), *leader = cluster_leader();

    for (unsigned i = 0; i < 400; i++) {
        snapshot_write(1, 1, i); /* each takes 4 KiB of the log */
    }
    assert_int_equal(status_of(away).installs, 0);

    snapshot_installed(away);
    assert_int_equal(cluster_said(leader, "image_taken", NULL), 1);
    assert_int_equal(cluster_said(away, "installed", NULL), 1);
}

CLUSTER_TEST(a_backup_during_a_transfer_does_not_disturb_it, snapshot_set_up)
{
    struct group_node *away = snapshot_under_way(4000, 256 * 1024, 1), *leader = cluster_leader();
    struct replica_take take;
    struct error e;

    assert_int_equal(snapshot_take(leader, &take, &e), 0);

    snapshot_installed(away);
    assert_int_equal(cluster_said(away, "ship_resumed", NULL), 0);
}

CLUSTER_TEST(the_leader_may_change_in_the_middle, snapshot_set_up)
{
    struct group_node *away = snapshot_under_way(4000, 500 * 1024, 2);
    assert_int_equal(status_of(away).installs, 0);
    struct group_node *leader = cluster_leader();
    group_crash(leader);
    cluster_run_ms(3000);
    group_boot(leader);
    snapshot_installed(away);
    assert_true(cluster_said(away, "ship_resumed", NULL) >= 1);
}

CLUSTER_TEST(a_snapshot_transfer_goes_on_where_its_target_was_killed, snapshot_set_up)
{
    const char *line;

    struct group_node *away = snapshot_under_way(4000, 500 * 1024, 5);
    group_kill(away);
    group_boot(away);
    snapshot_installed(away);
    assert_int_equal(cluster_said(away, "installed", &line), 1);
    assert_true(snapshot_number(line, "reused") >= 5);
}

CLUSTER_TEST(a_full_disk_makes_it_wait, snapshot_set_up)
{
    scene.rows = 4000;
    snapshot_start(3);
    struct group_node *away = snapshot_send_away();
    sim_disk_capacity(away->machine, sim_disk_used(sim_node_disk(away->machine)) + 600 * 1024);
    group_boot(away);
    CLUSTER_UNTIL(cluster_said(away, "ship_waits", NULL) > 0);
    cluster_run_ms(10000);
    assert_int_equal(status_of(away).installs, 0);
    sim_disk_capacity(away->machine, 0);
    snapshot_installed(away);
}

CLUSTER_TEST(under_writes_that_never_end_it_converges, snapshot_set_up)
{
    scene.rows = 4000;
    scene.rate = 2 * 1024 * 1024;
    scene.keep_bytes = 128 * 1024;
    snapshot_start(3);
    struct group_node *away = snapshot_send_away();
    scene.write_always = true;
    group_boot(away);
    CLUSTER_UNTIL(status_of(away).installs >= 1 && status_of(away).ready);
    scene.write_always = false;
    CLUSTER_UNTIL(!client.d.asking);
    snapshot_settled();
    snapshot_scanned(away);
}

/* Taken for somebody else. */

CLUSTER_TEST(a_snapshot_that_is_taken_holds_all_that_was_applied, snapshot_set_up)
{
    struct replica_take first, second;
    struct error e;

    snapshot_start(3);
    struct group_node *node = cluster_follower(0);
    uint64_t applied = status_of(node).applied;
    assert_int_equal(snapshot_take(node, &first, &e), 0);
    assert_true(first.index >= applied);

    assert_int_equal(snapshot_take(node, &second, &e), 0);
    assert_int_equal(second.index, first.index); /* nothing was written meanwhile */
    assert_int_equal(cluster_said(node, "image_taken", NULL), 1);

    snapshot_write(1, 1, 9);
    cluster_settled();
    replica_compact(node->replica);
    cluster_run_ms(50000);
    assert_true(replica_touch_snapshot(node->replica, first.index, first.term));
    cluster_run_ms(50000);
    assert_int_equal(snapshot_files(node, "/node/spool/pages-"), 1);
    cluster_run_ms(15000);
    assert_int_equal(snapshot_files(node, "/node/spool/pages-"), 0);
    assert_int_equal(snapshot_files(node, "/node/chunks/"), 0);
    assert_false(replica_touch_snapshot(node->replica, first.index, first.term));
}

CLUSTER_TEST(a_backup_gets_its_snapshot_although_the_log_was_compacted_beyond_it, snapshot_set_up)
{
    struct replica_take first, second;
    struct error e;

    snapshot_start(1);
    assert_int_equal(snapshot_take(cluster_leader(), &first, &e), 0);
    snapshot_write_past(first.index);

    assert_int_equal(snapshot_take_at(cluster_leader(), first.index, &second, &e), 0);

    assert_int_equal(second.index, first.index);
    assert_int_equal(cluster_said(cluster_leader(), "image_taken", NULL), 1);
}

static void limit(struct group_node *node, uint64_t free)
{
    sim_disk_capacity(node->machine, sim_disk_used(sim_node_disk(node->machine)) + free);
}

CLUSTER_TEST(a_disk_without_room_for_a_copy_gives_a_backup_and_sends_a_snapshot, snapshot_set_up)
{
    struct replica_take take;
    struct error e;

    scene.rows = 8000;
    snapshot_start(3);
    struct group_node *away = snapshot_send_away(), *leader = cluster_leader();
    /* Twice: on a disk with little room the first write shortens the WAL. */
    for (unsigned i = 0; i < 6; i++) {
        limit(&cluster.nodes[i % 3], &cluster.nodes[i % 3] == away ? 1 << 30 : 1600 * 1024);
        if (i == 2) {
            cluster_run_ms(1100);
            snapshot_write(1, 10, 0);
        }
    }
    group_boot(away);
    snapshot_installed(away);

    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(snapshot_take(leader, &take, &e), 0);
        snapshot_write(1, 10, i);
    }
    assert_false(status_of(leader).disk_full);
}

/* A leader that is far away says late that a snapshot is needed. */
CLUSTER_TEST(what_is_staged_outlives_a_restart_on_a_slow_network, snapshot_set_up)
{
    const struct sim_net_faults slow = {.delay_min_us = 80000, .delay_max_us = 90000};

    struct group_node *away = snapshot_under_way(4000, 500 * 1024, 4);
    sim_net_set_faults(sim_network(cluster.sim), &slow);
    group_kill(away);
    group_boot(away);
    CLUSTER_UNTIL(strcmp(status_of(away).snapshot_transfer.state, "fetching") == 0);

    assert_true(status_of(away).snapshot_transfer.chunks_reused >= 4);
}

/* By a process that ended before it had a snapshot, and the next one needs none. */
CLUSTER_TEST(what_is_staged_in_vain_goes, snapshot_set_up)
{
    struct sim_inode *file;
    struct error e;

    snapshot_start(3);
    struct group_node *node = cluster_follower(0);
    struct sim_disk *disk = sim_node_disk(node->machine);
    group_kill(node);
    assert_int_equal(sim_disk_make_dir(disk, "/node/stage", &e), 0);
    assert_int_equal(sim_disk_open(disk, "/node/stage/db.sqlite", ENV_CREATE, &file, &e), 0);
    assert_int_equal(sim_disk_write(disk, file, 0, "some", 4, true, &e), 0);
    sim_disk_close(disk, file);
    assert_int_equal(snapshot_files(node, "/node/stage/db"), 1);
    group_boot(node);
    CLUSTER_UNTIL(snapshot_files(node, "/node/stage/db") == 0);
}

/* Runs until NODE is ready. It must then have what the leader had applied six seconds before. */
static void expect_ready_only_when_close(const struct group_node *node)
{
    enum { STEP_MS = 10, KEPT = 6000 / STEP_MS };
    uint64_t applied[KEPT];
    unsigned at = 0;

    for (unsigned i = 0; i < KEPT; i++) {
        applied[i] = status_of(cluster_leader()).applied;
    }
    for (; !status_of(node).ready; at++) {
        assert_true(at < 20 * KEPT);
        applied[at % KEPT] = status_of(cluster_leader()).applied;
        cluster_run_ms(STEP_MS);
    }
    assert_in_range(status_of(node).applied, applied[at % KEPT], UINT64_MAX);
}

CLUSTER_TEST(a_node_that_returns_is_not_ready_before_it_has_its_snapshot, snapshot_set_up)
{
    snapshot_start(3);
    struct group_node *away = snapshot_send_away();
    cluster_run_ms(6000);

    group_boot(away);

    CLUSTER_UNTIL(status_of(away).ready);
    assert_int_equal(status_of(away).installs, 1);
}

CLUSTER_TEST(a_node_is_not_ready_with_a_snapshot_that_has_become_old_on_its_way, snapshot_set_up)
{
    struct group_node *away = snapshot_under_way(SNAPSHOT_ROWS, 20000, 0);
    for (unsigned i = 0; status_of(away).snapshot_transfer.index == 0 || i < 40; i++) {
        expect_done(ask_put(&client.b, cluster_leader(), "key", "value"));
        cluster_run_ms(20);
    }
    assert_int_equal(status_of(away).installs, 0);
    sim_net_slow(sim_network(cluster.sim), away->machine, cluster_leader()->machine, 100000);

    expect_ready_only_when_close(away);
}
