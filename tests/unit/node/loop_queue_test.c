/* The way into the loop from other threads. */
#include "env/loop_queue.h"

#include <pthread.h>
#include <stdatomic.h>

#include "base/object.h"
#include "tests/unit/test.h"

enum { THREADS = 4, VISITS = 2000 };

struct guest {
    struct loop_queue_item visit;
    struct scene *scene;
    unsigned entered;
    struct guest *brings; /* pushed while this one enters */
    bool closes;          /* the queue, while it enters */
};

struct scene {
    uv_loop_t loop;
    struct loop_queue loop_queue;
    pthread_t home; /* the loop's thread */
    unsigned entered;
    bool closed;
    struct guest guests[THREADS][VISITS];
    atomic_uint pushed, refused;
    struct error e;
};

static void on_enter(struct loop_queue_item *visit)
{
    struct guest *guest = CONTAINER_OF(visit, struct guest, visit);
    struct scene *s = guest->scene;

    assert_true(pthread_equal(pthread_self(), s->home));
    guest->entered++;
    s->entered++;
    if (guest->brings != NULL) {
        assert_int_equal(loop_queue_push(&s->loop_queue, &guest->brings->visit), !s->closed);
    }
    if (guest->closes) {
        s->closed = true;
        loop_queue_close(&s->loop_queue, NULL);
    }
}

static void open_scene(struct scene *s)
{
    assert_int_equal(uv_loop_init(&s->loop), 0);
    assert_int_equal(loop_queue_open(&s->loop_queue, &s->loop, &s->e), 0);
    s->home = pthread_self();
    for (unsigned i = 0; i < THREADS; i++) {
        for (unsigned j = 0; j < VISITS; j++) {
            s->guests[i][j].visit.enter = on_enter;
            s->guests[i][j].scene = s;
        }
    }
}

static void close_scene(struct scene *s)
{
    if (!s->closed) {
        loop_queue_close(&s->loop_queue, NULL);
    }
    uv_run(&s->loop, UV_RUN_DEFAULT);
    loop_queue_destroy(&s->loop_queue);
    assert_int_equal(uv_loop_close(&s->loop), 0);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, open_scene(s), close_scene(s))

/* Pushes a thread's guests until the queue is closed. */
static void *push_all(void *arg)
{
    struct guest *guests = arg;
    struct scene *s = guests->scene;
    for (unsigned i = 0; i < VISITS; i++) {
        if (loop_queue_push(&s->loop_queue, &guests[i].visit)) {
            atomic_fetch_add(&s->pushed, 1);
        } else {
            atomic_fetch_add(&s->refused, 1);
        }
    }
    return NULL;
}

static void start_threads(struct scene *s, pthread_t threads[THREADS])
{
    for (unsigned i = 0; i < THREADS; i++) {
        assert_int_equal(pthread_create(&threads[i], NULL, push_all, s->guests[i]), 0);
    }
}

static void join_threads(pthread_t threads[THREADS])
{
    for (unsigned i = 0; i < THREADS; i++) {
        pthread_join(threads[i], NULL);
    }
}

static void expect_each_once(const struct scene *s)
{
    unsigned entered = 0;
    for (unsigned i = 0; i < THREADS; i++) {
        for (unsigned j = 0; j < VISITS; j++) {
            assert_in_range(s->guests[i][j].entered, 0, 1);
            entered += s->guests[i][j].entered;
        }
    }
    assert_int_equal(entered, s->entered);
}

SCENE_TEST(everybody_enters_once_on_the_loop)
{
    pthread_t threads[THREADS];

    start_threads(s, threads);
    while (s->entered < THREADS * VISITS) {
        uv_run(&s->loop, UV_RUN_ONCE);
    }
    join_threads(threads);

    expect_each_once(s);
    assert_int_equal(s->entered, THREADS * VISITS);
    assert_int_equal(s->refused, 0);
}

SCENE_TEST(visits_of_one_thread_enter_in_order)
{
    for (unsigned i = 0; i < 10; i++) {
        assert_true(loop_queue_push(&s->loop_queue, &s->guests[0][i].visit));
    }
    assert_int_equal(s->entered, 0); /* never inside loop_queue_push() */
    s->guests[0][4].closes = true;
    uv_run(&s->loop, UV_RUN_ONCE);
    assert_int_equal(s->entered, 10); /* all that were pushed before the close run, also behind the closer */
    for (unsigned i = 0; i < 10; i++) {
        assert_int_equal(s->guests[0][i].entered, 1);
    }
}

SCENE_TEST(a_closed_loop_queue_lets_nobody_in)
{
    loop_queue_push(&s->loop_queue, &s->guests[0][0].visit);
    s->closed = true;
    loop_queue_close(&s->loop_queue, NULL);
    assert_int_equal(s->entered, 1); /* it came before */
    assert_false(loop_queue_push(&s->loop_queue, &s->guests[0][1].visit));
    uv_run(&s->loop, UV_RUN_DEFAULT);
    assert_int_equal(s->guests[0][1].entered, 0);
}

SCENE_TEST(who_enters_may_bring_others)
{
    s->guests[0][0].brings = &s->guests[0][1];
    s->guests[0][1].brings = &s->guests[0][2];
    loop_queue_push(&s->loop_queue, &s->guests[0][0].visit);
    while (s->entered < 3) {
        uv_run(&s->loop, UV_RUN_ONCE);
    }
    expect_each_once(s);
}

SCENE_TEST(whoever_was_told_true_enters_although_the_loop_queue_is_closing)
{
    pthread_t threads[THREADS];

    s->guests[0][VISITS / 2].closes = true;
    start_threads(s, threads);
    while (!s->closed) {
        uv_run(&s->loop, UV_RUN_ONCE);
    }
    uv_run(&s->loop, UV_RUN_DEFAULT);
    join_threads(threads);

    expect_each_once(s);
    assert_int_equal(s->entered, s->pushed);
    assert_int_equal(s->pushed + s->refused, THREADS * VISITS);
}
