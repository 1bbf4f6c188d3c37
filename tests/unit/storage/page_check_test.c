/* Databases that another SQLite program has opened: what was sound stays so, and what is damaged is found. */
#include "storage/engine/scanner.h"
#include "storage/integrity/page_check.h"

#include <sys/stat.h>
#include <unistd.h>

#include "storage/transfer/adopt.h"
#include "tests/lib/apply_entry.h"
#include "tests/unit/storage/kit.h"
#include "tests/unit/storage/plain.h"

/* As a killed process leaves it: with its WAL. */
static void kill_store(struct kit *k)
{
    copy_database(k->path, kit_beside(k, "kept"));
    kit_stop(k);
    assert_int_equal(rename(kit_beside(k, "kept"), k->path), 0);
    assert_int_equal(rename(kit_beside(k, "kept-wal"), k->wal), 0);
}

static void fill(struct kit *k)
{
    kit_open_file(k);
    RUN(k, "CREATE TABLE t (id INTEGER PRIMARY KEY, x)", "CREATE INDEX i ON t (x)");
    kit_execute(k, "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 200)"
                   " INSERT INTO t SELECT x, hex(randomblob(100)) FROM c");
    kit_put(k, "ns", "key", "value");
}

/* The file is opened, and is what it was before. */
static void expect_as_it_was(struct kit *k, const struct store_position *was)
{
    struct store_position at;

    kit_start(k);
    at = kit_position(k);
    assert_int_equal(at.index, was->index);
    assert_memory_equal(at.digest, was->digest, sizeof at.digest);
    kit_check(k);
    kit_execute(k, "INSERT INTO t (x) VALUES ('goes on')");
    kit_stop(k);
    assert_int_equal(pages_without_checksum(k->path), 0);
}

TEST_CASE(a_look_at_the_file_of_a_killed_node_does_no_harm)
{
    static const char *const looks[] = {
        "SELECT * FROM t",
        "PRAGMA wal_checkpoint(TRUNCATE)",
        "PRAGMA journal_mode = DELETE",
        "PRAGMA journal_mode = DELETE; VACUUM",
        "REINDEX",
    };
    for (unsigned i = 0; i < sizeof looks / sizeof looks[0]; i++) {
        struct kit k;

        fill(&k);
        struct store_position was = kit_position(&k);
        kill_store(&k);
        plain_run_file(k.path, looks[i]);
        assert_true(pages_without_checksum(k.path) > 0);

        expect_as_it_was(&k, &was);
        kit_close(&k);
    }
}

/* Each write changes one bit of a page that has a checksum in the file. */
static void set_flag_and_look(struct kit *k)
{
    RUN(k, "CREATE TABLE flag (is_set)", "CREATE TABLE other (n)", "INSERT INTO flag VALUES (0)",
        "INSERT INTO other VALUES (2)");
    kit_reopen(k);
    RUN(k, "UPDATE flag SET is_set = 1", "UPDATE other SET n = 3");
    kill_store(k);
    plain_run_file(k->path, "SELECT * FROM flag");
    k->config.has_peers = true;
}

KIT_TEST(a_look_after_writes_of_one_bit_does_no_harm, fill)
{
    set_flag_and_look(k);

    kit_start(k);

    expect_read(k, "SELECT is_set, n FROM flag, other", "rows is_set,n | 1,3");
}

KIT_TEST(a_look_hides_no_flipped_bit_that_the_digest_cannot_see, fill)
{
    set_flag_and_look(k);

    flip_bit(k->path, 63); /* in user_version */

    kit_fail_to_start(k, Q_CORRUPT, "one bit has changed");
}

KIT_TEST(a_look_at_a_wal_of_empty_entries_does_no_harm_to_a_doubted_database, fill)
{
    struct error e;
    kit_reopen(k);
    must(apply_entry(k->s, kit_position(k).index + 1, k->term, NULL, 0, &k->results, &e), &e);
    struct store_position was = kit_position(k);
    kill_store(k);

    plain_run_file(k->path, "SELECT * FROM t");

    k->config.doubted = true;
    expect_as_it_was(k, &was);
}

KIT_TEST(a_page_that_a_power_cut_tore_in_a_checkpoint_is_no_damage, fill)
{
    kit_reopen(k);
    RUN(k, "CREATE TABLE new (x)");
    struct store_position was = kit_position(k);
    kill_store(k);
    FILE *file = fopen(k->path, "r+be");
    assert_int_equal(fseek(file, 3584, SEEK_SET), 0); /* the last sector of page 1 */
    assert_int_equal(fprintf(file, "%512s", "torn"), 512);
    assert_int_equal(fclose(file), 0);

    k->config.doubted = true; /* as for quorate recover */
    expect_as_it_was(k, &was);
}

KIT_TEST(a_vacuum_of_a_stopped_nodes_file_does_no_harm, fill)
{
    struct store_position was = kit_position(k);
    kit_stop(k);
    plain_run_file(k->path, "VACUUM");

    expect_as_it_was(k, &was);
}

KIT_TEST(a_doubted_database_that_is_sound_is_opened, fill)
{
    struct store_position was = kit_position(k);
    kit_stop(k);
    k->config.doubted = true;

    expect_as_it_was(k, &was);
}

KIT_TEST(a_second_flip_in_the_page_of_the_state_does_not_make_it_sound, fill)
{
    kit_stop(k);
    flip_bit(k->path, 4096 + 1000);
    flip_bit(k->path, 4096 + 1100);
    k->config.doubted = true;

    kit_fail_to_start(k, Q_CORRUPT, "quorate_state");
}

/* Nothing may be served that the log has not made. */
KIT_TEST(a_row_that_was_written_by_hand_is_named_with_a_cure, fill)
{
    struct store_check check;
    struct error e;
    kit_stop(k);
    plain_run_file(k->path, "UPDATE t SET x = 'by hand' WHERE id = 7");
    if (store_open(&k->config, &k->s, &e) == 0) { /* it is met by the first who reads the row */
        assert_int_equal(scanner_check(store_scanner(k->s), &check, &e), Q_CORRUPT);
        kit_stop(k);
    }

    k->config.doubted = true;
    e = kit_fail_to_start(k, Q_CORRUPT, "t differ");
    assert_says(e.text, "quorate restore --from");

    plain_run_file(k->path, "PRAGMA journal_mode = DELETE; UPDATE t SET x = 'by hand' WHERE id = 8");
    k->config.doubted = false;
    kit_fail_to_start(k, Q_CORRUPT, "");
}

KIT_TEST(what_is_refused_can_be_taken_elsewhere_as_one_file, fill)
{
    struct error e;
    struct stat st;
    kit_stop(k);
    plain_run_file(k->path, "UPDATE t SET x = 'by hand' WHERE id = 100");
    kit_start(k);
    kit_put(k, "ns", "late", "value");
    kill_store(k);

    k->config.doubted = true;
    kit_fail_to_start(k, Q_CORRUPT, "");

    assert_true(stat(k->wal, &st) != 0 || st.st_size == 0);
    must(store_adopt(k->path, kit_beside(k, "taken"), NULL, false, 0, NULL, &e), &e);
}

/* Its digest was wrong before anybody looked. */
KIT_TEST(a_look_at_a_table_that_the_first_release_miscounted_does_no_harm, kit_open_file)
{
    k->command_version = COMMAND_VERSION_0;
    RUN(k, "CREATE TABLE m (id INTEGER, price REAL, day TEXT, PRIMARY KEY (day, id)) WITHOUT ROWID",
        "INSERT INTO m VALUES (1790000000000000001, 9.99, 1)", "UPDATE m SET price = 8.5");
    kill_store(k);
    plain_run_file(k->path, "SELECT * FROM m");

    kit_start(k);
    k->command_version = COMMAND_VERSION_1;
    kit_execute(k, "INSERT INTO m VALUES (1, 1, 1)");
}
