/* connection: one client's TCP connection: bytes in, requests out in order, answers back in order, and every
 * deadline.
 *
 *      read -> parser -> incoming request -> whole -> gate -> handler
 *                                                                | http_respond, in any order
 *      write <- [front of the line answered?] <- requests in order of arrival <'
 *
 * The line holds requests that arrive, are under way, are answered, or are being written. Reading stops while
 * it holds pipeline_max whole ones, so what a client can make us keep is bounded by that and by output_max;
 * what all of them can, by the server's memory.
 * After the last answer the connection lingers: it says that it will send no more, and throws away what still
 * comes until the client closes, so that the answer is not lost to a reset. */
#ifndef QUORATE_HTTP_SERVER_CONNECTION_H
#define QUORATE_HTTP_SERVER_CONNECTION_H

#include "base/metrics.h"
#include "http/server/answer.h"
#include "http/server/server_config.h"

struct connection;

enum {
    CONNECTION_READ_MAX = 64 * 1024, /* bytes taken from the socket at once */
    CONNECTION_LINGER_MS = 1000,
    CONNECTION_STALL_MS = 1500, /* without a byte, until a request no longer counts as arriving */
    CONNECTION_IDLE_MS = 1000,  /* without a request, until a client can be replaced */
};

enum {
    CONNECTIONS_2XX, /* and 1XX */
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

/* All connections of a server, and what they share. It outlives them. */
struct connections {
    struct http_server_config config;
    struct http_memory *memory;
    struct tls_streams *tls; /* NULL: plain HTTP */
    struct list list;
    unsigned count;
    void (*closed)(struct connections *); /* one of them, which is gone from the list */
    struct metric metrics[CONNECTIONS_METRICS];
    struct histogram seconds;
    char date[ANSWER_DATE_MAX];
    uint64_t date_ms;                         /* uv_now() when it was made */
    uint8_t read_buffer[CONNECTION_READ_MAX]; /* what is in it is used up before the next read */
};

/* Accepts the client that waits on LISTENER. 0, or UV_ENOMEM. */
int http_connection_accept(struct connections *all, uv_stream_t *listener);
/* Closes the one that has been idle longest, for CONNECTION_IDLE_MS at least, and tells its client that its
 * place is needed. False: there is none. */
bool http_connections_make_place(struct connections *all);
/* No further requests: each closes once those under way are answered, or NOW. */
void http_connections_end(struct connections *all, bool now);
/* Closes each one whose next answer has been with its handler for more than MS. */
void http_connections_drop_waiting(struct connections *all, uint64_t ms);

/* A client may name its attempt at a request in the header Quorate-Attempt, by 15 hexadecimal digits. */
#define HTTP_ATTEMPT_MAX ((UINT64_C(1) << 60) - 1)
/* The attempt that R's header NAME has; 0: none. */
uint64_t http_attempt_in(const struct http_request *r, const char *name);
/* Whether bytes of ATTEMPT still arrive, or its handler has it. An answer that only waits for the network
 * does not count: its client sees whether bytes come. */
bool http_connections_have_attempt(const struct connections *all, uint64_t attempt);
/* Those of R's server. Its client must not have left. */
const struct connections *http_connections_of(const struct http_request *r);

/* How many connections the server of R takes. Its client must not have left. */
unsigned http_connections_max(const struct http_request *r);

/* ADMIT left it open: R goes on now, or not. Not inside ADMIT. What happened to R meanwhile does not matter,
 * as long as its client (http_set_client()) was not released. */
void http_decide(struct http_request *r, enum http_admission admission);

#endif
