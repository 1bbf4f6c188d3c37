#include "tests/lib/sim_thread.h"

#include <stdlib.h>

#include "tests/lib/sim.h"
#include "tests/lib/sim_env.h"
#include "tests/lib/sim_fiber.h"

/* One piece of work: waiting -> RUN, again after each sleep -> FINISH (the thread is free again) -> DONE. */
struct sim_work {
    struct event event;
    struct sim_world *world;
    struct env_work *work;
    struct sim_stall stall;  /* from RUN to FINISH */
    struct sim_fiber *fiber; /* if its node lets work sleep: from RUN until it has returned */
    uint64_t spent_us;       /* while it sleeps: that of its world */
    struct list waiting;
    struct list link; /* in world->works */
};

static struct sim_work *running; /* on a fiber; NULL: none */

enum { WAKE_MIN_US = 5, WAKE_MAX_US = 100, RUN_MAX_US = 50 };

static void on_run(struct event *ev);

static void start(struct sim_work *sw)
{
    struct sim_world *w = sw->world;
    event_init(&sw->event, EVENT_RUN, w->node->id, &w->node->running, on_run);
    sched_after(w->sched, &sw->event, sched_random(w->sched, WAKE_MIN_US, WAKE_MAX_US));
}

static void start_next(struct sim_thread *thread)
{
    struct list *next = list_pop(&thread->waiting);
    thread->busy = next != NULL;
    if (next != NULL) {
        start(CONTAINER_OF(next, struct sim_work, waiting));
    }
}

static void work_free(struct sim_work *sw)
{
    sched_cancel(sw->world->sched, &sw->event);
    sim_stall_end(&sw->stall);
    list_remove(&sw->waiting);
    list_remove(&sw->link);
    free(sw);
}

static void on_done(struct event *ev)
{
    struct sim_work *sw = CONTAINER_OF(ev, struct sim_work, event);
    struct env_work *work = sw->work;
    work_free(sw);
    work->impl = NULL;
    work->done(work);
}

static void on_finish(struct event *ev)
{
    struct sim_work *sw = CONTAINER_OF(ev, struct sim_work, event);
    struct sim_world *w = sw->world;
    struct sim_thread *thread = &w->threads[sw->work->thread];
    uint64_t at_us = w->sched->now_us + sched_random(w->sched, WAKE_MIN_US, WAKE_MAX_US);
    sim_stall_end(&sw->stall);
    if (sw->work->thread != ENV_READER) {
        at_us = at_us > thread->last_done_us ? at_us : thread->last_done_us;
        thread->last_done_us = at_us;
        start_next(thread);
    }
    event_init(&sw->event, EVENT_DONE, w->node->id, &w->node->running, on_done);
    sched_at(w->sched, &sw->event, at_us);
}

static void finish_later(struct sim_work *sw)
{
    struct sim_world *w = sw->world;
    bool cached = sw->work->thread == ENV_READER && sim_disk_faults(w->node->disk).readers_cached;
    struct sim_gate *gate = w->spent_us > 0 && !cached ? &w->node->disk_works : NULL;
    event_init(&sw->event, EVENT_FINISH, w->node->id, sw->stall.hangs ? &w->node->file_works : gate,
               on_finish);
    sched_after(w->sched, &sw->event, w->spent_us + sched_random(w->sched, 0, RUN_MAX_US));
}

/* Runs SW until it sleeps or returns. SW may be freed afterwards, if its process has ended. */
static void resume(struct sim_work *sw)
{
    struct sim_world *w = sw->world;
    bool may_abandon = env_may_abandon(sw->work->thread);

    sched_cancel(w->sched, &sw->event);
    w->spent_us = sw->spent_us;
    w->stall = &sw->stall;
    sw->stall.began_us = w->sched->now_us;
    running = sw;
    bool has_returned = sim_fiber_resume(sw->fiber);
    running = NULL;
    w->stall = NULL;
    sw->spent_us = w->spent_us;
    if (!has_returned) {
        return;
    }
    sw->fiber = NULL;
    if (!w->dead) {
        finish_later(sw);
    } else if (!may_abandon) {
        work_free(sw);
    }
}

static void on_wake(struct event *ev)
{
    resume(CONTAINER_OF(ev, struct sim_work, event));
}

static void run_on_fiber(void *work)
{
    ((struct env_work *)work)->run(work);
}

static void on_run(struct event *ev)
{
    struct sim_work *sw = CONTAINER_OF(ev, struct sim_work, event);
    struct sim_world *w = sw->world;
    sim_stall_begin(w, &sw->stall, &sw->event);
    if (w->node->lets_work_sleep) {
        sw->fiber = sim_fiber_new(run_on_fiber, sw->work);
        resume(sw);
        return;
    }
    w->spent_us = 0;
    w->stall = &sw->stall;
    sw->work->run(sw->work);
    w->stall = NULL;
    if (!w->dead) {
        finish_later(sw);
    }
}

void sim_node_let_work_sleep(struct sim_node *node)
{
    node->lets_work_sleep = true;
}

struct sim_node *sim_work_node(void)
{
    return running != NULL ? running->world->node : NULL;
}

void sim_work_sleep(uint64_t us)
{
    struct sim_work *sw = running;
    struct sim_world *w = sw->world;

    if (!w->dead) {
        event_init(&sw->event, EVENT_RUN, w->node->id, &w->node->running, on_wake);
        sched_after(w->sched, &sw->event, us);
    }
    sim_fiber_yield(sw->fiber);
}

static bool wake_all(struct sim_world *w)
{
    bool found = false;

    LIST_EACH_SAFE (&w->works, l) {
        struct sim_work *sw = CONTAINER_OF(l, struct sim_work, link);
        if (sw->fiber != NULL) {
            found = true;
            resume(sw);
        }
    }
    return found;
}

bool sim_node_wake_work(struct sim_node *node)
{
    struct sim_world *w = node->world;

    return w != NULL && wake_all(w);
}

bool sim_node_finish_work(struct sim_node *node)
{
    bool found = false;

    LIST_EACH (&node->dead, l) {
        while (wake_all(CONTAINER_OF(l, struct sim_world, link))) {
            found = true;
        }
    }
    return found;
}

void sim_threads_init(struct sim_world *w)
{
    list_init(&w->works);
    for (unsigned i = 0; i < ENV_THREADS; i++) {
        list_init(&w->threads[i].waiting);
    }
}

void sim_thread_run(struct env *env, struct env_work *work)
{
    struct sim_world *w = sim_world_of(env);
    assert((unsigned)work->thread < ENV_THREADS && (!env_may_abandon(work->thread) || work->left != NULL));
    if (w->dead && !env_may_abandon(work->thread)) {
        return;
    }
    struct sim_thread *thread = &w->threads[work->thread];
    struct sim_work *sw = sim_alloc(sizeof *sw);
    sw->world = w;
    sw->work = work;
    event_init(&sw->event, EVENT_RUN, w->node->id, NULL, on_run);
    list_init(&sw->waiting);
    list_push(&w->works, &sw->link);
    work->impl = sw;
    if (w->dead) {
        return;
    }
    if (work->thread == ENV_READER) {
        start(sw);
        return;
    }
    list_push(&thread->waiting, &sw->waiting);
    if (!thread->busy) {
        start_next(thread);
    }
}

void sim_threads_die(struct sim_world *w)
{
    LIST_EACH_SAFE (&w->works, l) {
        struct sim_work *sw = CONTAINER_OF(l, struct sim_work, link);
        if (env_may_abandon(sw->work->thread) || sw->fiber != NULL) {
            sched_cancel(w->sched, &sw->event);
        } else {
            work_free(sw);
        }
    }
}

void sim_threads_free(struct sim_world *w)
{
    LIST_EACH_SAFE (&w->works, l) {
        struct sim_work *sw = CONTAINER_OF(l, struct sim_work, link);
        struct env_work *work = sw->work;
        assert(sw->fiber == NULL);
        work_free(sw);
        work->left(work);
    }
}
