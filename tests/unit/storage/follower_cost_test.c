/* A follower needs about the memory and the time for an entry that its leader needed. */
#include "storage/sqlite/memory_watch.h"
#include "tests/unit/storage/kit.h"

enum { MIB = 1024 * 1024, ENTRIES = 64, SLOW_NS = 6000000 };

static const char large_read[] = "SELECT zeroblob(3000000)";

/* What the store has told about the entries that it began to run. */
static struct {
    unsigned runs;
    uint64_t clock_ns, run_ns; /* each run advances the clock by RUN_NS */
} seen;

static void on_entering(void *ctx, uint64_t index)
{
    seen.runs += index != 0;
    seen.clock_ns += index != 0 ? seen.run_ns : 0;
}

static uint64_t read_clock(void *ctx)
{
    return seen.clock_ns;
}

static void set_up(struct kit *k)
{
    memory_watch_install(); /* as a node does, before SQLite is initialized */
    kit_open_file(k);
    k->config.result_max = UINT64_C(64) * MIB;
    k->config.entering = on_entering;
    k->config.elapsed_ns = read_clock;
    kit_reopen(k);
    kit_execute(k, "CREATE TABLE t (a); CREATE TABLE u (k UNIQUE); INSERT INTO u VALUES (1)");
    k->budget = BATCH_BUDGET_LEAST + 1;
    seen.run_ns = 0;
}

/* Committed entries that a follower has not applied yet. */
struct backlog {
    struct store_entry entry[ENTRIES];
    struct buf bytes[ENTRIES];
    unsigned count;
};

static void add_entry(struct kit *k, struct backlog *b, struct buf command)
{
    uint64_t index = kit_position(k).index + 1 + b->count;
    struct buf *bytes = &b->bytes[b->count];

    buf_init(bytes, SIZE_MAX);
    kit_add(k, command);
    kit_build(k, index, bytes);
    kit_begin(k);
    b->entry[b->count++] = (struct store_entry){
        .index = index, .term = k->term, .p = bytes->data, .n = bytes->len, .is_unawaited = true};
}

/* Returns how often an entry has run. The store also names the first entry of each call. */
static unsigned catch_up(struct kit *k, struct backlog *b)
{
    unsigned calls = 0, applied = 0;
    struct error e;

    seen.runs = 0;
    buf_clear(&k->results);
    for (unsigned at = 0; at < b->count; at += applied, calls++) {
        must(store_apply_some(k->s, &b->entry[at], b->count - at, &k->results, &applied, &e), &e);
    }
    for (; b->count > 0; b->count--) {
        buf_close(&b->bytes[b->count - 1]);
    }
    return seen.runs - calls;
}

/* Each EVERY-th entry rolls its transaction back. */
static unsigned runs_with_rollbacks(struct kit *k, unsigned every)
{
    struct backlog b = {.count = 0};

    for (unsigned i = 1; i <= ENTRIES; i++) {
        add_entry(
            k, &b,
            EXECUTE(i % every == 0 ? "INSERT OR ROLLBACK INTO u VALUES (1)" : "INSERT INTO t VALUES (1)"));
    }
    return catch_up(k, &b);
}

static struct buf keyed(const char *key, struct buf command)
{
    command_add_key(&command, "", key, strlen(key), false);
    return command;
}

/* ---- on a follower ---- */

KIT_TEST(a_follower_keeps_a_few_bytes_of_each_large_result, set_up)
{
    struct backlog b = {.count = 0};

    for (unsigned i = 0; i < 8; i++) {
        add_entry(k, &b, REQUEST("INSERT INTO t VALUES (1)", large_read));
    }
    catch_up(k, &b);

    assert_in_range(k->results.len, 8, 8 * 32);
    expect_read(k, "SELECT count(*) n FROM t", "rows n | 8");
}

KIT_TEST(a_follower_still_knows_which_statement_has_failed, set_up)
{
    struct backlog b = {.count = 0};

    add_entry(k, &b, REQUEST(large_read, "INSERT INTO u VALUES (1)"));
    catch_up(k, &b);

    assert_string_equal(kit_result(k, 0), "empty; error ");
}

KIT_TEST(a_follower_stores_the_results_of_idempotency_keys, set_up)
{
    static const char insert[] = "INSERT INTO t VALUES ('x') RETURNING a";
    struct backlog b = {.count = 0};

    add_entry(k, &b, keyed("short", REQUEST(insert)));
    add_entry(k, &b, keyed("long", REQUEST(insert, large_read)));
    catch_up(k, &b);

    expect_answer(k, keyed("short", REQUEST(insert)), "done by 2: rows a | 'x'");
    expect_answer(k, keyed("long", REQUEST(insert, large_read)), "done by 3");
}

KIT_TEST(a_rollback_in_a_group_costs_one_more_pass, set_up)
{
    /* The entry that rolls back runs once more without its command. */
    assert_int_equal(runs_with_rollbacks(k, ENTRIES), 2 * ENTRIES + 1);
    expect_read(k, "SELECT count(*) n FROM t", "rows n | 63");
}

KIT_TEST(a_rollback_behind_slow_entries_repeats_few_of_them, set_up)
{
    seen.run_ns = SLOW_NS;

    assert_in_range(runs_with_rollbacks(k, ENTRIES - 2), ENTRIES + 1, ENTRIES + 3);
}

KIT_TEST(frequent_rollbacks_repeat_a_small_share_of_the_entries, set_up)
{
    seen.run_ns = 1000;

    assert_in_range(runs_with_rollbacks(k, 4), ENTRIES + ENTRIES / 4, ENTRIES + ENTRIES / 4 + ENTRIES / 4);
}

/* ---- on the leader ---- */

static struct speculative_outcome run_first(struct kit *k, unsigned pending, uint64_t memory)
{
    struct speculative_limits limits = kit_wide_limits();

    limits.write.memory = memory;
    return kit_run_speculatively(k, pending, &limits, NULL);
}

static void expect_too_much_memory(struct kit *k, const char *sql)
{
    kit_add(k, REQUEST("INSERT INTO t VALUES (1)", sql));
    const struct speculative_outcome ran = run_first(k, 0, UINT64_C(16) * MIB);

    assert_int_equal(ran.end, SPECULATIVE_REFUSED);
    assert_says(ran.cost.why.text, "write-memory-max");
}

KIT_TEST(an_entry_gets_no_further_command_once_its_results_are_large, set_up)
{
    for (unsigned i = 0; i < 4; i++) {
        kit_add(k, REQUEST(large_read));
    }

    const struct speculative_outcome ran = run_first(k, 0, UINT64_C(64) * MIB);

    assert_int_equal(ran.end, SPECULATIVE_NOT_ALONE);
    assert_int_equal(ran.position, 1);
}

KIT_TEST(no_entry_runs_behind_pending_ones_with_large_results, set_up)
{
    kit_add(k, REQUEST(large_read));
    if (run_first(k, 0, UINT64_C(64) * MIB).end == SPECULATIVE_PASSED) {
        skip(); /* with the system's SQLite, no entry is pending */
    }
    kit_add(k, REQUEST(large_read));
    assert_int_equal(run_first(k, 1, UINT64_C(64) * MIB).end, SPECULATIVE_PENDING);

    kit_add(k, REQUEST("SELECT 1"));
    assert_int_equal(run_first(k, 2, UINT64_C(64) * MIB).end, SPECULATIVE_TOO_EARLY);
}

KIT_TEST(the_limit_of_memory_counts_the_result, set_up)
{
    expect_too_much_memory(k, "WITH RECURSIVE c(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM c LIMIT 300) "
                              "SELECT zeroblob(100000) FROM c");
}

KIT_TEST(the_limit_of_memory_counts_what_one_call_needs_for_a_moment, set_up)
{
    expect_too_much_memory(k, "SELECT printf('%.*c', 100000, 'a') REGEXP '^(a|b)*c'");
}
