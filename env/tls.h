/* tls: TLS 1.2 and 1.3 as a filter between a socket, which the caller reads and writes, and a protocol.
 *
 *     socket -> IN  -> tls_read()  -> plaintext
 *     socket <- OUT <- tls_write() <- plaintext
 *
 * IN is a cursor over received bytes. A call consumes the bytes that it needs and buffers an incomplete
 * record, so IN is empty whenever a call returns TLS_WANTS_INPUT. The caller must send the bytes that a call
 * puts into OUT, even after a failure: they may be the alert that tells the other side why.
 *
 * A session belongs to one thread at a time: its handshake, which costs 0.3 to 5 ms of processor time, may
 * run on another thread than the rest. A context belongs to any number of threads. Sessions keep the context
 * that they began with, so new certificates are a new context, and the old one is released. */
#ifndef QUORATE_ENV_TLS_H
#define QUORATE_ENV_TLS_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"

enum {
    TLS_FIRST_BYTE = 0x16,      /* the first byte of every TLS connection; no HTTP request begins with it */
    TLS_RECORD_MAX = 16 * 1024, /* bytes of plaintext in one record */
    TLS_OVERHEAD_MAX = 64,      /* bytes that a record may add to its plaintext */
    TLS_SESSION_BYTES = 16 * 1024, /* memory use of an idle TLS session, for callers' memory budgets */
    /* The additional memory use of a TLS session that keeps its record buffers between calls. */
    TLS_BUFFER_BYTES = 34 * 1024,
    TLS_NAME_MAX = 512,
    /* By default, a TLS 1.3 key is renewed after this many records: a sixth of AES-GCM's limit (RFC 8446,
     * section 5.5). */
    TLS_KEY_RECORDS = 1 << 22,
};

/* How the certificate of the other side is verified. */
enum tls_verify {
    TLS_VERIFY_NOTHING, /* a server requests no certificate, and a client checks none */
    /* For servers only: a client need not present a certificate, but if it does, the CA must have signed
     * it. */
    TLS_VERIFY_SHOWN,
    TLS_VERIFY_CA,    /* the peer must present a certificate that the CA has signed */
    TLS_VERIFY_NOTED, /* a bad certificate is recorded, but the handshake continues; see tls_peer_refusal() */
};

struct tls_config {
    const char *certificate; /* the certificate and its issuers in PEM; NULL for a client without one */
    const char *key;         /* the private key in PEM, without a passphrase */
    /* The trusted root or intermediate CA certificates in PEM; NULL to use those of the system. */
    const char *ca;
    enum tls_verify verify;
    bool only_13; /* true to refuse TLS 1.2 */
    /* For servers: true to let clients resume earlier TLS sessions, which saves the handshake's signature.
     * Only with TLS_VERIFY_NOTHING, because a resumed session does not check certificates again. */
    bool resume;
    /* True if each session keeps its record buffers between calls, for speed; see tls_keep_buffers(). */
    bool keep_buffers;
    unsigned key_records; /* A TLS 1.3 key is renewed after this many records; 0 means TLS_KEY_RECORDS. */
};

/* Keeps OpenSSL from freeing itself in exit(), while other threads may still use it. It has an effect only
 * before the process first uses OpenSSL. tls_context_new() and tls_make_certificate() call it. */
void tls_init(void);

struct tls_context;

/* Creates a TLS context. The strings of CONFIG are borrowed during the call. Errors: Q_INVALID if a
 * certificate or key is malformed, or they do not match; Q_NOMEM. Expiry is not checked: see
 * tls_context_expires(). */
[[nodiscard]] int tls_context_new(const struct tls_config *config, struct tls_context **ret_context,
                                  struct error *e);
/* Adds a reference to the TLS context C, and returns C. */
struct tls_context *tls_context_keep(struct tls_context *c);
/* Drops a reference to the TLS context C, which may be NULL. */
void tls_context_release(struct tls_context *c);
/* Return the end and the start of the validity of C's own certificate (not of its issuers), in seconds since
 * 1970; 0 without a certificate. */
int64_t tls_context_expires(const struct tls_context *c);
int64_t tls_context_begins(const struct tls_context *c);
/* Checks that a peer with the same CA accepts C's certificate, for a client and for a server, at NOW in
 * seconds since 1970. Errors: Q_DENIED, with the text that the peer would report; Q_NOMEM. */
[[nodiscard]] int tls_context_check(const struct tls_context *c, int64_t now, struct error *e);

struct tls_chain_end {
    int64_t expires;  /* seconds since 1970 */
    char issuer[100]; /* the subject of the CA's certificate that ends then; "": it is the context's own */
};

/* Finds until when the certificate of C has a valid chain, from NOW on: the earliest end among the
 * certificate, those that are sent with it, and its CA, if C has that. */
void tls_context_chain_end(const struct tls_context *c, int64_t now, struct tls_chain_end *ret_end);

struct tls_name;
/* Gets the first subject alternative name that begins with PREFIX from the TLS context's own certificate. */
bool tls_context_find(const struct tls_context *c, const char *prefix, struct tls_name *ret_name);

struct tls_session;

enum tls_role { TLS_CLIENT, TLS_SERVER };

enum tls_result {
    TLS_OK,
    TLS_WANTS_INPUT, /* all input is consumed; call again when more bytes have arrived */
    TLS_ENDED,       /* the other side said that it sends no more (close_notify) */
    TLS_FAILED       /* the call failed, and its error argument says why; the session can only be freed */
};

/* Creates a TLS session, which holds a reference to the context C. NAME, which is copied, is the DNS name or
 * IP address that the peer's certificate must have; NULL accepts any. A client also sends a DNS name to the
 * server (SNI). Errors: Q_NOMEM; Q_INVALID if NAME is malformed. */
[[nodiscard]] int tls_session_new(struct tls_context *c, enum tls_role role, const char *name,
                                  struct tls_session **ret_session, struct error *e);
/* Makes S keep its record buffers between calls. That is faster, and needs TLS_BUFFER_BYTES more memory. */
void tls_keep_buffers(struct tls_session *s);
/* Frees the session S, which may be NULL. */
void tls_session_free(struct tls_session *s);

/* Continues the handshake; a client begins it with an empty IN. After TLS_OK it is complete, and IN may hold
 * bytes for tls_read(). Errors: Q_DENIED if one side refuses the other's certificate; Q_MISMATCH if there is
 * no common version or cipher, or the other side does not speak TLS; Q_INVALID for malformed input; Q_NOMEM
 * or Q_TOO_BIG from OUT. */
enum tls_result tls_handshake(struct tls_session *s, struct cursor *in, struct buf *out, struct error *e);
/* Decrypts data after the handshake. TLS_OK means that 1 to N bytes are at TO. Call it until it returns
 * something else, even if IN is empty. Errors: as tls_handshake(); a client learns here that the server has
 * refused its certificate. */
enum tls_result tls_read(struct tls_session *s, struct cursor *in, struct buf *out, void *to, size_t n,
                         size_t *ret_n, struct error *e);
/* True if tls_read() may return data without more input. It saves a call that would find nothing. */
bool tls_pending(const struct tls_session *s);
/* True if tls_write() can be called, after the handshake. False while a message of TLS itself, such as a
 * KeyUpdate, has arrived only in part: OpenSSL writes nothing until tls_read() has the rest. */
bool tls_writable(const struct tls_session *s);
/* Encrypts all N bytes at P into OUT, in records of at most TLS_RECORD_MAX. Errors: Q_CLOSED unless
 * tls_writable(); Q_NOMEM or Q_TOO_BIG if OUT cannot grow. */
[[nodiscard]] int tls_write(struct tls_session *s, const void *p, size_t n, struct buf *out, struct error *e);
/* Tells the other side that no more data follows (close_notify). This side can still receive data. */
void tls_end(struct tls_session *s, struct buf *out);

/* The functions below work only after the handshake. */

/* A subject alternative name from a certificate, such as "DNS:db1.example", "IP:127.0.0.1",
 * "email:a@example.com" or "URI:quorate://a/1". */
struct tls_name {
    char text[TLS_NAME_MAX];
};

/* Gets the I-th subject alternative name of the peer's certificate; false if there are fewer. Skips kinds
 * other than DNS, IP, email and URI, and names that contain a NUL or are too long. */
bool tls_peer_name(const struct tls_session *s, unsigned i, struct tls_name *ret_name);
/* Gets the first name in the peer's certificate that begins with PREFIX, such as "URI:quorate://". */
bool tls_peer_find(const struct tls_session *s, const char *prefix, struct tls_name *ret_name);
/* With TLS_VERIFY_NOTED, returns why the peer's certificate is refused, or "" if it is accepted. The caller
 * must not free the string. */
const char *tls_peer_refusal(const struct tls_session *s);
/* Returns when the peer's certificate expires, in seconds since 1970; 0 if the peer has shown no certificate
 * that the CA has signed. */
int64_t tls_peer_expires(const struct tls_session *s);
/* Derives N bytes that only the two sides of this session know (RFC 8446, section 7.5). */
[[nodiscard]] int tls_export(struct tls_session *s, const char *label, uint8_t *to, size_t n,
                             struct error *e);
/* Returns the session's protocol version as a static string, such as "TLSv1.3". */
const char *tls_version(const struct tls_session *s);

#endif
