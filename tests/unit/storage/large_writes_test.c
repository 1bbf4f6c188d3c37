/* What a write of a whole table reads and writes (journal_vfs.h, read_stop.h). */
#include <stdio.h>
#include <stdlib.h>

#include "storage/engine/private_trial.h"
#include "storage/sqlite/journal_vfs.h"
#include "storage/sqlite/write_quota.h"
#include "tests/unit/storage/kit.h"

#define MIB      (UINT64_C(1024) * 1024)
#define SECOND   UINT64_C(1000000000)
#define FAILS    "UPDATE t SET n = iif(id = 12000, NULL, n + 1)"
#define NOT_NULL "error NOT NULL constraint failed: t.n"

enum { TABLE_BYTES = 12 * 1024 * 1024 };

static void set_up(struct kit *k)
{
    kit_open_ticking(k);
    k->config.cache_bytes = MIB;
    kit_reopen(k);
    RUN(k, "CREATE TABLE t (id INTEGER PRIMARY KEY, n NOT NULL, v)", "CREATE TABLE other (a)",
        "INSERT INTO t WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 12000)"
        " SELECT x, 0, zeroblob(1000) FROM c");
}

/* NAME is rchar or wchar: the bytes that this process has read or written. */
static uint64_t bytes_of(const char *name)
{
    FILE *file = fopen("/proc/self/io", "re");
    char line[80];
    uint64_t bytes = 0;

    if (file == NULL) {
        skip();
    }
    while (fgets(line, sizeof line, file) != NULL) {
        if (strncmp(line, name, strlen(name)) == 0) {
            bytes = strtoull(line + strlen(name) + 1, NULL, 10);
        }
    }
    fclose(file);
    return bytes;
}

static struct trial_limits wide_limits(void)
{
    return (struct trial_limits){
        .write.elapsed_ns = 3600 * SECOND, .write.memory = 64 * MIB, .write.bytes = 64 * MIB};
}

static struct trial try(struct kit *k, const struct trial_limits *limits, const char *sql)
{
    struct buf command = EXECUTE(sql);
    struct trial trial;
    struct error e;

    must(private_trial_run(store_transactions(k->s), limits, command.data, command.len, &trial, &e), &e);
    buf_close(&command);
    return trial;
}

KIT_TEST(a_large_write_writes_each_page_once, set_up)
{
    static const char *const writes[] = {"UPDATE t SET n = n + 1", "DROP TABLE t"};

    for (size_t i = 0; i < sizeof writes / sizeof writes[0]; i++) {
        uint64_t before = bytes_of("wchar");

        RUN(k, writes[i]);

        assert_in_range(bytes_of("wchar") - before, TABLE_BYTES - MIB,
                        TABLE_BYTES + JOURNAL_SHORT_BYTES + MIB);
    }
}

static struct buf failing_drop(void)
{
    struct buf command = TOGETHER("DROP TABLE t", "DROP TABLE t");

    command_add_stream(&command, &(struct command_stream){.flags = 0});
    command_add_key(&command, "", "key", 3, false);
    return command;
}

KIT_TEST(a_long_entry_that_fails_reads_no_page_back_and_keeps_its_answer, set_up)
{
    uint64_t before = bytes_of("rchar");

    k->is_long = true;
    expect_answer(k, failing_drop(), "write ...error no such table: t...");

    assert_in_range(bytes_of("rchar") - before, 0, TABLE_BYTES + 2 * MIB);
    expect_answer(k, failing_drop(), "done by ...error no such table: t...");
    expect_read(k, "SELECT count(*) FROM t", "rows ... | 12000");
    expect_write(k, "DROP TABLE t", "write ...");
}

KIT_TEST(a_large_statement_that_fails_is_taken_back_alone, set_up)
{
    RUN(k, "CREATE VIRTUAL TABLE words USING fts5(a)");
    kit_add(k, EXECUTE("INSERT INTO words VALUES ('first')"));
    kit_add(k, EXECUTE("INSERT OR ROLLBACK INTO t VALUES (1, 1, 1)"));
    kit_add(k, EXECUTE("INSERT INTO other VALUES (1)", FAILS, "INSERT INTO other VALUES (2)"));
    kit_add(k, TOGETHER("UPDATE t SET n = 7", "INSERT INTO t VALUES (1, 1, 1)"));
    kit_add(k, EXECUTE("INSERT INTO words VALUES ('last')"));

    expect_results(k, "write 1/1", "error UNIQUE...", "write 1/1; " NOT_NULL "; write 2/1",
                   "write 0/12000; error UNIQUE...", "write 2/1", NULL);

    expect_read(k, "SELECT sum(n) AS n FROM t", "rows n | 0");
    expect_read(k, "SELECT a FROM other", "rows a | 1 | 2");
    expect_read(k, "SELECT a FROM words('first OR last')", "rows a | 'first' | 'last'");
}

KIT_TEST(a_large_statement_that_fails_in_a_shared_transaction_is_no_fault_of_the_disk, set_up)
{
    const char *const sql[] = {FAILS, "INSERT INTO other VALUES (1)"};
    struct store_entry entries[2];
    struct buf bytes[2];
    uint64_t index = kit_position(k).index;
    unsigned applied = 0;
    struct error e;

    k->budget = 20;
    for (unsigned i = 0; i < 2; i++) {
        buf_init(&bytes[i], SIZE_MAX);
        kit_add(k, EXECUTE(sql[i]));
        kit_build(k, ++index, &bytes[i]);
        kit_begin(k);
        entries[i] =
            (struct store_entry){.index = index, .term = k->term, .p = bytes[i].data, .n = bytes[i].len};
    }
    buf_clear(&k->results);

    must(store_apply_some(k->s, entries, 2, &k->results, &applied, &e), &e);

    assert_int_equal(applied, 1);
    expect_read(k, "SELECT sum(n) AS n FROM t", "rows n | 0");
    buf_close(&bytes[0]);
    buf_close(&bytes[1]);
}

KIT_TEST(a_statement_that_fails_has_its_error_also_if_its_pages_exceed_the_memory, set_up)
{
    struct buf results = {.max = SIZE_MAX};
    struct trial_limits limits = wide_limits();
    limits.results = &results;
    limits.write.memory = 2 * MIB;

    struct trial trial = try(k, &limits, FAILS);

    assert_int_equal(trial.end, TRIAL_PASSED);
    assert_non_null(memmem(results.data, results.len, "NOT NULL", strlen("NOT NULL")));
    buf_close(&results);
}

/* The first statement fills the short journal. The second reads its row 6000 back from the WAL, and fails. */
KIT_TEST(a_rollback_beyond_the_short_journal_leaves_no_page_in_the_cache, set_up)
{
    expect_answer(k,
                  EXECUTE("INSERT INTO other SELECT n FROM t WHERE id = 6000",
                          "UPDATE t SET n = 2 WHERE id <= 4500",
                          "UPDATE t SET n = iif(id < 12000, 1,"
                          " (SELECT nullif(n, 1) FROM t AS changed WHERE changed.id = t.id - 6000))"
                          " WHERE id > 4500"),
                  "write 1/1; write .../4500; " NOT_NULL);

    expect_read(k, "SELECT a FROM other", "rows a | 0");
    expect_read(k, "SELECT sum(n) AS n FROM t", "rows n | 9000");
}

static bool is_counted_down(void *writes)
{
    return --*(int *)writes == 0;
}

/* SQLite reports the error of the statement, and not that of its rollback. */
KIT_TEST(a_full_disk_during_a_rollback_changes_no_result, set_up)
{
    struct error e;
    uint64_t bytes;
    int rv = Q_NO_SPACE;

    kit_add(k, EXECUTE("INSERT INTO other VALUES (1)", "UPDATE t SET n = json(iif(id < 2000, 1, '{'))"));
    for (int refused = 1; rv != 0; refused += 499) {
        int writes = refused;

        write_quota_begin(UINT64_MAX, is_counted_down, &writes);
        rv = kit_try(k, &e);
        write_quota_end(&bytes);
    }

    expect_read(k, "SELECT a FROM other", "rows a | 1");
    expect_read(k, "SELECT sum(n) AS n FROM t", "rows n | 0");
}

KIT_TEST(a_drop_that_is_refused_does_not_read_its_pages_back, set_up)
{
    k->config.cache_bytes = 0;
    kit_reopen(k);
    struct trial_limits limits = wide_limits();
    limits.write.bytes = 3 * MIB;
    uint64_t before = bytes_of("rchar");

    struct trial trial = try(k, &limits, "DROP TABLE t");

    assert_int_equal(trial.cost.why.code, Q_NO_SPACE);
    assert_in_range(bytes_of("rchar") - before, 2 * MIB, 4 * MIB);
}

KIT_TEST(a_trial_stops_within_an_instruction_that_only_reads, set_up)
{
    static const char *const writes[] = {"INSERT INTO other SELECT count(*) FROM t", "DROP TABLE t"};
    struct trial_limits limits = wide_limits();
    limits.write.elapsed_ns = SECOND / 2;
    limits.saves = true;

    for (size_t i = 0; i < sizeof writes / sizeof writes[0]; i++) {
        uint64_t before = bytes_of("rchar");

        struct trial trial = try(k, &limits, writes[i]);

        assert_true(trial.cost.too_long);
        assert_in_range(bytes_of("rchar") - before, MIB, 3 * MIB);
        expect_write(k, "UPDATE t SET n = n + 1 WHERE id = 1", "write 0/1");
    }
    assert_int_equal(store_bad_pages(k->s), 0);
}

KIT_TEST(a_feed_gets_a_reset_if_the_keys_of_a_write_take_too_much_memory, set_up)
{
    RUN(k, "CREATE TABLE named (name TEXT PRIMARY KEY, n)",
        "INSERT INTO named VALUES (hex(zeroblob(50000)), 0)",
        "CREATE TRIGGER counts AFTER INSERT ON other BEGIN UPDATE named SET n = n + 1; END",
        "CALL changes.enable('named')");

    RUN(k, "INSERT INTO other SELECT id FROM t LIMIT 400");

    expect_read(k, "SELECT DISTINCT body ->> 'op' AS op FROM log_records", "rows op | 'reset'");
}
