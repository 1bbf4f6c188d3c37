/* Three stores get the same random log. A leader first runs each entry speculatively, together with entries
 * that exceed a limit or never reach the log. A follower only applies the log. A third store is reopened
 * before each entry. Results, rows and digests must be the same, and no reader of the leader may see a
 * pending entry. */
#include <inttypes.h>

#include "storage/engine/scanner.h"
#include "tests/lib/apply_entry.h"
#include "tests/unit/storage/generated_sql.h"
#include "tests/unit/storage/kit.h"

enum { FLIGHT_MAX = 6, STEPS = 90, MS = 1000000 };

#define COUNT(array) (sizeof(array) / sizeof(array)[0])
#define NUMBERS      "WITH RECURSIVE n (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n LIMIT 30) "

/* They spill, grow the file, and use feeds and the stores. */
static const char *const large[] = {
    NUMBERS "INSERT INTO wide (a) SELECT randomblob(5000) FROM n",
    NUMBERS "INSERT INTO wide (a) SELECT iif(x < 30, randomblob(5000), NULL) FROM n",
    "UPDATE wide SET a = iif(id < (SELECT max(id) FROM wide), randomblob(3000), NULL)",
    "UPDATE wide SET a = randomblob(4000) WHERE id % 2",
    "DELETE FROM wide WHERE id % 3",
    "DELETE FROM wide",
    "CREATE INDEX by_a ON wide (a)",
    "DROP INDEX by_a",
    "CALL changes.enable('wide')",
    "CALL changes.disable('wide')",
    "CALL queue.put('q', hex(randomblob(9))); CALL queue.take('q')",
    "INSERT INTO wide (a) VALUES (next_id())",
    "PRAGMA cluster_sql_instructions = 100000000",
};

struct totals {
    unsigned pending, refused, discarded, grouped, with_refusals;
};

struct scene {
    uint64_t seed;
    bool is_stateful;
    struct rng r;
    struct kit leader, follower, cold;
    struct kit shown; /* has no store; it shows the results of one entry of the leader */
    /* The entries that have passed their run, and are not applied yet. */
    struct store_entry flight[FLIGHT_MAX];
    struct buf bytes[FLIGHT_MAX];
    unsigned count;
    bool must_apply; /* true if the last of them is not pending */
    struct totals *totals;
};

static bool one_in(struct scene *s, uint64_t n)
{
    return rng_between(&s->r, 1, n) == 1;
}

static struct buf next_command(struct scene *s)
{
    const char key[] = {(char)rng_between(&s->r, 'a', 'd'), '\0'};

    if (one_in(s, 6)) {
        return one_in(s, 3) ? delete_command("ns", key, KV_ALWAYS, 0)
                            : put_command("ns", key, "v", KV_ALWAYS, 0);
    }
    if (one_in(s, 5)) {
        return EXECUTE(large[rng_between(&s->r, 0, COUNT(large) - 1)]);
    }
    if (s->is_stateful) {
        return generated_stateful_command(&s->r);
    }
    const char *first = generated_statement(&s->r, false), *second = generated_statement(&s->r, true);
    return sql_command(COMMAND_SQL_REQUEST, one_in(s, 3) ? COMMAND_TRANSACTION : 0, first, second, NULL);
}

/* Forms the entry that follows those in flight. */
static struct store_entry *form_entry(struct scene *s)
{
    struct kit *k = &s->leader;
    struct buf *bytes = &s->bytes[s->count];
    uint64_t index = kit_position(k).index + s->count + 1;

    while (k->count == 0 || (k->count < 8 && !one_in(s, 3))) {
        struct buf command = next_command(s);

        if (one_in(s, 4)) {
            command_add_key(&command, "", (const char[]){(char)rng_between(&s->r, '0', 'z')}, 1, false);
        }
        kit_add(k, command);
    }
    k->seed = (uint8_t)rng_between(&s->r, 0, UINT8_MAX);
    k->is_long = k->count == 1 && one_in(s, 3);
    buf_clear(bytes);
    kit_build(k, index, bytes);
    kit_begin(k);
    s->flight[s->count] =
        (struct store_entry){.index = index, .term = k->term, .p = bytes->data, .n = bytes->len};
    return &s->flight[s->count];
}

/* Each read of the leader's clock takes a millisecond, so a time limit can stop a run at any place. */
static void run_entry(struct scene *s)
{
    struct speculative_limits limits = kit_wide_limits();
    struct speculative_outcome outcome;
    struct buf refusals = {.max = SIZE_MAX}, *bytes = &s->bytes[s->count];
    struct error e;

    limits.refusals = &refusals;
    if (one_in(s, 6)) {
        limits.write.elapsed_ns = rng_between(&s->r, 1, 60) * MS;
    } else if (one_in(s, 8)) {
        limits.write.bytes = rng_between(&s->r, 1, 100000);
    } else if (one_in(s, 8)) {
        limits.free_bytes = 0;
    }
    must(store_run_speculatively(s->leader.s, form_entry(s), &limits, &outcome, &e), &e);
    buf_put_bytes(bytes, refusals.data, refusals.len);
    s->flight[s->count].p = bytes->data;
    s->flight[s->count].n = bytes->len;
    s->totals->with_refusals += refusals.len > sizeof(uint32_t);
    buf_close(&refusals);
    assert_in_range(outcome.end, SPECULATIVE_PENDING, SPECULATIVE_NOT_ALONE);
    s->totals->pending += outcome.end == SPECULATIVE_PENDING;
    s->totals->refused += outcome.end == SPECULATIVE_REFUSED;
    s->count += outcome.end <= SPECULATIVE_PASSED;
    s->must_apply = outcome.end == SPECULATIVE_PASSED;
}

/* The times in results differ, so their texts are compared. */
static void expect_same(struct scene *s, struct kit *other, const struct store_entry *entry)
{
    const char *name = other == &s->cold ? "cold" : "follower's";
    struct kit *shown = &s->shown;
    struct error e;

    buf_clear(&other->results);
    must(apply_entry(other->s, entry->index, entry->term, entry->p, entry->n, &other->results, &e), &e);
    shown->results = (struct buf){.data = s->leader.results.data + entry->results, .len = entry->results_len};
    struct cursor results = cursor_of(shown->results.data, shown->results.len);
    for (unsigned i = 0; cursor_left(&results) > 0; i++, cursor_blob(&results)) {
        if (strcmp(kit_result(shown, i), kit_result(other, i)) != 0) {
            fail_msg("seed %" PRIu64 ", entry %" PRIu64 ": %s at the leader, %s on the %s store", s->seed,
                     entry->index, shown->shown, other->shown, name);
        }
    }
    const struct store_position position = kit_position(other);
    if (other->results.len != entry->results_len ||
        memcmp(position.digest, entry->after.digest, DIGEST_BYTES) != 0) {
        fail_msg("seed %" PRIu64 ": entry %" PRIu64 " differs on the %s store", s->seed, entry->index, name);
    }
    expect_same_position(&position, &entry->after);
}

static void apply_first(struct scene *s, unsigned count)
{
    unsigned applied = 0;
    struct error e;

    buf_clear(&s->leader.results);
    for (unsigned at = 0; at < count; at += applied) {
        must(store_apply_some(s->leader.s, &s->flight[at], count - at, &s->leader.results, &applied, &e), &e);
        s->totals->grouped += applied - 1;
    }
    for (unsigned i = 0; i < count; i++) {
        const struct buf bytes = s->bytes[0];

        expect_same(s, &s->follower, &s->flight[0]);
        kit_reopen(&s->cold);
        expect_same(s, &s->cold, &s->flight[0]);
        memmove(s->flight, s->flight + 1, sizeof s->flight - sizeof s->flight[0]);
        memmove(s->bytes, s->bytes + 1, sizeof s->bytes - sizeof s->bytes[0]);
        s->bytes[FLIGHT_MAX - 1] = bytes;
    }
    s->count -= count;
    s->must_apply = s->must_apply && s->count > 0;
}

/* The kept digest would not show a page that the page writer has lost. So a reader scans the file. */
static void scan_leader(struct scene *s)
{
    const struct store_position position = kit_position(&s->follower);
    struct store_check found;
    struct error e;

    must(scanner_check(store_scanner(s->leader.s), &found, &e), &e);
    if (!found.ok || found.index != position.index ||
        memcmp(found.digest, position.digest, DIGEST_BYTES) != 0) {
        fail_msg("seed %" PRIu64 ": the leader's file differs at %" PRIu64, s->seed, position.index);
    }
    expect_read(&s->leader, "PRAGMA integrity_check(wide)", "rows integrity_check | 'ok'");
}

static void step(struct scene *s)
{
    if (s->count == FLIGHT_MAX || s->must_apply || (s->count > 0 && one_in(s, 3))) {
        apply_first(s, (unsigned)rng_between(&s->r, 1, s->count));
    } else if (s->count > 0 && one_in(s, 12)) { /* the last entries were not appended */
        s->count = (unsigned)rng_between(&s->r, 0, s->count - 1);
        s->totals->discarded++;
    } else if (one_in(s, 25)) { /* another entry takes the place of the first */
        s->totals->discarded += s->count > 0;
        s->count = 0;
        form_entry(s);
        s->count = 1;
        apply_first(s, 1);
    } else {
        run_entry(s);
    }
    if (one_in(s, 15)) {
        kit_checkpoint(&s->leader);
    }
    if (one_in(s, 10)) {
        scan_leader(s);
    }
}

static void open_store(const struct scene *s, struct kit *k, uint8_t command_version)
{
    kit_open_ticking(k);
    k->config.foreign_keys = s->seed % 4 == 0;
    k->config.cache_bytes = k == &s->leader && s->seed % 3 != 0 ? 64 * 1024 : 0;
    kit_reopen(k);
    k->command_version = command_version;
    RUN(k, "CREATE TABLE wide (id INTEGER PRIMARY KEY, a NOT NULL)");
    if (s->is_stateful) {
        RUN(k, generated_stateful_schema);
    }
}

static void run_seed(uint64_t seed, uint8_t command_version, struct totals *totals)
{
    struct scene s = {.seed = seed, .is_stateful = seed % 2, .totals = totals};

    rng_init(&s.r, seed);
    open_store(&s, &s.leader, command_version);
    open_store(&s, &s.follower, command_version);
    open_store(&s, &s.cold, command_version);
    for (unsigned i = 0; i < FLIGHT_MAX; i++) {
        buf_init(&s.bytes[i], SIZE_MAX);
    }
    for (unsigned i = 0; i < STEPS; i++) {
        step(&s);
    }
    apply_first(&s, s.count);
    scan_leader(&s);
    for (unsigned i = 0; i < FLIGHT_MAX; i++) {
        buf_close(&s.bytes[i]);
    }
    kit_end(&s.leader);
    kit_end(&s.follower);
    kit_end(&s.cold);
}

static uint64_t first_seed = 1, seeds = 6;

static void a_leader_that_runs_speculatively_equals_a_follower_and_a_node_that_has_just_started(void **state)
{
    struct totals totals = {0};

    for (uint64_t seed = first_seed; seed < first_seed + seeds; seed++) {
        run_seed(seed, COMMAND_VERSION_MAX, &totals);
    }
    assert_true(totals.refused > 0 && totals.with_refusals > 0);
    assert_true(totals.pending > 0 && totals.discarded > 0 && totals.grouped > 0);
}

/* Entries of this command version run on the system's SQLite, which has no speculative state. */
static void a_leader_that_rolls_each_run_back_equals_them_too(void **state)
{
    struct totals totals = {0};

    for (uint64_t seed = first_seed; seed < first_seed + seeds; seed += 4) {
        run_seed(seed + seed % 2, COMMAND_VERSION_3, &totals);
    }
    assert_true(totals.refused > 0);
    assert_int_equal(totals.pending, 0);
}

/* Arguments: the first seed, and the number of seeds. */
int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_leader_that_runs_speculatively_equals_a_follower_and_a_node_that_has_just_started),
        cmocka_unit_test(a_leader_that_rolls_each_run_back_equals_them_too),
    };

    first_seed = argc > 1 ? strtoull(argv[1], NULL, 10) : first_seed;
    seeds = argc > 2 ? strtoull(argv[2], NULL, 10) : seeds;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
