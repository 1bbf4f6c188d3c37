#include "http/status/status_wait.h"

#include "http/api/deferred.h"
#include "http/api/params.h"
#include "http/api/refusal.h"
#include "http/api/routes.h"
#include "http/status/status_api.h"

struct status_wait {
    struct deferred x;
    uint64_t after, until_us;
    struct replica_wait wait;
};

static void on_close(void *x)
{
    struct status_wait *w = deferred_of(x);

    replica_end_wait(&w->wait);
    refuse_text(w->x.http, 503, ERROR_OF(Q_CLOSED, "this node is stopping"));
    deferred_free(&w->x);
}

static void on_event(struct replica_wait *wait, UNUSED const struct error *failed)
{
    struct status_wait *w = deferred_of(CONTAINER_OF(wait, struct status_wait, wait));
    struct api *api = w->x.api;

    if (status_api_version(api) == w->after && env_now_us(api->config.env) < w->until_us &&
        !http_client_left(w->x.http)) {
        replica_wait(api->config.replica, wait);
        return;
    }
    status_api_respond_status(api, w->x.http);
    deferred_free(&w->x);
}

void status_api_status(void *ctx, struct http_request *r)
{
    struct api *api = ctx;
    uint64_t after = 0, wait_us = 0;
    struct error e;

    if (params_number(r, "after", 0, INT64_MAX, 0, &after, &e) != 0 ||
        (after != 0 && params_wait_us(r, &wait_us, &e) != 0)) {
        refuse_text(r, 400, &e);
        return;
    }
    if (wait_us == 0 || status_api_version(api) != after) {
        status_api_respond_status(api, r);
        return;
    }
    struct status_wait *w = deferred_new(sizeof *w, api, r, NULL);
    if (w != NULL) {
        w->after = after;
        w->until_us = env_now_us(api->config.env) + wait_us;
        w->wait.reached = on_event;
        deferred_on_close(&w->x, on_close);
        replica_wait(api->config.replica, &w->wait);
    }
}

void status_wait_stop(struct api *api)
{
    for (void *w; (w = deferred_find(api, on_close, NULL)) != NULL;) {
        on_close(w);
    }
}
