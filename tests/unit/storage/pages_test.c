/* A page that is not what was written is never served: not from the file, not from the WAL. */
#include <sqlite3.h>
#include <sys/stat.h>

#include "storage/engine/checkpointer.h"
#include "storage/engine/readers.h"
#include "storage/engine/scanner.h"
#include "storage/sqlite/page_sum.h"
#include "storage/sqlite/page_vfs.h"
#include "tests/unit/storage/kit.h"
#include "tests/unit/storage/plain.h"

enum { FRAME_BYTES = 24 + PAGE_BYTES };

static long file_pages(const char *path)
{
    struct stat st;

    assert_int_equal(stat(path, &st), 0);
    return (long)st.st_size / PAGE_BYTES;
}

static void read_page(const char *path, long number, uint8_t page[PAGE_BYTES])
{
    FILE *f = fopen(path, "rb");

    assert_non_null(f);
    fseek(f, (number - 1) * PAGE_BYTES, SEEK_SET);
    assert_int_equal(fread(page, 1, PAGE_BYTES, f), PAGE_BYTES);
    fclose(f);
}

static void write_page(const char *path, long number, const uint8_t page[PAGE_BYTES])
{
    FILE *f = fopen(path, "r+b");

    assert_non_null(f);
    fseek(f, (number - 1) * PAGE_BYTES, SEEK_SET);
    assert_int_equal(fwrite(page, 1, PAGE_BYTES, f), PAGE_BYTES);
    fclose(f);
}

/* Tables of every kind, on about two dozen pages. */
static void fill(struct kit *k)
{
    kit_open_file(k);
    RUN(k, "CREATE TABLE t (id INTEGER PRIMARY KEY, x)", "CREATE INDEX i ON t (x)");
    kit_execute(k, "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 200)"
                   " INSERT INTO t SELECT x, hex(randomblob(100)) FROM c");
    RUN(k, "CREATE TABLE large (x)", "INSERT INTO large VALUES (randomblob(20000))");
    kit_put(k, "ns", "key", "value");
}

/* What is said of a page or a frame. Static. */
static const char *bad(const char *what, long number, const char *path)
{
    static char text[200];

    snprintf(text, sizeof text, "%s %ld of %s fails its checksum", what, number, path);
    return text;
}

KIT_TEST(every_page_of_the_file_carries_its_checksum, fill)
{
    uint8_t page[PAGE_BYTES];
    kit_stop(k);

    read_page(k->path, 1, page);
    assert_int_equal(page[20], PAGE_SUM_BYTES);
    for (long i = 1; i <= file_pages(k->path); i++) {
        read_page(k->path, i, page);
        assert_true(page_sum_ok(page, (uint64_t)i));
        page[i] ^= 1;
        assert_false(page_sum_ok(page, (uint64_t)i));
    }
    kit_start(k);
    assert_int_equal(store_bad_pages(k->s), 0);
}

/* Opening, or a scan and the index that no scan reads, come upon it. */
static void assert_found(struct kit *k, long number)
{
    struct store_check check;
    struct error e;
    int rc = store_open(&k->config, &k->s, &e);

    if (rc == 0) {
        rc = scanner_check(store_scanner(k->s), &check, &e);
        if (rc == 0) {
            kit_add(k, EXECUTE("UPDATE t SET x = x || 'y'"));
            rc = kit_try(k, &e);
        }
        assert_true(store_bad_pages(k->s) > 0);
        kit_stop(k);
        kit_begin(k);
    }
    must_fail(rc, &e, Q_CORRUPT, bad("page", number, k->path));
}

KIT_TEST(a_flipped_bit_in_any_page_is_found_and_named, fill)
{
    kit_stop(k);
    long pages = file_pages(k->path);
    assert_true(pages > 15);

    for (long i = 1; i <= pages; i++) {
        long at = (i - 1) * PAGE_BYTES + 200 + i * 97 % 3800;

        flip_bit(k->path, at);
        assert_found(k, i);
        flip_bit(k->path, at);
    }

    kit_start(k);
}

KIT_TEST(a_flipped_bit_in_the_header_is_found, fill)
{
    kit_stop(k);

    for (long i = 0; i < 100; i++) {
        flip_bit(k->path, i);
        kit_fail_to_start(k, Q_CORRUPT, "");
        flip_bit(k->path, i);
    }

    kit_start(k);
}

KIT_TEST(a_whole_page_in_the_place_of_another_is_found, fill)
{
    uint8_t page[PAGE_BYTES], other[PAGE_BYTES];
    kit_stop(k);
    read_page(k->path, 6, page);
    read_page(k->path, 7, other);

    write_page(k->path, 6, other);
    assert_found(k, 6);
    write_page(k->path, 6, page);

    kit_start(k);
}

/* The root of T, which nothing has read since the store was opened. */
static long damage_root(struct kit *k)
{
    sqlite3 *db = plain_open(k->path);
    long page = (long)plain_number(db, "SELECT rootpage FROM sqlite_schema WHERE name = 't'");

    sqlite3_close(db);
    kit_reopen(k);
    flip_bit(k->path, (page - 1) * PAGE_BYTES + 100);
    k->damaged = true;
    return page;
}

KIT_TEST(whoever_meets_a_bad_page_says_so, fill)
{
    struct buf query = QUERY("SELECT count(*) FROM t NOT INDEXED"), result;
    struct command command = kit_decode(&query);
    struct store_check check;
    struct error e;
    uint64_t index;
    const char *text = bad("page", damage_root(k), k->path);
    buf_init(&result, SIZE_MAX);

    must_fail(readers_run(store_readers(k->s), &command, (struct read_limits){}, &result, &index, &e), &e,
              Q_CORRUPT, text);
    assert_int_equal(result.len, 0);
    must_fail(scanner_check(store_scanner(k->s), &check, &e), &e, Q_CORRUPT, text);
    struct store_position before = kit_position(k), now;
    kit_add(k, EXECUTE("INSERT INTO t VALUES (1000, 'x')"));
    must_fail(kit_try(k, &e), &e, Q_CORRUPT, text);
    now = kit_position(k);
    expect_same_position(&now, &before);
    must_fail(store_verify(k->s, &e), &e, Q_CORRUPT, text);

    assert_true(store_bad_pages(k->s) >= 4);
    buf_close(&query);
    buf_close(&result);
}

/* In the last frame of the WAL, which has the applied index. Returns what is said of it. */
static const char *damage_wal(struct kit *k)
{
    struct stat st;

    assert_int_equal(stat(k->wal, &st), 0);
    long frame = ((long)st.st_size - 32) / FRAME_BYTES;
    flip_bit(k->wal, 32 + (frame - 1) * FRAME_BYTES + 24 + 1000);
    k->damaged = true;
    return bad("frame", frame, k->wal);
}

KIT_TEST(a_flipped_bit_in_the_wal_is_found_by_reads_and_checkpoints, fill)
{
    const char *text = damage_wal(k);
    struct store_check check;
    struct error e;
    uint64_t index;

    must_fail(scanner_check(store_scanner(k->s), &check, &e), &e, Q_CORRUPT, text);
    must_fail(checkpointer_run(store_checkpointer(k->s), &index, &e), &e, Q_CORRUPT, text);
    assert_true(store_bad_pages(k->s) >= 2);
}

static int leave_everything(void *ctx, struct error *e)
{
    return 0;
}

KIT_TEST(a_wal_that_an_earlier_process_left_is_verified_too, fill)
{
    struct store_check check;
    struct error e;
    /* Copies nothing back, as if the process had been killed. */
    must(store_swap(k->s, TIMED_WAIT_NO_LIMIT, leave_everything, NULL, &e), &e);

    const char *text = damage_wal(k);
    must_fail(scanner_check(store_scanner(k->s), &check, &e), &e, Q_CORRUPT, text);
}

/* More than the writer's cache holds: SQLite writes pages into the WAL before the commit, and writes them
 * there once more when they change again. */
KIT_TEST(a_transaction_that_does_not_fit_the_cache_reads_back_as_written, fill)
{
    struct store_check check;

    for (int i = 0; i < 2; i++) {
        kit_add(k, TOGETHER("WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 15000)"
                            " INSERT INTO large SELECT zeroblob(3000) FROM c",
                            "UPDATE large SET x = randomblob(length(x)) WHERE rowid % 3 = 0",
                            "UPDATE large SET x = zeroblob(length(x)) WHERE rowid % 5 = 0",
                            "DELETE FROM large"));
        kit_apply(k);
        assert_int_equal(scanner_check(store_scanner(k->s), &check, NULL), 0);
        assert_true(check.ok);
        kit_checkpoint(k);
        assert_int_equal(scanner_check(store_scanner(k->s), &check, NULL), 0);
    }

    assert_int_equal(store_bad_pages(k->s), 0);
}

KIT_TEST(pieces_of_a_page_are_verified_as_the_whole, fill)
{
    struct page_vfs *vfs;
    struct error e;
    sqlite3 *db;
    sqlite3_file *file;
    uint8_t page[PAGE_BYTES], piece[2 * PAGE_BYTES];
    kit_stop(k);
    must(page_vfs_new(NULL, &vfs, &e), &e);
    assert_int_equal(sqlite3_open_v2(k->path, &db, SQLITE_OPEN_READWRITE, page_vfs_name(vfs)), SQLITE_OK);
    assert_int_equal(sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, &file), SQLITE_OK);
    read_page(k->path, 2, page);
    memset(page + PAGE_BYTES - PAGE_SUM_BYTES, 0, PAGE_SUM_BYTES); /* SQLite never sees the checksum */

    assert_int_equal(file->pMethods->xRead(file, piece, 1000, PAGE_BYTES + 500), SQLITE_OK);
    assert_memory_equal(piece, page + 500, 1000);
    assert_int_equal(file->pMethods->xRead(file, piece, 2 * PAGE_BYTES, 100), SQLITE_OK);
    assert_memory_equal(piece + PAGE_BYTES - 100, page, PAGE_BYTES);
    long end = file_pages(k->path) * PAGE_BYTES;
    assert_int_equal(file->pMethods->xRead(file, piece, 2 * PAGE_BYTES, end - 10), SQLITE_IOERR_DATA);
    assert_int_equal(file->pMethods->xWrite(file, page, 100, PAGE_BYTES), SQLITE_IOERR_WRITE);

    flip_bit(k->path, PAGE_BYTES + 4000);
    assert_int_equal(file->pMethods->xRead(file, piece, 1000, PAGE_BYTES + 500), SQLITE_IOERR_DATA);
    assert_int_equal(file->pMethods->xRead(file, piece, 2 * PAGE_BYTES, 100), SQLITE_IOERR_DATA);
    assert_int_equal(page_vfs_bad_pages(vfs), 3);
    sqlite3_close(db);
    page_vfs_free(vfs);
}

TEST_CASE(a_vfs_that_is_not_there_is_said)
{
    struct page_vfs *vfs;
    struct error e;

    must_fail(page_vfs_new("nobody", &vfs, &e), &e, Q_NOT_FOUND, "there is no SQLite VFS named nobody");
}
