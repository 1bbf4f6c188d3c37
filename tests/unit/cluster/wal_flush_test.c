/* When the database's WAL is synced before a checkpoint needs it. The store is played by the test. */
#include "cluster/disk/wal_flush.h"

#include "storage/engine/checkpointer.h"
#include "tests/lib/sim.h"
#include "tests/unit/test.h"

struct store {
    struct store_shared shared;
    unsigned syncs, trims;
    bool failing;
};

struct store_shared *store_shared(struct store *s)
{
    return &s->shared;
}

struct checkpointer *store_checkpointer(struct store *s)
{
    return (struct checkpointer *)s;
}

int checkpointer_sync_wal(struct checkpointer *c, struct error *e)
{
    struct store *s = (struct store *)c;

    s->syncs++;
    return s->failing ? error_set(e, Q_IO, "the disk is gone") : 0;
}

int checkpointer_trim_wal(struct checkpointer *c, uint64_t keep_bytes, struct error *e)
{
    struct store *s = (struct store *)c;

    s->trims++;
    return 0;
}

static struct scene {
    struct sim *sim;
    struct sim_node *node;
    struct store store;
    struct context context;
    struct wal_flush flush;
    uint64_t applied;
    struct error failed;
} scene;

static void on_failed(void *ctx, const struct error *why)
{
    scene.failed = *why;
}

static int set_up(void **state)
{
    scene = (struct scene){.sim = sim_new(1)};
    scene.node = sim_node_new(scene.sim, "n");
    scene.context =
        (struct context){.env = sim_node_boot(scene.node), .store = &scene.store, .fatal = on_failed};
    wal_flush_init(&scene.flush, &scene.context, STORE_CHECKPOINT_DEFAULT);
    return 0;
}

static int tear_down(void **state)
{
    sim_node_kill(scene.node);
    sim_free(scene.sim);
    return 0;
}

static void grow(uint64_t wal)
{
    scene.store.shared.wal_bytes = wal;
    wal_flush_poll(&scene.flush, ++scene.applied);
}

static void settle(void)
{
    sim_run_until(scene.sim, sim_now_us(scene.sim) + 1000000);
}

TEST_CASE_WITH(the_wal_is_synced_after_each_part_of_it, set_up, tear_down)
{
    grow(WAL_FLUSH_BYTES - 1);
    settle();
    assert_int_equal(scene.store.syncs, 0);

    grow(WAL_FLUSH_BYTES);
    settle();
    grow(WAL_FLUSH_BYTES + 1);
    settle();
    assert_int_equal(scene.store.syncs, 1);

    grow(2 * (uint64_t)WAL_FLUSH_BYTES);
    settle();
    assert_int_equal(scene.store.syncs, 2);
}

TEST_CASE_WITH(small_entries_are_synced_in_larger_parts, set_up, tear_down)
{
    uint64_t entry = WAL_FLUSH_ENTRY_BYTES / 2, wal = 0;

    while (wal + entry < WAL_FLUSH_SMALL_BYTES) {
        grow(wal += entry);
    }
    settle();
    assert_int_equal(scene.store.syncs, 0);

    grow(wal + entry);
    settle();
    assert_int_equal(scene.store.syncs, 1);
}

TEST_CASE_WITH(one_sync_at_a_time, set_up, tear_down)
{
    for (unsigned i = 1; i <= 9; i++) {
        grow(i * (uint64_t)WAL_FLUSH_BYTES);
    }
    settle();

    assert_int_equal(scene.store.syncs, 1);
}

TEST_CASE_WITH(a_wal_that_began_anew_counts_from_its_beginning, set_up, tear_down)
{
    grow(9 * (uint64_t)WAL_FLUSH_BYTES);
    settle();

    grow(100);
    grow(WAL_FLUSH_BYTES);
    settle();

    assert_int_equal(scene.store.syncs, 2);
}

TEST_CASE_WITH(the_file_of_a_large_wal_is_cut_once_when_it_is_written_anew, set_up, tear_down)
{
    static const uint64_t sizes[] = {100, WAL_FLUSH_KEPT_BYTES, 0, 100, 200};
    static const unsigned trims[] = {0, 0, 0, 1, 1};

    for (unsigned i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        grow(sizes[i]);
        settle();
        assert_int_equal(scene.store.trims, trims[i]);
    }
}

TEST_CASE_WITH(a_sync_that_fails_is_told, set_up, tear_down)
{
    scene.store.failing = true;

    grow(WAL_FLUSH_BYTES);
    settle();

    assert_int_equal(scene.failed.code, Q_IO);
}
