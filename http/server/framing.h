/* framing: checks the bytes that separate the parts of an HTTP/1 request (RFC 9112, sections 2.2, 5 and 7.1),
 * which http-parser skips without checking them. A proxy in front could read a request with wrong separators
 * as two requests. This module refuses a line that does not end with CR LF, a header
 * that is folded or has no name or no colon, a protocol name other than HTTP, and a malformed chunk. The
 * parser checks everything else. */
#ifndef QUORATE_HTTP_SERVER_FRAMING_H
#define QUORATE_HTTP_SERVER_FRAMING_H

#include <stddef.h>
#include <stdint.h>

/* The part of the request that is expected next. */
enum framing_state {
    FRAMING_REQUEST_LINE,
    FRAMING_FIELD, /* the start of a header or trailer line, or of the empty line that ends them */
    FRAMING_NAME,
    FRAMING_VALUE,
    FRAMING_LINE_FEED,
    FRAMING_END,  /* the headers or trailers have ended, and the syntax check accepts no further byte */
    FRAMING_BODY, /* a body with Content-Length, whose bytes need no check */
    FRAMING_SIZE, /* the size of a chunk is expected next, in a chunked request body */
    FRAMING_EXTENSION,
    FRAMING_EXTENSION_NAME,
    FRAMING_EXTENSION_VALUE,
    FRAMING_QUOTED,
    FRAMING_ESCAPED,
    FRAMING_EXTENSION_END,
    FRAMING_DATA,
    FRAMING_BAD,
};

/* The state of the syntax check. The caller zeroes it before each request, and sets `state` to FRAMING_BODY
 * or FRAMING_SIZE at the end of the headers. */
struct framing {
    enum framing_state state;
    enum framing_state next_line; /* the state of the syntax check after the current line's LF */
    uint64_t left;                /* remaining bytes of the current chunk */
    char version[8];              /* the last bytes of the request line */
};

/* Whether C may be in the name of a header (RFC 9110, section 5.6.2). */
bool framing_is_token(uint8_t c);
/* Checks up to N bytes, and returns how many it accepts. Stops at FRAMING_END, or before an invalid byte. */
size_t framing_take(struct framing *f, const uint8_t *p, size_t n);

#endif
