/* What is changed in a script. */
#include "storage/command/transaction_control.h"
#include "storage/transfer/script.h"

#include "tests/unit/storage/plain.h"
#include "tests/unit/test.h"

static void expect(const char *sql, const char *cleaned)
{
    char *text = strdup(sql);

    script_clean(text, strlen(text));
    assert_string_equal(text, cleaned);
    free(text);
}

TEST_CASE(foreign_keys_stay_off_for_what_follows)
{
    expect("PRAGMA foreign_keys=OFF; SELECT 1; PRAGMA foreign_keys=ON;",
           "PRAGMA foreign_keys=OFF; SELECT 1; PRAGMA foreign_keys=ON;");
    expect("PRAGMA foreign_keys=1; SELECT 1;", "                       SELECT 1;");
    expect("PRAGMA foreign_keys(no); BEGIN; COMMIT;", "                                       ");
}

TEST_CASE(what_begins_and_ends_a_transaction_goes)
{
    expect("BEGIN TRANSACTION; INSERT INTO t VALUES (1); COMMIT;",
           "                   INSERT INTO t VALUES (1);        ");
    expect("begin;\nSELECT 1;\nend", "      \nSELECT 1;\n   ");
    expect("/* BEGIN; */ BEGIN; -- x", "/* BEGIN; */        -- x");
}

TEST_CASE(all_else_stays)
{
    static const char *const texts[] = {
        "",
        ";;",
        "SELECT 'BEGIN; COMMIT;', \"begin;\"",
        "PRAGMA table_info(t); ROLLBACK; SAVEPOINT x",
        "SELECT CASE WHEN 1 THEN 2 END; SELECT 1",
        "CREATE TABLE trigger_end (a); INSERT INTO trigger_end VALUES (1)",
        "CREATE TRIGGER x AFTER INSERT ON t BEGIN SELECT CASE 1 WHEN 1 THEN 2 END; SELECT 'a'; END; SELECT 2",
        "CREATE TEMP TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; END",
        "SELECT 'no end",
    };

    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        expect(texts[i], texts[i]);
    }
}

TEST_CASE(a_missing_semicolon_removes_no_statement)
{
    static const char *const texts[] = {
        "BEGIN TRANSACTION\nDELETE FROM t;",
        "BEGIN\nANALYZE;",
        "COMMIT\nDELETE FROM t;",
        "END\nDROP TABLE t",
        "PRAGMA foreign_keys\nDROP TABLE t;",
        "PRAGMA foreign_keys=ON\nREINDEX;",
        "PRAGMA foreign_keys(0)\nDELETE FROM t;",
    };

    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        expect(texts[i], texts[i]);
    }
}

TEST_CASE(behind_a_trigger_the_script_goes_on)
{
    expect("CREATE TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; SELECT 2; END; COMMIT;",
           "CREATE TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; SELECT 2; END;        ");
}

/* A database with a table whose last id was 3 takes SCRIPT, and then has these counters. */
static void expect_counters(const char *script, const char *counters)
{
    sqlite3 *db = plain_open(":memory:");
    struct buf text = {.max = SIZE_MAX};
    struct error e;

    plain_run(db, "CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT);"
                  "INSERT INTO orders VALUES (1), (3); DELETE FROM orders WHERE id = 3");
    buf_put_text(&text, script);
    assert_int_equal(script_keep_counters(&text, &e), 0);
    buf_put_u8(&text, 0);
    plain_run(db, (const char *)text.data);
    expect_asked(db, "SELECT group_concat(name || seq) FROM (SELECT * FROM sqlite_sequence ORDER BY name)",
                 counters);
    buf_close(&text);
    sqlite3_close(db);
}

#define COUNTED "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO t VALUES (1);"

TEST_CASE(a_dump_leaves_the_counters_of_other_tables)
{
    static const char *const dumps[] = {
        "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n" COUNTED
        "DELETE FROM sqlite_sequence;\nINSERT INTO sqlite_sequence VALUES('t',7);\nCOMMIT;\n",
        "BEGIN TRANSACTION;" COUNTED
        "DELETE FROM \"sqlite_sequence\"; INSERT INTO \"sqlite_sequence\" VALUES('t',7); COMMIT",
        "PRAGMA foreign_keys=OFF; BEGIN TRANSACTION; PRAGMA user_version=7;" COUNTED
        "DELETE FROM sqlite_sequence; INSERT INTO \"sqlite_sequence\"(rowid,\"name\",\"seq\") "
        "VALUES(1,'t',7); CREATE INDEX i ON t (id); COMMIT;",
    };

    for (size_t i = 0; i < sizeof dumps / sizeof dumps[0]; i++) {
        expect_counters(dumps[i], "orders3,t7");
    }
    expect_counters("BEGIN; CREATE TABLE t (a); DELETE FROM sqlite_sequence; COMMIT", "orders3");
}

TEST_CASE(a_dump_may_end_anywhere)
{
    static const char dump[] = "BEGIN; CREATE TABLE t (a); DELETE FROM sqlite_sequence; INSERT INTO "
                               "sqlite_sequence(rowid,name,seq) VALUES(1,'t',7); INSERT INTO sqlite_sequence";
    struct error e;

    for (size_t n = 1; n < sizeof dump; n++) {
        struct buf text = {.data = malloc(n), .len = n, .cap = n, .max = SIZE_MAX};

        memcpy(text.data, dump, n);
        assert_int_equal(script_keep_counters(&text, &e), 0);
        buf_close(&text);
    }
}

TEST_CASE(a_script_that_is_no_dump_deletes_what_it_says)
{
    expect_counters("DELETE FROM sqlite_sequence", "NULL");
    expect_counters("BEGIN; DELETE FROM orders; DELETE FROM sqlite_sequence; COMMIT", "NULL");
    expect_counters("BEGIN; " COUNTED "DELETE FROM sqlite_sequence;"
                    "INSERT INTO sqlite_sequence SELECT 't', max(id) FROM t; COMMIT",
                    "t1");
}
