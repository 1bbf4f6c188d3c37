#include "http/api/deferred.h"

#include <stdlib.h>

#include "http/api/refusal.h"

enum { DEFERRED_MAGIC = 0x434c4931 };

void *deferred_new(size_t size, struct api *api, struct http_request *r, void (*on_timer)(void *x))
{
    struct deferred *x = calloc(1, size);

    if (x != NULL && on_timer != NULL) {
        x->timer = env_timer_new(api->config.env, on_timer, x);
    }
    if (x == NULL || (on_timer != NULL && x->timer == NULL)) {
        free(x);
        if (r != NULL) {
            refuse_request(r, ERROR_OF(Q_NOMEM, "out of memory"));
        }
        return NULL;
    }
    x->magic = DEFERRED_MAGIC;
    x->api = api_hold(api);
    x->http = r;
    x->thread = ENV_READER;
    list_init(&x->link);
    return x;
}

void deferred_on_close(struct deferred *x, void (*close)(void *x))
{
    x->close = close;
    list_push(&x->api->deferred, &x->link);
}

void deferred_cancel_close(struct deferred *x)
{
    list_remove(&x->link);
}

void *deferred_find(const struct api *api, void (*close)(void *x), bool (*fits)(const void *x))
{
    LIST_EACH (&api->deferred, item) {
        struct deferred *x = CONTAINER_OF(item, struct deferred, link);
        if (x->close == close && (fits == NULL || fits(x))) {
            return x;
        }
    }
    return NULL;
}

void deferred_start_timer(struct deferred *x, uint64_t ms)
{
    struct env *env = x->api->config.env;
    env_timer_start(env, x->timer, env_now_us(env) + ms * 1000);
}

static void on_thread(struct env_work *work)
{
    struct deferred *x = deferred_of(CONTAINER_OF(work, struct deferred, work));

    if (x->run(x, &x->failed) == 0) {
        x->failed.code = Q_OK;
    }
}

static void on_done(struct env_work *work)
{
    struct deferred *x = deferred_of(CONTAINER_OF(work, struct deferred, work));

    x->busy = false;
    if (x->api->closed) {
        error_set(&x->failed, Q_CLOSED, "this node is stopping");
    }
    x->done(x, x->failed.code != Q_OK ? &x->failed : NULL);
}

void deferred_run(struct deferred *x, int (*run)(void *x, struct error *e),
                  void (*done)(void *x, const struct error *failed))
{
    x->busy = true;
    x->run = run;
    x->done = done;
    x->work = (struct env_work){.run = on_thread, .done = on_done, .thread = x->thread};
    env_run(x->api->config.env, &x->work);
}

void *deferred_of(void *x)
{
    return CAST(struct deferred, x, DEFERRED_MAGIC);
}

void deferred_free(struct deferred *x)
{
    struct api *api = x->api;

    list_remove(&x->link);
    env_timer_free(api->config.env, x->timer);
    x->magic = 0;
    free(x);
    api_release(api);
}

void deferred_close_all(struct api *api)
{
    struct list *item;

    while ((item = list_pop(&api->deferred)) != NULL) {
        struct deferred *x = CONTAINER_OF(item, struct deferred, link);
        x->close(x);
    }
}
