/* vacuum_api: makes the nodes, one at a time, rewrite their database files without unused pages. For a node
 * that is still "running", the answer's "bytes_after" is the size of its new file so far. */

#include "cluster/vacuum/vacuum.h"
#include "http/api/deferred.h"
#include "http/api/exchange.h"
#include "http/api/params.h"
#include "http/api/refusal.h"
#include "http/api/routes.h"

static const char *const state_names[VACUUM_STATES] = {
    [VACUUM_PENDING] = "pending", [VACUUM_RUNNING] = "running", [VACUUM_DONE] = "done",
    [VACUUM_FAILED] = "failed",   [VACUUM_SKIPPED] = "skipped",
};

struct vacuuming {
    struct deferred x; /* the pending HTTP request, with a timer for its timeout */
    struct vacuum_wait wait;
};

static void put_node(struct json *j, const struct vacuum_node *node)
{
    js_begin_object(j);
    js_put_unsigned(j, "node", node->id);
    js_put_string(j, "state", state_names[node->state]);
    js_put_unsigned(j, "bytes_before", node->before);
    js_put_unsigned(j, "bytes_after", node->after);
    js_put_string(j, "reason", node->why);
    js_end_object(j);
}

static void vacuum_api_respond(struct api *api, struct http_request *r, int status)
{
    const struct vacuum_view *view = replica_vacuum_view(api->config.replica);
    struct buf body;
    struct json j;

    api_begin_json(r, &body, &j);
    js_put_bool(&j, "running", view->running);
    js_put_string(&j, "error", view->why);
    js_put_array(&j, "nodes");
    for (unsigned i = 0; i < view->count; i++) {
        put_node(&j, &view->nodes[i]);
    }
    js_end_array(&j);
    api_respond_json(r, status, &j);
}

static void vacuum_api_end(struct vacuuming *v)
{
    replica_forget_vacuum(&v->wait);
    deferred_free(&v->x);
}

static void on_over(struct vacuum_wait *wait, const struct error *failed)
{
    struct vacuuming *v = deferred_of(CONTAINER_OF(wait, struct vacuuming, wait));

    if (failed != NULL) {
        refuse_change(v->x.http, failed);
    } else {
        vacuum_api_respond(v->x.api, v->x.http, 200);
    }
    vacuum_api_end(v);
}

static void on_late(void *x)
{
    struct vacuuming *v = deferred_of(x);

    vacuum_api_respond(v->x.api, v->x.http, 202);
    vacuum_api_end(v);
}

static void on_close(void *x)
{
    struct vacuuming *v = x;

    on_over(&v->wait, ERROR_OF(Q_CLOSED, "the node stops"));
}

static void vacuum_api_begin(struct api *api, struct http_request *r)
{
    struct vacuuming *v = deferred_new(sizeof *v, api, r, on_late);
    struct error e;

    if (v == NULL) {
        return;
    }
    v->wait.done = on_over;
    list_init(&v->wait.link);
    deferred_on_close(&v->x, on_close);
    if (replica_vacuum(api->config.replica, &v->wait, &e) != 0) {
        on_over(&v->wait, &e);
    } else if (!params_flag(r, "wait")) {
        vacuum_api_respond(api, r, 202);
        vacuum_api_end(v);
    } else {
        deferred_start_timer(&v->x, params_duration_ms(r, "timeout", api->config.request_timeout_ms));
    }
}

void vacuum_api_handle(void *ctx, struct http_request *r)
{
    struct api *api = ctx;

    if (http_method(r) == HTTP_METHOD_POST) {
        vacuum_api_begin(api, r);
    } else {
        vacuum_api_respond(api, r, 200);
    }
}
