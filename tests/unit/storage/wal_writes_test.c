/* SQLite on a page_vfs, which collects what SQLite writes to the WAL: nothing of a transaction is missing
 * there once it is committed, whatever the transaction did, and a disk that is full is an error. */
#include <unistd.h>

#include "storage/sqlite/page_sum.h"
#include "storage/sqlite/page_vfs.h"
#include "tests/unit/storage/faulty_vfs.h"
#include "tests/unit/storage/kit.h"
#include "tests/unit/storage/plain.h"

struct scene {
    struct kit k; /* for its directory */
    struct page_vfs *vfs;
    sqlite3 *db;
};

static sqlite3 *open_database(struct scene *s, const char *path)
{
    sqlite3 *db = NULL;
    int reserved = PAGE_SUM_BYTES;

    assert_int_equal(
        sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, page_vfs_name(s->vfs)),
        SQLITE_OK);
    assert_int_equal(sqlite3_file_control(db, "main", SQLITE_FCNTL_RESERVE_BYTES, &reserved), SQLITE_OK);
    plain_run(db, "PRAGMA page_size = 4096; PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;"
                  "PRAGMA wal_autocheckpoint = 0");
    return db;
}

static void set_up(struct scene *s)
{
    struct error e;

    kit_open_faulty(&s->k);
    kit_stop(&s->k);
    unlink(s->k.path);
    must(page_vfs_new(FAULTY_VFS, &s->vfs, &e), &e);
    s->db = open_database(s, s->k.path);
    plain_run(s->db, "CREATE TABLE t (id INTEGER PRIMARY KEY, x);"
                     "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 400)"
                     " INSERT INTO t SELECT i, zeroblob(1000) FROM n");
}

static void tear_down(struct scene *s)
{
    sqlite3_close(s->db);
    page_vfs_free(s->vfs);
    kit_close(&s->k);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, set_up(s), tear_down(s))

static int64_t sum(sqlite3 *db)
{
    return plain_number(db, "SELECT sum(length(x) * id) FROM t");
}

/* As after the end of the process: SQLite recovers the WAL, and compares its checksums. */
static void expect_after_a_crash(struct scene *s, int64_t expected)
{
    const char *path = kit_beside(&s->k, "copy");

    copy_database(s->k.path, path);
    sqlite3 *copy = open_database(s, path);
    assert_int_equal(sum(copy), expected);
    expect_asked(copy, "PRAGMA integrity_check", "ok");
    sqlite3_close(copy);
}

SCENE_TEST(a_transaction_reaches_the_wal_in_one_write)
{
    faulty_vfs_wal_writes();

    plain_run(s->db, "UPDATE t SET x = zeroblob(1001) WHERE id % 40 = 0");

    assert_int_equal(faulty_vfs_wal_writes(), 1);
    expect_after_a_crash(s, sum(s->db));
}

/* With a cache of a few pages SQLite writes pages before the commit, reads them back, and writes them anew in
 * the same place, after which it writes the headers behind them once more. */
SCENE_TEST(a_committed_transaction_is_whole_whatever_it_wrote_before)
{
    char sql[400];
    plain_run(s->db, "PRAGMA cache_size = 3");

    for (int i = 1; i <= 30; i++) {
        const char *end = i % 3 == 0 ? "ROLLBACK" : "COMMIT";
        snprintf(sql, sizeof sql,
                 "BEGIN; UPDATE t SET x = zeroblob(%d) WHERE id %% 7 = %d; SAVEPOINT a; UPDATE t SET x = "
                 "zeroblob(9);"
                 "ROLLBACK TO a; UPDATE t SET x = zeroblob(%d) WHERE id %% 5 = 1; %s",
                 1000 + i, i % 7, 900 + i, end);
        plain_run(s->db, sql);
        expect_after_a_crash(s, sum(s->db));
    }
}

SCENE_TEST(a_full_disk_takes_back_the_transaction_and_nothing_else)
{
    int64_t before = sum(s->db);
    plain_run(s->db, "PRAGMA cache_size = 3; BEGIN; UPDATE t SET x = zeroblob(1001) WHERE id < 9");

    faulty_vfs_fail_writes(SQLITE_FULL);
    int rc = sqlite3_exec(s->db, "UPDATE t SET x = zeroblob(1002); COMMIT", NULL, NULL, NULL);
    faulty_vfs_fail_writes(SQLITE_OK);
    sqlite3_exec(s->db, "ROLLBACK", NULL, NULL, NULL); /* SQLite has done so itself, or not */

    assert_int_equal(rc, SQLITE_FULL);
    assert_int_equal(sum(s->db), before);
    expect_after_a_crash(s, before);
    plain_run(s->db, "UPDATE t SET x = zeroblob(1003)");
    expect_after_a_crash(s, sum(s->db));
}
