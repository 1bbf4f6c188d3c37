#include "tests/unit/storage/kit.h"

#include <sqlite3.h>

#include "storage/command/instruction_limit.h"
#include "storage/sqlite/budget.h"

#define OVER                                                                                                 \
    "this takes more than 100000 instructions of SQLite, the limit of one request " INSTRUCTION_LIMIT_NAMES
#define ENDLESS "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) "

static void open_small(struct kit *k)
{
    kit_open_file(k);
    k->config.instructions_max = STORE_INSTRUCTIONS_MIN;
    kit_reopen(k);
    kit_execute(k, "CREATE TABLE t (id INTEGER PRIMARY KEY, x)");
}

KIT_TEST(a_write_that_never_ends_is_a_result_and_its_neighbours_stand, open_small)
{
    kit_add(k, EXECUTE("INSERT INTO t VALUES (1, 'before')"));
    kit_add(k, EXECUTE(ENDLESS "INSERT INTO t (x) SELECT x FROM c"));
    kit_add(k, EXECUTE("INSERT INTO t VALUES (2, 'after')"));
    expect_results(k, "write 1/1", "error " OVER, "write 2/1", NULL);
    expect_read(k, "SELECT id, x FROM t", "rows id:INTEGER,x | 1,'before' | 2,'after'");
}

KIT_TEST(a_read_through_the_log_that_never_ends_is_a_result, open_small)
{
    kit_add(k, REQUEST(ENDLESS "SELECT sum(x) FROM c", "INSERT INTO t VALUES (1, 1)"));
    kit_apply(k);
    expect_answer(k, REQUEST("INSERT INTO t VALUES (2, 2)"), "write 2/1");
    expect_read(k, "SELECT id FROM t", "rows id:INTEGER | 2");
}

KIT_TEST(what_follows_in_the_request_fails_too, open_small)
{
    expect_answer(k, REQUEST(ENDLESS "SELECT sum(x) FROM c", "INSERT INTO t VALUES (1, 1)"),
                  "error " OVER "; error " OVER);
    expect_read(k, "SELECT id FROM t", "rows id:INTEGER");
}

static bool can_count_to(struct kit *k, int n)
{
    char sql[200];

    snprintf(sql, sizeof sql, ENDLESS "UPDATE t SET x = (SELECT count(*) FROM (SELECT x FROM c LIMIT %d))",
             n);
    return strstr(kit_answer(k, EXECUTE(sql)), OVER) == NULL;
}

KIT_TEST(a_statement_that_is_kept_takes_as_many_instructions_as_a_new_one, open_small)
{
    int passes = 1, fails = STORE_INSTRUCTIONS_MIN;

    kit_execute(k, "INSERT INTO t VALUES (1, 0)");
    while (passes + 1 < fails) {
        int middle = (passes + fails) / 2;

        *(can_count_to(k, middle) ? &passes : &fails) = middle;
    }

    for (unsigned i = 0; i < 5; i++) {
        assert_true(can_count_to(k, passes));
        assert_false(can_count_to(k, fails));
    }
}

KIT_TEST(a_trigger_counts_with_its_statement, open_small)
{
    kit_execute(k, "CREATE TABLE u (x)");
    kit_execute(k, "CREATE TRIGGER tr AFTER INSERT ON u BEGIN INSERT INTO t (x) SELECT value FROM "
                   "json_each('[1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16]'); END");

    expect_write(k,
                 "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 100) "
                 "INSERT INTO u SELECT x FROM c",
                 "write 100/100");
    expect_write(k,
                 "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 2000) "
                 "INSERT INTO u SELECT x FROM c",
                 "error " OVER);

    expect_read(k, "SELECT count(*) FROM t", "rows count(*) | 1600");
}

KIT_TEST(many_small_statements_count_like_a_large_one, open_small)
{
    char sql[200];
    struct buf text;

    buf_init(&text, 1024 * 1024);
    for (int i = 0; i < 200; i++) { /* about 2,000 instructions each: none of them makes SQLite look up */
        snprintf(sql, sizeof sql,
                 "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 150) "
                 "INSERT INTO t (x) SELECT count(*) FROM c; ");
        buf_put_bytes(&text, sql, strlen(sql));
    }
    buf_put_u8(&text, 0);
    expect_write(k, (const char *)text.data, "error " OVER);
    buf_close(&text);

    expect_read(k, "SELECT count(*) FROM t", "rows count(*) | 0");
}

KIT_TEST(each_command_has_the_whole_budget, open_small)
{
    for (int i = 0; i < 20; i++) { /* about a quarter of it each */
        kit_add(k, EXECUTE("WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 2000) "
                           "INSERT INTO t (x) SELECT count(*) FROM c"));
    }
    kit_apply(k);

    expect_read(k, "SELECT count(*) FROM t", "rows count(*) | 20");
}

/* The highest LIMIT that passes, by halving: the edge shows the count to some ten instructions. */
static unsigned edge(struct kit *k, const char *table)
{
    unsigned low = 100, high = 20000;
    char sql[300];

    while (high - low > 1) {
        unsigned middle = (low + high) / 2;
        snprintf(sql, sizeof sql,
                 "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT %u) "
                 "INSERT INTO %s (x) SELECT 'word' || (x %% 5) FROM c",
                 middle, table);
        if (strncmp(kit_execute(k, sql), "error", 5) == 0) {
            high = middle;
        } else {
            low = middle;
        }
    }
    return low;
}

/* A node that was just started, and one that has run for long, draw the line in the same place: also where
 * SQLite runs statements of its own inside, whose state such nodes do not share. */
KIT_TEST(the_line_is_where_it_was_before_the_start, kit_open_file)
{
    k->config.instructions_max = STORE_INSTRUCTIONS_MIN;
    kit_reopen(k);
    RUN(k, "CREATE TABLE t (id INTEGER PRIMARY KEY, x)", "CREATE VIRTUAL TABLE f USING fts5 (x)");
    unsigned plain = edge(k, "t"), text = edge(k, "f");

    assert_int_equal(edge(k, "t"), plain);
    assert_int_equal(edge(k, "f"), text);
    kit_reopen(k);
    assert_int_equal(edge(k, "f"), text);
    kit_reopen(k);
    assert_int_equal(edge(k, "t"), plain);
}

KIT_TEST(statements_inside_of_a_virtual_table_do_not_count, open_small)
{
    kit_execute(k, "CREATE VIRTUAL TABLE f USING fts5 (x)");
    for (int i = 0; i < 20; i++) {
        kit_execute(k, "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 1000) "
                       "INSERT INTO f SELECT 'a word' FROM c");
    }

    /* One statement of some ten instructions, which makes FTS5 read 20,000 rows. */
    expect_write(k, "INSERT INTO f (f) VALUES ('rebuild')", "write 0/1");
}

KIT_TEST(a_budget_too_small_to_work_with_is_refused, kit_open_file)
{
    kit_stop(k);
    k->config.instructions_max = 99999;
    kit_fail_to_start(k, Q_INVALID, "the limit of instructions is at least 100000, not 99999");
}
