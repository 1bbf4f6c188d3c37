#include "base/memory_budget.h"

#include <pthread.h>

#include "base/buf.h"
#include "tests/unit/test.h"

enum { KIB = 1024, MIB = 1024 * KIB, BUDGET = 256 * MIB };

struct scene {
    struct buf held;
};

static void open_scene(struct scene *s)
{
    buf_init(&s->held, SIZE_MAX);
    memory_budget_set(BUDGET);
}

static void close_scene(struct scene *s)
{
    buf_close(&s->held);
    memory_budget_set(0);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, open_scene(s), close_scene(s))

/* Returns the most bytes that fit, in whole MiB. */
static uint64_t free_for(enum memory_use use)
{
    uint64_t n = 0;

    while (memory_budget_fits(use, n + MIB)) {
        n += MIB;
    }
    return n;
}

static bool can_grow(enum memory_use use, size_t n)
{
    struct buf b = {.max = SIZE_MAX};
    struct memory_claim claim;

    memory_claim_begin(&claim, use);
    bool has_grown = buf_reserve(&b, n) != NULL;
    buf_close(&b);
    memory_claim_end(&claim);
    assert_int_equal(claim.was_refused, !has_grown);
    return has_grown;
}

SCENE_TEST(clients_leave_a_third_for_a_write_and_that_leaves_some_for_the_log)
{
    assert_true(free_for(MEMORY_BEGIN) < free_for(MEMORY_LARGE));
    assert_true(free_for(MEMORY_LARGE) < free_for(MEMORY_SMALL));
    assert_true(free_for(MEMORY_SMALL) + BUDGET / 3 <= free_for(MEMORY_WRITE) + MIB);
    assert_true(free_for(MEMORY_WRITE) <= BUDGET - 24 * MIB);
}

SCENE_TEST(a_full_budget_refuses_clients_but_not_the_applier_or_a_health_check)
{
    assert_non_null(buf_reserve(&s->held, BUDGET));

    assert_false(can_grow(MEMORY_LARGE, MIB));
    assert_false(can_grow(MEMORY_WRITE, MIB));
    assert_false(memory_budget_can_write(MIB));
    assert_true(can_grow(MEMORY_APPLY, MIB));
    assert_true(memory_budget_admits(0, KIB));
}

SCENE_TEST(a_running_write_takes_nothing_from_the_clients_until_it_ends)
{
    uint64_t before = free_for(MEMORY_LARGE);
    struct memory_claim claim;

    memory_claim_begin(&claim, MEMORY_WRITE);
    assert_non_null(buf_reserve(&s->held, 64 * (size_t)MIB));
    assert_true(free_for(MEMORY_LARGE) + MIB >= before);
    memory_claim_end(&claim);

    assert_true(free_for(MEMORY_LARGE) + 63 * (uint64_t)MIB <= before);
}

SCENE_TEST(clients_have_memory_beside_caches_that_are_larger_than_their_share)
{
    assert_non_null(buf_reserve(&s->held, BUDGET / 2));
    memory_budget_add_own((int64_t)s->held.cap);

    bool fits = memory_budget_fits(MEMORY_BEGIN, MIB);
    memory_budget_add_own(-(int64_t)s->held.cap);
    assert_true(fits);
}

/* A thread publishes its first change at once. */
static void *close_buffer(void *b)
{
    memory_budget_add(1);
    memory_budget_remove(1);
    buf_close(b);
    return NULL;
}

SCENE_TEST(what_short_lived_threads_free_returns_to_the_budget)
{
    uint64_t before = free_for(MEMORY_LARGE);

    for (unsigned i = 0; i < 200; i++) {
        pthread_t thread;

        buf_reserve(&s->held, 30 * (size_t)KIB);
        assert_int_equal(pthread_create(&thread, NULL, close_buffer, &s->held), 0);
        pthread_join(thread, NULL);
    }

    assert_true(free_for(MEMORY_LARGE) + MIB >= before);
}
