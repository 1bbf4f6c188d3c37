/* connection: one client's connection. It parses requests, sends their answers in the same order, and
 * enforces all deadlines.
 *
 *      read -> parser -> complete request ----------> gate -> handler
 *                                                                | http_respond, in any order
 *      write <- [front of the line answered?] <- requests in order of arrival <'
 *
 * The gate is a callback that may refuse or delay a request. The line (struct line) is the connection's queue
 * of requests, from their first byte until their answer is written. Reading stops while it holds pipeline_max
 * complete requests. That limit and output_max bound the memory for one client; memory_max bounds it for all
 * clients. After the last answer the connection lingers: it shuts down its sending side, and discards input
 * until the client closes, so that a TCP reset cannot destroy the answer. */
#ifndef QUORATE_HTTP_SERVER_CONNECTION_H
#define QUORATE_HTTP_SERVER_CONNECTION_H

#include "base/metrics.h"
#include "http/server/answer.h"
#include "http/server/server_config.h"

struct connection;

enum {
    CONNECTION_READ_MAX = 64 * 1024, /* bytes taken from the socket at once */
    CONNECTION_LINGER_MS = 1000,
    CONNECTION_STALL_MS = 1500, /* time without input after which a request counts as stalled */
    CONNECTION_IDLE_MS = 1000,  /* idle time after which a connection may be closed for a new client */
};

enum {
    CONNECTIONS_2XX, /* counts answers with status 1xx or 2xx */
    CONNECTIONS_3XX,
    CONNECTIONS_4XX,
    CONNECTIONS_5XX,
    CONNECTIONS_RECEIVED,
    CONNECTIONS_SENT,
    CONNECTIONS_ACCEPTED,
    CONNECTIONS_OPEN,
    CONNECTIONS_SECONDS,
    CONNECTIONS_METRICS
};

/* All connections of a server, and their shared state. It outlives the connections. */
struct connections {
    struct http_server_config config;
    struct http_memory *memory;
    struct tls_streams *tls; /* the TLS state that all connections share; NULL for plain HTTP */
    struct list list;
    unsigned count;
    /* Called when a connection has closed, and was removed from the server's list of connections. */
    void (*closed)(struct connections *);
    struct metric metrics[CONNECTIONS_METRICS];
    struct histogram seconds;
    char date[ANSWER_DATE_MAX];
    uint64_t date_ms; /* when the cached Date header was formatted, by uv_now() */
    /* All connections share this buffer, so input is consumed or copied before the next read. */
    uint8_t read_buffer[CONNECTION_READ_MAX];
};

/* Accepts the client that waits on LISTENER. Returns 0 or UV_ENOMEM. */
int http_connection_accept(struct connections *all, uv_stream_t *listener);
/* As http_server_begin_direct() and http_server_abort_direct(). */
bool http_connection_begin_direct(struct connections *all, struct http_direct *d);
void http_connection_abort(struct connection *c);
/* Makes room for a new client: sends 408 on the connection that has been idle longest, and closes it. Returns
 * false if no connection has been idle for CONNECTION_IDLE_MS. */
bool http_connections_make_place(struct connections *all);
/* Stops taking requests. Each connection closes when its pending requests are answered, or at once if NOW. */
void http_connections_end(struct connections *all, bool now);
/* Closes each connection whose oldest request has waited more than MS for its handler's answer. */
void http_connections_drop_waiting(struct connections *all, uint64_t ms);

/* A client may name its attempt at a request in the header Quorate-Attempt, by 15 hexadecimal digits. */
constexpr uint64_t HTTP_ATTEMPT_MAX = (UINT64_C(1) << 60) - 1;
/* Parses R's header NAME as the id that a client gave to one attempt at sending a request. Returns 0 if there
 * is no such id. */
uint64_t http_attempt_in(const struct http_request *r, const char *name);
/* Returns the request that its client sent with the id ATTEMPT, if it is still arriving or being handled;
 * otherwise NULL. A request whose answer is ready to send is not returned: its client can judge the progress
 * by the bytes that arrive. */
const struct http_request *http_connections_find_attempt(const struct connections *all, uint64_t attempt);
/* Returns the connections of R's server. R's client must not have left. */
const struct connections *http_connections_of(const struct http_request *r);

/* Returns the connection limit of R's server. R's client must not have left. */
unsigned http_connections_max(const struct http_request *r);

/* Admits or denies request R after the callback `admit` has postponed that decision (HTTP_UNDECIDED). Do not
 * call it inside `admit`. It is safe in any state of R until R is freed, which the release callback of
 * http_set_client() signals. */
void http_decide(struct http_request *r, enum http_admission admission);
/* In place of http_respond(): closes the connection without an answer, and invalidates R. */
void http_drop(struct http_request *r);

#endif
