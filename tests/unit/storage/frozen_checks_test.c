/* The checks that read SQL while an entry is applied. Old logs hold the statements that they have refused, so
 * their results may not change, not even the wrong ones (docs/internals/frozen.md). */
#include <xxhash.h>

#include "base/rng.h"
#include "storage/command/rights.h"
#include "storage/sql/build.h"
#include "tests/unit/storage/kit.h"
#include "tests/unit/storage/systems_sqlite.h"

enum { SPELLINGS = 12 };

/* Each check has a statement that it refuses or changes, and most have a neighbour that it lets pass. */
static const char *const statements[] = {
    "INSERT INTO t VALUES ( 'it''s' , -1.5 ) ; UPDATE t SET a = \"x\" WHERE b = 0x1F",
    "DELETE FROM t WHERE a = ?1OR b = $a(';') ; SELECT 1",
    "WITH c AS ( SELECT 1 , 2 ) REPLACE INTO t SELECT * FROM c RETURNING a",
    "SELECT 1 ; \n \n SELECT nothing",
    "INSERT INTO t VALUES ( 1 , 2 ) ; ROLLBACK",
    "BEGIN ; COMMIT",
    "VACUUM main",
    "ANALYZE main",
    "ANALYZE t",
    "PRAGMA foreign_keys = 0x100",
    "PRAGMA main . busy_timeout = - 5",
    "PRAGMA user_version ( 3 ) ; SELECT 1",
    "PRAGMA table_list",
    "CALL p ( 1 )",
    "EXPLAIN CALL \"p\"",
    "CALL outer ( x => 2 ) ; CALL wrong",
    "SELECT name FROM main . sqlite_master WHERE name = 'stored_procedures' OR type = 'table'",
    "SELECT * FROM t JOIN sqlite_master USING ( a )",
    "SELECT count ( * ) FROM sqlite_master NATURAL JOIN t",
    "INSERT INTO t SELECT * FROM quorate_audit",
    "CREATE VIEW \"v\"\"w\" AS SELECT * FROM t NATURAL JOIN quorate_audit",
    "CREATE TABLE r ( a REFERENCES quorate_kv ) ; DROP TABLE r",
    "CREATE TABLE r ( a ) ; ALTER TABLE r RENAME TO quorate_r",
    "CREATE TABLE r ( a ) ; ALTER TABLE r RENAME TO stored_r ; DROP TABLE stored_r",
    "CREATE TABLE g ( a , \"b\"\"\" AS ( a + 1 ) , c AS ( \"b\"\"\" ) ) ; DROP TABLE g",
    "CREATE TABLE d ( a DEFAULT ( date ( 'now' ) ) CHECK ( time ( a , 'subsec' ) ) ) ; DROP TABLE d",
    "CREATE VIRTUAL TABLE f USING fts5 ( a , tokenize = 'porter icu' )",
    "CREATE VIRTUAL TABLE f USING fts5 ( a , content = quorate_audit ) ; DROP TABLE f",
    "CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT 1 ; END ; DROP TRIGGER g",
    "ALTER TABLE t ALTER a SET NOT NULL /* open",
    "ALTER TABLE t ADD CHECK ( random ( ) > 0 )",
    "DROP TABLE IF EXISTS stored_job_times",
};

/* Writes SQL with other spaces, and sometimes an empty statement before it. */
static void put_spelling(struct rng *r, const char *sql, struct buf *out)
{
    static const char *const spaces[] = {"", "/* ; */", " \v", "\xef\xbb\xbf", " \xef\xbb\xbf", "-- '\n"};
    static const char *const starts[] = {";", " \v", "\xef\xbb\xbf", "/**/\n"};

    buf_put_text(out, rng_between(r, 0, 1) == 0 ? starts[rng_between(r, 0, 3)] : "");
    for (; *sql != '\0'; sql++) {
        if (*sql == ' ' && rng_between(r, 0, 5) == 0) {
            buf_put_text(out, spaces[rng_between(r, 0, 5)]);
        } else {
            buf_put_u8(out, (uint8_t)*sql);
        }
    }
    buf_put_u8(out, 0);
}

/* Returns a hash of all results, and of the audit. */
static uint64_t apply_all(struct kit *k, uint8_t command_version)
{
    const struct rights writer = {.bits = RIGHT_QUERY | RIGHT_EXECUTE};
    struct buf sql = {.max = SIZE_MAX};
    uint64_t hash = 0;
    struct rng r;

    k->command_version = command_version;
    RUN(k, "CREATE TABLE t (a, b)", "CALL audit.configure('1h')", "CALL job.set('x')",
        "INSERT INTO stored_procedures VALUES ('p', NULL, 'SELECT :x'),"
        " ('wrong', NULL, 'SELECT 1;\n SELECT y'),"
        " ('outer', NULL, 'CALL p(:x) INTO :y; SELECT :y, :call > 0')");
    rng_init(&r, command_version);
    for (size_t i = 0; i < SPELLINGS * sizeof statements / sizeof statements[0]; i++) {
        buf_clear(&sql);
        put_spelling(&r, statements[i / SPELLINGS], &sql);
        struct buf command = sql_command(COMMAND_SQL_REQUEST, COMMAND_TRANSACTION, sql.data, NULL);
        if (i % 3 == 0) {
            command_set_rights(&command, &writer);
        }
        const char *shown = kit_answer(k, command);
        hash = XXH3_64bits_withSeed(shown, strlen(shown), hash);
        shown = kit_query(k, "SELECT statement, result FROM quorate_audit ORDER BY number DESC LIMIT 1");
        hash = XXH3_64bits_withSeed(shown, strlen(shown), hash);
    }
    buf_close(&sql);
    return hash;
}

/* The hashes come from this test with the code of release 0.4.0; that of the sixth with 0.5.0. */

KIT_TEST(entries_of_the_second_release_give_the_same_results, kit_open_file)
{
    if (build_id_of(build_sqlite(systems_sqlite())).number > 3046) {
        skip(); /* these entries run on the system's SQLite, and later ones give other results */
    }
    assert_int_equal(apply_all(k, COMMAND_VERSION_1), 0xacb4b94b12ca61fa);
}

KIT_TEST(entries_of_the_fourth_release_give_the_same_results, kit_open_file)
{
    if (strcmp(build_sqlite(systems_sqlite()), "3.40.1") != 0) {
        skip(); /* these entries run on the system's SQLite, and later ones accept 'subsec' */
    }
    assert_int_equal(apply_all(k, COMMAND_VERSION_3), 0x14966cf8769ef496);
}

KIT_TEST(entries_of_the_fifth_release_give_the_same_results, kit_open_file)
{
    assert_int_equal(apply_all(k, COMMAND_VERSION_4), 0x3ec5ad24c17f9b1d);
}

KIT_TEST(entries_of_the_sixth_release_give_the_same_results, kit_open_file)
{
    assert_int_equal(apply_all(k, COMMAND_VERSION_5), 0x5f594730b5968fd6);
}
