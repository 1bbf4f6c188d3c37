/* s3_client: sends signed requests to one bucket, several at once. Requests make progress only during a call
 * of this module.
 *
 *     s3_request_new --> s3_start --> WAITING --> RUNNING --> DONE
 *                                        ^-----------'  a retryable failure, after a pause
 *
 * A request fails after S3_ATTEMPTS attempts or two timeouts. It fails sooner if the store has never
 * answered, because the address is then probably wrong. All other requests fail with it, and so do new
 * requests for a moment, so that a caller that cleans up does not wait again.
 *
 * Threads: any thread, one at a time per object; calls block. */
#ifndef QUORATE_BACKUP_S3_S3_CLIENT_H
#define QUORATE_BACKUP_S3_S3_CLIENT_H

#include "backup/s3/bucket.h"
#include "backup/s3/s3_xml.h"
#include "base/buf.h"
#include "base/list.h"

enum { S3_AT_ONCE = 32, S3_ATTEMPTS = 10 };

enum s3_method { S3_GET, S3_PUT, S3_DELETE, S3_LIST, S3_VERSIONING };

struct s3_client;
struct s3_attempt;

struct s3_request {
    /* For the caller to set and use. */
    struct list link;
    struct buf body;   /* PUT: the content; LIST: the continuation token with its NUL, or empty */
    const char *after; /* LIST: the key after which to begin, or NULL; kept */
    /* The caller may read these fields. */
    enum s3_method method;
    bool done;
    struct error failed; /* code Q_OK: it has succeeded */
    struct buf answer;
    /* Private. */
    struct list in_client;
    struct s3_attempt *attempt; /* NULL: it is not running */
    unsigned attempts, silences;
    uint64_t not_before_ms;
    char key[]; /* the caller may read it; includes the bucket's prefix. LIST: the prefix to list */
};

/* NAME: bucket.h. CREDENTIALS_FILE is copied, may be NULL, and is read again every few seconds. Sends
 * nothing, and asks for no temporary keys before the first request. Errors: those of credentials_read(),
 * bucket_parse() and libcurl_load(). */
[[nodiscard]] int s3_client_new(const char *name, const char *credentials_file, struct s3_client **ret_client,
                                struct error *e);
/* Free its requests first. Accepts NULL. */
void s3_client_free(struct s3_client *c);
const struct bucket *s3_client_bucket(const struct s3_client *c);
/* True if a response has named a version or a delete marker. A DELETE then frees no data. Some stores name
 * versions without keeping any, so it then asks the bucket, and is false if that never had versioning. */
bool s3_client_keeps_versions(struct s3_client *c);

/* NULL when out of memory. A longer answer than ANSWER_MAX fails with Q_TOO_BIG. */
struct s3_request *s3_request_new(enum s3_method method, const char *key, size_t answer_max);
/* Also removes R from the caller's list. A request in progress may still take effect. Accepts NULL. */
void s3_request_free(struct s3_client *c, struct s3_request *r);
void s3_start(struct s3_client *c, struct s3_request *r);
/* Advances all requests. If none ends, waits a short time for the network. */
void s3_poll(struct s3_client *c);
/* Waits until R is done. Errors: Q_NOT_FOUND the object does not exist; Q_TOO_BIG, Q_NOMEM; Q_IO. */
[[nodiscard]] int s3_wait(struct s3_client *c, struct s3_request *r, struct error *e);

#endif
