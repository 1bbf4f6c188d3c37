/* A store between the system's SQLite and the pinned one. The system's writes the real 0.1 + 0.2 into JSON
 * as 0.3, and the pinned one with all its digits. */
#include "storage/engine/checkpointer.h"
#include "storage/engine/scanner.h"
#include "storage/transfer/adopt.h"
#include "storage/transfer/load_source.h"
#include "tests/unit/storage/behind.h"
#include "tests/unit/storage/faulty_vfs.h"
#include "tests/unit/storage/kit.h"
#include "tests/unit/storage/plain.h"

#define JSON     "json_array(0.1 + 0.2)"
#define OLD_JSON "'[0.3]'"
#define NEW_JSON "'[0.30000000000000004]'"

enum { FIRST_WITH_ALL_DIGITS = 3052 };

static char logged[1000];

static void keep_line(UNUSED void *ctx, const char *line)
{
    snprintf(logged, sizeof logged, "%s", line);
}

/* The next entries are those of the release 0.3.0. */
static void begin_old(struct kit *k)
{
    struct error e;

    if (build_load(&e) != 0 || build_id_of(build_sqlite(LOADED_SQLITE)).number >= FIRST_WITH_ALL_DIGITS) {
        skip();
    }
    k->config.say = keep_line;
    kit_reopen(k);
    k->command_version = COMMAND_VERSION_3;
    RUN(k, "CREATE TABLE t (x REAL, written)");
}

/* An entry of release 0.6.0, which switches only if no stored value changes. */
static void upgrade(struct kit *k)
{
    k->command_version = COMMAND_VERSION_6;
    RUN(k, "SELECT 1");
}

static void upgrade_fully(struct kit *k)
{
    k->command_version = COMMAND_VERSION_MAX;
    RUN(k, "SELECT 1");
}

/* By the pinned SQLite, without the store. */
static void expect_sound(struct kit *k)
{
    kit_stop(k);
    sqlite3 *db = plain_open(k->path);
    expect_asked(db, "PRAGMA integrity_check", "ok");
    sqlite3_close(db);
    kit_start(k);
}

KIT_TEST(entries_of_an_older_release_run_on_the_systems_sqlite_also_after_a_restart, kit_open_faulty)
{
    begin_old(k);
    RUN(k, "INSERT INTO t VALUES (1, " JSON ")");
    kit_reopen(k);
    RUN(k, "INSERT INTO t VALUES (2, " JSON ")");

    expect_read(k, "SELECT written AS w FROM t", "rows w... | " OLD_JSON " | " OLD_JSON);
    expect_read(k, "SELECT " JSON " AS j", "rows j... | " NEW_JSON); /* only the writer has the system's */
}

KIT_TEST(the_entry_that_names_the_pinned_sqlite_and_all_later_ones_run_on_it, kit_open_faulty)
{
    begin_old(k);
    k->command_version = COMMAND_VERSION_MAX;
    RUN(k, "INSERT INTO t VALUES (1, " JSON ")");
    assert_non_null(strstr(logged, "sqlite_changed"));

    kit_reopen(k);
    k->command_version = COMMAND_VERSION_3; /* its leader has not heard of all members since it started */
    RUN(k, "INSERT INTO t VALUES (2, " JSON ")");

    expect_read(k, "SELECT written AS w FROM t", "rows w... | " NEW_JSON " | " NEW_JSON);
}

KIT_TEST(entries_that_come_together_each_run_on_their_own_sqlite, kit_open_faulty)
{
    enum { COUNT = 4 };
    struct store_entry entries[COUNT];
    struct buf bytes[COUNT];
    struct error e;

    begin_old(k);
    k->budget = BATCH_BUDGET_LEAST; /* so that they may share a transaction */
    for (unsigned i = 0; i < COUNT; i++) {
        uint64_t index = kit_position(k).index + 1 + i;

        k->command_version = i < 2 ? COMMAND_VERSION_3 : COMMAND_VERSION_MAX;
        kit_add(k, EXECUTE("INSERT INTO t VALUES (0, " JSON ")"));
        buf_init(&bytes[i], SIZE_MAX);
        kit_build(k, index, &bytes[i]);
        kit_begin(k);
        entries[i] = (struct store_entry){.index = index, .term = 1, .p = bytes[i].data, .n = bytes[i].len};
    }
    for (unsigned done = 0, applied = 0; done < COUNT; done += applied) {
        must(store_apply_some(k->s, entries + done, COUNT - done, &k->results, &applied, &e), &e);
    }
    for (unsigned i = 0; i < COUNT; i++) {
        buf_close(&bytes[i]);
    }

    expect_read(k, "SELECT written AS w FROM t",
                "rows w... | " OLD_JSON " | " OLD_JSON " | " NEW_JSON " | " NEW_JSON);
}

KIT_TEST(indexes_on_what_the_two_compute_differently_are_rebuilt, kit_open_faulty)
{
    begin_old(k);
    RUN(k, "CREATE TABLE g (x REAL, j AS (json_array(x)))", "CREATE INDEX on_expression ON t (json_array(x))",
        "CREATE INDEX on_column ON g (j)", "CREATE INDEX by_call ON t (x) WHERE json_array(x) = " OLD_JSON,
        "CREATE INDEX by_column ON g (x) WHERE j = " OLD_JSON,
        "CREATE INDEX by_exponent ON t (x) WHERE x > 2877e-6",
        "CREATE INDEX by_string ON t (x) WHERE x > '0.002877'",
        "INSERT INTO t (x) VALUES (0.1 + 0.2), (0.002877)", "CREATE TABLE pair (x REAL, s TEXT)",
        "CREATE INDEX by_pair ON pair (x) WHERE x > s", "INSERT INTO pair VALUES (0.002877, '0.002877')",
        "INSERT INTO g VALUES (0.1 + 0.2)");

    upgrade(k);

    expect_sound(k);
    expect_write(k, "DELETE FROM t WHERE json_array(x) = " NEW_JSON, "write .../1");
}

KIT_TEST(a_unique_index_that_would_get_equal_entries_keeps_the_systems_sqlite_until_it_is_dropped,
         kit_open_faulty)
{
    begin_old(k);
    RUN(k, "CREATE UNIQUE INDEX once ON t (x > 9, coalesce(written, json_array(x)) DESC) WHERE x < 5 -- why",
        "INSERT INTO t VALUES (0.1 + 0.2, NULL), (1, 1), (0, " NEW_JSON "), (7, " NEW_JSON ")");

    upgrade_fully(k);
    assert_true(store_keeps_sqlite(k->s));
    assert_int_equal(store_sqlite(k->s), LOADED_SQLITE);
    assert_says(logged, "sqlite_kept");
    assert_says(logged, "once");
    assert_says(logged, "table t, by rowid: 1 = 3\"");

    RUN(k, "DROP INDEX once");
    upgrade_fully(k);
    assert_false(store_keeps_sqlite(k->s));
    assert_int_equal(store_sqlite(k->s), LINKED_SQLITE);
    expect_read(k, "SELECT count(*) AS n FROM t", "rows n... | 4");
}

KIT_TEST(a_schema_that_only_the_systems_sqlite_accepts_opens_and_waits_for_its_repair, kit_open_faulty)
{
    begin_old(k);
    RUN(k, "CREATE VIEW odd AS SELECT 0x1g", "INSERT INTO t VALUES (1, 1)");
    assert_int_equal(kit_checkpoint(k), kit_position(k).index);
    expect_read(k, "SELECT count(*) AS n FROM t", "rows n... | 1");
    kit_reopen(k);

    upgrade_fully(k);
    assert_says(logged, "malformed database schema");
    assert_int_equal(kit_checkpoint(k), kit_position(k).index);

    RUN(k, "DROP VIEW odd");
    upgrade_fully(k);
    expect_sound(k);
    assert_int_equal(store_sqlite(k->s), LINKED_SQLITE);
}

KIT_TEST(a_file_whose_index_the_systems_sqlite_has_computed_is_loaded_unless_another_index_is_damaged,
         kit_open_faulty)
{
    static atomic_bool is_cancelled;
    struct load_source *source;
    struct error e;

    begin_old(k);
    RUN(k, "CREATE INDEX computed ON t (json_array(x))", "CREATE INDEX plain ON t (x)",
        "INSERT INTO t VALUES (0.1 + 0.2, 1)");
    uint64_t index;
    must(scanner_vacuum(store_scanner(k->s), kit_beside(k, "old"), UINT64_MAX, &index, &e), &e);
    plain_run_file(kit_beside(k, "old"),
                   "DROP TABLE quorate_state; DROP TABLE quorate_kv; DROP TABLE quorate_kv_floor");

    must(load_source_open(kit_beside(k, "old"), NULL, &is_cancelled, &source, &e), &e);
    load_source_close(source);

    plain_run_file(kit_beside(k, "old"),
                   "PRAGMA writable_schema = ON; UPDATE sqlite_schema"
                   " SET sql = 'CREATE INDEX plain ON t (written)' WHERE name = 'plain'");
    must_fail(load_source_open(kit_beside(k, "old"), NULL, &is_cancelled, &source, &e), &e, Q_INVALID,
              "index plain");
}

KIT_TEST(rows_that_would_get_another_default_keep_the_systems_sqlite_until_they_store_it, kit_open_faulty)
{
    begin_old(k);
    RUN(k, "INSERT INTO t VALUES (1, 1)", "ALTER TABLE t ADD flag TEXT DEFAULT TRUE",
        "CREATE INDEX plain ON t (flag)", "ALTER TABLE t ADD share REAL DEFAULT 0.5",
        "CREATE TABLE whole (flag TEXT DEFAULT TRUE)", "INSERT INTO whole DEFAULT VALUES");
    if (strstr(kit_query(k, "SELECT typeof(flag) FROM t"), "'text'") != NULL) {
        skip(); /* the system's SQLite agrees with the pinned one */
    }

    upgrade(k);
    assert_true(store_keeps_sqlite(k->s));
    assert_says(logged, "t.flag");
    assert_null(strstr(logged, "whole.flag"));

    RUN(k, "UPDATE t SET flag = flag");
    upgrade(k);
    assert_int_equal(store_sqlite(k->s), LINKED_SQLITE);
    expect_sound(k);
}

KIT_TEST(a_default_in_double_quotes_counts_too_and_a_copy_of_such_a_database_can_be_loaded, kit_open_faulty)
{
    static atomic_bool is_cancelled;
    struct load_source *source;
    uint64_t index;
    struct error e;

    begin_old(k);
    RUN(k, "INSERT INTO t VALUES (1, 1)", "ALTER TABLE t ADD share REAL DEFAULT \"0.002877\"",
        "CREATE INDEX plain ON t (share)");
    if (strstr(kit_query(k, "SELECT share = 2877.0 / 1000000 FROM t"), "| 1") != NULL) {
        skip(); /* the system's SQLite agrees with the pinned one */
    }

    upgrade(k);
    assert_says(logged, "t.share");

    must(scanner_vacuum(store_scanner(k->s), kit_beside(k, "copy"), UINT64_MAX, &index, &e), &e);
    must(load_source_open(kit_beside(k, "copy"), FAULTY_VFS, &is_cancelled, &source, &e), &e);
    load_source_close(source);
}

KIT_TEST(whatever_is_stored_or_enforced_with_another_result_keeps_the_systems_sqlite, kit_open_faulty)
{
    static const struct {
        const char *create, *named;
    } cases[] = {
        {"CREATE TABLE g (x, j AS (json_array(x)) STORED)", "g.j"},
        {"CREATE TABLE g (x, j AS (json_array(x)) STORED CHECK (length(j) < 9))", "g.j"},
        {"CREATE TABLE g (x, j AS (nullif(json_array(x), " NEW_JSON ")) NOT NULL ON CONFLICT IGNORE)", "g.j"},
        {"CREATE TABLE g (x REAL, j INT AS (json_array(x))) STRICT", "g.j"},
        {"CREATE TABLE g (x CHECK (x > 0), CHECK (json_array(x) = " OLD_JSON "))", "CHECK (json_array(x)"},
        {"CREATE TABLE g (x, n AS (length(json_array(x))) CHECK (n < 9))", "CHECK (n < 9)"},
        {"CREATE TABLE g (x, j AS (json_array(x)) REFERENCES parent)", "key of column j"},
    };

    begin_old(k);
    RUN(k, "CREATE TABLE parent (k PRIMARY KEY)", "INSERT INTO parent VALUES (" OLD_JSON ")");
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        k->command_version = COMMAND_VERSION_3;
        RUN(k, "DROP TABLE IF EXISTS g", cases[i].create, "INSERT INTO g VALUES (0.1 + 0.2)");
        upgrade(k);
        assert_true(store_keeps_sqlite(k->s));
        assert_says(logged, "table g");
        assert_says(logged, cases[i].named);
    }
}

KIT_TEST(a_stored_value_that_would_become_null_keeps_the_systems_sqlite, kit_open_faulty)
{
    begin_old(k);
    RUN(k, "CREATE TABLE g (x, j AS (nullif(json_array(x), " NEW_JSON ")) STORED)",
        "INSERT INTO g VALUES (0.1 + 0.7), (0.1 + 0.2)");

    upgrade_fully(k);

    assert_true(store_keeps_sqlite(k->s));
    assert_says(logged, "g.j would become NULL");
}

KIT_TEST(a_full_text_index_of_a_stored_column_gets_the_new_words, kit_open_faulty)
{
    begin_old(k);
    RUN(k, "CREATE TABLE g (x, note, j AS (json_array(x)) STORED)",
        "INSERT INTO g VALUES (0.1 + 0.2, 'hidden'), (1, 'shown')",
        "CREATE VIRTUAL TABLE five USING fts5 (j, content = g)", "INSERT INTO five (five) VALUES ('rebuild')",
        "CREATE VIRTUAL TABLE part USING fts5 (note, content = g)",
        "INSERT INTO part (rowid, note) VALUES (2, 'shown')");

    upgrade_fully(k);

    expect_read(k, "SELECT rowid AS r FROM five ('30000000000000004')", "rows r... | 1");
    expect_read(k, "SELECT rowid AS r FROM part ('hidden OR shown')", "rows r... | 2");
}

KIT_TEST(a_full_text_index_of_some_rows_of_a_stored_column_keeps_the_systems_sqlite, kit_open_faulty)
{
    begin_old(k);
    RUN(k, "CREATE TABLE g (x, j AS (json_array(x)) STORED)", "INSERT INTO g VALUES (0.1 + 0.2), (1)",
        "CREATE VIRTUAL TABLE \"a\"\"part\" USING fts5 (j, content = g)",
        "INSERT INTO \"a\"\"part\" (rowid, j) SELECT rowid, j FROM g WHERE x < 1");

    upgrade_fully(k);

    assert_true(store_keeps_sqlite(k->s));
    assert_says(logged, "full-text table a`part");
}

KIT_TEST(expressions_with_equal_results_do_not_keep_the_systems_sqlite, kit_open_faulty)
{
    begin_old(k);
    RUN(k,
        "CREATE TABLE g (x CHECK (g.x + 0 = rowid), s TEXT AS (x * 2) STORED NOT NULL, r REAL AS (x) STORED,"
        " v AS (json_array(x * 0.1)), n CHECK (length(n) > 0 -- )\n), at CHECK (at >= CURRENT_TIMESTAMP))",
        "INSERT INTO g (rowid, x, at) VALUES (3, 3, CURRENT_TIMESTAMP)");

    upgrade(k);

    assert_says(logged, "sqlite_changed");
}

/* The next start finds a database of an SQLite that is not there. */
static void lose_the_old_sqlite(struct kit *k)
{
    kit_stop(k);
    behind_run(NULL, k->path, "UPDATE quorate_state SET value = '3.52' WHERE key = 'sqlite'");
    k->config.adopt_sqlite = true;
}

static void begin_with_a_stored_column(struct kit *k)
{
    begin_old(k);
    RUN(k, "CREATE TABLE g (note, x, j AS (coalesce(x ->> '$.j', json_array(x))) STORED UNIQUE)",
        "INSERT INTO g VALUES (0, 0.1 + 0.2)",
        "CREATE TRIGGER seen AFTER UPDATE ON g BEGIN INSERT INTO t VALUES (1, 1); END");
}

static void expect_new_stored_column(struct kit *k)
{
    expect_read(k, "SELECT j FROM g", "rows j... | " NEW_JSON);
    RUN(k, "UPDATE g SET note = 1");
    expect_read(k, "SELECT count(*) AS n FROM t", "rows n... | 1");
    expect_sound(k);
}

KIT_TEST(without_the_old_sqlite_stored_columns_and_their_indexes_get_the_new_values, kit_open_faulty)
{
    begin_with_a_stored_column(k);
    lose_the_old_sqlite(k);

    kit_start(k);

    assert_says(logged, "other values in g");
    expect_new_stored_column(k);
}

KIT_TEST(another_version_of_the_systems_sqlite_computes_stored_columns_again_too, kit_open_faulty)
{
    begin_with_a_stored_column(k);
    lose_the_old_sqlite(k);
    behind_run(NULL, k->path,
               "UPDATE g SET x = x; UPDATE quorate_state SET value = '3.39' WHERE key = 'sqlite'");

    kit_start(k);

    assert_says(logged, "other values in g");
    expect_read(k, "SELECT j FROM g", "rows j... | " OLD_JSON);
}

KIT_TEST(new_values_that_break_a_foreign_key_are_refused_with_a_way, kit_open_faulty)
{
    begin_with_a_stored_column(k);
    RUN(k, "CREATE TABLE child (j REFERENCES g (j))", "INSERT INTO child SELECT j FROM g");
    lose_the_old_sqlite(k);

    kit_fail_to_start(k, Q_SQL, "LD_LIBRARY_PATH");
}

KIT_TEST(an_old_file_is_adopted_with_new_stored_values_unless_they_break_a_constraint, kit_open_faulty)
{
    struct adopt_notes notes;
    uint64_t index;
    struct error e;

    begin_with_a_stored_column(k);
    must(scanner_vacuum(store_scanner(k->s), kit_beside(k, "copy"), UINT64_MAX, &index, &e), &e);
    RUN(k, "INSERT INTO g VALUES (0, json_object('j', " NEW_JSON "))");
    must(scanner_vacuum(store_scanner(k->s), kit_beside(k, "twice"), UINT64_MAX, &index, &e), &e);
    kit_stop(k);
    assert_int_equal(remove(k->path), 0);

    must_fail(store_adopt(kit_beside(k, "twice"), k->path, NULL, false, 0, NULL, &e), &e, Q_SQL, "g.j");
    assert_int_equal(remove(k->path), 0);
    must(store_adopt(kit_beside(k, "copy"), k->path, NULL, false, 0, &notes, &e), &e);

    assert_string_equal(notes.renewed, "g");
    kit_start(k);
    expect_new_stored_column(k);
}

KIT_TEST(a_read_finds_the_rows_that_break_a_check, kit_open_faulty)
{
    RUN(k, "CREATE TABLE c (x, CHECK (x > 0))");
    expect_read(k, "PRAGMA integrity_check", "rows ... | 'ok'");
    kit_stop(k);
    behind_run(NULL, k->path, "PRAGMA ignore_check_constraints = ON; INSERT INTO c VALUES (0)");
    kit_start(k);

    expect_read(k, "PRAGMA integrity_check", "rows ... | 'CHECK constraint failed in c'");
    RUN(k, "DROP TABLE c");
}

KIT_TEST(a_load_is_refused_if_its_sqlite_would_change_a_stored_column, kit_open_faulty)
{
    static atomic_bool is_cancelled;
    struct load_source *source;
    uint64_t index;
    struct error e;

    begin_old(k);
    RUN(k, "CREATE TABLE g (same TEXT AS (x * 2) STORED, v AS (1), x, j AS (json_array(x)) STORED)",
        "INSERT INTO g VALUES (1), (NULL), (''), (0.1 + 0.2)");
    must(scanner_vacuum(store_scanner(k->s), kit_beside(k, "copy"), UINT64_MAX, &index, &e), &e);
    must(load_source_open(kit_beside(k, "copy"), NULL, &is_cancelled, &source, &e), &e);

    must_fail(load_source_compare(source, &e), &e, Q_INVALID, "g.j");
    load_source_close(source);
}

static void begin_with_a_nul_in_trigrams(struct kit *k)
{
    begin_old(k);
    RUN(k, "CREATE VIRTUAL TABLE words USING fts5 (a, tokenize = trigram)",
        "INSERT INTO words VALUES ('tea'), ('milk' || char(0) || 'sugar')",
        "CREATE VIRTUAL TABLE outside USING fts5 (written, content = t, tokenize = trigram)",
        "INSERT INTO t SELECT 0, a FROM words", "INSERT INTO outside (outside) VALUES ('rebuild')");
    if (strstr(kit_query(k, "SELECT count(*) FROM words ('sugar')"), "| 1") != NULL) {
        skip(); /* the system's SQLite agrees with the pinned one */
    }
}

KIT_TEST(a_nul_in_a_trigram_index_keeps_the_systems_sqlite_until_it_is_removed, kit_open_faulty)
{
    begin_with_a_nul_in_trigrams(k);

    upgrade(k);
    assert_true(store_keeps_sqlite(k->s));
    assert_says(logged, "table outside");
    RUN(k, "DROP TABLE outside");
    RUN(k, "UPDATE words SET a = 'milk sugar' WHERE rowid = 2");
    assert_says(logged, "table words");

    upgrade(k);
    assert_int_equal(store_sqlite(k->s), LINKED_SQLITE);
    expect_sound(k);
}

KIT_TEST(from_version_7_on_the_switch_recomputes_stored_columns_defaults_and_trigrams, kit_open_faulty)
{
    begin_with_a_nul_in_trigrams(k);
    RUN(k, "CREATE TABLE g (x, j AS (json_array(x)) STORED UNIQUE)", "INSERT INTO g VALUES (0.1 + 0.2)",
        "ALTER TABLE g ADD flag TEXT DEFAULT TRUE", "ALTER TABLE t ADD flag TEXT DEFAULT TRUE",
        "CREATE INDEX plain ON t (flag)");
    upgrade(k);
    assert_true(store_keeps_sqlite(k->s));

    upgrade_fully(k);

    assert_int_equal(store_sqlite(k->s), LINKED_SQLITE);
    expect_read(k, "SELECT j FROM g", "rows j... | " NEW_JSON);
    expect_read(k, "SELECT count(*) AS n FROM t WHERE flag = '1'", "rows n... | 2");
    expect_read(k, "SELECT count(*) AS n FROM words ('sugar')", "rows n... | 1");
    struct error e;
    must(store_verify(k->s, &e), &e);
    expect_sound(k);
}

KIT_TEST(no_switch_lets_a_row_break_a_constraint, kit_open_faulty)
{
    static const char *const tables[] = {
        "CREATE TABLE g (x, j AS (json_array(x)) STORED CHECK (length(j) < 9))",
        "CREATE TABLE g (x, j AS (nullif(json_array(x), " NEW_JSON ")) NOT NULL ON CONFLICT IGNORE)",
        "CREATE TABLE g (x, j AS (json_array(x)) REFERENCES parent)",
        "CREATE TABLE g (x, j AS (iif(x, json_array(x), " NEW_JSON ")) STORED UNIQUE ON CONFLICT REPLACE)",
        "CREATE TABLE g (x, j AS (iif(x, json_array(x), " NEW_JSON ")) UNIQUE ON CONFLICT REPLACE)",
    };

    begin_old(k);
    RUN(k, "CREATE TABLE parent (k PRIMARY KEY)", "INSERT INTO parent VALUES (" OLD_JSON "), ('[0]')");
    for (size_t i = 0; i < sizeof tables / sizeof *tables; i++) {
        k->command_version = COMMAND_VERSION_3;
        RUN(k, "DROP TABLE IF EXISTS g", tables[i], "INSERT INTO g VALUES (0.1 + 0.2), (0)");
        upgrade_fully(k);
        assert_int_equal(store_sqlite(k->s), LOADED_SQLITE);
        expect_read(k, "SELECT count(*) AS n FROM g NOT INDEXED", "rows n... | 2");
    }
    assert_says(logged, "by rowid: 1 = 2");
}

KIT_TEST(an_old_file_with_a_nul_in_a_trigram_index_is_adopted_with_a_new_index, kit_open_faulty)
{
    uint64_t index;
    struct error e;

    begin_with_a_nul_in_trigrams(k);
    must(scanner_vacuum(store_scanner(k->s), kit_beside(k, "copy"), UINT64_MAX, &index, &e), &e);
    kit_stop(k);
    assert_int_equal(remove(k->path), 0);

    must(store_adopt(kit_beside(k, "copy"), k->path, NULL, false, 0, NULL, &e), &e);

    kit_start(k);
    expect_read(k, "SELECT count(*) AS n FROM words ('sugar'), outside ('sugar')", "rows n... | 1");
    expect_sound(k);
}

KIT_TEST(a_full_disk_delays_the_change_and_does_not_skip_it, kit_open_faulty)
{
    struct error e;

    begin_old(k);
    k->command_version = COMMAND_VERSION_MAX;
    kit_add(k, EXECUTE("INSERT INTO t VALUES (1, " JSON ")"));
    faulty_vfs_fail_writes(SQLITE_FULL);
    assert_int_equal(kit_try(k, &e), Q_NO_SPACE);
    faulty_vfs_fail_writes(SQLITE_OK);
    kit_apply(k);

    expect_read(k, "SELECT written AS w FROM t", "rows w... | " NEW_JSON);
}

KIT_TEST(a_held_file_stays_as_it_is_and_the_next_one_names_the_pinned_sqlite, kit_open_faulty)
{
    struct store_snapshot old, new;
    struct error e;

    begin_old(k);
    must(checkpointer_hold(store_checkpointer(k->s), false, &old, &e), &e);
    copy_file(k->path, kit_beside(k, "held"));
    upgrade(k);
    RUN(k, "CREATE VIEW newer AS SELECT group_concat(x ORDER BY x) FROM t"); /* 3.40 cannot read that */
    assert_true(same_file(k->path, kit_beside(k, "held")));
    checkpointer_release(store_checkpointer(k->s));
    must(checkpointer_hold(store_checkpointer(k->s), false, &new, &e), &e);
    checkpointer_release(store_checkpointer(k->s));

    assert_int_equal(build_id_of(old.sqlite).number, build_id_of(build_sqlite(LOADED_SQLITE)).number);
    assert_int_equal(build_id_of(new.sqlite).number, SQLITE_VERSION_NUMBER / 1000);
}

KIT_TEST(a_database_of_an_sqlite_that_is_not_there_is_refused_with_a_way_or_adopted, kit_open_faulty)
{
    begin_old(k);
    RUN(k, "CREATE INDEX on_expression ON t (json_array(x))", "INSERT INTO t (x) VALUES (0.1 + 0.2)");
    kit_stop(k);
    behind_run(NULL, k->path, "UPDATE quorate_state SET value = '3.52' WHERE key = 'sqlite'");

    kit_fail_to_start(k, Q_MISMATCH, "LD_LIBRARY_PATH");
    k->config.adopt_sqlite = true;
    kit_start(k);

    assert_int_equal(store_sqlite(k->s), LINKED_SQLITE);
    expect_sound(k);
}
