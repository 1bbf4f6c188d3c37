/* s3_client: signed requests to one bucket, several at once. Requests move only while a call of this module
 * runs.
 *
 *     s3_request_new --> s3_start --> WAITING --> RUNNING --> DONE
 *                                        ^-----------'  a failure that may pass: after a pause
 *
 * A request is given up after S3_ATTEMPTS attempts or two silences; sooner if the store has never answered,
 * as the address is probably wrong then. All other requests fail with it, and so do those of the next moment:
 * a caller that cleans up does not wait again.
 *
 * Threads: any thread, one at a time per object; calls block. */
#ifndef QUORATE_BACKUP_S3_S3_CLIENT_H
#define QUORATE_BACKUP_S3_S3_CLIENT_H

#include "backup/s3/bucket.h"
#include "backup/s3/s3_xml.h"
#include "base/buf.h"
#include "base/list.h"

enum { S3_AT_ONCE = 32, S3_ATTEMPTS = 10 };

enum s3_method { S3_GET, S3_PUT, S3_DELETE, S3_LIST };

struct s3_client;
struct s3_attempt;

struct s3_request {
    /* The caller's. */
    struct list link;
    struct buf body; /* PUT: the content; LIST: the continuation token, with its end, or empty */
    /* To be read. */
    enum s3_method method;
    bool done;
    struct error failed; /* code Q_OK: it has succeeded */
    struct buf answer;
    /* Private. */
    struct list in_client;
    struct s3_attempt *attempt; /* NULL: it is not running */
    unsigned attempts, silences;
    uint64_t not_before_ms;
    char key[]; /* to be read: with the bucket's prefix. LIST: what the keys begin with */
};

/* NAME: bucket.h. CREDENTIALS_FILE is copied, may be NULL, and is read again every few seconds. Sends
 * nothing. Errors: those of credentials_read(), bucket_parse() and libcurl_load(). */
int s3_client_new(const char *name, const char *credentials_file, struct s3_client **ret_client,
                  struct error *e);
/* After its requests were freed. NULL is fine. */
void s3_client_free(struct s3_client *c);
const struct bucket *s3_client_bucket(const struct s3_client *c);
/* Whether an answer has named a version or a delete marker: then a DELETE frees no data. */
bool s3_client_keeps_versions(const struct s3_client *c);

/* NULL when out of memory. A longer answer than ANSWER_MAX fails with Q_TOO_BIG. */
struct s3_request *s3_request_new(enum s3_method method, const char *key, size_t answer_max);
/* Also takes it out of the caller's list. One that is under way may still take effect. NULL is fine. */
void s3_request_free(struct s3_client *c, struct s3_request *r);
void s3_start(struct s3_client *c, struct s3_request *r);
/* Moves all requests on; waits a short time for the network if none ends. */
void s3_poll(struct s3_client *c);
/* Until R is done. Errors: Q_NOT_FOUND the object does not exist; Q_TOO_BIG, Q_NOMEM; Q_IO. */
int s3_wait(struct s3_client *c, struct s3_request *r, struct error *e);

#endif
