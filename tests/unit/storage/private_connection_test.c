/* Open transactions on their private connections, beside the writer and checkpoints. */
#include <pthread.h>
#include <stdatomic.h>

#include "storage/engine/checkpointer.h"
#include "storage/transactions/open_transaction.h"
#include "storage/transactions/private_run.h"
#include "tests/unit/storage/kit.h"

enum {
    ACCOUNTS = 300,
    SUM = 100 * ACCOUNTS,
    COMMITS = 25,
    READERS = 2,
    KEYS = 8,
    VALUE_BYTES = 3000,
    FAILED = -1
};

/* Aborts the process, because cmocka's assertions work on one thread only. */
#define CHECK(condition)                                                                                     \
    do {                                                                                                     \
        if (!(condition)) {                                                                                  \
            fprintf(stderr, "%s:%d: does not hold: %s\n", __FILE__, __LINE__, #condition);                   \
            abort();                                                                                         \
        }                                                                                                    \
    } while (0)

struct client {
    struct open_transaction *transaction;
    struct stream stream;
    enum open_transaction_end end;
};

/* Each account fills a page, so that a transaction reads pages from the files all the time. */
static void open_bank(struct kit *k)
{
    kit_open_file(k);
    RUN(k, "CREATE TABLE account (id INTEGER PRIMARY KEY, filler, balance)", "CREATE TABLE journal (filler)",
        "WITH RECURSIVE n(i) AS (VALUES (0) UNION ALL SELECT i + 1 FROM n LIMIT 300)"
        " INSERT INTO account SELECT i, randomblob(3000), 100 FROM n");
    kit_put(k, "test", "0", "a");
}

static struct client begin_within(struct store *s, bool writes, uint64_t memory_max)
{
    const struct open_transaction_config config = {.command_version = COMMAND_VERSION_MIN,
                                                   .kind = writes ? TXN_EXCLUSIVE : TXN_READ_ONLY,
                                                   .bytes_max = 65536,
                                                   .memory_max = memory_max};
    struct client c = {.stream.phase = STREAM_OPEN};
    struct error e;

    CHECK(open_transaction_new(store_transactions(s), &config, &c.transaction, &e) == 0);
    return c;
}

static struct client begin(struct store *s, bool writes)
{
    return begin_within(s, writes, 1 << 30);
}

/* One request. Returns the first value of the last statement: 0 if it has none, or FAILED. */
static int64_t ask(struct client *c, const char *sql)
{
    struct steps steps = {.bytes.max = SIZE_MAX};
    struct outcome outcome = {.end = OUTCOME_FAILED};
    struct stream_run run;
    struct result_sql item;

    steps_add_script(&steps, 0, kit_cursor(sql));
    stream_run_init(&run, &c->stream, cursor_of(steps.bytes.data, steps.bytes.len), NULL, KEYS_OFF, 65536);
    c->end = open_transaction_run(c->transaction, &run, 0, UINT64_MAX);
    c->stream = run.stream;
    for (struct cursor outcomes = cursor_of(run.outcomes.data, run.outcomes.len);
         outcome_next(&outcomes, &outcome);) {
    }
    int64_t value = outcome.end == OUTCOME_DONE && c->stream.phase != STREAM_FAILED ? 0 : FAILED;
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
    CHECK(c->end == OPEN_COMMITS);
    open_transaction_put_commit(c->transaction, kit_cursor(""), &command);
    open_transaction_free(c->transaction);
    return command;
}

KIT_TEST(a_checkpoint_does_not_change_what_a_transaction_reads, open_bank)
{
    kit_checkpoint(k);
    struct client c = begin(k->s, false);
    assert_int_equal(ask(&c, "SELECT count(*) FROM journal"), 0);

    RUN(k, "UPDATE account SET balance = 7");
    kit_checkpoint(k);
    RUN(k, "UPDATE account SET balance = 8");

    assert_int_equal(ask(&c, "SELECT sum(balance) FROM account"), SUM);
    open_transaction_free(c.transaction);
}

KIT_TEST(a_snapshot_that_two_transactions_share_stays_until_the_last_has_ended_and_no_later_one_gets_it,
         open_bank)
{
    kit_checkpoint(k);
    struct client first = begin(k->s, false), second = begin(k->s, false), later = begin(k->s, false);
    assert_int_equal(ask(&first, "SELECT count(*) FROM journal"), 0);
    assert_int_equal(ask(&second, "SELECT count(*) FROM journal"), 0);
    open_transaction_free(first.transaction);

    RUN(k, "UPDATE account SET balance = 7");
    assert_int_equal(ask(&later, "SELECT sum(balance) FROM account"), 7 * ACCOUNTS);
    open_transaction_free(later.transaction);
    kit_checkpoint(k);
    RUN(k, "UPDATE account SET balance = 8");

    assert_int_equal(ask(&second, "SELECT sum(balance) FROM account"), SUM);
    open_transaction_free(second.transaction);
}

KIT_TEST(a_concurrent_transaction_leaves_the_shared_thread_to_count_a_large_table, kit_open_ticking)
{
    const struct open_transaction_config config = {
        .command_version = COMMAND_VERSION_MIN, .kind = TXN_CONCURRENT, .memory_max = 1 << 30};
    struct client c = {.stream.phase = STREAM_OPEN};
    struct error e;

    RUN(k, "CREATE TABLE small (a)", "CREATE TABLE large (a)",
        "WITH RECURSIVE n(i) AS (VALUES (0) UNION ALL SELECT i + 1 FROM n LIMIT 2000)"
        " INSERT INTO large SELECT zeroblob(3000) FROM n");
    assert_int_equal(open_transaction_new(store_transactions(k->s), &config, &c.transaction, &e), 0);
    assert_int_equal(ask(&c, "SELECT count(*) FROM small"), 0);

    ask(&c, "SELECT count(*) FROM large");

    assert_int_equal(c.end, OPEN_IS_LONG);
    assert_null(open_transaction_check_state(c.transaction, true));
    assert_int_equal(ask(&c, "SELECT count(*) FROM large"), 2000);
    open_transaction_free(c.transaction);
}

TEST_CASE(the_hash_of_a_result_depends_on_the_seed_of_its_transaction)
{
    static const uint8_t seeds[][COMMAND_SEED_BYTES] = {{1}, {1}, {2}};
    const struct stream_result result = {.outcome = {.end = OUTCOME_DONE, .rows_affected = 1}};
    struct private_connection *c = calloc(1, sizeof *c);
    uint8_t hash[3][PRIVATE_HASH_BYTES];
    struct error e;

    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(private_run_hash(&(struct private_run){.seed = seeds[i]}, c, &result, hash[i], &e),
                         0);
    }

    assert_memory_equal(hash[0], hash[1], PRIVATE_HASH_BYTES);
    assert_memory_not_equal(hash[0], hash[2], PRIVATE_HASH_BYTES);
    private_connection_free(c);
}

KIT_TEST(a_transaction_continues_after_the_wal_has_restarted, open_bank)
{
    struct client c = begin(k->s, true);
    ask(&c, "UPDATE account SET balance = 1; SAVEPOINT s; UPDATE account SET balance = 2");

    kit_put(k, "test", "0", "b");
    kit_checkpoint(k);
    assert_int_equal(store_shared(k->s)->wal_bytes, 0);

    assert_int_equal(ask(&c, "SELECT sum(balance) FROM account"), 2 * ACCOUNTS);
    assert_int_equal(ask(&c, "ROLLBACK TO s; SELECT sum(balance) FROM account"), ACCOUNTS);
    expect_read(k, "SELECT sum(balance) FROM account", "... | 30000");
    kit_answer(k, commit(&c));
    expect_read(k, "SELECT sum(balance) FROM account", "... | 300");
}

/* The WAL index has a region for each 4,096 pages, and the second transaction gets the connection of the
 * first. */
KIT_TEST(a_connection_forgets_the_index_of_a_long_wal_that_has_restarted, open_bank)
{
    RUN(k, "INSERT INTO journal VALUES (zeroblob(18000000))", "UPDATE account SET balance = 1");
    struct client c = begin(k->s, false);
    assert_int_equal(ask(&c, "SELECT sum(balance) FROM account"), ACCOUNTS);
    open_transaction_free(c.transaction);

    kit_checkpoint(k);
    RUN(k, "UPDATE account SET balance = 2");

    c = begin(k->s, false);
    assert_int_equal(ask(&c, "SELECT sum(balance) FROM account"), 2 * ACCOUNTS);
    open_transaction_free(c.transaction);
}

KIT_TEST(a_transaction_fails_if_its_snapshot_is_gone_and_a_table_has_changed, open_bank)
{
    struct client c = begin(k->s, true);
    ask(&c, "UPDATE account SET balance = 99 WHERE id = 1");

    RUN(k, "UPDATE account SET balance = 5 WHERE id = 2");
    kit_checkpoint(k);

    assert_int_equal(ask(&c, "SELECT balance FROM account WHERE id = 2"), FAILED);
    assert_int_equal(c.stream.failure, STREAM_CHANGED);
    open_transaction_free(c.transaction);
}

KIT_TEST(a_commit_does_nothing_after_a_table_has_changed, open_bank)
{
    struct client c = begin(k->s, true);
    ask(&c, "UPDATE account SET balance = 99 WHERE id = 1");
    struct buf command = commit(&c);

    RUN(k, "UPDATE account SET balance = 5 WHERE id = 1");

    expect_answer(k, command, "failed ...have changed...");
    expect_read(k, "SELECT balance FROM account WHERE id = 1", "... | 5");
}

/* ---- all at once ---- */

struct torture {
    struct store *s;
    _Atomic(struct buf *) commit; /* waits for the apply thread */
    atomic_uint checkpoints, whole_reads;
    atomic_bool over;
};

static void *checkpoint(void *arg)
{
    struct torture *t = arg;
    struct store_snapshot snapshot;
    uint64_t index;
    struct error e;

    while (!t->over) {
        CHECK(checkpointer_run(store_checkpointer(t->s), &index, &e) == 0);
        if (++t->checkpoints % 8 == 0) {
            int rc = checkpointer_hold(store_checkpointer(t->s), true, &snapshot, &e);
            CHECK(rc == 0 || rc == Q_BUSY);
            checkpointer_release(store_checkpointer(t->s));
        }
    }
    return NULL;
}

/* A forced checkpoint may take the snapshot away. */
static bool reads(struct client *c, const char *sql, int64_t expected)
{
    int64_t value = ask(c, sql);

    CHECK(value == expected || (value == FAILED && c->stream.failure == STREAM_CHANGED));
    return value == expected;
}

static void *read_all(void *arg)
{
    struct torture *t = arg;

    while (!t->over) {
        struct client c = begin(t->s, false);
        int64_t commits = ask(&c, "SELECT count(*) FROM journal");

        CHECK(commits != FAILED);
        t->whole_reads +=
            reads(&c, "SELECT sum(balance) FROM account", SUM) &&
            reads(&c, "SELECT count(DISTINCT value) FROM quorate_kv", 1) &&
            reads(&c, "SELECT balance - 100 FROM account WHERE id = 0", commits * (ACCOUNTS - 1));
        open_transaction_free(c.transaction);
    }
    return NULL;
}

/* A writer that has read keys cannot commit after they have changed, so this one rolls back. */
static void read_keys_after_a_write(struct torture *t)
{
    struct client c = begin(t->s, true);

    CHECK(ask(&c, "INSERT INTO journal VALUES (zeroblob(300000))") == 0);
    CHECK(ask(&c, "SELECT count(DISTINCT value) FROM quorate_kv") == 1);
    open_transaction_free(c.transaction);
}

/* Only keys change meanwhile, so the transaction must never fail. */
static void move_money(struct torture *t, int64_t commits)
{
    struct client c = begin(t->s, true);

    CHECK(ask(&c, "SELECT count(*) FROM journal") == commits);
    CHECK(ask(&c, "UPDATE account SET balance = balance - 1") == 0);
    CHECK(ask(&c, "SAVEPOINT s; DELETE FROM account; INSERT INTO journal VALUES (zeroblob(3000000))") == 0);
    CHECK(ask(&c, "ROLLBACK TO s; INSERT INTO journal VALUES (randomblob(9000))") == 0);
    CHECK(ask(&c, "UPDATE account SET balance = balance + 300 WHERE id = 0") == 0);
    CHECK(ask(&c, "SELECT sum(balance) FROM account") == SUM);
    struct buf command = commit(&c);
    for (t->commit = &command; t->commit != NULL;) {
        sched_yield();
    }
}

static void *write_all(void *arg)
{
    struct torture *t = arg;

    for (int64_t i = 0; i < COMMITS || t->checkpoints < COMMITS || t->whole_reads < COMMITS; i++) {
        read_keys_after_a_write(t);
        move_money(t, i);
    }
    t->over = true;
    return NULL;
}

/* One entry gives all keys the same value. */
static void put_keys(struct kit *k, unsigned round)
{
    char value[VALUE_BYTES + 1] = "";

    memset(value, 'a' + (int)(round % 26), VALUE_BYTES - round % 1000);
    for (unsigned i = 0; i < KEYS; i++) {
        kit_add(k, put_command("test", (char[]){(char)('0' + i), '\0'}, value, KV_ALWAYS, 0));
    }
    kit_apply(k);
}

KIT_TEST(transactions_keep_their_snapshots_beside_a_writer_of_keys_and_checkpoints, open_bank)
{
    void *(*const work[2 + READERS])(void *) = {checkpoint, write_all, read_all, read_all};
    struct torture t = {.s = k->s};
    pthread_t threads[2 + READERS];

    for (unsigned i = 0; i < 2 + READERS; i++) {
        assert_int_equal(pthread_create(&threads[i], NULL, work[i], &t), 0);
    }
    for (unsigned round = 0; !t.over; round++) {
        put_keys(k, round);
        if (t.commit != NULL) {
            kit_answer(k, *t.commit);
            t.commit = NULL;
        }
    }
    for (unsigned i = 0; i < 2 + READERS; i++) {
        pthread_join(threads[i], NULL);
    }

    expect_read(k,
                "SELECT sum(balance), max(balance) = 100 + 299 * (SELECT count(*) FROM journal) FROM account",
                "... | 30000,1");
    expect_read(k, "PRAGMA integrity_check", "... | 'ok'");
}

enum { SMALL_MEMORY = 1024 * 1024 }; /* less than the accounts take */

static void open_bank_with_small_cache(struct kit *k)
{
    open_bank(k);
    k->config.cache_bytes = 256 * 1024;
    kit_reopen(k);
}

KIT_TEST(only_a_migration_may_change_more_pages_than_fit_into_its_memory, open_bank_with_small_cache)
{
    struct client c = begin_within(k->s, true, SMALL_MEMORY);
    assert_int_equal(ask(&c, "INSERT INTO journal VALUES (zeroblob(600000)), (zeroblob(600000))"), FAILED);
    assert_int_equal(c.stream.failure, STREAM_TOO_MUCH_MEMORY);
    open_transaction_free(c.transaction);

    c = begin_within(k->s, true, SMALL_MEMORY);
    ask(&c,
        "CREATE TABLE new (id INTEGER PRIMARY KEY, filler, balance); INSERT INTO new SELECT * FROM account");
    ask(&c, "SAVEPOINT s; UPDATE new SET balance = 0 WHERE id < 99; ROLLBACK TO s; UPDATE new SET balance = "
            "balance + 1");
    assert_int_equal(ask(&c, "DROP TABLE account; ALTER TABLE new RENAME TO account"), 0);
    assert_int_equal(ask(&c, "SELECT sum(balance) FROM account"), SUM + ACCOUNTS);
    assert_in_range(open_transaction_status(c.transaction).disk_bytes, 2 * ACCOUNTS * 4096, UINT32_MAX);
    expect_read(k, "SELECT sum(balance) FROM account", "rows ... | 30000");

    kit_answer(k, commit(&c));
    expect_read(k, "SELECT sum(balance) FROM account", "rows ... | 30300");
}

KIT_TEST(a_write_that_scans_a_large_table_makes_a_migration, open_bank_with_small_cache)
{
    struct client c = begin_within(k->s, true, SMALL_MEMORY);
    assert_int_equal(ask(&c, "UPDATE account SET balance = 7 WHERE id = 1; SELECT sum(balance) FROM account"),
                     SUM - 93);
    assert_false(open_transaction_migrates(c.transaction));

    assert_int_equal(ask(&c, "UPDATE account SET balance = 7"), 0);

    assert_true(open_transaction_migrates(c.transaction));
    open_transaction_free(c.transaction);
}

KIT_TEST(a_migration_rolls_back_more_pages_than_fit_into_its_memory, open_bank_with_small_cache)
{
    struct client c = begin_within(k->s, true, SMALL_MEMORY);
    assert_int_equal(ask(&c, "CREATE TABLE new (x); UPDATE account SET balance = 1"), 0);
    assert_int_equal(ask(&c, "SAVEPOINT s; UPDATE account SET balance = 7"), 0);

    assert_int_equal(ask(&c, "UPDATE account SET balance = json(iif(id < 299, 9, '{'))"), FAILED);
    assert_int_equal(ask(&c, "SELECT sum(balance) FROM account"), 7 * ACCOUNTS);
    assert_int_equal(ask(&c, "ROLLBACK TO s; SELECT sum(balance) FROM account"), ACCOUNTS);

    kit_answer(k, commit(&c));
    expect_read(k, "SELECT sum(balance) FROM account", "rows ... | 300");
}

KIT_TEST(the_next_transaction_sees_no_page_that_a_migration_has_spilled, open_bank_with_small_cache)
{
    struct client c = begin_within(k->s, true, SMALL_MEMORY);
    assert_int_equal(ask(&c, "CREATE TABLE new (x); UPDATE account SET balance = 7"), 0);
    open_transaction_free(c.transaction);
    RUN(k, "UPDATE account SET balance = 1");

    c = begin(k->s, false);
    assert_int_equal(ask(&c, "SELECT sum(balance) FROM account"), ACCOUNTS);
    open_transaction_free(c.transaction);
}

/* The store's clock is read while an entry is applied. */
struct during_entry {
    struct kit *k;
    bool is_armed;
    int64_t sum;
};

static void *read_and_checkpoint(void *ctx)
{
    struct during_entry *d = ctx;
    struct client c = begin(d->k->s, false);
    uint64_t index;
    struct error e;

    d->sum = ask(&c, "SELECT sum(balance) FROM account");
    open_transaction_free(c.transaction);
    CHECK(checkpointer_run(store_checkpointer(d->k->s), &index, &e) == 0);
    return NULL;
}

static uint64_t wait_for_other_thread(void *ctx)
{
    struct during_entry *d = ctx;
    pthread_t thread;

    if (d->is_armed) {
        d->is_armed = false;
        CHECK(pthread_create(&thread, NULL, read_and_checkpoint, d) == 0 && pthread_join(thread, NULL) == 0);
    }
    return 0;
}

KIT_TEST(neither_a_transaction_nor_a_checkpoint_waits_for_a_long_entry, open_bank)
{
    static struct during_entry d;
    struct buf bytes = {.max = SIZE_MAX}, results = {.max = SIZE_MAX};
    unsigned applied;
    struct error e;

    k->config.elapsed_ns = wait_for_other_thread;
    k->config.ctx = &d;
    kit_reopen(k);
    struct store_entry entry = {.index = kit_position(k).index + 1, .term = k->term, .is_long = true};
    kit_add(k, EXECUTE("UPDATE account SET balance = 7"));
    kit_build(k, entry.index, &bytes);
    entry.p = bytes.data;
    entry.n = bytes.len;

    d = (struct during_entry){.k = k, .is_armed = true};
    assert_int_equal(store_apply_some(k->s, &entry, 1, &results, &applied, &e), 0);

    assert_int_equal(d.sum, SUM);
    assert_int_equal(store_shared(k->s)->shown, entry.index);
    buf_close(&bytes);
    buf_close(&results);
}
