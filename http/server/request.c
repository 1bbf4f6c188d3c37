#include "http/server/request.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/utf8.h"
#include "http/server/framing.h"
#include "http/server/query.h"

static const char *const method_names[] = {
    [HTTP_METHOD_GET] = "GET",     [HTTP_METHOD_HEAD] = "HEAD",     [HTTP_METHOD_POST] = "POST",
    [HTTP_METHOD_PUT] = "PUT",     [HTTP_METHOD_DELETE] = "DELETE", [HTTP_METHOD_OPTIONS] = "OPTIONS",
    [HTTP_METHOD_PATCH] = "PATCH",
};

struct http_request *http_request_new(struct connection *connection, struct http_memory *memory,
                                      const struct http_server_config *config)
{
    size_t target_max = config->target_max > 0 ? config->target_max : config->head_max;
    struct http_request *r = calloc(1, sizeof *r);
    if (r == NULL) {
        return NULL;
    }
    r->magic = HTTP_REQUEST_MAGIC;
    r->connection = connection;
    r->memory = memory;
    r->config = config;
    r->path = r->query = "";
    list_init(&r->link);
    buf_init(&r->target, target_max + 1);
    buf_init(&r->headers, config->head_max + 2 * (size_t)HTTP_REQUEST_HEADERS_MAX);
    buf_init(&r->params, 8 * target_max);
    buf_init(&r->body, config->body_max);
    buf_init(&r->answer_headers, HTTP_REQUEST_ANSWER_HEAD_MAX);
    buf_init(&r->answer_head, 2 * (size_t)HTTP_REQUEST_ANSWER_HEAD_MAX);
    return r;
}

/* ---- memory accounting ---- */

enum { BASE = sizeof(struct http_request) + HTTP_REQUEST_ANSWER_MIN };

static bool request_take(struct http_request *r, size_t n)
{
    if (!http_memory_take(r->memory, n)) {
        return false;
    }
    r->taken += n;
    return true;
}

static bool take_owed(struct http_request *r, size_t n)
{
    if (!http_memory_take_owed(r->memory, n)) {
        return false;
    }
    r->taken += n;
    return true;
}

static void give(struct http_request *r, size_t n)
{
    if (n > 0) {
        r->taken -= n;
        http_memory_give(r->memory, n);
    }
}

bool http_request_admit(struct http_request *r)
{
    return request_take(r, BASE);
}

/* Reserves N more bytes in B, a buffer of request R, and charges them to the server's memory limit. Returns
 * false, and changes nothing, if they exceed that limit. If they exceed B's own maximum, B is marked as
 * failed instead. */
static bool room_for(struct http_request *r, struct buf *b, size_t n)
{
    if (!request_take(r, buf_growth(b, n))) {
        return false;
    }
    buf_reserve(b, n);
    return true;
}

struct http_sink *http_take_sink(struct http_request *r)
{
    struct http_sink *s = r->sink;

    r->sink = NULL;
    return s;
}

static void abandon_sink(struct http_request *r)
{
    struct http_sink *s = http_take_sink(r);

    if (s != NULL) {
        s->abandoned(s);
    }
}

void http_request_drop_input(struct http_request *r)
{
    r->path = r->query = "";
    abandon_sink(r);
    buf_close(&r->target);
    buf_close(&r->headers);
    buf_close(&r->params);
    buf_close(&r->body);
    give(r, r->taken > BASE ? r->taken - BASE : 0);
}

bool http_request_turn(struct http_request *r, const struct buf *body)
{
    /* Compute the memory that the answer needs. Headers that the handler has set count twice, because they
     * are copied when the answer is sent. Memory for the server's own headers is already reserved. */
    size_t size = 2 * r->answer_headers.cap + (body != NULL ? body->cap : 0);

    /* An event stream keeps the request's path and headers, to check its permissions again later. */
    if (!r->streams || !r->wants_events) {
        http_request_drop_input(r);
    }
    if (size <= HTTP_REQUEST_ANSWER_MIN / 2) {
        return true;
    }
    return r->repeatable || http_is_get(r) ? request_take(r, size) : take_owed(r, size);
}

bool http_request_turn_piece(struct http_request *r, size_t n)
{
    give(r, r->piece_bytes);
    r->piece_bytes = 0;
    if (!take_owed(r, n)) {
        return false;
    }
    r->piece_bytes = n;
    return true;
}

void http_request_free(struct http_request *r)
{
    if (r != NULL) {
        http_set_client(r, NULL, NULL);
        http_request_drop_input(r);
        give(r, r->taken);
        r->magic = 0;
        buf_close(&r->answer_headers);
        buf_close(&r->answer_head);
        buf_close(&r->answer_body);
        free(r);
    }
}

/* Returns the HTTP status TOO_LONG if the request's target or headers exceed their size limit, 503 if memory
 * ran out, and otherwise 0. */
static int validator_run(const struct http_request *r, int too_long)
{
    const struct buf *full = r->target.failed != Q_OK ? &r->target : &r->headers;

    if (full->failed == Q_NOMEM) {
        return 503;
    }
    return full->failed != Q_OK || r->target.len >= r->target.max ? too_long : 0;
}

static void end_value(struct http_request *r)
{
    while (r->headers.len > 0 &&
           (r->headers.data[r->headers.len - 1] == ' ' || r->headers.data[r->headers.len - 1] == '\t')) {
        r->headers.len--;
    }
    buf_put_u8(&r->headers, 0);
    r->in_value = false;
}

/* http-parser lets control characters pass in some values; a NUL would also end our own strings. */
static bool is_clean(const char *p, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        unsigned char c = (unsigned char)p[i];
        if ((c < ' ' && c != '\t') || c == 0x7f) {
            return false;
        }
    }
    return true;
}

/* Maps the first letter of the header NAME to a bit, ignoring case. A request keeps a mask of these bits, so
 * that looking up an absent header rarely needs a search. */
static uint32_t initial_of(const char *name)
{
    return UINT32_C(1) << (name[0] & 31);
}

int http_request_add(struct http_request *r, enum parser_part part, const char *p, size_t n)
{
    struct buf *to = part == PARSER_TARGET ? &r->target : &r->headers;

    if (part != PARSER_TARGET && r->in_trailer) {
        r->trailer_bytes += n;
        return r->trailer_bytes > r->headers.max ? 431 : 0;
    }
    if (part != PARSER_TARGET && !is_clean(p, n)) {
        return 400;
    }
    if (!room_for(r, to, n + 1)) {
        return 503;
    }
    if (part == PARSER_NAME) {
        if (r->in_value) {
            end_value(r);
            r->header_count++;
        }
        if (n > 0 && (to->len == 0 || to->data[to->len - 1] == 0)) {
            r->initials |= initial_of(p);
        }
    } else if (part == PARSER_VALUE && !r->in_value) {
        buf_put_u8(to, 0);
        r->in_value = true;
    }
    buf_put_bytes(to, p, n);
    if (r->header_count >= HTTP_REQUEST_HEADERS_MAX) {
        return 431;
    }
    return validator_run(r, part == PARSER_TARGET ? 414 : 431);
}

uint64_t http_body_announced(const struct http_request *r)
{
    return r->announced;
}

bool http_request_add_body(struct http_request *r, const char *p, size_t n)
{
    if (!room_for(r, &r->body, n)) {
        return false;
    }
    buf_put_bytes(&r->body, p, n);
    return r->body.failed == Q_OK;
}

struct header {
    const char *name, *value;
};

/* Reads the header at the offset AT, and advances AT. Returns false at the end. */
static bool next_header(const struct http_request *r, size_t *at, struct header *ret_header)
{
    if (*at >= r->headers.len) {
        return false;
    }
    ret_header->name = (const char *)r->headers.data + *at;
    *at += strlen(ret_header->name) + 1;
    ret_header->value = (const char *)r->headers.data + *at;
    *at += strlen(ret_header->value) + 1;
    return true;
}

/* Compares header names, ignoring case. The first letter is tested first, because most names differ there. */
static bool same_name(const char *a, const char *b)
{
    return (a[0] | 0x20) == (b[0] | 0x20) && strcasecmp(a, b) == 0;
}

const char *http_header(const struct http_request *r, const char *name)
{
    struct header h;
    for (size_t at = (r->initials & initial_of(name)) != 0 ? 0 : r->headers.len; next_header(r, &at, &h);) {
        if (same_name(h.name, name)) {
            return h.value;
        }
    }
    return NULL;
}

static unsigned count_headers(const struct http_request *r, const char *name)
{
    struct header h;
    unsigned n = 0;
    for (size_t at = 0; next_header(r, &at, &h);) {
        n += same_name(h.name, name);
    }
    return n;
}

static bool is_token(const char *s)
{
    const char *p = s;

    while (framing_is_token((uint8_t)*p)) {
        p++;
    }
    return p > s && *p == '\0';
}

/* Splits R's request target into path and query, in place. Accepts origin-form, the absolute-form that
 * proxies send, and '*'. */
static bool split_target(struct http_request *r)
{
    char *target = (char *)r->target.data;
    char *question;
    static const char root[] = "/";

    if (strncasecmp(target, "http://", 7) == 0 || strncasecmp(target, "https://", 8) == 0) {
        char *host = strstr(target, "//") + 2;
        size_t n = strcspn(host, "/?");
        if (n == 0) {
            return false;
        }
        target = host + n;
    }
    question = strchr(target, '?');
    r->query = question != NULL ? question + 1 : "";
    if (question != NULL) {
        *question = '\0';
    }
    r->path = *target != '\0' ? target : root;
    if (!utf8_is_plain(r->path, strlen(r->path), false) ||
        !utf8_is_plain(r->query, strlen(r->query), false)) {
        return false;
    }
    return r->path[0] == '/' || (strcmp(r->path, "*") == 0 && r->method == HTTP_METHOD_OPTIONS);
}

static int request_refuse(int status, const char *why, const char **ret_why)
{
    *ret_why = why;
    return status;
}

/* Parses R's query string into R->params, where each parameter needs at most 10 bytes more than in the URL.
 * Returns false if memory runs out. */
static bool parse_query(struct http_request *r)
{
    size_t most = strlen(r->query) + 10;

    for (const char *p = r->query; *p != '\0'; p++) {
        most += *p == '&' ? 10 : 0;
    }
    if (!room_for(r, &r->params, most)) {
        return false;
    }
    query_parse(r->query, &r->params, r->query_error, sizeof r->query_error);
    return r->params.failed == Q_OK;
}

static bool has_good_names(const struct http_request *r)
{
    struct header h;

    for (size_t at = 0; next_header(r, &at, &h);) {
        if (!is_token(h.name)) {
            return false;
        }
    }
    return true;
}

static bool wants_events(struct http_request *r)
{
    const char *accept = r->method == HTTP_METHOD_GET ? http_header(r, "Accept") : NULL;
    const struct http_route *route =
        accept != NULL && strcasestr(accept, HTTP_EVENTS) != NULL ? http_route_of(r) : NULL;

    return route != NULL && route->events;
}

bool http_wants_events(const struct http_request *r)
{
    return r->wants_events;
}

int http_request_finish_head(struct http_request *r, const char *method, unsigned major, unsigned minor,
                             const char **ret_why)
{
    r->in_trailer = true;
    if (!room_for(r, &r->headers, 1) || !room_for(r, &r->target, 1)) {
        return request_refuse(503, HTTP_REQUEST_NO_ROOM, ret_why);
    }
    if (r->in_value) {
        end_value(r);
    }
    buf_put_u8(&r->target, 0);
    if (r->headers.failed == Q_NOMEM || r->target.failed != Q_OK) {
        return request_refuse(503, HTTP_REQUEST_NO_ROOM, ret_why);
    }
    r->method = HTTP_METHOD_OTHER;
    for (unsigned i = 0; i < sizeof method_names / sizeof method_names[0]; i++) {
        if (strcmp(method, method_names[i]) == 0) {
            r->method = (enum http_method)i;
        }
    }
    r->http_1_0 = minor == 0;
    if (r->headers.len > 0 && r->headers.data[r->headers.len - 1] != 0) {
        return request_refuse(400, "a header without a colon", ret_why);
    }
    const char *coding = http_header(r, "Transfer-Encoding"), *length = http_header(r, "Content-Length"),
               *expect = minor > 0 ? http_header(r, "Expect") : NULL;
    unsigned hosts = count_headers(r, "Host");
    const struct {
        bool wrong;
        int status;
        const char *why;
    } checks[] = {
        {major != 1, 505, "HTTP version not supported"},
        {!has_good_names(r), 400, "malformed header name"},
        {hosts > 1 || (minor > 0 && hosts == 0), 400, "one Host header is required"},
        {coding != NULL && length != NULL, 400, "both Content-Length and Transfer-Encoding"},
        {coding != NULL && minor == 0, 400, "Transfer-Encoding in HTTP/1.0"},
        {coding != NULL && (count_headers(r, "Transfer-Encoding") != 1 || strcasecmp(coding, "chunked") != 0),
         501, "only the transfer coding chunked is understood"},
        {!split_target(r), 400, "malformed request target"},
        {expect != NULL && strcasecmp(expect, "100-continue") != 0, 417,
         "only Expect: 100-continue is understood"},
    };

    if (length != NULL) {
        r->announced = strtoull(length, NULL, 10);
    } else {
        r->announced = coding != NULL ? UINT64_MAX : 0;
    }
    r->expects = expect != NULL;
    for (unsigned i = 0; i < sizeof checks / sizeof checks[0]; i++) {
        if (checks[i].wrong) {
            return request_refuse(checks[i].status, checks[i].why, ret_why);
        }
    }
    r->wants_events = wants_events(r);
    return parse_query(r) ? 0 : request_refuse(503, HTTP_REQUEST_NO_ROOM, ret_why);
}

const char *http_request_too_large(struct http_request *r, uint64_t size)
{
    if (size == UINT64_MAX) {
        snprintf(r->why, sizeof r->why, "request body too large: more than %zu bytes, the limit here",
                 r->body.max);
    } else {
        snprintf(r->why, sizeof r->why, "request body too large: %" PRIu64 " bytes, the limit here is %zu",
                 size, r->body.max);
    }
    return r->why;
}

void http_set_body(struct http_request *r, struct buf *body, void (*answered)(void *ctx), void *ctx)
{
    r->answered = answered;
    r->answered_ctx = ctx;
    buf_close(&r->body);
    r->body = *body;
    buf_init(body, body->max);
}

void http_when_left(struct http_request *r, void (*left)(void *ctx), void *ctx)
{
    r->left = left;
    r->left_ctx = ctx;
}

void http_request_left(struct http_request *r)
{
    void (*left)(void *) = r->left;

    if ((r->state == HTTP_UNDER_WAY || (r->stream != NULL && r->wants_events)) && left != NULL) {
        r->left = NULL;
        left(r->left_ctx);
    }
}

int http_request_check_body(struct http_request *r, const char **ret_why)
{
    if (r->announced != UINT64_MAX && r->announced > r->body.max) {
        return request_refuse(413, http_request_too_large(r, r->announced), ret_why);
    }
    if (r->announced != UINT64_MAX && !http_memory_has(r->memory, r->announced)) {
        return request_refuse(503, HTTP_REQUEST_NO_ROOM, ret_why);
    }
    return 0;
}

void *http_client(const struct http_request *r)
{
    return r->client;
}

void http_set_client(struct http_request *r, void *client, void (*release)(void *client))
{
    void *before = r->client;
    void (*release_before)(void *) = r->client_release;

    r->client = client;
    r->client_release = release;
    if (before != NULL) {
        release_before(before);
    }
}

enum http_method http_method(const struct http_request *r)
{
    return r->method;
}

bool http_is_get(const struct http_request *r)
{
    return r->method == HTTP_METHOD_GET || r->method == HTTP_METHOD_HEAD;
}

const char *http_method_name(const struct http_request *r)
{
    return r->method < sizeof method_names / sizeof method_names[0] ? method_names[r->method] : "OTHER";
}

const char *http_path(const struct http_request *r)
{
    return r->path;
}

const char *http_raw_query(const struct http_request *r)
{
    return r->query;
}

const uint8_t *http_body(const struct http_request *r, size_t *ret_len)
{
    static const uint8_t nothing[1];
    *ret_len = r->body.len;
    return r->body.data != NULL ? r->body.data : nothing;
}

/* Returns the first value of the query parameter NAME at or after P, a position in R's decoded parameters. */
static inline const char *find_param(const struct http_request *r, const char *name, const char *p,
                                     size_t *ret_len)
{
    const char *end = (const char *)r->params.data + r->params.len;
    size_t wanted = strlen(name);

    while (p < end) { /* no bounds checks: query_parse() wrote these bytes */
        size_t key_len = get_le32(p);
        const char *key = p + 4, *value = key + key_len + 5;
        size_t value_len = get_le32(value - 4);

        if (key_len == wanted && memcmp(key, name, wanted) == 0) {
            *ret_len = value_len;
            return value;
        }
        p = value + value_len + 1;
    }
    return NULL;
}

const char *http_param_bytes(const struct http_request *r, const char *name, size_t *ret_len)
{
    return find_param(r, name, (const char *)r->params.data, ret_len);
}

const char *http_param_next(const struct http_request *r, const char *name, const char *value,
                            size_t *ret_len)
{
    return find_param(r, name, value + get_le32(value - 4) + 1, ret_len);
}

const char *http_param_name(const struct http_request *r, size_t *at)
{
    if (*at >= r->params.len) {
        return NULL;
    }
    const uint8_t *name = r->params.data + *at + 4;
    size_t n = get_le32(name - 4);

    *at += n + get_le32(name + n + 1) + 10;
    return (const char *)name;
}

bool http_params_may_repeat(const struct http_request *r)
{
    uint64_t names = 0;

    for (size_t at = 0; at < r->params.len;) {
        const uint8_t *name = r->params.data + at + 4;
        size_t n = get_le32(name - 4);
        uint64_t bit = UINT64_C(1) << ((n * 7 + name[0]) % 64);

        if ((names & bit) != 0) {
            return true;
        }
        names |= bit;
        at += n + get_le32(name + n + 1) + 10;
    }
    return false;
}

const char *http_param(const struct http_request *r, const char *name)
{
    size_t len;
    return http_param_bytes(r, name, &len);
}

const char *http_query_error(const struct http_request *r)
{
    return r->query_error[0] != '\0' ? r->query_error : NULL;
}

/* ---- routes ---- */

static bool fits(const struct http_route *route, const char *path)
{
    const char *own = route->path;

    while (*own != '\0' && *own != '{' && *own == *path) {
        own++;
        path++;
    }
    return *own == '{' || (*own == '\0' && (route->prefix || *path == '\0'));
}

bool http_method_is_among(unsigned methods, enum http_method method)
{
    unsigned bit = 1U << (method == HTTP_METHOD_HEAD ? HTTP_METHOD_GET : method);
    return (methods & (bit | 1U << method)) != 0;
}

void http_request_refuse_method(struct http_request *r)
{
    const struct http_server_config *config = r->config;
    char allow[64] = "";
    unsigned methods = 0;

    for (unsigned i = 0; i < config->route_count; i++) {
        methods |= fits(&config->routes[i], r->path) ? config->routes[i].methods : 0;
    }

    for (unsigned i = 0; i < sizeof method_names / sizeof method_names[0]; i++) {
        if (http_method_is_among(methods, (enum http_method)i)) {
            size_t n = strlen(allow);
            snprintf(allow + n, sizeof allow - n, "%s%s", n > 0 ? ", " : "", method_names[i]);
        }
    }
    http_set_header(r, "Allow", allow);
    http_respond(r, 405, NULL, NULL);
}

enum http_body_kind http_body_kind(struct http_request *r)
{
    const struct http_route *route = http_route_of(r);

    return route != NULL && http_method_is_among(route->methods, r->method) ? route->takes : HTTP_BODY_SMALL;
}

const struct http_route *http_route_of(struct http_request *r)
{
    if (r->route != NULL) {
        return r->route; /* the cached route is valid even after the client has disconnected */
    }
    const struct http_server_config *config = r->config;
    const struct http_route *route = config->routes, *end = route + config->route_count;

    for (; r->route == NULL && route < end; route++) {
        r->route = http_method_is_among(route->methods, r->method) && fits(route, r->path) ? route : NULL;
    }
    for (route = config->routes; r->route == NULL && route < end; route++) {
        r->route = fits(route, r->path) ? route : NULL;
    }
    return r->route;
}
