/* request: defines struct http_request, which holds a received request and its answer. Only connection.c and
 * answer.c use this header; handlers use http.h. */
#ifndef QUORATE_HTTP_SERVER_REQUEST_H
#define QUORATE_HTTP_SERVER_REQUEST_H

#include <uv.h>

#include "base/list.h"
#include "http/server/memory.h"
#include "http/server/parser.h"
#include "http/server/server_config.h"

enum {
    HTTP_REQUEST_MAGIC = 0x48525131,
    HTTP_REQUEST_HEADERS_MAX = 100,
    /* Most bytes of an answer's headers. It allows for a Location header that repeats the request target. */
    HTTP_REQUEST_ANSWER_HEAD_MAX = HTTP_TARGET_MAX + 64 * 1024,
    HTTP_REQUEST_ANSWER_MIN = 4096, /* bytes that each request reserves in advance for its answer */
};

#define HTTP_REQUEST_NO_ROOM "the server has no memory for this request now"

struct connection;
struct request_progress;
struct line;

/* RECEIVING -> UNDER_WAY (complete, with its handler) -> ANSWERED (waits for earlier answers) -> SENDING.
 * A streamed answer goes from SENDING, or directly from ANSWERED, to STREAMING, where it waits for the next
 * piece. That piece takes it back to ANSWERED. */
enum http_request_state { HTTP_RECEIVING, HTTP_UNDER_WAY, HTTP_ANSWERED, HTTP_SENDING, HTTP_STREAMING };

struct http_request {
    OBJECT_MAGIC;
    enum http_request_state state;
    struct list link;              /* entry in the connection's queue of requests */
    struct connection *connection; /* the request's connection; NULL once that has closed */
    /* The server's configuration; valid while the connection is open. */
    const struct http_server_config *config;
    uint64_t whole_ns; /* uv_hrtime() when the request was complete */
    bool held;         /* true if the request is complete, but its handler was not called yet */
    /* True if the header "X-Quorate-Order: any" lets the request run concurrently with others of its
     * connection. */
    bool any_order;
    struct http_memory *memory; /* the server's memory budget */
    size_t taken;               /* bytes of the server's memory budget that this request uses */

    /* The following fields are filled while the request arrives. */
    enum http_method method;
    struct buf target;  /* the request target as sent; http_request_finish_head() adds a NUL */
    struct buf headers; /* for each header: name, NUL, value, NUL */
    uint32_t initials;  /* a bit for the first letter of each header name; see initial_of() */
    unsigned header_count;
    bool in_value, in_trailer;
    size_t trailer_bytes;
    struct buf body;
    uint64_t announced; /* announced length of the request body; UINT64_MAX if not known in advance */
    /* EXPECTS: the client asks for 100 Continue. CONTINUED: the server has sent it. */
    bool expects, continued;
    /* Consumes the request body as it arrives; if NULL, the request body is buffered in memory instead. */
    struct http_sink *sink;
    /* True if the request body is discarded, because memory ran out (503) or the request was denied. */
    bool unwanted;
    /* Whether the client may send this request. The body is not read until that is decided. */
    enum http_admission admission;
    void *client; /* data about the client, such as its account; see http_set_client() */
    void (*client_release)(void *client);
    bool http_1_0;
    char why[160]; /* buffer for the error text about an oversized request body */

    /* The following fields are filled by http_request_finish_head(), once all headers have arrived. */
    const char *path, *query; /* the URL's path and query string, which point into the buffer `target` */
    /* The request's route, cached by http_route_of(); NULL if there is none, or before the lookup. */
    const struct http_route *route;
    struct buf params; /* the decoded query parameters, as query_parse() writes them */
    char query_error[64];
    bool wants_events;

    /* The remaining fields describe the answer to the request. */
    void (*answered)(void *ctx); /* called when the request is answered; set by http_set_body() */
    void *answered_ctx;
    void (*left)(void *ctx); /* called if the client disconnects early; set by http_when_left() */
    void *left_ctx;
    /* This callback reports how far the handler has got with the request; see request_progress_offer(). */
    void (*fill_progress)(void *ctx, struct request_progress *progress);
    void *progress_ctx;
    bool repeatable; /* true if the request has changed nothing, so the client may safely retry it */
    bool close;      /* true if the connection closes after this answer */
    int status;
    struct buf answer_headers; /* "Name: value\r\n" for each header */
    struct buf answer_head, answer_body;
    bool streams; /* true if the response body is streamed piece by piece */
    /* Length of a streamed body; if UINT64_MAX, the body is chunked, or in HTTP/1.0 ends with the
     * connection. */
    uint64_t stream_length;
    struct http_stream *stream; /* the producer of a streamed response body; NULL after its last callback */
    bool asked;         /* true if the producer of the streamed response was asked for the next piece */
    size_t piece_bytes; /* bytes that the latest streamed piece takes of the memory budget */
    /* The connection's queue of requests, set while this request's response is being written; NULL if the
     * connection has closed. */
    struct line *line;
    uv_write_t write;
};

/* Allocates a request, or returns NULL. It is not charged to the budget MEMORY until http_request_admit(). */
struct http_request *http_request_new(struct connection *connection, struct http_memory *memory,
                                      const struct http_server_config *config);
/* Frees request R, which may be NULL. R must not be in a list. */
void http_request_free(struct http_request *r);

/* Charges request R's struct and a minimal response to the server's memory budget. Returns false if they do
 * not fit; R may then be answered, but must not store any received bytes. */
bool http_request_admit(struct http_request *r);

/* Adds a piece of the target or of a header to R. Returns 0, or the status that refuses the request. With 503
 * there was no memory, and nothing of the piece is kept. */
int http_request_add(struct http_request *r, enum parser_part part, const char *p, size_t n);
/* Appends N bytes to the body, which must stay within its limit. Returns false if memory runs out. */
bool http_request_add_body(struct http_request *r, const char *p, size_t n);
/* Checks the complete head against the rules of RFC 9112 beyond the grammar, and splits the target. Returns
 * 0, or an error status with static text in RET_WHY. */
int http_request_finish_head(struct http_request *r, const char *method, unsigned major, unsigned minor,
                             const char **ret_why);
/* Checks, after http_request_finish_head(), that the announced body fits in memory. Returns 0, or an error
 * status with text in RET_WHY that is static or stored in R. */
int http_request_check_body(struct http_request *r, const char **ret_why);
/* Returns the error text, stored in R, for an oversized body of SIZE bytes (UINT64_MAX: size unknown). */
const char *http_request_too_large(struct http_request *r, uint64_t size);
/* Frees request R's target, headers, parameters and body. If the body is being streamed to a consumer (struct
 * http_sink), aborts that consumer. */
void http_request_drop_input(struct http_request *r);
/* Charges the response, with BODY (may be NULL), to the server's memory budget; returns false if it does not
 * fit. Frees the received data of request R, unless R is answered with server-sent events. */
bool http_request_turn(struct http_request *r, const struct buf *body);
/* Charges the next N-byte piece of a streamed answer to the server's memory budget, in place of the previous
 * piece. Returns false if that would exceed the budget. */
bool http_request_turn_piece(struct http_request *r, size_t n);
/* True if METHOD is in METHODS, a mask of 1 << enum http_method. GET in the mask implies HEAD. */
bool http_method_is_among(unsigned methods, enum http_method method);
/* Answers 405, and lists the methods of R's path in the header Allow. */
void http_request_refuse_method(struct http_request *r);
/* Reports that the client has closed its side of the connection. Calls the callback of http_when_left() if
 * request R is still being handled, or is sending server-sent events. */
void http_request_left(struct http_request *r);

#endif
