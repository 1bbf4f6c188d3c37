/* deferred: a request whose answer waits for the replica, a thread or a timer. An endpoint embeds struct
 * deferred as the first member of its own struct.
 *
 * Each deferred request keeps the api allocated. When the replica has stopped, api->closed is set, and only
 * the api's env may still be used. Threads: loop only. */
#ifndef QUORATE_HTTP_API_DEFERRED_H
#define QUORATE_HTTP_API_DEFERRED_H

#include "base/object.h"
#include "http/api/api.h"

struct deferred {
    OBJECT_MAGIC;
    struct api *api; /* held */
    struct http_request *http;
    struct env_timer *timer; /* NULL: none */
    bool busy;               /* a thread has it: */
    enum env_thread thread;  /* ENV_READER at first */
    /* Private. */
    struct env_work work;
    int (*run)(void *x, struct error *e);
    void (*done)(void *x, const struct error *failed);
    struct error failed;
    struct list link;
    void (*close)(void *x);
};

/* SIZE bytes, zeroed, with the request at their beginning. ON_TIMER(x) NULL: it has no timer. NULL: out of
 * memory, and R, unless it is NULL, has its answer. */
void *deferred_new(size_t size, struct api *api, struct http_request *r, void (*on_timer)(void *x));
/* CLOSE(x) comes, once, when the replica has stopped, unless X was freed. */
void deferred_on_close(struct deferred *x, void (*close)(void *x));
/* The oldest one of API with this CLOSE for which FITS says so (NULL: any); NULL: there is none. */
void *deferred_find(const struct api *api, void (*close)(void *x), bool (*fits)(const void *x));
/* ON_TIMER comes in so many milliseconds. */
void deferred_start_timer(struct deferred *x, uint64_t ms);
/* RUN(x) on its thread, then DONE(x) on the loop. FAILED NULL: RUN returned 0; Q_CLOSED: the replica has
 * stopped meanwhile. */
void deferred_run(struct deferred *x, int (*run)(void *x, struct error *e),
                  void (*done)(void *x, const struct error *failed));
/* The checked pointer. */
void *deferred_of(void *x);
/* R is answered. */
void deferred_free(struct deferred *x);
/* The replica has stopped. */
void deferred_close_all(struct api *api);

#endif
