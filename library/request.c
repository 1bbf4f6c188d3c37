/* quorate_request() of quorate.h: writes the request in HTTP, and runs it on the node's server as a direct
 * request (http/server/direct.h). */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/utf8.h"
#include "http/server/framing.h"
#include "http/server/server.h"
#include "library/call_options.h"
#include "library/library.h"
#include "node/node.h"

struct request_call {
    struct call call;
    struct loop_queue_item abort; /* takes over the caller's reference if the caller stops waiting */
    struct buf request;
    struct http_direct direct;
};

/* A struct quorate_response with the memory that it points to. */
struct response {
    struct quorate_response response;
    char *head, *body;
    const char *headers[];
};

/* ---- writing the request ---- */

/* Returns the value of HEADER, a "Name: value", if its name is NAME; otherwise NULL. */
static const char *value_of(const char *header, const char *name)
{
    size_t n = strlen(name);

    return strncasecmp(header, name, n) == 0 && header[n] == ':'
               ? header + n + 1 + strspn(header + n + 1, " ")
               : nullptr;
}

static size_t token_length(const char *text)
{
    size_t n = 0;

    while (framing_is_token((uint8_t)text[n])) {
        n++;
    }
    return n;
}

static int put_header(struct buf *b, const char *header, struct error *e)
{
    size_t n = token_length(header);

    if (n == 0 || header[n] != ':' || strpbrk(header, "\r\n") != nullptr) {
        return error_set(e, Q_INVALID, "invalid header \"%.*s\": must be one line of the form Name: value",
                         (int)n, header);
    }
    /* A program that passes on a request of its own server has this header, and put_body() adds it. */
    if (value_of(header, "Content-Length") == nullptr) {
        buf_put_text(b, header);
        buf_put_text(b, "\r\n");
    }
    return 0;
}

static int put_head(struct buf *b, const char *method, const char *target, const char *const *headers,
                    struct error *e)
{
    const struct call_limits *limits = call_limits();

    if (method == nullptr || method[0] == '\0' || method[token_length(method)] != '\0') {
        return error_set(e, Q_INVALID, "invalid method: must be a word such as GET or POST");
    }
    if (target == nullptr || target[0] != '/' || !utf8_is_plain(target, strlen(target), false)) {
        return error_set(e, Q_INVALID,
                         "invalid target: must begin with /, and be percent-encoded, such as "
                         "/db/query?q=SELECT%%201");
    }
    char separator = strchr(target, '?') != nullptr ? '&' : '?';

    buf_printf(b, "%s %s", method, target);
    if (limits->leader_term != 0) {
        buf_printf(b, "%cleader_term=%" PRIu64, separator, limits->leader_term);
        separator = '&';
    }
    if (limits->wait_ms != 0) {
        buf_printf(b, "%cwait=%" PRIu64 "ms", separator, limits->wait_ms);
    }
    buf_put_text(b, " HTTP/1.0\r\n");
    if (limits->key[0] != '\0') {
        if (strpbrk(limits->key, "\r\n") != nullptr) {
            return error_set(e, Q_INVALID, "invalid idempotency key: a header cannot have a line break");
        }
        buf_printf(b, "Idempotency-Key: %s\r\n", limits->key);
    }
    for (; headers != nullptr && *headers != nullptr; headers++) {
        TRY(put_header(b, *headers, e));
    }
    return 0;
}

static int put_body(struct buf *b, const void *body, size_t len, struct error *e)
{
    if (body == nullptr && len > 0) {
        return error_set(e, Q_INVALID, "the body has %zu bytes and no address", len);
    }
    buf_printf(b, "Content-Length: %zu\r\n\r\n", len);
    buf_put_bytes(b, body, len);
    return buf_check(b, "the request", e);
}

/* ---- on the loop ---- */

static void explain(const struct request_call *c, struct error *e)
{
    const struct http_direct *d = &c->direct;

    switch (d->outcome) {
    case HTTP_DIRECT_COMPLETE: return;
    case HTTP_DIRECT_TIMED_OUT: error_set(e, Q_TIMEOUT, "the request had no response in time"); break;
    case HTTP_DIRECT_NO_MEMORY: error_set(e, Q_NOMEM, "out of memory for the response"); break;
    case HTTP_DIRECT_TOO_BIG:
        error_set(e, Q_TOO_BIG,
                  "the response is larger than %zu bytes (option http-memory): ask for less, or use "
                  "quorate_step(), quorate_blob_read() or quorate_dump()",
                  d->body.max);
        break;
    case HTTP_DIRECT_CUT:
        if (node_http_server(c->call.node) == nullptr) {
            error_set(e, Q_CLOSED, "this node is stopping");
        } else {
            error_set(e, Q_IO, "the node has aborted the response: see its log");
        }
        break;
    }
    if (c->call.changes && !d->changed_nothing) {
        e->code = Q_UNKNOWN;
        error_wrap(e, "the outcome is unknown");
    }
}

static void on_ended(struct http_direct *direct)
{
    struct request_call *c = CONTAINER_OF(direct, struct request_call, direct);

    explain(c, &c->call.error);
    call_end(&c->call);
}

static void on_enter(struct loop_queue_item *visit)
{
    struct request_call *c = CONTAINER_OF(visit, struct request_call, call.visit);
    struct http_server *server = node_http_server(c->call.node);

    if (server == nullptr) {
        call_end_with(&c->call, ERROR_OF(Q_CLOSED, "this node is stopping"));
    } else if (!http_server_begin_direct(server, &c->direct)) {
        call_end_with(&c->call, ERROR_OF(Q_NOMEM, "out of memory for a request"));
    }
}

static void on_abort(struct loop_queue_item *abort)
{
    struct request_call *c = CONTAINER_OF(abort, struct request_call, abort);

    http_server_abort_direct(&c->direct);
    call_release(&c->call);
}

/* ---- on the calling thread ---- */

static void request_close(struct call *call)
{
    struct request_call *c = CONTAINER_OF(call, struct request_call, call);

    buf_close(&c->request);
    buf_close(&c->direct.head);
    buf_close(&c->direct.body);
}

/* Moves the response out of D, and splits its head into lines in place. */
static int take_response(struct http_direct *d, struct quorate_response **ret_response, struct error *e)
{
    size_t lines = 0, count = 0, n;
    char *rest;

    for (size_t i = 0; i < d->head.len; i++) {
        lines += d->head.data[i] == '\n';
    }
    d->body.max++;
    buf_put_u8(&d->head, 0);
    buf_put_u8(&d->body, 0);
    struct response *r = d->head.failed == Q_OK && d->body.failed == Q_OK
                             ? calloc(1, sizeof *r + lines * sizeof r->headers[0])
                             : nullptr;
    if (r == nullptr) {
        return error_set(e, Q_NOMEM, "the request was done, but there is no memory for its response");
    }
    r->head = (char *)buf_detach(&d->head, &n);
    r->body = (char *)buf_detach(&d->body, &n);
    strtok_r(r->head, "\r\n", &rest); /* the status line */
    for (const char *line; (line = strtok_r(nullptr, "\r\n", &rest)) != nullptr;) {
        if (value_of(line, "Connection") == nullptr) {
            r->headers[count++] = line;
        }
    }
    r->response =
        (struct quorate_response){.status = d->status, .headers = r->headers, .body = r->body, .len = n - 1};
    *ret_response = &r->response;
    return 0;
}

/* Releases C. If the caller has stopped waiting, the route learns that as if its client had disconnected. */
static void request_release(struct request_call *c)
{
    struct error ignored;

    c->abort.enter = on_abort;
    if (!call_is_left(&c->call) || !node_run_on_loop(c->call.node, &c->abort, &ignored)) {
        call_release(&c->call);
    }
}

/* Takes ownership of REQUEST, and runs it. */
static int run(struct quorate *node, struct buf *request, bool changes,
               struct quorate_response **ret_response, struct error *e)
{
    uint64_t timeout_ms =
        call_limits()->timeout_ms != 0 ? call_limits()->timeout_ms + call_limits()->wait_ms : 0;
    struct request_call *c =
        call_new(sizeof *c, node, on_enter, timeout_ms != 0 ? timeout_ms : UINT64_MAX, e);

    if (c == nullptr) {
        return Q_NOMEM;
    }
    c->call.close = request_close;
    c->call.changes = changes;
    c->request = *request;
    *request = (struct buf){};
    c->direct = (struct http_direct){
        .request = cursor_of(c->request.data, c->request.len), .timeout_ms = timeout_ms, .ended = on_ended};
    int rv = call_wait(&c->call, e);
    if (rv == 0) {
        rv = take_response(&c->direct, ret_response, e);
    }
    request_release(c);
    return rv;
}

int quorate_request(struct quorate *node, const struct quorate_call_options *options, const char *method,
                    const char *target, const char *const *headers, const void *body, size_t len,
                    struct quorate_response **ret_response, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct call_limits before = call_options_use(options);
    struct buf request = {.max = SIZE_MAX};
    struct error e;
    int rv = put_head(&request, method, target, headers, &e);

    *ret_response = nullptr;
    if (rv == 0) {
        rv = put_body(&request, body, len, &e);
    }
    if (rv == 0) {
        rv = run(node, &request, strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0, ret_response, &e);
    }
    buf_close(&request);
    return call_options_restore(&before, library_report(error, rv, &e));
}

const char *quorate_response_header(const struct quorate_response *response, const char *name)
{
    const char *value = nullptr;

    for (size_t i = 0; value == nullptr && response->headers[i] != nullptr; i++) {
        value = value_of(response->headers[i], name);
    }
    return value;
}

void quorate_response_free(struct quorate_response *response)
{
    if (response != nullptr) {
        struct response *r = CONTAINER_OF(response, struct response, response);

        free(r->head);
        free(r->body);
        free(r);
    }
}
