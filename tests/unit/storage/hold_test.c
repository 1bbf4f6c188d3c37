/* What a held database file is while the writer goes on, and how another takes its place. */
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/engine/checkpointer.h"
#include "storage/engine/scanner.h"
#include "tests/lib/apply_entry.h"
#include "tests/unit/storage/kit.h"
#include "tests/unit/storage/plain.h"

static void put_some(struct kit *k, unsigned n)
{
    char key[20];

    for (unsigned i = 0; i < n; i++) {
        snprintf(key, sizeof key, "%u", i);
        kit_put(k, "ns", key, "value");
    }
}

static struct store_snapshot hold(struct kit *k)
{
    struct store_snapshot snapshot;
    struct error e;

    must(checkpointer_hold(store_checkpointer(k->s), false, &snapshot, &e), &e);
    return snapshot;
}

KIT_TEST(a_held_file_stays_as_it_is_while_the_writer_goes_on, kit_open_file)
{
    struct store_config config = k->config;
    struct store_position found;
    struct store *alone;
    struct stat st;
    struct error e;
    put_some(k, 30);
    struct store_position at = kit_position(k);

    struct store_snapshot snapshot = hold(k);
    config.path = kit_beside(k, "copy");
    copy_file(snapshot.path, config.path);
    for (unsigned i = 0; i < 20; i++) {
        put_some(k, 10);
        assert_int_equal(kit_checkpoint(k), 30);
    }

    assert_true(same_file(snapshot.path, config.path));
    assert_int_equal(stat(snapshot.path, &st), 0);
    assert_int_equal(snapshot.bytes, st.st_size);
    expect_same_position(&snapshot.position, &at);
    must(build_check(snapshot.sqlite, NULL, &e), &e);
    assert_memory_equal(snapshot.sqlite, sqlite3_libversion(), strlen("3.40"));
    must(store_open(&config, &alone, &e), &e);
    must(store_verify(alone, &e), &e);
    store_position(alone, &found);
    expect_same_position(&found, &at);
    store_close(alone);
}

KIT_TEST(a_release_lets_the_wal_go_back, kit_open_file)
{
    const char *held = kit_beside(k, "held");
    put_some(k, 3);
    copy_file(hold(k).path, held);
    put_some(k, 5);
    assert_int_equal(kit_checkpoint(k), 3);

    checkpointer_release(store_checkpointer(k->s));

    assert_int_equal(kit_checkpoint(k), 8);
    assert_false(same_file(k->path, held));
    assert_int_equal(hold(k).position.index, 8);
}

KIT_TEST(a_store_that_is_held_closes_and_opens_again, kit_open_file)
{
    put_some(k, 3);
    hold(k);
    put_some(k, 5);

    kit_reopen(k);

    assert_int_equal(kit_position(k).index, 8);
}

KIT_TEST(a_reader_of_an_older_snapshot_is_in_the_way_of_a_hold, kit_open_file)
{
    struct store_snapshot snapshot = {.bytes = 7};
    struct error e;
    put_some(k, 3);
    sqlite3 *db = plain_open(k->path);
    plain_run(db, "BEGIN; SELECT * FROM quorate_state");
    put_some(k, 5);

    assert_int_equal(checkpointer_hold(store_checkpointer(k->s), false, &snapshot, &e), Q_BUSY);
    assert_int_equal(snapshot.bytes, 7);
    sqlite3_close(db);

    assert_int_equal(hold(k).position.index, 8);
}

/* As who has a snapshot does it, which is in the file "snapshot". */
static int replace(void *ctx, struct error *e)
{
    struct kit *k = ctx;

    unlink(k->wal);
    unlink(k->path);
    copy_file(kit_beside(k, "snapshot"), k->path);
    return 0;
}

static int fail_to_replace(void *ctx, struct error *e)
{
    return error_set(e, Q_IO, "no");
}

/* Three entries, and their snapshot. */
static void open_with_snapshot(struct kit *k)
{
    kit_open_file(k);
    put_some(k, 3);
    copy_file(hold(k).path, kit_beside(k, "snapshot"));
}

static void assert_at(struct kit *k, uint64_t index)
{
    assert_int_equal(kit_position(k).index, index);
    kit_check(k);
}

KIT_TEST(a_swap_puts_another_database_in_the_place_of_this_one, open_with_snapshot)
{
    struct error e;
    checkpointer_release(store_checkpointer(k->s));
    kit_execute(k, "CREATE TABLE late(x)");
    put_some(k, 50);
    kit_checkpoint(k);
    put_some(k, 50);

    must(store_swap(k->s, TIMED_WAIT_NO_LIMIT, replace, k, &e), &e);

    assert_at(k, 3);
    expect_read(k, "SELECT count(*) AS n FROM quorate_kv", "rows n | 3");
    put_some(k, 5);
    assert_int_equal(kit_checkpoint(k), 8);
    kit_reopen(k);
    assert_at(k, 8);
}

/* A read that lasts, on a thread of its own. The store asks for the time once before it counts the read, and
 * again when the statement begins. There the read waits until the test has seen it. */
static atomic_bool started, is_seen;
static thread_local int asks_until_start;

static uint64_t notice_start(void *ctx)
{
    if (asks_until_start > 0 && --asks_until_start == 0) {
        started = true;
        while (!is_seen) {
            sched_yield();
        }
    }
    return 0;
}

static void *read_long(void *ctx)
{
    asks_until_start = 2;
    return kit_can_read(ctx, QUERY("WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT "
                                   "300000) SELECT max(x) FROM c, quorate_state"))
               ? ctx
               : NULL;
}

KIT_TEST(a_swap_waits_for_the_reads_that_are_running, open_with_snapshot)
{
    struct error e;
    pthread_t thread;
    void *read;
    k->config.elapsed_ns = notice_start;
    kit_reopen(k);
    started = false;
    assert_int_equal(pthread_create(&thread, NULL, read_long, k), 0);
    while (!started) {
        sched_yield();
    }
    is_seen = true;

    must(store_swap(k->s, TIMED_WAIT_NO_LIMIT, replace, k, &e), &e);
    pthread_join(thread, &read);

    assert_ptr_equal(read, k);
    assert_at(k, 3);
}

KIT_TEST(after_a_swap_that_failed_there_is_no_database_until_one_succeeds, open_with_snapshot)
{
    struct store_snapshot snapshot;
    struct error e;
    uint64_t index;

    assert_int_equal(store_swap(k->s, TIMED_WAIT_NO_LIMIT, fail_to_replace, NULL, &e), Q_IO);

    assert_int_equal(store_verify(k->s, &e), Q_CORRUPT);
    assert_int_equal(apply_entry(k->s, kit_position(k).index + 1, 1, NULL, 0, &k->results, &e), Q_CORRUPT);
    assert_int_equal(checkpointer_run(store_checkpointer(k->s), &index, &e), Q_CORRUPT);
    must_fail(checkpointer_hold(store_checkpointer(k->s), false, &snapshot, &e), &e, Q_CORRUPT,
              "was being replaced when that failed");

    must(store_swap(k->s, TIMED_WAIT_NO_LIMIT, replace, k, &e), &e);
    assert_at(k, 3);
    put_some(k, 2);
}

static int meet_a_lock(UNUSED void *ctx, struct error *e)
{
    return error_set(e, Q_BUSY, "database is locked");
}

KIT_TEST(a_swap_that_has_closed_the_database_does_not_claim_that_nothing_was_done, open_with_snapshot)
{
    struct error e;

    must_fail(store_swap(k->s, TIMED_WAIT_NO_LIMIT, meet_a_lock, NULL, &e), &e, Q_IO, "locked");

    must(store_swap(k->s, TIMED_WAIT_NO_LIMIT, replace, k, &e), &e);
}

KIT_TEST(an_absent_database_answers_nothing_until_a_swap_brings_one, open_with_snapshot)
{
    struct store_check check;
    struct error e;
    uint64_t index;
    kit_stop(k);
    unlink(k->path);

    must(store_open_absent(&k->config, &k->s, &e), &e);
    assert_int_equal(kit_position(k).index, 0);
    assert_int_equal(apply_entry(k->s, 1, 1, NULL, 0, &k->results, &e), Q_CORRUPT);
    assert_int_equal(scanner_check(store_scanner(k->s), &check, &e), Q_CORRUPT);
    must_fail(checkpointer_run(store_checkpointer(k->s), &index, &e), &e, Q_CORRUPT, "has no database yet");
    assert_int_not_equal(access(k->path, F_OK), 0);

    must(store_swap(k->s, TIMED_WAIT_NO_LIMIT, replace, k, &e), &e);
    assert_at(k, 3);
    put_some(k, 2);
}

static void count_change(void *count, uint64_t offset)
{
    ++*(unsigned *)count;
}

KIT_TEST(the_watcher_learns_of_checkpoints_and_not_of_a_copy, kit_open_file)
{
    unsigned changes = 0;
    uint64_t index;
    struct error e;

    put_some(k, 3);
    store_watch_pages(k->s, count_change, &changes);

    must(scanner_vacuum(store_scanner(k->s), kit_beside(k, "copy"), UINT64_MAX, &index, &e), &e);
    assert_int_equal(changes, 0);
    hold(k);
    assert_true(changes > 0);

    checkpointer_release(store_checkpointer(k->s));
    store_watch_pages(k->s, NULL, NULL);
}
