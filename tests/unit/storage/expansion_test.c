#include <sqlite3.h>
#include <time.h>

#include "base/stack.h"
#include "storage/engine/private_trial.h"
#include "storage/sql/expansion.h"
#include "tests/unit/storage/kit.h"

/* WITH c0 AS (BASE), c1 AS (SELECT ... FROM c0 a, c0 b ...), ...: LEVELS of them, each names the one before
 * TIMES. */
static char *chain(const char *base, unsigned levels, unsigned times, const char *hint)
{
    struct buf b;

    buf_init(&b, SIZE_MAX);
    buf_printf(&b, "WITH c0 AS (%s)", base);
    for (unsigned i = 1; i <= levels; i++) {
        buf_printf(&b, ", c%u AS %s (SELECT t0.x FROM c%u t0", i, hint, i - 1);
        for (unsigned j = 1; j < times; j++) {
            buf_printf(&b, "%s c%u AS t%u", j % 2 == 0 ? "," : " JOIN", i - 1, j);
        }
        buf_printf(&b, ")");
    }
    buf_printf(&b, " SELECT x FROM c%u", levels);
    buf_put_u8(&b, 0);
    size_t n;
    return (char *)buf_detach(&b, &n);
}

static void expect_row(struct kit *k, char *sql, const char *shown)
{
    expect_read(k, sql, shown);
    free(sql);
}

/* Also where its rows are inserted. */
static void expect_refused(struct kit *k, char *sql)
{
    char *write = sqlite3_mprintf("INSERT INTO t %s", sql);

    expect_write(k, write, "...too many references...");
    expect_row(k, sql, "...too many references...");
    sqlite3_free(write);
}

KIT_TEST(neither_a_subquery_nor_a_byte_order_mark_hides_expressions_that_double_each_other, kit_open_file)
{
    char *sql = chain("SELECT 1 x", 14, 2, ""),
         *marked = sqlite3_mprintf("\xef\xbb\xbf;SELECT * FROM (\xef\xbb\xbf%s)", sql);

    expect_write(k, marked, "...too many references...");
    expect_read(k, marked, "...too many references...");

    sqlite3_free(marked);
    free(sql);
}

KIT_TEST(neither_a_trigger_nor_an_open_comment_of_a_view_hides_them, kit_open_file)
{
    char *sql = chain("SELECT 1 x", 14, 2, ""), *half = chain("SELECT 1 x", 12, 2, "");
    char *trigger = sqlite3_mprintf("CREATE \vTRIGGER r AFTER INSERT ON t BEGIN SELECT 1; %s; END", sql);
    char *view = sqlite3_mprintf("CREATE VIEW large AS %s", half);
    RUN(k, "CREATE TABLE t (x)", "CREATE VIEW first AS SELECT 1 x /* open", view);

    expect_write(k, trigger, "...too many references...");
    expect_read(k, "WITH w AS (SELECT 1) SELECT 1 FROM large, large", "...too many references...");

    sqlite3_free(view);
    sqlite3_free(trigger);
    free(half);
    free(sql);
}

KIT_TEST(expressions_that_double_each_other_are_refused_at_once, kit_open_file)
{
    kit_execute(k, "CREATE TABLE t (x)");
    expect_refused(k, chain("SELECT 1 x", 40, 2, ""));
    expect_refused(k, chain("SELECT x FROM t", 14, 3, "NOT MATERIALIZED"));
    expect_refused(k, chain("SELECT 1 x", 300, 2, "MATERIALIZED"));
    /* In whatever order, in parentheses, and under names of inner ones. */
    expect_read(k,
                "WITH e AS (SELECT * FROM d, d y, d z, d w, d v, d u, d s, d r, d q, d p), "
                "d AS (SELECT * FROM c, c y, c z, c w, c v, c u, c s, c r, c q, c p), "
                "c AS (SELECT * FROM b, b y, b z, b w, b v, b u, b s, b r, b q, b p), "
                "b AS (SELECT * FROM a, a y, a z, a w, a v, a u, a s, a r, a q, a p), "
                "a AS (SELECT 1) SELECT (WITH a AS (SELECT 1) SELECT 2 FROM a) FROM e",
                "...too many references...");
}

/* SELECT 1 x, within LEVELS of BEFORE and ")", each followed by TERMS of a compound. */
static char *nested(const char *before, unsigned levels, unsigned terms)
{
    struct buf b;
    size_t n;

    buf_init(&b, SIZE_MAX);
    for (unsigned i = 0; i < levels; i++) {
        buf_printf(&b, "%s", before);
    }
    buf_printf(&b, "SELECT 1 x");
    for (unsigned i = 0; i < levels * (terms + 1); i++) {
        buf_printf(&b, "%s", i % (terms + 1) == 0 ? ")" : " UNION SELECT 1");
    }
    buf_put_u8(&b, 0);
    return (char *)buf_detach(&b, &n);
}

KIT_TEST(a_statement_that_is_too_deep_for_the_stack_is_refused, kit_open_file)
{
    expect_row(k, nested("SELECT x FROM (", 5, 499), "rows x | 1");
    expect_row(k, nested("SELECT x FROM (", 7, 499), "...nested too deeply...");
    expect_row(k, nested("SELECT (", 7, 499), "...nested too deeply...");
    expect_row(k, nested("SELECT x FROM (", 100000, 0), "...nested too deeply...");
}

/* HEAD, then STEP for each number from 1 to COUNT, then TAIL. In STEP, # stands for the number, @ for the one
 * before, and $ for 900 more terms of a sum. The text is valid until the next call. */
static const char *series(const char *head, const char *step, unsigned count, const char *tail)
{
    static struct buf b = {.max = SIZE_MAX};

    buf_clear(&b);
    buf_put_text(&b, head);
    for (unsigned i = 1; i <= count; i++) {
        for (const char *c = step; *c != '\0'; c++) {
            if (*c == '#' || *c == '@') {
                buf_put_decimal(&b, i - (*c == '@'));
            } else if (*c != '$') {
                buf_put_bytes(&b, c, 1);
            }
            for (unsigned term = 0; *c == '$' && term < 900; term++) {
                buf_put_text(&b, "+1");
            }
        }
    }
    buf_put_bytes(&b, tail, strlen(tail) + 1);
    return (const char *)b.data;
}

KIT_TEST(operators_add_up_through_expressions_subqueries_and_views, kit_open_file)
{
    static const char with[] = "WITH c0 AS (SELECT x FROM t)", deep[] = "...nested too deeply...";
    RUN(k, "CREATE TABLE t (x)", "INSERT INTO t VALUES (0)");

    expect_read(k, series(with, ", c# AS (SELECT x$ x FROM c@)", 3, " SELECT x FROM c3"), "rows x | 2700");
    expect_read(k, series(with, ", c# AS (SELECT x$ x FROM c@)", 4, " SELECT x FROM c4"), deep);
    expect_read(k, series(with, ", `c``#` AS (SELECT x$ x FROM [c`@])", 4, " SELECT x FROM `c``4`"), deep);
    expect_read(k, series("", "SELECT x$ x FROM (", 4, "t))))"), deep);
    expect_write(k, series("", "CREATE VIEW v# AS SELECT x$ x FROM v@;", 4, ""), deep);
}

KIT_TEST(collations_windows_and_conditions_count_as_depth, kit_open_file)
{
    static const char deep[] = "...nested too deeply...";
    RUN(k, "CREATE TABLE t (x)");

    expect_read(k, series("SELECT x", " COLLATE nocase", 4000, " FROM t"), deep);
    expect_read(k, series("SELECT x", "$ ISNULL COLLATE nocase", 4, " FROM t"), deep);
    expect_read(k, series("SELECT 1 IN (0", ", sum(x) OVER (ROWS # PRECEDING)", 4000, ") FROM none"), deep);
    expect_read(k, series("SELECT 1 IN (0", ", x AND x", 50000, ") FROM none"), deep);
}

KIT_TEST(operators_that_stand_side_by_side_are_not_too_deep, kit_open_file)
{
    RUN(k, "CREATE TABLE t (x)");

    expect_write(k, series("INSERT INTO t VALUES (0)", ", (-# + 1)", 4999, ""), "write 5000/5000");
    expect_read(k, series("SELECT 7 IN (0", ", # - 1", 5000, ") x"), "rows x | 1");
    expect_read(k,
                series("SELECT CASE", " WHEN x = # AND x > 0 THEN x + 1", 3000, " END y FROM (SELECT 7 x)"),
                "rows y | 8");
    expect_write(k, series("CREATE TABLE wide (x, y AS (x + 1)", ", c# AS (y * # + 1)", 1900, ")"),
                 "write...");
}

KIT_TEST(virtual_columns_that_name_each_other_are_limited, kit_open_file)
{
    static const char create[] = "CREATE TABLE g (c0", large[] = "...is too large...";

    expect_write(k, series(create, ", c# AS (c@$)", 2, ")"), large);
    expect_write(k, series(create, ", 'c#' DECIMAL(9, 2) AS (C@ + [c@])", 17, ")"), large);
    expect_write(k, series("CREATE TABLE a (c0);", "ALTER TABLE main.A ADD COLUMN c# AS (c@$);", 2, ""),
                 large);
    expect_write(k, series(create, ", c# AS (c@$) STORED", 5, ")"), "write...");
}

KIT_TEST(entries_of_older_rules_count_no_operators, kit_open_file)
{
    k->command_version = COMMAND_VERSION_3;
    expect_write(k, series("CREATE VIEW v AS ", "SELECT x$ x FROM (", 4, "SELECT 1 x))))"), "write...");
    expect_write(k, series("CREATE TABLE old (c0", ", c# AS (c@$)", 2, ")"), "write...");
}

/* Little more stack than the deepest statement needs. A schema that uses up a whole one takes a minute to
 * make. */
enum { LOW_STACK = EXPANSION_STACK_BYTES + 100 * 1024 };

/* Leaves the rest of the calling function only BYTES of stack. */
#define LEAVE_STACK(bytes) (*(volatile char *)__builtin_alloca(stack_left() - (size_t)(bytes)) = 0)

static void expect_write_low(struct kit *k, const char *sql, const char *expected)
{
    LEAVE_STACK(LOW_STACK);
    expect_write(k, sql, expected);
}

/* Runs SQL as a leader with BYTES of stack, and drops the entry. Returns the refusal, or "". */
static const char *refusal_with_stack(struct kit *k, size_t bytes, const char *sql)
{
    static struct speculative_outcome ran;
    const struct speculative_limits limits = kit_wide_limits();

    LEAVE_STACK(bytes);
    kit_add(k, EXECUTE(sql));
    ran = kit_run_speculatively(k, 0, &limits, NULL);
    store_drop_pending(k->s, 0);
    return ran.end == SPECULATIVE_REFUSED ? ran.cost.why.text : "";
}

static int apply_with_stack(struct kit *k, size_t bytes, struct error *e)
{
    LEAVE_STACK(bytes);
    return kit_try(k, e);
}

static void need_limited_stack(void)
{
    if (stack_left() > (size_t)16 * EXPANSION_STACK_BYTES) { /* ulimit -s unlimited */
        skip();
    }
}

/* Each trigger may fire all others. */
static void make_deep_triggers(struct kit *k)
{
    char sql[200];

    need_limited_stack();
    kit_execute(k, "CREATE TABLE t (x); CREATE TABLE plain (x)");
    for (unsigned i = 0; i < 200; i++) {
        snprintf(sql, sizeof sql,
                 "CREATE TRIGGER g%u AFTER INSERT ON t WHEN new.x BEGIN INSERT INTO t VALUES (0); END", i);
        kit_execute(k, sql);
    }
}

/* SQLite 3.46 and later recurse for each three of these rows. */
static const char *mixed_rows(unsigned times)
{
    return series("INSERT INTO t VALUES (0)", ", (1), (2), ((SELECT 3))", times, "");
}

static void prepare_mixed_rows(struct kit *k)
{
    need_limited_stack();
    kit_execute(k, "CREATE TABLE t (x)");
}

KIT_TEST(triggers_that_are_too_deep_for_the_stack_stay_out_of_the_log, kit_open_file)
{
    make_deep_triggers(k);
    RUN(k, "CREATE TABLE followed (x)", "CALL changes.enable('followed')",
        "CREATE TRIGGER of_feed AFTER INSERT ON log_records BEGIN INSERT INTO t VALUES (0); END");

    assert_string_equal(refusal_with_stack(k, LOW_STACK, "INSERT INTO plain VALUES (0)"), "");
    assert_says(refusal_with_stack(k, LOW_STACK, "INSERT INTO t VALUES (0)"), "nested too deep");
    assert_says(refusal_with_stack(k, LOW_STACK, "INSERT INTO followed VALUES (0)"), "nested too deep");
}

/* Finds the most rows that a leader accepts, and gives the follower a little less stack than it had. */
static void expect_follower_to_apply_the_deepest(struct kit *k, size_t less_bytes)
{
    enum { LEADER_STACK = LOW_STACK + 100 * 1024 };
    unsigned accepted = 1, refused = 8192;
    struct error e;

    prepare_mixed_rows(k);
    assert_says(refusal_with_stack(k, LEADER_STACK, mixed_rows(refused)), "nested too deeply");
    while (refused - accepted > 1) {
        unsigned middle = (accepted + refused) / 2;

        *(*refusal_with_stack(k, LEADER_STACK, mixed_rows(middle)) == '\0' ? &accepted : &refused) = middle;
    }
    kit_add(k, EXECUTE(mixed_rows(accepted)));
    must(apply_with_stack(k, LEADER_STACK - less_bytes, &e), &e);
    assert_says(kit_result(k, 0), "write ");
}

KIT_TEST(a_follower_with_far_less_stack_applies_the_deepest_statement_of_its_leader, kit_open_file)
{
    expect_follower_to_apply_the_deepest(k, (size_t)1536 * 1024);
}

KIT_TEST(the_leader_leaves_a_margin_for_followers_under_command_version_5, kit_open_file)
{
    k->command_version = COMMAND_VERSION_5;
    expect_follower_to_apply_the_deepest(k, (size_t)32 * 1024);
}

KIT_TEST(an_entry_that_the_stack_cannot_hold_is_an_error_of_the_node_and_no_result, kit_open_file)
{
    struct error e;

    prepare_mixed_rows(k);
    kit_add(k, EXECUTE(mixed_rows(1000)));

    must_fail(apply_with_stack(k, (size_t)512 * 1024, &e), &e, Q_NOMEM, "stack");

    expect_results(k, "write 3001/3001", NULL);
}

KIT_TEST(older_entries_fail_if_their_triggers_are_too_deep_for_the_stack, kit_open_file)
{
    k->command_version = COMMAND_VERSION_5;
    make_deep_triggers(k);
    expect_write_low(k, "INSERT INTO plain VALUES (0)", "write 1/1");
    expect_write_low(k, "INSERT INTO t VALUES (0)", "...nested too deep...");
}

KIT_TEST(older_entries_fail_if_their_mixed_rows_are_too_deep_for_the_stack, kit_open_file)
{
    k->command_version = COMMAND_VERSION_5;
    prepare_mixed_rows(k);

    expect_write_low(k, mixed_rows(1000), "write 3001/3001");
    expect_write_low(k, mixed_rows(10000), "...nested too deeply...");
}

KIT_TEST(entries_of_older_rules_have_no_limit_of_depth, kit_open_file)
{
    char *deep = nested("SELECT x FROM (", 7, 499), *write = sqlite3_mprintf("INSERT INTO t %s", deep);

    k->command_version = COMMAND_VERSION_1;
    kit_execute(k, "CREATE TABLE t (x)");
    expect_write(k, write, "write 1/1");
    k->command_version = COMMAND_VERSION_2;
    expect_write(k, write, "...nested too deeply...");
    sqlite3_free(write);
    free(deep);
}

KIT_TEST(ordinary_statements_are_not_too_large, kit_open_file)
{
    kit_execute(k, "CREATE TABLE t (x)");
    char *levels = chain("SELECT 1 x", 60, 1, ""), *write = sqlite3_mprintf("INSERT INTO t %s", levels);
    expect_write(k, write, "write 1/1");
    sqlite3_free(write);
    expect_row(k, levels, "rows x | 1");
    expect_row(k, chain("SELECT 1 x", 6, 2, ""), "rows x | 1");
    expect_read(k,
                "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 9) "
                "SELECT count(*) AS n FROM c a, c b, c d",
                "rows n | 729");

    struct buf b;
    buf_init(&b, SIZE_MAX);
    buf_printf(&b, "WITH v(a, b) AS (VALUES (0, 0)");
    for (unsigned i = 1; i < 30000; i++) {
        buf_printf(&b, ", (%u, %u)", i, i);
    }
    buf_printf(&b, ") SELECT count(*) AS n FROM v WHERE a IN (SELECT b FROM v)");
    buf_put_u8(&b, 0);
    expect_read(k, (const char *)b.data, "rows n | 30000");
    buf_close(&b);
}

/* SELECT x IN (x, x, ...) AS name FROM t WHERE name IN (name, name, ...) */
static char *named_column(unsigned words, const char *as, const char *name, const char *used)
{
    struct buf b;
    size_t n;

    buf_init(&b, SIZE_MAX);
    buf_printf(&b, "SELECT x IN (x");
    for (unsigned i = 0; i < words; i++) {
        buf_printf(&b, ", x");
    }
    buf_printf(&b, ") %s %s FROM t WHERE %s IN (1", as, name, used);
    for (unsigned i = 0; i < words; i++) {
        buf_printf(&b, ", %s", used);
    }
    buf_printf(&b, ")");
    buf_put_u8(&b, 0);
    return (char *)buf_detach(&b, &n);
}

KIT_TEST(a_long_column_is_not_named_too_often, kit_open_file)
{
    RUN(k, "CREATE TABLE t (x)", "INSERT INTO t VALUES (1)");
    expect_refused(k, named_column(1000, "AS", "a", "a"));
    expect_refused(k, named_column(1000, "", "\"a\"", "A"));
    expect_row(k, named_column(9000, "AS", "a", "x"), "rows a | 1");
    expect_row(k, named_column(200, "AS", "a", "a"), "rows a | 1");
}

KIT_TEST(views_that_double_each_other_are_refused_when_they_are_made, kit_open_file)
{
    char sql[200];
    kit_execute(k, "CREATE TABLE t (x)");
    for (unsigned order = 0; order < 2; order++) {
        const char *answer = "write";
        for (unsigned i = 0; i < 20 && strncmp(answer, "write", 5) == 0; i++) {
            unsigned level = order == 0 ? i : 19 - i;
            snprintf(sql, sizeof sql, "CREATE VIEW w%u_%u (x) AS SELECT a.x FROM w%u_%u a, \"W%u_%u\" b",
                     order, level + 1, order, level, order, level);
            answer = kit_execute(k, sql);
        }
        assert_says(answer, "too many references");
    }
}

/* WITH c0 AS (SELECT x FROM t), c1 AS (SELECT x + x AS x FROM c0), ...: SQLite writes each x out. */
static char *columns_that_double(void)
{
    struct buf b;
    size_t n;

    buf_init(&b, SIZE_MAX);
    buf_printf(&b, "WITH c0 AS (SELECT x FROM t)");
    for (unsigned i = 1; i < 60; i++) {
        buf_printf(&b, ", c%u AS (SELECT x + x AS x FROM c%u)", i, i - 1);
    }
    buf_printf(&b, " SELECT x FROM c59");
    buf_put_u8(&b, 0);
    return (char *)buf_detach(&b, &n);
}

static uint64_t now(void *ctx)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

static uint64_t minutes_pass(void *ctx)
{
    static _Atomic uint64_t ns;

    return atomic_fetch_add(&ns, UINT64_C(60000000000));
}

KIT_TEST(a_write_is_not_taken_for_a_read_if_the_time_for_its_check_is_over, kit_open_file)
{
    struct buf sql = {.max = SIZE_MAX};

    kit_execute(k, "CREATE TABLE t (x)");
    k->config.elapsed_ns = minutes_pass;
    kit_reopen(k);
    buf_printf(&sql, "INSERT INTO t VALUES (0)");
    for (unsigned i = 0; i < 9000; i++) {
        buf_printf(&sql, ", (abs(1) + abs(2))");
    }
    buf_put_u8(&sql, 0);

    assert_false(kit_only_reads(k, REQUEST((const char *)sql.data)));
    buf_close(&sql);
}

KIT_TEST(compiling_ends_when_its_time_is_over, kit_open_file)
{
    const struct trial_limits limits = {
        .time_ms = 1000, .write.elapsed_ns = 100000000, .write.memory = 1 << 30, .write.bytes = 1 << 30};
    char *sql = columns_that_double(), write[8000];
    struct trial trial;
    struct error e;
    uint64_t index;
    k->config.elapsed_ns = now;
    kit_reopen(k);
    kit_execute(k, "CREATE TABLE t (x)");

    assert_string_equal(kit_read(k, QUERY(sql), 100, &index), "error query timeout");

    snprintf(write, sizeof write, "INSERT INTO t %s", sql);
    free(sql);
    struct buf b = REQUEST(write);
    must(private_trial_run(store_transactions(k->s), &limits, b.data, b.len, &trial, &e), &e);
    buf_close(&b);
    assert_int_equal(trial.end, TRIAL_REFUSED);
    assert_int_equal(trial.cost.why.code, Q_SQL);
    expect_write(k, "INSERT INTO t VALUES (1)", "write 1/1");
}
