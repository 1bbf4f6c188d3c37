/* writes_api: the endpoint that stops a long-running write, given its id. /status lists these writes. */
#include <stdlib.h>

#include "base/word.h"
#include "cluster/replica/replica_long_writes.h"
#include "http/api/admission.h"
#include "http/api/deferred.h"
#include "http/api/params.h"
#include "http/api/refusal.h"
#include "http/api/routes.h"

struct ending {
    struct deferred x;
    struct write_end end;
};

static void on_write_ended(struct write_end *end, const struct error *failed)
{
    struct ending *ending = deferred_of(CONTAINER_OF(end, struct ending, end));
    struct buf body;
    struct json j;

    if (failed != NULL) {
        refuse_change(ending->x.http, failed);
    } else {
        api_begin_json(ending->x.http, &body, &j);
        js_put_unsigned(&j, "ended", end->id);
        api_respond_json(ending->x.http, 200, &j);
    }
    deferred_free(&ending->x);
}

void writes_api_end(void *ctx, struct http_request *r)
{
    struct api *api = ctx;
    struct error e;
    uint64_t id = 0;

    if (!word_number(api_path_rest(r), 1, UINT64_MAX, &id)) {
        error_set(&e, Q_INVALID, "invalid write id \"%s\": must be a number from long_writes in /status",
                  api_path_rest(r));
        refuse_change(r, &e);
        return;
    }
    struct ending *ending = deferred_new(sizeof *ending, api, r, NULL);
    if (ending != NULL) {
        ending->end.id = id;
        ending->end.timeout_ms = params_change_timeout_ms(r, api->config.request_timeout_ms);
        ending->end.done = on_write_ended;
        admission_name_client(r, ending->end.client, sizeof ending->end.client);
        replica_end_write(api->config.replica, &ending->end);
    }
}
