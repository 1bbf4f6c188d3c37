/* server: HTTP/1.1 over TCP or a Unix socket: keep-alive, pipelining (answers in order), chunked bodies,
 * Expect: 100-continue, limits and timeouts.
 *
 * Bad requests get a status (400, 405, 408, 413, 414, 417, 431, 501, 505) and the connection is closed where
 * the next request's beginning cannot be known. A request with both Content-Length and Transfer-Encoding is
 * refused (RFC 9112, section 6.3). A client that does not read is cut off when more than output_max bytes
 * wait for it, or after write_ms without progress.
 *
 * memory_max limits the memory for all clients together. A request that would exceed it gets 503 with
 * Retry-After before its memory is allocated. If little of its body remains, the server discards that and
 * keeps the connection. An answer that would exceed the limit becomes a 503 too, unless a retry could do harm
 * (see http_set_repeatable()): then the connection closes without an answer. */
#ifndef QUORATE_HTTP_SERVER_SERVER_H
#define QUORATE_HTTP_SERVER_SERVER_H

#include "base/error.h"
#include "base/metrics.h"
#include "http/server/direct.h"
#include "http/server/server_config.h"

struct http_server;

enum { SERVER_CROWDED_MS = 10000 };

[[nodiscard]] int http_server_open(const struct http_server_config *config, struct http_server **ret_server,
                                   struct error *e);
/* Uses CONTEXT for clients that connect from now on. The server must have been opened with TLS. */
void http_server_set_tls(struct http_server *s, struct tls_context *context);
/* Starts the direct request D. S must not be closing. Returns false if out of memory; then no callback
 * follows. */
bool http_server_begin_direct(struct http_server *s, struct http_direct *d);
/* Ends D as if its client had disconnected. Does nothing if D has ended, or has never started. */
void http_server_abort_direct(struct http_direct *d);
/* Returns the TCP port on which S listens; 0 if there is none. */
int http_server_port(const struct http_server *s);
/* True if the request with the id ATTEMPT is arriving, or is with its handler. */
bool http_server_has_attempt(const struct http_server *s, uint64_t attempt);
/* Closes each connection whose oldest request has waited more than MS for its handler's answer. */
void http_server_drop_waiting(struct http_server *s, uint64_t ms);
/* Stops accepting. Each connection closes after its pending answers, or after GRACE_MS. Then S is freed, and
 * CLOSED is called once. */
void http_server_close(struct http_server *s, uint64_t grace_ms, void (*closed)(void *ctx));
/* Registers the metrics for answers by status class, connections, bytes, memory and latency. They are stored
 * in S, so METRICS must not be rendered after S is closed. */
void http_server_metrics(struct http_server *s, struct metrics *metrics);

#endif
