/* What a disk has that failed to sync, or lost power, and what the page cache shows. */
#include "storage/engine/checkpointer.h"
#include "tests/lib/sim.h"
#include "tests/unit/storage/kit.h"

enum { LIVES = 20, ENTRIES = 10 };

static void put_some(struct kit *k, unsigned entries)
{
    char key[20];

    for (unsigned i = 0; i < entries; i++) {
        snprintf(key, sizeof key, "key%u", (unsigned)kit_position(k).index);
        kit_put(k, "ns", key, "value");
    }
}

/* The node ends, and starts again. */
static void restart(struct kit *k, struct sim_node *node, void (*how)(struct sim_node *node))
{
    how(node);
    kit_stop(k);
    sim_node_boot(node);
    kit_start(k);
}

/* In the end of each life of a node the first ENTRIES entries are there, and right. */
static void live(void (*life)(struct kit *k, struct sim_node *node))
{
    for (uint64_t seed = 1; seed <= LIVES; seed++) {
        struct sim *sim = sim_new(seed);
        struct sim_node *node = sim_node_new(sim, "n");
        struct kit k;

        sim_node_boot(node);
        kit_open_at(&k, "/db", sim_node_vfs(node));
        life(&k, node);
        assert_int_equal(kit_position(&k).index, ENTRIES);
        kit_check(&k);
        sim_node_kill(node);
        kit_close(&k);
        sim_free(sim);
    }
}

static void fail_to_sync(struct kit *k, struct sim_node *node)
{
    uint64_t durable;
    struct error e;

    put_some(k, ENTRIES / 2 + 1);
    must(checkpointer_sync_wal(store_checkpointer(k->s), &e), &e);
    put_some(k, ENTRIES / 2 - 1);

    sim_node_disk_faults(node, &(struct sim_disk_faults){.sync_eio = 1000000});
    assert_int_not_equal(checkpointer_run(store_checkpointer(k->s), &durable, &e), 0);
    sim_node_disk_faults(node, &(struct sim_disk_faults){.sync_eio = 0});
    restart(k, node, sim_node_kill);
    assert_int_equal(kit_checkpoint(k), ENTRIES);
    restart(k, node, sim_node_crash);
}

TEST_CASE(a_wal_whose_sync_failed_is_made_to_last_before_it_is_used_again)
{
    live(fail_to_sync);
}

/* What is taken of a held file is given a good name: it must be the database, and stay so. */
static void hold_and_lose_the_wal(struct kit *k, struct sim_node *node)
{
    struct store_snapshot snapshot;
    struct error e;

    put_some(k, ENTRIES);
    must(checkpointer_hold(store_checkpointer(k->s), false, &snapshot, &e), &e);
    assert_int_equal(snapshot.position.index, ENTRIES);
    put_some(k, ENTRIES);
    sim_node_crash(node);
    kit_stop(k);
    (void)env_unlink(sim_node_boot(node), "/db-wal", NULL);
    restart(k, node, sim_node_kill);
}

TEST_CASE(a_held_file_alone_outlives_a_power_cut)
{
    live(hold_and_lose_the_wal);
}
