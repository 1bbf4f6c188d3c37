/* Long reads beside the writer, checkpoints, holds and swaps. Time passes only when a test says so. */
#include <pthread.h>
#include <sqlite3.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "storage/engine/checkpointer.h"
#include "storage/engine/readers.h"
#include "storage/engine/scanner.h"
#include "storage/execute/reads.h"
#include "storage/transfer/dump.h"
#include "tests/unit/storage/kit.h"

enum { TIMEOUT_MS = 3600000, WAL_MAX = 1024 * 1024 };

static _Atomic uint64_t now_ns;
static atomic_uint sleeps; /* of SQLite, which waits for a lock */

/* A read on a thread of its own. A query never ends by itself. */
struct reader {
    struct kit *k;
    pthread_t thread;
    atomic_uint looks; /* at the clock, which a running statement does all the time */
    atomic_bool ended;
    int rc;
    struct error error;
    uint64_t index;
};

static thread_local struct reader *self;

static uint64_t look(void *ctx)
{
    if (self != NULL) {
        self->looks++;
    }
    return now_ns;
}

static void pass_ms(uint64_t ms)
{
    now_ns += ms * 1000000;
}

static int count_sleep(sqlite3_vfs *vfs, int us)
{
    sleeps++;
    return us;
}

static void open_with_clock(struct kit *k)
{
    sqlite3_vfs_find(NULL)->xSleep = count_sleep;
    kit_open_file(k);
    k->config.elapsed_ns = look;
    k->config.readers = 2;
    kit_reopen(k);
    kit_execute(k, "CREATE TABLE t (x)");
}

static void *query(void *arg)
{
    struct buf result = {.max = SIZE_MAX};
    struct buf bytes =
        QUERY("WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT count(*) FROM c");
    struct command command = kit_decode(&bytes);

    self = arg;
    self->rc =
        readers_run(store_readers(self->k->s), &command, (struct read_limits){.timeout_ms = TIMEOUT_MS},
                    &result, &self->index, &self->error);
    self->ended = true;
    buf_close(&result);
    buf_close(&bytes);
    return NULL;
}

/* Or until it has ended. Fails if it stays blocked. */
static void wait_until_it_runs(struct reader *r)
{
    unsigned yields = 0;

    for (unsigned enough = r->looks + 20; r->looks < enough && !r->ended;) {
        if (++yields == 50000000) {
            abort(); /* after a failed check, closing the store would wait for the reader */
        }
        sched_yield();
    }
}

/* It has run for MS. */
static void start_query(struct reader *r, struct kit *k, uint64_t ms)
{
    *r = (struct reader){.k = k};
    assert_int_equal(pthread_create(&r->thread, NULL, query, r), 0);
    wait_until_it_runs(r);
    pass_ms(ms);
}

/* Lets the query reach its timeout, and returns the index that it has read last. */
static uint64_t finish_query(struct reader *r)
{
    wait_until_it_runs(r);
    pass_ms(TIMEOUT_MS + 1);
    pthread_join(r->thread, NULL);
    must(r->rc, &r->error);
    return r->index;
}

static void write_kib(struct kit *k, unsigned kib)
{
    char sql[80];

    snprintf(sql, sizeof sql, "INSERT INTO t VALUES (zeroblob(%u))", kib * 1024);
    RUN(k, sql);
}

/* A busy machine can keep a read from noticing in time that it is stopped. */
static void checkpoint_until_the_wal_is_empty(struct kit *k)
{
    do {
        kit_checkpoint(k);
    } while (store_shared(k->s)->wal_bytes > 0);
}

static uint64_t insist_on_a_hold(struct kit *k)
{
    struct store_snapshot snapshot;
    struct error e;
    int rc;

    while ((rc = checkpointer_hold(store_checkpointer(k->s), true, &snapshot, &e)) == Q_BUSY) {
    }
    must(rc, &e);
    checkpointer_release(store_checkpointer(k->s));
    return snapshot.position.index;
}

KIT_TEST(a_checkpoint_neither_waits_for_a_long_read_nor_disturbs_it, open_with_clock)
{
    struct reader r;
    start_query(&r, k, READS_LONG_MS);
    write_kib(k, 500);

    assert_int_equal(kit_checkpoint(k), 2);

    assert_int_equal(sleeps, 0);
    assert_true(store_shared(k->s)->wal_bytes >= 500 * 1024);
    assert_int_equal(finish_query(&r), 1);
}

KIT_TEST(a_short_read_begins_again_so_that_the_wal_can_be_emptied, open_with_clock)
{
    struct reader r;
    start_query(&r, k, READS_LONG_MS - 1);
    write_kib(k, 500);

    checkpoint_until_the_wal_is_empty(k);

    assert_int_equal(sleeps, 0);
    assert_int_equal(finish_query(&r), 2);
}

KIT_TEST(the_read_that_has_filled_the_wal_ends_with_the_reason_and_a_later_one_begins_again, open_with_clock)
{
    struct reader first, later;
    store_shared(k->s)->wal_max = WAL_MAX;
    start_query(&first, k, READS_LONG_MS);
    write_kib(k, 800);
    start_query(&later, k, READS_LONG_MS);
    write_kib(k, 300);
    assert_true(store_wal_is_full(k->s));

    checkpoint_until_the_wal_is_empty(k);

    pthread_join(first.thread, NULL);
    must_fail(first.rc, &first.error, Q_SQL, "wal-max");
    assert_int_equal(finish_query(&later), 3);
}

static void open_for_migration(struct kit *k)
{
    open_with_clock(k);
    k->config.checkpoint_bytes = WAL_MAX / 4;
    kit_reopen(k);
    store_shared(k->s)->wal_max = WAL_MAX;
}

/* Applies a long entry that fills the WAL. */
static void migrate(struct kit *k)
{
    struct buf bytes = {.max = SIZE_MAX};
    unsigned applied;
    struct error e;

    kit_add(k, EXECUTE("INSERT INTO t VALUES (zeroblob(1100000))"));
    kit_build(k, 2, &bytes);
    struct store_entry entry = {
        .index = 2, .term = k->term, .p = bytes.data, .n = bytes.len, .is_long = true};
    must(store_apply_some(k->s, &entry, 1, &k->results, &applied, &e), &e);
    buf_close(&bytes);
}

/* Holds the checkpoint at its first page, until the query runs. */
static void wait_for_query(void *reader, uint64_t offset)
{
    if (offset == 0) {
        wait_until_it_runs(reader);
    }
}

KIT_TEST(a_read_does_not_fail_if_one_migration_fills_the_wal, open_for_migration)
{
    struct reader r;
    start_query(&r, k, READS_LONG_MS);
    migrate(k);

    checkpoint_until_the_wal_is_empty(k);

    assert_int_equal(finish_query(&r), 2);
}

KIT_TEST(a_read_goes_on_while_the_pages_of_a_migration_are_copied, open_for_migration)
{
    struct reader r;
    start_query(&r, k, READS_LONG_MS);
    migrate(k);
    store_watch_pages(k->s, wait_for_query, &r);

    checkpoint_until_the_wal_is_empty(k);

    store_watch_pages(k->s, NULL, NULL);
    assert_int_equal(finish_query(&r), 2);
}

KIT_TEST(a_hold_waits_for_a_long_read_unless_it_insists, open_with_clock)
{
    struct store_snapshot snapshot;
    struct reader r;
    struct error e;
    start_query(&r, k, READS_LONG_MS);
    write_kib(k, 1);

    assert_int_equal(checkpointer_hold(store_checkpointer(k->s), false, &snapshot, &e), Q_BUSY);
    assert_int_equal(insist_on_a_hold(k), 2);

    assert_int_equal(finish_query(&r), 2);
}

KIT_TEST(a_long_read_that_is_stopped_for_the_fourth_time_ends, open_with_clock)
{
    struct reader r;
    start_query(&r, k, READS_LONG_MS);

    for (unsigned i = 0; i < 4; i++) {
        wait_until_it_runs(&r);
        insist_on_a_hold(k);
    }

    pthread_join(r.thread, NULL);
    must_fail(r.rc, &r.error, Q_SQL, "4 times");
}

static int leave_the_files(void *ctx, struct error *e)
{
    return 0;
}

KIT_TEST(a_long_read_begins_again_after_a_swap, open_with_clock)
{
    struct reader r;
    struct error e;
    start_query(&r, k, READS_LONG_MS);
    write_kib(k, 1);

    must(store_swap(k->s, 60000, leave_the_files, NULL, &e), &e);

    assert_int_equal(finish_query(&r), 2);
}

/* Of a dump: writes and checkpoints while that has its snapshot. */
static int fill_the_wal(void *ctx, const void *p, size_t n, struct error *e)
{
    struct kit *k = ctx;

    if (!store_wal_is_full(k->s)) {
        write_kib(k, 1100);
        assert_int_equal(kit_checkpoint(k), 2);
    }
    return 0;
}

KIT_TEST(a_dump_goes_on_beside_a_full_wal, open_with_clock)
{
    const struct dump_out out = {.put = fill_the_wal, .ctx = k};
    struct error e;
    uint64_t index;
    store_shared(k->s)->wal_max = WAL_MAX;

    must(scanner_dump(store_scanner(k->s), NULL, &out, &index, &e), &e);

    assert_int_equal(index, 1);
    assert_int_equal(sleeps, 0);
    assert_true(store_wal_is_full(k->s));
    kit_checkpoint(k);
    assert_int_equal(store_shared(k->s)->wal_bytes, 0);
}
