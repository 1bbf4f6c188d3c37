/* tls_client: a client of TLS 1.3 that cuts its messages into records wherever it is told, which OpenSSL
 * never does. OpenSSL makes the handshake's messages and reads the server's records; the client's own records
 * are made here. It has no socket. */
#ifndef QUORATE_TESTS_FUZZ_TLS_CLIENT_H
#define QUORATE_TESTS_FUZZ_TLS_CLIENT_H

#include <openssl/ssl.h>

#include "base/buf.h"

enum { TLS_CLIENT_SECRET_BYTES = 32 };

struct tls_client {
    SSL *ssl;
    struct buf messages; /* not in a record yet: u8 type of record, blob; over and over */
    size_t at, part;     /* where the first of them begins, and how much of it is in records */
    struct buf wire;     /* records for the server; the caller takes them */
    struct buf plain;    /* what the server has sent, decrypted */
    bool sealed;         /* the ClientHello is out: records are encrypted */
    uint8_t secret[TLS_CLIENT_SECRET_BYTES], first_traffic_secret[TLS_CLIENT_SECRET_BYTES];
    uint64_t sequence;
};

/* Its ClientHello is the first message. It accepts any certificate. */
void tls_client_open(struct tls_client *c);
void tls_client_close(struct tls_client *c);
/* Whether it has made its last message of the handshake. */
bool tls_client_is_open(const struct tls_client *c);
/* Appends a message. TYPE: SSL3_RT_... */
void tls_client_say(struct tls_client *c, uint8_t type, const void *p, size_t n);
/* Appends one record to WIRE, with at most N bytes of the first message. False: there is no message. */
bool tls_client_record(struct tls_client *c, size_t n);
/* N bytes from the server. */
void tls_client_receive(struct tls_client *c, const void *p, size_t n);

#endif
