/* What a client saw is what is stored, or its request fails: open transactions beside the stores, and the
 * state that FTS5 keeps in a connection. */
#include <inttypes.h>

#include "storage/engine/private_trial.h"
#include "storage/transactions/open_transaction.h"
#include "storage/transactions/private_pool.h"
#include "tests/unit/storage/kit.h"

#define COMMITTED "write ..."
#define REFUSED   "error the transaction was rolled back ..."
#define SET_RANK  "INSERT INTO f (f, rank) VALUES ('rank', 'bm25(0.0, 10.0)')"
#define BEST      "SELECT rowid FROM f WHERE f MATCH 'tea' ORDER BY rank LIMIT 1" /* 1; after SET_RANK 2 */
#define KEY       "SELECT CAST(value AS INTEGER) FROM quorate_kv WHERE key = CAST('k' AS BLOB)"

enum { FAILED = -1, ABORTED = -2 };

struct client {
    struct kit *k;
    struct open_transaction *transaction;
    struct stream stream;
    enum open_transaction_end end;
};

static void open_shop_at(struct kit *k, uint8_t command_version)
{
    kit_open_file(k);
    k->command_version = command_version;
    RUN(k, "CREATE VIRTUAL TABLE f USING fts5(title, body)", "CREATE TABLE t (x UNIQUE)",
        "INSERT INTO f VALUES ('tea', 'x y z'), ('x', 'tea y z'), ('a', 'b'), ('c', 'd'), ('e', 'f')");
    kit_put(k, "test", "k", "10");
}

static void open_shop(struct kit *k)
{
    open_shop_at(k, COMMAND_VERSION_MAX);
}

static void open_at_version_2(struct kit *k)
{
    open_shop_at(k, COMMAND_VERSION_2);
}

static void open_at_lowest_version(struct kit *k)
{
    open_shop_at(k, COMMAND_VERSION_MIN);
}

static struct client begin(struct kit *k, bool writes)
{
    const struct open_transaction_config config = {.command_version = COMMAND_VERSION_MIN,
                                                   .kind = writes ? TXN_EXCLUSIVE : TXN_READ_ONLY,
                                                   .bytes_max = 65536,
                                                   .memory_max = 1 << 30};
    struct client c = {.k = k, .stream.phase = STREAM_OPEN};
    struct error e;

    assert_int_equal(open_transaction_new(store_transactions(k->s), &config, &c.transaction, &e), 0);
    return c;
}

/* One request. Returns the first value of the last statement: 0 if it has none, FAILED or ABORTED. */
static int64_t ask(struct client *c, const char *sql)
{
    struct steps steps = {.bytes.max = SIZE_MAX};
    struct outcome outcome = {.end = OUTCOME_FAILED};
    struct stream_run run;
    struct result_sql item;

    steps_add_script(&steps, 0, kit_cursor(sql));
    stream_run_init(&run, &c->stream, cursor_of(steps.bytes.data, steps.bytes.len), NULL, KEYS_OFF, 65536);
    c->end = open_transaction_run(c->transaction, &run, 1000000, UINT64_MAX);
    c->stream = run.stream;
    for (struct cursor outcomes = cursor_of(run.outcomes.data, run.outcomes.len);
         outcome_next(&outcomes, &outcome);) {
    }
    int64_t value = c->stream.phase == STREAM_FAILED ? ABORTED : outcome.end == OUTCOME_DONE ? 0 : FAILED;
    if (value == 0 && result_next_item(&outcome.items, &item) && result_next_row(&outcome.items)) {
        value = value_get(&outcome.items).integer;
    }
    stream_run_close(&run);
    buf_close(&steps.bytes);
    return value;
}

static struct buf commit(struct client *c)
{
    struct buf command = {.max = SIZE_MAX};

    ask(c, "COMMIT");
    assert_int_equal(c->end, OPEN_COMMITS);
    open_transaction_put_commit(c->transaction, kit_cursor(""), &command);
    open_transaction_free(c->transaction);
    return command;
}

static void dry_run(struct kit *k, struct buf command)
{
    const struct trial_limits limits = {
        .write.elapsed_ns = UINT64_MAX, .write.memory = 1 << 30, .write.bytes = UINT64_MAX};
    struct trial trial;
    struct error e;

    assert_int_equal(
        private_trial_run(store_transactions(k->s), &limits, command.data, command.len, &trial, &e), 0);
    assert_int_equal(trial.end, TRIAL_PASSED);
    buf_close(&command);
}

/* As a backup does, and a checkpoint when the WAL is full. */
static void take_snapshots_away(struct kit *k)
{
    assert_true(private_pool_yield(store_transactions(k->s), true));
}

/* ---- COMMIT ---- */

KIT_TEST(a_write_to_a_full_text_table_does_not_change_the_counters_of_later_statements, open_shop)
{
    struct client c = begin(k, true);
    ask(&c, "INSERT INTO f VALUES ('Ada', 'asks'); UPDATE t SET x = 1 WHERE 0");
    ask(&c, "INSERT INTO t SELECT 'nail' WHERE changes() = 1");
    ask(&c, "INSERT INTO f VALUES ('Bob', 'answers')");
    int64_t total = ask(&c, "INSERT INTO t SELECT total_changes() RETURNING x");
    char shown[40];

    expect_answer(k, commit(&c), COMMITTED);

    snprintf(shown, sizeof shown, "rows x | %" PRId64, total);
    expect_read(k, "SELECT x FROM t", shown);
}

KIT_TEST(a_commit_that_would_store_other_values_stores_nothing, open_shop)
{
    static const struct {
        const char *before, *write;
    } cases[] = {
        {"SELECT 1", "INSERT INTO t " KEY},
        {"DELETE FROM t; INSERT INTO t VALUES (0)", "UPDATE t SET x = (" KEY ")"},
        {"DELETE FROM t; INSERT INTO t VALUES (10), (99)", "DELETE FROM t WHERE x = (" KEY ")"},
        {"SELECT 1", "UPDATE t SET x = x WHERE x >= (" KEY ")"},
        {"SELECT 1", "CREATE TABLE copy AS " KEY},
        {"CREATE TABLE w (x PRIMARY KEY, y AS (x + 1)) WITHOUT ROWID", "INSERT INTO w " KEY},
        {"CREATE VIRTUAL TABLE g USING fts5(x, content = '')", "INSERT INTO g (x) " KEY},
        {"CREATE VIRTUAL TABLE r USING rtree(id, low, high)", "INSERT INTO r VALUES (1, 0, (" KEY "))"},
        {"CREATE VIEW a AS SELECT * FROM b; CREATE VIEW b (x) AS " KEY, "INSERT INTO g (x) SELECT x FROM A"},
        {"CREATE TRIGGER copies AFTER INSERT ON t BEGIN INSERT INTO g (x) SELECT x FROM a; END",
         "INSERT INTO t VALUES (5)"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        RUN(k, cases[i].before);
        struct client c = begin(k, true);
        assert_int_equal(ask(&c, "INSERT INTO f VALUES ('lost', 'too')"), 0);
        assert_int_equal(ask(&c, cases[i].write), 0);
        kit_put(k, "test", "k", "99");
        struct store_position before = kit_position(k);

        expect_answer(k, commit(&c), REFUSED);

        struct store_position after = kit_position(k);
        assert_memory_equal(before.digest, after.digest, DIGEST_BYTES);

        c = begin(k, true);
        assert_int_equal(ask(&c, cases[i].write), 0);
        kit_put(k, "test", "another key", "1");
        expect_answer(k, commit(&c), COMMITTED);
        kit_put(k, "test", "k", "10");
    }
}

KIT_TEST(a_commit_of_all_kinds_of_statements_succeeds, open_shop)
{
    static const char *const statements[] = {
        "CREATE TABLE a (id INTEGER PRIMARY KEY AUTOINCREMENT, at DEFAULT CURRENT_TIMESTAMP, n REAL)",
        "CREATE VIRTUAL TABLE r USING rtree(id, low, high)",
        "CREATE TRIGGER x AFTER INSERT ON a BEGIN INSERT INTO f VALUES (NEW.n, hex(randomblob(4))); END",
        "INSERT INTO a (n) VALUES (random()), (1), (changes())",
        "SAVEPOINT s; DELETE FROM a; DROP TABLE t; " SET_RANK "; ROLLBACK TO s",
        "INSERT INTO r SELECT id, 0, id FROM a",
        "ALTER TABLE a ADD COLUMN more DEFAULT 7",
        "UPDATE a SET n = more",
        "CREATE TABLE w (v REAL, k, PRIMARY KEY (k)) WITHOUT ROWID",
        "INSERT INTO w VALUES (1, 9007199254740993), (2, 9007199254740992); UPDATE w SET v = 3",
        "CREATE TABLE copy AS SELECT * FROM a",
        "INSERT INTO f (f) VALUES ('optimize'); ANALYZE",
        "ALTER TABLE copy RENAME TO renamed; REPLACE INTO t SELECT n FROM renamed",
    };
    struct client c = begin(k, true);

    for (size_t i = 0; i < sizeof statements / sizeof statements[0]; i++) {
        assert_int_equal(ask(&c, statements[i]), 0);
        assert_int_equal(ask(&c, "INSERT INTO t VALUES (1), (1)"), FAILED);
        kit_put(k, "test", "k", statements[i]);
        if (i % 4 == 3) {
            take_snapshots_away(k);
        }
    }

    expect_answer(k, commit(&c), COMMITTED);
    expect_read(k, "SELECT x FROM t", "rows x | 7");
}

/* A COMMIT as the leaders of command version 2 wrote it: its base is an index, and it has no effect. */
static struct buf unchecked_commit(struct kit *k, const char *sql)
{
    struct buf command = {.max = SIZE_MAX}, records = {.max = SIZE_MAX};

    command_put_sql(&command, COMMAND_SQL_REQUEST, COMMAND_TRANSACTION, 1);
    command_put_statement(&command, sql, strlen(sql), 0);
    command_put_record(&records, &(struct command_record){.time_ms = 1000000});
    command_add_recorded(&command, &(struct command_recorded){.records = cursor_of(records.data, records.len),
                                                              .base = kit_position(k).index});
    buf_close(&records);
    return command;
}

KIT_TEST(an_unchecked_commit_is_applied_only_under_its_own_command_version, open_at_version_2)
{
    expect_answer(k, unchecked_commit(k, "INSERT INTO t VALUES (1)"), COMMITTED);

    k->command_version = COMMAND_VERSION_3;

    expect_answer(k, unchecked_commit(k, "INSERT INTO t VALUES (2)"), "failed ...run it again");
    expect_read(k, "SELECT x FROM t", "rows x | 1");
}

KIT_TEST(a_transaction_commits_if_the_command_version_is_raised_meanwhile, open_at_lowest_version)
{
    struct client c = begin(k, true);
    ask(&c, "INSERT INTO f VALUES ('Ada', 'asks'); INSERT INTO t VALUES (3)");

    k->command_version = COMMAND_VERSION_MAX;
    kit_put(k, "test", "k", "11");

    expect_answer(k, commit(&c), COMMITTED);
    expect_read(k, "SELECT x FROM t", "rows x | 3");
}

/* ---- one state ---- */

KIT_TEST(a_transaction_that_has_read_a_store_fails_if_that_has_changed_and_its_snapshot_is_gone, open_shop)
{
    static const char *const reads[] = {
        KEY,
        "SELECT count(*) FROM main.\"QUORATE_KV\"",
        "SELECT count(*) FROM outer_view",
        "SELECT count(*) FROM of_keys",
        "SELECT value FROM quorate_state WHERE key = 'index'",
    };
    RUN(k, "CREATE VIEW outer_view AS SELECT * FROM inner_view",
        "CREATE VIEW inner_view AS SELECT 1 FROM (SELECT 'test' AS ns) JOIN quorate_kv USING (ns)",
        "CREATE VIRTUAL TABLE of_keys USING fts5(value, content = 'quorate_kv', content_rowid = 'version')");

    for (size_t i = 0; i < 2 * (sizeof reads / sizeof reads[0]); i++) {
        struct client c = begin(k, i % 2 == 0);
        int64_t first = ask(&c, reads[i / 2]);
        assert_true(first > 0);

        kit_put(k, "test", "k", "20");
        assert_int_equal(ask(&c, reads[i / 2]), first);
        take_snapshots_away(k);

        assert_int_equal(ask(&c, "SELECT count(*) FROM f"), 5);
        assert_int_equal(ask(&c, reads[i / 2]), ABORTED);
        open_transaction_free(c.transaction);
    }
}

KIT_TEST(a_transaction_continues_if_only_stores_have_changed_that_it_has_not_read, open_shop)
{
    RUN(k, "CALL queue.put('q', 'a')");
    struct client c = begin(k, true);
    assert_int_equal(ask(&c, "INSERT INTO t SELECT count(*) FROM queue_messages RETURNING x"), 1);

    kit_put(k, "test", "k", "20");
    take_snapshots_away(k);
    assert_int_equal(ask(&c, KEY), 20);
    take_snapshots_away(k);

    assert_int_equal(ask(&c, KEY), 20);
    expect_answer(k, commit(&c), COMMITTED);
}

KIT_TEST(a_transaction_reads_one_schema_and_one_user_version, open_shop)
{
    static const char *const cases[][2] = {{"SELECT count(*) FROM sqlite_master", "CALL queue.put('q', 'a')"},
                                           {"PRAGMA user_version", "PRAGMA user_version = 7"}};

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct client c = begin(k, false);
        assert_true(ask(&c, cases[i][0]) >= 0);

        RUN(k, cases[i][1]);
        take_snapshots_away(k);

        assert_int_equal(ask(&c, cases[i][0]), ABORTED);
        open_transaction_free(c.transaction);
    }
}

/* ---- the settings of FTS5 ---- */

static void expect_default_rank(struct kit *k)
{
    expect_answer(k, REQUEST(BEST), "rows rowid... | 1");
}

KIT_TEST(a_dry_run_leaves_no_rank, open_shop)
{
    dry_run(k, EXECUTE(SET_RANK));
    expect_default_rank(k);

    dry_run(k, TOGETHER(SET_RANK, "INSERT OR ROLLBACK INTO t VALUES (1), (1)"));
    expect_default_rank(k);
}

KIT_TEST(a_dry_run_leaves_no_rank_under_an_older_version, open_at_version_2)
{
    dry_run(k, EXECUTE(SET_RANK));

    expect_default_rank(k);
}

KIT_TEST(a_command_that_fails_leaves_no_rank_to_the_next_in_its_entry, open_shop)
{
    static const char *const failures[] = {
        SET_RANK "; INSERT INTO t VALUES (1), (1)",
        SET_RANK "; INSERT OR ROLLBACK INTO t VALUES (1), (1)",
        SET_RANK ", ('unknown', 1)",
    };

    for (size_t i = 0; i < sizeof failures / sizeof failures[0]; i++) {
        kit_add(k, EXECUTE(failures[i]));
        kit_add(k, REQUEST(BEST));
        expect_results(k, "error ...", "rows rowid... | 1", NULL);
        expect_default_rank(k);
    }
    expect_answer(k, REQUEST(failures[0], BEST), "error ...; rows rowid... | 1");
}

KIT_TEST(a_setting_that_an_older_version_has_left_goes_when_the_version_is_raised, open_at_version_2)
{
    expect_write(k, SET_RANK "; INSERT INTO t VALUES (1), (1)", "error ...");
    expect_answer(k, REQUEST(BEST), "rows rowid... | 2");

    k->command_version = COMMAND_VERSION_3;

    expect_default_rank(k);
}

KIT_TEST(a_rolled_back_rank_stays_in_no_transaction, open_shop)
{
    struct client c = begin(k, true);
    assert_int_equal(ask(&c, "SAVEPOINT s; " SET_RANK "; " BEST), 2);
    assert_int_equal(ask(&c, "ROLLBACK TO s; " BEST), 1);
    assert_int_equal(ask(&c, SET_RANK ", ('unknown', 1)"), FAILED);
    assert_int_equal(ask(&c, BEST), 1);
    ask(&c, SET_RANK "; ROLLBACK");
    open_transaction_free(c.transaction);

    c = begin(k, true);
    assert_int_equal(ask(&c, BEST), 1);
    open_transaction_free(c.transaction);
}

KIT_TEST(reads_get_each_rank_that_is_committed, open_shop)
{
    for (int best = 2, i = 0; i < 4; i++, best = 3 - best) {
        RUN(k, best == 2 ? SET_RANK : "INSERT INTO f (f, rank) VALUES ('rank', 'bm25(10.0, 0.0)')");

        expect_read(k, BEST, best == 2 ? "rows rowid... | 2" : "rows rowid... | 1");
        struct client c = begin(k, false);
        assert_int_equal(ask(&c, BEST), best);
        open_transaction_free(c.transaction);
    }
}

/* ---- counters and parameters ---- */

KIT_TEST(changes_is_0_after_a_failed_write_and_stays_after_other_failures, open_shop)
{
    struct client c = begin(k, true);
    ask(&c, "INSERT INTO t VALUES (1), (2)");

    assert_int_equal(ask(&c, "INSERT INTO nowhere VALUES (1)"), FAILED);
    assert_int_equal(ask(&c, "CREATE UNIQUE INDEX i ON t (x > 0)"), FAILED);
    assert_int_equal(ask(&c, "SELECT changes()"), 2);
    assert_int_equal(ask(&c, "INSERT INTO t VALUES (3), (1)"), FAILED);
    assert_int_equal(ask(&c, "SELECT changes()"), 0);
    assert_int_equal(ask(&c, "SELECT total_changes()"), 2);
    open_transaction_free(c.transaction);
}

KIT_TEST(changes_keeps_its_value_in_a_statement_that_fires_triggers, open_shop)
{
    RUN(k, "CREATE TABLE seen (n)",
        "CREATE TRIGGER x BEFORE INSERT ON seen BEGIN INSERT INTO t VALUES (NULL); END");
    struct client c = begin(k, true);
    ask(&c, "SAVEPOINT s; INSERT INTO t VALUES (1), (2), (3); ROLLBACK TO s");
    ask(&c, "INSERT INTO seen VALUES (changes()), (changes())");

    expect_answer(k, commit(&c), COMMITTED);

    expect_read(k, "SELECT n FROM seen", "rows n | 3 | 3");
}

KIT_TEST(many_named_parameters_are_bound_as_few_are, kit_open_file)
{
    for (unsigned others = 0; others <= 100; others += 100) {
        struct buf sql = {.max = SIZE_MAX}, command = {.max = SIZE_MAX};
        static const char *const names[] = {"a", "", "b", "a", "unused", "1"};
        char name[16];

        buf_printf(&sql, "SELECT :a AS a, @a AS b, $b AS c, ?4 AS d WHERE 7 NOT IN (0");
        for (unsigned i = 0; i < others; i++) {
            buf_printf(&sql, ", :p%u", i);
        }
        buf_printf(&sql, ")");
        command_put_sql(&command, COMMAND_SQL_REQUEST, 0, 1);
        command_put_statement(&command, sql.data, sql.len, 6 + others);
        for (unsigned i = 0; i < 6 + others; i++) {
            snprintf(name, sizeof name, "p%u", i - 6);
            const char *given = i < 6 ? names[i] : name;
            command_put_parameter(&command, given, strlen(given),
                                  &(struct value){.type = VALUE_INTEGER, .integer = i < 6 ? i : 0});
        }
        buf_close(&sql);

        expect_answer(k, command, "rows a,b,c,d | 3,3,2,1");
    }
}
