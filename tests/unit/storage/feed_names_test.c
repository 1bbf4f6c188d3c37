/* Followed tables whose names or kinds change (storage/execute/changes.h). */
#include "tests/unit/storage/kit.h"

#define OPS                                                                                                  \
    "SELECT group_concat(body ->> 'op', ' ') AS ops FROM (SELECT body FROM log_records ORDER BY position)"
#define NEXT "(SELECT last + 1 FROM log_ends)"

static void follow_by_version(struct kit *k, uint8_t command_version)
{
    kit_open_file(k);
    k->command_version = command_version;
    RUN(k, "CREATE TABLE Orders(id INTEGER PRIMARY KEY, x)", "CALL changes.enable('orders')");
}

static void set_up(struct kit *k)
{
    follow_by_version(k, COMMAND_VERSION_MAX);
}

static void set_up_old(struct kit *k)
{
    follow_by_version(k, COMMAND_VERSION_2);
}

KIT_TEST(a_table_that_is_rebuilt_in_another_case_is_still_followed, set_up)
{
    RUN(k, "CREATE TABLE n(id INTEGER PRIMARY KEY, x, y); DROP TABLE orders; ALTER TABLE n RENAME TO orders",
        "INSERT INTO orders VALUES (1, 1, 1)", "DROP TABLE orders", "CREATE TABLE ORDERS(a)");
    kit_reopen(k);
    RUN(k, "INSERT INTO orders VALUES (2)", "DELETE FROM orders");

    expect_read(k, OPS, "rows ops | 'reset reset put reset reset put delete'");
}

KIT_TEST(a_followed_name_goes_to_nothing_that_lacks_rowids, set_up)
{
    static const char *const others[] = {
        "CREATE TABLE n(id PRIMARY KEY) WITHOUT ROWID; ALTER TABLE n RENAME TO ORDERS",
        "CREATE TABLE orders(rowid, _rowid_, oid)",
        "CREATE VIEW orders AS SELECT 1",
        "CREATE VIRTUAL TABLE orders USING fts5(x)",
    };

    expect_answer(k, TOGETHER("DROP TABLE orders", others[0]), "failed ...changes.disable...");
    RUN(k, "INSERT INTO orders VALUES (1, 1)", "DROP TABLE orders");
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        expect_write(k, others[i], "failed ...changes.disable...");
    }

    RUN(k, "CALL changes.disable('orders')", others[0], "INSERT INTO orders VALUES (1)");
    expect_read(k, OPS, "rows ops | 'reset put reset'");
}

KIT_TEST(readers_of_a_renamed_table_get_its_last_changes_and_then_an_error, set_up)
{
    RUN(k, "INSERT INTO orders VALUES (1, 1)", "ALTER TABLE orders RENAME TO sales");

    expect_read(k, "CALL changes.follow('ORDERS')", "...'put'...'reset'...'more'...");
    expect_read(k, "CALL changes.follow('orders', from => " NEXT ")", "error not_found: ...renamed...");
    expect_read(k, "CALL changes.read.ready('orders', " NEXT ")", "... | 0");
    expect_read(k, "CALL changes.read('orders', " NEXT ")", "error not_found: ...renamed...");

    RUN(k, "ALTER TABLE sales RENAME TO ORDERS");
    expect_read(k, "CALL changes.follow('orders', from => " NEXT ")", "...'end'...");
    expect_read(k, "CALL changes.read.ready('orders', " NEXT ")", "... | NULL");
}

KIT_TEST(a_feed_that_older_rules_have_lost_goes_on_with_a_reset, set_up_old)
{
    RUN(k, "DROP TABLE orders; CREATE TABLE orders(a)", "INSERT INTO orders VALUES (1)");
    expect_read(k, OPS, "rows ops | 'reset reset'");

    k->command_version = COMMAND_VERSION_3;
    RUN(k, "INSERT INTO orders VALUES (2)");

    expect_read(k, OPS, "rows ops | 'reset reset reset put'");
}

KIT_TEST(a_table_that_older_rules_have_left_without_rowids_takes_writes_again, set_up_old)
{
    RUN(k, "DROP TABLE orders; CREATE TABLE Orders(a PRIMARY KEY) WITHOUT ROWID");
    expect_write(k, "INSERT INTO orders VALUES (1)", "failed ...rowids...");

    k->command_version = COMMAND_VERSION_3;
    RUN(k, "INSERT INTO orders VALUES (1)");

    expect_read(k, "CALL changes.follow('orders')", "error not_found: ...changes.enable");
}

KIT_TEST(a_rule_in_another_case_finds_the_changes_of_its_subject, set_up)
{
    RUN(k, "INSERT INTO orders VALUES (7, 'ada')",
        "CALL rule.add('r', 'ORDERS', 'id', 's', '1d', 'x', confirm => 1)");

    expect_read(k, "CALL changes.forget.ready('ada')", "... | 0,'[2]',...");
    expect_write(k, "CALL rule.add('r', 'orders', 'id', 's', '1d', 'x')", "...'unchanged'...");
}

KIT_TEST(an_infinity_is_a_word_from_rules_3_on, set_up_old)
{
    RUN(k, "INSERT INTO orders VALUES (1, 9e999)");
    k->command_version = COMMAND_VERSION_3;
    RUN(k, "INSERT INTO orders VALUES (2, 9e999), (3, -9e999)");

    expect_read(k, "SELECT body ->> '$.row.x' AS x FROM log_records WHERE position > 1",
                "rows x | NULL | 'Infinity' | '-Infinity'");
}
