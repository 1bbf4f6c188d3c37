/* http: the interface of the HTTP server for request handlers: reading a request, and answering it. */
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

/* A request whose head and body have arrived completely. It stays valid until http_respond(), even if the
 * client has disconnected. */
struct http_request;
struct tls_session;

enum http_method http_method(const struct http_request *r);
/* True for GET, and for HEAD, which is handled as a GET. */
bool http_is_get(const struct http_request *r);
const char *http_method_name(const struct http_request *r);
/* Returns the path as sent: without the query, still percent-encoded, NUL-terminated. */
const char *http_path(const struct http_request *r);
/* Returns the raw query without '?', or "" if there is none. */
const char *http_raw_query(const struct http_request *r);
/* Returns the first value of the query parameter NAME, decoded ('+' is a space). Returns NULL if the
 * parameter is absent, and "" if it has no value. */
const char *http_param(const struct http_request *r, const char *name);
/* As http_param(), with the length of the value, which may hold zero bytes. */
const char *http_param_bytes(const struct http_request *r, const char *name, size_t *ret_len);
/* Returns the next value of the parameter NAME after VALUE, or NULL if there is none. VALUE must come from
 * this function, http_param() or http_param_bytes(). */
const char *http_param_next(const struct http_request *r, const char *name, const char *value,
                            size_t *ret_len);
/* Returns the name of the query parameter at *AT, which starts as 0, and advances *AT. NULL at the end. */
const char *http_param_name(const struct http_request *r, size_t *at);
/* A fast test for repeated query parameters: true if a name occurs twice, but with some false positives. */
bool http_params_may_repeat(const struct http_request *r);
/* Returns the value of the header NAME, which is case-insensitive, or NULL if the header is absent. */
const char *http_header(const struct http_request *r, const char *name);
const uint8_t *http_body(const struct http_request *r, size_t *ret_len);
/* Returns the syntax error of the query, or NULL if it has none. The text is the one that rqlite's clients
 * know ("invalid semicolon separator in query", "invalid URL escape ..."). The valid parameters can still be
 * read. */
const char *http_query_error(const struct http_request *r);

/* Sets a header of the answer, in place of an earlier one of that name. Name and value are copied; control
 * characters in the value become blanks. */
void http_set_header(struct http_request *r, const char *name, const char *value);
void http_set_number(struct http_request *r, const char *name, uint64_t value);
bool http_header_is_set(const struct http_request *r, const char *name);
/* Returns the status of the answer. For use in the server's callback `prepare`. */
int http_answer_status(const struct http_request *r);
/* Answers R and invalidates it. Call it exactly once, on the loop, inside the handler or later. It takes the
 * bytes of BODY and leaves the buffer empty. A NULL BODY is an empty body; a BODY that fails buf_check()
 * becomes a 500. If TYPE is NULL, the answer has no Content-Type. */
void http_respond(struct http_request *r, int status, const char *type, struct buf *body);
/* True if the client has closed its end of the connection, and so probably does not wait for the answer. */
bool http_client_left(const struct http_request *r);
/* Calls LEFT once when the client closes its end, unless R is answered first. LEFT must not answer R. */
void http_when_left(struct http_request *r, void (*left)(void *ctx), void *ctx);
/* Writes the client's address, without the port, to P as a string. Writes "" if the client has left. */
void http_client_address(const struct http_request *r, char *p, size_t n);
/* Returns the TLS session of R's connection (borrowed), which has the client's certificate. Returns NULL for
 * plain HTTP, or if the client has left. */
const struct tls_session *http_tls(const struct http_request *r);
/* Whether the client is on this machine: it came over a loopback address or a Unix socket. */
bool http_is_local(const struct http_request *r);
/* Marks whether R has changed nothing, whatever its method; GET and HEAD always count as such. If there is no
 * memory for the answer, the server then sends 503, and the client may retry. */
void http_set_repeatable(struct http_request *r, bool is_repeatable);
/* True if R asks for server-sent events and its route offers them. Any status but 200 stops a browser's
 * EventSource permanently. So http_respond() turns a temporary failure (5xx) into a stream without events,
 * which tells the browser to reconnect. */
bool http_wants_events(const struct http_request *r);
#define HTTP_EVENTS "text/event-stream"
/* Answers with TEXT and a newline, as text/plain. */
void http_respond_text(struct http_request *r, int status, const char *text);

/* An answer whose body is produced piece by piece. The handler embeds it and sets the public fields. */
struct http_stream {
    uint64_t length; /* total bytes of the streamed response body; UINT64_MAX if not known in advance */
    /* Called when the server has sent the response body so far, and wants the next piece. Call
     * http_stream_put() only after this callback has returned. */
    void (*wanted)(struct http_stream *);
    /* The last callback of a streamed response: the whole body is sent, or the client has disconnected.
     * Called once, except where a streaming function's comment says that no callback follows. */
    void (*ended)(struct http_stream *);
    /* The remaining fields are private to the HTTP server. */
    struct http_request *request;
    bool last;
};

/* Answers with a stream, in place of http_respond(). S must stay valid until its callback ended() runs. The
 * callbacks wanted() and ended() may run inside this call, and inside http_stream_put(). Returns false if no
 * body is to be sent, because the client has left or the method is HEAD; then no callback follows. */
bool http_respond_stream(struct http_request *r, int status, const char *type, struct http_stream *s);
/* Sends the next piece of a streamed answer; call it once after each callback wanted(). It takes the bytes of
 * PIECE and leaves the buffer empty. PIECE may be empty only if LAST is true. Without memory, it closes the
 * connection and returns false; then no callback follows. */
bool http_stream_put(struct http_stream *s, struct buf *piece, bool last);
/* Aborts the answer, in place of http_stream_put(). It closes the connection, so that the client notices the
 * failure. No callback follows. */
void http_stream_fail(struct http_stream *s);

/* Receives a request body that is too large for memory. Its creator embeds it and sets the callbacks. */
struct http_sink {
    /* Called with the next N bytes (borrowed) of the request body. Returns 0, or an HTTP error status with
     * static text in RET_WHY. */
    int (*put)(struct http_sink *, const void *p, size_t n, const char **ret_why);
    /* True if the server should stop reading the body until http_sink_drained(). */
    bool (*full)(struct http_sink *);
    /* Called if the request body will never be complete, or the request was refused before its handler ran.
     * No other callback follows. */
    void (*abandoned)(struct http_sink *);
    /* The remaining fields are private to the HTTP server. */
    struct http_request *request;
};

/* Tells the server that S can accept more of the request body, so that the server resumes reading. */
void http_sink_drained(struct http_sink *s);
/* Passes the ownership of R's sink, the object that received its large body, to the calling handler; no
 * callback of the sink follows. Returns NULL if the body is in memory. */
struct http_sink *http_take_sink(struct http_request *r);
/* Replaces request R's body with the bytes of BODY, and takes ownership of them. The callback ANSWERED,
 * unless NULL, runs once, in http_respond() for R. */
void http_set_body(struct http_request *r, struct buf *body, void (*answered)(void *ctx), void *ctx);
/* Returns the announced length of the body, or UINT64_MAX if it is not known in advance. */
uint64_t http_body_announced(const struct http_request *r);

/* The decision on whether a request is allowed. */
enum http_admission {
    HTTP_ADMITTED,
    HTTP_DENIED,
    HTTP_CROWDED,   /* too many requests wait for their login to be checked */
    HTTP_NO_MEMORY, /* memory ran out while checking whether the request is allowed */
    HTTP_UNDECIDED, /* the connection is not read until http_decide() is called */
};

/* Returns the data about R's client that http_set_client() has stored for handlers, or NULL. */
void *http_client(const struct http_request *r);
/* Attaches CLIENT, data about the sender such as its account, to request R, and releases any earlier value.
 * RELEASE is called on CLIENT when R is freed. */
void http_set_client(struct http_request *r, void *client, void (*release)(void *client));

/* Returns the value that http_keep() has stored in R's connection; NULL if none, or the client has left. */
void *http_kept(const struct http_request *r);
/* Stores KEPT for all requests of R's connection, and releases the old value. KEPT is released when the
 * connection closes. The client must not have left. */
void http_keep(struct http_request *r, void *kept, void (*release)(void *kept));

typedef void (*http_handler)(void *ctx, struct http_request *r);

/* How the server receives the body of a request. */
enum http_body_kind {
    HTTP_BODY_SMALL, /* the request body is buffered in memory, never in a temporary file */
    /* A large request body waits in a file; such bodies are read into memory one at a time. */
    HTTP_BODY_LARGE,
    HTTP_BODY_FILE, /* a request body of any size is written to a temporary file */
    HTTP_BODY_BLOB, /* a request body of any size is written to the Raft log while it arrives */
};

struct http_route {
    /* The route's path. From its first placeholder on, such as {name}, it matches any text. */
    const char *path;
    /* The allowed methods, as a mask of 1 << enum http_method. GET implies HEAD. Other methods get 405. */
    unsigned methods;
    uint32_t needs; /* the permissions that an account needs (routes.h); never 0 in the node's own routes */
    http_handler handler;
    /* The following texts describe the route in docs/reference. They are Markdown; each may be NULL. */
    const char *help;
    const char *query; /* names of the query parameters, separated by blanks */
    const char *body, *answer;
    const char *group;         /* title of the section of the API reference that begins with this route */
    enum http_body_kind takes; /* how the request's body is received */
    bool dry;                  /* true if the route accepts the parameter dry_run */
    bool events;               /* true if the route offers server-sent events */
    bool prefix;               /* true if the route matches every path that begins with PATH */
};

/* Returns the route for request R's path and method, or else the first route with that path, or else NULL.
 * The first call for R needs the client to be still connected; later calls use the cached route. */
const struct http_route *http_route_of(struct http_request *r);
/* Returns how the route for R's path and method receives a body; HTTP_BODY_SMALL without such a route. */
enum http_body_kind http_body_kind(struct http_request *r);
/* Calls the handler of R, which has passed the server's callback `gate` or was delayed by it. The client must
 * still be connected. */
void http_handle(struct http_request *r);

#endif
