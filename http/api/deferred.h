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
    struct api *api; /* a counted reference to the API's shared state, from api_hold() */
    struct http_request *http;
    struct env_timer *timer; /* NULL if the request has no timer */
    bool busy;               /* true while deferred_run() is in progress */
    enum env_thread thread;  /* the thread for deferred_run(); ENV_READER by default */
    /* The remaining fields are private to deferred.c. */
    struct env_work work;
    int (*run)(void *x, struct error *e);
    void (*done)(void *x, const struct error *failed);
    struct error failed;
    struct list link;
    void (*close)(void *x);
};

/* Allocates SIZE zeroed bytes that begin with a struct deferred. It has a timer unless ON_TIMER is NULL. If
 * memory runs out, answers the request R (unless NULL) with an error, and returns NULL. */
void *deferred_new(size_t size, struct api *api, struct http_request *r, void (*on_timer)(void *x));
/* Registers CLOSE, which is called once with X when the replica has stopped, unless X is freed first. */
void deferred_on_close(struct deferred *x, void (*close)(void *x));
/* Takes back the callback of deferred_on_close(). */
void deferred_cancel_close(struct deferred *x);
/* Returns the oldest request whose deferred_on_close() callback is CLOSE and that satisfies FITS, or NULL if
 * there is none. A NULL FITS matches any request. */
void *deferred_find(const struct api *api, void (*close)(void *x), bool (*fits)(const void *x));
/* Schedules the ON_TIMER of deferred_new() to run after MS milliseconds. */
void deferred_start_timer(struct deferred *x, uint64_t ms);
/* Calls RUN on the thread that x->thread selects, then DONE on the event loop. DONE's argument FAILED is NULL
 * if RUN returned 0, and has Q_CLOSED if the replica has stopped meanwhile. */
void deferred_run(struct deferred *x, int (*run)(void *x, struct error *e),
                  void (*done)(void *x, const struct error *failed));
/* Returns X after asserting that it is a struct deferred. */
void *deferred_of(void *x);
/* Frees X. It does not answer X's request: the caller does, or passes the request on. */
void deferred_free(struct deferred *x);
/* Calls all callbacks of deferred_on_close(). Call it when the replica has stopped. */
void deferred_close_all(struct api *api);

#endif
