/* A kept digest that does not name the content is replaced by the right one, by an entry of the log. */
#include <sqlite3.h>

#include "storage/engine/scanner.h"
#include "tests/unit/storage/behind.h"
#include "tests/unit/storage/kit.h"

static struct buf recount(const struct recount_command *command)
{
    struct buf b;

    buf_init(&b, SIZE_MAX);
    command_put_recount(&b, command);
    return b;
}

static struct store_recount last_recount(struct kit *k)
{
    struct store_recount last;

    store_last_recount(k->s, &last);
    return last;
}

KIT_TEST(a_wrong_digest_becomes_that_of_the_rows, kit_open_file)
{
    const struct recount_command none = {.count = 0};
    struct kit same;
    struct store_check check;
    kit_open_file(&same);
    RUN(k, "CREATE TABLE t (a)", "INSERT INTO t VALUES ('one'), ('two')");
    RUN(&same, "CREATE TABLE t (a)", "INSERT INTO t VALUES ('other'), ('two')");
    kit_stop(k);
    assert_int_equal(behind_run(NULL, k->path, "UPDATE t SET a = 'other' WHERE rowid = 1"), 1);
    kit_start(k);
    assert_int_equal(scanner_check(store_scanner(k->s), &check, NULL), 0);
    assert_string_equal(check.differing, "t");
    assert_int_equal(check.recount.count, 1);

    expect_answer(k, recount(&check.recount), "digest changed");

    assert_int_equal(last_recount(k).index, kit_position(k).index);
    assert_true(last_recount(k).wrong);
    assert_string_equal(last_recount(k).tables, "t");
    assert_true(kit_equal(k, &same));

    expect_answer(k, recount(&none), "digest as it was");
    assert_false(last_recount(k).wrong);
    kit_close(&same);
}

/* SQLite showed the id rounded, and the first release believed it. */
KIT_TEST(what_the_first_release_counted_wrongly_is_right_from_the_first_entry_of_newer_rules, kit_open_file)
{
    k->command_version = COMMAND_VERSION_0;
    RUN(k, "CREATE TABLE m (id INTEGER, price REAL, day TEXT, PRIMARY KEY (day, id)) WITHOUT ROWID",
        "CREATE TABLE t (a)", "INSERT INTO m VALUES (1790000000000000001, 9.99, 1)",
        "UPDATE m SET price = 8.5");
    if (build_id_of(build_sqlite(store_sqlite(k->s))).number >= 3047 && store_verify(k->s, NULL) == Q_OK) {
        skip(); /* this SQLite shows the id as it is */
    }
    assert_int_equal(store_verify(k->s, NULL), Q_CORRUPT);
    kit_reopen(k);

    k->command_version = COMMAND_VERSION_1;
    kit_execute(k, "INSERT INTO t VALUES (1)");

    kit_check(k);
    assert_true(last_recount(k).wrong);
    assert_string_equal(last_recount(k).tables, "m");
    kit_execute(k, "UPDATE m SET price = 7.5");
    kit_reopen(k);
    kit_execute(k, "UPDATE m SET price = 6.5");
}

KIT_TEST(an_older_entry_hashes_an_altered_table_as_a_new_one, kit_open_file)
{
    struct kit same;
    kit_open_file(&same);
    k->command_version = same.command_version = COMMAND_VERSION_3;

    RUN(k, "CREATE TABLE old (a)", "INSERT INTO old VALUES (1)", "ALTER TABLE old ADD b DEFAULT 2",
        "ALTER TABLE old RENAME TO t");
    RUN(&same, "CREATE TABLE \"t\" (a, b DEFAULT 2)", "INSERT INTO t VALUES (1, 2)");

    assert_memory_equal(kit_position(k).digest, kit_position(&same).digest, DIGEST_BYTES);
    kit_close(&same);
}

KIT_TEST(the_wrong_digest_of_a_renamed_table_is_corrected, kit_open_file)
{
    struct store_check check;
    RUN(k, "CREATE TABLE old (a)", "INSERT INTO old VALUES (1)", "ALTER TABLE old ADD b DEFAULT 2",
        "ALTER TABLE old RENAME TO t");
    kit_stop(k);
    assert_int_equal(behind_run(NULL, k->path, "UPDATE t SET b = 3"), 1);
    kit_start(k);
    assert_int_equal(scanner_check(store_scanner(k->s), &check, NULL), 0);
    assert_string_equal(check.differing, "t");

    expect_answer(k, recount(&check.recount), "digest changed");

    assert_memory_equal(kit_position(k).digest, check.digest, DIGEST_BYTES);
}
