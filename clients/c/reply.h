/* reply: parses one HTTP/1.1 answer from a buffer that may hold a partial answer, or several answers. It is
 * for clients that keep many connections busy, and does no I/O.
 *
 * Answers must say their length (Content-Length), as those of quorated do; a chunked one is refused. */
#ifndef QUORATE_CLIENTS_C_REPLY_H
#define QUORATE_CLIENTS_C_REPLY_H

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"

enum { REPLY_HEAD_MAX = 64 * 1024, REPLY_BODY_MAX = 1 << 30 };

struct reply {
    int status;
    bool close;       /* true if the server closes the connection after this response */
    const char *body; /* the body, which points into the parsed buffer */
    size_t len;
    size_t total; /* the length of the whole response in bytes, with status line and headers */
};

/* Sets RET_WHOLE if the N bytes at P hold a complete answer, and only then sets RET_REPLY. Errors: Q_CORRUPT
 * (not HTTP, chunked, no length), Q_TOO_BIG (a head or body over the limit). */
[[nodiscard]] int reply_parse(const char *p, size_t n, bool *ret_whole, struct reply *ret_reply,
                              struct error *e);

#endif
