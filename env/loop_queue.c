#include "env/loop_queue.h"

static void on_wake(uv_async_t *wake)
{
    struct loop_queue *d = wake->data;
    struct list mine, *link;

    pthread_mutex_lock(&d->lock);
    list_take(&mine, &d->visits);
    pthread_mutex_unlock(&d->lock);
    while ((link = list_pop(&mine)) != NULL) {
        struct loop_queue_item *visit = CONTAINER_OF(link, struct loop_queue_item, link);
        visit->enter(visit);
    }
}

int loop_queue_open(struct loop_queue *d, uv_loop_t *loop, struct error *e)
{
    int rv = uv_async_init(loop, &d->wake, on_wake);
    if (rv != 0) {
        return error_set(e, Q_IO, "wake-up handle: %s", uv_strerror(rv));
    }
    d->wake.data = d;
    d->closed = false;
    list_init(&d->visits);
    pthread_mutex_init(&d->sending, NULL);
    pthread_mutex_init(&d->lock, NULL);
    return 0;
}

void loop_queue_close(struct loop_queue *d, uv_close_cb closed)
{
    pthread_mutex_lock(&d->sending);
    d->closed = true;
    pthread_mutex_unlock(&d->sending);
    on_wake(&d->wake);
    uv_close((uv_handle_t *)&d->wake, closed);
}

void loop_queue_destroy(struct loop_queue *d)
{
    pthread_mutex_destroy(&d->lock);
    pthread_mutex_destroy(&d->sending);
}

/* The loop often runs before uv_async_send() has returned, so it must not need a lock that is held then. */
bool loop_queue_push(struct loop_queue *d, struct loop_queue_item *visit)
{
    bool open;

    pthread_mutex_lock(&d->sending);
    open = !d->closed;
    if (open) {
        pthread_mutex_lock(&d->lock);
        list_push(&d->visits, &visit->link);
        pthread_mutex_unlock(&d->lock);
        uv_async_send(&d->wake);
    }
    pthread_mutex_unlock(&d->sending);
    return open;
}
