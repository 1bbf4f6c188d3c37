/* request: the inside of struct http_request: what arrived, and the answer that will leave. For this folder's
 * connection and answer; handlers see it through http.h alone. */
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
    /* Bytes of an answer's headers; a Location may repeat the target. */
    HTTP_REQUEST_ANSWER_HEAD_MAX = HTTP_TARGET_MAX + 64 * 1024,
    HTTP_REQUEST_ANSWER_MIN = 4096, /* bytes of an answer that each request has room for from its beginning */
};

struct connection;
struct line;

/* RECEIVING -> UNDER_WAY (whole, with its handler) -> ANSWERED (waits for those before it) -> SENDING.
 * With a stream, from SENDING, or from ANSWERED at once, to STREAMING (the next piece is to come), and with
 * it back to ANSWERED. */
enum http_request_state { HTTP_RECEIVING, HTTP_UNDER_WAY, HTTP_ANSWERED, HTTP_SENDING, HTTP_STREAMING };

struct http_request {
    OBJECT_MAGIC;
    enum http_request_state state;
    struct list link;                        /* in its connection, in order of arrival */
    struct connection *connection;           /* NULL once that is gone */
    const struct http_server_config *config; /* while CONNECTION is there */
    uint64_t whole_ns;                       /* uv_hrtime() when it was whole */
    bool held;                               /* UNDER_WAY, but its handler has not been called yet */
    bool any_order;                          /* the client says that it may overtake others that say so */
    struct http_memory *memory;              /* the server's */
    size_t taken;                            /* of it */

    /* Filled while it arrives. */
    enum http_method method;
    struct buf target;  /* as sent; terminated by http_request_finish_head() */
    struct buf headers; /* name 0 value 0, over and over */
    uint32_t initials;  /* first letters of their names: initial_of() */
    unsigned header_count;
    bool in_value, in_trailer;
    size_t trailer_bytes;
    struct buf body;
    uint64_t announced;      /* bytes of the body; UINT64_MAX: not known before its end */
    bool expects, continued; /* 100-continue is asked for; was sent */
    struct http_sink *sink;  /* the body goes there; NULL: to BODY */
    bool unwanted;           /* there is no memory for it: its body is thrown away, its answer is 503; */
    enum http_admission admission; /* or it was denied. UNDECIDED: its body has not been read yet */
    void *client;                  /* http_set_client() */
    void (*client_release)(void *client);
    bool http_1_0;
    char why[160]; /* of a refusal */

    /* Filled by http_request_finish_head(). */
    const char *path, *query;       /* in target */
    const struct http_route *route; /* http_route_of(); NULL: none, or not sought yet */
    struct buf params;              /* query.h */
    char query_error[64];
    bool wants_events;

    /* The answer. */
    void (*answered)(void *ctx); /* http_set_body() */
    void *answered_ctx;
    void (*left)(void *ctx); /* http_when_left() */
    void *left_ctx;
    bool repeatable; /* asking again does no harm */
    bool close;      /* the connection ends with it */
    int status;
    struct buf answer_headers; /* "Name: value\r\n", over and over */
    struct buf answer_head, answer_body;
    bool streams;               /* the body comes in pieces: */
    uint64_t stream_length;     /* UINT64_MAX: chunked, or to HTTP/1.0 until the connection's end */
    struct http_stream *stream; /* NULL when the last callback has been made */
    bool asked;                 /* for the next piece */
    size_t piece_bytes;         /* that are counted for the last one */
    struct line *line;          /* while it is being written; NULL: its connection is gone */
    uv_write_t write;
};

/* What it holds is counted in MEMORY once http_request_admit() has been called. NULL: out of memory. */
struct http_request *http_request_new(struct connection *connection, struct http_memory *memory,
                                      const struct http_server_config *config);
/* NULL is fine. It must not be in a list. */
void http_request_free(struct http_request *r);

/* Counts the request itself and its smallest answer. False: there is no room for it; it may be answered, but
 * nothing may be put into it. */
bool http_request_admit(struct http_request *r);

/* Pieces of it, as the parser finds them. They return 0, or the status that refuses the request: 503 where
 * there is no memory for the piece, nothing of which is kept then. */
int http_request_add(struct http_request *r, enum parser_part part, const char *p, size_t n);
/* The next N bytes of the body, which are not more than it may have. False: there is no memory for them. */
bool http_request_add_body(struct http_request *r, const char *p, size_t n);
/* The head is whole: checks what RFC 9112 wants checked beyond the grammar, splits the target. 0, or a status
 * and why (static). */
int http_request_finish_head(struct http_request *r, const char *method, unsigned major, unsigned minor,
                             const char **ret_why);
/* After that: whether its body may come into memory. 0, or a status and why (static, or R's). */
int http_request_check_body(struct http_request *r, const char **ret_why);
/* What is said of a body of SIZE bytes that may not; UINT64_MAX: of more than it may have. R's. */
const char *http_request_too_large(struct http_request *r, uint64_t size);
/* Frees what has arrived: it is not needed any more, or not wanted. */
void http_request_drop_input(struct http_request *r);
/* The same, and counts its answer, whose body is BODY (NULL: none). False: there is no room for that. */
bool http_request_turn(struct http_request *r, const struct buf *body);
/* Counts a piece of the answer of N bytes in place of the one before, which is not needed any more. False:
 * there is no room. */
bool http_request_turn_piece(struct http_request *r, size_t n);
/* Whether METHOD is in METHODS, bits 1 << enum http_method; HEAD follows GET. */
bool http_method_is_among(unsigned methods, enum http_method method);
/* 405, with the methods that its path has. */
void http_request_refuse_method(struct http_request *r);
/* The client has closed its end: calls what http_when_left() was given, if R is under way or streams
 * events. */
void http_request_left(struct http_request *r);

#endif
