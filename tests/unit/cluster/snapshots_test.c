/* How snapshots are taken, kept and swept. The test plays store and log; files are on a simulated disk. */
#include "cluster/disk/snapshots.h"

#include <inttypes.h>

#include "base/whole_file.h"
#include "cluster/context/context.h"
#include "cluster/disk/compactor.h"
#include "cluster/disk/drain.h"
#include "storage/engine/checkpointer.h"
#include "storage/sqlite/page_sum.h"
#include "storage/sqlite/page_vfs.h"
#include "tests/lib/sim.h"
#include "tests/unit/test.h"

enum { PAGES = 64 * 21 }; /* 21 chunks: several pieces of work */

struct log {
    uint64_t first;
    unsigned busy; /* answers of Q_BUSY to come */
};

struct store {
    struct store_snapshot snapshot;
    unsigned busy, holds, releases;
    bool held;
};

static struct scene {
    struct sim *sim;
    struct sim_node *node;
    struct log log;
    struct member_files files;
    struct store store;
    struct snapshots *snapshots;
    uint64_t chunks_new; /* of the last one that was taken */
    unsigned done, failures, corrupt, damaged, fatal;
    enum error_code code;
    uint64_t swept, held_bytes; /* copied when the hold ended */
    uint64_t spare_bytes, room_bytes;
    bool disk_fails;
    struct context context;
    struct compactor compactor;
} scene;

uint64_t log_first(const struct log *l)
{
    return l->first;
}

int compaction_at(struct compaction *c, uint64_t index, struct consensus_snapshot *ret_snapshot,
                  struct error *e)
{
    if (scene.log.busy > 0) {
        scene.log.busy--;
        return error_set(e, Q_BUSY, "not yet");
    }
    *ret_snapshot = (struct consensus_snapshot){.index = index,
                                                .term = 3,
                                                .configuration_index = 1,
                                                .configuration = "members",
                                                .configuration_len = 7};
    return 0;
}

struct checkpointer *store_checkpointer(struct store *s)
{
    return (struct checkpointer *)s;
}

int checkpointer_hold(struct checkpointer *c, bool insists, struct store_snapshot *ret_snapshot,
                      struct error *e)
{
    struct store *s = (struct store *)c;

    assert_false(s->held);
    if (s->busy > 0) {
        s->busy--;
        return error_set(e, Q_BUSY, "a reader is in the way");
    }
    s->held = true;
    s->holds++;
    *ret_snapshot = s->snapshot;
    return 0;
}

void checkpointer_release(struct checkpointer *c)
{
    struct store *s = (struct store *)c;

    s->held = false;
    s->releases++;
    scene.held_bytes = scene.snapshots->progress.bytes_done;
}

void store_watch_pages(struct store *s, void (*watch)(void *ctx, uint64_t offset), void *ctx)
{
}

static void on_done(void *ctx, const struct error *failed)
{
    assert_false(scene.store.held);
    scene.code = failed != NULL ? failed->code : Q_OK;
    scene.failures += failed != NULL;
    scene.done += failed == NULL;
}

static uint64_t spare(void *ctx)
{
    return scene.spare_bytes;
}

static uint64_t room(void *ctx)
{
    return scene.room_bytes;
}

static void on_corrupt(void *ctx, const struct error *why)
{
    assert_says(why->text, "page 100 ");
    scene.corrupt++;
}

static void on_log(void *ctx, const char *line)
{
    static const char swept[] = "swept chunks=", chunks_new[] = " chunks_new=";
    const char *taken = strncmp(line, "image_taken ", 12) == 0 ? strstr(line, chunks_new) : NULL;

    scene.swept += strncmp(line, swept, strlen(swept)) == 0 ? strtoull(line + strlen(swept), NULL, 10) : 0;
    scene.damaged += strncmp(line, "image_damaged ", 14) == 0;
    scene.chunks_new = taken != NULL ? strtoull(taken + strlen(chunks_new), NULL, 10) : scene.chunks_new;
}

static void on_fatal(void *ctx, const struct error *why)
{
    scene.fatal++;
    scene.context.dead = true;
    if (!scene.disk_fails) {
        fail_msg("%s", why->text);
    }
}

static void open_snapshots(void)
{
    static const struct replica_config replica = {.dir = "/n", .log = on_log};
    const struct snapshots_config config = {
        .context = &scene.context, .spare = spare, .room = room, .done = on_done, .corrupt = on_corrupt};
    struct error e;

    static struct drain unused;
    unused.context = &scene.context;
    scene.context = (struct context){.config = &replica,
                                     .drain = &unused,
                                     .env = sim_node_env(scene.node),
                                     .id = 1,
                                     .info = {"c", "s"},
                                     .store = &scene.store,
                                     .files = &scene.files,
                                     .compactor = &scene.compactor,
                                     .fatal = on_fatal};
    assert_int_equal(snapshots_open(&config, &scene.snapshots, &e), 0);
}

/* Page NUMBER with a content of its own; SALT makes another one. */
static void write_page(uint64_t number, uint8_t salt)
{
    uint8_t page[PAGE_BYTES] = {salt, (uint8_t)number, (uint8_t)(number >> 8), 1};
    struct env *env = sim_node_env(scene.node);
    struct env_file *file;
    struct error e;

    page_sum_set(page, number);
    assert_int_equal(env_open(env, "/n/db", ENV_WRITE, &file, &e), 0);
    assert_int_equal(env_write(env, file, (number - 1) * PAGE_BYTES, page, sizeof page, &e), 0);
    env_close(env, file);
}

static int set_up(void **state)
{
    struct env_file *file;
    struct error e;

    scene = (struct scene){.sim = sim_new(5), .room_bytes = UINT64_MAX};
    scene.node = sim_node_new(scene.sim, "n");
    scene.store.snapshot = (struct store_snapshot){.position = {.index = 70, .term = 3},
                                                   .path = "/n/db",
                                                   .bytes = (uint64_t)PAGES * PAGE_BYTES,
                                                   .sqlite = "3"};
    scene.files.log = &scene.log;
    scene.log.first = 1;
    struct env *env = sim_node_boot(scene.node);
    assert_int_equal(env_make_dir(env, "/n", &e), 0);
    assert_int_equal(env_open(env, "/n/db", ENV_CREATE | ENV_WRITE, &file, &e), 0);
    env_close(env, file);
    for (uint64_t number = 1; number <= PAGES; number++) {
        write_page(number, 0);
    }
    open_snapshots();
    return 0;
}

static int tear_down(void **state)
{
    sim_node_kill(scene.node);
    snapshots_free(scene.snapshots);
    sim_free(scene.sim);
    return 0;
}

static void run_ms(uint64_t ms)
{
    for (uint64_t i = 0; i < ms; i += 50) {
        snapshots_tick(scene.snapshots);
        sim_run_until(scene.sim, sim_now_us(scene.sim) + 50000);
    }
}

static void want_and_run_ms(uint64_t ms)
{
    snapshots_request(scene.snapshots);
    run_ms(ms);
}

static void restart(uint64_t spare_bytes)
{
    sim_node_kill(scene.node);
    snapshots_free(scene.snapshots);
    sim_node_boot(scene.node);
    scene.spare_bytes = spare_bytes;
    open_snapshots();
}

TEST_CASE_WITH(the_file_is_held_only_for_the_first_step, set_up, tear_down)
{
    want_and_run_ms(2000);
    assert_int_equal(scene.done, 1);
    assert_int_equal(scene.store.releases, 1);
    assert_int_equal(scene.held_bytes, CHUNK_BATCH_MAX * CHUNK_BYTES);
    assert_false(scene.compactor.held);
    assert_int_equal(snapshots_find(scene.snapshots, 70)->index, 70);
    assert_int_equal(snapshots_find(scene.snapshots, 70)->chunks, 21);
    assert_null(snapshots_find(scene.snapshots, 71));
}

TEST_CASE_WITH(who_is_busy_is_asked_again, set_up, tear_down)
{
    scene.store.busy = 3;
    scene.log.busy = 2;
    snapshots_request(scene.snapshots);
    assert_true(snapshots_taking(scene.snapshots));
    run_ms(3000);
    assert_int_equal(scene.done, 1);
    assert_int_equal(scene.failures, 0);
    assert_int_equal(scene.store.holds, 3);
    assert_int_equal(scene.store.releases, 3);
}

TEST_CASE_WITH(a_reader_that_blocks_a_snapshot_is_reported_until_it_ends, set_up, tear_down)
{
    scene.store.busy = 1000;
    snapshots_request(scene.snapshots);
    run_ms(3000);
    assert_null(scene.snapshots->blocked);

    run_ms(5000);
    assert_says(scene.snapshots->blocked, "reader");

    scene.store.busy = 0;
    run_ms(3000);
    assert_null(scene.snapshots->blocked);
    assert_int_equal(scene.done, 1);
}

TEST_CASE_WITH(a_bad_page_ends_it_and_is_told, set_up, tear_down)
{
    struct error e;

    assert_int_equal(sim_disk_flip(sim_node_disk(scene.node), "/n/db", 99 * PAGE_BYTES + 7, 1, &e), 0);
    want_and_run_ms(2000);
    assert_int_equal(scene.corrupt, 1);
    assert_int_equal(scene.failures, 1);
    assert_int_equal(scene.code, Q_CORRUPT);
    assert_null(snapshots_find(scene.snapshots, 0));
    assert_int_equal(scene.store.releases, 1);
    assert_int_equal(in_place_counts(scene.snapshots->in_place).private_snapshots, 0);
}

TEST_CASE_WITH(a_take_that_is_called_off_lets_go, set_up, tear_down)
{
    snapshots_request(scene.snapshots);
    while (!scene.store.held) {
        assert_true(sim_step(scene.sim));
    }
    snapshots_cancel(scene.snapshots, true);
    run_ms(2000);
    assert_int_equal(scene.code, Q_CLOSED);
    assert_int_equal(scene.failures, 1);
    assert_int_equal(scene.store.releases, 1);
    assert_int_equal(scene.snapshots->phase, SNAPSHOTS_IDLE);
    assert_false(scene.snapshots->wanted);
}

static void run_until_released(void)
{
    while (scene.store.releases == 0) {
        assert_true(sim_step(scene.sim));
    }
}

TEST_CASE_WITH(a_snapshot_that_is_lost_while_it_is_named_is_taken_again_with_the_file_held, set_up, tear_down)
{
    sim_disk_capacity(scene.node, sim_disk_used(sim_node_disk(scene.node)));
    snapshots_request(scene.snapshots);
    run_until_released();

    in_place_before_write(scene.snapshots->in_place, 0);
    run_ms(2000);

    assert_int_equal(scene.done, 1);
    assert_int_equal(scene.failures, 0);
    assert_int_equal(scene.store.holds, 2);
}

TEST_CASE_WITH(the_log_is_kept_while_the_snapshot_for_a_member_is_named, set_up, tear_down)
{
    snapshots_request_for_member(scene.snapshots);
    run_until_released();
    assert_int_equal(snapshots_log_limit(scene.snapshots), 70);

    run_ms(2000);
    assert_int_equal(snapshots_log_limit(scene.snapshots), 70);
}

TEST_CASE_WITH(the_snapshot_files_of_an_earlier_release_are_deleted, set_up, tear_down)
{
    struct env *env = sim_node_env(scene.node);
    char name[CHUNK_HEX];
    struct error e;

    chunk_name_text(&(struct chunk_name){{1}}, name);
    assert_int_equal(env_make_dir(env, "/n/chunks", &e), 0);
    assert_int_equal(env_make_dir(env, "/n/manifests", &e), 0);
    assert_int_equal(whole_file_write(env, "/n/chunks", name, "QCK1", 4, &e), 0);
    assert_int_equal(whole_file_write(env, "/n/manifests", "7-1.manifest", "QRTMANI1", 8, &e), 0);

    restart(0);
    run_ms(1000);

    assert_int_equal(scene.swept, 1);
    assert_false(whole_file_is_there(env, "/n/chunks", name));
    assert_false(whole_file_is_there(env, "/n/manifests", "7-1.manifest"));
}

TEST_CASE_WITH(the_snapshot_of_a_dump_outlasts_a_sweep_but_not_a_purge, set_up, tear_down)
{
    struct env *env = sim_node_env(scene.node);
    uint64_t number;
    struct error e;

    assert_int_equal(in_place_add(scene.snapshots->in_place, "/n/db", CHUNK_BYTES, 0, &number, &e), 0);
    in_place_before_write(scene.snapshots->in_place, 0);
    want_and_run_ms(SNAPSHOTS_SEND_MS + 2000);
    assert_true(whole_file_is_there(env, "/n/spool", "pages-1"));

    assert_false(snapshots_drop(scene.snapshots));
    run_ms(1000);

    assert_true(snapshots_drop(scene.snapshots));
    assert_false(whole_file_is_there(env, "/n/spool", "pages-1"));
}

TEST_CASE_WITH(the_snapshot_of_a_replaced_file_stays_only_while_it_is_read, set_up, tear_down)
{
    want_and_run_ms(1000);
    assert_true(snapshots_keep(scene.snapshots, 70, 3, 600000));

    in_place_before_write(scene.snapshots->in_place, PAGE_VFS_WHOLE_FILE);

    for (unsigned i = 0; i < 3; i++) {
        run_ms(20000);
        assert_true(snapshots_keep(scene.snapshots, 70, 3, 0));
    }
    run_ms(31000);
    assert_false(snapshots_keep(scene.snapshots, 70, 3, 0));
}

TEST_CASE_WITH(an_idle_snapshot_goes_when_its_old_pages_take_more_room_than_is_left, set_up, tear_down)
{
    want_and_run_ms(1000);
    assert_true(snapshots_keep(scene.snapshots, 70, 3, 600000));
    scene.room_bytes = PAGE_BYTES;

    in_place_before_write(scene.snapshots->in_place, 0);
    run_ms(31000);
    assert_non_null(snapshots_find_exact(scene.snapshots, 70, 3));
    in_place_before_write(scene.snapshots->in_place, PAGE_BYTES);
    run_ms(31000);

    assert_null(snapshots_find_exact(scene.snapshots, 70, 3));
    assert_int_equal(in_place_counts(scene.snapshots->in_place).saved_bytes, 0);
}

TEST_CASE_WITH(a_disk_that_fails_is_told_also_when_the_take_was_called_off, set_up, tear_down)
{
    struct sim_disk_faults faults = {.read_eio = 1000000};

    scene.disk_fails = true;
    snapshots_request(scene.snapshots);
    sim_node_disk_faults(scene.node, &faults);
    while (sim_disk_counters(sim_node_disk(scene.node)).read_eio == 0) {
        assert_true(sim_step(scene.sim));
    }
    snapshots_cancel(scene.snapshots, false);
    run_ms(1000);
    assert_int_equal(scene.code, Q_IO);
    assert_int_equal(scene.fatal, 1);
}

TEST_CASE_WITH(a_snapshot_transfer_keeps_its_snapshot_and_the_log, set_up, tear_down)
{
    want_and_run_ms(1000);
    assert_int_equal(snapshots_log_limit(scene.snapshots), UINT64_MAX);
    for (unsigned i = 0; i < 10; i++) {
        assert_true(snapshots_send(scene.snapshots, 70, 3));
        run_ms(20000);
        assert_int_equal(snapshots_log_limit(scene.snapshots), 70);
    }
    run_ms(15000);
    assert_false(snapshots_send(scene.snapshots, 70, 3));
    assert_int_equal(snapshots_log_limit(scene.snapshots), UINT64_MAX);
}

TEST_CASE_WITH(a_snapshot_is_of_no_use_when_the_log_begins_behind_it, set_up, tear_down)
{
    want_and_run_ms(1000);
    scene.log.first = 71;
    assert_non_null(snapshots_find(scene.snapshots, 1));
    scene.log.first = 72;
    assert_null(snapshots_find(scene.snapshots, 1));
}

TEST_CASE_WITH(after_damage_no_cached_name_is_used, set_up, tear_down)
{
    struct error why = {.code = Q_CORRUPT, .text = "a chunk differs"};

    want_and_run_ms(1000);
    snapshots_damaged(scene.snapshots, 70, 3, &why);
    assert_int_equal(scene.damaged, 1);
    assert_null(snapshots_find(scene.snapshots, 0));

    scene.store.snapshot.position.index = 80;
    want_and_run_ms(1000);
    assert_int_equal(scene.done, 2);
    assert_int_equal(scene.chunks_new, 21);
    want_and_run_ms(1000);
    assert_int_equal(scene.chunks_new, 0);
}

/* Takes one of INDEX, which is kept for KEEP_MS. */
static void take_at(uint64_t index, uint64_t keep_ms)
{
    scene.store.snapshot.position.index = index;
    want_and_run_ms(500);
    assert_true(snapshots_keep(scene.snapshots, index, 3, keep_ms));
}

TEST_CASE_WITH(the_newest_is_found_that_a_log_follows, set_up, tear_down)
{
    take_at(30, 100000);
    take_at(50, 100000);
    take_at(40, 100000);
    assert_int_equal(snapshots_find(scene.snapshots, 1)->index, 50);
    scene.log.first = 51;
    assert_int_equal(snapshots_find(scene.snapshots, 50)->index, 50);
    assert_null(snapshots_find(scene.snapshots, 51));
    scene.log.first = 52;
    assert_null(snapshots_find(scene.snapshots, 1));
    assert_int_equal(snapshots_find_exact(scene.snapshots, 40, 3)->index, 40);
    assert_null(snapshots_find_exact(scene.snapshots, 40, 2));
}

TEST_CASE_WITH(the_one_that_would_go_first_makes_room, set_up, tear_down)
{
    for (uint64_t i = 1; i <= SNAPSHOTS_KEPT_MAX; i++) {
        take_at(i, i == 3 ? 50000 : 100000);
    }
    take_at(5, 0); /* it is there */
    for (uint64_t i = 1; i <= SNAPSHOTS_KEPT_MAX; i++) {
        assert_non_null(snapshots_find_exact(scene.snapshots, i, 3));
    }
    take_at(99, 0);
    assert_null(snapshots_find_exact(scene.snapshots, 3, 3));
    assert_non_null(snapshots_find_exact(scene.snapshots, 1, 3));
}

TEST_CASE_WITH(either_reason_keeps_it, set_up, tear_down)
{
    take_at(1, 0);
    assert_true(snapshots_send(scene.snapshots, 1, 3));
    assert_true(snapshots_keep(scene.snapshots, 1, 3, 50000));
    run_ms(40000);
    assert_true(snapshots_keep(scene.snapshots, 1, 3, 0)); /* for as long again */
    run_ms(49000);
    assert_non_null(snapshots_find_exact(scene.snapshots, 1, 3));
    run_ms(2000);
    assert_false(snapshots_keep(scene.snapshots, 1, 3, 50000));
    assert_false(snapshots_send(scene.snapshots, 1, 3));
}

TEST_CASE_WITH(the_log_is_kept_for_shipments_alone, set_up, tear_down)
{
    struct error why = {.code = Q_CORRUPT, .text = "a chunk differs"};

    take_at(10, 100000);
    take_at(20, 100000);
    take_at(30, 100000);
    assert_int_equal(snapshots_log_limit(scene.snapshots), UINT64_MAX);
    assert_true(snapshots_send(scene.snapshots, 20, 3));
    run_ms(10000);
    assert_true(snapshots_send(scene.snapshots, 30, 3));
    assert_int_equal(snapshots_log_limit(scene.snapshots), 20);
    run_ms(21000);
    assert_int_equal(snapshots_log_limit(scene.snapshots), 30);
    snapshots_damaged(scene.snapshots, 30, 3, &why);
    assert_int_equal(snapshots_log_limit(scene.snapshots), UINT64_MAX);
    assert_non_null(snapshots_find_exact(scene.snapshots, 20, 3));
}

/* Announces a change of the first PAGES pages, and reads the first chunk of the snapshot in place. */
static int change_and_read(unsigned pages)
{
    static uint8_t plain[CHUNK_BYTES];
    struct buf bytes = {.max = MANIFEST_BYTES_MAX};
    struct manifest m;
    struct error e;
    size_t n;

    for (unsigned i = 0; i < pages; i++) {
        in_place_before_write(scene.snapshots->in_place, (uint64_t)i * PAGE_BYTES);
    }
    TRY(in_place_manifest(scene.snapshots->in_place, 70, 3, &bytes, &m, &e));
    int rv = in_place_read(scene.snapshots->in_place, 70, 3, &m.chunk[0], plain, &n, &e);
    manifest_close(&m);
    buf_close(&bytes);
    return rv;
}

TEST_CASE_WITH(a_snapshot_in_place_takes_no_room_and_leaves_what_writes_need, set_up, tear_down)
{
    struct sim_disk *disk = sim_node_disk(scene.node);

    restart(1024 * 1024);
    uint64_t before = sim_disk_used(disk);
    sim_disk_capacity(scene.node, before + 3 * 1024 * 1024 + 100000);
    snapshots_request(scene.snapshots);
    run_ms(2000);

    assert_int_equal(sim_disk_used(disk), before);
    assert_int_equal(change_and_read(400), 0);
    assert_int_equal(change_and_read(600), Q_CORRUPT);
    assert_int_equal(sim_disk_used(disk), before);
}
