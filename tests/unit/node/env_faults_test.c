/* The faults of a disk, judged by the files themselves. */
#include <sqlite3.h>

#include "env/disk_faults.h"
#include "env/env_disk.h"
#include "env/unsynced.h"
#include "storage/sqlite/vfs_layer.h"
#include "tests/unit/node/world.h"

enum { HOUR_MS = 3600000 };

/* The faulty directory is "d" in the working directory, which is DISK's scratch directory. */
struct disk {
    struct world w;
    struct disk_faults *faults;
    struct env_write write;
    unsigned done, failed;
};

static void disk_open(struct disk *d, bool no_io_uring)
{
    *d = (struct disk){};
    world_open(&d->w, &(struct env_uv_config){.faulty_dir = "d", .no_io_uring = no_io_uring});
    d->faults = env_uv_disk(d->w.u)->faults;
    assert_int_equal(chdir(d->w.scratch.dir), 0);
    assert_int_equal(env_make_dir(d->w.env, "d", &d->w.e), 0);
}

#define DISK_TEST(name) TEST_CASE_OPENED(name, struct disk, d, disk_open(d, false), world_close(&d->w))
#define OK(call, ...)   assert_int_equal(call(d->w.env, __VA_ARGS__, &d->w.e), 0)

static struct env_file *open_file(struct disk *d, const char *path, unsigned flags)
{
    struct env_file *f;

    OK(env_open, path, flags, &f);
    return f;
}

static void put(struct disk *d, const char *path, unsigned flags, uint64_t offset, const char *text)
{
    struct env_file *f = open_file(d, path, ENV_WRITE | flags);

    OK(env_write, f, offset, text, strlen(text));
    env_close(d->w.env, f);
}

static void sync_file(struct disk *d, const char *path)
{
    struct env_file *f = open_file(d, path, 0);

    OK(env_sync, f);
    env_close(d->w.env, f);
}

/* Makes a file whose contents are durable. */
static void make(struct disk *d, const char *path, const char *text)
{
    put(d, path, ENV_CREATE, 0, text);
    sync_file(d, path);
}

static void cut_power(struct disk *d)
{
    assert_int_equal(disk_faults_cut_power(d->faults, &d->w.e), 0);
}

static void set(struct disk *d, enum disk_fault_kind kind, struct disk_fault fault)
{
    fault.is_on = true;
    disk_faults_set(d->faults, kind, &fault);
}

static const char *text_of(struct disk *d, const char *path)
{
    return access(path, F_OK) == 0 ? scratch_read(&d->w.scratch, path) : "missing";
}

static void on_written(struct env_write *write, const struct error *why)
{
    struct disk *d = CONTAINER_OF(write, struct disk, write);

    d->done++;
    d->failed += why != NULL;
}

static void submit(struct disk *d, struct env_file *f, uint64_t offset, const char *text)
{
    d->write = (struct env_write){
        .file = f, .data = text, .len = strlen(text), .offset = offset, .done = on_written};
    env_submit_write(d->w.env, &d->write);
}

static void await_delay(struct disk *d, uint64_t hits)
{
    while (disk_faults_get(d->faults, DISK_FAULT_SLOW).hits < hits) {
        assert_false(d->w.late);
        uv_run(&d->w.loop, UV_RUN_ONCE);
    }
}

/* ---- a power cut ---- */

DISK_TEST(a_power_cut_drops_writes_since_the_last_sync_of_each_file)
{
    make(d, "d/a", "first");
    make(d, "d/b", "first");
    put(d, "d/empty", ENV_CREATE, 0, "never synced");
    OK(env_sync_dir, "d");
    put(d, "d/a", 0, 2, "XX and more");
    put(d, "d/a", 0, 0, "again");
    put(d, "d/b", 0, 0, "second");
    sync_file(d, "d/b");
    put(d, "d/b", 0, 1, "third");

    cut_power(d);

    assert_string_equal(text_of(d, "d/a"), "first");
    assert_string_equal(text_of(d, "d/b"), "second");
    assert_string_equal(text_of(d, "d/empty"), "");
}

DISK_TEST(a_power_cut_undoes_the_names_of_a_directory_that_was_not_synced)
{
    make(d, "d/replaced", "old");
    make(d, "d/deleted", "kept");
    OK(env_make_dir, "d/synced");
    OK(env_sync_dir, "d");
    make(d, "d/new", "new");
    OK(env_rename, "d/new", "d/replaced");
    put(d, "d/deleted", 0, 0, "unsynced");
    OK(env_unlink, "d/deleted");
    make(d, "d/deleted", "another");
    OK(env_unlink, "d/deleted");
    OK(env_make_dir, "d/lost");
    make(d, "d/lost/f", "synced below a name that is not");
    OK(env_sync_dir, "d/lost");
    make(d, "d/synced/f", "f");
    OK(env_sync_dir, "d/synced");

    cut_power(d);

    assert_string_equal(text_of(d, "d/replaced"), "old");
    assert_string_equal(text_of(d, "d/new"), "missing");
    assert_string_equal(text_of(d, "d/deleted"), "kept");
    assert_string_equal(text_of(d, "d/lost"), "missing");
    assert_string_equal(text_of(d, "d/synced/f"), "f");
}

DISK_TEST(a_synced_rename_keeps_a_file_whose_first_name_was_not_synced)
{
    OK(env_make_dir, "d/stage");
    make(d, "d/stage/f", "moved");
    OK(env_rename, "d/stage/f", "d/f");
    make(d, "d/stage/g", "in a directory that moves");
    OK(env_rename, "d/stage", "d/final");
    OK(env_sync_dir, "d");
    OK(env_make_dir, "d/stage");
    make(d, "d/stage/g", "later");
    OK(env_sync_dir, "d/stage");
    OK(env_sync_dir, "d");

    cut_power(d);

    assert_string_equal(text_of(d, "d/f"), "moved");
    assert_string_equal(text_of(d, "d/final/g"), "in a directory that moves");
    assert_string_equal(text_of(d, "d/stage/g"), "later");
}

DISK_TEST(a_durable_write_outlasts_the_unsynced_writes_around_it)
{
    make(d, "d/f", "0123");
    OK(env_sync_dir, "d");
    put(d, "d/f", 0, 0, "xxxxxxxxxx");
    put(d, "d/f", ENV_DURABLE, 1, "A");
    struct env_file *f = open_file(d, "d/f", ENV_WRITE | ENV_DURABLE);
    submit(d, f, 6, "B");
    run_until(&d->w, &d->done, 1);
    env_close(d->w.env, f);

    cut_power(d);

    assert_memory_equal(text_of(d, "d/f"), "0A23\0\0B", 8);
}

DISK_TEST(beyond_the_limit_the_oldest_changes_are_durable)
{
    char path[32];

    for (unsigned i = 0; i <= UNSYNCED_MAX; i++) {
        snprintf(path, sizeof path, "d/%u", i);
        put(d, path, ENV_CREATE, 0, "text");
    }

    cut_power(d);

    assert_string_equal(text_of(d, "d/0"), "text");
    assert_string_equal(text_of(d, "d/1"), "missing");
}

DISK_TEST(no_fault_touches_another_directory)
{
    set(d, DISK_FAULT_FULL, (struct disk_fault){});
    set(d, DISK_FAULT_ERROR, (struct disk_fault){.calls = DISK_FAULT_SYNCS});
    OK(env_make_dir, "d2");
    make(d, "d2/f", "first");
    put(d, "d2/f", 0, 0, "second");

    cut_power(d);

    assert_string_equal(text_of(d, "d2/f"), "second");
}

static sqlite3 *open_database(const char *vfs)
{
    sqlite3 *db;

    assert_int_equal(sqlite3_open_v2("d/db", &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, vfs),
                     SQLITE_OK);
    return db;
}

static void run(sqlite3 *db, const char *sql)
{
    assert_int_equal(sqlite3_exec(db, sql, NULL, NULL, NULL), SQLITE_OK);
}

DISK_TEST(plain_sqlite_finds_the_synced_transactions_after_a_power_cut)
{
    sqlite3 *db = open_database(env_uv_disk(d->w.u)->vfs->name);
    sqlite3_stmt *rows;

    run(db, "PRAGMA journal_mode = WAL; CREATE TABLE t (x, b); INSERT INTO t VALUES (1, zeroblob(99999))");
    run(db, "PRAGMA wal_checkpoint(TRUNCATE); PRAGMA synchronous = FULL; INSERT INTO t VALUES (2, 0)");
    run(db, "PRAGMA synchronous = OFF; DELETE FROM t; VACUUM; PRAGMA wal_checkpoint(TRUNCATE)");
    run(db, "INSERT INTO t VALUES (3, 0)");

    cut_power(d);
    sqlite3_close(db);

    db = open_database(NULL);
    assert_int_equal(
        sqlite3_prepare_v2(db, "SELECT group_concat(x) || (SELECT * FROM pragma_integrity_check) FROM t", -1,
                           &rows, NULL),
        SQLITE_OK);
    assert_int_equal(sqlite3_step(rows), SQLITE_ROW);
    assert_string_equal((const char *)sqlite3_column_text(rows, 0), "1,2ok");
    sqlite3_finalize(rows);
    sqlite3_close(db);
}

/* ---- a slow disk ---- */

static void expect_delayed_write_to_be_lost(struct disk *d)
{
    make(d, "d/f", "....");
    OK(env_sync_dir, "d");
    struct env_file *f = open_file(d, "d/f", ENV_WRITE | ENV_DURABLE);
    submit(d, f, 0, "a");
    run_until(&d->w, &d->done, 1);
    set(d, DISK_FAULT_SLOW, (struct disk_fault){.calls = DISK_FAULT_SYNCS, .delay_ms = HOUR_MS});
    submit(d, f, 1, "b");
    await_delay(d, 1);

    cut_power(d);
    run_until(&d->w, &d->done, 2);

    env_close(d->w.env, f);
    assert_int_equal(d->failed, 1);
    assert_string_equal(text_of(d, "d/f"), "a...");
}

DISK_TEST(a_power_cut_drops_a_durable_write_that_is_delayed)
{
    expect_delayed_write_to_be_lost(d);
}

TEST_CASE_OPENED(a_power_cut_drops_a_delayed_write_without_io_uring, struct disk, d, disk_open(d, true),
                 world_close(&d->w))
{
    expect_delayed_write_to_be_lost(d);
}

DISK_TEST(a_delayed_write_completes_when_the_fault_ends)
{
    struct env_file *f = open_file(d, "d/f", ENV_CREATE | ENV_WRITE | ENV_DURABLE);

    set(d, DISK_FAULT_SLOW,
        (struct disk_fault){.calls = DISK_FAULT_SYNCS, .file = "/f", .delay_ms = HOUR_MS});
    submit(d, f, 0, "a");
    await_delay(d, 1);
    make(d, "d/other", "is not delayed");
    assert_string_equal(text_of(d, "d/f"), "");

    disk_faults_set(d->faults, DISK_FAULT_SLOW, &(struct disk_fault){});
    run_until(&d->w, &d->done, 1);

    env_close(d->w.env, f);
    assert_string_equal(text_of(d, "d/f"), "a");
}

DISK_TEST(the_loop_is_not_delayed_for_long)
{
    set(d, DISK_FAULT_SLOW, (struct disk_fault){.calls = DISK_FAULT_SYNCS, .delay_ms = HOUR_MS});

    make(d, "d/f", "synced");

    assert_int_equal(disk_faults_get(d->faults, DISK_FAULT_SLOW).hits, 1);
}

/* ---- errors ---- */

DISK_TEST(one_sync_fails_and_makes_nothing_durable)
{
    struct env_file *f = open_file(d, "d/f", ENV_CREATE | ENV_WRITE);

    OK(env_sync_dir, "d");
    set(d, DISK_FAULT_ERROR, (struct disk_fault){.calls = DISK_FAULT_SYNCS, .skip = 1});
    make(d, "d/events", "spared");
    OK(env_write, f, 0, "a", 1);
    OK(env_sync, f);
    OK(env_write, f, 1, "b", 1);

    assert_int_equal(env_sync(d->w.env, f, &d->w.e), Q_IO);

    make(d, "d/later", "succeeds");
    env_close(d->w.env, f);
    cut_power(d);
    assert_string_equal(text_of(d, "d/f"), "a");
}

DISK_TEST(a_full_disk_has_only_the_space_of_what_is_deleted)
{
    sqlite3 *db = open_database(env_uv_disk(d->w.u)->vfs->name);
    struct env_file *f = open_file(d, "d/f", ENV_CREATE | ENV_WRITE);
    uint64_t free_bytes;

    run(db, "CREATE TABLE t (x)");
    put(d, "d/ballast", ENV_CREATE, 8191, "x");
    OK(env_write, f, 4095, "x", 1);

    set(d, DISK_FAULT_FULL, (struct disk_fault){});

    OK(env_write, f, 0, "overwritten", 11);
    assert_int_equal(env_write(d->w.env, f, 4096, "x", 1, &d->w.e), Q_NO_SPACE);
    assert_int_equal(sqlite3_exec(db, "INSERT INTO t VALUES (1)", NULL, NULL, NULL), SQLITE_FULL);
    OK(env_unlink, "d/ballast");
    OK(env_write, f, 4096, "x", 1);
    OK(env_space, "d", &free_bytes);
    assert_int_equal(free_bytes, 4096);
    assert_int_equal(env_write(d->w.env, f, 12288, "x", 1, &d->w.e), Q_NO_SPACE);
    disk_faults_set(d->faults, DISK_FAULT_FULL, &(struct disk_fault){});
    OK(env_write, f, 12288, "x", 1);
    env_close(d->w.env, f);
    sqlite3_close(db);
}
