/* spool: temporary files in DIR/spool for data that is too large for memory: request bodies and dumps. The
 * next start deletes files that a crash has left. */
#ifndef QUORATE_HTTP_TRANSFER_SPOOL_H
#define QUORATE_HTTP_TRANSFER_SPOOL_H

#include "http/api/deferred.h"

enum {
    SPOOL_PATH_MAX = REPLICA_DIR_MAX + 40,
    /* Reading a request body pauses when this many of its bytes wait to be written to disk. */
    SPOOL_PENDING_MAX = 256 * 1024,
};

/* Creates the directory for temporary files, or empties it. Call it when the node starts; it blocks. Errors:
 * those of the disk. */
[[nodiscard]] int spool_open(struct api *api, struct error *e);
/* Sets RET_PATH to a path for a temporary file, unique since the node started. */
void spool_path(struct api *api, char ret_path[SPOOL_PATH_MAX]);

/* A request body that is written to a temporary file while it arrives. */
struct spool {
    struct deferred x; /* runs the file writes on a thread; no HTTP request is attached, so x.http is NULL */
    struct http_sink sink;
    char path[SPOOL_PATH_MAX];
    uint64_t spare; /* bytes of the disk that must stay free */
    struct env_file *file;
    uint64_t bytes; /* bytes written to the file */
    uint64_t come, most;
    struct buf pending, writing;
    bool gone;  /* true if spool_free() was called while the thread was writing */
    bool taken; /* true once the whole request body has arrived and spool_finish() was called */
    struct error error;
    void (*done)(void *ctx, const struct error *failed);
    void *ctx;
};

/* Returns a sink for a body of ANNOUNCED bytes (UINT64_MAX if unknown). The sink refuses the body once more
 * than MOST bytes have arrived. On error returns NULL: Q_NO_SPACE if ANNOUNCED bytes do not fit; Q_NOMEM. */
struct http_sink *spool_new(struct api *api, uint64_t announced, uint64_t most, struct error *e);
struct spool *spool_of(struct http_sink *sink);
/* Writes the rest of the body, then calls DONE once, on the loop, never inside this call. Call it after
 * http_take_sink(). FAILED is NULL if the file is complete, or else has Q_NO_SPACE, Q_NOMEM or Q_IO. */
void spool_finish(struct spool *s, void (*done)(void *ctx, const struct error *failed), void *ctx);
/* Frees S, which may be NULL, and deletes its file. Do not call it between spool_finish() and its DONE. */
void spool_free(struct spool *s);

#endif
