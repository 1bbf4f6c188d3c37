/* wire: many persistent HTTP connections in one thread, with pipelined requests on each. It is for imports
 * and benchmarks, where the client must use less CPU than the nodes. It never sends a request twice.
 *
 * The first request opens a connection. After a failure the connection reopens to the next endpoint. Opening
 * resolves the host name, which may block, and tries its addresses in turn. Answers come in the order of the
 * connection's requests. Memory is allocated only until the buffers have grown to fit the requests. */
#ifndef QUORATE_CLIENTS_C_WIRE_H
#define QUORATE_CLIENTS_C_WIRE_H

#include "clients/c/endpoints.h"
#include "clients/c/reply.h"

struct wire;

/* Called once for each request, never inside wire_send(). If there was no answer, REPLY is NULL and WHY is
 * Q_NO_LEADER if the request was not sent, or Q_UNKNOWN if it may have been. Both are borrowed. The callback
 * may call wire_send(). */
typedef void (*wire_done)(void *ctx, unsigned connection, void *tag, const struct reply *reply,
                          const struct error *why);

enum { WIRE_CONNECTIONS_MAX = 16384, WIRE_DEPTH_MAX = 64 };

struct wire_config {
    const struct endpoints *endpoints;
    unsigned connections; /* number of connections, 1 to WIRE_CONNECTIONS_MAX */
    unsigned depth;       /* requests in flight per connection, 1 to WIRE_DEPTH_MAX */
    bool spread; /* true to spread the connections over all endpoints; otherwise all begin at the first */
    /* Timeout for the oldest request of a connection. Each expiry doubles it, up to 8 times this value, so
     * that requests to slow nodes do not fail for ever. */
    uint64_t timeout_ms;
    bool waits_for_bytes; /* true if each received byte restarts the timeout of its connection */
    wire_done done;
    void *ctx;
};

/* Creates the set of connections. Errors: Q_IO. */
[[nodiscard]] int wire_new(const struct wire_config *config, struct wire **ret_wire, struct error *e);
/* Frees W, which may be NULL. Requests that are under way get no callback. */
void wire_free(struct wire *w);

bool wire_has_room(const struct wire *w, unsigned connection);
/* Queues a copy of a request; wire_has_room() must be true. TARGET is path and query. HEADER is an extra
 * "Name: value", or NULL. TYPE is the body's Content-Type, or NULL for no body. Errors: Q_NOMEM; then there
 * is no callback. */
[[nodiscard]] int wire_send(struct wire *w, unsigned connection, const char *method, const char *target,
                            const char *header, const char *type, const void *body, size_t len, void *tag,
                            struct error *e);
/* Sends the queued requests, waits up to TIMEOUT_MS for events, and handles the answers. Errors: Q_IO. */
[[nodiscard]] int wire_poll(struct wire *w, uint64_t timeout_ms, struct error *e);
/* Returns the URL of the node that CONNECTION uses, or will use when it opens. The string is borrowed. */
const char *wire_endpoint(const struct wire *w, unsigned connection);
/* Moves all connections to URL, if it is one of the endpoints. Each accepts no new requests until those in
 * flight are answered, and then moves. URL stays the preferred endpoint until a connection to it fails. */
void wire_prefer(struct wire *w, const char *url);
/* Moves CONNECTION to the next endpoint once its requests are answered. For a node that is up but
 * unusable. */
void wire_leave(struct wire *w, unsigned connection);

#endif
