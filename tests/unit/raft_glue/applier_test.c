/* Committed entries go to the store in order, and their results come back; those for which the disk has no
 * room wait. */
#include "raft_glue/applier.h"

#include <sqlite3.h>
#include <unistd.h>

#include "tests/lib/sim.h"
#include "tests/unit/raft_glue/fake_consensus.h"
#include "tests/unit/storage/faulty_vfs.h"
#include "tests/unit/test.h"

enum { TERM = 2, ANSWERS = 4096, RUN_ENTRIES = 64 };

struct scene {
    struct sim *sim;
    struct sim_node *node;
    struct consensus consensus;
    struct store *store;
    struct applier *applier;
    struct applier_config config;
    char dir[64], path[80]; /* of the database */
    uint64_t applied;       /* the last index that was told */
    unsigned results[ANSWERS];
    unsigned done[ANSWERS]; /* of the results: puts that were done */
    unsigned all_done, advances, divergences, fatals;
    uint64_t diverged_at;
    struct error fatal;
    uint64_t released; /* long entries up to this index may be applied */
    uint64_t stop_at;  /* stops the applier when this entry is told */
    uint64_t full_at;  /* the disk is full after this entry was told; 0: never */
};

static void on_applied(void *ctx, uint64_t index, uint64_t term, struct cursor results)
{
    struct scene *s = ctx;

    assert_int_equal(index, s->applied + 1);
    assert_int_equal(term, s->consensus.entries[index - 1].term);
    s->applied = index;
    while (cursor_left(&results) > 0) {
        struct cursor result = cursor_blob(&results);
        enum result_kind kind;
        struct error failed, e;
        assert_int_equal(result_decode(&result, &kind, &failed, &e), 0);
        s->results[index]++;
        s->done[index] += kind == RESULT_KV_PUT && cursor_u8(&result) == 1;
    }
    s->all_done += s->done[index];
    assert_false(results.bad);
    if (index == s->stop_at) {
        applier_stop(s->applier);
    }
    if (index == s->full_at) {
        faulty_vfs_fail_writes(SQLITE_FULL);
    }
}

static bool may_apply_long(void *ctx, uint64_t index, uint64_t term)
{
    return index <= ((struct scene *)ctx)->released;
}

static void on_advanced(void *ctx)
{
    struct scene *s = ctx;
    assert_int_equal(applier_position(s->applier)->index, s->applied);
    s->advances++;
}

static void on_differs(void *ctx, uint64_t index)
{
    struct scene *s = ctx;
    s->divergences++;
    s->diverged_at = index;
}

static void on_fatal(void *ctx, const struct error *why)
{
    struct scene *s = ctx;
    s->fatals++;
    s->fatal = *why;
}

static void new_applier(struct scene *s)
{
    struct error e;
    assert_int_equal(applier_new(&s->config, &s->applier, &e), 0);
}

static void open_scene(struct scene *s, const char *vfs)
{
    struct store_config store = {.path = s->path, .vfs = vfs, .readers = 1, .result_max = STORE_RESULT_MIN};
    struct error e;

    snprintf(s->dir, sizeof s->dir, "/tmp/quorate-applier-XXXXXX");
    assert_non_null(mkdtemp(s->dir));
    snprintf(s->path, sizeof s->path, "%s/db", s->dir);
    s->sim = sim_new(1);
    s->node = sim_node_new(s->sim, "n");
    fake_init(&s->consensus);
    assert_int_equal(store_open(&store, &s->store, &e), 0);
    s->config = (struct applier_config){
        .env = sim_node_boot(s->node),
        .consensus = &s->consensus,
        .store = s->store,
        .applied = on_applied,
        .may_apply_long = may_apply_long,
        .advanced = on_advanced,
        .differs = on_differs,
        .fatal = on_fatal,
        .ctx = s,
    };
    new_applier(s);
}

static void close_scene(struct scene *s)
{
    faulty_vfs_fail_writes(SQLITE_OK);
    sim_node_kill(s->node);
    applier_free(s->applier);
    store_close(s->store);
    fake_close(&s->consensus);
    sim_free(s->sim);
    unlink(s->path);
    rmdir(s->dir);
}

#define APPLIER_TEST(name) TEST_CASE_OPENED(name, struct scene, s, open_scene(s, NULL), close_scene(s))

/* An entry of N puts of LEN bytes each, only for keys that are not there; BATCH has the fields of the header
 * that matter. */
static void append_batch(struct scene *s, const struct batch *fields, unsigned n, size_t len)
{
    static uint8_t value[2 * 1024 * 1024];
    struct batch batch = *fields;
    struct buf b, command;

    batch.term = TERM;
    batch.index = batch.index ? batch.index : s->consensus.last + 1;
    batch.time_ms = 1700000000000;
    batch.commands = n;
    buf_init(&b, 4 * 1024 * 1024);
    buf_init(&command, 4 * 1024 * 1024);
    batch_put_header(&b, &batch);
    for (unsigned i = 0; i < n; i++) {
        char key[32];
        snprintf(key, sizeof key, "%d-%u", (int)s->consensus.last + 1, i);
        buf_clear(&command);
        command_put_kv_put(&command, cursor_of("ns", 2), cursor_of(key, strlen(key)), cursor_of(value, len),
                           KV_IF_ABSENT, 0);
        buf_put_blob(&b, command.data, command.len);
    }
    assert_int_equal(b.failed, Q_OK);
    fake_append(&s->consensus, TERM, LOG_COMMANDS, b.data, (uint32_t)b.len);
    buf_close(&b);
    buf_close(&command);
}

/* An entry of N puts. */
static void append(struct scene *s, unsigned n)
{
    append_batch(s, &(struct batch){.commands = 0}, n, 8);
}

/* N entries of a put each. */
static void append_entries(struct scene *s, unsigned n)
{
    while (n-- > 0) {
        append(s, 1);
    }
}

static void append_barrier(struct scene *s)
{
    fake_append(&s->consensus, TERM, LOG_BARRIER, "", 0);
}

/* Commits everything and starts what can be started. */
static void commit(struct scene *s)
{
    s->consensus.status.applicable = s->consensus.last;
    applier_poll(s->applier);
}

static bool busy(void *ctx)
{
    return !applier_idle(((struct scene *)ctx)->applier);
}

static void wait_idle(struct scene *s)
{
    assert_true(sim_run_while(s->sim, busy, s, sim_now_us(s->sim) + 10000000));
}

static void apply_all(struct scene *s)
{
    commit(s);
    wait_idle(s);
}

APPLIER_TEST(nothing_is_applied_before_it_may_be)
{
    append_entries(s, 2);
    s->consensus.status.applicable = 1;
    applier_poll(s->applier);
    wait_idle(s);
    assert_int_equal(s->applied, 1);

    apply_all(s);
    assert_int_equal(s->applied, 2);
}

APPLIER_TEST(callbacks_never_come_inside_a_call)
{
    append(s, 1);
    commit(s);

    assert_int_equal(s->applied, 0);
    assert_false(applier_idle(s->applier));
}

APPLIER_TEST(each_entry_brings_the_results_of_its_own_commands)
{
    append(s, 3);
    append(s, 1);
    append_barrier(s);
    fake_append(&s->consensus, TERM, LOG_CONFIGURATION, "members", 7);
    append(s, 1024);
    apply_all(s);

    assert_int_equal(s->applied, 5);
    assert_int_equal(s->results[1], 3);
    assert_int_equal(s->results[2], 1);
    assert_int_equal(s->results[3], 0);
    assert_int_equal(s->results[4], 0);
    assert_int_equal(s->results[5], 1024);
    assert_int_equal(s->done[1] + s->done[2] + s->done[5], 3 + 1 + 1024);
}

APPLIER_TEST(many_entries_travel_in_runs_and_stay_in_order)
{
    append_entries(s, 5 * RUN_ENTRIES + 7);
    apply_all(s);

    assert_int_equal(s->applied, 5 * RUN_ENTRIES + 7);
    assert_int_equal(s->advances, 6);
}

APPLIER_TEST(what_becomes_applicable_while_a_run_is_applied_follows_it)
{
    append(s, 1);
    commit(s); /* the first run */
    append_entries(s, 2);
    commit(s); /* the second */
    append(s, 1);
    commit(s); /* there is no third */
    wait_idle(s);

    assert_int_equal(s->applied, 4);
    assert_int_equal(s->advances, 3);
}

APPLIER_TEST(large_entries_travel_alone)
{
    append_batch(s, &(struct batch){.commands = 0}, 1, 700 * 1024);
    append_batch(s, &(struct batch){.commands = 0}, 1, 700 * 1024);
    append_batch(s, &(struct batch){.commands = 0}, 1, 1500 * 1024);
    apply_all(s);

    assert_int_equal(s->applied, 3);
    assert_int_equal(s->advances, 3);
    assert_int_equal(s->done[3], 1);
}

APPLIER_TEST(the_floor_grows_with_the_headers)
{
    append_batch(s, &(struct batch){.durable_index = 7}, 1, 8);
    append_batch(s, &(struct batch){.durable_index = 5}, 1, 8);
    apply_all(s);

    assert_int_equal(applier_floor(s->applier), 7);
}

/* Digests. */

/* Appends an entry that says the leader's digest at INDEX. */
static void append_digest(struct scene *s, uint64_t index, const uint8_t digest[DIGEST_BYTES])
{
    struct batch fields = {.digest_index = index};
    memcpy(fields.digest, digest, DIGEST_BYTES);
    append_batch(s, &fields, 1, 8);
}

static const uint8_t other_digest[DIGEST_BYTES] = {1, 2, 3};

APPLIER_TEST(equal_digests_are_no_divergence)
{
    append(s, 1);
    for (uint64_t index = 1; index <= 2; index++) {
        apply_all(s);
        append_digest(s, index, applier_position(s->applier)->digest);
    }
    apply_all(s);

    assert_int_equal(s->divergences, 0);
}

APPLIER_TEST(another_digest_of_the_leader_is_told_each_time)
{
    append(s, 1);
    apply_all(s);
    append_digest(s, 1, other_digest);
    append_digest(s, 2, other_digest);
    apply_all(s);

    assert_int_equal(s->divergences, 2);
    assert_int_equal(s->diverged_at, 2);
    assert_int_equal(s->fatals, 0);
}

APPLIER_TEST(a_digest_of_the_same_run_is_compared)
{
    append(s, 1);
    append_digest(s, 1, other_digest);
    apply_all(s);

    assert_int_equal(s->divergences, 1);
}

APPLIER_TEST(a_digest_of_long_ago_is_not_compared)
{
    for (unsigned i = 0; i < 1100; i++) {
        append_barrier(s);
    }
    append_digest(s, 50, other_digest);
    apply_all(s);
    assert_int_equal(s->divergences, 0);

    append_digest(s, 100, other_digest); /* 1002 back */
    apply_all(s);
    assert_int_equal(s->divergences, 1);
}

APPLIER_TEST(the_digest_that_a_node_starts_with_is_compared)
{
    append(s, 1);
    apply_all(s);
    applier_free(s->applier);
    new_applier(s);
    append_digest(s, 1, other_digest);
    apply_all(s);

    assert_int_equal(s->divergences, 1);
}

APPLIER_TEST(a_digest_from_before_the_start_is_not_compared)
{
    append_entries(s, 2);
    apply_all(s);
    applier_free(s->applier);
    new_applier(s);
    append_digest(s, 1, other_digest); /* this node does not know any more what it had there */
    apply_all(s);

    assert_int_equal(s->divergences, 0);
}

/* Failure. */

APPLIER_TEST(an_entry_that_the_store_cannot_apply_is_fatal)
{
    append(s, 1);
    append_batch(s, &(struct batch){.index = 77}, 1, 8);
    append(s, 1);
    apply_all(s);

    assert_int_equal(s->fatals, 1);
    assert_int_equal(s->fatal.code, Q_CORRUPT);
    assert_says(s->fatal.text, "entry 2");
    append(s, 1);
    commit(s);
    assert_true(applier_idle(s->applier)); /* nothing more is started */
}

APPLIER_TEST(a_run_behind_one_that_failed_is_not_applied)
{
    append_batch(s, &(struct batch){.index = 77}, 1, 8);
    append_entries(s, 2 * RUN_ENTRIES);
    apply_all(s);

    assert_int_equal(s->fatals, 1);
    assert_int_equal(s->applied, 0);
    assert_int_equal(applier_position(s->applier)->index, 0);
}

APPLIER_TEST(an_entry_that_cannot_be_read_is_fatal)
{
    append_entries(s, 2);
    s->consensus.damaged = 2;
    apply_all(s);

    assert_int_equal(s->fatals, 1);
    assert_int_equal(s->fatal.code, Q_CORRUPT);
    assert_says(s->fatal.text, "entry 2 to be applied: a record is damaged");
}

APPLIER_TEST(after_a_failure_nothing_is_told_any_more)
{
    append(s, 1);
    commit(s); /* under way */
    append(s, 1);
    s->consensus.damaged = 2;
    commit(s);
    assert_int_equal(s->fatals, 1);
    wait_idle(s);

    assert_int_equal(s->applied, 0);
    assert_int_equal(s->advances, 0);
}

APPLIER_TEST(after_a_stop_runs_under_way_finish_and_no_others_begin)
{
    append_entries(s, 4 * RUN_ENTRIES);
    s->stop_at = 1;
    apply_all(s);

    assert_int_equal(s->applied, 2 * RUN_ENTRIES);
    commit(s);
    assert_true(applier_idle(s->applier));
}

enum { PACE_US = 10000 };

/* One entry is applied, and a second one waits for company. */
static void begin_at_a_pace(struct scene *s)
{
    applier_pace(s->applier, PACE_US);
    sim_run_until(s->sim, sim_now_us(s->sim) + 2 * PACE_US);
    append(s, 1);
    apply_all(s);
    assert_int_equal(s->applied, 1);
    append(s, 1);
    commit(s);
    assert_true(applier_idle(s->applier));
}

APPLIER_TEST(at_a_pace_entries_wait_for_others_and_are_applied_with_them)
{
    begin_at_a_pace(s);
    append(s, 1);
    commit(s);
    sim_run_until(s->sim, sim_now_us(s->sim) + 2 * PACE_US);

    assert_int_equal(s->applied, 3);
    assert_int_equal(s->advances, 2);
}

APPLIER_TEST(an_entry_that_somebody_needs_does_not_wait_for_others)
{
    begin_at_a_pace(s);
    applier_need(s->applier, 2);
    assert_false(applier_idle(s->applier));
    wait_idle(s);

    assert_int_equal(s->applied, 2);
}

APPLIER_TEST(what_is_needed_before_it_is_committed_does_not_wait_then)
{
    begin_at_a_pace(s);
    applier_need(s->applier, 3);
    wait_idle(s);
    append(s, 1);
    commit(s);
    assert_false(applier_idle(s->applier));
}

APPLIER_TEST(a_full_run_does_not_wait_for_others)
{
    begin_at_a_pace(s);
    append_entries(s, RUN_ENTRIES);
    commit(s);
    assert_false(applier_idle(s->applier));
}

/* Room. The database is on a disk that can be full. */

static void open_faulty(struct scene *s)
{
    faulty_vfs_register();
    open_scene(s, FAULTY_VFS);
}

#define ROOM_TEST(name) TEST_CASE_OPENED(name, struct scene, s, open_faulty(s), close_scene(s))

static void retry(struct scene *s)
{
    applier_retry(s->applier);
    wait_idle(s);
}

ROOM_TEST(an_entry_without_room_waits_and_is_no_failure)
{
    append_entries(s, 1);
    apply_all(s);
    faulty_vfs_fail_writes(SQLITE_FULL);
    append_entries(s, 3);
    apply_all(s);
    retry(s);

    assert_int_equal(s->applied, 1);
    assert_int_equal(applier_position(s->applier)->index, 1);
    assert_int_equal(s->fatals, 0);
    assert_true(applier_lacks_room(s->applier));
}

ROOM_TEST(what_waited_is_applied_once_and_in_order)
{
    /* More than two runs, the disk is full in the middle of all. */
    s->full_at = RUN_ENTRIES;
    append_entries(s, 5 * RUN_ENTRIES);
    apply_all(s);
    assert_true(applier_lacks_room(s->applier));
    assert_in_range(s->applied, RUN_ENTRIES, 2 * RUN_ENTRIES);
    append_entries(s, 1);
    apply_all(s);
    faulty_vfs_fail_writes(SQLITE_OK);
    retry(s);

    assert_int_equal(s->applied, 5 * RUN_ENTRIES + 1);
    assert_int_equal(s->all_done, 5 * RUN_ENTRIES + 1);
    assert_false(applier_lacks_room(s->applier));
    assert_int_equal(s->fatals, 0);
    assert_int_equal(store_verify(s->store, NULL), 0);
}

ROOM_TEST(the_disk_may_be_full_again_and_again)
{
    for (unsigned i = 1; i <= 20; i++) {
        faulty_vfs_fail_writes(SQLITE_FULL);
        append_entries(s, RUN_ENTRIES + i);
        apply_all(s);
        assert_true(applier_lacks_room(s->applier));
        faulty_vfs_fail_writes(SQLITE_OK);
        retry(s);
        assert_int_equal(s->applied, s->consensus.last);
    }
    assert_int_equal(s->all_done, s->consensus.last);
}

ROOM_TEST(a_retry_without_need_does_nothing)
{
    applier_retry(s->applier);
    append_entries(s, 2);
    commit(s);
    applier_retry(s->applier); /* under way */
    wait_idle(s);
    applier_retry(s->applier);

    assert_int_equal(s->applied, 2);
    assert_true(applier_idle(s->applier));
}

ROOM_TEST(after_a_stop_nothing_is_tried_again)
{
    faulty_vfs_fail_writes(SQLITE_FULL);
    append_entries(s, 2);
    apply_all(s);
    applier_stop(s->applier);
    faulty_vfs_fail_writes(SQLITE_OK);
    applier_retry(s->applier);

    assert_true(applier_idle(s->applier));
    assert_int_equal(s->applied, 0);
}

ROOM_TEST(a_disk_that_fails_while_an_entry_waits_is_fatal)
{
    faulty_vfs_fail_writes(SQLITE_FULL);
    append_entries(s, 2);
    apply_all(s);
    faulty_vfs_fail_writes(SQLITE_IOERR_WRITE);
    retry(s);

    assert_int_equal(s->fatals, 1);
    assert_int_equal(s->fatal.code, Q_IO);
    assert_int_equal(s->applied, 0);
}

static void append_long(struct scene *s)
{
    append_batch(s, &(struct batch){.command_version = COMMAND_VERSION_MAX, .is_long = true}, 1, 8);
}

APPLIER_TEST(a_long_entry_waits_until_it_is_released_and_the_entries_before_it_do_not)
{
    append_entries(s, 2);
    append_long(s);
    append_entries(s, 2);

    apply_all(s);
    assert_int_equal(s->applied, 2);
    assert_int_equal(applier_held_index(s->applier), 3);

    s->released = 3;
    apply_all(s);
    assert_int_equal(s->applied, 5);
    assert_int_equal(applier_held_index(s->applier), 0);
}

APPLIER_TEST(a_long_entry_has_a_run_of_its_own)
{
    s->released = UINT64_MAX;
    append_entries(s, 2);
    append_long(s);
    append_entries(s, 2);

    apply_all(s);

    assert_int_equal(s->applied, 5);
    assert_int_equal(s->advances, 3);
}
