#include "http/server/parser.h"

#include <stdlib.h>
#include <string.h>

#include "http/server/framing.h"

#ifdef QUORATE_LLHTTP
#include <llhttp.h>
typedef llhttp_t library_t;
typedef llhttp_settings_t library_settings_t;
#else
#include <http_parser.h>
typedef http_parser library_t;
typedef http_parser_settings library_settings_t;
#endif

struct parser {
    library_t library;
    const struct parser_events *events;
    void *ctx;
    bool stopped, done;
    bool paused;            /* true if parsing is paused after a request's headers */
    struct framing framing; /* extra syntax checks, used only with http-parser */
    /* The remaining fields are used only if the parser library is llhttp. */
    bool targeted; /* true once the request target is complete */
    /* The original non-ASCII byte of the request target while llhttp parses an ASCII substitute; otherwise
     * NULL. */
    const char *real;
};

/* Return values of the parser's callbacks, the same in llhttp and http-parser. */
enum { GO_ON = 0, STOP = -1 };

static int parser_answer(struct parser *p, bool go_on)
{
    p->stopped = !go_on;
    return go_on ? GO_ON : STOP;
}

static int on_url(library_t *l, const char *at, size_t n)
{
    struct parser *p = l->data;
    return parser_answer(p, p->events->part(p->ctx, PARSER_TARGET, p->real != NULL ? p->real : at, n));
}

static int on_header_field(library_t *l, const char *at, size_t n)
{
    struct parser *p = l->data;
    return parser_answer(p, p->events->part(p->ctx, PARSER_NAME, at, n));
}

static int on_header_value(library_t *l, const char *at, size_t n)
{
    struct parser *p = l->data;
    return parser_answer(p, p->events->part(p->ctx, PARSER_VALUE, at, n));
}

#ifdef QUORATE_LLHTTP
static int on_url_complete(library_t *l)
{
    struct parser *p = l->data;
    p->targeted = true;
    return GO_ON;
}

/* After a header's name, emits an empty fragment of its value, so that even a header without a value gets a
 * value callback. */
static int on_header_field_complete(library_t *l)
{
    struct parser *p = l->data;
    return parser_answer(p, p->events->part(p->ctx, PARSER_VALUE, "", 0));
}
#endif

static int on_body(library_t *l, const char *at, size_t n)
{
    struct parser *p = l->data;
    return parser_answer(p, p->events->body(p->ctx, at, n));
}

static int on_headers_complete(library_t *l)
{
    struct parser *p = l->data;
    struct parser_head head = {.major = l->http_major, .minor = l->http_minor};
#ifdef QUORATE_LLHTTP
    head.method = llhttp_method_name((llhttp_method_t)l->method);
    head.keep_alive = llhttp_should_keep_alive(l) != 0;
#else
    head.method = http_method_str((enum http_method)l->method);
    head.keep_alive = http_should_keep_alive(l) != 0;
    p->framing.state = (l->flags & F_CHUNKED) != 0 ? FRAMING_SIZE : FRAMING_BODY;
#endif
    /* Clear `upgrade`, or llhttp and http-parser would treat the following bytes as another protocol. */
    l->upgrade = 0;
    bool goes_on = p->events->head(p->ctx, &head);
    if (goes_on && p->paused) {
#ifdef QUORATE_LLHTTP
        return HPE_PAUSED;
#else
        http_parser_pause(l, 1);
#endif
    }
    return parser_answer(p, goes_on);
}

static int on_message_complete(library_t *l)
{
    struct parser *p = l->data;
    p->done = true;
#ifdef QUORATE_LLHTTP
    p->targeted = false;
    return HPE_PAUSED;
#else
    p->framing = (struct framing){.state = FRAMING_REQUEST_LINE};
    http_parser_pause(l, 1);
    return GO_ON;
#endif
}

static const library_settings_t settings = {
    .on_url = on_url,
    .on_header_field = on_header_field,
    .on_header_value = on_header_value,
#ifdef QUORATE_LLHTTP
    .on_url_complete = on_url_complete,
    .on_header_field_complete = on_header_field_complete,
#endif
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
#ifdef QUORATE_LLHTTP
    llhttp_init(&p->library, HTTP_REQUEST, &settings);
#else
    http_parser_init(&p->library, HTTP_REQUEST);
#endif
    p->library.data = p;
    return p;
}

void parser_free(struct parser *p)
{
    free(p);
}

#ifdef QUORATE_LLHTTP
/* llhttp refuses non-ASCII bytes in a request target, but http-parser accepts them, and clients send them. So
 * llhttp is fed this byte in their place. llhttp accepts this substitute in a path and a query, and nowhere
 * else in the request line. */
static const char stand_in = '|';

/* Returns the number of leading ASCII bytes, up to the end of the line. */
static size_t ascii_run(const char *bytes, size_t n)
{
    const char *newline = memchr(bytes, '\n', n);
    size_t line = newline != NULL ? (size_t)(newline - bytes) + 1 : n;
    size_t run = 0;
    while (run < line && ((unsigned char)bytes[run] & 0x80U) == 0) {
        run++;
    }
    return run;
}

static enum parser_result feed(struct parser *p, const char *bytes, size_t n, size_t *ret_used)
{
    llhttp_errno_t code = HPE_OK;
    /* After parser_pause(), the input begins with the last byte of the header section, which is already
     * parsed. llhttp must run even if no byte follows, so that it completes a request without a body. */
    bool resumes = p->paused;
    size_t used = resumes ? 1 : 0;

    p->paused = false;
    while ((used < n || resumes) && code == HPE_OK) {
        const char *at = bytes + used;
        size_t part = p->targeted ? n - used : ascii_run(at, n - used);
        p->real = part > 0 || resumes ? NULL : at;
        resumes = false;
        if (p->real != NULL) {
            at = &stand_in;
            part = 1;
        }
        code = llhttp_execute(&p->library, at, part);
        used += code == HPE_OK ? part : (size_t)(llhttp_get_error_pos(&p->library) - at);
    }
    *ret_used = used;
    if (p->paused && code == HPE_PAUSED) {
        llhttp_resume(&p->library);
        *ret_used = used - 1;
        return PARSER_MORE;
    }
    if (p->done && code == HPE_PAUSED) {
        llhttp_resume(&p->library);
        return PARSER_DONE;
    }
    if (code == HPE_OK) {
        return PARSER_MORE;
    }
    if (p->stopped) {
        return PARSER_STOPPED;
    }
    switch (code) {
    case HPE_INVALID_METHOD: return PARSER_BAD_METHOD;
    case HPE_INVALID_VERSION:
    case HPE_PAUSED_H2_UPGRADE: return PARSER_BAD_VERSION;
    default: return PARSER_BAD;
    }
}
#else
/* http-parser limits a request's headers to 80 KiB for the whole process, but each server needs its own
 * limit. So each call feeds http-parser less than 80 KiB, and resets http-parser's count of header bytes. */
enum { FEED_MAX = 32 * 1024 };

static enum parser_result feed(struct parser *p, const char *bytes, size_t n, size_t *ret_used)
{
    enum http_errno code;
    size_t most = n < FEED_MAX ? n : FEED_MAX;

    /* After parser_pause(), the input begins with the last byte of the header section. Do not pass it to the
     * syntax check framing_take() a second time. */
    n = p->paused ? 1 : framing_take(&p->framing, (const uint8_t *)bytes, most);
    p->paused = false;
    *ret_used = 0;
    if (n == 0) {
        return PARSER_BAD;
    }
    p->library.nread = 0;
    *ret_used = http_parser_execute(&p->library, &settings, bytes, n);
    code = HTTP_PARSER_ERRNO(&p->library);
    if (p->paused && code == HPE_PAUSED) {
        http_parser_pause(&p->library, 0);
        return PARSER_MORE;
    }
    if (p->done && code == HPE_PAUSED) {
        http_parser_pause(&p->library, 0);
        return PARSER_DONE;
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
#endif

enum parser_result parser_feed(struct parser *p, const uint8_t *bytes, size_t n, size_t *ret_used)
{
    p->done = false;
    return feed(p, (const char *)bytes, n, ret_used);
}

void parser_pause(struct parser *p)
{
    p->paused = true;
}
