/* A crash after a write that was undone loses nothing. Plain SQLite recovers each WAL, and is the judge. */
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/sqlite/connection.h"
#include "storage/sqlite/page_vfs.h"
#include "storage/sqlite/wal_chain.h"
#include "tests/unit/storage/kit.h"
#include "tests/unit/storage/plain.h"
#include "tests/unit/storage/systems_sqlite.h"

enum { SALTS_AT = 8, SIGNATURE_BYTES = 16, TRANSACTIONS = 150 };

#define ROWS(n) "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT " #n ") "

static const char content[] = "SELECT count(*), total(id), total(v), total(length(pad)) FROM t";

static unsigned draw(unsigned *seed, unsigned below)
{
    return (unsigned)rand_r(seed) % below;
}

static void run_drawn_step(sqlite3 *db, unsigned *seed)
{
    static const char *const steps[] = {
        "INSERT INTO t (v, pad) VALUES (1, 'small')",
        ROWS(30) "INSERT INTO t (v, pad) SELECT i, zeroblob(2100) FROM n",
        "UPDATE t SET v = v + 1",
        "UPDATE t SET v = v + 1 WHERE id > (SELECT max(id) - 15 FROM t)",
        "UPDATE t SET v = iif(id = (SELECT max(id) FROM t), -1, v + 1)", /* fails at the last row */
        "DELETE FROM t WHERE id % 3 <> 0",
        "SAVEPOINT a",
        "ROLLBACK TO a",
        "RELEASE a",
        "SAVEPOINT b;" ROWS(40) "INSERT INTO t (v, pad) SELECT -0.0, zeroblob(2100) FROM n;"
                                "UPDATE t SET v = 1 WHERE id > (SELECT max(id) - 25 FROM t); ROLLBACK TO b",
    };

    plain_try(db, steps[draw(seed, sizeof steps / sizeof steps[0])]);
}

KIT_TEST(a_recovery_finds_each_commit_whatever_was_rolled_back_before_it, kit_open_file)
{
    char path[100], copy[100], kept[200];
    struct page_vfs *pages;
    struct error e;
    sqlite3 *db;
    unsigned seed = 1;
    WITH_SQLITE(systems_sqlite()); /* the pinned one does not have the bug */
    snprintf(path, sizeof path, "%s", kit_beside(k, "spills"));
    snprintf(copy, sizeof copy, "%s", kit_beside(k, "copy"));
    must(page_vfs_new(NULL, &pages, &e), &e);
    must(connection_open(&(struct connection_place){path, page_vfs_name(pages), PAGE_SUM_BYTES, 0, false},
                         CONNECTION_WRITE, &db, &e),
         &e);
    plain_run(db, "PRAGMA cache_size = 5; PRAGMA synchronous = OFF;"
                  "CREATE TABLE t (id INTEGER PRIMARY KEY, v CHECK (v >= 0), pad)");

    for (unsigned i = 0; i < TRANSACTIONS; i++) {
        plain_run(db, "BEGIN");
        for (unsigned steps = 1 + draw(&seed, 5); steps > 0; steps--) {
            run_drawn_step(db, &seed);
        }
        plain_run(db, draw(&seed, 8) > 0 ? "COMMIT" : "ROLLBACK");

        snprintf(kept, sizeof kept, "%s", plain_ask(db, content));
        copy_database(path, copy);
        sqlite3 *recovered = plain_open(copy);
        plain_run(recovered, "PRAGMA synchronous = OFF");
        expect_asked(recovered, content, kept);
        sqlite3_close(recovered);
        if (draw(&seed, 4) == 0) {
            plain_run(db, "PRAGMA wal_checkpoint(RESTART)");
        }
    }

    sqlite3_close(db);
    page_vfs_free(pages);
}

/* ---- the WAL of an earlier release ---- */

static void open_as_release(struct kit *k)
{
    kit_open_file(k);
    k->command_version = COMMAND_VERSION_3;
    RUN(k, "CREATE TABLE account (balance)", "INSERT INTO account VALUES (0)", "CREATE TABLE note (text)");
    kit_reopen(k);
}

static uint64_t frames_of(const char *wal)
{
    struct stat st;

    assert_int_equal(stat(wal, &st), 0);
    return wal_frame_at((uint64_t)st.st_size - 1);
}

/* Returns the last frame of the write. */
static uint64_t write_frames(struct kit *k, const char *sql)
{
    RUN(k, sql);
    return frames_of(k->wal);
}

static void kill_store(struct kit *k)
{
    copy_database(k->path, kit_beside(k, "kept"));
    kit_stop(k);
    assert_int_equal(rename(kit_beside(k, "kept"), k->path), 0);
    assert_int_equal(rename(kit_beside(k, "kept-wal"), k->wal), 0);
}

static void unsign_frames(struct kit *k, uint64_t first, uint64_t last)
{
    static const uint8_t zeros[SIGNATURE_BYTES];
    int fd = open(k->wal, O_WRONLY);

    for (uint64_t frame = first; frame <= last; frame++) {
        assert_int_equal(pwrite(fd, zeros, sizeof zeros, wal_frame_offset(frame) + SALTS_AT), sizeof zeros);
    }
    close(fd);
}

/* Of five writes, the second and the fourth have unsigned frames. Returns the last frame of the second. */
static uint64_t leave_unsigned_commits(struct kit *k, bool checkpoints)
{
    uint64_t end[5];

    for (unsigned i = 0; i < 5; i++) {
        end[i] = write_frames(k, i == 1 ? "INSERT INTO note VALUES ('only in this frame')"
                                        : "UPDATE account SET balance = balance + 100");
    }
    if (checkpoints) {
        kit_checkpoint(k);
    }
    kill_store(k);
    unsign_frames(k, end[0] + 1, end[1]);
    unsign_frames(k, end[2] + 1, end[3]);
    return end[1];
}

KIT_TEST(unsigned_commits_that_only_the_wal_has_are_recovered, open_as_release)
{
    uint64_t index = kit_position(k).index;
    leave_unsigned_commits(k, false);

    kit_start(k);

    assert_int_equal(kit_position(k).index, index + 5);
    expect_read(k, "SELECT balance, text FROM account, note", "rows ... | 400,'only in this frame'");
    assert_int_equal(pages_without_checksum(k->path), 0);
}

KIT_TEST(unsigned_commits_that_a_checkpoint_has_copied_are_recovered, open_as_release)
{
    leave_unsigned_commits(k, true);
    k->config.doubted = true;

    kit_start(k);

    expect_read(k, "SELECT balance, text FROM account, note", "rows ... | 400,'only in this frame'");
}

static void damage_note(struct kit *k, uint64_t last_frame)
{
    flip_bit(k->wal, (long)wal_frame_offset(last_frame + 1) - PAGE_SUM_BYTES - 1);
}

KIT_TEST(a_damaged_unsigned_frame_takes_the_store_back_to_the_commit_before_it, open_as_release)
{
    uint64_t index = kit_position(k).index;
    damage_note(k, leave_unsigned_commits(k, false));

    kit_start(k);

    assert_int_equal(kit_position(k).index, index + 1);
    expect_read(k, "SELECT balance, (SELECT count(*) FROM note) FROM account", "rows ... | 100,0");
}

KIT_TEST(a_damaged_unsigned_frame_is_refused_if_the_file_has_later_pages, open_as_release)
{
    damage_note(k, leave_unsigned_commits(k, true));
    copy_file(k->wal, kit_beside(k, "before"));

    kit_fail_to_start(k, Q_CORRUPT, "restore a backup");

    assert_true(same_file(k->wal, kit_beside(k, "before")));
}

KIT_TEST(unsigned_commits_of_an_earlier_use_of_the_wal_are_not_recovered, open_as_release)
{
    uint64_t first = write_frames(k, "UPDATE account SET balance = 1");
    uint64_t second = write_frames(k, "UPDATE account SET balance = 2");
    kit_checkpoint(k);
    RUN(k, "UPDATE account SET balance = 3"); /* overwrites the frames of the first */
    kill_store(k);
    unsign_frames(k, first + 1, second);

    kit_start(k);

    expect_read(k, "SELECT balance FROM account", "rows ... | 3");
}
