/* key_api: begins the rotation of this node's data key. /status shows the progress. */
#include "http/api/exchange.h"
#include "http/api/refusal.h"
#include "http/api/routes.h"

void key_api_rotate(void *ctx, struct http_request *r)
{
    const struct api_config *config = &((struct api *)ctx)->config;
    struct error e;
    struct buf body;
    struct json j;

    if (config->rotate_key == NULL) {
        refuse_request(r, ERROR_OF(Q_CONFLICT, "the files of this node are plain"));
    } else if (config->rotate_key(config->ctx, &e) != 0) {
        refuse_request(r, &e);
    } else {
        api_begin_json(r, &body, &j);
        js_put_bool(&j, "rotating", true);
        api_respond_json(r, 202, &j);
    }
}
