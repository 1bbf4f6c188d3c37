/* signature: the headers that sign a request to S3 (AWS Signature Version 4). libcurl can sign, too, but that
 * of Debian 12 puts the two headers for a key of KMS in the wrong order.
 *
 * Threads: any thread. */
#ifndef QUORATE_BACKUP_S3_SIGNATURE_H
#define QUORATE_BACKUP_S3_SIGNATURE_H

#include <time.h>

#include "backup/s3/credentials.h"
#include "base/buf.h"

struct signature_request {
    const char *method, *host, *region;
    const char *path;  /* escaped */
    const char *query; /* escaped, sorted by name, without the ? */
    const void *body;
    size_t body_n;
    time_t now;
};

/* Appends TEXT with the escapes that a signature expects. A slash stays unescaped only if IN_PATH. */
void signature_escape(const char *text, bool in_path, struct buf *out);
/* Appends the lines "name:value" of all signed headers, and of the signature; a NUL ends each. A PUT also
 * gets a checksum, which Object Lock requires, and the server-side encryption of CREDENTIALS. Errors:
 * Q_NOMEM, or an error of OUT. */
[[nodiscard]] int signature_put_headers(const struct signature_request *request,
                                        const struct credentials *credentials, struct buf *out,
                                        struct error *e);

#endif
