#include <pthread.h>
#include <sqlite3.h>
#include <stdatomic.h>
#include <sys/stat.h>

#include "storage/engine/checkpointer.h"
#include "tests/unit/storage/faulty_vfs.h"
#include "tests/unit/storage/kit.h"
#include "tests/unit/storage/plain.h"

/* The applied index in a copy of the database file, and of its WAL if wanted. */
static uint64_t index_on_disk(struct kit *k, bool with_wal)
{
    const char *copy = kit_beside(k, "copy");

    if (with_wal) {
        copy_database(k->path, copy);
    } else {
        copy_file(k->path, copy);
    }
    sqlite3 *db = plain_open(copy);
    uint64_t index = (uint64_t)plain_number(db, "SELECT value FROM quorate_state WHERE key = 'index'");
    sqlite3_close(db);
    remove(copy);
    return index;
}

static off_t wal_bytes(struct kit *k)
{
    struct stat st;

    return stat(k->wal, &st) == 0 ? st.st_size : 0;
}

/* How often it has started anew: bytes 12 to 15 of its header, big-endian. */
static uint32_t wal_sequence(struct kit *k)
{
    uint8_t header[16];
    FILE *f = fopen(k->wal, "rb");

    assert_non_null(f);
    assert_int_equal(fread(header, 1, sizeof header, f), sizeof header);
    fclose(f);
    return (uint32_t)header[12] << 24 | (uint32_t)header[13] << 16 | (uint32_t)header[14] << 8 | header[15];
}

static void put_some(struct kit *k, unsigned entries)
{
    char key[20], value[500];

    memset(value, 'v', sizeof value - 1);
    value[sizeof value - 1] = '\0';
    for (unsigned i = 0; i < entries; i++) {
        for (unsigned j = 0; j < 10; j++) {
            snprintf(key, sizeof key, "%u", (i * 10 + j) % 500);
            kit_add(k, put_command("ns", key, value, KV_ALWAYS, 0));
        }
        kit_apply(k);
    }
}

KIT_TEST(after_a_checkpoint_the_database_file_alone_holds_its_index, kit_open_file)
{
    put_some(k, 20);
    assert_int_equal(kit_checkpoint(k), 20);
    put_some(k, 5);

    assert_int_equal(index_on_disk(k, false), 20);
    assert_int_equal(kit_checkpoint(k), 25);
    assert_int_equal(index_on_disk(k, false), 25);
    assert_int_equal(kit_checkpoint(k), 25);
}

KIT_TEST(connections_that_read_before_hold_up_no_checkpoint, kit_open_file)
{
    put_some(k, 20);
    expect_read(k, "SELECT count(*) AS n FROM quorate_kv", "rows n | 200");
    put_some(k, 5);

    assert_int_equal(kit_checkpoint(k), 25);

    assert_int_equal(index_on_disk(k, false), 25);
}

KIT_TEST(nothing_is_copied_without_a_checkpoint, kit_open_file)
{
    assert_int_equal(kit_checkpoint(k), 0);

    put_some(k, 300);

    assert_int_equal(index_on_disk(k, false), 0);
    assert_int_equal(index_on_disk(k, true), 300);
}

KIT_TEST(the_wal_starts_anew_after_a_checkpoint, kit_open_file)
{
    put_some(k, 50);
    kit_checkpoint(k);
    off_t once = wal_bytes(k);

    for (unsigned i = 0; i < 10; i++) {
        put_some(k, 40);
        kit_checkpoint(k);
    }

    assert_true(once > 0);
    assert_true(wal_bytes(k) <= once);
}

KIT_TEST(the_wal_s_file_is_cut_only_behind_a_commit_and_keeps_all_that_is_in_use, kit_open_file)
{
    struct error e;
    RUN(k, "CREATE TABLE t AS SELECT zeroblob(5000000) AS x");
    kit_checkpoint(k);
    must(checkpointer_trim_wal(store_checkpointer(k->s), 0, &e), &e);
    assert_true(wal_bytes(k) > 5000000);
    put_some(k, 3);

    must(checkpointer_trim_wal(store_checkpointer(k->s), 1000000, &e), &e);
    assert_int_equal(wal_bytes(k), 1000000);
    must(checkpointer_trim_wal(store_checkpointer(k->s), 0, &e), &e);

    assert_in_range(wal_bytes(k), store_shared(k->s)->wal_bytes, store_shared(k->s)->wal_bytes + 4096);
    assert_int_equal(index_on_disk(k, true), 4);
    put_some(k, 3);
    assert_int_equal(kit_checkpoint(k), 7);
}

/* A writer that never rests. */
struct writer {
    struct kit *k;
    atomic_bool stop;
};

static void *write_on(void *arg)
{
    struct writer *w = arg;

    while (!w->stop) {
        put_some(w->k, 1);
    }
    return NULL;
}

static void wait_for_entries(struct kit *k, uint64_t n)
{
    for (uint64_t last = kit_position(k).index + n; kit_position(k).index < last;) {
        sched_yield();
    }
}

KIT_TEST(checkpoints_keep_up_with_a_writer_that_never_rests, kit_open_file)
{
    struct writer writer = {.k = k};
    pthread_t thread;
    put_some(k, 1);
    assert_int_equal(pthread_create(&thread, NULL, write_on, &writer), 0);

    for (unsigned i = 0; i < 6; i++) {
        uint64_t before = kit_position(k).index, index = kit_checkpoint(k);

        assert_true(index >= before && index <= kit_position(k).index);
        assert_int_equal(index_on_disk(k, false), index);
        wait_for_entries(k, 20);
    }

    writer.stop = true;
    pthread_join(thread, NULL);
    uint64_t last = kit_position(k).index;
    /* An entry writes ten pages or more, so without new starts the WAL would be larger by far. */
    assert_true((uint64_t)wal_bytes(k) < last * 4096 * 5);
    assert_int_equal(kit_checkpoint(k), last);
    assert_int_equal(index_on_disk(k, false), last);
}

/* Readers of which there is always one in the middle of its query. */
static void *read_on(void *arg)
{
    struct writer *w = arg;
    bool answered = true;

    while (answered && !w->stop) {
        answered = kit_can_read(w->k, QUERY("WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c"
                                            " WHERE x < 1000) SELECT count(*) FROM c"));
    }
    return NULL;
}

KIT_TEST(checkpoints_start_the_wal_anew_under_readers_that_never_rest, kit_open_file)
{
    struct writer others = {.k = k};
    pthread_t threads[5];
    k->config.readers = 4;
    kit_reopen(k);
    put_some(k, 1);
    for (size_t i = 0; i < 5; i++) {
        assert_int_equal(pthread_create(&threads[i], NULL, i == 0 ? write_on : read_on, &others), 0);
    }

    uint32_t before = wal_sequence(k);
    for (unsigned i = 0; i < 200 && wal_sequence(k) - before < 3; i++) {
        wait_for_entries(k, 5);
        kit_checkpoint(k);
    }

    others.stop = true;
    for (size_t i = 0; i < 5; i++) {
        pthread_join(threads[i], NULL);
    }
    assert_true(wal_sequence(k) - before >= 3);
}

/* A clock that, the first time that it is looked at while armed, writes and checkpoints: while a query runs.
 */
struct meddler {
    struct kit *k;
    unsigned armed; /* how many times it will write and checkpoint */
    uint64_t now, index;
    bool busy;      /* the writer looks at the clock, too */
    bool wal_dirty; /* after one of the checkpoints */
};

static uint64_t meddle(void *ctx)
{
    struct meddler *m = ctx;

    if (m->armed > 0 && !m->busy && ++m->now % 8 == 0) {
        m->busy = true;
        for (; m->armed > 0; m->armed--) {
            put_some(m->k, 3);
            m->index = kit_checkpoint(m->k);
            assert_int_equal(index_on_disk(m->k, true), m->index);
            m->wal_dirty = m->wal_dirty || faulty_vfs_wal_is_dirty();
        }
        m->busy = false;
    }
    return m->now;
}

static const char long_query[] =
    "WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 100000)"
    " SELECT count(*) AS n FROM c";

/* Entries 1 and 2, and a query that has their snapshot while M meddles TIMES times. */
static void query_while_meddled_with(struct kit *k, struct meddler *m, unsigned times)
{
    uint64_t index;

    m->k = k;
    k->config.elapsed_ns = meddle;
    k->config.ctx = m;
    kit_reopen(k);
    put_some(k, 2);

    m->armed = times;
    assert_string_equal(kit_read(k, QUERY(long_query), 10000, &index), "rows n | 100000");

    assert_int_equal(index, 2);
}

KIT_TEST(a_reader_of_an_old_snapshot_does_not_hinder_durability, kit_open_file)
{
    static struct meddler m;

    query_while_meddled_with(k, &m, 1);

    assert_int_equal(m.index, 5);
    assert_int_equal(kit_checkpoint(k), 5);
    assert_int_equal(index_on_disk(k, false), 5);
}

KIT_TEST(what_a_reader_keeps_in_the_wal_is_synced_there, kit_open_faulty)
{
    static struct meddler m;

    query_while_meddled_with(k, &m, 3);

    assert_int_equal(m.index, 11);
    assert_false(m.wal_dirty);
}

KIT_TEST(no_page_is_copied_before_the_wal_is_synced, kit_open_faulty)
{
    faulty_vfs_database_ran_ahead(); /* a new database is not a WAL's */

    put_some(k, 20);
    assert_true(faulty_vfs_wal_is_dirty());
    kit_checkpoint(k);

    assert_false(faulty_vfs_database_ran_ahead());
}

KIT_TEST(a_sync_that_fails_is_an_error, kit_open_faulty)
{
    struct error e;
    uint64_t index = 4711;
    put_some(k, 3);

    faulty_vfs_fail_syncs(SQLITE_IOERR_FSYNC);
    must_fail(checkpointer_run(store_checkpointer(k->s), &index, &e), &e, Q_IO, "sync of /tmp/");
    faulty_vfs_fail_syncs(SQLITE_OK);
    assert_says(e.text, ": Input/output error");

    assert_int_equal(index, 4711);
}

/* A process that was killed left a WAL, and the disk fails when the next one makes it durable. */
KIT_TEST(a_store_that_cannot_be_opened_syncs_nothing_after_the_error, kit_open_faulty)
{
    struct store_config config = k->config;
    struct error e;
    struct store *s;

    put_some(k, 3);
    config.path = kit_beside(k, "killed");
    copy_database(k->path, config.path);

    faulty_vfs_wal_syncs();
    faulty_vfs_fail_syncs(SQLITE_IOERR_FSYNC);
    assert_int_equal(store_open(&config, &s, &e), Q_IO);
    faulty_vfs_fail_syncs(SQLITE_OK);
    assert_int_equal(faulty_vfs_wal_syncs(), 1);

    must(store_open(&config, &s, &e), &e);
    store_close(s);
}

/* As meddle(), but the second checkpoint cannot sync. It has nothing to copy, so SQLite syncs nothing, but we
 * do.
 */
struct saboteur {
    struct kit *k;
    unsigned looks;
    struct error error;
};

static uint64_t sabotage(void *ctx)
{
    struct saboteur *m = ctx;
    uint64_t index;

    if (++m->looks == 8) {
        put_some(m->k, 3);
        kit_checkpoint(m->k);
        faulty_vfs_fail_syncs(SQLITE_IOERR_FSYNC);
        (void)checkpointer_run(store_checkpointer(m->k->s), &index, &m->error);
        faulty_vfs_fail_syncs(SQLITE_OK);
    }
    return m->looks;
}

KIT_TEST(a_sync_behind_sqlites_back_that_fails_is_told_in_words, kit_open_faulty)
{
    static struct saboteur m;
    uint64_t index;
    m.k = k;
    put_some(k, 3);
    k->config.elapsed_ns = sabotage;
    k->config.ctx = &m;
    kit_reopen(k);

    assert_string_equal(kit_read(k, QUERY(long_query), 10000, &index), "rows n | 100000");

    must_fail((int)m.error.code, &m.error, Q_IO, "checkpoint: sync: disk I/O error");
    assert_says(m.error.text, k->path);
}

KIT_TEST(a_full_disk_is_an_error, kit_open_faulty)
{
    struct error e;
    uint64_t index = 4711;
    put_some(k, 3);

    faulty_vfs_fail_writes(SQLITE_FULL);
    assert_int_equal(checkpointer_run(store_checkpointer(k->s), &index, &e), Q_NO_SPACE);
    faulty_vfs_fail_writes(SQLITE_OK);

    assert_int_equal(index, 4711);
}

static bool file_has(const struct kit *k, const char *text)
{
    static char bytes[1024 * 1024];
    FILE *file = fopen(k->path, "rb");

    assert_non_null(file);
    size_t n = fread(bytes, 1, sizeof bytes, file);
    assert_true(feof(file));
    fclose(file);
    return memmem(bytes, n, text, strlen(text)) != NULL;
}

KIT_TEST(the_file_has_no_bytes_of_deleted_rows, kit_open_file)
{
    kit_execute(k, "CREATE TABLE t (x); INSERT INTO t VALUES (upper('short secret')), ('stays'),"
                   " (hex(zeroblob(20000)) || upper('long secret') || hex(zeroblob(5000)))");
    kit_checkpoint(k);
    assert_true(file_has(k, "SHORT SECRET") && file_has(k, "LONG SECRET"));

    kit_execute(k, "DELETE FROM t WHERE x <> 'stays'");
    kit_checkpoint(k);

    assert_false(file_has(k, "SECRET"));
}
