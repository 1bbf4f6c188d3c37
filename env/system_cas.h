/* system_cas: finds the CA certificates of this machine. OpenSSL and libcurl know only the path of the system
 * that built them, and the release archive brings Debian's builds to other systems.
 *
 * As in OpenSSL, SSL_CERT_FILE replaces the system's file, and SSL_CERT_DIR its directory. Threads: any. */
#ifndef QUORATE_ENV_SYSTEM_CAS_H
#define QUORATE_ENV_SYSTEM_CAS_H

#include <stdbool.h>

/* The texts are static, or borrowed from the environment. */
struct system_cas {
    const char *file;      /* PEM; NULL: there is none */
    const char *directory; /* has the links of `openssl rehash`; may not exist */
};

/* Returns false if neither a CA file nor SSL_CERT_DIR is found; the caller then keeps its library's
 * defaults. */
bool system_cas_find(struct system_cas *ret_cas);

#endif
