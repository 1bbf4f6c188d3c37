/* bucket: parses a name such as s3://BUCKET/PREFIX into the host, bucket, prefix and region of its objects.
 *
 *     s3:https://HOST[:PORT]/BUCKET[/PREFIX]     also with http
 *     s3://BUCKET[/PREFIX]                       at the endpoint of the credentials, which may have a path;
 *                                                without an endpoint, at Amazon
 *
 * Threads: any thread. */
#ifndef QUORATE_BACKUP_S3_BUCKET_H
#define QUORATE_BACKUP_S3_BUCKET_H

#include "backup/s3/credentials.h"

enum { BUCKET_NAME_MAX = 256, BUCKET_HOST_MAX = 400, BUCKET_BASE_MAX = 512, BUCKET_PREFIX_MAX = 700 };

struct bucket {
    bool tls;
    bool in_host;               /* true if the bucket is part of the host name, not of the path */
    char host[BUCKET_HOST_MAX]; /* with the port, if one was given */
    char base[BUCKET_BASE_MAX]; /* path of the endpoint: "", or with a leading and no trailing slash */
    char name[BUCKET_NAME_MAX];
    char prefix[BUCKET_PREFIX_MAX]; /* of all keys: "", or it ends with a slash */
    char region[CREDENTIALS_REGION_MAX];
};

/* True if TEXT is meant as the name of a bucket, not as a path. */
bool bucket_is_named(const char *text);
/* Errors: Q_INVALID. The message does not repeat TEXT. */
[[nodiscard]] int bucket_parse(const char *text, const struct credentials *credentials,
                               struct bucket *ret_bucket, struct error *e);
/* True if the host is this machine, so that no proxy can reach it. */
bool bucket_is_local(const struct bucket *b);

#endif
