#include "cli/chaos/chaos_link.h"

#include <inttypes.h>

#include "cli/common/clock.h"
#include "clients/c/answer.h"

enum { STATUS, REQUESTS, CONNECTIONS };
enum { TIMEOUT_MS = 10000, PAUSE_MS = 20, TEXT_MAX = 128 };

static const char faults[] = "/faults";

static void on_response(void *ctx, unsigned connection, void *target, const struct reply *reply,
                        const struct error *)
{
    struct chaos_link *l = ctx;

    l->pending -= connection == REQUESTS;
    if (connection == STATUS) {
        json_t *root = reply != NULL ? json_loadb(reply->body, reply->len, 0, NULL) : NULL;

        json_decref(l->status);
        l->status = json_incref(json_object_get(root, "quorate"));
        l->ask_ms = l->status != NULL ? 0 : clock_ms() + PAUSE_MS;
        json_decref(root);
    } else if (reply == NULL || (target == faults && reply->status >= 500)) {
        l->has_lost_request = true;
    } else if (target == faults && reply->status >= 400 && l->refusal.code == Q_OK) {
        error_set(&l->refusal, Q_DENIED, "%.*s", (int)reply->len, reply->body);
    }
}

int chaos_link_open(struct chaos_link *l, const char *url, struct error *e)
{
    *l = (struct chaos_link){};
    TRY(endpoints_add(&l->endpoint, url, e));
    return wire_new(&(struct wire_config){.endpoints = &l->endpoint,
                                          .connections = CONNECTIONS,
                                          .depth = WIRE_DEPTH_MAX,
                                          .timeout_ms = TIMEOUT_MS,
                                          .done = on_response,
                                          .ctx = l},
                    &l->wire, e);
}

void chaos_link_close(struct chaos_link *l)
{
    wire_free(l->wire);
    json_decref(l->status);
    *l = (struct chaos_link){};
}

void chaos_link_poll(struct chaos_link *l)
{
    char target[TEXT_MAX];

    if (clock_ms() >= l->ask_ms && wire_has_room(l->wire, STATUS)) {
        snprintf(target, sizeof target, "/status?after=%" PRIu64 "&wait=1s",
                 answer_number(l->status, "status_version"));
        if (wire_send(l->wire, STATUS, "GET", target, NULL, NULL, NULL, 0, NULL, NULL) == 0) {
            l->ask_ms = UINT64_MAX;
        }
    }
    (void)wire_poll(l->wire, 0, NULL);
}

void chaos_link_post(struct chaos_link *l, const char *target, const char *body)
{
    if (!wire_has_room(l->wire, REQUESTS) ||
        wire_send(l->wire, REQUESTS, "POST", target, NULL, "application/json", body, strlen(body),
                  (void *)target, NULL) != 0) {
        l->has_lost_request = true;
    } else {
        l->pending++;
    }
}

void chaos_link_fault(struct chaos_link *l, const char *text)
{
    char body[TEXT_MAX];

    snprintf(body, sizeof body, "{\"fault\":\"%s\"}", text);
    chaos_link_post(l, faults, body);
}

bool chaos_link_leads(const struct chaos_link *l)
{
    return strcmp(answer_text(l->status, "state"), "leader") == 0;
}
