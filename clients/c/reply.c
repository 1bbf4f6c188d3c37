#include "clients/c/reply.h"

#include <stdlib.h>
#include <string.h>

/* Returns the start of the value if LINE is the header NAME, and otherwise NULL. NAME includes the colon. The
 * value runs to the line end, which must come before END. */
static const char *value_of(const char *line, const char *end, const char *name)
{
    size_t n = strlen(name);

    return (size_t)(end - line) > n && strncasecmp(line, name, n) == 0 ? line + n + strspn(line + n, " \t")
                                                                       : NULL;
}

/* Parses a status line such as "HTTP/1.1 200 OK". */
static bool parse_status(const char *p, size_t n, struct reply *reply)
{
    char *end;

    if (n < sizeof "HTTP/1.1 200" || strncmp(p, "HTTP/1.", 7) != 0 || strncmp(p + 8, " ", 1) != 0 ||
        p[9] < '1' || p[9] > '9') {
        return false;
    }
    reply->status = (int)strtol(p + 9, &end, 10);
    reply->close = p[7] == '0';
    return end == p + 12 && (*end == ' ' || *end == '\r');
}

/* Parses the status line and the headers. The N bytes at P must be complete lines. */
static int parse_head(const char *p, size_t n, struct reply *reply, struct error *e)
{
    enum { DIGITS_MAX = 18 };
    bool has_length = false, chunked = false;
    const char *value;
    char *end;

    if (!parse_status(p, n, reply)) {
        return error_set(e, Q_CORRUPT, "the answer is not HTTP/1.1");
    }
    for (const char *line = p; line < p + n;
         line = (const char *)memchr(line, '\n', (size_t)(p + n - line)) + 1) {
        if ((value = value_of(line, p + n, "Content-Length:")) != NULL) {
            reply->len = strtoull(value, &end, 10);
            has_length = *value >= '0' && *value <= '9' && *end == '\r' && end - value <= DIGITS_MAX;
            if (!has_length) {
                return error_set(e, Q_CORRUPT, "the answer has a malformed Content-Length");
            }
        } else if ((value = value_of(line, p + n, "Connection:")) != NULL) {
            reply->close = p + n - value > 6 && strncasecmp(value, "close\r", 6) == 0;
        }
        chunked = chunked || value_of(line, p + n, "Transfer-Encoding:") != NULL;
    }
    bool empty = reply->status == 204 || reply->status == 304 || reply->status < 200;
    reply->len = empty ? 0 : reply->len;
    if (chunked || (!has_length && !empty)) {
        return error_set(e, Q_CORRUPT, "the answer does not say its length");
    }
    return reply->len <= REPLY_BODY_MAX
               ? 0
               : error_set(e, Q_TOO_BIG, "the answer is longer than %d bytes", REPLY_BODY_MAX);
}

int reply_parse(const char *p, size_t n, bool *ret_whole, struct reply *ret_reply, struct error *e)
{
    size_t searched = n < REPLY_HEAD_MAX ? n : REPLY_HEAD_MAX;
    const char *blank = n > 0 ? memmem(p, searched, "\r\n\r\n", 4) : NULL;
    struct reply reply = {0};

    *ret_whole = false;
    if (blank == NULL) {
        return n < REPLY_HEAD_MAX
                   ? 0
                   : error_set(e, Q_TOO_BIG, "the head of an answer is longer than %d bytes", REPLY_HEAD_MAX);
    }
    size_t head = (size_t)(blank - p) + 4;
    TRY(parse_head(p, head - 2, &reply, e));
    *ret_whole = n - head >= reply.len;
    if (*ret_whole) {
        reply.body = p + head;
        reply.total = head + reply.len;
        *ret_reply = reply;
    }
    return 0;
}
