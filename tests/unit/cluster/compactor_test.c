/* When the database is made durable, and what of the log is then let go. Log and store are played by the
 * test. */
#include "cluster/disk/compactor.h"

#include "cluster/disk/drain.h"
#include "storage/engine/checkpointer.h"
#include "tests/lib/sim.h"
#include "tests/unit/test.h"

enum { LOG_BYTES = 1000, WAL_BYTES = 500 };

struct log {
    uint64_t bytes;
    uint64_t per_index; /* bytes of an entry, from the last applicable one backwards */
};

struct consensus {
    struct consensus_status status;
    struct meta_state meta;
    struct member_files files;
    struct log log;
    unsigned compactions, tried;
    enum error_code refusal;
};

struct store {
    struct store_shared shared;
    uint64_t applied, durable; /* durable: by the last checkpoint */
    uint64_t wal_max;          /* 0: none */
    unsigned checkpoints;
    bool failing, full, read; /* read: a reader keeps the WAL as it is */
};

uint64_t log_file_bytes(const struct log *l)
{
    return l->bytes;
}

int consensus_compact(struct consensus *c, uint64_t index, uint64_t keep_from, struct error *e)
{
    assert_int_equal(keep_from, index + 1);
    c->tried++;
    if (c->refusal != Q_OK) {
        return error_set(e, c->refusal, "not now");
    }
    c->meta.snapshot_index = index;
    c->compactions++;
    return 0;
}

uint64_t log_index_within(const struct log *l, uint64_t bytes)
{
    return CONTAINER_OF(l, struct consensus, log)->status.applicable - bytes / l->per_index + 1;
}

struct store_shared *store_shared(struct store *s)
{
    return &s->shared;
}

struct checkpointer *store_checkpointer(struct store *s)
{
    return (struct checkpointer *)s;
}

bool store_wal_is_full(const struct store *s)
{
    return s->wal_max > 0 && s->shared.wal_bytes >= s->wal_max;
}

bool checkpointer_take_blocked_briefly(struct checkpointer *c)
{
    return false;
}

void drain_done(struct drain *d, const struct env_work *work)
{
}

int checkpointer_run(struct checkpointer *c, uint64_t *ret_index, struct error *e)
{
    struct store *s = (struct store *)c;

    s->checkpoints++;
    if (s->full) {
        return error_set(e, Q_NO_SPACE, "the disk is full");
    }
    if (s->failing) {
        return error_set(e, Q_IO, "the disk is gone");
    }
    s->shared.wal_bytes = s->read ? s->shared.wal_bytes : 0;
    s->durable = s->applied;
    *ret_index = s->durable;
    return 0;
}

static struct scene {
    struct sim *sim;
    struct sim_node *node;
    struct consensus consensus;
    struct store store;
    struct context context;
    struct compactor compactor;
    uint64_t connected;
    uint64_t log_bytes, keep_bytes; /* of the configuration */
    uint64_t limit, last;
    unsigned done, failures, finished;
    uint64_t done_at;
} scene;

void drain_run(struct drain *d, struct env_work *work, bool is_forced)
{
    assert_true(is_forced);
    env_run(scene.context.env, work);
}

static void on_done(void *ctx, uint64_t index, const struct error *failed)
{
    if (failed != NULL) {
        assert_int_equal(failed->code, Q_IO);
        scene.failures++;
    } else {
        scene.done++;
        scene.done_at = index;
    }
}

static uint64_t limit(void *ctx)
{
    return scene.limit;
}

static uint64_t last(void *ctx)
{
    return scene.last;
}

static void on_finished(void *ctx)
{
    scene.finished++;
}

static uint64_t connected_floor(void *ctx, uint64_t *ret_bytes)
{
    *ret_bytes = 7 * LOG_BYTES;
    return scene.connected;
}

static void renew(void)
{
    scene.consensus.status.meta = &scene.consensus.meta;
    scene.consensus.files.log = &scene.consensus.log;
    scene.context = (struct context){.env = sim_node_env(scene.node),
                                     .consensus = &scene.consensus,
                                     .raft = &scene.consensus.status,
                                     .files = &scene.consensus.files,
                                     .store = &scene.store};
    scene.compactor = (struct compactor){
        .context = &scene.context,
        .log_bytes = scene.log_bytes,
        .wal_bytes = WAL_BYTES,
        .keep_bytes = scene.keep_bytes,
        .limit = limit,
        .last = last,
        .connected_floor = connected_floor,
        .done = on_done,
    };
}

static int set_up(void **state)
{
    scene = (struct scene){.sim = sim_new(1)};
    scene.node = sim_node_new(scene.sim, "n");
    scene.log_bytes = LOG_BYTES;
    scene.keep_bytes = scene.limit = scene.last = scene.connected = UINT64_MAX;
    scene.consensus.log.per_index = 100;
    sim_node_boot(scene.node);
    renew();
    scene.store.applied = scene.consensus.status.applicable = 100;
    return 0;
}

static int tear_down(void **state)
{
    sim_node_kill(scene.node);
    sim_free(scene.sim);
    return 0;
}

static void poll(uint64_t floor)
{
    compactor_poll(&scene.compactor, scene.store.applied, floor);
}

static void settle(void)
{
    sim_run_until(scene.sim, sim_now_us(scene.sim) + 1000000);
}

static void poll_and_settle(uint64_t floor)
{
    poll(floor);
    settle();
}

TEST_CASE_WITH(nothing_happens_before_enough_has_come, set_up, tear_down)
{
    scene.consensus.log.bytes = LOG_BYTES - 1;
    scene.store.shared.wal_bytes = WAL_BYTES - 1;
    poll_and_settle(100);
    assert_int_equal(scene.store.checkpoints, 0);
}

TEST_CASE_WITH(nothing_happens_before_anything_is_applied, set_up, tear_down)
{
    scene.consensus.log.bytes = LOG_BYTES;
    scene.store.applied = 0;
    poll_and_settle(100);
    assert_int_equal(scene.store.checkpoints, 0);
}

TEST_CASE_WITH(a_grown_log_is_let_go_up_to_what_the_database_holds, set_up, tear_down)
{
    scene.consensus.log.bytes = LOG_BYTES;
    scene.consensus.status.applicable = 300;
    poll(200);
    assert_int_equal(scene.store.checkpoints, 0); /* not inside the call */
    settle();
    assert_int_equal(scene.store.checkpoints, 1);
    assert_int_equal(scene.done, 1);
    assert_int_equal(scene.done_at, 100);
    assert_int_equal(scene.consensus.meta.snapshot_index, 100);
}

TEST_CASE_WITH(a_grown_wal_is_enough, set_up, tear_down)
{
    scene.store.shared.wal_bytes = WAL_BYTES;
    poll_and_settle(100);
    assert_int_equal(scene.store.checkpoints, 1);
    assert_int_equal(scene.consensus.meta.snapshot_index, 100);
    poll_and_settle(100);
    assert_int_equal(scene.store.checkpoints, 1);
}

TEST_CASE_WITH(a_long_read_does_not_make_checkpoints_follow_each_other, set_up, tear_down)
{
    scene.store.read = true;
    for (unsigned i = 0; i < 10; i++) {
        scene.store.shared.wal_bytes += WAL_BYTES / 2;
        poll_and_settle(100);
    }
    assert_int_equal(scene.store.checkpoints, 4);

    scene.store.read = false;
    scene.store.shared.wal_bytes += 2 * WAL_BYTES;
    poll_and_settle(100);
    assert_int_equal(scene.store.shared.wal_bytes, 0);
    scene.store.shared.wal_bytes = WAL_BYTES;
    poll_and_settle(100);
    assert_int_equal(scene.store.checkpoints, 6);
}

TEST_CASE_WITH(checkpoints_behind_a_long_read_get_rarer_as_the_wal_grows, set_up, tear_down)
{
    scene.store.read = true;
    for (unsigned i = 0; i < 1000; i++) {
        scene.store.shared.wal_bytes += WAL_BYTES;
        poll_and_settle(100);
    }
    assert_in_range(scene.store.checkpoints, 10, 20);

    scene.store.read = false;
    scene.store.shared.wal_bytes += scene.store.shared.wal_bytes / 2; /* what the disk has to have room for */
    poll_and_settle(100);
    assert_int_equal(scene.store.shared.wal_bytes, 0);
}

TEST_CASE_WITH(a_full_wal_starts_a_checkpoint_but_not_one_with_each_entry, set_up, tear_down)
{
    scene.store.read = true;
    scene.store.shared.wal_bytes = scene.store.wal_max = WAL_BYTES / 2;

    poll(100);
    while (scene.compactor.busy) {
        sim_step(scene.sim);
    }
    poll(100);

    assert_int_equal(scene.store.checkpoints, 1);
    assert_false(scene.compactor.busy);
}

TEST_CASE_WITH(no_more_goes_than_every_member_has, set_up, tear_down)
{
    scene.consensus.log.bytes = LOG_BYTES;
    poll(40);
    poll_and_settle(90); /* one is under way, with the floor of its beginning */
    assert_int_equal(scene.consensus.meta.snapshot_index, 40);
    assert_int_equal(scene.store.checkpoints, 1);
}

TEST_CASE_WITH(no_more_goes_than_is_applicable, set_up, tear_down)
{
    scene.consensus.log.bytes = LOG_BYTES;
    scene.consensus.status.applicable = 70;
    poll_and_settle(90);
    assert_int_equal(scene.consensus.meta.snapshot_index, 70);
}

TEST_CASE_WITH(a_floor_that_does_not_move_costs_few_checkpoints, set_up, tear_down)
{
    scene.consensus.log.bytes = LOG_BYTES;
    for (unsigned i = 0; i < 10; i++) {
        poll_and_settle(0); /* a member has nothing */
    }
    assert_int_equal(scene.store.checkpoints, 1);
    assert_int_equal(scene.done + scene.consensus.tried, 0);

    scene.consensus.log.bytes = 2 * LOG_BYTES;
    poll_and_settle(60);
    assert_int_equal(scene.store.checkpoints, 2);
    assert_int_equal(scene.consensus.meta.snapshot_index, 60);
}

TEST_CASE_WITH(after_a_compaction_growth_counts_from_what_is_left, set_up, tear_down)
{
    scene.consensus.log.bytes = 10 * LOG_BYTES;
    poll_and_settle(50);
    scene.consensus.log.bytes = LOG_BYTES / 2; /* most of it is gone */
    poll_and_settle(100);
    assert_int_equal(scene.store.checkpoints, 1);

    scene.consensus.log.bytes = LOG_BYTES / 2 + LOG_BYTES;
    poll_and_settle(100);
    assert_int_equal(scene.store.checkpoints, 2);
}

TEST_CASE_WITH(what_is_refused_is_tried_again_later, set_up, tear_down)
{
    scene.consensus.log.bytes = LOG_BYTES;
    scene.consensus.refusal = Q_BUSY;
    poll_and_settle(100);
    assert_int_equal(scene.consensus.tried, 1);
    assert_int_equal(scene.done + scene.failures, 0);

    scene.consensus.refusal = Q_OK;
    scene.consensus.log.bytes = 2 * LOG_BYTES;
    poll_and_settle(100);
    assert_int_equal(scene.done, 1);
}

TEST_CASE_WITH(a_disk_that_fails_is_told, set_up, tear_down)
{
    scene.consensus.log.bytes = LOG_BYTES;
    scene.store.failing = true;
    poll_and_settle(100);
    assert_int_equal(scene.failures, 1);
    assert_int_equal(scene.consensus.tried, 0);
}

TEST_CASE_WITH(a_checkpoint_without_room_waits_until_it_is_told_to_try_again, set_up, tear_down)
{
    scene.store.shared.wal_bytes = WAL_BYTES;
    scene.store.full = true;
    for (unsigned i = 0; i < 3; i++) {
        poll_and_settle(100);
    }
    assert_int_equal(scene.store.checkpoints, 1);
    assert_int_equal(scene.failures + scene.done + scene.consensus.tried, 0);
    assert_true(scene.compactor.no_room);

    compactor_make_room(&scene.compactor, 100);
    settle();
    assert_int_equal(scene.store.checkpoints, 2);
    assert_true(scene.compactor.no_room);
    scene.store.full = false;
    compactor_make_room(&scene.compactor, 100);
    settle();
    assert_false(scene.compactor.no_room);
    assert_int_equal(scene.done_at, 100);
}

TEST_CASE_WITH(room_is_made_although_nothing_is_due, set_up, tear_down)
{
    compactor_make_room(&scene.compactor, 60);
    settle();
    assert_int_equal(scene.store.checkpoints, 1);
    assert_int_equal(scene.consensus.meta.snapshot_index, 60);
}

TEST_CASE_WITH(a_last_checkpoint_without_room_ends_and_is_no_failure, set_up, tear_down)
{
    scene.store.full = true;
    compactor_finish(&scene.compactor, on_finished, NULL);
    settle();
    assert_int_equal(scene.failures, 0);
    assert_int_equal(scene.finished, 1);
}

TEST_CASE_WITH(the_last_checkpoint_holds_everything, set_up, tear_down)
{
    compactor_finish(&scene.compactor, on_finished, NULL);
    assert_int_equal(scene.finished, 0);
    settle();
    assert_int_equal(scene.finished, 1);
    assert_int_equal(scene.store.durable, 100);
    assert_int_equal(scene.consensus.tried, 0); /* the log is closed by others now */
}

TEST_CASE_WITH(the_last_checkpoint_comes_after_the_one_that_is_under_way, set_up, tear_down)
{
    scene.consensus.log.bytes = LOG_BYTES;
    poll(100);
    while (scene.store.checkpoints == 0) {
        assert_true(sim_step(scene.sim));
    }
    scene.store.applied = 120; /* what it has not seen */
    compactor_finish(&scene.compactor, on_finished, NULL);
    settle();
    assert_int_equal(scene.finished, 1);
    assert_int_equal(scene.store.durable, 120);
}

TEST_CASE_WITH(after_a_failure_there_is_no_other_try, set_up, tear_down)
{
    scene.consensus.log.bytes = LOG_BYTES;
    scene.store.failing = true;
    poll(100);
    compactor_finish(&scene.compactor, on_finished, NULL);
    settle();
    assert_int_equal(scene.store.checkpoints, 1);
    assert_int_equal(scene.failures, 1);
    assert_int_equal(scene.finished, 1);
}

TEST_CASE_WITH(a_last_checkpoint_that_fails_is_told_and_ends, set_up, tear_down)
{
    scene.store.failing = true;
    compactor_finish(&scene.compactor, on_finished, NULL);
    settle();
    assert_int_equal(scene.failures, 1);
    assert_int_equal(scene.finished, 1);
}

TEST_CASE_WITH(a_log_that_is_too_long_goes_although_a_member_lacks_it, set_up, tear_down)
{
    scene.keep_bytes = 2 * LOG_BYTES;
    renew();
    scene.consensus.log.bytes = 2 * LOG_BYTES;
    poll_and_settle(10);
    assert_int_equal(scene.consensus.meta.snapshot_index, 10);

    scene.consensus.log.bytes = 4 * LOG_BYTES;
    poll_and_settle(10);
    assert_int_equal(scene.consensus.meta.snapshot_index, 80); /* the last 20 entries take what may be kept */
}

TEST_CASE_WITH(the_log_stays_for_a_snapshot_that_is_under_way, set_up, tear_down)
{
    scene.limit = 30;
    scene.consensus.log.bytes = LOG_BYTES;
    poll_and_settle(90);
    assert_int_equal(scene.consensus.meta.snapshot_index, 30);
}

TEST_CASE_WITH(a_snapshot_keeps_twice_as_much_log_and_not_more, set_up, tear_down)
{
    scene.keep_bytes = 2 * LOG_BYTES;
    scene.limit = 70;
    renew();
    scene.consensus.log.bytes = 6 * LOG_BYTES;
    poll_and_settle(100);
    assert_int_equal(scene.consensus.meta.snapshot_index, 70);

    scene.limit = 30;
    scene.consensus.status.applicable = 150;
    scene.store.applied = 150;
    scene.consensus.log.bytes = 9 * LOG_BYTES;
    poll_and_settle(100);
    assert_int_equal(scene.consensus.meta.snapshot_index,
                     110); /* the last 40 entries take twice what may be kept */
}

TEST_CASE_WITH(a_connected_member_keeps_more_log_but_not_all, set_up, tear_down)
{
    scene.keep_bytes = 2 * LOG_BYTES;
    scene.connected = 40;
    renew();
    scene.consensus.log.bytes = 9 * LOG_BYTES;
    poll_and_settle(10);
    assert_int_equal(scene.consensus.meta.snapshot_index, 40);

    scene.consensus.status.applicable = scene.store.applied = 150;
    scene.consensus.log.bytes = 14 * LOG_BYTES;
    poll_and_settle(10);
    assert_int_equal(scene.consensus.meta.snapshot_index, 80); /* the last 70 entries take what may be kept */
}

TEST_CASE_WITH(what_this_node_needs_itself_stays_however_long_it_is, set_up, tear_down)
{
    scene.keep_bytes = 2 * LOG_BYTES;
    scene.last = 30;
    renew();
    scene.consensus.log.bytes = 4 * LOG_BYTES;
    poll_and_settle(100);
    assert_int_equal(scene.consensus.meta.snapshot_index, 30);
}

TEST_CASE_WITH(nothing_is_started_while_checkpoints_do_nothing, set_up, tear_down)
{
    scene.compactor.held = true;
    scene.store.shared.wal_bytes = WAL_BYTES;
    poll(100);
    compactor_make_room(&scene.compactor, 100);
    settle();
    assert_int_equal(scene.store.checkpoints, 0);

    scene.compactor.held = false;
    poll_and_settle(100);
    assert_int_equal(scene.store.checkpoints, 1);
}
