/* direct: a request from the server's own process. It passes through a connection that has no socket, so the
 * parser, the limits and the routes are those of any client. It skips TLS and the server's callback `admit`:
 * the process may do everything. Threads: loop only. */
#ifndef QUORATE_HTTP_SERVER_DIRECT_H
#define QUORATE_HTTP_SERVER_DIRECT_H

#include "base/buf.h"

struct connection;
struct http_request;

enum http_direct_outcome {
    HTTP_DIRECT_CUT, /* aborted, or the server has closed the connection before the end of the response */
    HTTP_DIRECT_COMPLETE,
    HTTP_DIRECT_TIMED_OUT,
    HTTP_DIRECT_TOO_BIG, /* the body of the response exceeds body.max */
    HTTP_DIRECT_NO_MEMORY,
};

/* The caller zeroes it, sets the first group, and keeps it valid until ENDED is called. */
struct http_direct {
    /* One whole request in HTTP/1.0, in which a response has no chunks. */
    struct cursor request;
    uint64_t timeout_ms;                 /* 0: only the limits of the route apply */
    void (*ended)(struct http_direct *); /* called once, never inside the call that starts the request */

    /* The response. The caller closes both buffers. The server limits BODY to its own memory_max. */
    enum http_direct_outcome outcome;
    int status;
    struct buf head, body;
    bool changed_nothing; /* true if the response has begun, and the request is known to have had no effect */

    struct connection *connection; /* private; NULL once the request has ended */
};

/* Appends the part of R's response that is ready to D. Returns false if it does not fit. */
bool http_direct_collect(struct http_direct *d, const struct http_request *r);

#endif
