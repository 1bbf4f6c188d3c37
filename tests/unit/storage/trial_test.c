#include <sqlite3.h>
#include <sys/stat.h>

#include "storage/execute/bounded.h"
#include "tests/unit/storage/faulty_vfs.h"
#include "tests/unit/storage/kit.h"

#define ENDLESS "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) "

struct scene {
    struct kit k;
    struct trial_limits limits;
    struct trial trial;
};

static void set_up(struct scene *s, uint8_t command_version)
{
    kit_open_ticking(&s->k);
    s->k.command_version = command_version;
    s->limits = (struct trial_limits){.time_ms = 1000,
                                      .elapsed_ns = UINT64_C(3600) * 1000000000,
                                      .memory = 64 * 1024 * 1024,
                                      .bytes = 64 * 1024 * 1024};
    kit_execute(&s->k,
                "CREATE TABLE t (id INTEGER PRIMARY KEY, a TEXT, b TEXT UNIQUE); CREATE INDEX ta ON t (a);"
                "CREATE TABLE au (id INTEGER PRIMARY KEY AUTOINCREMENT, a);"
                "CREATE TABLE p (id INTEGER PRIMARY KEY);"
                "CREATE TABLE w (k TEXT PRIMARY KEY, v) WITHOUT ROWID;"
                "CREATE TABLE logged (a); CREATE TABLE log (a);"
                "CREATE TRIGGER tr AFTER INSERT ON logged BEGIN INSERT INTO log VALUES (new.a); END;"
                "CREATE TABLE heavy (a);"
                "CREATE TRIGGER th AFTER INSERT ON heavy BEGIN UPDATE log SET a = new.a; END;"
                "CREATE VIRTUAL TABLE f USING fts5(a)");
}

static void try(struct scene *s, const char *sql)
{
    struct buf b = EXECUTE(sql);
    struct error e;

    if (store_try(s->k.s, &s->limits, b.data, b.len, &s->trial, &e) != 0) {
        fail_msg("%s: %s", sql, e.text);
    }
    buf_close(&b);
}

#define SCENE_TEST_UNDER(name, command_version)                                                              \
    TEST_CASE_OPENED(name, struct scene, s, set_up(s, command_version), kit_end(&s->k))
#define SCENE_TEST(name) SCENE_TEST_UNDER(name, COMMAND_VERSION_MAX)

static void expect_end(struct scene *s, const char *const *sql, enum trial_end end)
{
    for (; *sql != NULL; sql++) {
        try(s, *sql);
        if (s->trial.end != end) {
            fail_msg("%s: %d (%s)", *sql, s->trial.end, s->trial.why.text);
        }
    }
}

SCENE_TEST(writes_of_single_rows_are_not_run)
{
    static const char *const sql[] = {
        "INSERT INTO t VALUES (1, 'a', 'b')",
        "INSERT INTO t (a, b) VALUES (1, 2), (3, 4), (5, 6)",
        "INSERT INTO t (a, b) VALUES (1, 2), (3, 4) RETURNING id, a",
        "INSERT INTO t (a, b) VALUES (1, 2) ON CONFLICT (b) DO UPDATE SET a = excluded.a || '+'",
        "INSERT OR REPLACE INTO t VALUES (1, 2, 3)",
        "INSERT INTO au (a) VALUES (datetime('now')) RETURNING *",
        "INSERT INTO logged VALUES (lower('A'))",
        "UPDATE t SET a = a || 'x' WHERE id = 1",
        "UPDATE t SET a = 7 WHERE b = 'b' RETURNING a",
        "UPDATE w SET v = v + 1 WHERE k = 'k'",
        "DELETE FROM t WHERE id = 1",
        "DELETE FROM t WHERE id IN (1, 2, 3)",
        "REPLACE INTO w VALUES ('k', json_set('{}', '$.a', 1)); DELETE FROM w WHERE k = 'j'",
        NULL,
    };
    expect_end(s, sql, TRIAL_BOUNDED);
}

SCENE_TEST(what_may_take_long_is_run_and_taken_back)
{
    static const char *const sql[] = {
        "UPDATE t SET a = 1",
        "UPDATE t SET a = 1 WHERE a = 'a'",
        "DELETE FROM t",
        "INSERT INTO t (a) SELECT a FROM t",
        "INSERT INTO t (a) WITH RECURSIVE c(x) AS (VALUES (1) UNION ALL SELECT x + 1 FROM c LIMIT 9) SELECT "
        "x FROM c",
        "INSERT INTO t (a) SELECT x.column1 FROM (VALUES (1), (2)) x, (VALUES (1), (2)) y, (VALUES (3), (4)) "
        "z",
        "INSERT INTO t (a) VALUES (randomblob(10))",
        "INSERT INTO t (a) VALUES (replace('aa', 'a', 'b'))",
        "INSERT OR ROLLBACK INTO t VALUES (1, 1, 1)",
        "INSERT INTO heavy VALUES (1)",
        "INSERT INTO f VALUES ('words')",
        "CREATE TABLE n (a)",
        "DROP TABLE t",
        "INSERT INTO no_such_table VALUES (1)",
        "this is no SQL",
        NULL,
    };
    struct store_position before, after;
    kit_execute(&s->k, "INSERT INTO t VALUES (1, 'a', 'b')");
    before = kit_position(&s->k);

    expect_end(s, sql, TRIAL_PASSED);

    after = kit_position(&s->k);
    expect_same_position(&before, &after);
    expect_read(&s->k, "SELECT id, a FROM t", "rows id:INTEGER,a:TEXT | 1,'a'");
    expect_write(&s->k, "INSERT INTO t (a) VALUES (changes() || last_insert_rowid())", "write 2/1");
}

static void expect_refused(struct scene *s, const char *sql, enum error_code code)
{
    try(s, sql);
    assert_int_equal(s->trial.end, TRIAL_REFUSED);
    if (s->trial.why.code != code) {
        fail_msg("%s: %d %s", sql, s->trial.why.code, s->trial.why.text);
    }
    expect_write(&s->k, "INSERT INTO p VALUES (1)", "write 1/1");
    expect_write(&s->k, "DELETE FROM p", "write 0/1");
}

SCENE_TEST(a_write_without_an_end_is_refused_at_its_time)
{
    s->limits.elapsed_ns = UINT64_C(100) * 1000000;
    expect_refused(s, ENDLESS "INSERT INTO t (a) SELECT x FROM c", Q_SQL);
    expect_refused(s, ENDLESS "INSERT INTO t (a) SELECT count(*) FROM c", Q_SQL);
    expect_refused(s, "INSERT INTO t (a) VALUES (1); " ENDLESS "INSERT INTO f SELECT x FROM c", Q_SQL);
}

/* Each look at the clock takes a millisecond. */
SCENE_TEST(a_write_can_be_stopped_at_any_place)
{
    static const char *const writes[] = {
        "INSERT INTO t (a) " ENDLESS "SELECT x FROM c LIMIT 20",
        "INSERT INTO t (a) VALUES (1); INSERT INTO f " ENDLESS "SELECT x FROM c LIMIT 20; DELETE FROM f",
        "INSERT INTO t (a) " ENDLESS "SELECT x FROM c LIMIT 5; SELECT fails; UPDATE t SET b = a",
        "INSERT INTO logged " ENDLESS
        "SELECT x FROM c LIMIT 20; ALTER TABLE logged ADD COLUMN b; CREATE INDEX i ON logged (b)",
        "CREATE TABLE n AS " ENDLESS "SELECT x FROM c LIMIT 20; DROP TABLE w; ANALYZE",
        "UPDATE t SET b = 'same'",
        "CALL rule.add('r', 't', 'a', 's', '1d')",
        "CALL queue.put('q', 'x'); CALL queue.take('q', 5); DELETE FROM t",
    };
    const uint64_t ms = 1000000;

    kit_execute(&s->k, "INSERT INTO t (a) VALUES (1), (2), (3)");
    expect_write(&s->k, "CALL changes.enable('t')", "rows position | ...");
    for (unsigned i = 0; i < sizeof writes / sizeof writes[0]; i++) {
        uint64_t looks = 0;

        do {
            looks += 1 + looks / 64;
            s->limits.elapsed_ns = looks * ms;
            try(s, writes[i]);
        } while (s->trial.end == TRIAL_REFUSED && s->trial.too_long);
        assert_int_equal(s->trial.end, TRIAL_PASSED);
        expect_read(&s->k, "SELECT count(*) FROM t", "rows count(*) | 3");
    }
}

/* Such a trial also stops in a write to the WAL, of which SQLite keeps the error for a while. */
static void stop_trials_while_the_cache_spills(struct scene *s)
{
    const uint64_t ms = 1000000;
    uint64_t looks = 0;

    s->k.config.cache_bytes = 16 * 1024;
    kit_reopen(&s->k);
    kit_execute(&s->k, "CREATE VIRTUAL TABLE words USING fts5(a, content = 't', content_rowid = 'id');"
                       "CREATE TRIGGER gone AFTER DELETE ON t BEGIN"
                       " INSERT INTO log SELECT max(id) FROM t WHERE id < old.id;"
                       " INSERT INTO words (words, rowid, a) VALUES ('delete', old.id, old.a); END;"
                       "INSERT INTO t (a, b) " ENDLESS "SELECT 'row ' || x, x FROM c LIMIT 1000;"
                       "INSERT INTO words (words) VALUES ('rebuild')");
    do {
        looks += 1 + looks / 64;
        s->limits.elapsed_ns = looks * ms;
        try(s, "DELETE FROM t WHERE id % 3 = 1");
        expect_write(&s->k, "REPLACE INTO p VALUES (1)", "write 1/1");
    } while (s->trial.end == TRIAL_REFUSED && s->trial.too_long);
    assert_int_equal(s->trial.end, TRIAL_PASSED);
}

SCENE_TEST(a_trial_that_is_stopped_while_the_cache_spills_leaves_no_error_for_the_next_write)
{
    stop_trials_while_the_cache_spills(s);
}

SCENE_TEST_UNDER(a_stop_while_the_cache_spills_leaves_no_error_in_the_systems_sqlite, COMMAND_VERSION_3)
{
    stop_trials_while_the_cache_spills(s);
}

/* It is one instruction of SQLite, which writes each page that it frees. */
SCENE_TEST(dropping_a_large_table_stops_at_the_time_limit)
{
    const uint64_t ms = 1000000, mib = 1024 * 1024;
    kit_execute(&s->k, ENDLESS "INSERT INTO log SELECT zeroblob(1000000) FROM c LIMIT 45");
    s->limits.elapsed_ns = 1000 * ms;

    try(s, "DROP TABLE log");

    assert_true(s->trial.too_long);
    assert_in_range(s->trial.bytes, 1, 5 * mib);
    expect_read(&s->k, "SELECT count(*) AS n FROM log", "rows n | 45");
}

/* One instruction writes all pages, and reads none. */
SCENE_TEST(storing_a_large_value_stops_at_the_time_limit)
{
    const uint64_t ms = 1000000, mib = 1024 * 1024;
    s->limits.elapsed_ns = 1000 * ms;
    s->limits.memory = 256 * mib;

    try(s, "INSERT INTO log VALUES (zeroblob(45000000))");

    assert_true(s->trial.too_long);
    assert_in_range(s->trial.bytes, 1, 5 * mib);
}

SCENE_TEST(who_asks_can_end_it)
{
    atomic_bool ends = true;
    s->limits.ends = &ends;
    expect_refused(s, ENDLESS "INSERT INTO t (a) SELECT x FROM c", Q_TIMEOUT);
}

SCENE_TEST(a_write_that_needs_too_much_memory_is_refused)
{
    expect_refused(s,
                   "INSERT INTO t (a) SELECT length(a) + length(b) + length(c) FROM (SELECT "
                   "hex(zeroblob(20000000)) a, hex(zeroblob(20000001)) b, hex(zeroblob(20000002)) c)",
                   Q_SQL);
}

static int64_t wal_size(const struct scene *s)
{
    struct stat st;

    assert_int_equal(stat(s->k.wal, &st), 0);
    return st.st_size;
}

SCENE_TEST(a_write_that_needs_too_much_room_is_refused)
{
    static const char many[] =
        "INSERT INTO t (a) WITH RECURSIVE c(x) AS (VALUES (1) UNION ALL SELECT x + 1 FROM c "
        "LIMIT 2000) SELECT randomblob(1000) FROM c";
    s->limits.bytes = 1024 * 1024;
    try(s, many);
    assert_int_equal(s->trial.end, TRIAL_PASSED); /* it is in memory as yet */
    s->limits.exact = true;
    expect_refused(s, many, Q_NO_SPACE);
    s->limits.bytes = 64 * 1024 * 1024;
    try(s, many);
    assert_int_equal(s->trial.end, TRIAL_PASSED);
    assert_in_range(s->trial.bytes, 2000 * 1000, 20000 * 1000);
    assert_in_range(wal_size(s), 0, 1000 * 1000);
}

SCENE_TEST(a_table_can_be_dropped_with_little_room)
{
    kit_execute(&s->k,
                "CREATE TABLE large (a); INSERT INTO large WITH RECURSIVE c(x) AS (VALUES (1) UNION ALL "
                "SELECT x + 1 FROM c LIMIT 3000) SELECT randomblob(1000) FROM c");
    store_save_room(s->k.s, true);
    s->limits.exact = true;
    try(s, "DROP TABLE large");
    assert_int_equal(s->trial.end, TRIAL_PASSED);
    assert_in_range(s->trial.bytes, 1, 200 * 1000);
    kit_execute(&s->k, "DROP TABLE large");
    store_save_room(s->k.s, false);
    kit_execute(&s->k, "INSERT INTO t (a) VALUES (1)");
}

SCENE_TEST(a_drop_that_may_save_room_takes_little)
{
    kit_execute(&s->k, "INSERT INTO t (a) WITH RECURSIVE c(x) AS (VALUES (1) UNION ALL SELECT x + 1 FROM c "
                       "LIMIT 3000) SELECT randomblob(1000) FROM c");
    s->limits.exact = true;
    s->limits.bytes = 1024 * 1024;
    expect_refused(s, "DROP TABLE t", Q_NO_SPACE);
    s->limits.saves = true;
    try(s, "DROP TABLE t");
    assert_int_equal(s->trial.end, TRIAL_PASSED);

    kit_checkpoint(&s->k);
    s->k.budget = BATCH_BUDGET_LEAST + BATCH_SAVES;
    kit_execute(&s->k, "DROP TABLE t");
    assert_in_range(store_wal_bytes(s->k.s), 1, 1024 * 1024);
}

SCENE_TEST(a_write_that_ends_the_transaction_is_told_from_others)
{
    kit_execute(&s->k, "INSERT INTO t VALUES (1, 'a', 'b')");
    try(s, "INSERT OR ROLLBACK INTO t VALUES (1, 'a', 'c')");
    assert_true(s->trial.rolls_back);
    try(s, "INSERT OR FAIL INTO t VALUES (2, randomblob(1), 'c')");
    assert_false(s->trial.rolls_back);
}

SCENE_TEST(a_changed_schema_has_another_version)
{
    uint64_t version = store_schema_version(s->k.s);
    kit_execute(&s->k, "INSERT INTO t (a) VALUES (1)");
    try(s, "CREATE TABLE n (a)");
    assert_int_equal(store_schema_version(s->k.s), version);
    kit_execute(&s->k, "CREATE TABLE n (a)");
    assert_int_not_equal(store_schema_version(s->k.s), version);
    version = store_schema_version(s->k.s);
    kit_reopen(&s->k);
}

/* Like a schema, a procedure decides what a statement takes. */
SCENE_TEST(a_call_is_tried_if_its_procedure_may_take_long)
{
    kit_execute(&s->k, "CREATE TABLE stored_procedures(name PRIMARY KEY, parameters, body)");
    kit_execute(&s->k, "INSERT INTO stored_procedures VALUES('f', 'a', 'INSERT INTO p VALUES(:a)')");

    static const char *const brief[] = {"CALL f(1)", "CALL queue.put('q', 'text')", NULL};
    static const char *const others[] = {"CALL f((SELECT count(*) FROM t))", "CALL usage.total()",
                                         "CALL nothing", NULL};
    static const char *const changed[] = {"CALL f(1)", NULL};
    expect_end(s, brief, TRIAL_BOUNDED);
    expect_end(s, others, TRIAL_PASSED);
    uint64_t version = store_schema_version(s->k.s);
    kit_execute(&s->k, "UPDATE stored_procedures SET body = 'DELETE FROM t'");
    assert_int_not_equal(store_schema_version(s->k.s), version);
    expect_end(s, changed, TRIAL_PASSED);
}

SCENE_TEST(a_call_is_tried_if_one_inside_of_it_may_take_long_or_there_are_many)
{
    RUN(&s->k, "CREATE TABLE stored_procedures(name PRIMARY KEY, parameters, body)",
        "INSERT INTO stored_procedures(name, body) VALUES('put', 'CALL queue.put(1, 2) INTO :id; SELECT "
        ":id'),"
        " ('four', 'CALL put; CALL put; CALL put; CALL put'), ('eight', 'CALL four; CALL four'),"
        " ('clear', 'DELETE FROM t'), ('calls_clear', 'CALL put; CALL clear'), ('self', 'CALL self'),"
        " ('counts', 'CALL queue.put(1, (SELECT count(*) FROM t))')");

    static const char *const brief[] = {"CALL four", "CALL four; CALL four; CALL four", NULL};
    static const char *const others[] = {"CALL eight", "CALL calls_clear", "CALL counts", "CALL self", NULL};
    expect_end(s, brief, TRIAL_BOUNDED);
    expect_end(s, others, TRIAL_PASSED);
}

static uint64_t shape(const char *sql)
{
    struct buf b = EXECUTE(sql);
    struct command command = kit_decode(&b);
    uint64_t shape = bounded_shape(&command);

    buf_close(&b);
    return shape;
}

TEST_CASE(texts_that_differ_in_values_have_one_shape)
{
    assert_int_equal(shape("UPDATE t SET a = 'x' WHERE id = 1"),
                     shape("UPDATE  t SET a = 'yy' WHERE id = 23"));
    assert_int_not_equal(shape("DELETE FROM t WHERE 0"), shape("DELETE FROM t WHERE 1"));
    assert_int_not_equal(shape("DELETE FROM t WHERE a = 1"), shape("DELETE FROM t WHERE b = 1"));
    assert_int_not_equal(shape("DELETE FROM t WHERE a = \"b\""), shape("DELETE FROM t WHERE a = \"c\""));
}

SCENE_TEST(a_command_over_the_budget_of_its_entry_is_not_done)
{
    kit_add(&s->k, put_command("n", "k", "v", KV_ALWAYS, 0));
    kit_add(
        &s->k,
        EXECUTE(
            "INSERT INTO t (a) WITH RECURSIVE c(x) AS (VALUES (1) UNION ALL SELECT x + 1 FROM c LIMIT 50000) "
            "SELECT x FROM c"));
    kit_add(&s->k, EXECUTE("INSERT INTO p VALUES (7)"));
    s->k.budget = 16;
    expect_results(&s->k, "put done v1", "failed busy...", "write 7/1", NULL);
    expect_read(&s->k, "SELECT count(*) FROM t", "rows count(*) | 0");
}

KIT_TEST(a_try_that_the_disk_fails_is_an_error_of_the_node, kit_open_faulty)
{
    struct trial_limits limits = {.time_ms = 1000,
                                  .elapsed_ns = UINT64_C(3600) * 1000000000,
                                  .memory = 64 * 1024 * 1024,
                                  .bytes = 64 * 1024 * 1024,
                                  .exact = true};
    struct buf b = EXECUTE("CREATE TABLE t (a)");
    struct trial trial;
    struct error e;

    faulty_vfs_fail_one_write(SQLITE_IOERR_WRITE);
    assert_int_equal(store_try(k->s, &limits, b.data, b.len, &trial, &e), Q_IO);
    assert_non_null(strstr(e.text, "-wal: Input/output error"));
    buf_close(&b);
}

/* Tries a command that has SQL so many TIMES, and returns its shape. */
static uint64_t expect_repeated(struct scene *s, const char *sql, uint32_t times, enum trial_end end)
{
    struct buf b = {.max = SIZE_MAX};
    struct error e;

    command_put_sql(&b, COMMAND_SQL_EXECUTE, 0, times);
    for (uint32_t i = 0; i < times; i++) {
        command_put_statement(&b, sql, strlen(sql), 0);
    }
    must(store_try(s->k.s, &s->limits, b.data, b.len, &s->trial, &e), &e);
    assert_int_equal(s->trial.end, end);
    const struct command decoded = kit_decode(&b);
    uint64_t shape = bounded_shape(&decoded);
    buf_close(&b);
    return shape;
}

SCENE_TEST(many_passes_over_stored_rows_need_a_trial)
{
    static const char copy[] = "INSERT INTO log SELECT a FROM t WHERE id = 1";

    assert_int_not_equal(expect_repeated(s, copy, 16, TRIAL_BOUNDED),
                         expect_repeated(s, copy, 100, TRIAL_PASSED));
    expect_repeated(s, "DELETE FROM p WHERE id = 1", 100, TRIAL_PASSED);
    expect_repeated(s, "DELETE FROM p WHERE id IN (1, 2, 3, 4, 5)", 16, TRIAL_PASSED);
    expect_repeated(s, "REPLACE INTO p VALUES (1), (2), (3), (4), (5)", 16, TRIAL_PASSED);
    expect_repeated(s, "UPDATE t SET b = lower(upper(trim(a ->> 'x'))) WHERE id = 1", 16, TRIAL_PASSED);
    expect_repeated(s, "INSERT INTO au (a) VALUES (lower('A')), (2) RETURNING id", 100, TRIAL_BOUNDED);
}

SCENE_TEST(rows_that_are_far_larger_than_the_estimate_send_a_write_back_to_its_trial)
{
    static const char copy[] = "INSERT INTO log SELECT a FROM au, json_each('[1, 2, 3, 4, 5]')";
    RUN(&s->k, "INSERT INTO au (a) VALUES ('small')");
    s->k.budget = BATCH_BUDGET_LEAST;
    expect_write(&s->k, copy, "write 5/5");
    RUN(&s->k, "UPDATE au SET a = zeroblob(4000000)");

    expect_write(&s->k, copy, "failed busy...");

    try(s, copy);
    while (UINT64_C(1) << s->k.budget < s->trial.instructions) {
        s->k.budget++;
    }
    expect_write(&s->k, copy, "write 10/5");
}

SCENE_TEST(large_rows_do_not_count_against_the_limit_of_instructions)
{
    s->k.instructions_max = 100000;

    expect_write(&s->k, "INSERT INTO log VALUES (zeroblob(20000000))", "write 1/1");
}

/* Tries an INSERT of 40 rows, whose values are BEFORE, the number of the row, and AFTER. */
static enum trial_end try_rows(struct scene *s, const char *before, const char *after)
{
    struct buf sql = {.max = SIZE_MAX};

    buf_put_text(&sql, "INSERT INTO log VALUES (0)");
    for (int i = 1; i <= 40; i++) {
        buf_printf(&sql, ", (%s%d%s)", before, i, after);
    }
    buf_put_u8(&sql, 0);
    try(s, (const char *)sql.data);
    buf_close(&sql);
    return s->trial.end;
}

SCENE_TEST(many_copies_of_a_parameter_need_a_trial)
{
    assert_int_equal(try_rows(s, "?", ""), TRIAL_BOUNDED);
    assert_int_equal(try_rows(s, "?1 ->> ", ""), TRIAL_PASSED);
    assert_int_equal(try_rows(s, "max(?1, ", ")"), TRIAL_PASSED);
}

SCENE_TEST(many_calls_of_a_store_need_a_trial_unless_they_only_add_rows)
{
    expect_repeated(s, "CALL kv.patch('n', 'k', '{}')", 16, TRIAL_BOUNDED);
    expect_repeated(s, "CALL kv.patch('n', 'k', '{}')", 65, TRIAL_PASSED);
    expect_repeated(s, "CALL changes.enable('t')", 1, TRIAL_PASSED);
    expect_repeated(s, "CALL queue.put('q', 'text')", 5000, TRIAL_BOUNDED);
}

/* Returns HEAD, COUNT times ITEM with its number, and TAIL. The caller frees it. */
static char *numbered(const char *head, const char *item, int count, const char *tail)
{
    struct buf sql = {.max = SIZE_MAX};

    buf_put_text(&sql, head);
    for (int i = 1; i <= count; i++) {
        buf_printf(&sql, "%s%d", item, i);
    }
    buf_put_bytes(&sql, tail, strlen(tail) + 1);
    return (char *)sql.data;
}

static char *wide_patch(int members)
{
    return numbered("CALL kv.patch('n', 'k', '{\"", "\":1,\"", members, "\":1}')");
}

SCENE_TEST(a_wide_patch_does_not_run_without_a_trial)
{
    char *sql = wide_patch(4500);
    s->k.budget = BATCH_BUDGET_LEAST;

    expect_write(&s->k, sql, "failed busy...");

    s->limits.always = true;
    try(s, sql);
    while (UINT64_C(1) << s->k.budget < s->trial.instructions) {
        s->k.budget++;
    }
    expect_write(&s->k, sql, "rows version...");
    free(sql);
}

SCENE_TEST(a_trial_does_not_begin_a_patch_that_would_outlast_it)
{
    char *sql = wide_patch(31000);
    RUN(&s->k, "CALL kv.put('n', 'other', 1)");
    s->limits.elapsed_ns = UINT64_C(2000000000);

    try(s, sql);

    assert_true(s->trial.too_long);
    expect_repeated(s, "CALL kv.patch('n', 'k', '{}'); DELETE FROM t", 1, TRIAL_PASSED);
    free(sql);
}

SCENE_TEST(thousands_of_named_parameters_need_a_long_trial)
{
    char *few = numbered("INSERT INTO log VALUES (0", "), (:a", 1000, ")");
    char *many = numbered("INSERT INTO log VALUES (0", "), (:a", 5000, ")");

    expect_repeated(s, few, 1, TRIAL_BOUNDED);
    try(s, many);

    assert_true(s->trial.too_long);
    free(few);
    free(many);
}

SCENE_TEST(triggers_that_multiply_need_a_trial)
{
    RUN(&s->k, "CREATE TRIGGER twice AFTER INSERT ON p BEGIN INSERT INTO logged VALUES (1); INSERT INTO "
               "logged VALUES (2); END");

    try(s, "INSERT INTO p VALUES (1)");

    assert_int_equal(s->trial.end, TRIAL_PASSED);
}
