/* tls_certificate: makes certificates and their keys in memory: self-signed, or signed by a CA. */
#ifndef QUORATE_ENV_TLS_CERTIFICATE_H
#define QUORATE_ENV_TLS_CERTIFICATE_H

#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"

struct tls_subject {
    const char *common_name; /* the certificate's common name (CN), at most 64 bytes */
    /* Subject alternative names: "DNS:db1.example", "IP:10.0.0.1", "email:a@example.com",
     * "URI:quorate://a/1". */
    const char *const *names;
    unsigned name_count;
    int64_t begins, expires; /* the period of validity, in seconds since 1970 */
    bool is_ca;              /* true if the certificate may sign others */
    /* The signing CA's certificate and private key in PEM; NULL to make a self-signed certificate. */
    const char *ca, *ca_key;
};

/* Makes a P-256 key and a certificate for it, as PEM without a final NUL. The buffers are emptied first;
 * overwrite the key's memory when you do not need it any more. Errors: Q_INVALID for a name or a CA that
 * cannot be used, Q_NOMEM. */
[[nodiscard]] int tls_make_certificate(const struct tls_subject *subject, struct buf *ret_certificate,
                                       struct buf *ret_key, struct error *e);

#endif
