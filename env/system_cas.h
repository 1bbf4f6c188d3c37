/* system_cas: finds the CA certificates of this machine. OpenSSL and libcurl have a compiled-in CA path,
 * which may be wrong: the release archive bundles Debian's builds, but also runs on other distributions.
 *
 * As in OpenSSL, SSL_CERT_FILE overrides the CA file, and SSL_CERT_DIR the CA directory. Threads: any. */
#ifndef QUORATE_ENV_SYSTEM_CAS_H
#define QUORATE_ENV_SYSTEM_CAS_H

/* Where the CA certificates are. The paths are static, or borrowed from the environment. */
struct system_cas {
    const char *file;      /* the PEM file of CA certificates, or NULL */
    const char *directory; /* a directory of certificates, as `openssl rehash` makes it; may not exist */
};

/* Finds this machine's CA certificates. Returns false if neither a CA file nor SSL_CERT_DIR is found; the
 * caller then keeps the default paths of OpenSSL or libcurl. */
bool system_cas_find(struct system_cas *ret_cas);

#endif
