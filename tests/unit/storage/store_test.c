#include "tests/lib/apply_entry.h"
#include "tests/unit/storage/faulty_vfs.h"
#include "tests/unit/storage/kit.h"
#include "tests/unit/storage/plain.h"

KIT_TEST(an_entry_is_applied_and_read_back, kit_open_file)
{
    expect_write(k, "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT)", "write 0/0");
    expect_write(k, "INSERT INTO t (name) VALUES ('a'), ('b')", "write 2/2");

    expect_read(k, "SELECT * FROM t", "rows id:INTEGER,name:TEXT | 1,'a' | 2,'b'");
}

KIT_TEST(every_new_store_has_the_same_digest, kit_open_file)
{
    struct kit other;
    kit_open_file(&other);

    assert_int_equal(kit_position(k).index, 0);
    assert_true(kit_equal(k, &other));
    kit_close(&other);
}

/* A life of the database with everything that could differ between nodes. */
static void apply_step(struct kit *k, unsigned step)
{
    switch (step) {
    case 0:
        kit_add(k, EXECUTE("CREATE TABLE t (id INTEGER PRIMARY KEY, at TEXT DEFAULT CURRENT_TIMESTAMP, r, b)",
                           "CREATE VIRTUAL TABLE f USING fts5(words)"));
        break;
    case 1:
        kit_add(k, EXECUTE("INSERT INTO t (r, b) VALUES (random(), randomblob(8))",
                           "INSERT INTO t (r) SELECT random() FROM t"));
        kit_add(k, EXECUTE("INSERT INTO t (r) VALUES (datetime('now', 'localtime'))",
                           "INSERT INTO f VALUES ('some words')"));
        kit_add(k, put_command("ns", "key", "value", KV_ALWAYS, 0));
        break;
    case 2:
        kit_add(k, EXECUTE("INSERT INTO t (id) VALUES (1)", "UPDATE t SET r = random() WHERE id > 1"));
        kit_add(k, REQUEST("SELECT id, at, r, hex(b) FROM t ORDER BY r"));
        kit_add(k, delete_command("ns", "key", KV_ALWAYS, 0));
        break;
    case 3:
        kit_add(k, EXECUTE("INSERT OR ROLLBACK INTO t (id) VALUES (1)"));
        kit_add(k, EXECUTE("ALTER TABLE t ADD COLUMN more INTEGER DEFAULT 5", "ANALYZE"));
        kit_add(k, REQUEST("DELETE FROM t WHERE id = 2 RETURNING *"));
        break;
    }
    kit_apply(k);
}

KIT_TEST(the_same_entries_give_the_same_digest_and_results_everywhere, kit_open_ticking)
{
    struct kit other;
    kit_open_file(&other);

    for (unsigned step = 0; step < 4; step++) {
        apply_step(k, step);
        apply_step(&other, step);

        for (unsigned i = 0; i < (step == 0 ? 1 : 3); i++) {
            kit_result(&other, i);
            assert_string_equal(kit_result(k, i), other.shown);
        }
        assert_true(kit_equal(k, &other));
        assert_int_equal(kit_position(k).index, kit_position(&other).index);
        assert_int_equal(kit_position(k).time_ms, kit_position(&other).time_ms);
        kit_check(k);
        kit_check(&other);
    }
    assert_true(k->clock_ns > 0);
    kit_close(&other);
}

KIT_TEST(results_differ_in_nothing_but_elapsed_times, kit_open_file)
{
    struct kit other;
    kit_open_file(&other);

    for (unsigned step = 0; step < 4; step++) {
        apply_step(k, step);
        apply_step(&other, step);
        assert_int_equal(k->results.len, other.results.len);
        assert_memory_equal(k->results.data, other.results.data, k->results.len);
    }
    kit_close(&other);
}

KIT_TEST(a_restart_in_the_middle_changes_nothing, kit_open_file)
{
    struct kit other;
    kit_open_file(&other);

    for (unsigned step = 0; step < 4; step++) {
        apply_step(k, step);
        apply_step(&other, step);
        struct store_position before = kit_position(k), after;
        kit_reopen(k);
        after = kit_position(k);
        expect_same_position(&after, &before);
        assert_true(kit_equal(k, &other));
    }
    kit_close(&other);
}

KIT_TEST(a_node_that_dies_finds_its_last_entry_again, kit_open_file)
{
    struct kit after;
    kit_open_file(&after);
    apply_step(k, 0);
    apply_step(k, 1);
    struct store_position before = kit_position(k), now;

    /* What the disk has while the store is open is what a killed process leaves behind. */
    kit_stop(&after);
    copy_database(k->path, after.path);
    kit_start(&after);

    now = kit_position(&after);
    expect_same_position(&now, &before);
    kit_check(&after);
    apply_step(&after, 2);
    apply_step(k, 2);
    assert_true(kit_equal(k, &after));
    kit_close(&after);
}

/* The entry fails for this reason, and can be applied again after a restart. */
static void check_disk_failure(struct kit *k, int sqlite_code, enum error_code wanted, const char *words)
{
    char place[200];
    struct error e;
    kit_execute(k, "CREATE TABLE t (id INTEGER PRIMARY KEY)");
    struct store_position before = kit_position(k), after;

    kit_add(k, EXECUTE("INSERT INTO t VALUES (1)"));
    faulty_vfs_fail_writes(sqlite_code);
    must_fail(kit_try(k, &e), &e, wanted, "entry 2");
    faulty_vfs_fail_writes(SQLITE_OK);
    snprintf(place, sizeof place, " of %s: %s", k->wal, words);
    assert_says(e.text, ": write of ");
    assert_says(e.text, " bytes at offset ");
    assert_says(e.text, place);

    assert_int_equal(k->results.len, 0);
    after = kit_position(k);
    expect_same_position(&after, &before);
    kit_check(k);
    expect_read(k, "SELECT * FROM t", "rows id:INTEGER");
    kit_reopen(k);
    expect_results(k, "write 1/1", NULL);
}

KIT_TEST(a_full_disk_is_no_result_but_an_error_and_the_entry_can_be_applied_again, kit_open_faulty)
{
    check_disk_failure(k, SQLITE_FULL, Q_NO_SPACE, "No space left on device");
}

KIT_TEST(a_failing_disk_is_no_result_but_an_error, kit_open_faulty)
{
    check_disk_failure(k, SQLITE_IOERR_WRITE, Q_IO, "Input/output error");
}

/* A statement that is larger than the cache writes before the entry is committed. */
KIT_TEST(a_disk_that_is_full_in_the_middle_of_a_statement_is_no_result_either, kit_open_faulty)
{
    struct error e;

    kit_execute(k, "CREATE TABLE t (x)");

    kit_add(k, EXECUTE("WITH RECURSIVE c (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 40000)"
                       " INSERT INTO t SELECT zeroblob(1000) FROM c"));
    faulty_vfs_fail_writes(SQLITE_FULL);
    assert_int_equal(kit_try(k, &e), Q_NO_SPACE);
    faulty_vfs_fail_writes(SQLITE_OK);

    assert_says(e.text, "command 0");
    assert_int_equal(k->results.len, 0);
    expect_read(k, "SELECT count(*) AS n FROM t", "rows n | 0");
}

/* With merging switched off a full text index has at most 2000 segments, and SQLite calls it full then. */
KIT_TEST(a_full_text_index_that_is_full_is_a_result_and_stops_nobody, kit_open_file)
{
    enum { INSERTS = 4500, AT_ONCE = 500 };
    unsigned done = 0, full = 0;
    RUN(k, "CREATE VIRTUAL TABLE t USING fts5(x)", "INSERT INTO t(t, rank) VALUES ('automerge', 0)",
        "INSERT INTO t(t, rank) VALUES ('crisismerge', 1999)");

    for (unsigned i = 0; i < INSERTS && full == 0; i += AT_ONCE) {
        for (unsigned j = 0; j < AT_ONCE; j++) {
            kit_add(k, EXECUTE("INSERT INTO t VALUES ('word')"));
        }
        kit_apply(k);
        for (unsigned j = 0; j < AT_ONCE; j++) {
            const char *result = kit_result(k, j);
            done += strncmp(result, "write ", 6) == 0;
            full += strstr(result, "database or disk is full") != NULL;
        }
    }

    assert_in_range(done, 3500, INSERTS);
    assert_true(full > 0);
    kit_execute(k, "CREATE TABLE other (x)");
    expect_write(k, "INSERT INTO other VALUES (1)", "write 1/1");
}

KIT_TEST(an_entry_without_commands_only_moves_the_index, kit_open_file)
{
    struct error e;
    kit_execute(k, "CREATE TABLE t (id)");
    struct store_position before = kit_position(k), after;

    must(apply_entry(k->s, 2, 5, NULL, 0, &k->results, &e), &e);

    after = kit_position(k);
    assert_int_equal(after.index, 2);
    assert_int_equal(after.term, 5);
    assert_int_equal(after.time_ms, before.time_ms);
    assert_memory_equal(after.digest, before.digest, DIGEST_BYTES);
    kit_reopen(k);
    before = kit_position(k);
    expect_same_position(&before, &after);
}

KIT_TEST(a_batch_of_another_index_or_term_is_corrupt, kit_open_file)
{
    struct error e;
    struct buf b;
    struct batch batch = {.term = 2, .index = 1, .commands = 1};
    buf_init(&b, SIZE_MAX);
    batch_put_header(&b, &batch);
    buf_put_blob(&b, "", 0);

    assert_int_equal(apply_entry(k->s, 1, 3, b.data, b.len, &k->results, &e), Q_CORRUPT);
    put_le64(b.data + 16, 2);
    assert_int_equal(apply_entry(k->s, 1, 2, b.data, b.len, &k->results, &e), Q_CORRUPT);
    assert_int_equal(apply_entry(k->s, 1, 2, b.data, b.len - 1, &k->results, &e), Q_CORRUPT);
    assert_int_equal(k->results.len, 0);
    buf_close(&b);
}

KIT_TEST(each_entry_runs_at_its_own_time_though_one_was_ahead, kit_open_file)
{
    k->time_ms = 3797541986000; /* May 2090 */
    RUN(k, "CREATE TABLE t (n, at TEXT DEFAULT CURRENT_TIMESTAMP)", "INSERT INTO t (n) VALUES (1)");
    kit_reopen(k);

    k->time_ms = 1700000000000;
    RUN(k, "INSERT INTO t (n) VALUES (2)", "INSERT INTO t (n) VALUES (3)");

    expect_read(k, "SELECT * FROM t",
                "rows n,at:TEXT | 1,'2090-05-04 00:46:27' | 2,'2023-11-14 22:13:20' | "
                "3,'2023-11-14 22:13:21'");
    assert_int_equal(apply_entry(k->s, 5, k->term, NULL, 0, &k->results, NULL), 0);
    assert_int_equal(kit_position(k).time_ms, 1700000001000);
}

KIT_TEST(time_never_falls_by_the_first_rules, kit_open_file)
{
    k->command_version = COMMAND_VERSION_0;
    kit_execute(k, "CREATE TABLE t (at)");
    k->time_ms = 1600000000000;
    kit_reopen(k);

    kit_execute(k, "INSERT INTO t VALUES (unixepoch('now'))");

    expect_read(k, "SELECT at FROM t", "rows at | 1700000000");
}

/* A clock by which whatever asks twice has taken 1.5 s. */
static uint64_t half_seconds(void *ctx)
{
    uint64_t *ns = ctx;
    return *ns += UINT64_C(1500000000);
}

static char slow_lines[1024];

static void on_slow(void *ctx, const char *line)
{
    size_t n = strlen(slow_lines);
    snprintf(slow_lines + n, sizeof slow_lines - n, "%s\n", line);
}

KIT_TEST(slow_statements_are_told_without_their_text, kit_open_file)
{
    static uint64_t ns;
    kit_stop(k);
    k->config.elapsed_ns = half_seconds;
    k->config.ctx = &ns;
    k->config.say = on_slow;
    kit_start(k);
    slow_lines[0] = '\0';

    kit_execute(k, "CREATE TABLE secrets (a)");
    kit_query(k, "SELECT a FROM secrets");
    kit_put(k, "n", "private", "value");

    assert_says(slow_lines, "slow_statement kind=write ms=1500 index=1\n");
    assert_says(slow_lines, "slow_statement kind=read ms=");
    assert_says(slow_lines, "slow_entry ms=");
    assert_null(strstr(slow_lines, "secrets"));
    assert_null(strstr(slow_lines, "private"));
}
