#include "http/server/parser.h"

#include <http_parser.h>
#include <stdlib.h>

#include "http/server/framing.h"

struct parser {
    http_parser library;
    const struct parser_events *events;
    void *ctx;
    bool stopped;
    bool paused; /* true if parsing is paused after a request's headers */
    struct framing framing;
};

/* Return values of http-parser's callbacks. */
enum { GO_ON = 0, STOP = -1 };

static int parser_answer(struct parser *p, bool go_on)
{
    p->stopped = !go_on;
    return go_on ? GO_ON : STOP;
}

static int on_url(http_parser *l, const char *at, size_t n)
{
    struct parser *p = l->data;
    return parser_answer(p, p->events->part(p->ctx, PARSER_TARGET, at, n));
}

static int on_header_field(http_parser *l, const char *at, size_t n)
{
    struct parser *p = l->data;
    return parser_answer(p, p->events->part(p->ctx, PARSER_NAME, at, n));
}

static int on_header_value(http_parser *l, const char *at, size_t n)
{
    struct parser *p = l->data;
    return parser_answer(p, p->events->part(p->ctx, PARSER_VALUE, at, n));
}

static int on_body(http_parser *l, const char *at, size_t n)
{
    struct parser *p = l->data;
    return parser_answer(p, p->events->body(p->ctx, at, n));
}

static int on_headers_complete(http_parser *l)
{
    struct parser *p = l->data;
    struct parser_head head = {.major = l->http_major, .minor = l->http_minor};
    head.method = http_method_str((enum http_method)l->method);
    head.keep_alive = http_should_keep_alive(l) != 0;
    p->framing.state = (l->flags & F_CHUNKED) != 0 ? FRAMING_SIZE : FRAMING_BODY;
    /* Clear `upgrade`, or http-parser would treat the following bytes as another protocol. */
    l->upgrade = 0;
    bool goes_on = p->events->head(p->ctx, &head);
    if (goes_on && p->paused) {
        http_parser_pause(l, 1);
    }
    return parser_answer(p, goes_on);
}

static int on_message_complete(http_parser *l)
{
    struct parser *p = l->data;
    p->framing = (struct framing){.state = FRAMING_REQUEST_LINE};
    http_parser_pause(l, 1);
    return GO_ON;
}

static const http_parser_settings settings = {
    .on_url = on_url,
    .on_header_field = on_header_field,
    .on_header_value = on_header_value,
    .on_headers_complete = on_headers_complete,
    .on_body = on_body,
    .on_message_complete = on_message_complete,
};

struct parser *parser_new(const struct parser_events *events, void *ctx)
{
    struct parser *p = calloc(1, sizeof *p);
    if (p == NULL) {
        return NULL;
    }
    p->events = events;
    p->ctx = ctx;
    http_parser_init(&p->library, HTTP_REQUEST);
    p->library.data = p;
    return p;
}

void parser_free(struct parser *p)
{
    free(p);
}

/* http-parser limits a request's headers to 80 KiB for the whole process, but each server needs its own
 * limit. So each call feeds http-parser less than 80 KiB, and resets http-parser's count of header bytes. */
enum { FEED_MAX = 32 * 1024 };

enum parser_result parser_feed(struct parser *p, const uint8_t *bytes, size_t n, size_t *ret_used)
{
    enum http_errno code;
    size_t most = n < FEED_MAX ? n : FEED_MAX;

    /* After parser_pause(), the input begins with the last byte of the header section. Do not pass it to the
     * syntax check framing_take() a second time. */
    n = p->paused ? 1 : framing_take(&p->framing, bytes, most);
    p->paused = false;
    *ret_used = 0;
    if (n == 0) {
        return PARSER_BAD;
    }
    p->library.nread = 0;
    *ret_used = http_parser_execute(&p->library, &settings, (const char *)bytes, n);
    code = HTTP_PARSER_ERRNO(&p->library);
    if (code == HPE_PAUSED) {
        http_parser_pause(&p->library, 0);
        return p->paused ? PARSER_MORE : PARSER_DONE;
    }
    if (code == HPE_OK) {
        return PARSER_MORE;
    }
    if (p->stopped) {
        return PARSER_STOPPED;
    }
    switch (code) {
    case HPE_INVALID_METHOD: return PARSER_BAD_METHOD;
    case HPE_INVALID_VERSION: return PARSER_BAD_VERSION;
    case HPE_HEADER_OVERFLOW: return PARSER_TOO_LONG;
    default: return PARSER_BAD;
    }
}

void parser_pause(struct parser *p)
{
    p->paused = true;
}
