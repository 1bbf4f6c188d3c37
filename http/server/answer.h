/* answer: builds HTTP/1.1 answers, and sends them in the order in which the requests arrived on their
 * connection, even if the handlers finish in another order. */
#ifndef QUORATE_HTTP_SERVER_ANSWER_H
#define QUORATE_HTTP_SERVER_ANSWER_H

#include "base/metrics.h"
#include "http/server/direct.h"
#include "http/server/request.h"
#include "http/server/tls_stream.h"

/* The buffer for the value of the header Date, which takes 30 bytes with its NUL. */
enum { ANSWER_DATE_MAX = 64 };
void answer_date(char date[ANSWER_DATE_MAX]);
/* Builds the head of R's answer from its status, headers and body. DATE is an HTTP date. Returns false if
 * memory runs out. */
bool answer_build(struct http_request *r, const char *date);
/* Reports a failure to a client of server-sent events: answers 200 with the delay for reconnecting, and with
 * STATUS and REASON in a comment line. Closes REASON, which may be NULL. */
void answer_retry_events(struct http_request *r, int status, struct buf *reason);
/* Encodes PIECE in place as a chunk (RFC 9112, section 7.1). If LAST, appends the final empty chunk. */
void answer_frame(struct buf *piece, bool last);

/* The requests of one connection. */
struct line {
    struct list requests; /* the requests, oldest first; those being sent are at the front */
    unsigned whole;       /* number of requests in the connection's queue that have arrived completely */
    size_t waiting;       /* bytes of responses that are ready, but not yet passed to the socket */
    uv_stream_t *stream;
    struct http_direct *direct; /* if set, it collects the response, and STREAM has no socket */
    struct tls_stream *tls;     /* encrypts the answers; NULL for plain HTTP */
    struct metric *sent_bytes;
    /* Called when an asynchronous write of an answer has completed, or FAILED. Not called after answer_cut(),
     * nor inside answer_flush(). */
    void (*sent)(struct line *, bool failed);
};

/* Sends the answers that are ready at the front of the request queue L, and 100 Continue to a client that
 * waits for it. Returns false if the connection is broken. */
bool answer_flush(struct line *l);
/* Returns the number of bytes that are queued for writing, and that the socket has not accepted yet. */
size_t answer_queued(const struct line *l);
/* Returns the number of bytes, in all answers that are ready, that the socket has not accepted yet. */
size_t answer_unsent(const struct line *l);
/* Empties the request queue L when its connection closes. A request that a handler is still processing stays
 * valid, with a NULL connection. A request whose answer is being written is freed by the write callback, once
 * the caller has closed the socket. All other requests are freed at once. */
void answer_cut(struct line *l);

#endif
