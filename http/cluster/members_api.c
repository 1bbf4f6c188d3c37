/* members_api: the list of members, with the state that each reports when the request arrives. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/shorten.h"
#include "cluster/replica/member_status.h"
#include "cluster/replica/peer_call.h"
#include "http/api/deferred.h"
#include "http/api/params.h"
#include "http/api/refusal.h"
#include "http/api/routes.h"
#include "http/conditions/cluster_conditions.h"
#include "stores/json_tree.h"

enum {
    TIMEOUT_MS = 2000, /* default of `timeout`: how long to wait for each member */
    REPORT_MAX = 1024 * 1024,
};

/* A call to one member, which tests whether it is reachable, and may fetch its report. */
struct contact {
    uint64_t id;
    struct peer_call call;
    struct error failed; /* why the member could not be contacted; Q_OK if it answered */
    struct buf report;   /* the member's status_api_report(); empty if it sent none */
    struct contacts *all;
};

struct contacts {
    struct deferred x;
    unsigned count, waiting;
    struct contact contact[PEERS_MAX];
    /* Adds the response's fields to an open JSON object. Returns false if the response requires a leader and
     * there is none. */
    bool (*put)(struct json *, const struct contacts *, const struct replica_status *);
};

static void members_api_answer(struct contacts *c)
{
    struct replica_status status;
    struct buf body;
    struct json j;

    if (c->x.api->closed) {
        refuse_text(c->x.http, 503, ERROR_OF(Q_CLOSED, "this node is stopping"));
    } else {
        replica_status(c->x.api->config.replica, &status);
        api_begin_json(c->x.http, &body, &j);
        if (c->put(&j, c, &status)) {
            api_respond_json(c->x.http, 200, &j);
        } else {
            buf_close(&body);
            refuse_text(c->x.http, 503, ERROR_OF(Q_NO_LEADER, "leader not found"));
        }
    }
    for (unsigned i = 0; i < c->count; i++) {
        buf_close(&c->contact[i].report);
    }
    deferred_free(&c->x);
}

static void on_answered(struct peer_call *call, const struct error *failed)
{
    struct contact *contact = CONTAINER_OF(call, struct contact, call);
    struct contacts *c = deferred_of(contact->all);

    contact->failed = failed != NULL ? *failed : (struct error){.code = Q_OK};
    if (--c->waiting == 0) {
        members_api_answer(c);
    }
}

/* Contacts the members that the callback WANTED selects, or all if it is NULL. Unless REPORTS is NULL, each
 * sends its status report, with the events whose id is above *REPORTS. The callback put() builds the answer
 * when all members have answered or timed out. */
static void members_api_ask(struct api *api, struct http_request *r, const uint64_t *reports,
                            bool (*wanted)(const struct http_request *r, const struct replica_status *status,
                                           const struct replica_member *m),
                            bool (*put)(struct json *, const struct contacts *,
                                        const struct replica_status *))
{
    struct contacts *c = deferred_new(sizeof *c, api, r, NULL);
    struct replica_status status;

    if (c == NULL) {
        return;
    }
    c->put = put;
    replica_status(api->config.replica, &status);
    for (unsigned i = 0; i < status.count; i++) {
        struct contact *contact = &c->contact[c->count];

        if (wanted == NULL || wanted(r, &status, &status.members[i])) {
            contact->all = c;
            contact->id = status.members[i].id;
            buf_init(&contact->report, REPORT_MAX);
            contact->call = (struct peer_call){.timeout_ms = params_duration_ms(r, "timeout", TIMEOUT_MS),
                                               .done = on_answered,
                                               .report = reports != NULL ? &contact->report : NULL,
                                               .report_after = reports != NULL ? *reports : 0};
            c->count++;
        }
    }
    c->waiting = c->count;
    if (c->count == 0) {
        members_api_answer(c);
        return;
    }
    for (unsigned i = 0, n = c->count; i < n; i++) {
        replica_contact(api->config.replica, c->contact[i].id, &c->contact[i].call);
    }
}

/* Adds "time" in seconds, and "time_s" in Go's format for durations: 523µs, 1.5ms, 2s. */
static void put_time(struct json *j, uint64_t us)
{
    static const struct {
        uint64_t us;
        int digits;
        const char *name;
    } units[] = {{1000000, 6, "s"}, {1000, 3, "ms"}, {1, 0, "\xc2\xb5s"}};
    char text[40];
    unsigned i = 0;
    size_t n;

    us = us > 0 ? us : 1;
    while (us < units[i].us) {
        i++;
    }
    n = (size_t)snprintf(text, sizeof text, "%.*f", units[i].digits, (double)us / (double)units[i].us);
    while (units[i].digits > 0 && text[n - 1] == '0') {
        n--;
    }
    n -= text[n - 1] == '.';
    snprintf(text + n, sizeof text - n, "%s", units[i].name);
    js_key(j, "time");
    js_real(j, (double)us / 1e6);
    js_put_string(j, "time_s", text);
}

static void put_member(struct json *j, const struct replica_member *m, const struct contact *contact)
{
    bool reachable = contact->failed.code == Q_OK;
    char id[24], error[ERROR_TEXT_MAX + 60];

    snprintf(id, sizeof id, "%" PRIu64, m->id);
    js_put_string(j, "id", id);
    js_put_string(j, "api_addr", m->api_address);
    js_put_string(j, "addr", m->address);
    js_put_string(j, "version", API_VERSION);
    js_put_bool(j, "voter", m->voter);
    js_put_bool(j, "reachable", reachable);
    js_put_bool(j, "leader", m->leader && reachable);
    if (reachable) {
        put_time(j, contact->call.elapsed_us);
    } else {
        shorten_printf(error, sizeof error, "%s, last heard %" PRIu64 " ms ago", contact->failed.text,
                       m->last_heard_ms);
        js_put_string(j, "error", error);
    }
}

static bool put_members(struct json *j, const struct contacts *c, const struct replica_status *status)
{
    const char *version = http_param(c->x.http, "ver");
    bool list = version != NULL && strcmp(version, "2") == 0;

    if (list) {
        js_put_array(j, "nodes");
    }
    for (unsigned i = 0; i < c->count; i++) {
        const struct replica_member *m = member_status_find(status, c->contact[i].id);
        char id[24];
        if (m != NULL) {
            snprintf(id, sizeof id, "%" PRIu64, m->id);
            if (list) {
                js_begin_object(j);
            } else {
                js_put_object(j, id);
            }
            put_member(j, m, &c->contact[i]);
            js_end_object(j);
        }
    }
    if (list) {
        js_end_array(j);
    }
    return true;
}

static bool put_leader(struct json *j, const struct contacts *c, const struct replica_status *status)
{
    const struct replica_member *leader = c->count > 0 ? member_status_find(status, c->contact[0].id) : NULL;

    if (leader != NULL) {
        put_member(j, leader, &c->contact[0]);
    }
    return leader != NULL;
}

static bool is_listed(const struct http_request *r, UNUSED const struct replica_status *status,
                      const struct replica_member *m)
{
    return m->voter || params_flag(r, "nonvoters");
}

static bool is_leader(UNUSED const struct http_request *r, const struct replica_status *status,
                      const struct replica_member *m)
{
    return m->id == status->leader;
}

void members_api_nodes(void *ctx, struct http_request *r)
{
    members_api_ask(ctx, r, NULL, is_listed, put_members);
}

void members_api_leader(void *ctx, struct http_request *r)
{
    members_api_ask(ctx, r, NULL, is_leader, put_leader);
}

static void put_conditions(struct json *j, const struct contacts *c)
{
    json_t *nodes = json_array();

    for (unsigned i = 0; i < c->count; i++) {
        const struct buf *report = &c->contact[i].report;
        json_t *root = report->failed == Q_OK && report->len > 0
                           ? json_tree_parse(report->data, report->len, 0, NULL)
                           : NULL;

        json_array_append(nodes, json_object_get(json_object_get(root, "status"), "quorate"));
        json_decref(root);
    }
    json_t *list = cluster_conditions_find(nodes);
    if (list != NULL) {
        js_key(j, "conditions");
        json_tree_write(j, list);
    }
    json_decref(list);
    json_decref(nodes);
}

/* Writes each member's report, which has the content of that member's /status and /metrics. */
static bool put_overview(struct json *j, const struct contacts *c, const struct replica_status *status)
{
    js_put_unsigned(j, "id", status->id);
    js_put_unsigned(j, "leader", status->leader);
    js_put_array(j, "nodes");
    for (unsigned i = 0; i < c->count; i++) {
        const struct contact *contact = &c->contact[i];
        const struct replica_member *m = member_status_find(status, contact->id);
        bool reachable = contact->failed.code == Q_OK;

        if (m == NULL) {
            continue; /* skip a member that was removed while it was being contacted */
        }
        js_begin_object(j);
        js_put_unsigned(j, "id", m->id);
        js_put_string(j, "address", m->address);
        js_put_string(j, "api_address", m->api_address);
        js_put_bool(j, "reachable", reachable);
        if (!reachable) {
            js_put_string(j, "error", contact->failed.text);
            js_put_unsigned(j, "last_heard_ms", m->last_heard_ms);
        }
        js_key(j, "report");
        if (contact->report.failed == Q_OK && contact->report.len > 0) {
            js_raw(j, contact->report.data, contact->report.len);
        } else {
            js_null(j);
        }
        js_end_object(j);
    }
    js_end_array(j);
    put_conditions(j, c);
    return true;
}

void members_api_overview(void *ctx, struct http_request *r)
{
    struct error e;
    uint64_t after;

    if (params_number(r, "after", 0, INT64_MAX, INT64_MAX, &after, &e) != 0) {
        refuse_json(r, 400, &e);
        return;
    }
    after = after == INT64_MAX ? UINT64_MAX : after;
    members_api_ask(ctx, r, &after, NULL, put_overview);
}
