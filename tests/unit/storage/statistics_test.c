/* ANALYZE, PRAGMA optimize, user_version and application_id as commands like others. */
#include <sqlite3.h>

#include "storage/engine/scanner.h"
#include "tests/unit/storage/kit.h"

#define STATISTICS "SELECT rowid, tbl, idx, stat FROM sqlite_stat1"

#define ROWS_BEFORE_Z                                                                                        \
    "rows rowid:INTEGER,tbl,idx,stat | 1,'a \"b',NULL,'3' | 2,'m','m_n','40 4' | 3,'m','m','40 1' | "

/* SQLite also writes a row for the partial index z_b, which is empty. */
static const char *all_rows(void)
{
    return ROWS_BEFORE_Z "4,'z','z_b','0 0' | 5,'z','sqlite_autoindex_z_1','40 4 1'";
}

/* Its tables are made in this order, and the views between them. */
static void make_tables(struct kit *k, bool views_last)
{
    static const char *const all[] = {
        "CREATE VIEW v1 AS SELECT 1",   "CREATE TABLE z (a, b, UNIQUE (a, b))",
        "CREATE VIEW v2 AS SELECT 2",   "CREATE TABLE m (k TEXT PRIMARY KEY, n) WITHOUT ROWID",
        "CREATE TABLE \"a \"\"b\" (x)", "CREATE TABLE empty (x UNIQUE)",
        "CREATE INDEX m_n ON m (n)",    "CREATE INDEX z_b ON z (b) WHERE b > 1000",
    };

    for (unsigned turn = 0; turn < 2; turn++) {
        for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
            bool late = views_last && strncmp(all[i], "CREATE VIEW", 11) == 0;
            if (late == (turn == 1)) {
                RUN(k, all[i]);
            }
        }
    }
    RUN(k, "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 40)"
           " INSERT INTO z SELECT x / 4, x FROM c");
    RUN(k, "INSERT INTO m SELECT 'key ' || b, a FROM z; INSERT INTO \"a \"\"b\" VALUES (1), (2), (3)");
}

static void open_with_tables(struct kit *k)
{
    kit_open_file(k);
    make_tables(k, false);
}

KIT_TEST(analyze_gives_the_same_rows_whatever_the_history, open_with_tables)
{
    const char *rows = all_rows();
    struct kit other;

    kit_put(k, "app", "key", "value");
    expect_write(k, "ANALYZE", "write 0/0");
    expect_read(k, STATISTICS, rows);

    kit_open_file(&other);
    make_tables(&other, true);
    kit_reopen(&other);
    RUN(&other, "ANALYZE main;");
    expect_read(&other, STATISTICS, rows);
    kit_close(&other);
}

/* The store goes on with a file that was written anew. */
static void vacuum(struct kit *k)
{
    const char *path = kit_beside(k, "anew");
    uint64_t index;
    struct error e;

    must(scanner_vacuum(store_scanner(k->s), path, UINT64_MAX, &index, &e), &e);
    kit_stop(k);
    assert_int_equal(rename(path, k->path), 0);
    kit_start(k);
}

/* Else a write that reads the schema gives other rows on a node whose file was written anew. */
KIT_TEST(a_vacuum_keeps_the_order_of_the_schema, open_with_tables)
{
    static const char schema[] = "SELECT rowid, type, name, tbl_name FROM main.sqlite_schema";
    char before[2000];
    RUN(k,
        "CREATE VIRTUAL TABLE f USING fts5(x); DROP TABLE empty; CREATE TABLE s (id INTEGER PRIMARY KEY "
        "AUTOINCREMENT); ANALYZE; CREATE TRIGGER z AFTER INSERT ON z BEGIN SELECT 1; END; CREATE VIEW l AS "
        "SELECT * FROM sqlite_schema");
    snprintf(before, sizeof before, "%s", kit_query(k, schema));

    vacuum(k);

    expect_read(k, schema, before);
    expect_read(k, "PRAGMA integrity_check", "rows integrity_check | 'ok'");
    RUN(k, "INSERT INTO f VALUES ('word'); INSERT INTO s DEFAULT VALUES; ANALYZE");
}

KIT_TEST(a_vacuum_keeps_what_autoincrement_left, kit_open_file)
{
    RUN(k,
        "CREATE TABLE s (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO s DEFAULT VALUES; DROP TABLE s; "
        "CREATE TABLE t (a)");
    vacuum(k);
}

KIT_TEST(a_write_does_not_see_where_tables_are_in_the_file, kit_open_file)
{
    RUN(k, "CREATE TABLE t (a); CREATE VIEW v AS SELECT * FROM sqlite_master");

    RUN(k, "INSERT INTO t SELECT rootpage FROM main.sqlite_schema WHERE name = 't'");
    RUN(k, "INSERT INTO t SELECT rootpage FROM v WHERE name = 't'");
    expect_read(k, "SELECT * FROM t", "rows a | NULL | NULL");
    expect_read(k, "SELECT rootpage > 0 AS r FROM sqlite_schema WHERE name = 't'", "rows r | 1");
}

KIT_TEST(one_table_or_one_index_is_analyzed_by_name, open_with_tables)
{
    RUN(k, "ANALYZE m_n");
    expect_read(k, STATISTICS, "rows rowid:INTEGER,tbl,idx,stat | 1,'m','m_n','40 4'");
    RUN(k, "ANALYZE main.\"a \"\"b\"");
    expect_read(k, STATISTICS, "rows rowid:INTEGER,tbl,idx,stat | 1,'m','m_n','40 4' | 2,'a \"b',NULL,'3'");
    expect_write(k, "ANALYZE quorate_kv", "...error...");
    expect_write(k, "ANALYZE temp", "...error...");
    expect_write(k, "ANALYZE nope", "error no such table: nope");
}

/* As the shell of SQLite writes them. */
KIT_TEST(statistics_of_a_dump_come_along, kit_open_file)
{
    RUN(k, "CREATE TABLE t (a); CREATE INDEX i ON t (a); ANALYZE sqlite_schema;"
           "INSERT INTO sqlite_stat1 VALUES ('t', 'i', '1000 5')");
    expect_read(k, STATISTICS, "rows rowid:INTEGER,tbl,idx,stat | 1,'t','i','1000 5'");
}

KIT_TEST(reads_are_planned_with_the_newest_statistics, kit_open_file)
{
    static const char plan[] = "EXPLAIN QUERY PLAN SELECT * FROM t WHERE a = 1 AND b = 1";
    k->config.readers = 1;
    kit_reopen(k);
    RUN(k, "CREATE TABLE t (a, b); CREATE INDEX by_a ON t (a); CREATE INDEX by_b ON t (b);"
           "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 500)"
           " INSERT INTO t SELECT x, 1 FROM c; ANALYZE");
    expect_read(k, plan, "...by_a...");

    RUN(k, "UPDATE t SET a = b, b = a");
    RUN(k, "ANALYZE");
    expect_read(k, plan, "...by_b...");
}

KIT_TEST(a_request_that_is_undone_leaves_no_statistics, open_with_tables)
{
    expect_answer(k, TOGETHER("ANALYZE", "PRAGMA user_version = 5", "SELEC 1"),
                  "write 0/0; write 0/0; error near \"SELEC\": syntax error");
    expect_read(k, STATISTICS, "error no such table: sqlite_stat1");
    expect_read(k, "PRAGMA user_version", "rows user_version | 0");
}

KIT_TEST(optimize_analyzes_what_lacks_statistics_or_has_grown, open_with_tables)
{
    char version[80];
    expect_write(k, "PRAGMA optimize", "write 0/0");
    expect_read(k, STATISTICS, all_rows());

    snprintf(version, sizeof version, "%s", kit_query(k, "PRAGMA schema_version"));
    RUN(k, "INSERT INTO z SELECT 99, b + 100 FROM z; INSERT INTO \"a \"\"b\" SELECT 5 FROM z LIMIT 26");
    RUN(k, "PRAGMA main.optimize(0xfffe)");
    expect_read(k, "PRAGMA schema_version", version); /* nothing was to be done */

    RUN(k, "INSERT INTO \"a \"\"b\" VALUES (6); DELETE FROM m WHERE n > 1; CREATE INDEX z_new ON z (b)");
    RUN(k, "PRAGMA optimize");
    expect_read(k, "SELECT tbl, idx, stat FROM sqlite_stat1 WHERE idx IS NOT 'z_b' ORDER BY 1, 2",
                "rows tbl,idx,stat | 'a \"b',NULL,'30' | 'm','m','40 1' | 'm','m_n','40 4' | "
                "'z','sqlite_autoindex_z_1','80 7 1' | 'z','z_new','80 1'");
    RUN(k, "DELETE FROM m WHERE k > 'key 3'; PRAGMA optimize");
    expect_read(k, "SELECT stat FROM sqlite_stat1 WHERE tbl = 'm'", "rows stat | '3 3' | '3 1'");
}

KIT_TEST(optimize_takes_a_mask_as_sqlite_does, open_with_tables)
{
    RUN(k, "PRAGMA optimize = 0x10");
    expect_read(k, STATISTICS, "error no such table: sqlite_stat1");
    expect_write(k, "PRAGMA optimize(-1)", "...cannot list...");
    RUN(k, "PRAGMA optimize = 0x10002");
    expect_read(k, "SELECT count(*) FROM sqlite_stat1 WHERE idx IS NOT 'z_b'", "rows count(*) | 4");
}

KIT_TEST(versions_of_the_schema_are_content, kit_open_file)
{
    expect_answer(k, REQUEST("PRAGMA user_version = 7", "PRAGMA user_version"),
                  "empty; rows user_version | 7");
    expect_write(k, "PRAGMA main.application_id(-5)", "write 0/0");
    kit_reopen(k);
    expect_read(k, "SELECT * FROM pragma_user_version, pragma_application_id",
                "rows user_version,application_id | 7,-5");
}

KIT_TEST(a_request_that_only_reads_changes_none_of_it, kit_open_file)
{
    static const char *const writes[] = {"ANALYZE", "ANALYZE t", "PRAGMA optimize", "PRAGMA user_version = 5",
                                         "PRAGMA application_id(1)"};
    RUN(k, "CREATE TABLE t (a UNIQUE); INSERT INTO t VALUES (1)");

    for (size_t i = 0; i < sizeof writes / sizeof writes[0]; i++) {
        expect_read(k, writes[i], "error attempt to change database via query operation");
        /* A strong read is an entry. */
        expect_answer(k, QUERY(writes[i]), "error attempt to change database via query operation");
    }
    expect_read(k, "PRAGMA user_version", "rows user_version | 0");
    expect_read(k, STATISTICS, "error no such table: sqlite_stat1");
}

/* Makes COUNT tables with one row and two indexes each. */
static void make_many_tables(struct kit *k, unsigned count)
{
    struct buf sql = {.max = SIZE_MAX};

    for (unsigned i = 0; i < count; i++) {
        buf_printf(&sql, "CREATE TABLE t%u (a UNIQUE, b UNIQUE); INSERT INTO t%u VALUES (1, 1);", i, i);
    }
    buf_put_u8(&sql, 0);
    RUN(k, (const char *)sql.data);
    buf_close(&sql);
}

/* One statement for each table took over a million instructions. */
KIT_TEST(analyze_and_optimize_take_instructions_in_proportion_to_the_tables, kit_open_file)
{
    static const char in_order[] =
        "SELECT count(*) AS n, total(tbl < before) AS wrong FROM"
        " (SELECT tbl, lag(tbl) OVER (ORDER BY rowid) AS before FROM sqlite_stat1)";

    make_many_tables(k, 510);
    k->instructions_max = 300 * 1000;

    RUN(k, "PRAGMA optimize");
    expect_read(k, in_order, "rows n,wrong | 1020,0...");
    RUN(k, "ANALYZE");
    expect_read(k, in_order, "rows n,wrong | 1020,0...");
}

KIT_TEST(tables_together_get_the_statistics_and_counters_of_older_entries, open_with_tables)
{
    static const char *const steps[] = {
        "ANALYZE z; INSERT INTO sqlite_stat1 VALUES ('gone', x'00', 7), (NULL, NULL, NULL), ('a', 'i', '5')",
        "INSERT INTO empty VALUES (1), (2); PRAGMA optimize",
        "DELETE FROM m; DELETE FROM z WHERE b > 2; PRAGMA optimize",
        "INSERT INTO \"a \"\"b\" VALUES (4), (5); ANALYZE",
    };
    static const char counters[] = "SELECT last_insert_rowid(), changes(), total_changes()";
    static const char rows[] = "SELECT tbl, idx, stat FROM sqlite_stat1 ORDER BY rowid";
    struct kit older;

    kit_open_file(&older);
    older.command_version = COMMAND_VERSION_6;
    make_tables(&older, false);

    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        assert_string_equal(kit_answer(k, REQUEST(steps[i], counters)),
                            kit_answer(&older, REQUEST(steps[i], counters)));
        assert_null(strstr(k->shown, "error"));
        assert_string_equal(kit_query(k, rows), kit_query(&older, rows));
    }
    kit_end(&older);
}
