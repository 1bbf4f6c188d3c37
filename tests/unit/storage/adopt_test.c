/* SQLite files that become a store's database. */
#include "storage/engine/scanner.h"
#include "storage/transfer/adopt.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/integrity/page_scan.h"
#include "storage/sqlite/connection.h"
#include "storage/sqlite/read_meter.h"
#include "storage/transfer/dump.h"
#include "tests/unit/storage/kit.h"
#include "tests/unit/storage/plain.h"

/* The file that is adopted, beside the one that K has or is to have. */
static const char *source(struct kit *k)
{
    return kit_beside(k, "source");
}

static void make_source(struct kit *k, const char *sql)
{
    unlink(source(k));
    plain_run_file(source(k), sql);
}

/* K goes on with what is made of the source. */
static void adopt(struct kit *k)
{
    struct error e;

    kit_stop(k);
    unlink(k->path);
    must(store_adopt(source(k), k->path, NULL, false, 0, NULL, &e), &e);
    kit_start(k);
}

static void expect_refused(struct kit *k, enum error_code code, const char *text)
{
    const char *target = kit_beside(k, "target");
    struct error e;

    must_fail(store_adopt(source(k), target, NULL, false, 0, NULL, &e), &e, code, text);
    unlink(target);
}

KIT_TEST(the_tables_of_a_plain_file_are_there, kit_open_file)
{
    make_source(k, "CREATE TABLE t (a, b TEXT); INSERT INTO t VALUES (1, 'x'), (2.5, NULL);"
                   "CREATE INDEX i ON t (a); CREATE VIEW v AS SELECT a FROM t;"
                   "DELETE FROM t WHERE a = 1; INSERT INTO t VALUES (7, 'seven')");
    adopt(k);

    expect_read(k, "SELECT rowid, a, b FROM t", "rows rowid:INTEGER,a,b:TEXT | 2,2.5,NULL | 3,7,'seven'");
    assert_int_equal(kit_position(k).index, ADOPT_INDEX);
    assert_int_equal(kit_position(k).term, ADOPT_TERM);
}

KIT_TEST(what_another_program_may_write_fits, kit_open_file)
{
    static const char *const settings[] = {
        "PRAGMA page_size = 1024",   "PRAGMA page_size = 65536",
        "PRAGMA journal_mode = WAL", "PRAGMA page_size = 512; PRAGMA journal_mode = WAL",
        "PRAGMA auto_vacuum = FULL", "PRAGMA application_id = 5; PRAGMA user_version = 6",
    };
    struct store_position first, at;

    for (unsigned i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        char sql[300];
        snprintf(sql, sizeof sql, "%s; CREATE TABLE t (a); INSERT INTO t VALUES (1), (2), (3)", settings[i]);
        make_source(k, sql);
        adopt(k);

        expect_read(k, "SELECT sum(a) FROM t", "rows sum(a) | 6");
        expect_read(k, "SELECT * FROM pragma_page_size()", "rows page_size | 4096");
        expect_read(k, "SELECT * FROM pragma_auto_vacuum()", "rows auto_vacuum | 0");
        at = kit_position(k);
        first = i == 0 ? at : first;
        assert_memory_equal(at.digest, first.digest, sizeof at.digest);
    }
}

/* log10() of a store is more exact. A row whose entry is not found could not be deleted. */
KIT_TEST(an_index_has_what_the_functions_of_a_store_give, kit_open_file)
{
    make_source(
        k, "CREATE TABLE t (a, b AS (log10(a))); CREATE INDEX i ON t (log10(a)); CREATE INDEX j ON t (b);"
           "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 1000)"
           "INSERT INTO t SELECT x / 100.0 FROM c");
    adopt(k);

    expect_read(k, "PRAGMA integrity_check", "rows integrity_check | 'ok'");
    RUN(k, "DELETE FROM t");
    expect_read(k, "SELECT count(*) FROM t", "rows count(*) | 0");
}

KIT_TEST(rowids_and_values_stay_whatever_the_table_also_when_written_anew, kit_open_file)
{
    static const char *const expected[][2] = {
        {"SELECT group_concat(rowid || v) AS x FROM checked", "rows x | '3a,9b,40c'"},
        {"SELECT group_concat(rowid || '=' || a || b || c) AS x FROM made", "rows x | '5=122,7=234'"},
        {"SELECT group_concat(rowid || v) AS x FROM strictly", "rows x | '2x,6y'"},
        {"SELECT group_concat(k || v) AS x FROM keyed", "rows x | 'a2,b1'"},
        {"SELECT group_concat(id || a) AS x, (SELECT seq FROM sqlite_sequence) AS y FROM counted",
         "rows x,y | '8x',11"},
        {"SELECT group_concat(r.rowid || r.v) AS x FROM found AS f JOIN checked AS r ON r.rowid = f.rowid"
         " WHERE found MATCH 'b OR c'",
         "rows x | '9b,40c'"},
    };
    uint64_t index;
    struct error e;

    make_source(k, "CREATE TABLE checked (v TEXT, CHECK (v <> ''));"
                   "INSERT INTO checked (rowid, v) VALUES (3, 'a'), (9, 'b'), (40, 'c');"
                   "CREATE TABLE made (a, b AS (a + 1), c AS (a * 2) STORED, CHECK (a > 0));"
                   "INSERT INTO made (rowid, a) VALUES (5, 1), (7, 2);"
                   "CREATE TABLE strictly (v TEXT CHECK (v <> '')) STRICT;"
                   "INSERT INTO strictly (rowid, v) VALUES (2, 'x'), (6, 'y');"
                   "CREATE TABLE keyed (k PRIMARY KEY, v CHECK (v > 0)) WITHOUT ROWID;"
                   "INSERT INTO keyed VALUES ('b', 1), ('a', 2);"
                   "CREATE TABLE counted (id INTEGER PRIMARY KEY AUTOINCREMENT, a CHECK (a <> ''));"
                   "INSERT INTO counted VALUES (8, 'x'), (11, 'y'); DELETE FROM counted WHERE id = 11;"
                   "CREATE VIRTUAL TABLE found USING fts5(v, content = 'checked');"
                   "INSERT INTO found (found) VALUES ('rebuild')");
    for (unsigned turn = 0; turn < 2; turn++) {
        adopt(k);

        for (unsigned i = 0; i < sizeof expected / sizeof expected[0]; i++) {
            expect_read(k, expected[i][0], expected[i][1]);
        }
        unlink(source(k));
        must(scanner_vacuum(store_scanner(k->s), source(k), UINT64_MAX, &index, &e), &e);
    }
}

/* The index is larger than SQLite's default cache, and its order is not that of the rows. */
KIT_TEST(a_file_is_read_once_for_its_copy_and_twice_for_its_check, kit_open_file)
{
    struct page_check_pages bad;
    _Atomic uint64_t bytes = 0;
    struct stat st;
    struct error e;

    make_source(k, "CREATE TABLE t (a);"
                   "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 30000)"
                   "INSERT INTO t SELECT printf('%090d', x * 7919 % 30011) FROM c; CREATE INDEX i ON t (a);"
                   "CREATE TABLE filler AS SELECT zeroblob(1000000) FROM t LIMIT 30");
    assert_int_equal(stat(source(k), &st), 0);
    const struct connection_place target = {.name = kit_beside(k, "target")};

    read_meter_begin_sum(&bytes);
    int rv = store_adopt(source(k), target.name, NULL, false, UINT32_MAX, NULL, &e);
    read_meter_end();

    must(rv, &e);
    assert_in_range(bytes, 2 * st.st_size, 3 * st.st_size);
    must(page_check_find(&target, &bad, &e), &e);
    assert_int_equal(bad.count, 0);
}

static unsigned long count_system_reads(void)
{
    char text[512] = "";
    FILE *file = fopen("/proc/self/io", "re");

    if (file == NULL) {
        skip();
    }
    assert_true(fread(text, 1, sizeof text - 1, file) > 0);
    fclose(file);
    return strtoul(strstr(text, "syscr:") + strlen("syscr:"), NULL, 10);
}

KIT_TEST(the_three_passes_over_a_file_read_many_pages_at_once, kit_open_file)
{
    enum { PAGES = 3000 };
    struct error e;

    make_source(k,
                "CREATE TABLE t AS WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 3000)"
                "SELECT zeroblob(3900) FROM c");
    unsigned long before = count_system_reads();

    must(store_adopt(source(k), kit_beside(k, "target"), NULL, false, 0, NULL, &e), &e);

    assert_in_range(count_system_reads() - before, 0, PAGES / 2);
}

KIT_TEST(nothing_is_left_beside_the_file, kit_open_file)
{
    make_source(k, "PRAGMA journal_mode = WAL; CREATE TABLE t (a)");
    adopt(k);

    assert_int_not_equal(access(kit_beside(k, "source-wal"), F_OK), 0);
    assert_int_not_equal(access(kit_beside(k, "source-shm"), F_OK), 0);
    assert_int_not_equal(access(kit_beside(k, "db.sqlite-copied"), F_OK), 0);
}

KIT_TEST(an_empty_file_is_an_empty_database, kit_open_file)
{
    make_source(k, "");
    adopt(k);

    expect_read(k, "SELECT count(*) FROM sqlite_schema WHERE name NOT LIKE '%quorate%'", "rows count(*) | 0");
}

KIT_TEST(a_copy_of_a_stores_database_keeps_its_place, kit_open_file)
{
    kit_execute(k, "CREATE TABLE t (a)");
    for (unsigned i = 0; i < 5; i++) {
        kit_put(k, "ns", "key", "value");
    }
    struct store_position was = kit_position(k), at;
    kit_stop(k);
    copy_file(k->path, source(k));
    adopt(k);

    at = kit_position(k);
    assert_int_equal(at.index, was.index);
    assert_int_equal(at.term, was.term);
    assert_memory_equal(at.digest, was.digest, sizeof at.digest);
    expect_read(k, "SELECT ns, version FROM quorate_kv", "rows ns:TEXT,version:INTEGER | 'ns',5");
}

KIT_TEST(what_a_store_cannot_hold_is_refused, kit_open_file)
{
    static const struct {
        const char *sql, *text;
    } cases[] = {
        {"PRAGMA encoding = 'UTF-16le'; CREATE TABLE t (a)", "UTF-16le"},
        {"CREATE VIRTUAL TABLE words USING fts4(a)", "virtual tables of module fts4 are not allowed"},
        {"CREATE TABLE quorate_stuff (a)", "something named quorate_stuff"},
        {"CREATE TABLE quorate_state (key TEXT PRIMARY KEY, value) WITHOUT ROWID;"
         "INSERT INTO quorate_state VALUES ('format', 99), ('index', 1), ('term', 1), ('time_ms', 1)",
         "its format is 99"},
    };

    expect_refused(k, Q_NOT_FOUND, source(k));
    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        make_source(k, cases[i].sql);
        expect_refused(k, Q_MISMATCH, cases[i].text);
    }
    FILE *f = fopen(source(k), "w");
    fprintf(f, "this is not a database, but a text that is long enough to look at");
    fclose(f);
    expect_refused(k, Q_CORRUPT, "not a database");
}

KIT_TEST(a_foreign_key_to_the_index_of_a_full_text_table_is_refused, kit_open_file)
{
    make_source(k, "CREATE TABLE c (p REFERENCES f_data); CREATE VIRTUAL TABLE f USING fts5(a)");

    expect_refused(k, Q_INVALID, "table c refers to an internal table of FTS5");
}

KIT_TEST(rows_without_their_parents_are_refused_if_foreign_keys_count, kit_open_file)
{
    struct error e;

    make_source(k, "CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (a REFERENCES p);"
                   "INSERT INTO c VALUES (1)");
    must_fail(store_adopt(source(k), kit_beside(k, "target"), NULL, true, 0, NULL, &e), &e, Q_INVALID,
              "table c breaks a foreign key");

    adopt(k);
}

/* SQLite finds it sound, and there may be no other copy: the user decides. */
KIT_TEST(a_bad_page_of_a_stores_database_is_told_with_the_table_that_it_changed, kit_open_file)
{
    const char *target = kit_beside(k, "target");
    struct adopt_notes notes;
    struct error e;

    kit_execute(k, "CREATE TABLE t (a)");
    for (unsigned i = 0; i < 20; i++) {
        kit_execute(k, "INSERT INTO t VALUES (zeroblob(3000))");
    }
    kit_checkpoint(k);
    flip_bit(k->path, 14 * 4096 + 2000);

    must(store_adopt(k->path, target, NULL, false, 0, &notes, &e), &e);
    assert_int_equal(notes.pages.count, 1);
    assert_int_equal(notes.pages.flipped, 15);
    assert_string_equal(notes.differing, "t");
    flip_bit(k->path, 14 * 4096 + 2000);
    unlink(target);
    must(store_adopt(k->path, target, NULL, false, 0, &notes, &e), &e);
    assert_int_equal(notes.pages.count, 0);
}

KIT_TEST(a_copy_of_a_stores_database_may_have_been_written_by_any_sqlite, kit_open_file)
{
    static const struct {
        const char *sql, *differing, *sum;
    } writers[] = {
        {"VACUUM", "", "rows sum(a) | 6"},
        {"PRAGMA journal_mode = DELETE", "", "rows sum(a) | 6"},
        {"UPDATE t SET a = a + 1", "t", "rows sum(a) | 9"},
        {"PRAGMA journal_mode = DELETE; PRAGMA page_size = 8192; VACUUM", "", "rows sum(a) | 6"},
        {"PRAGMA journal_mode = DELETE; PRAGMA auto_vacuum = FULL; VACUUM", "", "rows sum(a) | 6"},
    };
    struct adopt_notes notes;
    struct error e;

    RUN(k, "CREATE TABLE t (a)", "INSERT INTO t VALUES (1), (2), (3)");
    kit_stop(k);
    assert_int_equal(rename(k->path, kit_beside(k, "original")), 0);
    for (unsigned i = 0; i < sizeof writers / sizeof writers[0]; i++) {
        char copy[300];

        unlink(source(k));
        snprintf(copy, sizeof copy, "VACUUM INTO '%s'", source(k));
        plain_run_file(kit_beside(k, "original"), copy);
        plain_run_file(source(k), writers[i].sql);

        kit_stop(k);
        unlink(k->path);
        must(store_adopt(source(k), k->path, NULL, false, 0, &notes, &e), &e);
        kit_start(k);
        assert_string_equal(notes.differing, writers[i].differing);
        expect_read(k, "SELECT sum(a) FROM t", writers[i].sum);
        kit_check(k);
        assert_int_equal(store_bad_pages(k->s), 0);
    }
}

KIT_TEST(pages_that_hold_much_of_another_program_are_refused, kit_open_file)
{
    for (int reserved = 8; reserved <= 16; reserved += 8) {
        int bytes = reserved;
        unlink(source(k));
        sqlite3 *db = plain_open(source(k));
        sqlite3_file_control(db, "main", SQLITE_FCNTL_RESERVE_BYTES, &bytes);
        plain_run(db, "CREATE TABLE t (a)");
        sqlite3_close(db);
        if (reserved == 8) {
            adopt(k);
            expect_read(k, "SELECT count(*) FROM t", "rows count(*) | 0");
        }
    }
    expect_refused(k, Q_MISMATCH, "another program keeps 16 bytes of its own in each page");
}

/* Two tables that say they are in the same pages: every page is sound. */
KIT_TEST(a_file_that_contradicts_itself_is_refused, kit_open_file)
{
    make_source(k, "CREATE TABLE t (a INTEGER PRIMARY KEY, b); CREATE INDEX i ON t (b);"
                   "INSERT INTO t VALUES (1, 2), (2, 3); PRAGMA writable_schema = ON;"
                   "UPDATE sqlite_schema SET sql = 'CREATE UNIQUE INDEX i ON t (b)' WHERE name = 'i';"
                   "UPDATE sqlite_schema SET sql = 'CREATE TABLE t (a INTEGER PRIMARY KEY, b NOT NULL CHECK "
                   "(b > 2))' WHERE name = 't'");
    expect_refused(k, Q_CORRUPT, "it is damaged: CHECK constraint failed in t");
    make_source(k, "CREATE TABLE t (a, b); CREATE INDEX i ON t (b); INSERT INTO t VALUES (1, 2);"
                   "PRAGMA writable_schema = ON;"
                   "UPDATE sqlite_schema SET sql = 'CREATE INDEX i ON t (a)' WHERE name = 'i'");
    expect_refused(k, Q_CORRUPT, "it is damaged: row 1 missing from index i");
}

static int discard(void *ctx, const void *p, size_t n, struct error *e)
{
    return 0;
}

KIT_TEST(a_file_whose_damage_hides_rows_is_neither_adopted_nor_imported, kit_open_file)
{
    enum { CELLS_OF_PAGE_2_AT = 4096 + 4 };
    struct dump_file_facts facts;
    sqlite3 *db;
    struct error e;

    make_source(k, "CREATE TABLE t (a); INSERT INTO t VALUES (1), (2), (3); CREATE TABLE sound (a)");
    FILE *file = fopen(source(k), "r+e");
    assert_int_equal(fseek(file, CELLS_OF_PAGE_2_AT, SEEK_SET), 0);
    fputc(1, file);
    fclose(file);

    expect_refused(k, Q_CORRUPT, "it is damaged");
    must_fail(dump_file(source(k), NULL, &(struct dump_out){.put = discard}, &facts, &e), &e, Q_INVALID,
              "t is damaged");
    must(connection_open_immutable(source(k), NULL, &db, &e), &e);
    assert_int_equal(page_scan_table(db, "t", strlen("t"), &e), Q_INVALID);
    must(page_scan_table(db, "sound", strlen("sound"), &e), &e);
    sqlite3_close(db);
}

KIT_TEST(a_table_that_a_vacuum_would_omit_is_refused, kit_open_file)
{
    make_source(k, "CREATE TABLE t (a); INSERT INTO t VALUES (1); PRAGMA writable_schema = ON;"
                   "UPDATE sqlite_schema SET sql = 'create table t (a)'");

    expect_refused(k, Q_MISMATCH, "schema was edited");
}
