/* Memory runs out at each allocation of a write in turn, and the same connection then runs it again. A second
 * store, which never lacks memory, is the oracle. ALLOC_STEP is as in alloc_test.c. */
#include <inttypes.h>

#include "storage/engine/private_trial.h"
#include "storage/sql/build.h"
#include "storage/transactions/open_transaction.h"
#include "tests/alloc/failing.h"
#include "tests/lib/apply_entry.h"
#include "tests/unit/storage/kit.h"

enum { STEP = 149, TRIAL_STEP = 2999 /* each opens a connection */, SQL_MAX = 512 };

static const char schema[] =
    "CREATE TABLE big (id INTEGER PRIMARY KEY, b);"
    "CREATE TABLE keyed (k TEXT PRIMARY KEY, b) WITHOUT ROWID;"
    "CREATE TABLE t (id INTEGER PRIMARY KEY, a TEXT UNIQUE, b, c AS (length(b)) STORED, r REAL);"
    "CREATE TABLE child (p REFERENCES t ON DELETE CASCADE, b);"
    "CREATE TABLE followed (k TEXT PRIMARY KEY, b);"
    "CREATE TRIGGER copy AFTER INSERT ON t BEGIN INSERT INTO child VALUES (new.id, zeroblob(3000)); END;"
    "CREATE VIRTUAL TABLE words USING fts5 (w);"
    "CREATE VIRTUAL TABLE boxes USING rtree (id, x0, x1);"
    "INSERT INTO t (id, a) VALUES (1, 'one'); ALTER TABLE big ADD COLUMN added;"
    "CREATE TABLE plain (id INTEGER PRIMARY KEY, b); CALL changes.enable('followed')";

/* Each can run any number of times. The first ones have crashed SQLite. */
enum { KNOWN_WRITES = 2 };
static const char *const writes[] = {
    "REPLACE INTO plain VALUES (0, zeroblob(100000))",
    "REPLACE INTO keyed VALUES ('k', zeroblob(5000))",
    "REPLACE INTO big VALUES (0, randomblob(5000), zeroblob(5000))",
    "UPDATE plain SET b = zeroblob(5000 + random() % 1000)",
    "UPDATE keyed SET b = hex(randomblob(2000))",
    "REPLACE INTO t (id, a, b, r) VALUES (2, hex(randomblob(900)), zeroblob(5000), 1) RETURNING a",
    "INSERT INTO t (id, a) VALUES (1, 'one') ON CONFLICT DO UPDATE SET b = json_array(random(), a)",
    "DELETE FROM child; INSERT INTO child SELECT id, zeroblob(2000) FROM t ORDER BY a",
    "REPLACE INTO followed VALUES (hex(zeroblob(900)), zeroblob(5000))",
    "DELETE FROM words; INSERT INTO words VALUES ('some words ' || random())",
    "REPLACE INTO boxes VALUES (1, 0, abs(random() % 100))",
    "DROP TABLE IF EXISTS made; CREATE TABLE made AS SELECT zeroblob(3000) AS b; CREATE INDEX i ON made (b)",
    "ANALYZE; PRAGMA optimize",
    "CALL kv.put('n', 'k', zeroblob(5000))",
};

struct scene {
    struct kit tried, oracle;
    uint64_t nth, times;
};

/* Returns the next entry of the oracle, with its refusals, and applies it there. */
static struct buf next_entry(struct scene *s, struct buf command)
{
    const struct speculative_limits limits = kit_wide_limits();
    struct kit *k = &s->oracle;
    struct buf entry = {.max = SIZE_MAX};
    struct error e;

    kit_add(k, command);
    assert_in_range(kit_run_speculatively(k, 0, &limits, &entry).end, SPECULATIVE_PENDING,
                    SPECULATIVE_PASSED);
    buf_clear(&k->results);
    must(apply_entry(k->s, kit_position(k).index + 1, k->term, entry.data, entry.len, &k->results, &e), &e);
    assert_null(strstr(kit_result(k, 0), "error"));
    return entry;
}

static int try_to_apply(struct kit *k, const struct buf *entry, struct error *e)
{
    buf_clear(&k->results);
    return apply_entry(k->s, kit_position(k).index + 1, k->term, entry->data, entry->len, &k->results, e);
}

static void expect_as_oracle(struct scene *s, const char *sql)
{
    if (strcmp(kit_result(&s->tried, 0), kit_result(&s->oracle, 0)) != 0 ||
        !kit_equal(&s->tried, &s->oracle)) {
        fail_msg("allocation %" PRIu64 " of %s: \"%s\", and the oracle has \"%s\"", s->nth, sql,
                 s->tried.shown, s->oracle.shown);
    }
}

/* Runs SQL on both stores, with enough memory. */
static void replicate(struct scene *s, const char *sql)
{
    struct buf entry = next_entry(s, EXECUTE(sql));
    struct error e;

    must(try_to_apply(&s->tried, &entry, &e), &e);
    expect_as_oracle(s, sql);
    buf_close(&entry);
}

/* A follower stops at such a failure, and applies the entry after its restart. */
static void apply(struct scene *s, const char *sql)
{
    struct buf entry = next_entry(s, EXECUTE(sql));
    struct error e;

    failing_arm(s->nth, s->times);
    int rv = try_to_apply(&s->tried, &entry, &e);
    failing_disarm();

    if (rv != 0) {
        kit_reopen(&s->tried);
        if (kit_position(&s->tried).index == kit_position(&s->oracle).index) {
            assert_true(kit_equal(&s->tried, &s->oracle));
            buf_close(&entry);
            return;
        }
        must(try_to_apply(&s->tried, &entry, &e), &e);
    }
    expect_as_oracle(s, sql);
    buf_close(&entry);
}

/* A leader refuses the write, and continues. If the run passes, its pages and results are applied. */
static void speculate(struct scene *s, const char *sql)
{
    struct kit *k = &s->tried;
    struct buf entry = {.max = SIZE_MAX}, refusals = {.max = SIZE_MAX};
    struct speculative_limits limits = kit_wide_limits();
    struct speculative_outcome outcome;
    struct store_entry run = {.index = kit_position(k).index + 1, .term = k->term};
    struct error e;

    kit_add(&s->oracle, EXECUTE(sql));
    kit_build(&s->oracle, run.index, &entry);
    buf_clear(&s->oracle.commands);
    s->oracle.count = 0;
    run.p = entry.data;
    run.n = entry.len;
    limits.refusals = &refusals;

    failing_arm(s->nth, s->times);
    int rv = store_run_speculatively(k->s, &run, &limits, &outcome, &e);
    failing_disarm();

    if (rv != 0) {
        fail_msg("allocation %" PRIu64 " of %s stops the leader: %s", s->nth, sql, e.text);
    }
    if (outcome.end == SPECULATIVE_REFUSED) {
        buf_clear(&refusals);
        must(store_run_speculatively(k->s, &run, &limits, &outcome, &e), &e);
    }
    assert_in_range(outcome.end, SPECULATIVE_PENDING, SPECULATIVE_PASSED);
    replicate(s, sql);
    buf_close(&refusals);
    buf_close(&entry);
}

/* A trial run refuses the write, and the next one passes. */
static void try_out(struct scene *s, const char *sql)
{
    const struct trial_limits limits = {
        .write = {.elapsed_ns = UINT64_MAX, .memory = 1 << 28, .bytes = 1 << 28}};
    struct buf command = EXECUTE(sql);
    struct trial trial;
    struct error e;

    failing_arm(s->nth, s->times);
    int rv =
        private_trial_run(store_transactions(s->tried.s), &limits, command.data, command.len, &trial, &e);
    failing_disarm();

    must(rv, &e);
    must(private_trial_run(store_transactions(s->tried.s), &limits, command.data, command.len, &trial, &e),
         &e);
    assert_int_equal(trial.end, TRIAL_PASSED);
    buf_close(&command);
}

/* Returns true if all statements of SQL have succeeded. */
static bool run_in_transaction(struct scene *s, const char *sql, uint64_t nth)
{
    const struct open_transaction_config config = {.command_version = COMMAND_VERSION_MAX,
                                                   .kind = TXN_EXCLUSIVE,
                                                   .bytes_max = 1 << 20,
                                                   .memory_max = 1 << 30};
    struct stream stream = {.phase = STREAM_OPEN};
    struct steps steps = {.bytes.max = SIZE_MAX};
    struct outcome outcome = {.end = OUTCOME_FAILED};
    struct open_transaction *t;
    struct error e;

    must(open_transaction_new(store_transactions(s->tried.s), &config, &t, &e), &e);
    steps_add_script(&steps, 0, kit_cursor(sql));
    for (unsigned round = 0; round < (nth > 0 ? 2 : 1) && stream.phase == STREAM_OPEN; round++) {
        struct stream_run run;

        stream_run_init(&run, &stream, cursor_of(steps.bytes.data, steps.bytes.len), NULL, KEYS_OFF, 1 << 20);
        if (nth > 0 && round == 0) {
            failing_arm(nth, s->times);
        }
        while (open_transaction_run(t, &run, 0, UINT64_MAX) == OPEN_IS_LONG) {
        }
        failing_disarm();
        stream = run.stream;
        for (struct cursor rest = cursor_of(run.outcomes.data, run.outcomes.len);
             outcome_next(&rest, &outcome);) {
        }
        stream_run_close(&run);
    }
    open_transaction_free(t);
    buf_close(&steps.bytes);
    return outcome.end == OUTCOME_DONE && stream.phase == STREAM_OPEN;
}

/* The statement or its transaction fails. The next transaction gets the same connection. */
static void transact(struct scene *s, const char *sql)
{
    run_in_transaction(s, sql, s->nth);

    if (!run_in_transaction(s, sql, 0)) {
        fail_msg("after allocation %" PRIu64 " of %s, the next transaction fails", s->nth, sql);
    }
}

struct way {
    void (*run)(struct scene *s, const char *sql);
    uint64_t times; /* how many allocations fail in a row */
};

static void try_all(void **state)
{
    static struct scene scene;
    const struct way *way = *state;
    const char *option = getenv("ALLOC_STEP");
    struct scene *s = &scene;
    unsigned round = 0;

    s->times = way->times;
    kit_open_file(&s->tried);
    kit_open_file(&s->oracle);
    replicate(s, schema);
    for (size_t i = 0; i < sizeof writes / sizeof writes[0]; i++) {
        uint64_t step = way->run == try_out ? TRIAL_STEP : STEP;
        char sql[SQL_MAX];

        if (option != NULL) {
            step = strtoull(option, NULL, 10) * (step / STEP);
        } else if (i < KNOWN_WRITES && way->run == transact && way->times == 1) {
            step = 1;
        }
        replicate(s, writes[i]);
        s->nth = 0; /* opens the connection, and reads the schema */
        way->run(s, writes[i]);
        s->nth = 1 + i % step;
        do {
            snprintf(sql, sizeof sql, "/* never compiled: %u */ %s", round++, writes[i]);
            way->run(s, sql);
            s->nth += step;
        } while (failing_fired());
    }

    printf("%u runs\n", round);
    assert_true(round > sizeof writes / sizeof writes[0]);
    kit_end(&s->tried);
    kit_end(&s->oracle);
}

int main(int argc, char **argv)
{
    const uint64_t all = UINT64_MAX / 2;
    const struct CMUnitTest tests[] = {
        {"a leader survives a write that lacks memory once", try_all, NULL, NULL,
         &(struct way){speculate, 1}},
        {"a leader survives a write that gets no more memory", try_all, NULL, NULL,
         &(struct way){speculate, all}},
        {"a trial run survives a write that lacks memory once", try_all, NULL, NULL,
         &(struct way){try_out, 1}},
        {"a trial run survives a write that gets no more memory", try_all, NULL, NULL,
         &(struct way){try_out, all}},
        {"a connection survives a transaction that lacks memory once", try_all, NULL, NULL,
         &(struct way){transact, 1}},
        {"a connection survives a transaction that gets no more memory", try_all, NULL, NULL,
         &(struct way){transact, all}},
        {"a follower that lacks memory once stops or has the right rows", try_all, NULL, NULL,
         &(struct way){apply, 1}},
        {"a follower that gets no more memory stops or has the right rows", try_all, NULL, NULL,
         &(struct way){apply, all}},
    };
    if (argc > 1) {
        cmocka_set_test_filter(argv[1]);
    }
    failing_install();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
