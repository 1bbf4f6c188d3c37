/* After a failed write nothing is changed on the disk any more, by whatever way. */
#include <sqlite3.h>
#include <sys/stat.h>

#include "env/env_disk.h"
#include "storage/sqlite/vfs_layer.h"
#include "tests/unit/node/world.h"

static void cut(struct world *w)
{
    env_disk_cut(env_uv_disk(w->u));
}

static off_t size_of(struct world *w, const char *name)
{
    struct stat st;
    return stat(scratch_path(&w->scratch, name), &st) == 0 ? st.st_size : -1;
}

WORLD_TEST(files_can_be_read_and_closed_but_not_changed)
{
    char old[128], got[3];
    struct env_file *f, *again;
    size_t n;

    assert_int_equal(env_open(w->env, scratch_path(&w->scratch, "f"), ENV_CREATE | ENV_WRITE, &f, &w->e), 0);
    assert_int_equal(env_write(w->env, f, 0, "abc", 3, &w->e), 0);
    cut(w);
    assert_int_equal(env_write(w->env, f, 3, "def", 3, &w->e), Q_CLOSED);
    assert_int_equal(env_sync(w->env, f, &w->e), Q_CLOSED);
    assert_int_equal(env_read(w->env, f, 0, got, 3, &n, &w->e), 0);
    env_close(w->env, f);
    assert_int_equal(env_open(w->env, scratch_path(&w->scratch, "f"), ENV_WRITE, &again, &w->e), Q_CLOSED);
    assert_int_equal(env_open(w->env, scratch_path(&w->scratch, "g"), ENV_CREATE | ENV_WRITE, &again, &w->e),
                     Q_CLOSED);
    assert_int_equal(env_make_dir(w->env, scratch_path(&w->scratch, "d"), &w->e), Q_CLOSED);
    snprintf(old, sizeof old, "%s", scratch_path(&w->scratch, "f"));
    assert_int_equal(env_rename(w->env, old, scratch_path(&w->scratch, "h"), &w->e), Q_CLOSED);
    assert_int_equal(env_unlink(w->env, old, &w->e), Q_CLOSED);
    assert_int_equal(env_sync_dir(w->env, w->scratch.dir, &w->e), Q_CLOSED);
    assert_int_equal(size_of(w, "f"), 3);
    assert_int_equal(size_of(w, "g"), -1);
    assert_int_equal(size_of(w, "d"), -1);
}

static unsigned done, failed;

static void on_written(struct env_write *write, const struct error *why)
{
    done++;
    failed += why != NULL;
}

static void expect_failed_write(struct world *w)
{
    struct env_write before = {.data = "abc", .len = 3, .done = on_written}, after = before;
    struct env_file *f;

    done = failed = 0;
    assert_int_equal(
        env_open(w->env, scratch_path(&w->scratch, "f"), ENV_CREATE | ENV_WRITE | ENV_DURABLE, &f, &w->e), 0);
    before.file = after.file = f;
    env_submit_write(w->env, &before);
    run_until(w, &done, 1);
    assert_int_equal(failed, 0);
    cut(w);
    after.offset = 3;
    env_submit_write(w->env, &after);
    run_until(w, &done, 2);
    assert_int_equal(failed, 1);
    env_close(w->env, f);
    assert_int_equal(size_of(w, "f"), 3);
}

WORLD_TEST(a_write_in_the_background_fails)
{
    expect_failed_write(w);
}

TEST_CASE_OPENED(a_write_in_the_background_of_a_thread_fails, struct world, w,
                 world_open(w, &(struct env_uv_config){.no_io_uring = true}), world_close(w))
{
    expect_failed_write(w);
}

WORLD_TEST(sqlite_reads_and_closes_but_changes_nothing)
{
    int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE;
    off_t wal;
    sqlite3 *db;

    assert_int_equal(
        sqlite3_open_v2(scratch_path(&w->scratch, "db"), &db, flags, env_uv_disk(w->u)->vfs->name),
        SQLITE_OK);
    assert_int_equal(sqlite3_exec(db, "PRAGMA journal_mode = WAL; CREATE TABLE t (x)", 0, 0, 0), SQLITE_OK);
    wal = size_of(w, "db-wal");
    cut(w);
    assert_int_equal(sqlite3_exec(db, "INSERT INTO t VALUES (1)", 0, 0, 0), SQLITE_IOERR);
    assert_int_equal(sqlite3_exec(db, "SELECT * FROM t", 0, 0, 0), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db, "PRAGMA wal_checkpoint(TRUNCATE)", 0, 0, 0), SQLITE_IOERR);
    assert_int_equal(sqlite3_close(db), SQLITE_OK);
    assert_int_equal(size_of(w, "db-wal"), wal); /* not copied back, and still there */

    assert_int_equal(sqlite3_open(scratch_path(&w->scratch, "db"), &db),
                     SQLITE_OK); /* another process after that */
    assert_int_equal(sqlite3_exec(db, "INSERT INTO t VALUES (2)", 0, 0, 0), SQLITE_OK);
    sqlite3_close(db);
}
