/* parser: parses HTTP/1 requests with http-parser. Bytes are pushed in, events come out.
 *
 * It refuses what RFC 9112 says must be refused about framing, together with framing.h. request.c repeats the
 * checks in which the library is too lax (versions, and a request with both Content-Length and
 * Transfer-Encoding). Protocol upgrades are ignored: the request is an ordinary one. */
#ifndef QUORATE_HTTP_SERVER_PARSER_H
#define QUORATE_HTTP_SERVER_PARSER_H

#include <stddef.h>
#include <stdint.h>

struct parser;

struct parser_head {
    const char *method; /* the method's name, such as "GET"; a static string */
    unsigned major, minor;
    bool keep_alive; /* true if the connection stays open, by its HTTP version and Connection header */
};

enum parser_part { PARSER_TARGET, PARSER_NAME, PARSER_VALUE };

/* The parser's callbacks, in the order of their calls. A string may arrive in any number of pieces. A
 * callback returns true to continue; false stops the parser permanently. The trailers of a chunked message
 * are reported like headers, after the body. */
struct parser_events {
    bool (*part)(void *ctx, enum parser_part part, const char *p, size_t n);
    bool (*head)(void *ctx, const struct parser_head *head);
    bool (*body)(void *ctx, const char *p, size_t n);
};

enum parser_result {
    /* The HTTP message is incomplete; call parser_feed() again with the unconsumed or new input. */
    PARSER_MORE,
    PARSER_DONE,       /* an HTTP message has ended; the input after it is not consumed yet */
    PARSER_STOPPED,    /* one of the parser's callbacks returned false */
    PARSER_BAD,        /* the input is not valid HTTP */
    PARSER_BAD_METHOD, /* an HTTP method that http-parser does not know */
    PARSER_BAD_VERSION,
    /* The headers exceed http-parser's process-wide size limit, which another user of that library in this
     * process has lowered. */
    PARSER_TOO_LONG,
};

/* Creates a parser. EVENTS and CTX must outlive it. Returns NULL if memory runs out. */
struct parser *parser_new(const struct parser_events *events, void *ctx);
/* Frees P, which may be NULL. */
void parser_free(struct parser *p);

/* Parses up to N bytes, N > 0, at most to the end of one message. It may be called again only after
 * PARSER_MORE or PARSER_DONE. */
enum parser_result parser_feed(struct parser *p, const uint8_t *bytes, size_t n, size_t *ret_used);

/* Makes parser_feed() return after the head, with at least one byte unused; the next parser_feed() resumes.
 * Call it only inside the callback HEAD, which must then return true. */
void parser_pause(struct parser *p);

#endif
