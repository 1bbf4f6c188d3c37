/* Long writes are tried beside the writer, and some changes of the schema are not run at all. */
#include <sys/stat.h>

#include "storage/engine/private_trial.h"
#include "storage/sqlite/memory_watch.h"
#include "tests/unit/storage/kit.h"

enum { MB = 1024 * 1024, ROWS = 1000 };

struct scene {
    struct kit k;
    struct trial_limits limits;
    struct trial trial;
    struct buf results;
};

/* The table has 3 MB, and the cache a tenth of that. */
static void set_up(struct scene *s)
{
    memory_watch_install(); /* as a node does, before SQLite is initialized */
    kit_open_file(&s->k);
    s->k.config.cache_bytes = 300 * 1024;
    kit_reopen(&s->k);
    s->results.max = SIZE_MAX;
    s->limits = (struct trial_limits){.time_ms = 1000,
                                      .write.elapsed_ns = UINT64_MAX,
                                      .write.memory = 2 * MB,
                                      .write.bytes = 1024 * MB,
                                      .results = &s->results};
    RUN(&s->k, "CREATE TABLE t (id INTEGER PRIMARY KEY, a, b, twice AS (a || a))", "CREATE INDEX tb ON t (b)",
        "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT 1000)"
        " INSERT INTO t SELECT i, zeroblob(3000), i FROM n");
}

static void tear_down(struct scene *s)
{
    buf_close(&s->results);
    kit_end(&s->k);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, set_up(s), tear_down(s))

static enum trial_end try(struct scene *s, const char *sql)
{
    struct buf b = EXECUTE(sql);
    struct error e;

    buf_clear(&s->results);
    if (private_trial_run(store_transactions(s->k.s), &s->limits, b.data, b.len, &s->trial, &e) != 0) {
        fail_msg("%s: %s", sql, e.text);
    }
    buf_close(&b);
    return s->trial.end;
}

static bool has_failed(const struct scene *s)
{
    struct result_sql item;
    struct cursor body;
    struct error e;

    assert_int_equal(result_open(s->results.data, s->results.len, RESULT_SQL, &body, &e), 0);
    assert_true(result_next_item(&body, &item));
    return item.item == RESULT_STATEMENT_ERROR;
}

static off_t size_of(const char *path)
{
    struct stat file;

    assert_int_equal(stat(path, &file), 0);
    return file.st_size;
}

static void expect_trial_to_read_its_own_pages(struct scene *s)
{
    off_t wal = size_of(s->k.wal);

    assert_int_equal(
        try(s, "UPDATE t SET a = zeroblob(3001); UPDATE t SET b = -b;"
               "SELECT assert(sum(length(a)) = 3001000 AND sum(b) = -500500, 'conflict', 'wrong') FROM t"),
        TRIAL_PASSED);

    assert_false(has_failed(s));
    assert_in_range(s->trial.cost.bytes, 3 * MB, 40 * MB);
    assert_int_equal(size_of(s->k.wal), wal);
    expect_read(&s->k, "SELECT sum(length(a)), sum(b) FROM t", "rows ... | 3000000,500500");
}

SCENE_TEST(a_trial_spills_beside_a_wal_that_has_frames_and_changes_no_file)
{
    expect_trial_to_read_its_own_pages(s);
}

SCENE_TEST(a_trial_spills_beside_a_wal_that_is_copied_and_changes_no_file)
{
    kit_checkpoint(&s->k);
    expect_trial_to_read_its_own_pages(s);
}

SCENE_TEST(a_trial_is_refused_if_its_pages_do_not_fit_on_the_disk)
{
    s->limits.write.bytes = MB;

    assert_int_equal(try(s, "UPDATE t SET a = zeroblob(3001)"), TRIAL_REFUSED);

    assert_int_equal(s->trial.cost.why.code, Q_NO_SPACE);
    expect_write(&s->k, "DELETE FROM t WHERE id = 1", "write .../1");
}

SCENE_TEST(a_change_of_the_schema_without_expressions_is_not_run)
{
    static const char *const sql[] = {
        "CREATE INDEX i ON t (a)",
        "create unique index if not exists i on t (b COLLATE NOCASE DESC, a, id)",
        "DROP INDEX tb",
        "DROP TABLE t",
        "ALTER TABLE plain DROP COLUMN y",
        "CREATE INDEX i ON plain (y);",
    };

    RUN(&s->k, "CREATE TABLE plain (id INTEGER PRIMARY KEY AUTOINCREMENT, x REAL, y DEFAULT 'y')", "ANALYZE");
    s->limits.may_skip = true;
    for (unsigned i = 0; i < sizeof sql / sizeof sql[0]; i++) {
        if (try(s, sql[i]) != TRIAL_SKIPPED) {
            fail_msg("%s was run", sql[i]);
        }
    }
}

SCENE_TEST(what_evaluates_an_expression_is_run)
{
    static const char *const sql[] = {
        "CREATE INDEX i ON t (length(a))",
        "CREATE INDEX i ON t (b + 1)",
        "CREATE INDEX i ON t (b) WHERE b > 5",
        "CREATE INDEX i ON t (b, x'0102')",
        "CREATE INDEX i ON t (twice)",
        "CREATE TABLE copy AS SELECT b FROM t",
        "DROP TABLE words",
        "DROP TABLE missing",
        "DROP TABLE t; DROP TABLE t",
    };

    RUN(&s->k, "CREATE VIRTUAL TABLE words USING fts5(a)");
    s->limits.may_skip = true;
    s->limits.write.memory = 64 * MB;
    for (unsigned i = 0; i < sizeof sql / sizeof sql[0]; i++) {
        if (try(s, sql[i]) != TRIAL_PASSED) {
            fail_msg("%s ended with %d: %s", sql[i], s->trial.end, s->trial.cost.why.text);
        }
    }
}

SCENE_TEST(a_table_is_dropped_in_a_trial_if_foreign_keys_have_actions)
{
    RUN(&s->k, "CREATE TABLE child (parent REFERENCES t ON DELETE CASCADE)");
    s->limits.may_skip = true;
    assert_int_equal(try(s, "DROP TABLE t"), TRIAL_SKIPPED);

    s->k.config.foreign_keys = true;
    kit_reopen(&s->k);

    assert_int_equal(try(s, "DROP TABLE t"), TRIAL_PASSED);
}

/* ALTER TABLE compiles each view within one instruction. */
SCENE_TEST(a_trial_is_refused_if_one_instruction_needs_far_more_than_its_memory)
{
    static char sql[50100];

    snprintf(sql, sizeof sql, "CREATE VIEW v0 AS SELECT '%050000d' AS x", 0);
    RUN(&s->k, sql);
    for (unsigned i = 0; i < 12; i++) {
        snprintf(sql, sizeof sql, "CREATE VIEW v%u AS SELECT x FROM v%u UNION ALL SELECT x FROM v%u", i + 1,
                 i, i);
        RUN(&s->k, sql);
    }

    assert_int_equal(try(s, "ALTER TABLE t RENAME b TO c"), TRIAL_REFUSED);

    assert_non_null(strstr(s->trial.cost.why.text, "write-memory-max"));
}
