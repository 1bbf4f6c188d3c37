/* server_config: the configuration of an HTTP server: its address, limits and callbacks. */
#ifndef QUORATE_HTTP_SERVER_SERVER_CONFIG_H
#define QUORATE_HTTP_SERVER_SERVER_CONFIG_H

#include <uv.h>

#include "env/tls.h"
#include "http/server/http.h"

struct http_server_config {
    uv_loop_t *loop;
    /* "host:port", where port 0 picks a free one; "unix:PATH"; or "" for direct requests only. */
    const char *address;
    mode_t socket_mode; /* the mode of the file of "unix:PATH" */
    /* The routes, which must outlive the server. The first that matches path and method is used. */
    const struct http_route *routes;
    unsigned route_count;
    void *ctx; /* the context pointer that is passed to the handlers */
    /* Called with each complete request before its handler, to refuse or delay it. Returns true if it has
     * answered R or taken it over. May be NULL. */
    bool (*gate)(void *ctx, struct http_request *r);
    /* Called once with each answer before it is sent, to set headers that every answer carries (also 404 and
     * the like). May be NULL. */
    void (*prepare)(void *ctx, struct http_request *r);
    /* ADMIT is called when the head of a request is complete, before SINK and any other work for it. DENY
     * answers the requests that are not admitted. ADMIT may be NULL; otherwise DENY is required. */
    enum http_admission (*admit)(void *ctx, struct http_request *r);
    void (*deny)(void *ctx, struct http_request *r, enum http_admission why);
    /* Called when the head of a request is complete. Returns a sink for the body, to which body_max then does
     * not apply. Returns NULL to keep the body in memory. To refuse the request, returns NULL and sets
     * RET_STATUS and the message RET_WHY (borrowed until the next call). Called again when a body of unknown
     * length exceeds body_max; http_body() then has the bytes so far. May be NULL. */
    struct http_sink *(*sink)(void *ctx, struct http_request *r, int *ret_status, const char **ret_why);
    /* The maximum number of connections. At this limit, a new client replaces the connection that has been
     * idle longest, or waits in the listen queue until a connection is idle or closes. */
    unsigned connections_max;
    /* Reports that connections_max is reached, at most once in SERVER_CROWDED_MS. May be NULL. */
    void (*crowded)(void *ctx, unsigned connections);
    struct tls_context *tls; /* NULL: plain HTTP; see http_server_set_tls() */
    struct env *env;         /* with TLS: an env_uv on LOOP with TLS, which runs the handshakes */
    /* Called when the client at ADDRESS cannot be served: its TLS handshake failed, or only one side uses
     * TLS. May be NULL. */
    void (*refused)(void *ctx, const char *address, const char *why);
    unsigned pipeline_max; /* most pending requests of one connection; at this limit, reading stops */
    /* Most bytes of a request target; a longer one gets 414. At most HTTP_TARGET_MAX; 0 means head_max. */
    size_t target_max;
    /* Most bytes of the request line and headers, up to 64 KiB. A longer request gets 431, or 414 if its
     * request line is too long. */
    size_t head_max;
    /* Most bytes of a request body; a larger one gets 413, in advance if it has a Content-Length. */
    size_t body_max;
    size_t output_max;
    size_t memory_max;     /* most bytes of requests and unsent answers, over all connections */
    uint64_t handshake_ms; /* time limit of a TLS handshake, not counting its waits for this server */
    /* Time limits for receiving the head, and then the body; a slower request gets 408. */
    uint64_t head_ms, body_ms;
    uint64_t idle_ms, write_ms;
};

#endif
