/* verify_api: the node recomputes the digest (content hash) of its whole database, and compares it with the
 * stored digest. If they differ, the response names the tables in "differing", and gives the result of
 * comparing with the other members in "verdict". */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cluster/integrity/content_check.h"
#include "http/api/deferred.h"
#include "http/api/refusal.h"
#include "http/api/routes.h"
#include "http/server/request_progress.h"

struct verify {
    struct deferred x;
    struct replica_check check;
};

static const char *const verdicts[] = {
    [REPLICA_CONTENT_RIGHT] = "corrected",
    [REPLICA_CONTENT_WRONG] = "wrong",
    [REPLICA_CONTENT_OPEN] = "undecided",
};

static void verify_api_respond(struct verify *v)
{
    const struct store_check *found = &v->check.found;
    struct buf out;
    struct json j;

    api_begin_json(v->x.http, &out, &j);
    js_put_unsigned(&j, "node", v->x.api->id);
    js_put_unsigned(&j, "index", found->index);
    js_put_hex(&j, "digest", found->digest, sizeof found->digest);
    js_put_bool(&j, "ok", found->ok);
    js_put_string(&j, "differing", found->differing);
    if (!found->ok) {
        js_put_string(&j, "verdict", verdicts[v->check.verdict]);
    }
    api_respond_json(v->x.http, 200, &j);
}

static void on_checked(struct replica_check *check, const struct error *failed)
{
    struct verify *v = deferred_of(CONTAINER_OF(check, struct verify, check));

    if (failed != NULL) {
        refuse_json(v->x.http, 503, failed);
    } else {
        verify_api_respond(v);
    }
    deferred_free(&v->x);
}

static void fill_progress(void *ctx, struct request_progress *p)
{
    const struct verify *v = ctx;

    snprintf(p->stage, sizeof p->stage, "checking node %" PRIu64, v->x.api->id);
    p->bytes = v->check.read_bytes / 2;
    p->total = v->check.database_bytes;
}

/* Applies the operator's decision to "keep" or "discard" this node's data. It is needed when the members'
 * data differs, and no majority can say which is right. */
static void verify_api_judge(struct api *api, struct http_request *r, const char *content)
{
    bool keeps = strcmp(content, "keep") == 0;
    struct error e;
    struct buf body;

    if (!keeps && strcmp(content, "discard") != 0) {
        refuse_json(r, 400, ERROR_OF(Q_INVALID, "content is neither keep nor discard"));
    } else if (replica_resolve_dispute(api->config.replica, keeps, &e) != 0) {
        refuse_json(r, 409, &e);
    } else {
        buf_init(&body, 100);
        buf_printf(&body, "{\"node\":%" PRIu64 ",\"content\":\"%s\"}", api->id, content);
        http_respond(r, 200, API_JSON, &body);
    }
}

void verify_api_handle(void *ctx, struct http_request *r)
{
    const char *content = http_param(r, "content");
    struct verify *v;
    struct error e;

    if (content != NULL) {
        verify_api_judge(ctx, r, content);
        return;
    }
    v = deferred_new(sizeof *v, ctx, r, NULL);
    if (v == NULL) {
        return;
    }
    v->check.done = on_checked;
    request_progress_offer(r, fill_progress, v);
    if (replica_check(v->x.api->config.replica, &v->check, &e) != 0) {
        on_checked(&v->check, &e);
    }
}
