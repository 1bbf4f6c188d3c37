/* s3_failure: interprets a failed attempt of a request: whether a retry may succeed, and what the operator
 * should change.
 *
 * Threads: any thread. */
#ifndef QUORATE_BACKUP_S3_S3_FAILURE_H
#define QUORATE_BACKUP_S3_S3_FAILURE_H

#include <time.h>

#include "backup/s3/bucket.h"
#include "base/buf.h"

struct s3_answer {
    long status;
    const struct buf *body;
    const char *date, *region; /* the headers Date and x-amz-bucket-region; "": none */
    time_t now;                /* on this machine */
};

/* True if a request that has failed with this status and error code, which may be "", may be retried. */
bool s3_failure_is_retryable(long status, const char *code);

/* Both functions set E, and return true if the request may be retried. Q_NOT_FOUND means only that the object
 * does not exist; all other failures are Q_IO. */
bool s3_failure_of_answer(const struct bucket *bucket, const struct s3_answer *answer, struct error *e);
/* CODE is a CURLcode, and TEXT is libcurl's message. */
bool s3_failure_of_transfer(int code, const char *text, struct error *e);

#endif
