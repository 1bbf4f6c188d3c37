/* answer: what handlers say becomes HTTP/1.1 answers, which leave in the order in which the requests of their
 * connection came, whatever order they are answered in. */
#ifndef QUORATE_HTTP_SERVER_ANSWER_H
#define QUORATE_HTTP_SERVER_ANSWER_H

#include "base/metrics.h"
#include "http/server/request.h"
#include "http/server/tls_stream.h"

/* The date as an answer says it: 30 bytes with the terminator. */
enum { ANSWER_DATE_MAX = 64 };
void answer_date(char date[ANSWER_DATE_MAX]);
/* Takes status, type and body, and builds R's answer head. DATE is an HTTP date. False: out of memory. */
bool answer_build(struct http_request *r, const char *date);
/* Answers R, which wants events, in place of a failure: 200, when to connect again, and STATUS and REASON
 * (closed; may be NULL) as a comment. */
void answer_retry_events(struct http_request *r, int status, struct buf *reason);
/* RFC 9112, section 7.1: the piece's length before it, a line's end behind it; an empty one ends them. */
void answer_frame(struct buf *piece, bool last);

/* The requests of one connection. */
struct line {
    struct list requests; /* oldest first: SENDING, then any mix of the other states */
    unsigned whole;       /* requests that are not RECEIVING any more */
    size_t waiting;       /* bytes of answers that wait for those before them */
    uv_stream_t *stream;
    struct tls_stream *tls; /* over STREAM; NULL: answers are sent as they are */
    struct metric *sent_bytes;
    /* An answer was taken by the network after all, or, with FAILED, could not be. Not called after
     * answer_cut(), nor inside answer_flush(). */
    void (*sent)(struct line *, bool failed);
};

/* Sends what stands answered at the front, and the interim answer to a client that waits for one before it
 * sends its body. False: the connection is broken. */
bool answer_flush(struct line *l);
/* Bytes that were sent and not yet taken by the network. */
size_t answer_queued(const struct line *l);
/* Bytes of answers that the client has not taken yet. */
size_t answer_unsent(const struct line *l);
/* The client is gone: requests under way are left to their handlers with a NULL connection, all others are
 * freed, those being written when the stream, which the caller closes now, gives them back. */
void answer_cut(struct line *l);

#endif
