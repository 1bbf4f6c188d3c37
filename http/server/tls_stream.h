/* tls_stream: the TLS of clients' connections, between their sockets and the server's plaintext.
 *
 *     first bytes -> waits for a place -> handshake on a thread <-> further bytes -> open
 *
 * Handshakes have a thread of their own, so that many clients that connect at once do not hold up the loop,
 * and at most HANDSHAKES_MAX are under way; the bytes of further clients wait.
 *
 * While tls_stream_busy(), its socket must not be read. After that, whatever is read is decrypted at once:
 * nothing waits in here for the next read. Written plaintext is encrypted a record at a time, as the client
 * takes it. */
#ifndef QUORATE_HTTP_SERVER_TLS_STREAM_H
#define QUORATE_HTTP_SERVER_TLS_STREAM_H

#include <uv.h>

#include "base/buf.h"
#include "base/metrics.h"
#include "env/tls.h"
#include "http/server/memory.h"

/* ---- what all streams of a server share ---- */

struct tls_streams;

/* At most HANDSHAKES_MAX are under way. MEMORY, which is kept, counts TLS_SESSION_BYTES for each client.
 * Errors: Q_NOMEM; Q_IO: there is no thread. */
int tls_streams_new(uv_loop_t *loop, struct http_memory *memory, struct tls_context *context,
                    unsigned handshakes_max, struct tls_streams **ret_streams, struct error *e);
/* Clients that connect from now on get CONTEXT. */
void tls_streams_set_context(struct tls_streams *t, struct tls_context *context);
void tls_streams_metrics(struct tls_streams *t, struct metrics *metrics);
/* All its streams must be freed. CLOSED comes later, then T is gone. */
void tls_streams_free(struct tls_streams *t, void (*closed)(void *ctx), void *ctx);

/* ---- one client ---- */

struct tls_stream;

/* TCP is kept; it must outlive the stream. TURNED is called with CTX whenever a step of the handshake is
 * done, with the plaintext that came behind it (borrowed until the next call here): look at
 * tls_stream_state(). NULL: out of memory. */
struct tls_stream *tls_stream_new(struct tls_streams *t, uv_stream_t *tcp,
                                  void (*turned)(void *ctx, struct cursor plain), void *ctx);
/* TCP must be closed: what still waits to be written is given back as cancelled. NULL is fine. */
void tls_stream_free(struct tls_stream *s);

enum tls_stream_state {
    TLS_STREAM_NEW, /* nothing has come from the client */
    TLS_STREAM_HANDSHAKE,
    TLS_STREAM_OPEN,
    TLS_STREAM_PLAIN, /* the client does not use TLS */
    TLS_STREAM_FAILED,
};

enum tls_stream_state tls_stream_state(const struct tls_stream *s);
/* Why it failed. */
const struct error *tls_stream_error(const struct tls_stream *s);
bool tls_stream_busy(const struct tls_stream *s);
/* Borrowed; NULL unless it is open. */
const struct tls_session *tls_stream_session(const struct tls_stream *s);
/* N bytes from the socket: their plaintext, borrowed until the next call here, possibly none. */
struct cursor tls_stream_receive(struct tls_stream *s, const void *p, size_t n);

/* As uv_try_write(): the number of bytes that were taken; UV_EAGAIN; another one if the stream is broken. */
int tls_stream_try_write(struct tls_stream *s, const uv_buf_t *parts, unsigned count);
/* As uv_write(), for what tls_stream_try_write() has just not taken: at most two parts. Errors:
 * UV_EPIPE, UV_ENOMEM. DONE hears of a broken connection also while the socket is not read. */
int tls_stream_write(struct tls_stream *s, uv_write_t *write, const uv_buf_t *parts, unsigned count,
                     uv_write_cb done);
/* Whether writes wait for the rest of a message of the client: see tls_writable(). */
bool tls_stream_needs_input(const struct tls_stream *s);
/* After tls_stream_receive(): sends the writes that wait, or fails them. Their callbacks may write more, or
 * close the socket. */
void tls_stream_resume(struct tls_stream *s);
/* Two parts without their first N bytes. True: nothing is left. */
bool tls_stream_skip(uv_buf_t parts[2], size_t n);
/* Bytes that the client has not taken yet. */
size_t tls_stream_queued(const struct tls_stream *s);
/* Says that no more will be written, if nothing waits. */
void tls_stream_end(struct tls_stream *s);

#endif
