/* What a store does when the memory budget of the process is used up. */
#include "base/memory_budget.h"

#include "storage/engine/readers.h"
#include "storage/sqlite/memory_watch.h"
#include "storage/transactions/open_transaction.h"
#include "storage/transactions/private_pool.h"
#include "tests/lib/apply_entry.h"
#include "tests/unit/storage/kit.h"

enum { MIB = 1024 * 1024, BUDGET = 96 * MIB, TRANSACTIONS_MAX = 100 };

struct scene {
    struct kit k;
    struct open_transaction *open[TRANSACTIONS_MAX];
    unsigned count;
    char error[ERROR_TEXT_MAX]; /* of the last transaction */
};

/* One copy of the schema has about 2 MiB. */
static void open_scene(struct scene *s)
{
    struct buf sql = {.max = SIZE_MAX};

    memory_watch_install();
    kit_open_file(&s->k);
    buf_put_text(&sql, "CREATE VIEW wide AS SELECT 1 WHERE 1 IN (0");
    for (unsigned i = 0; i < 20000; i++) {
        buf_put_text(&sql, ",1");
    }
    buf_put_bytes(&sql, ")", 2);
    RUN(&s->k, (const char *)sql.data, "CREATE TABLE t (x)", "CREATE VIRTUAL TABLE words USING fts5(x)",
        "INSERT INTO words VALUES ('budget')");
    buf_close(&sql);
    memory_budget_set(BUDGET);
}

static void end_transactions(struct scene *s)
{
    while (s->count > 0) {
        open_transaction_free(s->open[--s->count]);
    }
}

static void close_scene(struct scene *s)
{
    memory_budget_set(0);
    end_transactions(s);
    kit_end(&s->k);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, open_scene(s), close_scene(s))

/* Opens a transaction that reads. Returns false if its statement fails. */
static bool open_one(struct scene *s)
{
    const struct open_transaction_config config = {.command_version = COMMAND_VERSION_MIN,
                                                   .memory_max = BUDGET};
    struct stream stream = {.phase = STREAM_OPEN};
    struct steps steps = {.bytes.max = SIZE_MAX};
    struct stream_run run;
    struct outcome outcome;
    struct error e;

    assert_in_range(s->count, 0, TRANSACTIONS_MAX - 1);
    assert_int_equal(open_transaction_new(store_transactions(s->k.s), &config, &s->open[s->count], &e), 0);
    steps_add_script(&steps, 0, kit_cursor("SELECT count(*) FROM t"));
    stream_run_init(&run, &stream, cursor_of(steps.bytes.data, steps.bytes.len), NULL, KEYS_OFF, 65536);
    open_transaction_run(s->open[s->count++], &run, 0, UINT64_MAX);
    struct cursor outcomes = cursor_of(run.outcomes.data, run.outcomes.len);
    assert_true(outcome_next(&outcomes, &outcome));
    if (outcome.end != OUTCOME_DONE) {
        snprintf(s->error, sizeof s->error, "%.*s", (int)cursor_left(&outcome.text),
                 (const char *)outcome.text.p);
    }
    stream_run_close(&run);
    buf_close(&steps.bytes);
    return outcome.end == OUTCOME_DONE;
}

static void fill_with_transactions(struct scene *s)
{
    while (open_one(s)) {
    }
}

static struct speculative_outcome write_with(struct scene *s, const char *sql)
{
    struct speculative_limits limits = kit_wide_limits();

    kit_add(&s->k, EXECUTE(sql));
    return kit_run_speculatively(&s->k, 0, &limits, NULL);
}

SCENE_TEST(a_read_that_needs_too_much_memory_fails_and_the_next_works)
{
    assert_false(kit_can_read(&s->k, QUERY("SELECT length(randomblob(50000000))")));
    assert_true(kit_can_read(&s->k, QUERY("SELECT length(randomblob(6000000))")));
}

SCENE_TEST(transactions_that_fill_the_budget_leave_a_write_its_third_and_a_small_read_its_memory)
{
    fill_with_transactions(s);

    assert_says(s->error, "rolled back because the leader is out of memory");
    assert_int_not_equal(write_with(s, "INSERT INTO t VALUES (length(randomblob(30000000)))").end,
                         SPECULATIVE_REFUSED);
    expect_read(&s->k, "SELECT count(*) FROM t", "... | 0");
}

SCENE_TEST(a_write_beyond_the_budget_is_refused_but_a_committed_one_is_applied)
{
    static const char sql[] = "INSERT INTO t VALUES (length(randomblob(60000000)))";

    fill_with_transactions(s);
    struct speculative_outcome outcome = write_with(s, sql);

    assert_int_equal(outcome.end, SPECULATIVE_REFUSED);
    assert_int_equal(outcome.cost.why.code, Q_NOMEM);
    assert_says(outcome.cost.why.text, "96 MiB");
    RUN(&s->k, sql);
}

SCENE_TEST(a_read_gets_the_memory_of_transactions_that_have_ended)
{
    fill_with_transactions(s);
    assert_false(kit_can_read(&s->k, QUERY("SELECT length(randomblob(15000000))")));

    end_transactions(s);

    assert_true(kit_can_read(&s->k, QUERY("SELECT length(randomblob(15000000))")));
}

SCENE_TEST(connections_that_stay_unused_are_closed_without_a_checkpoint)
{
    assert_true(open_one(s) && open_one(s) && open_one(s));
    end_transactions(s);

    readers_reclaim(store_readers(s->k.s), false);
    assert_true(open_one(s));
    end_transactions(s);
    readers_reclaim(store_readers(s->k.s), false);
    assert_int_equal(private_pool_connections(store_transactions(s->k.s)), 1);
    readers_reclaim(store_readers(s->k.s), false);
    assert_int_equal(private_pool_connections(store_transactions(s->k.s)), 0);
}

SCENE_TEST(only_transactions_without_a_spare_connection_need_a_copy_of_the_schema)
{
    assert_true(open_one(s));
    end_transactions(s);
    readers_reclaim(store_readers(s->k.s), false);

    assert_int_equal(readers_memory_for_transactions(store_readers(s->k.s), 1), 0);
    assert_in_range(readers_memory_for_transactions(store_readers(s->k.s), 3), 3 * MIB, 12 * MIB);
}

SCENE_TEST(reads_and_writes_work_after_their_schemas_were_dropped)
{
    struct speculative_limits limits = kit_wide_limits();
    struct buf entry = {.max = SIZE_MAX}, results = {.max = SIZE_MAX};
    struct error e;

    expect_read(&s->k, "SELECT x FROM words('budget')", "... | 'budget'");
    kit_add(&s->k, EXECUTE("INSERT INTO t VALUES (1)"));
    kit_run_speculatively(&s->k, 0, &limits, &entry);
    store_defragment(s->k.s);
    uint64_t index = kit_position(&s->k).index + 1;
    assert_int_equal(apply_entry(s->k.s, index, s->k.term, entry.data, entry.len, &results, &e), 0);

    store_defragment(s->k.s);

    expect_read(&s->k, "SELECT x FROM words('budget')", "... | 'budget'");
    expect_read(&s->k, "SELECT count(*) FROM t", "... | 1");
    assert_int_not_equal(write_with(s, "INSERT INTO t VALUES (2)").end, SPECULATIVE_REFUSED);
    buf_close(&entry);
    buf_close(&results);
}
