/* tls: TLS 1.2 and 1.3 as a filter between a socket, which the caller reads and writes, and a protocol.
 *
 *     socket -> IN  -> tls_read()  -> plaintext
 *     socket <- OUT <- tls_write() <- plaintext
 *
 * IN is a cursor over received bytes. A call takes from it what it needs and keeps an incomplete record, so
 * IN is used up whenever a call returns TLS_WANTS_INPUT. What a call puts into OUT must be sent, also when it
 * fails: it may be the alert that tells the other side why.
 *
 * A session belongs to one thread at a time: its handshake, which costs 0.3 to 5 ms of processor time, may
 * run on another thread than the rest. A context belongs to any number of threads. Sessions keep the context
 * that they began with, so new certificates are a new context, and the old one is released. */
#ifndef QUORATE_ENV_TLS_H
#define QUORATE_ENV_TLS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"

enum {
    TLS_FIRST_BYTE = 0x16,         /* of every TLS connection; no HTTP request begins with it */
    TLS_RECORD_MAX = 16 * 1024,    /* bytes of plaintext in one record */
    TLS_OVERHEAD_MAX = 64,         /* bytes that a record may add to its plaintext */
    TLS_SESSION_BYTES = 16 * 1024, /* memory of an idle session, for callers that count it */
    TLS_BUFFER_BYTES = 34 * 1024,  /* and of one with buffers */
    TLS_NAME_MAX = 512,
    TLS_KEY_RECORDS = 1 << 22, /* a sixth of what is safe with AES-GCM (RFC 8446, section 5.5) */
};

enum tls_verify {
    TLS_VERIFY_NOTHING, /* it is not asked for, and a client does not look at it */
    TLS_VERIFY_SHOWN,   /* servers only: signed by the CA, if the client shows one */
    TLS_VERIFY_CA,      /* there, and signed by the CA */
    TLS_VERIFY_NOTED,   /* checked, but a bad or missing one does not end the handshake: tls_peer_refusal() */
};

struct tls_config {
    const char *certificate; /* PEM, behind it those of its issuers; NULL: none, for clients */
    const char *key;         /* PEM, without a passphrase */
    const char *ca;          /* PEM, one or several, roots or not; NULL: those of the operating system */
    enum tls_verify verify;
    bool only_13; /* no TLS 1.2 */
    /* Servers: a client may resume an earlier session, which saves the signature. Only with
     * TLS_VERIFY_NOTHING: a resumed session does not check certificates again. */
    bool resume;
    bool keep_buffers;    /* tls_keep_buffers() for each session */
    unsigned key_records; /* that one key encrypts with TLS 1.3; 0: TLS_KEY_RECORDS */
};

/* Before the process first uses OpenSSL: keeps OpenSSL from freeing itself in exit(), while other threads may
 * still use it. Later it has no effect. tls_context_new() and tls_make_certificate() call it. */
void tls_init(void);

struct tls_context;

/* The texts are borrowed during the call. Errors: Q_INVALID for what is not a certificate or key, or does not
 * fit together; Q_NOMEM. Expiry is not checked: see tls_context_expires(). */
int tls_context_new(const struct tls_config *config, struct tls_context **ret_context, struct error *e);
/* One more owner. Returns C. */
struct tls_context *tls_context_keep(struct tls_context *c);
/* One owner less. C may be NULL. */
void tls_context_release(struct tls_context *c);
/* When the first of its own certificates expires and the last one begins, in seconds since 1970; 0 without
 * certificates. */
int64_t tls_context_expires(const struct tls_context *c);
int64_t tls_context_begins(const struct tls_context *c);
/* Whether another side with the same CA accepts its certificate at NOW, in seconds since 1970, as that of a
 * client and of a server. Errors: Q_DENIED, with the text that the other side would have; Q_NOMEM. */
int tls_context_check(const struct tls_context *c, int64_t now, struct error *e);
struct tls_name;
/* As tls_peer_find(), of its own certificate. */
bool tls_context_find(const struct tls_context *c, const char *prefix, struct tls_name *ret_name);

struct tls_session;

enum tls_role { TLS_CLIENT, TLS_SERVER };

enum tls_result {
    TLS_OK,
    TLS_WANTS_INPUT, /* IN is used up: call again with more */
    TLS_ENDED,       /* the other side said that it sends no more (close_notify) */
    TLS_FAILED       /* E says why; only tls_session_free() may follow */
};

/* Keeps C. NAME (copied): the DNS name or IP address that the certificate must have; NULL: any. A client also
 * sends a DNS name to the server (SNI). Errors: Q_NOMEM, Q_INVALID for a name that cannot be one. */
int tls_session_new(struct tls_context *c, enum tls_role role, const char *name,
                    struct tls_session **ret_session, struct error *e);
/* S keeps the memory for a record between two calls: TLS_BUFFER_BYTES more, and less time. */
void tls_keep_buffers(struct tls_session *s);
/* S may be NULL. */
void tls_session_free(struct tls_session *s);

/* TLS_OK: done, and IN may hold bytes for tls_read(). A client calls it once with an empty IN to begin.
 * Errors: Q_DENIED: one side does not accept the other's certificate; Q_MISMATCH: no common version or
 * cipher, or the other side does not speak TLS; Q_INVALID: malformed; Q_NOMEM, Q_TOO_BIG: of OUT. */
enum tls_result tls_handshake(struct tls_session *s, struct cursor *in, struct buf *out, struct error *e);
/* After the handshake. TLS_OK: 1 to N bytes are at TO. Call until it returns something else: IN may be used
 * up before the plaintext is. Errors as above: that a server refuses the client's certificate shows itself
 * here. */
enum tls_result tls_read(struct tls_session *s, struct cursor *in, struct buf *out, void *to, size_t n,
                         size_t *ret_n, struct error *e);
/* Whether tls_read() could return something without more input. It saves the call that would find nothing. */
bool tls_pending(const struct tls_session *s);
/* After the handshake. False while a message of TLS itself, such as a KeyUpdate, has arrived in part: OpenSSL
 * writes nothing until tls_read() has the rest. */
bool tls_writable(const struct tls_session *s);
/* Encrypts all N bytes, in records of TLS_RECORD_MAX at most. Errors: Q_CLOSED unless tls_writable();
 * Q_NOMEM, Q_TOO_BIG: of OUT. */
int tls_write(struct tls_session *s, const void *p, size_t n, struct buf *out, struct error *e);
/* No more tls_write() follows: says so to the other side, whose bytes can still be read. */
void tls_end(struct tls_session *s, struct buf *out);

/* What follows is known after the handshake. */

/* A name of the other side's certificate, as in "DNS:db1.example", "IP:127.0.0.1", "email:a@example.com" or
 * "URI:quorate://a/1". */
struct tls_name {
    char text[TLS_NAME_MAX];
};

/* Its I-th subject alternative name; false: there are not so many. Other kinds, names with zero bytes and
 * those that are too long are left out. */
bool tls_peer_name(const struct tls_session *s, unsigned i, struct tls_name *ret_name);
/* Its first name that begins with PREFIX, such as "URI:quorate://". */
bool tls_peer_find(const struct tls_session *s, const char *prefix, struct tls_name *ret_name);
/* TLS_VERIFY_NOTED: why its certificate is not accepted; "": it is. Borrowed. */
const char *tls_peer_refusal(const struct tls_session *s);
/* When the other side's certificate expires, in seconds since 1970; 0: it has shown none, or none that the CA
 * has signed. */
int64_t tls_peer_expires(const struct tls_session *s);
/* N bytes that only the two sides of this session know (RFC 8446, section 7.5). */
int tls_export(struct tls_session *s, const char *label, uint8_t *to, size_t n, struct error *e);
/* As in "TLSv1.3"; static. */
const char *tls_version(const struct tls_session *s);

#endif
