/* chaos_link: the runner's connection to one node. It follows the node's status, and sends it requests.
 * Nothing blocks, because the node may be paused or down. */
#ifndef QUORATE_CLI_CHAOS_CHAOS_LINK_H
#define QUORATE_CLI_CHAOS_CHAOS_LINK_H

#include <jansson.h>

#include "clients/c/wire.h"

struct chaos_link {
    /* The object "quorate" of the node's latest /status, or NULL while the node does not respond. A change
     * of its state, term or readiness arrives at once. */
    json_t *status;
    /* Set if a request of chaos_link_post() may not have arrived. The caller clears it. */
    bool has_lost_request;
    unsigned pending;     /* the number of such requests without a response */
    struct error refusal; /* the first fault that the node has refused, if its code is not Q_OK */
    /* The remaining fields are private to this module. */
    struct endpoints endpoint;
    struct wire *wire;
    uint64_t ask_ms;
};

/* L must not move until it is closed. Errors: Q_IO. */
[[nodiscard]] int chaos_link_open(struct chaos_link *l, const char *url, struct error *e);
/* Accepts a zeroed link. */
void chaos_link_close(struct chaos_link *l);
/* Sends and receives. Call it every few milliseconds. */
void chaos_link_poll(struct chaos_link *l);
/* Sends the JSON text BODY to TARGET, which is kept. The node gets such requests in their order. */
void chaos_link_post(struct chaos_link *l, const char *target, const char *body);
/* Sends a fault of the node, such as "cut 2", in the same way. */
void chaos_link_fault(struct chaos_link *l, const char *text);

bool chaos_link_leads(const struct chaos_link *l);

#endif
