/* How long a checkpoint and new transactions wait for the open ones. The test plays the clock. */
#include "cluster/disk/drain.h"

#include "tests/unit/test.h"

static struct {
    struct env env;
    struct context context;
    struct drain drain;
    struct env_work work;
    void (*fire)(void *owner);
    uint64_t now_us, due_us;
    bool runs;
} scene;

static uint64_t now_us(struct env *env)
{
    return scene.now_us;
}

static struct env_timer *timer_new(struct env *env, void (*fire)(void *owner), void *owner)
{
    scene.fire = fire;
    return (struct env_timer *)(void *)&scene;
}

static void timer_start(struct env_timer *timer, uint64_t at_us)
{
    scene.due_us = at_us;
}

static void timer_stop(struct env_timer *timer)
{
}

static void run(struct env *env, struct env_work *work)
{
    scene.runs = true;
}

/* One transaction is open. */
static int set_up(void **state)
{
    static const struct env_ops ops = {.now_us = now_us,
                                       .timer_new = timer_new,
                                       .timer_start = timer_start,
                                       .timer_stop = timer_stop,
                                       .run = run};

    memset(&scene, 0, sizeof scene);
    scene.env.ops = &ops;
    scene.context.env = &scene.env;
    scene.drain.context = &scene.context;
    return drain_open(&scene.drain, NULL) != 0 || !drain_enter(&scene.drain, false);
}

static uint64_t checkpoint_wait_ms(bool is_forced)
{
    uint64_t began_us = scene.now_us;

    scene.runs = false;
    drain_run(&scene.drain, &scene.work, is_forced);
    if (!scene.runs) {
        scene.now_us = scene.due_us;
        scene.fire(&scene.drain);
    }
    assert_true(scene.runs);
    drain_done(&scene.drain, &scene.work);
    return (scene.now_us - began_us) / 1000;
}

TEST_CASE_WITH(a_checkpoint_that_would_end_readers_waits_longer_but_not_twice_in_a_row, set_up, NULL)
{
    assert_int_equal(checkpoint_wait_ms(false), DRAIN_WAIT_MS);
    assert_int_equal(checkpoint_wait_ms(false), 0);
    assert_int_equal(checkpoint_wait_ms(true), DRAIN_FORCED_MS);
    assert_int_equal(checkpoint_wait_ms(true), 0);
}

TEST_CASE_WITH(the_transaction_with_the_write_lock_waits_only_for_the_checkpoint_itself, set_up, NULL)
{
    drain_run(&scene.drain, &scene.work, true);
    assert_false(drain_enter(&scene.drain, false));
    assert_true(drain_enter(&scene.drain, true));

    drain_leave(&scene.drain);
    drain_leave(&scene.drain);

    assert_true(scene.runs);
    assert_false(drain_enter(&scene.drain, true));
}
