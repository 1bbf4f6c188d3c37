/* Damage that a page's checksum alone does not show: zeros, a short file, a broken WAL, a lost write, and the
 * rows of quorate_state on a page that another program may have written. */
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/engine/scanner.h"
#include "storage/sqlite/page_sum.h"
#include "storage/sqlite/wal_sums.h"
#include "storage/transfer/adopt.h"
#include "tests/lib/apply_entry.h"
#include "tests/unit/storage/faulty_vfs.h"
#include "tests/unit/storage/kit.h"
#include "tests/unit/storage/plain.h"

enum { STATE_PAGE = 2, FRAME_BYTES = WAL_FRAME_HEADER_BYTES + PAGE_BYTES };

static const uint8_t zeros[PAGE_BYTES];

static long size_of(const char *path)
{
    struct stat st;

    assert_int_equal(stat(path, &st), 0);
    return (long)st.st_size;
}

static void put_bytes(const char *path, long at, const void *p, size_t n)
{
    int fd = open(path, O_WRONLY);

    assert_int_equal(pwrite(fd, p, n, at), n);
    close(fd);
}

static void put_page(const char *path, long number, const uint8_t page[PAGE_BYTES])
{
    put_bytes(path, (number - 1) * PAGE_BYTES, page, PAGE_BYTES);
}

static void get_page(const char *path, long number, uint8_t ret_page[PAGE_BYTES])
{
    int fd = open(path, O_RDONLY);

    assert_int_equal(pread(fd, ret_page, PAGE_BYTES, (number - 1) * PAGE_BYTES), PAGE_BYTES);
    close(fd);
}

/* Of a stopped store. */
static long root_of(struct kit *k, const char *name)
{
    char sql[100];
    sqlite3 *db = plain_open(k->path);

    snprintf(sql, sizeof sql, "SELECT rootpage FROM sqlite_schema WHERE name = '%s'", name);
    long root = (long)plain_number(db, sql);
    sqlite3_close(db);
    return root;
}

/* As a killed process leaves it: with its WAL. */
static void kill_store(struct kit *k)
{
    copy_database(k->path, kit_beside(k, "kept"));
    kit_stop(k);
    assert_int_equal(rename(kit_beside(k, "kept"), k->path), 0);
    assert_int_equal(rename(kit_beside(k, "kept-wal"), k->wal), 0);
}

/* Another program copies the WAL into the file, without checksums. */
static void kill_and_look(struct kit *k)
{
    kill_store(k);
    plain_run_file(k->path, "SELECT * FROM t");
    assert_true(pages_without_checksum(k->path) > 0);
}

/* Pages of each kind: of a table, of an index, overflow pages, also of zeros, and free ones. */
static void fill_by(struct kit *k, uint8_t command_version)
{
    kit_open_file(k);
    k->command_version = command_version;
    RUN(k, "CREATE TABLE t (id INTEGER PRIMARY KEY, x)", "CREATE INDEX i ON t (x)",
        "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 40)"
        " INSERT INTO t SELECT x, hex(randomblob(60)) FROM c",
        "CREATE TABLE large (x)",
        "INSERT INTO large VALUES (randomblob(10000)), (zeroblob(10000)), (next_id())", "ANALYZE",
        "CREATE TABLE gone AS SELECT randomblob(10000)", "DROP TABLE gone");
}

static void fill(struct kit *k)
{
    fill_by(k, COMMAND_VERSION_MAX);
}

static void fill_by_rules_2(struct kit *k)
{
    fill_by(k, COMMAND_VERSION_2);
}

/* What the start or a check of the stopped store ends with. */
static int open_and_check(struct kit *k)
{
    struct store_check check = {.ok = false};
    struct error e;
    int rc = store_open(&k->config, &k->s, &e);

    if (rc == 0) {
        rc = scanner_check(store_scanner(k->s), &check, &e);
        kit_stop(k);
    }
    assert_true(rc != 0 || check.ok);
    return rc;
}

/* ---- zeros ---- */

KIT_TEST(zeros_in_the_place_of_any_page_are_found, fill)
{
    uint8_t page[PAGE_BYTES];
    kit_stop(k);

    for (long i = 1; i <= size_of(k->path) / PAGE_BYTES; i++) {
        get_page(k->path, i, page);
        put_page(k->path, i, zeros);
        assert_int_equal(open_and_check(k), Q_CORRUPT);
        put_page(k->path, i, page);
    }

    assert_int_equal(open_and_check(k), 0);
    kit_start(k);
}

static long end_of_large_value(struct kit *k)
{
    return root_of(k, "large") + 2;
}

KIT_TEST(zeros_at_the_end_of_a_long_value_are_not_served, fill)
{
    kit_stop(k);
    put_page(k->path, end_of_large_value(k), zeros);
    kit_start(k);

    assert_false(kit_can_read(k, QUERY("SELECT hex(x) FROM large")));

    assert_true(store_bad_pages(k->s) > 0);
    kit_stop(k);
    k->config.doubted = true;
    kit_fail_to_start(k, Q_CORRUPT, "large differ");
}

/* Returns how many pages had only zeros and their checksum. */
static unsigned blank_pages_of_zeros(const char *path)
{
    uint8_t page[PAGE_BYTES];
    unsigned count = 0;

    for (long i = 1; i <= size_of(path) / PAGE_BYTES; i++) {
        get_page(path, i, page);
        if (memcmp(page, zeros, PAGE_BYTES - PAGE_SUM_BYTES) == 0) {
            put_page(path, i, zeros);
            count++;
        }
    }
    return count;
}

KIT_TEST(blank_pages_that_an_older_release_has_left_get_their_checksum, fill_by_rules_2)
{
    kit_stop(k);
    assert_true(blank_pages_of_zeros(k->path) >= 2); /* free ones, and the end of the zeroblob */
    k->config.has_peers = true;

    assert_int_equal(open_and_check(k), 0);

    assert_int_equal(pages_without_checksum(k->path), 0);
    kit_start(k);
}

/* The failed write may have torn a page, which an encrypted file would report as damage. */
KIT_TEST(a_write_that_fails_while_a_start_fills_blank_pages_is_an_error_of_the_disk, fill_by_rules_2)
{
    kit_execute(k, "CREATE TABLE new (a)");
    kill_store(k);
    assert_int_equal(truncate(k->path, size_of(k->path) + PAGE_BYTES), 0); /* a checkpoint has begun */
    faulty_vfs_register();
    k->config.vfs = FAULTY_VFS;

    faulty_vfs_fail_one_database_write(SQLITE_IOERR_WRITE);
    kit_fail_to_start(k, Q_IO, "Input/output error");

    kit_start(k);
    expect_read(k, "SELECT count(*) n FROM new", "rows n | 0");
}

KIT_TEST(a_zeroed_page_in_the_file_of_an_older_release_gets_no_checksum, fill_by_rules_2)
{
    kit_stop(k);

    put_page(k->path, end_of_large_value(k), zeros);

    kit_fail_to_start(k, Q_CORRUPT, "large differ");
    assert_int_equal(pages_without_checksum(k->path), 1);
}

KIT_TEST(a_node_without_peers_starts_again_after_zeros_in_free_pages, fill)
{
    kit_stop(k);
    blank_pages_of_zeros(k->path);

    k->config.doubted = true;

    assert_int_equal(open_and_check(k), 0);
}

TEST_CASE_OPENED(a_file_that_was_adopted_has_no_blank_page, struct kit, k, kit_open_file(k), kit_close(k))
{
    struct error e;
    plain_run_file(kit_beside(k, "plain"), "CREATE TABLE t (x); INSERT INTO t VALUES (zeroblob(10000))");

    must(store_adopt(kit_beside(k, "plain"), kit_beside(k, "taken"), NULL, false, 0, NULL, &e), &e);

    assert_int_equal(pages_without_checksum(kit_beside(k, "taken")), 0);
}

KIT_TEST(pages_that_a_full_disk_frees_without_overwriting_are_no_damage, fill)
{
    struct store_check check;
    struct error e;
    store_shared(k->s)->saves_room = true;

    kit_answer(k, TOGETHER("CREATE TABLE gone AS SELECT randomblob(100000)", "DROP TABLE gone"));

    must(scanner_check(store_scanner(k->s), &check, &e), &e);
    kit_stop(k);
    assert_int_equal(pages_without_checksum(k->path), 0);
    kit_start(k);
}

/* ---- short files, and the WAL ---- */

KIT_TEST(a_truncated_file_is_found, fill)
{
    static const long cuts[] = {1, 100, PAGE_BYTES, 5 * PAGE_BYTES};
    kit_reopen(k);
    kit_put(k, "ns", "key", "value"); /* with a WAL, SQLite does not look at the size of the file */
    kill_store(k);
    copy_database(k->path, kit_beside(k, "whole"));

    for (unsigned i = 0; i < sizeof cuts / sizeof cuts[0]; i++) {
        copy_database(kit_beside(k, "whole"), k->path);
        assert_int_equal(truncate(k->path, size_of(k->path) - cuts[i]), 0);

        assert_int_equal(open_and_check(k), Q_CORRUPT);
    }
}

KIT_TEST(zeros_or_a_cut_in_the_wal_of_a_running_store_are_found, fill)
{
    struct store_check check;
    struct error e;
    k->damaged = true;
    kit_reopen(k);
    RUN(k, "UPDATE t SET x = 'new' WHERE id = 1");
    long last = size_of(k->wal) - PAGE_BYTES; /* a page of the index */

    put_bytes(k->wal, last, zeros, PAGE_BYTES);
    must_fail(scanner_check(store_scanner(k->s), &check, &e), &e, Q_CORRUPT, "frame");
    assert_int_equal(truncate(k->wal, last), 0);
    must_fail(scanner_check(store_scanner(k->s), &check, &e), &e, Q_CORRUPT, "frame");
}

/* Two entries are in the WAL, and COPIED into the file or not. Returns the index of the first. */
static uint64_t zero_end_of_wal(struct kit *k, bool copied)
{
    kit_reopen(k);
    kit_put(k, "ns", "key", "value");
    uint64_t first = kit_position(k).index;
    RUN(k, "UPDATE t SET x = 'new' WHERE id = 1");
    if (copied) {
        kit_checkpoint(k);
    }
    kill_store(k);
    put_bytes(k->wal, size_of(k->wal) - FRAME_BYTES, zeros, PAGE_BYTES);
    return first;
}

KIT_TEST(zeros_in_the_wal_of_a_killed_store_take_it_back_to_an_earlier_entry, fill)
{
    uint64_t first = zero_end_of_wal(k, false);

    kit_start(k);

    assert_int_equal(kit_position(k).index, first);
}

KIT_TEST(zeros_in_a_wal_that_was_copied_do_not_mix_two_states, fill)
{
    zero_end_of_wal(k, true);

    kit_fail_to_start(k, Q_CORRUPT, "-wal is damaged");
}

/* ---- pages with a right checksum ---- */

static void lose_write_and_find_it(struct kit *k)
{
    uint8_t old[PAGE_BYTES];
    struct store_check check;
    struct error e;
    RUN(k, "CREATE INDEX by_a ON u (a)", "INSERT INTO u VALUES (1, 1), (2, 2)");
    kit_stop(k);
    long index = root_of(k, "by_a");
    get_page(k->path, index, old);
    kit_start(k);
    RUN(k, "DELETE FROM u WHERE a = 2");
    kit_stop(k);
    put_page(k->path, index, old);
    kit_start(k);

    assert_false(kit_can_read(k, QUERY("SELECT b FROM u INDEXED BY by_a WHERE a = 2")));

    assert_true(store_is_malformed(k->s));
    must(scanner_check(store_scanner(k->s), &check, &e), &e);
    assert_string_equal(check.wrong_index, "by_a");
    assert_false(store_is_malformed(k->s));
}

KIT_TEST(a_read_that_meets_a_lost_write_makes_the_check_find_it, fill)
{
    RUN(k, "CREATE TABLE u (a, b)");

    lose_write_and_find_it(k);
}

KIT_TEST(generated_columns_that_fail_hide_no_lost_write, fill)
{
    RUN(k, "CREATE TABLE early AS SELECT 'no JSON' AS x", "ALTER TABLE early ADD a TEXT AS (x ->> 'a')",
        "CREATE TABLE u (a, b)", "CREATE TABLE late AS SELECT 3e9 AS x",
        "ALTER TABLE late ADD a TEXT AS (zeroblob(x))");

    lose_write_and_find_it(k);
}

KIT_TEST(a_lost_write_that_breaks_a_tree_is_damage, fill)
{
    uint8_t old[PAGE_BYTES];
    struct store_check check;
    struct error e;
    RUN(k, "CREATE TABLE u (a, b)", "CREATE INDEX by_a ON u (a)", "INSERT INTO u VALUES (zeroblob(9000), 1)");
    kit_stop(k);
    long index = root_of(k, "by_a");
    get_page(k->path, index, old);
    kit_start(k);
    RUN(k, "DELETE FROM u");
    kit_stop(k);
    put_page(k->path, index, old);
    kit_start(k);

    assert_false(kit_can_read(k, QUERY("SELECT b FROM u INDEXED BY by_a WHERE a > 0")));

    must_fail(scanner_check(store_scanner(k->s), &check, &e), &e, Q_CORRUPT, "in database main");
}

KIT_TEST(a_full_text_table_that_a_client_has_broken_is_no_damage, fill)
{
    RUN(k, "CREATE VIRTUAL TABLE f USING fts5 (x, content = t, content_rowid = id)",
        "INSERT INTO f (rowid, x) VALUES (999, 'tea')");

    assert_says(kit_query(k, "SELECT x FROM f WHERE f MATCH 'tea'"), "error");

    assert_false(store_is_malformed(k->s));
    assert_int_equal(store_bad_pages(k->s), 0);
}

/* ---- what no digest covers ---- */

static const char *const keys[] = {"base",    "digest", "format", "history", "index",
                                   "next_id", "sqlite", "term",   "time_ms"};

/* Changes the bits of MASK in the byte that is OFFSET behind the name of the row KEY. */
static void damage_row(const char *path, const char *key, int offset, uint8_t mask)
{
    uint8_t page[PAGE_BYTES];

    get_page(path, STATE_PAGE, page);
    for (size_t i = 0; i < page[4]; i++) {
        uint8_t *cell = page + (page[8 + 2 * i] << 8 | page[9 + 2 * i]);
        uint8_t *record = cell + 1 + (cell[0] >> 7), *name = record + record[0];

        if (memcmp(name, key, strlen(key)) == 0) {
            name[(int)strlen(key) + offset] ^= mask;
            put_page(path, STATE_PAGE, page);
            return;
        }
    }
    fail_msg("there is no row %s", key);
}

/* The file of the stopped store is refused with each row damaged, in its value or its name. */
static void expect_each_row_checked(struct kit *k, const char *except)
{
    copy_file(k->path, kit_beside(k, "whole"));
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        for (int offset = -1; offset <= 0 && strcmp(keys[i], except) != 0; offset++) {
            damage_row(k->path, keys[i], offset, 0x06);
            kit_fail_to_start(k, Q_CORRUPT, "");
            copy_file(kit_beside(k, "whole"), k->path);
        }
    }
    kit_start(k);
}

static void begin_term_9(struct kit *k)
{
    k->term = 9; /* SQLite stores no byte for a 1 */
    kit_put(k, "ns", "key", "value");
}

KIT_TEST(two_flipped_bits_in_any_row_of_the_state_are_found, fill)
{
    begin_term_9(k);
    kit_stop(k);

    expect_each_row_checked(k, "");
}

KIT_TEST(they_are_found_among_pages_that_another_program_has_written, fill)
{
    begin_term_9(k);
    kill_and_look(k);

    expect_each_row_checked(k, "");
}

KIT_TEST(a_node_with_peers_finds_them_in_the_state_of_older_rules, fill_by_rules_2)
{
    begin_term_9(k);
    kit_stop(k);
    k->config.has_peers = true;

    expect_each_row_checked(k, "history");
}

KIT_TEST(the_checksum_of_the_state_follows_what_is_taken_back, fill)
{
    static const char *const failing[] = {"INSERT INTO t VALUES (1, next_id())",
                                          "INSERT OR ROLLBACK INTO t VALUES (1, next_id())"};
    k->config.has_peers = true;

    for (size_t i = 0; i < sizeof failing / sizeof failing[0]; i++) {
        kit_add(k, EXECUTE("INSERT INTO t (x) VALUES (next_id())"));
        kit_add(k, EXECUTE(failing[i]));
        kit_apply(k);
        kit_check(k);
        kit_execute(k, failing[i]);
        kill_and_look(k);

        kit_start(k);
    }
}

KIT_TEST(a_look_at_a_wal_of_empty_entries_does_no_harm, fill)
{
    struct error e;
    k->config.has_peers = true;
    kit_reopen(k);
    must(apply_entry(k->s, kit_position(k).index + 1, k->term, NULL, 0, &k->results, &e), &e);

    kill_and_look(k);

    assert_int_equal(pages_without_checksum(k->path), 1);
    kit_start(k);
}

KIT_TEST(two_flipped_bits_in_the_user_version_are_found, fill)
{
    kit_stop(k);

    put_bytes(k->path, 63, "\3", 1);

    kit_fail_to_start(k, Q_CORRUPT, "page 1 ");
}

KIT_TEST(a_node_with_peers_does_not_start_with_damaged_statistics, fill)
{
    uint8_t page[PAGE_BYTES];
    kit_stop(k);
    long statistics = root_of(k, "sqlite_stat1");
    k->config.has_peers = true;

    get_page(k->path, statistics, page);
    page[PAGE_BYTES - PAGE_SUM_BYTES - 1] ^= 0x06;
    put_page(k->path, statistics, page);

    kit_fail_to_start(k, Q_CORRUPT, "fails its checksum");
}
