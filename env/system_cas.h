/* system_cas: where this machine has the certificates of its CAs. OpenSSL and libcurl only know the place of
 * the system that built them, and the archive takes Debian's to other systems.
 *
 * As in OpenSSL, SSL_CERT_FILE replaces the system's file, and SSL_CERT_DIR its directory. Threads: any. */
#ifndef QUORATE_ENV_SYSTEM_CAS_H
#define QUORATE_ENV_SYSTEM_CAS_H

#include <stdbool.h>

/* The texts are static, or borrowed from the environment. */
struct system_cas {
    const char *file;      /* PEM; NULL: there is none */
    const char *directory; /* with the names of `openssl rehash`; it may be missing */
};

/* False: there is no file and no variable, so the caller keeps the defaults of its library. */
bool system_cas_find(struct system_cas *ret_cas);

#endif
