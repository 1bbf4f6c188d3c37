/* Urgent work runs on the loop's own thread, and the loop goes on if it takes long. */
#include "tests/unit/node/world.h"

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>

#include "base/object.h"

enum { JOBS = 3 };

struct scene;

struct job {
    struct env_work work;
    struct scene *scene;
    bool waits; /* until the timer has fired */
    pthread_t ran_on, done_on;
    unsigned ran_as, done_as;
};

struct scene {
    struct world *w;
    struct env_timer *timer;
    struct job job[JOBS];
    unsigned first; /* jobs that begin before the timer fires; the others begin then */
    atomic_uint ran;
    atomic_bool one_waits;
    unsigned done;
    sem_t fired;
};

static void run_job(struct env_work *work)
{
    struct job *j = CONTAINER_OF(work, struct job, work);

    j->ran_on = pthread_self();
    if (j->waits) {
        atomic_store(&j->scene->one_waits, true);
        sem_wait(&j->scene->fired);
    }
    j->ran_as = atomic_fetch_add(&j->scene->ran, 1);
}

static void on_done(struct env_work *work)
{
    struct job *j = CONTAINER_OF(work, struct job, work);

    j->done_on = pthread_self();
    j->done_as = j->scene->done++;
    if (j->scene->done == JOBS) {
        world_end(j->scene->w);
    }
}

static void submit_jobs(struct scene *s, unsigned from, unsigned to)
{
    for (struct job *j = s->job + from; j < s->job + to; j++) {
        j->scene = s;
        j->work.run = run_job;
        j->work.done = on_done;
        env_run(s->w->env, &j->work);
    }
}

static void on_timer(void *scene)
{
    struct scene *s = scene;

    if (s->job[0].scene == NULL) {
        submit_jobs(s, 0, s->first);
    }
    if (atomic_load(&s->one_waits)) {
        submit_jobs(s, s->first, JOBS);
        sem_post(&s->fired);
    } else if (s->job[0].waits) {
        env_timer_start(s->w->env, s->timer, 0);
    }
}

static void start_timer(void *scene)
{
    struct scene *s = scene;

    env_timer_start(s->w->env, s->timer, 0);
}

/* Until all jobs are done. */
static void play(struct scene *s, void (*fire)(void *scene))
{
    sem_init(&s->fired, 0, 0);
    s->timer = env_timer_new(s->w->env, fire, s);
    env_uv_run_loop(s->w->u, start_timer, s);
    sem_destroy(&s->fired);
}

static struct job urgent(enum env_thread thread)
{
    return (struct job){.work = {.thread = thread, .is_urgent = true}};
}

static void expect_in_order(const struct scene *s)
{
    for (unsigned i = 0; i < JOBS; i++) {
        assert_int_equal(s->job[i].ran_as, i);
        assert_int_equal(s->job[i].done_as, i);
    }
}

WORLD_TEST(urgent_work_wakes_no_thread)
{
    struct scene s = {
        .w = w, .job = {urgent(ENV_APPLY), urgent(ENV_APPLY), urgent(ENV_APPLY)}, .first = JOBS};

    play(&s, on_timer);

    assert_true(pthread_equal(s.job[0].ran_on, pthread_self()));
    expect_in_order(&s);
}

WORLD_TEST(work_that_is_not_urgent_takes_the_work_before_it_to_the_thread)
{
    struct scene s = {
        .w = w, .job = {urgent(ENV_APPLY), {.work.thread = ENV_APPLY}, urgent(ENV_APPLY)}, .first = JOBS};

    play(&s, on_timer);

    for (unsigned i = 0; i < JOBS; i++) {
        assert_false(pthread_equal(s.job[i].ran_on, pthread_self()));
    }
    expect_in_order(&s);
}

WORLD_TEST(the_loop_goes_on_beside_work_that_hangs_and_later_work_waits_for_it)
{
    struct scene s = {
        .w = w, .job = {urgent(ENV_APPLY), urgent(ENV_APPLY), {.work.thread = ENV_APPLY}}, .first = 1};

    s.job[0].waits = true;
    play(&s, on_timer);

    assert_true(pthread_equal(s.job[0].ran_on, pthread_self()));
    assert_true(pthread_equal(s.job[0].done_on, pthread_self()));
    assert_false(pthread_equal(s.job[1].ran_on, pthread_self()));
    expect_in_order(&s);
}

static void post_and_run(struct env_work *work)
{
    run_job(work);
    sem_post(&CONTAINER_OF(work, struct job, work)->scene->fired);
}

static void submit_all(void *scene)
{
    struct scene *s = scene;

    for (unsigned i = 0; i < JOBS; i++) {
        s->job[i].scene = s;
        s->job[i].work.run = i == 1 ? post_and_run : run_job;
        s->job[i].work.done = on_done;
        env_run(s->w->env, &s->job[i].work);
    }
}

WORLD_TEST(work_that_hangs_does_not_hold_up_that_of_another_thread)
{
    struct scene s = {.w = w, .job = {urgent(ENV_APPLY), urgent(ENV_TRANSACTION), urgent(ENV_APPLY)}};

    s.job[0].waits = true;
    play(&s, submit_all);

    assert_int_equal(s.job[1].ran_as, 0);
}

WORLD_TEST(an_urgent_read_wakes_no_reader)
{
    struct scene s = {
        .w = w, .job = {urgent(ENV_READER), urgent(ENV_READER), urgent(ENV_READER)}, .first = JOBS};

    play(&s, on_timer);

    assert_true(pthread_equal(s.job[0].ran_on, pthread_self()));
}

WORLD_TEST(a_read_that_hangs_on_the_loop_holds_up_neither_the_loop_nor_later_reads)
{
    struct scene s = {.w = w, .job = {urgent(ENV_READER), urgent(ENV_READER), urgent(ENV_READER)}};

    s.job[0].waits = true;
    play(&s, submit_all);

    assert_true(pthread_equal(s.job[0].ran_on, pthread_self()));
    assert_false(pthread_equal(s.job[1].ran_on, pthread_self()));
    assert_true(s.job[1].ran_as < s.job[0].ran_as);
}

WORLD_TEST(an_urgent_read_does_not_wait_behind_a_long_statement)
{
    struct scene s = {.w = w, .job = {urgent(ENV_TRANSACTION), urgent(ENV_READER), urgent(ENV_READER)}};

    s.job[0].waits = true;
    play(&s, submit_all);

    assert_true(s.job[1].ran_as < s.job[0].ran_as);
}
