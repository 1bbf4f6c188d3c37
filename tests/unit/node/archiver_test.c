/* The nodes of a whole cluster archive their log beside their backups, in virtual time: while they are
 * killed, while the directory is away, and while old backups are purged. */
#include "backup/format/archive_reader.h"
#include "backup/format/backup.h"
#include "backup/make/backup_turn.h"
#include "backup/make/backups.h"
#include "cluster/replica/committed_log.h"
#include "tests/sim/shared_store.h"
#include "tests/unit/cluster/cluster.h"
#include "tests/unit/errors.h"

enum { NODES = 3, LOG_EVERY_MS = 10000, DAY_MS = 86400000, KEEP_BYTES = 256 * 1024, VALUE_BYTES = 2000 };

static struct scene {
    struct shared_store store;
    struct env *env; /* of the store */
    struct shared_mount mounts[NODES];
    struct backups *backups[NODES];
    const char *dirs[NODES];
    uint64_t keep_bytes;
    uint8_t versions_held_back;
    struct error e;
} scene;

static void tune(struct group_node *node, struct replica_config *config)
{
    node->backup_role = BACKUP_ROLE_FOLLOWER;
    config->log_keep_bytes = scene.keep_bytes;
    config->versions_held_back = scene.versions_held_back;
    /* Fewer events in ten minutes. */
    config->heartbeat_ms = 250;
    config->election_ms = 1000;
}

static void on_log(void *ctx, const char *line)
{
    group_say(&cluster, "backups: %s", line);
    cluster.watch.said(cluster.watch.ctx, ctx, line);
}

static void start_backups(struct group_node *node)
{
    unsigned i = group_number(node);
    const struct backups_config config = {
        .env = sim_node_env(node->machine),
        .files_env = shared_store_mount(&scene.mounts[i], &scene.store, node->machine),
        .replica = node->replica,
        .dir = scene.dirs[i],
        .every_ms = DAY_MS,
        .log_every_ms = LOG_EVERY_MS,
        .keep = 7,
        .log = on_log,
        .ctx = node,
    };
    must(backups_new(&config, &scene.backups[i], &scene.e), &scene.e);
}

static void end_backups(const struct group_node *node)
{
    backups_free(scene.backups[group_number(node)]);
    scene.backups[group_number(node)] = NULL;
}

/* No time passes in between, so no last object is written. */
static void crash(struct group_node *node)
{
    end_backups(node);
    group_crash(node);
}

static void boot(struct group_node *node)
{
    group_boot(node);
    start_backups(node);
}

static void crash_all(void)
{
    for (unsigned i = 0; i < NODES; i++) {
        crash(&cluster.nodes[i]);
    }
}

static void boot_all(void)
{
    for (unsigned i = 0; i < NODES; i++) {
        boot(&cluster.nodes[i]);
    }
    cluster_settled();
}

static int set_up(void **state)
{
    cluster_new(5);
    scene = (struct scene){.store = {.machine = sim_node_new(cluster.sim, "store")},
                           .dirs = {"/b", "/b", "/b"},
                           .keep_bytes = KEEP_BYTES};
    scene.env = sim_node_boot(scene.store.machine);
    cluster.undisturbed = true;
    cluster.tune = tune;
    return 0;
}

static int tear_down(void **state)
{
    for (unsigned i = 0; i < cluster.count; i++) {
        end_backups(&cluster.nodes[i]);
    }
    sim_node_kill(scene.store.machine);
    return cluster_tear_down(state);
}

#define ARCHIVER_TEST(name) TEST_CASE_WITH(name, set_up, tear_down)

static void begin_cluster(void)
{
    group_init(&cluster, cluster.sim, NODES);
    for (unsigned i = 0; i < NODES; i++) {
        start_backups(&cluster.nodes[i]);
    }
    cluster_settled();
}

static void begin_with_backup(void)
{
    begin_cluster();
    CLUSTER_UNTIL(cluster_said(NULL, "backup_made", NULL) > 0);
}

/* The first one whose turn it is, as it sees it. */
static struct group_node *writer(void)
{
    for (unsigned i = 0; i < NODES; i++) {
        struct group_node *node = &cluster.nodes[i];
        struct replica_status status;

        if (group_alive(node) && (status = status_of(node), backup_turn_is_ours(node->replica, &status))) {
            return node;
        }
    }
    fail_msg("no node has the turn");
    return NULL;
}

/* Returns its index. */
static uint64_t put(size_t bytes)
{
    char value[VALUE_BYTES + 1] = "";

    memset(value, 'v', bytes);
    CLUSTER_UNTIL(cluster_leader() != NULL);
    expect_done(ask_put(&client.a, cluster_leader(), "key", value));
    return client.a.index;
}

static uint64_t write_for_seconds(unsigned seconds, size_t bytes)
{
    uint64_t index = 0;

    for (unsigned i = 0; i < seconds; i++) {
        index = put(bytes);
        cluster_run_ms(1000);
    }
    return index;
}

struct contents {
    unsigned backups;
    uint64_t oldest, newest; /* backups */
    uint64_t reach;          /* the last entry that follows the newest backup without a hole */
    size_t objects, ranges;
    struct archive_range first, last;
};

static uint64_t read_behind(const char *dir, const struct manifest *m)
{
    const struct archive_reader_config config = {.env = scene.env, .dir = dir, .backup = m};
    struct archive_reader *reader;
    struct archive_entry entry = {.index = m->index};
    uint64_t last = 0;

    must(archive_reader_open(&config, &reader, &scene.e), &scene.e);
    while (entry.index != 0) {
        last = entry.index;
        must(archive_reader_next(reader, &entry, &scene.e), &scene.e);
    }
    archive_reader_close(reader);
    return last;
}

static struct contents contents_of(const char *dir)
{
    struct archive_list list;
    struct backup *b;
    struct manifest m;

    must(backup_open(scene.env, dir, BACKUP_READ, &b, &scene.e), &scene.e);
    must(archive_list_read(scene.env, dir, &list, &scene.e), &scene.e);
    assert_true(b->catalog->count > 0);
    const struct catalog_entry *newest = &b->catalog->entry[b->catalog->count - 1];
    must(catalog_load(b->catalog, newest->index, newest->term, &m, &scene.e), &scene.e);
    struct contents c = {.backups = b->catalog->count,
                         .oldest = b->catalog->entry[0].index,
                         .newest = m.index,
                         .reach = read_behind(dir, &m),
                         .objects = list.objects,
                         .ranges = list.ranges};
    if (list.ranges > 0) {
        c.first = list.range[0];
        c.last = list.range[list.ranges - 1];
    }
    manifest_close(&m);
    archive_list_close(&list);
    backup_close(b);
    return c;
}

/* As quorate backup purge does it: a new backup, and a prune. */
static uint64_t purge(void)
{
    struct backup_prune prune = {.keep = 1};
    struct backup *b;
    struct manifest m;
    struct replica_status status = status_of(cluster_settled());

    must(backup_open(scene.env, "/b", BACKUP_WRITE, &b, &scene.e), &scene.e);
    must(catalog_load(b->catalog, b->catalog->entry[0].index, b->catalog->entry[0].term, &m, &scene.e),
         &scene.e);
    m.history = status.position.id;
    m.time_ms = status.position.time_ms;
    m.index = status.applied;
    m.term = status.term;
    memcpy(m.digest, status.digest, sizeof m.digest);
    must(catalog_save(b->catalog, &m, false, &scene.e), &scene.e);
    must(backup_prune(b, &prune, &scene.e), &scene.e);
    manifest_close(&m);
    backup_close(b);
    return status.applied;
}

ARCHIVER_TEST(writes_become_one_object_an_interval_and_none_while_nobody_writes)
{
    begin_with_backup();
    uint64_t last = write_for_seconds(30, 10);
    cluster_run_ms(LOG_EVERY_MS + 1000);
    struct contents c = contents_of("/b");
    assert_int_equal(c.reach, last);
    assert_in_range(c.objects, 3, 5);

    cluster_run_ms(3 * LOG_EVERY_MS);
    assert_int_equal(contents_of("/b").objects, c.objects);
    assert_int_equal(contents_of("/b").backups, 1);
}

ARCHIVER_TEST(an_idle_cluster_notices_that_its_backups_are_gone)
{
    begin_with_backup();
    uint64_t last = put(10);
    cluster_run_ms(3 * LOG_EVERY_MS);
    must(env_rename(scene.env, "/b", "/gone", &scene.e), &scene.e);

    cluster_run_ms(31 * LOG_EVERY_MS);
    assert_int_equal(contents_of("/b").reach, last);
    cluster_run_ms(31 * LOG_EVERY_MS);
    assert_int_equal(cluster_said(NULL, "backup_made", NULL), 2);
}

static void move(const char *from, const char *to)
{
    must(env_rename(scene.env, from, to, &scene.e), &scene.e);
}

/* Removes the object that AFTER others follow. */
static void lose_object(size_t after)
{
    char name[ARCHIVE_NAME_MAX], path[100];
    struct archive_list list;

    must(archive_list_read(scene.env, "/b", &list, &scene.e), &scene.e);
    assert_true(list.objects > after);
    archive_name_text(&list.object[list.objects - 1 - after], name);
    archive_list_close(&list);
    snprintf(path, sizeof path, "/b/log/%s", name);
    must(env_unlink(scene.env, path, &scene.e), &scene.e);
}

static void expect_no_hole(uint64_t last)
{
    cluster_run_ms(LOG_EVERY_MS + 2000);
    assert_int_equal(contents_of("/b").reach, last);
    assert_int_equal(contents_of("/b").ranges, 1);
}

ARCHIVER_TEST(what_an_empty_mount_point_took_is_archived_again_when_the_storage_is_back)
{
    begin_with_backup();
    write_for_seconds(12, 10);
    move("/b", "/mounted");
    must(env_make_dir(scene.env, "/b", &scene.e), &scene.e);
    write_for_seconds(25, 10);
    move("/b", "/local");
    move("/mounted", "/b");

    expect_no_hole(write_for_seconds(15, 10));
}

ARCHIVER_TEST(storage_that_is_set_back_gets_its_entries_again_also_while_nobody_writes)
{
    begin_with_backup();
    write_for_seconds(25, 10);
    lose_object(0);
    uint64_t last = write_for_seconds(15, 10);
    expect_no_hole(last);

    cluster_run_ms(3 * LOG_EVERY_MS);
    lose_object(0);
    cluster_run_ms(LOG_EVERY_MS);
    expect_no_hole(last);
    assert_int_equal(contents_of("/b").backups, 1);
}

ARCHIVER_TEST(a_file_that_is_deleted_from_the_archive_is_named_as_a_hole_and_a_backup_follows)
{
    begin_with_backup();
    write_for_seconds(35, 10);
    lose_object(1);

    uint64_t last = write_for_seconds(20, 10);
    cluster_run_ms(LOG_EVERY_MS);
    assert_true(cluster_said(NULL, "archive_hole", NULL) > 0);
    assert_int_equal(contents_of("/b").backups, 2);
    assert_int_equal(contents_of("/b").reach, last);
}

ARCHIVER_TEST(deleted_chunks_and_manifests_are_replaced_by_one_backup_each)
{
    uint64_t index;

    begin_with_backup();
    write_for_seconds(2, 10);
    move("/b/chunks", "/chunks");
    cluster_run_ms(3 * LOG_EVERY_MS);
    must(backup_check_newest(scene.env, "/b", &index, &scene.e), &scene.e);
    assert_int_equal(cluster_said(NULL, "backup_damaged", NULL), 1);

    move("/b/manifests", "/manifests");
    cluster_run_ms(3 * LOG_EVERY_MS);
    must(backup_check_newest(scene.env, "/b", &index, &scene.e), &scene.e);
    assert_int_equal(cluster_said(NULL, "backup_made", NULL), 3);
}

/* Returns the node that had the turn. It is down, and the others have dropped the entries that it needs. */
static struct group_node *leave_writer_behind(void)
{
    begin_with_backup();
    write_for_seconds(2, 10);
    struct group_node *away = writer();
    crash(away);
    for (unsigned i = 0; i < 300; i++) {
        put(VALUE_BYTES);
        cluster_run_ms(250);
    }
    return away;
}

ARCHIVER_TEST(a_node_that_returns_by_a_snapshot_leaves_no_hole)
{
    struct group_node *away = leave_writer_behind();

    cluster_run_ms(350); /* so that it looks at the archive before the next tick of the present writer */
    boot(away);
    for (unsigned i = 0; i < 60; i++) {
        put(10);
        cluster_run_ms(30);
    }

    expect_no_hole(write_for_seconds(5, 10));
    assert_true(status_of(away).installs > 0);
    assert_ptr_equal(writer(), away);
    assert_int_equal(cluster_said(NULL, "archive_hole", NULL), 0);
    assert_int_equal(contents_of("/b").backups, 1);
}

ARCHIVER_TEST(a_node_that_lacks_entries_waits_for_the_others_also_while_they_restart)
{
    struct group_node *away = leave_writer_behind();
    struct group_node *others[] = {&cluster.nodes[(group_number(away) + 1) % NODES],
                                   &cluster.nodes[(group_number(away) + 2) % NODES]};
    struct replica_status status;

    end_backups(others[0]);
    end_backups(others[1]);
    put(10);
    group_boot(away);
    CLUSTER_UNTIL(
        (status = status_of(away), status.installs > 0 && backup_turn_is_ours(away->replica, &status)));

    group_kill(others[0]);
    group_kill(others[1]);
    start_backups(away);
    cluster_run_ms(2000);
    boot(others[0]);
    boot(others[1]);
    cluster_settled();

    expect_no_hole(write_for_seconds(5, 10));
    assert_int_equal(cluster_said(NULL, "archive_hole", NULL), 0);
}

/* Purges, and lets the log of NODE drop the entry after that. */
static void purge_and_drop_next_entry(const struct group_node *node)
{
    uint64_t index = purge();

    for (unsigned i = 0; i < 4; i++) {
        put(10);
        cluster_run_ms(50);
    }
    replica_keep_log(node->replica, UINT64_MAX, UINT64_MAX);
    replica_compact(node->replica);
    CLUSTER_UNTIL(!replica_is_compacting(node->replica));
    assert_true(status_of(node).log_first > index + 1);
}

/* Returns a node that has restarted, has the turn, and lacks the first entry after a purge. The archive is
 * empty. The other nodes have that entry, and run no archiver. */
static struct group_node *return_to_empty_archive(void)
{
    struct replica_status status;

    begin_with_backup();
    write_for_seconds(2, 10);
    struct group_node *away = writer();
    for (unsigned i = 0; i < NODES; i++) {
        end_backups(&cluster.nodes[i]);
        replica_keep_log(cluster.nodes[i].replica, 0, 0);
    }
    cluster_run_ms(100);
    purge_and_drop_next_entry(away);
    assert_int_equal(contents_of("/b").objects, 0);
    CLUSTER_UNTIL((status = status_of(away), backup_turn_is_ours(away->replica, &status)));
    start_backups(away);
    return away;
}

ARCHIVER_TEST(a_node_that_starts_after_a_purge_lets_the_others_archive_what_it_lacks)
{
    const struct group_node *away = return_to_empty_archive();
    uint64_t purged = contents_of("/b").oldest;

    cluster_run_ms(3000);
    for (unsigned i = 0; i < NODES; i++) {
        if (&cluster.nodes[i] != away) {
            start_backups(&cluster.nodes[i]);
        }
    }

    expect_no_hole(write_for_seconds(5, 10));
    assert_int_equal(contents_of("/b").first.first, purged + 1);
    assert_int_equal(contents_of("/b").backups, 1);
}

ARCHIVER_TEST(a_hole_just_after_a_purge_is_logged_also_by_a_node_that_starts)
{
    return_to_empty_archive();

    write_for_seconds(20, 10);

    assert_int_equal(cluster_said(NULL, "archive_hole", NULL), 1);
    assert_int_equal(contents_of("/b").backups, 2);
}

ARCHIVER_TEST(the_wait_for_other_nodes_ends_though_prunes_move_the_entry_that_is_needed)
{
    const struct group_node *away = return_to_empty_archive();

    for (unsigned i = 0; i < 3 && cluster_said(NULL, "archive_hole", NULL) == 0; i++) {
        purge_and_drop_next_entry(away);
        write_for_seconds(7, 10);
    }

    assert_int_equal(cluster_said(NULL, "archive_hole", NULL), 1);
    assert_int_equal(contents_of("/b").ranges, 1);
}

ARCHIVER_TEST(each_object_has_the_digest_after_its_last_entry_while_clients_write)
{
    struct archive_object o = {.first = 0};
    struct archive_list list;

    scene.keep_bytes = 16 * KEEP_BYTES;
    begin_with_backup();
    for (unsigned i = 0; i < 3; i++) {
        cluster_run_ms(LOG_EVERY_MS + 1000);
        for (uint64_t end_us = sim_now_us(cluster.sim) + SECOND * 6 / 10; sim_now_us(cluster.sim) < end_us;) {
            put(10 + client.a.index % 2);
            cluster_run_ms(3);
        }
    }
    cluster_run_ms(LOG_EVERY_MS + 1000);

    must(archive_list_read(scene.env, "/b", &list, &scene.e), &scene.e);
    for (size_t i = 0; i < list.objects; i++) {
        must(archive_load(scene.env, "/b", &list.object[i], &o, &scene.e), &scene.e);
        assert_int_not_equal(o.end_sum, 0);
    }
    assert_int_equal(o.last, client.a.index);
    assert_int_equal(o.end_sum, archive_digest_sum(status_of(cluster_leader()).digest));
    archive_object_close(&o);
    archive_list_close(&list);
}

ARCHIVER_TEST(power_losses_of_leader_and_writer_leave_no_hole_and_cost_15_seconds_at_most)
{
    enum { SECONDS = 85 };
    struct {
        uint64_t index, at_us;
    } acknowledged[SECONDS];
    struct group_node *down = NULL;

    scene.keep_bytes = 4 * KEEP_BYTES;
    begin_with_backup();
    for (unsigned i = 0; i < SECONDS; i++) {
        acknowledged[i].index = put(VALUE_BYTES);
        acknowledged[i].at_us = sim_now_us(cluster.sim);
        if (i % 10 == 9) {
            down = i % 20 == 9 ? writer() : cluster_leader();
            crash(down);
        } else if (i % 10 == 2 && down != NULL) {
            boot(down);
        }
        cluster_run_ms(1000);
        uint64_t reach = contents_of("/b").reach;
        for (unsigned k = 0; k <= i && acknowledged[k].at_us + 15 * SECOND < sim_now_us(cluster.sim); k++) {
            assert_true(acknowledged[k].index <= reach);
        }
    }
    assert_int_equal(contents_of("/b").ranges, 1);
    assert_int_equal(contents_of("/b").backups, 1);
}

ARCHIVER_TEST(the_next_writer_still_has_the_entries_that_a_lost_one_had_not_archived)
{
    begin_with_backup();
    write_for_seconds(1, 10);
    uint64_t archived = contents_of("/b").reach, last = 0;
    for (unsigned i = 0; i < 80; i++) { /* more than two segments, so there are compactions */
        last = put(VALUE_BYTES);
    }
    cluster_run_ms(500);
    assert_int_equal(contents_of("/b").reach, archived);

    crash(writer());
    cluster_run_ms(4000);
    assert_int_equal(contents_of("/b").reach, last);
    assert_int_equal(contents_of("/b").backups, 1);
}

ARCHIVER_TEST(a_node_that_stops_writes_a_last_object)
{
    begin_with_backup();
    write_for_seconds(2, 10);
    uint64_t last = put(10);
    cluster_settled();
    assert_true(contents_of("/b").reach < last);

    end_backups(writer());
    cluster_run_ms(100);
    assert_int_equal(contents_of("/b").reach, last);
}

ARCHIVER_TEST(a_directory_that_is_away_for_a_while_gets_all_entries_later)
{
    begin_with_backup();
    scene.store.away = true;
    uint64_t last = write_for_seconds(100, VALUE_BYTES);
    assert_true(cluster_said(NULL, "archive_failed", NULL) > 0);

    scene.store.away = false;
    cluster_run_ms(5000);
    assert_int_equal(contents_of("/b").reach, last);
    assert_int_equal(contents_of("/b").backups, 1);
    assert_true(cluster_said(NULL, "archive_resumed", NULL) > 0);
}

ARCHIVER_TEST(after_ten_minutes_without_the_directory_the_hole_is_named_and_a_backup_follows)
{
    char hole[100];
    const char *line;

    scene.keep_bytes = KEEP_BYTES / 4;
    begin_with_backup();
    write_for_seconds(LOG_EVERY_MS / 1000 + 1, 10);
    scene.store.away = true;
    for (unsigned i = 0; i < 150; i++) {
        put(VALUE_BYTES);
        cluster_run_ms(4000);
    }
    assert_true(status_of(cluster_leader()).log_first > client.a.index / 3);

    scene.store.away = false;
    write_for_seconds(55, 10); /* a backup that met the lock of another node is tried again */
    cluster_run_ms(LOG_EVERY_MS);
    struct contents c = contents_of("/b");
    assert_int_equal(c.ranges, 2);
    assert_int_equal(c.reach, client.a.index);
    assert_true(c.newest + 1 >= c.last.first);
    snprintf(hole, sizeof hole, "first=%llu ", (unsigned long long)c.first.last + 1);
    assert_true(cluster_said(NULL, "archive_hole", &line) > 0);
    assert_says(line, hole);
}

ARCHIVER_TEST(a_node_without_the_directory_passes_the_turn_on)
{
    scene.dirs[0] = scene.dirs[1] = "/not/mounted";
    begin_cluster();
    if (cluster_leader()->id != 3) {
        assert_int_equal(cluster_transfer(cluster_leader(), 3).code, Q_OK);
        CLUSTER_UNTIL(cluster_leader() == &cluster.nodes[2]);
        cluster_settled();
    }

    uint64_t last = write_for_seconds(10, 10);
    cluster_run_ms(LOG_EVERY_MS);
    assert_int_equal(contents_of("/b").reach, last);
    assert_true(cluster_said(NULL, "backup_failed", NULL) > 0);
}

ARCHIVER_TEST(the_others_learn_that_a_node_declines_though_its_first_frame_is_lost)
{
    struct replica *declining, *other;

    group_init(&cluster, cluster.sim, NODES);
    cluster_settled();
    declining = cluster.nodes[0].replica;
    other = cluster.nodes[1].replica;
    sim_net_set_faults(sim_network(cluster.sim), &(struct sim_net_faults){.drop = 1000000});
    backup_roles_decline(declining, true);
    cluster_run_ms(10);
    sim_net_set_faults(sim_network(cluster.sim), &(struct sim_net_faults){.drop = 0});
    cluster_run_ms(1000);
    assert_int_equal(backup_roles_of(other, 1), BACKUP_ROLE_FOLLOWER);

    backup_roles_decline(declining, true);
    cluster_run_ms(100);

    assert_int_equal(backup_roles_of(other, 1), BACKUP_ROLE_NONE);
}

ARCHIVER_TEST(a_node_whose_own_connections_are_silent_loses_the_turn)
{
    begin_with_backup();
    const struct group_node *silent = writer();
    const uint64_t end_us = sim_now_us(cluster.sim) + 15 * (uint64_t)SECOND;

    do { /* before each event, so that no new connection gets through its handshake */
        for (unsigned i = 0; i < NODES; i++) {
            sim_net_silence(sim_network(cluster.sim), silent->machine, cluster.nodes[i].machine, false);
        }
    } while (cluster_step(end_us));

    unsigned others = 0;
    for (unsigned i = 0; i < NODES; i++) {
        const struct group_node *node = &cluster.nodes[i];
        const struct replica_status status = status_of(&cluster.nodes[i]);

        others += node != silent && backup_turn_is_ours(node->replica, &status);
    }
    assert_int_equal(others, 1);
}

ARCHIVER_TEST(with_a_directory_for_each_machine_each_turn_begins_with_a_backup)
{
    scene.dirs[0] = "/1";
    scene.dirs[1] = "/2";
    scene.dirs[2] = "/3";
    begin_with_backup();
    write_for_seconds(5, 10);
    crash(writer());

    uint64_t last = write_for_seconds(5, 10);
    cluster_run_ms(LOG_EVERY_MS);
    assert_int_equal(contents_of(scene.dirs[group_number(writer())]).reach, last);
    assert_int_equal(cluster_said(NULL, "archive_hole", NULL), 0);
}

ARCHIVER_TEST(entries_from_before_a_purge_are_not_archived_after_it)
{
    begin_with_backup();
    write_for_seconds(15, 10);

    uint64_t index = purge();
    uint64_t last = write_for_seconds(1, 10);
    for (unsigned i = 0; i <= LOG_EVERY_MS / 100; i++) {
        cluster_run_ms(100);
        assert_true(contents_of("/b").objects == 0 || contents_of("/b").first.first == index + 1);
    }
    assert_int_equal(contents_of("/b").reach, last);

    index = purge();
    crash_all();
    boot_all();
    cluster_run_ms(LOG_EVERY_MS);
    assert_int_equal(contents_of("/b").first.first, index + 1);
    assert_int_equal(contents_of("/b").backups, 1);
    assert_int_equal(cluster_said(NULL, "archive_hole", NULL), 0);
}

ARCHIVER_TEST(an_object_that_arrives_just_after_a_purge_is_cut_by_its_writer)
{
    char name[ARCHIVE_NAME_MAX], path[100];
    struct archive_list list;

    begin_with_backup();
    write_for_seconds(1, 10);
    uint64_t last = put(10);
    for (unsigned i = 0; i < 60 && contents_of("/b").reach < last; i++) {
        cluster_run_ms(1000);
    }
    must(archive_list_read(scene.env, "/b", &list, &scene.e), &scene.e);
    archive_name_text(&list.object[list.objects - 1], name);
    archive_list_close(&list);
    snprintf(path, sizeof path, "/b/log/%s", name);
    must(env_rename(scene.env, path, "/on-its-way", &scene.e), &scene.e);
    purge();
    must(env_rename(scene.env, "/on-its-way", path, &scene.e), &scene.e);

    cluster_run_ms(LOG_EVERY_MS + 1000);
    assert_int_equal(contents_of("/b").objects, 0);
}

static void compact_on(const struct group_node *node)
{
    replica_compact(node->replica);
    CLUSTER_UNTIL(!replica_is_compacting(node->replica));
}

ARCHIVER_TEST(a_compaction_on_all_nodes_leaves_no_hole_while_none_archives)
{
    begin_with_backup();
    write_for_seconds(1, 10);
    cluster_run_ms(LOG_EVERY_MS);
    scene.store.away = true;
    write_for_seconds(15, VALUE_BYTES);

    for (unsigned i = 0; i < NODES; i++) {
        compact_on(&cluster.nodes[i]);
    }
    scene.store.away = false;

    expect_no_hole(write_for_seconds(5, 10));
    assert_int_equal(cluster_said(NULL, "archive_hole", NULL), 0);
}

ARCHIVER_TEST(a_compaction_for_a_purge_does_not_wait_for_the_archive)
{
    begin_with_backup();
    write_for_seconds(1, 10);
    uint64_t first = put(10);
    write_for_seconds(1, 10);

    for (unsigned i = 0; i < NODES; i++) {
        while (replica_wipe_log(cluster.nodes[i].replica, first) != LOG_WIPE_NEEDS_COMPACTION) {
            put(10);
            cluster_run_ms(20);
        }
        compact_on(&cluster.nodes[i]);
        assert_true(status_of(&cluster.nodes[i]).log_first > first);
    }
    cluster_run_ms(LOG_EVERY_MS);
    assert_int_equal(contents_of("/b").reach, client.a.index);
    assert_int_equal(contents_of("/b").backups, 1);
}

ARCHIVER_TEST(new_rules_are_followed_by_a_backup)
{
    scene.versions_held_back = 1;
    begin_with_backup();
    put(10);
    uint8_t old_version = status_of(cluster_leader()).command_version;
    scene.versions_held_back = 0;
    crash_all();
    boot_all();

    write_for_seconds(10, 10);
    assert_true(status_of(cluster_leader()).command_version > old_version);
    assert_int_equal(contents_of("/b").backups, 2);
}

ARCHIVER_TEST(a_backup_of_another_sqlite_is_followed_by_a_new_one)
{
    struct backup *b;
    struct manifest m;

    begin_with_backup();
    cluster_run_ms(1000);
    crash_all();
    must(backup_open(scene.env, "/b", BACKUP_WRITE, &b, &scene.e), &scene.e);
    must(catalog_load(b->catalog, b->catalog->entry[0].index, b->catalog->entry[0].term, &m, &scene.e),
         &scene.e);
    m.sqlite[0] = '2';
    must(catalog_save(b->catalog, &m, false, &scene.e), &scene.e);
    manifest_close(&m);
    backup_close(b);

    boot_all();
    write_for_seconds(10, 10);
    assert_int_equal(contents_of("/b").backups, 2);
}

ARCHIVER_TEST(a_cluster_that_was_begun_anew_adds_nothing_to_the_archive_of_the_old_one)
{
    const char *line;

    begin_with_backup();
    uint64_t last = write_for_seconds(20, 10);
    cluster_run_ms(LOG_EVERY_MS);
    crash_all();
    for (unsigned i = 0; i < NODES; i++) {
        sim_disk_wipe(sim_node_disk(cluster.nodes[i].machine));
    }
    boot_all();

    cluster_run_ms(15000);
    assert_true(cluster_said(NULL, "archive_failed", &line) > 0);
    assert_says(line, "another cluster");
    assert_true(write_for_seconds(40, 10) > last);
    assert_int_equal(contents_of("/b").last.last, last);
}
