/* Three nodes apply the same random entries. One restarts and makes checkpoints when it likes;
 * one runs without a break; one lags behind, and applies several entries in one transaction where
 * it can. Whatever the commands do, results, position and digest are the same. */
#include "storage/engine/checkpointer.h"
#include "tests/unit/storage/generated_sql.h"
#include "tests/unit/storage/kit.h"

static void add_sql(struct kit *a, struct kit *b, struct rng *r, bool calm)
{
    const enum command_op ops[] = {COMMAND_SQL_EXECUTE, COMMAND_SQL_REQUEST, COMMAND_SQL_QUERY};
    enum command_op op = ops[rng_between(r, 0, 2)];
    unsigned flags = rng_between(r, 0, 2) == 0 ? COMMAND_TRANSACTION : 0;
    const char *first = generated_statement(r, calm), *second = NULL, *third = NULL;

    if (rng_between(r, 0, 1)) {
        second = generated_statement(r, calm);
        third = rng_between(r, 0, 1) ? generated_statement(r, calm) : NULL;
    }
    kit_add(a, sql_command(op, flags, first, second, third, NULL));
    kit_add(b, sql_command(op, flags, first, second, third, NULL));
}

static void add_kv(struct kit *a, struct kit *b, struct rng *r)
{
    char key[2] = {(char)('a' + rng_between(r, 0, 3)), '\0'};
    enum kv_condition condition = (enum kv_condition)rng_between(r, 0, 3);
    uint64_t version = condition == KV_IF_VERSION ? rng_between(r, 0, 5) : 0;

    if (rng_between(r, 0, 2) > 0) {
        kit_add(a, put_command("ns", key, "value", condition, version));
        kit_add(b, put_command("ns", key, "value", condition, version));
    } else {
        kit_add(a, delete_command("ns", key, condition, version));
        kit_add(b, delete_command("ns", key, condition, version));
    }
}

static bool same_position(const struct store_position *a, const struct store_position *b)
{
    return a->index == b->index && a->term == b->term && a->time_ms == b->time_ms &&
           a->command_version == b->command_version && memcmp(a->digest, b->digest, sizeof a->digest) == 0;
}

static void check_equal(struct kit *a, struct kit *b, uint64_t seed, unsigned step)
{
    struct store_position of_a, of_b;
    struct error e;

    of_a = kit_position(a);
    of_b = kit_position(b);
    if (!same_position(&of_a, &of_b) || a->results.len != b->results.len ||
        memcmp(a->results.data, b->results.data, a->results.len) != 0) {
        fail_msg("seed %llu, entry %u: the two nodes differ", (unsigned long long)seed, step);
    }
    if (store_verify(a->s, &e) || store_verify(b->s, &e)) {
        fail_msg("seed %llu, entry %u: %s", (unsigned long long)seed, step, e.text);
    }
}

/* Entries that the third node has not applied yet, and what they gave on the others. */
enum { BEHIND_MAX = 8 };

struct behind {
    struct kit k;
    struct store_entry entries[BEHIND_MAX];
    struct store_position after[BEHIND_MAX];
    struct buf bytes[BEHIND_MAX], results[BEHIND_MAX];
    unsigned count;
    unsigned shared; /* entries that had no transaction of their own */
};

static void open_behind(struct behind *d, bool foreign_keys)
{
    *d = (struct behind){.count = 0};
    kit_open_file(&d->k);
    d->k.config.foreign_keys = foreign_keys;
    kit_reopen(&d->k);
    for (unsigned i = 0; i < BEHIND_MAX; i++) {
        buf_init(&d->bytes[i], SIZE_MAX);
        buf_init(&d->results[i], SIZE_MAX);
    }
}

static void close_behind(struct behind *d)
{
    for (unsigned i = 0; i < BEHIND_MAX; i++) {
        buf_close(&d->bytes[i]);
        buf_close(&d->results[i]);
    }
    kit_close(&d->k);
}

/* The entry that A is about to apply. */
static void remember_entry(struct behind *d, struct kit *a)
{
    struct store_position before;
    struct buf *bytes = &d->bytes[d->count];

    before = kit_position(a);
    buf_clear(bytes);
    kit_build(a, before.index + 1, bytes);
    d->entries[d->count] =
        (struct store_entry){.index = before.index + 1, .term = a->term, .p = bytes->data, .n = bytes->len};
}

/* ... and has applied. */
static void remember_outcome(struct behind *d, struct kit *a)
{
    struct buf *results = &d->results[d->count];

    buf_clear(results);
    buf_put_bytes(results, a->results.data, a->results.len);
    d->after[d->count++] = kit_position(a);
}

static void catch_up(struct behind *d, uint64_t seed)
{
    unsigned applied = 0;
    struct error e;

    buf_clear(&d->k.results);
    for (unsigned at = 0; at < d->count; at += applied) {
        if (store_apply_some(d->k.s, &d->entries[at], d->count - at, &d->k.results, &applied, &e)) {
            fail_msg("seed %llu: %s", (unsigned long long)seed, e.text);
        }
        d->shared += applied - 1;
    }
    for (unsigned i = 0; i < d->count; i++) {
        const struct store_entry *entry = &d->entries[i];

        if (!same_position(&entry->after, &d->after[i]) || entry->results_len != d->results[i].len ||
            memcmp(d->k.results.data + entry->results, d->results[i].data, entry->results_len) != 0) {
            fail_msg("seed %llu: entry %llu differs when it shares a transaction", (unsigned long long)seed,
                     (unsigned long long)entry->index);
        }
    }
    if (store_verify(d->k.s, &e)) {
        fail_msg("seed %llu: %s", (unsigned long long)seed, e.text);
    }
    d->count = 0;
}

static unsigned run_seed(uint64_t seed)
{
    struct rng r;
    struct kit a, b;
    struct behind late;
    uint64_t index;
    struct error e;

    rng_init(&r, seed);
    kit_open_file(&a);
    kit_open_file(&b);
    open_behind(&late, seed % 2);
    if (seed % 2) {
        a.config.foreign_keys = b.config.foreign_keys = true;
        kit_reopen(&a);
        kit_reopen(&b);
    }
    for (unsigned step = 0; step < 40; step++) {
        unsigned commands = (unsigned)rng_between(&r, 1, step % 2 ? 8 : 1);

        for (unsigned i = 0; i < commands; i++) {
            if (rng_between(&r, 0, 3) == 0) {
                add_kv(&a, &b, &r);
            } else {
                add_sql(&a, &b, &r, step >= 10 && step % 20 >= 10);
            }
        }
        a.seed = b.seed = (uint8_t)rng_between(&r, 0, 255);
        a.budget = b.budget = BATCH_BUDGET_LEAST + 1;
        remember_entry(&late, &a);
        kit_apply(&a);
        remember_outcome(&late, &a);
        kit_apply(&b);
        check_equal(&a, &b, seed, step);
        if (rng_between(&r, 0, 9) == 0) {
            kit_reopen(&a);
        }
        if (rng_between(&r, 0, 9) == 0) {
            must(checkpointer_run(store_checkpointer(a.s), &index, &e), &e);
        }
        if (late.count == BEHIND_MAX || step == 39 || rng_between(&r, 0, 3) == 0) {
            catch_up(&late, seed);
        }
    }
    kit_close(&a);
    kit_close(&b);
    close_behind(&late);
    return late.shared;
}

static void nodes_stay_the_same_whatever_the_entries_restarts_and_transactions(void **state)
{
    const uint64_t *first = *state;
    unsigned shared = 0;

    for (uint64_t seed = *first; seed < *first + 5; seed++) {
        shared += run_seed(seed);
    }
    assert_int_not_equal(shared, 0);
}

static void add_stateful(struct kit *leader, struct kit *cold, struct rng *r)
{
    struct buf command = generated_stateful_command(r), copy = {.max = SIZE_MAX};

    buf_put_bytes(&copy, command.data, command.len);
    kit_add(leader, command);
    kit_add(cold, copy);
}

static void run_stateful_seed(uint64_t seed)
{
    struct kit leader, cold;
    struct behind late;
    struct rng r;

    rng_init(&r, seed);
    kit_open_file(&leader);
    kit_open_file(&cold);
    open_behind(&late, false);
    RUN(&leader, generated_stateful_schema);
    RUN(&cold, generated_stateful_schema);
    RUN(&late.k, generated_stateful_schema);
    for (unsigned step = 0; step < 5 * BEHIND_MAX; step++) {
        while (leader.count == 0 || rng_between(&r, 0, 3) == 0) {
            add_stateful(&leader, &cold, &r);
        }
        leader.seed = cold.seed = (uint8_t)rng_between(&r, 0, 255);
        leader.budget = cold.budget = BATCH_BUDGET_LEAST + 1;
        remember_entry(&late, &leader);
        kit_apply(&leader);
        remember_outcome(&late, &leader);
        kit_reopen(&cold);
        kit_apply(&cold);
        check_equal(&leader, &cold, seed, step);
        if (late.count == BEHIND_MAX) {
            catch_up(&late, seed);
        }
    }
    kit_close(&leader);
    kit_close(&cold);
    close_behind(&late);
}

static void a_node_with_cached_statements_equals_one_that_has_just_started(void **state)
{
    const uint64_t *first = *state;

    for (uint64_t seed = *first; seed < *first + 2; seed++) {
        run_stateful_seed(seed);
    }
}

/* With a number: starts at that seed. */
int main(int argc, char **argv)
{
    uint64_t first = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_prestate(nodes_stay_the_same_whatever_the_entries_restarts_and_transactions, &first),
        cmocka_unit_test_prestate(a_node_with_cached_statements_equals_one_that_has_just_started, &first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
