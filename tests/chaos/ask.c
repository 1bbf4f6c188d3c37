#include "tests/chaos/ask.h"

#include <string.h>

#include "clients/c/memory.h"
#include "clients/c/wire.h"
#include "env/clock.h"

enum { POLL_MS = 20, NEVER_MS = 3600000 };

struct asker {
    struct endpoints endpoint;
    struct wire *wire; /* NULL before the first request, and after a timeout */
    bool is_waiting;
    char *text; /* the last response, with its head */
    struct ask_response response;
};

static uint64_t number_after(const char *text, const char *name)
{
    const char *at = strcasestr(text, name);

    return at != NULL ? strtoull(at + strlen(name), NULL, 10) : 0;
}

static void on_done(void *ctx, unsigned connection, void *tag, const struct reply *reply,
                    const struct error *why)
{
    struct asker *a = ctx;

    a->is_waiting = false;
    if (reply == NULL) {
        a->response.status = why->code == Q_NO_LEADER ? ASK_NOT_SENT : ASK_LOST;
        return;
    }
    size_t head = reply->total - reply->len;
    free(a->text);
    a->text = memory_or_end(strndup(reply->body - head, reply->total));
    a->response = (struct ask_response){reply->status, a->text + head, reply->len,
                                        number_after(a->text, "\r\nETag: \""),
                                        number_after(a->text, "\r\nX-Quorate-Index: ")};
}

struct asker *asker_new(const struct local_cluster *c, const struct local_node *node)
{
    struct asker *a = memory_or_end(calloc(1, sizeof *a));

    a->endpoint.count = 1;
    local_node_url(c, node, a->endpoint.url[0]);
    return a;
}

void asker_free(struct asker *a)
{
    wire_free(a->wire);
    free(a->text);
    free(a);
}

const struct ask_response *ask(struct asker *a, struct ask request)
{
    const struct wire_config config = {.endpoints = &a->endpoint,
                                       .connections = 1,
                                       .depth = 1,
                                       .timeout_ms = NEVER_MS,
                                       .done = on_done,
                                       .ctx = a};
    uint64_t until_ms = clock_ms() + request.timeout_ms;
    const char *body = request.body != NULL ? request.body : "";

    a->response = (struct ask_response){.status = ASK_LOST, .body = ""};
    /* The poll notices a connection that the node has closed. A write on it would have an unknown outcome. */
    a->is_waiting =
        (a->wire != NULL || wire_new(&config, &a->wire, NULL) == 0) && wire_poll(a->wire, 0, NULL) == 0 &&
        wire_send(a->wire, 0, request.method, request.target, request.header,
                  request.body != NULL ? "application/json" : NULL, body, strlen(body), NULL, NULL) == 0;
    while (a->is_waiting && clock_ms() < until_ms && wire_poll(a->wire, POLL_MS, NULL) == 0) {
    }
    if (a->is_waiting) {
        wire_free(a->wire);
        a->wire = NULL;
    }
    return &a->response;
}

json_t *ask_status(struct asker *a, unsigned timeout_ms)
{
    const struct ask_response *r =
        ask(a, (struct ask){"GET", "/status?key=quorate", .timeout_ms = timeout_ms});

    return r->status == 200 ? json_loadb(r->body, r->len, 0, NULL) : NULL;
}
