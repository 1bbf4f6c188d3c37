/* tls_stream: the TLS of clients' connections, between their sockets and the server's plaintext.
 *
 *     first bytes -> queued for a handshake -> handshake on a thread <-> further bytes -> open
 *
 * All handshakes run on one separate thread (env/tls_step.h), so that many clients that connect at once do
 * not hold up the loop, and at most HANDSHAKES_MAX are under way; the bytes of further clients wait.
 *
 * A stream's socket must not be read while tls_stream_busy(). After the handshake, all input is decrypted at
 * once, so no plaintext waits in the stream for the next read. Written plaintext is encrypted a record at a
 * time, as the client takes it. */
#ifndef QUORATE_HTTP_SERVER_TLS_STREAM_H
#define QUORATE_HTTP_SERVER_TLS_STREAM_H

#include <uv.h>

#include "base/buf.h"
#include "base/env.h"
#include "base/metrics.h"
#include "env/tls.h"
#include "http/server/memory.h"

/* ---- the TLS state that all connections of a server share ---- */

struct tls_streams;

/* Creates the shared TLS state of a server. HANDSHAKES_MAX limits the concurrent handshakes. Each client is
 * charged TLS_SESSION_BYTES in the budget MEMORY, which must outlive the streams. Errors: Q_NOMEM. */
[[nodiscard]] int tls_streams_new(struct env *env, struct http_memory *memory, struct tls_context *context,
                                  unsigned handshakes_max, struct tls_streams **ret_streams, struct error *e);
/* Sets the TLS context for clients that connect from now on. */
void tls_streams_set_context(struct tls_streams *t, struct tls_context *context);
void tls_streams_metrics(struct tls_streams *t, struct metrics *metrics);
/* All streams of T must be freed first. Accepts NULL. */
void tls_streams_free(struct tls_streams *t);

/* ---- one client ---- */

struct tls_stream;

/* Creates a TLS stream over TCP, which must outlive it. The callback TURNED runs after each step of the
 * handshake, and should check tls_stream_state(). It gets any plaintext that followed the handshake, valid
 * until the next call to this module. Returns NULL if memory runs out. */
struct tls_stream *tls_stream_new(struct tls_streams *t, uv_stream_t *tcp,
                                  void (*turned)(void *ctx, struct cursor plain), void *ctx);
/* Frees S, whose socket must be closed already. Pending writes complete with UV_ECANCELED. S may be NULL. */
void tls_stream_free(struct tls_stream *s);

enum tls_stream_state {
    TLS_STREAM_NEW, /* the client has not sent any byte yet */
    TLS_STREAM_HANDSHAKE,
    TLS_STREAM_OPEN,
    TLS_STREAM_PLAIN, /* the client does not use TLS */
    TLS_STREAM_FAILED,
};

enum tls_stream_state tls_stream_state(const struct tls_stream *s);
/* Returns the cause of the state TLS_STREAM_FAILED. */
const struct error *tls_stream_error(const struct tls_stream *s);
bool tls_stream_busy(const struct tls_stream *s);
/* Returns the session (borrowed), or NULL unless S is open. */
const struct tls_session *tls_stream_session(const struct tls_stream *s);
/* Processes N bytes from the socket. Returns their plaintext, which may be empty, and is borrowed until the
 * next call to this module. */
struct cursor tls_stream_receive(struct tls_stream *s, const void *p, size_t n);

/* As uv_try_write(): returns the number of bytes written, UV_EAGAIN, or another error if S is broken. */
int tls_stream_try_write(struct tls_stream *s, const uv_buf_t *parts, unsigned count);
/* As uv_write(), for the bytes that the preceding tls_stream_try_write() did not accept; COUNT is at most 2.
 * Errors: UV_EPIPE, UV_ENOMEM. DONE reports a broken connection even while the socket is not being read. */
int tls_stream_write(struct tls_stream *s, uv_write_t *write, const uv_buf_t *parts, unsigned count,
                     uv_write_cb done);
/* True if writes are blocked until the rest of a TLS message arrives from the client; see tls_writable(). */
bool tls_stream_needs_input(const struct tls_stream *s);
/* Sends the pending writes, or fails them. Call it after tls_stream_receive(). The callbacks of the writes
 * may write more, or close the socket. */
void tls_stream_resume(struct tls_stream *s);
/* Removes the first N bytes from the two PARTS. True if nothing is left. */
bool tls_stream_skip(uv_buf_t parts[2], size_t n);
/* Returns the number of bytes written to S that the socket has not accepted yet. */
size_t tls_stream_queued(const struct tls_stream *s);
/* Sends the TLS alert close_notify, unless writes are pending. */
void tls_stream_end(struct tls_stream *s);

#endif
