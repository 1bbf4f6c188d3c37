/* http: what a request handler sees of HTTP: the request, and one way to answer it. */
#ifndef QUORATE_HTTP_SERVER_HTTP_H
#define QUORATE_HTTP_SERVER_HTTP_H

#include "base/buf.h"

/* The longest request target that any server takes. */
enum { HTTP_TARGET_MAX = 1024 * 1024 };

enum http_method {
    HTTP_METHOD_GET,
    HTTP_METHOD_HEAD,
    HTTP_METHOD_POST,
    HTTP_METHOD_PUT,
    HTTP_METHOD_DELETE,
    HTTP_METHOD_OPTIONS,
    HTTP_METHOD_PATCH,
    HTTP_METHOD_OTHER
};

/* A request whose head and body have arrived whole. It lives until http_respond(), also if the client has
 * gone. */
struct http_request;
struct tls_session;

enum http_method http_method(const struct http_request *r);
const char *http_method_name(const struct http_request *r);
/* The path as sent, without the query, still percent-encoded; terminated. */
const char *http_path(const struct http_request *r);
/* The raw query, without '?'; "" if none. */
const char *http_raw_query(const struct http_request *r);
/* The first value of a query parameter, decoded ('+' is a space); NULL if it is not there; "" if it has no
 * value. */
const char *http_param(const struct http_request *r, const char *name);
/* As http_param(), with the length of the value, which may hold zero bytes. */
const char *http_param_bytes(const struct http_request *r, const char *name, size_t *ret_len);
/* The value of NAME that follows VALUE, which one of these functions has returned; NULL: there is none. */
const char *http_param_next(const struct http_request *r, const char *name, const char *value,
                            size_t *ret_len);
/* True if a name comes twice, and for a few other requests. It takes little time. */
bool http_params_may_repeat(const struct http_request *r);
/* The value of a header, by any case of NAME; NULL if it is not there. */
const char *http_header(const struct http_request *r, const char *name);
const uint8_t *http_body(const struct http_request *r, size_t *ret_len);
/* What is wrong with the raw query, in the words that rqlite's clients know ("invalid semicolon separator in
 * query", "invalid URL escape ..."); NULL if nothing is. The parameters that are sound can be read all the
 * same. */
const char *http_query_error(const struct http_request *r);

/* Decodes %XX in N bytes of a path segment; TO needs N bytes. False on a malformed escape. */
bool http_decode_segment(const char *from, size_t n, char *to, size_t *ret_len);

/* Sets a header of the answer, in place of an earlier one of that name. Name and value are copied; control
 * characters in the value become blanks. */
void http_set_header(struct http_request *r, const char *name, const char *value);
void http_set_number(struct http_request *r, const char *name, uint64_t value);
bool http_header_is_set(const struct http_request *r, const char *name);
/* In the server's callback `prepare`: the status of the answer. */
int http_answer_status(const struct http_request *r);
/* Answers, exactly once; R is gone when it returns. The bytes of BODY are taken (the buffer is left empty);
 * NULL is an empty one; one that failed (buf_check) becomes a 500. TYPE NULL: no Content-Type. May be called
 * inside the handler or later, on the loop. */
void http_respond(struct http_request *r, int status, const char *type, struct buf *body);
/* Whether the client has closed its end, so that most likely nobody waits for the answer. */
bool http_client_left(const struct http_request *r);
/* Calls LEFT once as soon as that is so, unless R is answered before. R must not be answered inside. */
void http_when_left(struct http_request *r, void (*left)(void *ctx), void *ctx);
/* The client's address without its port, terminated; "" if it has left. */
void http_client_address(const struct http_request *r, char *p, size_t n);
/* The TLS session of R's connection, for what the client's certificate says. NULL: it is not HTTPS, or the
 * client has left. Borrowed. */
const struct tls_session *http_tls(const struct http_request *r);
/* Whether the client is on this machine: it came over a loopback address. */
bool http_is_local(const struct http_request *r);
/* The request changed nothing, whatever its method (GET and HEAD never do): if the server has no memory for
 * the answer, it may say so, and the client may ask again. */
void http_set_repeatable(struct http_request *r);
/* Whether R asks for server-sent events, of a route that has them. Any status but 200 ends a
 * browser's EventSource for good. So http_respond() turns a failure that may pass (5xx) into a stream without
 * events, which tells the browser to connect again. */
bool http_wants_events(const struct http_request *r);
#define HTTP_EVENTS "text/event-stream"
/* A text/plain answer: TEXT and a newline. */
void http_respond_text(struct http_request *r, int status, const char *text);

/* An answer whose body is made piece by piece. The handler embeds it and fills the first part. */
struct http_stream {
    uint64_t length; /* bytes of all pieces; UINT64_MAX: not known before the end */
    /* The client has taken what there is: the next http_stream_put() is due, later than this call. */
    void (*wanted)(struct http_stream *);
    /* The last callback, once, but for where a call says otherwise: all was taken, or the client has gone. */
    void (*ended)(struct http_stream *);
    /* Private. */
    struct http_request *request;
    bool last;
};

/* Answers with a stream, in place of http_respond(). S is kept until ENDED; both callbacks may come before
 * this returns, as in http_stream_put(). False: there is nobody to send a
 * body to (the client has gone, or asked by HEAD): no callback follows. */
bool http_respond_stream(struct http_request *r, int status, const char *type, struct http_stream *s);
/* Once for each WANTED: the bytes of PIECE are taken (the buffer is left empty), at least one unless it is
 * LAST. False: there was no memory for it, and the client was cut off: no callback follows. */
bool http_stream_put(struct http_stream *s, struct buf *piece, bool last);
/* In place of a put: there is no more, and the client is cut off, so that it knows. No callback follows. */
void http_stream_fail(struct http_stream *s);

/* Where the body of a request goes that is too large for memory. Its maker embeds it and fills the first
 * part.
 */
struct http_sink {
    /* The next N bytes, borrowed. Returns 0, or the status that refuses the request, and RET_WHY (static). */
    int (*put)(struct http_sink *, const void *p, size_t n, const char **ret_why);
    /* Whether nothing more should come until http_sink_drained(). */
    bool (*full)(struct http_sink *);
    /* The last callback: the request will not become whole, or it was refused before its handler saw it. */
    void (*abandoned)(struct http_sink *);
    /* Private. */
    struct http_request *request;
};

/* It is not full any more. */
void http_sink_drained(struct http_sink *s);
/* In the handler: the sink is the caller's now, no callback follows. NULL: the body is in memory. */
struct http_sink *http_take_sink(struct http_request *r);
/* R's body is another one: the bytes of BODY are taken. Calls ANSWERED, unless it is NULL, once, inside
 * http_respond() for R. */
void http_set_body(struct http_request *r, struct buf *body, void (*answered)(void *ctx), void *ctx);
/* How long the body will be; UINT64_MAX: not known before its end. */
uint64_t http_body_announced(const struct http_request *r);

struct http_status {
    int status;
    const char *text;
    const char *help; /* for docs/reference, in Markdown; NULL: not in use */
};

/* Whether a request may go on. */
enum http_admission {
    HTTP_ADMITTED,
    HTTP_DENIED,
    HTTP_CROWDED,   /* too many wait to be admitted */
    HTTP_NO_MEMORY, /* to decide it */
    HTTP_UNDECIDED, /* http_decide() follows; until then no more of its connection is read */
};

/* What is known of the client that sent R, for handlers; NULL: nothing. */
void *http_client(const struct http_request *r);
/* In place of an earlier one, which is released, as this is when R is gone. */
void http_set_client(struct http_request *r, void *client, void (*release)(void *client));

/* What a caller keeps for all requests of R's connection; NULL: nothing, or the client has left. */
void *http_kept(const struct http_request *r);
/* In place of an earlier one, which is released, as this is when the connection is gone. The client must not
 * have left. */
void http_keep(struct http_request *r, void *kept, void (*release)(void *kept));

/* All statuses that an answer may have. */
const struct http_status *http_statuses(unsigned *ret_count);

typedef void (*http_handler)(void *ctx, struct http_request *r);

/* What a server does with requests for a path. A path may have several routes, each with its own methods. */
enum http_body_kind {
    HTTP_BODY_SMALL, /* in memory */
    HTTP_BODY_LARGE, /* if it is large, in a file until its turn; then in memory */
    HTTP_BODY_FILE,  /* of any size, in a file */
    HTTP_BODY_BLOB,  /* of any size, into the log while it arrives */
};

struct http_route {
    const char *path; /* from a '{' on it matches everything */
    unsigned methods; /* bits 1 << enum http_method; others get 405. HEAD follows GET */
    uint32_t needs;   /* permissions of an account (routes.h); never 0 in the node's own routes */
    http_handler handler;
    /* For docs/reference only, in Markdown; NULL: nothing to say. */
    const char *help;
    const char *query; /* names of parameters, with blanks between them */
    const char *body, *answer;
    const char *group;         /* title of the routes from this one on */
    enum http_body_kind takes; /* how its body is received */
    bool dry;                  /* it takes the parameter dry_run */
    bool events;               /* it can answer with server-sent events: see http_wants_events() */
    bool prefix;               /* PATH is the beginning of the request's path */
};

/* The route for R's path and method; if its path has other methods alone, the first of them. NULL: none. The
 * client must not have left before the first call. */
const struct http_route *http_route_of(struct http_request *r);
/* Of the route for R's path and method; HTTP_BODY_SMALL if there is none. */
enum http_body_kind http_body_kind(struct http_request *r);
/* Calls the handler of R, whose client must be there: R came through the gate, which may have kept it. */
void http_handle(struct http_request *r);

#endif
