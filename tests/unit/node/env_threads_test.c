#include "tests/unit/node/world.h"

#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <time.h>

#include "base/object.h"
#include "env/env_thread.h"

struct job {
    struct env_work work;
    struct world *w;
    unsigned *done;
    unsigned number;
    unsigned *ran; /* counts on the thread; one thread only */
    unsigned ran_as, done_as;
    bool elsewhere, signals_blocked;
    pthread_t loop_thread;
};

static void run_job(struct env_work *work)
{
    struct job *j = CONTAINER_OF(work, struct job, work);
    sigset_t mask;

    j->elsewhere = !pthread_equal(pthread_self(), j->loop_thread);
    pthread_sigmask(SIG_BLOCK, NULL, &mask);
    j->signals_blocked = sigismember(&mask, SIGTERM) == 1;
    if (j->ran != NULL) {
        j->ran_as = (*j->ran)++;
    }
}

static void on_job_done(struct env_work *work)
{
    struct job *j = CONTAINER_OF(work, struct job, work);

    assert_true(pthread_equal(pthread_self(), j->loop_thread));
    j->done_as = (*j->done)++;
}

static void on_left(struct env_work *work)
{
    fail_msg("nothing hangs here");
}

static struct job job_of(struct world *w, enum env_thread thread, unsigned *done)
{
    return (struct job){.work = {.run = run_job, .done = on_job_done, .left = on_left, .thread = thread},
                        .w = w,
                        .done = done,
                        .loop_thread = pthread_self()};
}

WORLD_TEST(work_runs_on_another_thread_and_is_done_on_the_loop)
{
    struct job jobs[ENV_THREADS];
    unsigned done = 0;

    for (unsigned i = 0; i < ENV_THREADS; i++) {
        jobs[i] = job_of(w, (enum env_thread)i, &done);
        env_run(w->env, &jobs[i].work);
    }
    assert_int_equal(done, 0);
    run_until(w, &done, ENV_THREADS);

    for (unsigned i = 0; i < ENV_THREADS; i++) {
        assert_true(jobs[i].elsewhere);
        assert_true(jobs[i].signals_blocked);
    }
}

WORLD_TEST(each_thread_but_the_readers_runs_and_tells_in_order)
{
    enum { JOBS = 1000 };
    static const struct {
        enum env_thread thread;
        const char *name;
    } threads[] = {{ENV_APPLY, "apply"}, {ENV_WORKER, "worker"}, {ENV_SCAN, "scan"}, {ENV_BACKUP, "backup"}};
    static struct job jobs[JOBS];

    for (size_t k = 0; k < sizeof threads / sizeof threads[0]; k++) {
        unsigned done = 0, ran = 0;

        for (unsigned i = 0; i < JOBS; i++) {
            jobs[i] = job_of(w, threads[k].thread, &done);
            jobs[i].ran = &ran;
            env_run(w->env, &jobs[i].work);
        }
        run_until(w, &done, JOBS);

        for (unsigned i = 0; i < JOBS; i++) {
            if (jobs[i].ran_as != i || jobs[i].done_as != i) {
                fail_msg("the %s thread ran job %u as %u, done as %u", threads[k].name, i, jobs[i].ran_as,
                         jobs[i].done_as);
            }
        }
    }
}

/* Work that is counted when it is done. */
struct counted {
    struct env_work work;
    unsigned *done;
};

static void on_counted(struct env_work *work)
{
    (*CONTAINER_OF(work, struct counted, work)->done)++;
}

static struct counted reader_work(void (*run)(struct env_work *work), unsigned *done)
{
    return (struct counted){.work = {.run = run, .done = on_counted, .thread = ENV_READER}, .done = done};
}

struct meeting {
    struct counted counted;
    sem_t *mine, *other;
    bool met;
};

static void meet(struct env_work *work)
{
    struct meeting *m = CONTAINER_OF(work, struct meeting, counted.work);
    struct timespec until;

    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += 10;
    sem_post(m->mine);
    m->met = sem_timedwait(m->other, &until) == 0;
}

WORLD_TEST(readers_run_side_by_side)
{
    sem_t a, b;
    unsigned done = 0;
    sem_init(&a, 0, 0);
    sem_init(&b, 0, 0);
    struct meeting one = {.counted = reader_work(meet, &done)};
    struct meeting two = one;
    one.mine = two.other = &a;
    one.other = two.mine = &b;

    env_run(w->env, &one.counted.work);
    env_run(w->env, &two.counted.work);
    run_until(w, &done, 2);

    assert_true(one.met);
    assert_true(two.met);
    sem_destroy(&a);
    sem_destroy(&b);
}

struct stay {
    struct counted counted;
    sem_t *ran;
};

static void run_stay(struct env_work *work)
{
    sem_post(CONTAINER_OF(work, struct stay, counted.work)->ran);
}

WORLD_TEST(many_reads_begin_while_the_loop_is_busy)
{
    enum { ROUNDS = 50 }; /* in the first, the threads may not have slept yet */
    struct stay work[THREAD_GATHERED_MAX];
    struct timespec until;
    unsigned done;
    sem_t ran;
    sem_init(&ran, 0, 0);
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += 20;

    for (unsigned round = 0; round < ROUNDS; round++) {
        done = 0;
        for (unsigned i = 0; i < THREAD_GATHERED_MAX; i++) {
            work[i] = (struct stay){.counted = reader_work(run_stay, &done), .ran = &ran};
            env_run(w->env, &work[i].counted.work);
        }
        for (unsigned i = 0; i < THREAD_GATHERED_MAX; i++) {
            assert_int_equal(sem_timedwait(&ran, &until), 0); /* the loop does not run meanwhile */
        }
        assert_int_equal(done, 0);
        run_until(w, &done, THREAD_GATHERED_MAX);
    }
    sem_destroy(&ran);
}

/* Work that ends when it may, or at once on the thread for brief work. */
struct lengthy {
    struct counted counted;
    sem_t *begun, *end;
    unsigned runs;
};

static void run_lengthy(struct env_work *work)
{
    struct lengthy *l = CONTAINER_OF(work, struct lengthy, counted.work);

    l->runs++;
    work->again = work->brief_ms > 0;
    if (!work->again) {
        sem_post(l->begun);
        sem_wait(l->end);
    }
}

WORLD_TEST(brief_work_is_done_while_long_work_keeps_all_readers)
{
    enum { READERS = 2, LENGTHY = 5, BRIEF = 20 };
    struct lengthy lengthy[LENGTHY];
    struct job jobs[BRIEF];
    sem_t begun, end;
    unsigned done = 0, lengthy_done = 0, runs = 0;
    sem_init(&begun, 0, 0);
    sem_init(&end, 0, 0);

    for (unsigned i = 0; i < LENGTHY; i++) {
        lengthy[i] = (struct lengthy){
            .counted = reader_work(run_lengthy, &lengthy_done), .begun = &begun, .end = &end};
        env_run(w->env, &lengthy[i].counted.work);
    }
    uv_run(&w->loop, UV_RUN_NOWAIT); /* a pool is woken when the loop is about to wait */
    for (unsigned i = 0; i < READERS; i++) {
        sem_wait(&begun);
    }
    for (unsigned i = 0; i < BRIEF; i++) {
        jobs[i] = job_of(w, ENV_READER, &done);
        env_run(w->env, &jobs[i].work);
    }
    run_until(w, &done, BRIEF);
    assert_int_equal(lengthy_done, 0);

    for (unsigned i = 0; i < LENGTHY; i++) {
        sem_post(&end);
    }
    run_until(w, &lengthy_done, LENGTHY);
    for (unsigned i = 0; i < LENGTHY; i++) {
        runs += lengthy[i].runs;
    }
    assert_true(runs >= LENGTHY && runs <= 2 * LENGTHY);
    sem_destroy(&begun);
    sem_destroy(&end);
}

struct last {
    struct job job;
    sem_t ran;
};

static void run_last(struct env_work *work)
{
    struct job *j = CONTAINER_OF(work, struct job, work);

    run_job(work);
    sem_post(&CONTAINER_OF(j, struct last, job)->ran);
}

WORLD_TEST(ten_thousand_finished_works_come_back_in_one_wake_up)
{
    enum { JOBS = 10000 };
    static struct job jobs[JOBS];
    struct last last;
    unsigned done = 0;
    sem_init(&last.ran, 0, 0);
    last.job = job_of(w, ENV_APPLY, &done);
    last.job.work.run = run_last;

    for (unsigned i = 0; i < JOBS; i++) {
        jobs[i] = job_of(w, ENV_APPLY, &done);
        env_run(w->env, &jobs[i].work);
    }
    env_run(w->env, &last.job.work);
    while (sem_wait(&last.ran) != 0) {
    }
    uv_run(&w->loop, UV_RUN_ONCE);

    assert_true(done >= JOBS);
    run_until(w, &done, JOBS + 1);
    sem_destroy(&last.ran);
}

struct chain {
    struct env_work work;
    struct world *w;
    unsigned left, done;
    bool is_awaited; /* True if it avoids the threads that the end waits for only for a time. */
};

static void run_link(struct env_work *work)
{
    CONTAINER_OF(work, struct chain, work)->left--;
}

static void on_link_done(struct env_work *work)
{
    struct chain *c = CONTAINER_OF(work, struct chain, work);

    assert_int_equal(c->w->closed, 0);
    c->done++;
    if (c->left > 0) {
        unsigned next = c->left % ENV_THREADS;

        c->work.thread = c->is_awaited && env_may_abandon(next) ? ENV_WORKER : next;
        env_run(c->w->env, &c->work);
    }
}

WORLD_TEST(done_may_give_the_same_work_to_another_thread)
{
    struct chain c = {.work = {.run = run_link, .done = on_link_done, .left = on_left}, .w = w, .left = 100};

    env_run(w->env, &c.work);
    run_until(w, &c.done, 100);
}

WORLD_TEST(the_end_waits_for_work_and_for_what_its_done_starts)
{
    struct chain c = {
        .work = {.run = run_link, .done = on_link_done}, .w = w, .left = 50, .is_awaited = true};
    static struct job jobs[100];
    unsigned done = 0;

    for (unsigned i = 0; i < 100; i++) {
        jobs[i] = job_of(w, (enum env_thread)(i % ENV_THREADS), &done);
        env_run(w->env, &jobs[i].work);
    }
    env_run(w->env, &c.work);
    world_close(w);

    assert_int_equal(done, 100);
    assert_int_equal(c.done, 50);
}

struct hanging {
    struct job job;
    sem_t ran, answer, *left;
};

static void run_hanging(struct env_work *work)
{
    struct hanging *h = CONTAINER_OF(CONTAINER_OF(work, struct job, work), struct hanging, job);

    sem_post(&h->ran);
    while (sem_wait(&h->answer) != 0) {
    }
}

/* The env's clock and files can be used to the last. */
static void on_hanging_left(struct env_work *work)
{
    struct hanging *h = CONTAINER_OF(CONTAINER_OF(work, struct job, work), struct hanging, job);
    sem_t *left = h->left;

    assert_true(env_now_us(h->job.w->env) > 0);
    assert_int_equal(env_unlink(h->job.w->env, "/nowhere/file", NULL), Q_NOT_FOUND);
    sem_destroy(&h->ran);
    sem_destroy(&h->answer);
    free(h);
    sem_post(left);
}

WORLD_TEST(a_directory_of_backups_that_hangs_holds_up_neither_work_nor_the_end)
{
    struct hanging *h = calloc(1, sizeof *h);
    unsigned hung = 0, done = 0;
    sem_t left;
    sem_init(&left, 0, 0);
    sem_init(&h->ran, 0, 0);
    sem_init(&h->answer, 0, 0);
    h->left = &left;
    h->job = job_of(w, ENV_BACKUP, &hung);
    h->job.work.run = run_hanging;
    h->job.work.left = on_hanging_left;
    struct job other = job_of(w, ENV_WORKER, &done);

    env_run(w->env, &h->job.work);
    while (sem_wait(&h->ran) != 0) {
    }
    env_run(w->env, &other.work);
    run_until(w, &done, 1);
    world_close(w);

    assert_int_equal(hung, 0);
    sem_post(&h->answer); /* the server is there again */
    while (sem_wait(&left) != 0) {
    }
    assert_int_equal(hung, 0);
    sem_destroy(&left);
}

static void close_now(struct env_work *work)
{
    struct chain *c = CONTAINER_OF(work, struct chain, work);

    c->done++;
    world_end(c->w);
}

WORLD_TEST(the_last_done_may_end_the_env)
{
    struct chain c = {.work = {.run = run_link, .done = close_now, .left = on_left}, .w = w, .left = 1};

    env_run(w->env, &c.work);
    run_until(w, &w->closed, 1);

    assert_int_equal(c.done, 1);
}

TEST_CASE(a_count_of_readers_out_of_range_is_refused)
{
    uv_loop_t loop;
    struct env_uv *u = NULL;
    struct error e;
    uv_loop_init(&loop);

    struct env_uv_config config = {.loop = &loop, .readers = 0};
    assert_int_equal(env_uv_new(&config, &u, &e), Q_INVALID);
    config.readers = ENV_UV_READERS_MAX + 1;
    assert_int_equal(env_uv_new(&config, &u, &e), Q_INVALID);

    assert_string_equal(e.text, "there must be 1 to 16 readers, not 17");
    assert_null(u);
    assert_int_equal(uv_loop_close(&loop), 0);
}

static bool no_threads;

/* The linker puts this between the node and the C library. */
int __real_pthread_create(pthread_t *thread, const pthread_attr_t *attr, void *(*main)(void *), void *arg);
int __wrap_pthread_create(pthread_t *thread, const pthread_attr_t *attr, void *(*main)(void *), void *arg);
int __wrap_pthread_create(pthread_t *thread, const pthread_attr_t *attr, void *(*main)(void *), void *arg)
{
    return no_threads ? EAGAIN : __real_pthread_create(thread, attr, main, arg);
}

TEST_CASE(a_thread_that_cannot_be_had_is_an_error_that_leaves_nothing)
{
    uv_loop_t loop;
    struct env_uv *u = NULL;
    struct error e;
    uv_loop_init(&loop);

    no_threads = true;
    int rc = env_uv_new(&(struct env_uv_config){.loop = &loop, .readers = 1}, &u, &e);
    no_threads = false;

    assert_true(rc == Q_IO || rc == Q_NOMEM);
    assert_says(e.text, "cannot start a thread for quorate-apply");
    assert_null(u);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
}
