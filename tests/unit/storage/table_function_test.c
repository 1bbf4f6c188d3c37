/* A client's table may have the name of a table-valued function (storage/sqlite/table_function.h). */
#include "storage/command/abilities.h"
#include "tests/unit/storage/kit.h"

#define RECORD "CALL usage.record('r', 'a', '{\"n\":1}')"

static void set_up(struct kit *k)
{
    kit_open_file(k);
    k->config.foreign_keys = true;
    kit_reopen(k);
    RUN(k, "CREATE TABLE t(id INTEGER PRIMARY KEY, at, who UNIQUE)", "INSERT INTO t VALUES (1, 1, 'a')",
        "CREATE TABLE child(parent REFERENCES t ON DELETE CASCADE)", "INSERT INTO child VALUES (1)");
}

static void make_namesakes(struct kit *k)
{
    RUN(k, "CREATE TABLE json_each(a)", "CREATE TABLE pragma_index_list(a)",
        "CREATE TABLE pragma_index_info(a)", "CREATE TABLE pragma_foreign_key_list(a)",
        "CREATE TABLE pragma_table_info(a)",
        "CREATE TABLE pragma_table_list(schema, name, type, ncol, wr, strict)");
}

KIT_TEST(statistics_and_new_tables_work_beside_such_tables, set_up)
{
    make_namesakes(k);

    RUN(k, "ANALYZE", "PRAGMA optimize", "CREATE VIEW pragma_table_xinfo AS SELECT 1",
        "CREATE TABLE other(a)");
    expect_read(k, "SELECT count(*) FROM sqlite_stat1 WHERE tbl = 't'", "... | 1");
    expect_read(k, "PRAGMA table_list", "...'main','child','table'...");
}

KIT_TEST(foreign_keys_are_checked_beside_such_tables, set_up)
{
    make_namesakes(k);

    expect_write(k, "PRAGMA foreign_keys = OFF; INSERT INTO child VALUES (7)", "...has no parent in t...");
    expect_write(
        k, " \v\xef\xbb\xbf DROP \vTABLE \xef\xbb\xbft; \xef\xbb\xbf CREATE TABLE t (id INTEGER PRIMARY KEY)",
        "...no parent in the new table t...");
}

KIT_TEST(an_entry_of_version_6_finds_the_copy_of_a_table_beside_such_tables, kit_open_file)
{
    k->command_version = COMMAND_VERSION_6;
    k->config.foreign_keys = true;
    kit_reopen(k);
    RUN(k, "CREATE TABLE t(id INTEGER PRIMARY KEY); INSERT INTO t VALUES (1)",
        "CREATE TABLE child(parent REFERENCES t ON DELETE CASCADE); INSERT INTO child VALUES (1)");
    make_namesakes(k);

    RUN(k, "CREATE TABLE copy AS SELECT * FROM t");
    expect_write(k, "DROP TABLE t", "error table t was copied...");
    expect_write(k, "DROP \vTABLE \xef\xbb\xbft", "error table t was copied...");
}

KIT_TEST(the_stores_work_beside_such_tables, set_up)
{
    make_namesakes(k);

    RUN(k, RECORD, "CALL changes.enable('t')",
        "CALL rule.add('hide', 't', 'at', 's', '1d', 'who', '[[\"remove\", \"who\"]]')",
        "CALL rule.add('drop', 't', 'at', 's', '1d')");
    expect_write(k, "CALL rule.add('same', 't', 'at', 's', '1d', 'who', '[[\"replace\", \"who\", \"x\"]]')",
                 "error invalid: UNIQUE...");
    expect_write(k, "CALL rule.add('own', 'quorate_state', 'at', 's', '1d')", "error not_found...");
}

/* Nodes of the release 0.3.0 apply these entries, too. */
KIT_TEST(an_older_entry_still_reads_the_table, kit_open_file)
{
    k->command_version = COMMAND_VERSION_3;
    make_namesakes(k);

    expect_write(k, "ANALYZE", "error ...is not a function");
    expect_write(k, RECORD, "error ...is not a function...");
    expect_answer(k, REQUEST("PRAGMA table_list"), "rows schema...strict...");
    assert_null(strstr(k->shown, "'json_each'"));
    k->command_version = COMMAND_VERSION_4;
    RUN(k, "ANALYZE", RECORD);
}
