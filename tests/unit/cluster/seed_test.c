/* Directories of nodes that are made around a database. */
#include "cluster/directory/seed.h"

#include "cluster/directory/members.h"
#include "raft_glue/log/meta.h"
#include "storage/command/member_change.h"
#include "storage/engine/readers.h"
#include "tests/lib/apply_entry.h"
#include "tests/lib/sim.h"
#include "tests/unit/storage/behind.h"
#include "tests/unit/test.h"

enum { ENTRIES = 5, TERM = 3, RESULT_MAX = 64 * 1024 };

static struct scene {
    struct sim *sim;
    struct sim_node *node;
    struct env *env;
    struct store_position was; /* before it is founded */
    struct seed_config config;
    struct meta_state meta;
} scene;

static const struct peers_member members[] = {{1, "a:1"}, {2, "b:1"}, {3, "c:1"}};

static struct store *open_store(void)
{
    struct store_config config = {
        .path = "data/db.sqlite", .vfs = sim_node_vfs(scene.node), .readers = 1, .result_max = RESULT_MAX};
    struct store *store;
    struct error e;

    if (store_open(&config, &store, &e) != 0) {
        fail_msg("%s", e.text);
    }
    return store;
}

static void apply(struct store *store, uint64_t index, const struct buf *command)
{
    struct batch batch = {.index = index, .term = TERM, .commands = 1, .time_ms = 1000 * index};
    struct buf entry, results;
    struct error e;

    buf_init(&entry, SIZE_MAX);
    buf_init(&results, SIZE_MAX);
    batch_put_header(&entry, &batch);
    buf_put_blob(&entry, command->data, command->len);
    if (apply_entry(store, index, TERM, entry.data, entry.len, &results, &e) != 0) {
        fail_msg("%s", e.text);
    }
    buf_close(&entry);
    buf_close(&results);
}

/* A database that knows a member of its old cluster. */
static void make_database(void)
{
    struct store *store = open_store();
    struct member_change change = {MEMBER_ADMIT, 9, 77, MEMBER_AUTO, cursor_of("old:1", 5)};
    struct member found[4];
    struct buf command;
    struct error e;
    unsigned count;

    for (uint64_t index = 1; index <= ENTRIES; index++) {
        buf_init(&command, SIZE_MAX);
        command_put_member(&command, &change, 1);
        apply(store, index, &command);
        change.id++;
        change.address = cursor_of("next:1", 6);
        buf_close(&command);
    }
    assert_int_equal(readers_members(store_readers(store), found, 4, &count, &e), 0);
    assert_int_equal(count, 2);
    store_position(store, &scene.was);
    store_close(store);
}

static int set_up(void **state)
{
    struct error e;

    scene = (struct scene){.sim = sim_new(3)};
    scene.node = sim_node_new(scene.sim, "n");
    scene.env = sim_node_boot(scene.node);
    assert_int_equal(env_make_dir(scene.env, "data", &e), 0);
    assert_int_equal(env_sync_dir(scene.env, "/", &e), 0);
    make_database();
    scene.config = (struct seed_config){
        .env = scene.env,
        .dir = "data",
        .vfs = sim_node_vfs(scene.node),
        .id = 2,
        .members = members,
        .count = 3,
        .cluster_name = "orders",
        .result_max = RESULT_MAX,
        .origin = {1, 2, 3},
        .digest = scene.was.digest,
        .scan = true,
    };
    return 0;
}

static int tear_down(void **state)
{
    sim_node_kill(scene.node);
    sim_free(scene.sim);
    return 0;
}

static void found(struct store_position *ret_at)
{
    struct error e;

    if (seed_make(&scene.config, ret_at, &e) != 0 || meta_read(scene.env, "data", &scene.meta, &e) != 0) {
        fail_msg("%s", e.text);
    }
}

static void expect_refused(enum error_code code, const char *text)
{
    struct error e;

    assert_int_equal(seed_make(&scene.config, NULL, &e), code);
    assert_says(e.text, text);
    assert_int_equal(meta_read(scene.env, "data", &scene.meta, &e), Q_NOT_FOUND);
}

TEST_CASE_WITH(the_log_begins_behind_the_database, set_up, tear_down)
{
    struct store_position at;

    found(&at);

    assert_int_equal(at.index, ENTRIES);
    assert_int_equal(scene.meta.snapshot_index, ENTRIES);
    assert_int_equal(scene.meta.snapshot_term, TERM);
    assert_int_equal(scene.meta.log_first, ENTRIES + 1);
    assert_int_equal(scene.meta.term, TERM);
    assert_int_equal(scene.meta.node_id, 2);
    assert_true(scene.meta.founder);
}

TEST_CASE_WITH(a_new_cluster_may_have_another_sqlite, set_up, tear_down)
{
    struct store_position at;

    behind_run(sim_node_vfs(scene.node), "data/db.sqlite",
               "UPDATE quorate_state SET value = '3.39 ' || substr(value, 6) WHERE key = 'sqlite'");
    found(&at);
    store_close(open_store()); /* which is recorded now */
}

TEST_CASE_WITH(the_new_members_are_known_to_a_start_without_a_list, set_up, tear_down)
{
    struct members *list;
    struct store_position at;
    struct error e;

    found(&at);

    assert_int_equal(members_open(scene.env, "data", NULL, 0, &list, &e), 0);
    assert_int_equal(members_count(list), 3);
    assert_string_equal(members_at(list, 2)->address, "c:1");
    members_free(list);
}

TEST_CASE_WITH(the_old_members_are_forgotten_and_the_digest_is_right, set_up, tear_down)
{
    struct store_position at, again;
    struct error e;
    struct member rows[4];
    unsigned count = 99;

    found(&at);
    struct store *store = open_store();
    int listed = readers_members(store_readers(store), rows, 4, &count, &e),
        verified = store_verify(store, &e);
    store_position(store, &again);
    store_close(store);

    assert_int_equal(listed, 0);
    assert_int_equal(count, 0);
    assert_int_equal(verified, 0);
    assert_memory_equal(at.digest, again.digest, sizeof at.digest);
    assert_memory_not_equal(at.digest, scene.was.digest, sizeof at.digest);
}

TEST_CASE_WITH(everything_survives_a_power_loss_right_behind_it, set_up, tear_down)
{
    struct store_position at, again;
    struct error e;

    found(&at);
    sim_node_crash(scene.node);
    scene.env = sim_node_boot(scene.node);
    struct store *store = open_store();

    store_position(store, &again);
    assert_int_equal(again.index, at.index);
    assert_memory_equal(again.digest, at.digest, sizeof at.digest);
    assert_int_equal(meta_read(scene.env, "data", &scene.meta, &e), 0);
    store_close(store);
}

TEST_CASE_WITH(power_may_fail_at_any_point_without_making_half_a_node, set_up, tear_down)
{
    bool died;
    unsigned at;

    for (at = 1; at < 2000; at++) {
        struct store *store;
        struct error e;

        tear_down(state);
        set_up(state);
        sim_node_crash_in(scene.node, at);
        died = seed_make(&scene.config, NULL, &e) != 0;
        if (!died) {
            break;
        }
        scene.env = sim_node_boot(scene.node);
        if (meta_read(scene.env, "data", &scene.meta, &e) == 0) {
            struct store_position position;
            store = open_store();
            store_position(store, &position);
            assert_int_equal(position.index, ENTRIES);
            assert_int_equal(store_verify(store, &e), 0);
            store_close(store);
        }
    }
    assert_in_range(at, 10, 1999);
}

/* Chunks and pages are verified by then, so it is the digest that is wrong. */
TEST_CASE_WITH(a_wrong_digest_is_told_and_corrected_and_the_content_restored, set_up, tear_down)
{
    struct seed_notes notes = {.other_digest = false};
    struct store_position at;
    struct error e;

    behind_run(sim_node_vfs(scene.node), "data/db.sqlite",
               "CREATE TABLE t (a); UPDATE quorate_state SET value = NULL WHERE key = 'digest'");
    struct store *store = open_store();
    struct buf nothing;
    buf_init(&nothing, SIZE_MAX);
    assert_int_equal(apply_entry(store, ENTRIES + 1, TERM, NULL, 0, &nothing, &e), 0); /* saves the digest */
    store_close(store);
    behind_run(sim_node_vfs(scene.node), "data/db.sqlite", "INSERT INTO t VALUES (1)");
    scene.config.notes = &notes;

    found(&at);
    store = open_store();
    int verified = store_verify(store, &e);
    store_close(store);

    assert_int_equal(verified, 0);
    assert_true(notes.other_digest);
    assert_string_equal(notes.differing, "t");
}

TEST_CASE_WITH(a_list_without_the_node_is_refused, set_up, tear_down)
{
    scene.config.id = 4;
    expect_refused(Q_INVALID, "node id 4 is not in the list of members");
    scene.config.count = 0;
    expect_refused(Q_INVALID, "a cluster has 1 to");
}
