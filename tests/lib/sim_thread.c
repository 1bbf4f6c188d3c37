#include "tests/lib/sim_thread.h"

#include <stdlib.h>

#include "tests/lib/sim_env.h"

/* One piece of work: waiting -> RUN -> FINISH (the thread is free again) -> DONE. */
struct sim_work {
    struct event event;
    struct sim_world *world;
    struct env_work *work;
    struct sim_stall stall; /* from RUN to FINISH */
    struct list waiting;
    struct list link; /* in world->works */
};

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

static void on_run(struct event *ev)
{
    struct sim_work *sw = CONTAINER_OF(ev, struct sim_work, event);
    struct sim_world *w = sw->world;
    w->spent_us = 0;
    w->stall = &sw->stall;
    sim_stall_begin(w, &sw->stall, &sw->event);
    sw->work->run(sw->work);
    w->stall = NULL;
    if (w->dead) {
        return;
    }
    bool cached = sw->work->thread == ENV_READER && sim_disk_faults(w->node->disk).readers_cached;
    struct sim_gate *gate = w->spent_us > 0 && !cached ? &w->node->disk_works : NULL;
    event_init(&sw->event, EVENT_FINISH, w->node->id, sw->stall.hangs ? &w->node->file_works : gate,
               on_finish);
    sched_after(w->sched, &sw->event, w->spent_us + sched_random(w->sched, 0, RUN_MAX_US));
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
        if (env_may_abandon(sw->work->thread)) {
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
        work_free(sw);
        work->left(work);
    }
}
