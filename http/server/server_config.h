/* server_config: what an HTTP server is told by its owner: where it listens, its limits, and what it calls.
 */
#ifndef QUORATE_HTTP_SERVER_SERVER_CONFIG_H
#define QUORATE_HTTP_SERVER_SERVER_CONFIG_H

#include <uv.h>

#include "env/tls.h"
#include "http/server/http.h"

struct http_server_config {
    uv_loop_t *loop;
    const char *address;             /* "host:port"; port 0 picks a free one */
    const struct http_route *routes; /* kept; the first that fits, with its method, wins */
    unsigned route_count;
    void *ctx; /* for the handlers */
    /* Called with each whole request before its route is sought, to refuse what no route may see. True: it
     * has answered. May be NULL. */
    bool (*gate)(void *ctx, struct http_request *r);
    /* Called once with each answer before it is sent, to set headers that every answer carries (also 404 and
     * the like). May be NULL. */
    void (*prepare)(void *ctx, struct http_request *r);
    /* Called when the head of a request is whole, before SINK and anything else that is done for it. May be
     * NULL, else DENY is not, which answers those that may not go on. */
    enum http_admission (*admit)(void *ctx, struct http_request *r);
    void (*deny)(void *ctx, struct http_request *r, enum http_admission why);
    /* Called when the head of a request is whole: makes the sink that its body goes to, whose size body_max
     * does not bound then. NULL and RET_STATUS 0: it stays in memory; else the request is refused with
     * RET_WHY (borrowed until the next call). Called again, with what has come in http_body(), when a body of
     * unknown length passes body_max. May be NULL. */
    struct http_sink *(*sink)(void *ctx, struct http_request *r, int *ret_status, const char **ret_why);
    /* One more takes the place of the one that has been idle longest, or waits in the listen queue until
     * there is one. */
    unsigned connections_max;
    /* There are that many. Called every SERVER_CROWDED_MS at most. May be NULL. */
    void (*crowded)(void *ctx, unsigned connections);
    struct tls_context *tls; /* NULL: plain HTTP; see http_server_set_tls() */
    /* A client at ADDRESS could not be served: its TLS handshake failed, or only one side uses TLS. May be
     * NULL. */
    void (*refused)(void *ctx, const char *address, const char *why);
    unsigned pipeline_max; /* requests of one connection that may be under way; then reading stops */
    size_t target_max;     /* bytes of a request's target: 414; 0: HEAD_MAX; up to HTTP_TARGET_MAX */
    size_t head_max;       /* bytes of request line and headers: 431 (414 for the line); up to 64 KiB */
    size_t body_max;       /* 413, before memory is taken where Content-Length tells */
    size_t output_max;
    size_t memory_max;         /* bytes of requests and of answers not yet taken, over all connections */
    uint64_t handshake_ms;     /* for a TLS handshake, without the time that it waits for us */
    uint64_t head_ms, body_ms; /* from the first byte to the whole head; from there to the whole body: 408 */
    uint64_t idle_ms, write_ms;
};

#endif
