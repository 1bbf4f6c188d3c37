#include "http/api/api.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/percent.h"
#include "base/utf8.h"
#include "cluster/replica/replica_status.h"
#include "stores/waiting.h"

void api_find_address(struct api *api)
{
    struct replica_member own;

    api->id = replica_id(api->config.replica);
    if (replica_member(api->config.replica, api->id, &own)) {
        memcpy(api->address, own.api_address, sizeof api->address);
    }
}

struct api *api_hold(struct api *api)
{
    api->holders++;
    return api;
}

void api_release(struct api *api)
{
    if (--api->holders == 0) {
        waiting_free(api->waiting);
        free(api);
    }
}

void *api_owner(void *api)
{
    return ((struct api *)api)->config.ctx;
}

/* Looks up the leader's member record. Returns false if the URL that the leader advertises is unknown, or
 * contains a space or control character, which is unsafe in an HTTP header. */
static bool find_leader(struct api *api, uint64_t id, struct replica_member *ret_leader)
{
    return replica_member(api->config.replica, id, ret_leader) && ret_leader->api_address[0] != '\0' &&
           utf8_is_plain(ret_leader->api_address, strlen(ret_leader->api_address), false);
}

void api_name_leader(struct api *api, struct http_request *r)
{
    struct replica_member leader;
    struct replica_role role;

    replica_role(api->config.replica, &role);
    if (!role.leads && find_leader(api, role.leader, &leader)) {
        http_set_header(r, "X-Quorate-Leader", leader.api_address);
    }
}

bool api_redirect(struct api *api, struct http_request *r)
{
    struct replica_member leader;
    struct replica_role role;
    char *location;

    replica_role(api->config.replica, &role);
    if (!find_leader(api, role.leader, &leader) ||
        asprintf(&location, "%s%s%s%s", leader.api_address, http_path(r),
                 http_raw_query(r)[0] != '\0' ? "?" : "", http_raw_query(r)) < 0) {
        return false;
    }
    http_set_header(r, "Location", location);
    http_respond(r, 301, NULL, NULL);
    free(location);
    return true;
}

void api_begin_json(const struct http_request *r, struct buf *body, struct json *j)
{
    buf_init(body, API_REPLY_MAX);
    js_init(j, body, http_param(r, "pretty") != NULL);
    js_begin_object(j);
}

void api_respond_json(struct http_request *r, int status, struct json *j)
{
    js_end_object(j);
    http_respond(r, status, API_JSON, j->out);
}

const char *api_path_rest(struct http_request *r)
{
    return http_path(r) + strcspn(http_route_of(r)->path, "{");
}

bool api_read_name(struct http_request *r, size_t max, char *ret_name)
{
    const char *segment = api_path_rest(r);
    size_t n = strlen(segment);
    char decoded[3 * API_NAME_MAX]; /* each byte of the name may be encoded as %XX */

    assert(max <= API_NAME_MAX);
    if (n > 3 * max || !percent_decode(segment, n, decoded, &n) || n == 0 || n > max ||
        memchr(decoded, '\0', n) != NULL || !utf8_valid(decoded, n)) {
        return false;
    }
    memcpy(ret_name, decoded, n);
    ret_name[n] = '\0';
    return true;
}
