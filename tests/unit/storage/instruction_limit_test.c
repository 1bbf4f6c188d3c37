#include "storage/command/instruction_limit.h"

#include "storage/engine/private_trial.h"
#include "tests/unit/storage/kit.h"

/* About 800,000 instructions. */
#define HEAVY                                                                                                \
    "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 50000) "                           \
    "INSERT INTO t SELECT count(*) FROM c"
#define SET "PRAGMA cluster_sql_instructions = "

enum { OPTION = 200000 };

static void open_with_option(struct kit *k)
{
    kit_open_file(k);
    k->config.instructions_max = OPTION;
    kit_reopen(k);
    RUN(k, "CREATE TABLE t (x)");
}

TEST_CASE(only_the_default_grows_with_the_database)
{
    const uint64_t large = UINT64_C(4000000000);

    assert_int_equal(instruction_limit_of(INSTRUCTIONS_AS_OPTION, 0, 4096), STORE_INSTRUCTIONS_DEFAULT);
    assert_int_equal(instruction_limit_of(INSTRUCTIONS_AS_OPTION, 0, large), 16 * large);
    assert_int_equal(instruction_limit_of(INSTRUCTIONS_AS_OPTION, 0, UINT64_MAX), INSTRUCTION_LIMIT_MAX);
    assert_int_equal(instruction_limit_of(INSTRUCTIONS_GROWING, OPTION, large), 16 * large);
    assert_int_equal(instruction_limit_of(300000, OPTION, large), 300000);
    assert_int_equal(instruction_limit_of(INSTRUCTIONS_AS_OPTION, STORE_INSTRUCTIONS_DEFAULT, large),
                     STORE_INSTRUCTIONS_DEFAULT);
}

static uint64_t instructions_of(struct kit *k, const char *sql, uint64_t limit, struct trial *ret_trial)
{
    const struct trial_limits limits = {.write.elapsed_ns = UINT64_MAX,
                                        .instructions = limit,
                                        .write.memory = 1 << 28,
                                        .write.bytes = 1 << 28};
    struct buf command = EXECUTE(sql);
    struct error e;

    must(private_trial_run(store_transactions(k->s), &limits, command.data, command.len, ret_trial, &e), &e);
    buf_close(&command);
    return ret_trial->cost.instructions;
}

KIT_TEST(the_growth_of_the_default_covers_a_rebuild_of_narrow_rows_with_five_indexes, kit_open_file)
{
    struct trial trial;

    RUN(k, "CREATE TABLE t (id INTEGER PRIMARY KEY, a, b, c, d, e)");
    uint64_t empty = store_shared(k->s)->database_bytes;
    RUN(k, "WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n LIMIT 5000) "
           "INSERT INTO t SELECT x, x % 2, x % 3, x % 5, x % 7, x FROM n");
    uint64_t bytes = store_shared(k->s)->database_bytes - empty;

    uint64_t rebuild = instructions_of(
        k,
        "CREATE TABLE u (id INTEGER PRIMARY KEY, a, b, c, d, e NOT NULL);"
        "INSERT INTO u SELECT id, a, b, c, d, coalesce(e, 0) FROM t; DROP TABLE t; ALTER TABLE u RENAME TO t;"
        "CREATE INDEX ta ON t (a); CREATE INDEX tb ON t (b); CREATE INDEX tc ON t (c);"
        "CREATE INDEX td ON t (d); CREATE UNIQUE INDEX te ON t (e)",
        STORE_INSTRUCTIONS_DEFAULT, &trial);

    assert_in_range(bytes, 5000 * 10, 5000 * 20);
    assert_in_range(rebuild, 5000 * 50, bytes * INSTRUCTION_LIMIT_PER_BYTE / 2);
}

KIT_TEST(the_size_follows_each_commit_and_is_known_at_the_start, kit_open_file)
{
    char pages[60];

    RUN(k, "CREATE TABLE t AS SELECT zeroblob(300000)");
    uint64_t bytes = store_shared(k->s)->database_bytes;

    snprintf(pages, sizeof pages, "rows page_count | %u", (unsigned)(bytes / 4096));
    expect_read(k, "PRAGMA page_count", pages);
    kit_reopen(k);
    assert_int_equal(store_shared(k->s)->database_bytes, bytes);
}

KIT_TEST(the_setting_replaces_the_option_and_outlasts_a_restart, open_with_option)
{
    struct error e;

    expect_read(k, "PRAGMA cluster_sql_instructions", "rows cluster_sql_instructions | 200000");
    RUN(k, SET "5000000000", "INSERT INTO t VALUES (1)");
    assert_int_equal(store_shared(k->s)->instructions_max, 5000000000);

    kit_reopen(k);
    expect_read(k, "PRAGMA cluster_sql_instructions", "rows cluster_sql_instructions | 5000000000");

    RUN(k, SET "DEFAULT");
    kit_reopen(k);
    assert_int_equal(store_shared(k->s)->instructions_max, STORE_INSTRUCTIONS_DEFAULT);

    must(store_edit(k->s, EDIT_FORGET_INSTRUCTIONS, &e), &e);
    assert_int_equal(store_shared(k->s)->instructions_max, OPTION);
}

KIT_TEST(an_invalid_or_undone_setting_changes_nothing, open_with_option)
{
    static const char *const invalid[] = {
        SET "99999",     SET "1125899906842625",    SET "-200000", SET "1e9", SET "''", SET "0",
        SET "'200000x'", SET "18446744073709751616"};

    for (size_t i = 0; i < sizeof invalid / sizeof invalid[0]; i++) {
        expect_write(k, invalid[i], "error ...from 100000 to 1125899906842624");
    }
    kit_answer(k, TOGETHER(SET "300000", "INSERT INTO missing VALUES (1)"));
    expect_read(k, SET "300000", "error ...only by a write");

    assert_int_equal(store_shared(k->s)->instructions_max, OPTION);
}

KIT_TEST(a_write_cannot_read_the_limit_of_its_node, open_with_option)
{
    expect_answer(k, REQUEST("PRAGMA cluster_sql_instructions"), "error ...may differ between nodes...");
}

KIT_TEST(an_entry_has_its_own_limit_whatever_the_option_and_the_setting_are, open_with_option)
{
    RUN(k, SET "100000");
    k->instructions_max = 5000000;
    expect_write(k, HEAVY, "write 1/1");
    k->budget = 21;
    expect_write(k, HEAVY, "write 2/1");
    k->budget = 19;
    expect_write(k, HEAVY, "failed busy...");

    RUN(k, SET "default");
    k->instructions_max = 300000;
    expect_write(k, HEAVY, "error this takes more than 300000 ...PRAGMA cluster_sql_instructions...");
}

KIT_TEST(an_entry_of_an_older_version_keeps_its_limit_and_its_errors, kit_open_file)
{
    k->config.instructions_max = OPTION;
    kit_reopen(k);
    k->command_version = COMMAND_VERSION_3;
    k->instructions_max = 5000000;
    k->budget = 22;
    RUN(k, "CREATE TABLE t (x)");

    expect_write(k, SET "5000000", "error PRAGMA cluster_sql_instructions is not allowed: it is unknown");
    expect_write(k, HEAVY,
                 "error this takes more than 200000 instructions of SQLite, the limit of one request "
                 "(option sql-instructions)");
}

KIT_TEST(a_trial_has_the_limit_that_it_is_given, open_with_option)
{
    struct trial trial;
    uint64_t needed = instructions_of(k, HEAVY, 5000000, &trial);

    assert_int_equal(trial.end, TRIAL_PASSED);
    instructions_of(k, HEAVY, needed - 1, &trial);
    assert_int_equal(trial.end, TRIAL_REFUSED);
    assert_says(trial.cost.why.text, "PRAGMA cluster_sql_instructions");
}

KIT_TEST(the_limit_in_force_grows_with_the_commit_that_enlarges_the_database, kit_open_file)
{
    RUN(k, "CREATE TABLE t (x)");
    assert_int_equal(store_shared(k->s)->instructions_max, STORE_INSTRUCTIONS_DEFAULT);

    RUN(k, "WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n LIMIT 63) "
           "INSERT INTO t SELECT zeroblob(1000000) FROM n");

    assert_in_range(store_shared(k->s)->instructions_max, 16 * 63000000, 16 * 65000000);
}
