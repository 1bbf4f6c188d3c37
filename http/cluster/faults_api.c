/* faults_api: injects a fault into this node, and lists those in force (node/faults.h). */
#include "http/api/api.h"
#include "http/api/refusal.h"
#include "http/api/routes.h"
#include "stores/json_tree.h"

void faults_api_list(void *ctx, struct http_request *r)
{
    const struct api_config *config = &((struct api *)ctx)->config;
    struct buf body;
    struct json j;

    api_begin_json(r, &body, &j);
    if (config->faults != NULL) {
        config->put_faults(config->faults, &j);
    }
    api_respond_json(r, 200, &j);
}

void faults_api_inject(void *ctx, struct http_request *r)
{
    const struct api_config *config = &((struct api *)ctx)->config;
    size_t n;
    const uint8_t *bytes = http_body(r, &n);
    json_t *body = json_tree_parse(bytes, n, JSON_REJECT_DUPLICATES, NULL);
    const char *text;
    struct error e;

    if (json_unpack(body, "{s:s!}", "fault", &text) != 0) {
        refuse_json(r, 400, ERROR_OF(Q_INVALID, "the body must be JSON such as {\"fault\": \"cut 2\"}"));
    } else if (config->faults == NULL) {
        refuse_json(r, 403, ERROR_OF(Q_DENIED, "this node accepts no faults"));
    } else if (config->inject_fault(config->faults, text, true, &e) != 0) {
        refuse_json(r, e.code == Q_DENIED ? 403 : refusal_status(e.code), &e);
    } else {
        faults_api_list(ctx, r);
    }
    json_decref(body);
}
