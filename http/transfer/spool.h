/* spool: files in DIR/spool for what is too large for memory: bodies on their way in, dumps on their way out.
 * What a crash left there goes at the next start. */
#ifndef QUORATE_HTTP_TRANSFER_SPOOL_H
#define QUORATE_HTTP_TRANSFER_SPOOL_H

#include "http/api/deferred.h"

enum {
    SPOOL_PATH_MAX = REPLICA_DIR_MAX + 40,
    SPOOL_PENDING_MAX = 256 * 1024, /* bytes of a body that wait for the disk; then reading stops */
};

/* Blocking, at the start: makes the directory, and empties it. Errors: the disk's. */
int spool_open(struct api *api, struct error *e);
/* A name that no file has had since the start. */
void spool_path(struct api *api, char ret_path[SPOOL_PATH_MAX]);

/* A body that goes to a file while it arrives. */
struct spool {
    struct deferred x; /* without a request */
    struct http_sink sink;
    char path[SPOOL_PATH_MAX];
    uint64_t spare; /* bytes of the disk that are not for bodies */
    struct env_file *file;
    uint64_t bytes; /* in the file */
    uint64_t come, most;
    struct buf pending, writing;
    bool gone;  /* to be freed when the thread is done */
    bool taken; /* the sink was */
    struct error error;
    void (*done)(void *ctx, const struct error *failed);
    void *ctx;
};

/* ANNOUNCED: its bytes, UINT64_MAX: not known. One of more than MOST bytes is refused when it comes. NULL:
 * Q_NO_SPACE for what is announced, Q_NOMEM. */
struct http_sink *spool_new(struct api *api, uint64_t announced, uint64_t most, struct error *e);
struct spool *spool_of(struct http_sink *sink);
/* The whole body has come, and the sink was taken: DONE, once, later, on the loop, when the file is complete.
 * FAILED NULL: it is. Q_NO_SPACE, Q_NOMEM, Q_IO. */
void spool_finish(struct spool *s, void (*done)(void *ctx, const struct error *failed), void *ctx);
/* Not while it finishes. The file goes too. NULL is fine. */
void spool_free(struct spool *s);

#endif
