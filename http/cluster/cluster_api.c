/* cluster_api: the endpoints that list and change the members, and transfer leadership. Any node accepts a
 * change; the Raft log decides it, and the leader carries it out.
 *
 * A change answers 202 {"index":N,"done":false} when it is decided. With `wait` it answers 200, "done":true,
 * when it is done, or 202 if it is not after `timeout`; the change continues then. A change that is already
 * in place succeeds. A transfer of leadership answers in the same way, with "leader":N in place of the index;
 * but with `wait` it fails if no other member leads in time. rqlite's /remove and /leader answer with a
 * status alone. */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/word.h"
#include "cluster/membership/changes.h"
#include "cluster/replica/member_status.h"
#include "cluster/replica/peer_call.h"
#include "env/address.h"
#include "http/api/deferred.h"
#include "http/api/exchange.h"
#include "http/api/params.h"
#include "http/api/refusal.h"
#include "http/api/routes.h"
#include "http/cluster/member_list.h"
#include "stores/json_tree.h"

enum {
    LOOK_MS = 10,
    CHANGE_PATIENCE_MS = 1000, /* longest wait for a leader; an election takes less */
};

/* A pending membership change or transfer of leadership. The leader first accepts or refuses it. If the
 * request has the parameter `wait`, a timer then polls until the change is complete. */
struct change {
    struct deferred x;
    bool plain; /* true if the answer has rqlite's form */
    uint64_t deadline_us;
    struct replica_change change;
    bool transfers; /* true for a transfer of leadership, false for a membership change */
    struct peer_call call;
    uint64_t to;     /* the id of the requested leader; 0: any */
    uint64_t leader; /* the id of the old leader; after the transfer of leadership, of the new one */
};

/* ---- responses to cluster changes ---- */

/* Answers a request to change the cluster: 200 if DONE, or else 202. INDEX is the change's log index, or NULL
 * for a transfer of leadership. LEADER is the new leader's id, or 0. */
static void cluster_api_respond(struct http_request *r, bool done, const uint64_t *index, uint64_t leader)
{
    struct buf body;
    struct json j;

    api_begin_json(r, &body, &j);
    if (index != NULL) {
        js_put_unsigned(&j, "index", *index);
    }
    js_put_bool(&j, "done", done);
    if (leader != 0) {
        js_put_unsigned(&j, "leader", leader);
    }
    api_respond_json(r, done ? 200 : 202, &j);
}

static void respond_to_handover(struct http_request *r, bool done, bool keeps_role)
{
    struct buf body;
    struct json j;

    api_begin_json(r, &body, &j);
    js_put_bool(&j, "done", done);
    js_put_bool(&j, "keeps_role", keeps_role);
    api_respond_json(r, done ? 200 : 202, &j);
}

static void succeed(struct change *c, bool done)
{
    if (c->plain) {
        http_respond(c->x.http, 200, NULL, NULL);
    } else if (c->transfers) {
        cluster_api_respond(c->x.http, done, NULL, done ? c->leader : 0);
    } else if (c->change.verb == REPLICA_HANDOVER) {
        respond_to_handover(c->x.http, done, c->change.member == 0);
    } else {
        cluster_api_respond(c->x.http, done, &c->change.index, 0);
    }
    deferred_free(&c->x);
}

static int plain_status(const struct change *c, enum error_code code)
{
    if (c->transfers) {
        return code == Q_NOT_FOUND || code == Q_INVALID ? 400 : 503;
    }
    return code == Q_CONFLICT ? 409 : refusal_status(code);
}

static void cluster_api_fail(struct change *c, const struct error *why)
{
    if (!c->plain) {
        refuse_change(c->x.http, why);
    } else {
        refuse_text(c->x.http, plain_status(c, why->code), why);
    }
    deferred_free(&c->x);
}

/* ---- waiting for a membership change or a transfer of leadership ---- */

static void on_close(void *x)
{
    struct change *c = x;

    if (c->transfers) {
        cluster_api_fail(c, ERROR_OF(Q_CLOSED, "this node is stopping"));
    } else {
        succeed(c, false);
    }
}

static void on_look(void *x)
{
    struct change *c = deferred_of(x);
    struct replica_status status;
    bool done;

    replica_status(c->x.api->config.replica, &status);
    done = c->transfers ? status.leader != 0 && status.leader != c->leader
                        : member_status_shows(&status, &c->change);
    if (!done && env_now_us(c->x.api->config.env) < c->deadline_us) {
        deferred_start_timer(&c->x, LOOK_MS);
    } else if (!done && c->transfers) {
        cluster_api_fail(c, ERROR_OF(Q_TIMEOUT, "timeout: no other leader is known yet"));
    } else if (c->transfers && c->to != 0 && status.leader != c->to) {
        struct error why;

        error_set(&why, Q_CONFLICT, "member %" PRIu64 " was elected instead of member %" PRIu64 ": try again",
                  status.leader, c->to);
        cluster_api_fail(c, &why);
    } else {
        c->leader = status.leader;
        succeed(c, done);
    }
}

static void decided(struct change *c, const struct error *failed)
{
    if (failed != NULL) {
        cluster_api_fail(c, failed);
    } else if (c->x.timer == NULL) {
        succeed(c, false);
    } else if (c->x.api->closed) {
        on_close(c);
    } else {
        deferred_on_close(&c->x, on_close);
        on_look(c);
    }
}

static void on_decided(struct replica_change *change, const struct error *failed)
{
    decided(deferred_of(CONTAINER_OF(change, struct change, change)), failed);
}

static void on_asked(struct peer_call *call, const struct error *failed)
{
    decided(deferred_of(CONTAINER_OF(call, struct change, call)), failed);
}

static bool is_abandoned(const struct replica_change *change)
{
    return http_client_left(CONTAINER_OF(change, const struct change, change)->x.http);
}

/* Allocates the state of a request that changes the cluster. If out of memory, answers R with an error and
 * returns NULL. */
static struct change *change_new(struct api *api, struct http_request *r, bool waits, bool plain)
{
    struct change *c = deferred_new(sizeof *c, api, r, waits ? on_look : NULL);

    if (c != NULL) {
        c->plain = plain;
        c->deadline_us = env_now_us(api->config.env) +
                         params_duration_ms(r, "timeout", api->config.request_timeout_ms) * 1000;
    }
    return c;
}

/* Submits the member change that the public fields of CHANGE describe, and answers R later. */
static void cluster_api_begin(struct api *api, struct http_request *r, const struct replica_change *change,
                              bool plain)
{
    struct change *c = change_new(api, r, params_flag(r, "wait") && !plain, plain);

    if (c != NULL) {
        c->change = *change;
        c->change.timeout_ms = params_change_timeout_ms(r, api->config.request_timeout_ms);
        c->change.patience_ms = CHANGE_PATIENCE_MS;
        c->change.abandoned = is_abandoned;
        c->change.done = on_decided;
        replica_change_member(api->config.replica, &c->change);
    }
}

/* Transfers leadership from LEADER to member TO, or to any member if TO is 0. */
static void transfer(struct api *api, struct http_request *r, uint64_t to, uint64_t leader, bool plain)
{
    struct change *c = change_new(api, r, params_flag(r, "wait"), plain);

    if (c != NULL) {
        c->transfers = true;
        c->to = to;
        c->leader = leader;
        c->call.timeout_ms = params_change_timeout_ms(r, api->config.request_timeout_ms);
        c->call.done = on_asked;
        replica_transfer(api->config.replica, to, &c->call);
    }
}

/* ---- parsing requests ---- */

/* The actions on a member, selected by the path members/ID/NAME. */
static const struct verb {
    const char *name; /* the last segment of the path members/ID/NAME; NULL for the path members/ID */
    enum replica_verb verb;
} verbs[] = {
    {NULL, REPLICA_REMOVE},         {"promote", REPLICA_PROMOTE}, {"demote", REPLICA_DEMOTE},
    {"move", REPLICA_MOVE},         {"replace", REPLICA_REPLACE}, {"auto", REPLICA_AUTO},
    {"handover", REPLICA_HANDOVER},
};

/* Parses TEXT, which may be NULL, as a decimal member id of at least 1, with nothing after it. */
static bool read_id(const char *text, uint64_t *ret_id)
{
    return word_number(text, 1, INT64_MAX, ret_id);
}

/* Parses REST, the URL path after .../members ("", /ID or /ID/VERB), into the membership change that it
 * requests. */
static int find_change(const char *rest, struct replica_change *ret_change, struct error *e)
{
    const struct verb *verb = NULL;
    char text[24];
    uint64_t id;

    if (*rest == '\0') {
        *ret_change = (struct replica_change){.verb = REPLICA_ADD};
        return 0;
    }
    size_t n = strcspn(++rest, "/");
    const char *name = rest[n] != '\0' ? rest + n + 1 : NULL;

    for (unsigned i = 0; i < sizeof verbs / sizeof verbs[0]; i++) {
        const char *own = verbs[i].name;
        if (name == NULL || own == NULL ? name == own : strcmp(name, own) == 0) {
            verb = &verbs[i];
        }
    }
    if (verb == NULL) {
        return error_set(
            e, Q_NOT_FOUND, "unknown member action \"%s\"%s", name,
            name == NULL || name[0] == 0
                ? ""
                : " (known: promote, demote, auto, handover, move, replace; to remove a member use DELETE)");
    }
    snprintf(text, sizeof text, "%.*s", (int)(n < sizeof text ? n : sizeof text), rest);
    if (n >= sizeof text || !read_id(text, &id)) {
        return error_set(e, Q_INVALID, "invalid member id \"%s\": must be a number from 1", text);
    }
    *ret_change = (struct replica_change){.id = id, .verb = verb->verb};
    return 0;
}

/* Where to store the fields parsed from a JSON request body. A NULL pointer forbids that field. */
struct fields {
    const char *number; /* the name of the JSON field that has the member id */
    uint64_t *id;
    /* A buffer of PEERS_ADDRESS_MAX + 1 bytes that receives the member's address from the request. */
    char *address;
};

/* Reads a member id from a JSON number, or from a string, as in rqlite's answers. */
static bool read_id_value(const json_t *value, uint64_t *ret_id)
{
    if (json_is_integer(value) && json_integer_value(value) > 0) {
        *ret_id = (uint64_t)json_integer_value(value);
        return true;
    }
    return read_id(json_string_value(value), ret_id);
}

static int read_field(const char *key, const json_t *value, const struct fields *to, struct error *e)
{
    const char *text = json_string_value(value);

    if (to->number != NULL && strcmp(key, to->number) == 0) {
        return read_id_value(value, to->id)
                   ? 0
                   : error_set(e, Q_INVALID, "\"%s\" must be the id of a member, a number from 1", key);
    }
    if (to->address == NULL || strcmp(key, "address") != 0) {
        return error_set(e, Q_INVALID, "unknown field \"%s\"", key);
    }
    if (text == NULL || strlen(text) > PEERS_ADDRESS_MAX) {
        return error_set(e, Q_INVALID, "\"address\" is not a text of at most %d bytes", PEERS_ADDRESS_MAX);
    }
    snprintf(to->address, PEERS_ADDRESS_MAX + 1, "%s", text);
    return address_dialable(text, e);
}

/* An empty body has no fields. */
static int read_body(const struct http_request *r, const struct fields *to, struct error *e)
{
    size_t n;
    const uint8_t *body = http_body(r, &n);
    json_t *root, *value;
    json_error_t where;
    const char *key;
    int rv = 0;

    if (n == 0) {
        return 0;
    }
    root = json_tree_parse(body, n, JSON_REJECT_DUPLICATES, &where);
    if (!json_is_object(root)) {
        rv = error_set(e, Q_INVALID, "the body is not a JSON object%s%s", root == NULL ? ": " : "",
                       root == NULL ? where.text : "");
    }
    json_object_foreach(root, key, value)
    {
        if (rv == 0) {
            rv = read_field(key, value, to, e);
        }
    }
    json_decref(root);
    return rv;
}

/* Returns the name of the JSON field that has the new member's id in a request for CHANGE, or NULL if CHANGE
 * adds no member. */
static const char *id_field_of(const struct replica_change *change)
{
    switch (change->verb) {
    case REPLICA_ADD: return "id";
    case REPLICA_REPLACE: return "with";
    default: return NULL;
    }
}

static int read_change(const struct http_request *r, struct replica_change *change, struct error *e)
{
    bool adds = change->verb == REPLICA_ADD, needs_address = adds || change->verb == REPLICA_MOVE;
    struct fields to = {
        .number = id_field_of(change),
        .id = adds ? &change->id : &change->with,
        .address = needs_address ? change->address : NULL,
    };

    TRY(read_body(r, &to, e));
    if ((adds && change->id == 0) || (needs_address && change->address[0] == '\0')) {
        return error_set(e, Q_INVALID, "the body must be {%s\"address\":\"host:port\"}",
                         adds ? "\"id\":N," : "");
    }
    if (change->with == change->id) {
        return error_set(e, Q_INVALID, "member %" PRIu64 " cannot take its own place", change->id);
    }
    return 0;
}

void cluster_api_change(void *ctx, struct http_request *r)
{
    struct replica_change change;
    struct error e;
    int rv = find_change(http_path(r) + strlen("/v1/cluster/members"), &change, &e);

    if (rv == 0 &&
        http_method(r) != (change.verb == REPLICA_REMOVE ? HTTP_METHOD_DELETE : HTTP_METHOD_POST)) {
        http_respond(r, 405, NULL, NULL);
    } else if (rv != 0 || read_change(r, &change, &e) != 0) {
        refuse_change(r, &e);
    } else {
        cluster_api_begin(ctx, r, &change, false);
    }
}

/* The body {"to":N} names the new leader. Without a body, any member may become it. */
void cluster_api_transfer(void *ctx, struct http_request *r)
{
    struct api *api = ctx;
    struct replica_role role;
    struct error e;
    uint64_t to = 0;

    replica_role(api->config.replica, &role);
    if (read_body(r, &(struct fields){.number = "to", .id = &to}, &e) != 0) {
        refuse_change(r, &e);
    } else if (to != 0 && to == role.leader) {
        cluster_api_respond(r, true, NULL, to); /* the requested member is already the leader */
    } else {
        transfer(api, r, to, role.leader, false);
    }
}

/* Redirects R to the leader if R has the parameter `redirect` and this node does not lead. Returns true if R
 * was answered, with an error if no leader is known. A node that was removed from the cluster never
 * redirects. */
static bool redirected(struct api *api, struct http_request *r)
{
    struct replica_role role;

    replica_role(api->config.replica, &role);
    if (!params_flag(r, "redirect") || role.leads || role.removed) {
        return false;
    }
    if (!api_redirect(api, r)) {
        refuse_change(r, ERROR_OF(Q_NO_LEADER, "leader not found"));
    }
    return true;
}

void cluster_api_list(void *ctx, struct http_request *r)
{
    struct api *api = ctx;
    struct buf body;
    struct json j;

    if (!redirected(api, r)) {
        api_begin_json(r, &body, &j);
        member_list_put(&j, api->config.replica, params_flag(r, "all"));
        api_respond_json(r, 200, &j);
    }
}

/* ---- rqlite's routes /remove and /leader ---- */

void cluster_api_remove(void *ctx, struct http_request *r)
{
    struct replica_change change = {.verb = REPLICA_REMOVE};
    size_t n;
    const uint8_t *body = http_body(r, &n);
    json_t *root = json_tree_parse(body, n, JSON_REJECT_DUPLICATES, NULL);
    const char *text = json_object_size(root) == 1 ? json_string_value(json_object_get(root, "id")) : NULL;
    bool known = text != NULL && read_id(text, &change.id);

    if (text == NULL) {
        http_respond(r, 400, NULL, NULL);
    } else if (!known) {
        refuse_text(r, 404, ERROR_OF(Q_NOT_FOUND, "there is no such member: an id is a number of /nodes"));
    } else if (!redirected(ctx, r)) {
        cluster_api_begin(ctx, r, &change, true);
    }
    json_decref(root);
}

/* Reads the member id from the body {"id":"N"}; 0 if the body is empty or not application/json. Returns false
 * if the body is invalid. */
static bool read_target(const struct http_request *r, uint64_t *ret_id)
{
    const char *type = http_header(r, "Content-Type");
    size_t n;
    const uint8_t *body = http_body(r, &n);

    *ret_id = 0;
    if (type == NULL || strncasecmp(type, "application/json", strlen("application/json")) != 0 || n == 0) {
        return true;
    }
    json_t *root = json_tree_parse(body, n, JSON_REJECT_DUPLICATES, NULL);
    bool named = read_id(json_string_value(json_object_get(root, "id")), ret_id);
    json_decref(root);
    return named;
}

void cluster_api_leader(void *ctx, struct http_request *r)
{
    struct api *api = ctx;
    struct replica_role role;
    uint64_t to;

    replica_role(api->config.replica, &role);
    if (!read_target(r, &to)) {
        refuse_text(r, 400, ERROR_OF(Q_INVALID, "invalid request"));
    } else if (role.leader == api->id || !params_flag(r, "redirect")) {
        transfer(api, r, to, role.leader, true);
    } else if (!api_redirect(api, r)) {
        refuse_text(r, 500, ERROR_OF(Q_NO_LEADER, "leader not found"));
    }
}
