/* overflow: keeps an answer that is too large for memory in two files of DIR/spool.
 *
 *     reader: rows -> first file (result_spill.h); the read transaction ends
 *     reader: first file -> JSON -> second file; the first file is removed; the reader is free
 *     loop:   second file -> client, at the client's pace
 *
 * So the answer shows one state of the database, it is complete before its first byte is sent, and it has a
 * Content-Length and an ETag like a small one. A slow client holds neither a reader nor the WAL. If the disk
 * is full, the answer stays in memory, and the memory limits apply.
 *
 * Threads: the loop, unless a function says otherwise. */
#ifndef QUORATE_HTTP_API_OVERFLOW_H
#define QUORATE_HTTP_API_OVERFLOW_H

#include <stdatomic.h>

#include "cluster/disk/spill_file.h"
#include "http/api/api.h"
#include "storage/command/result_spill.h"

/* Begins as zeros: all stays in memory then. */
struct overflow {
    struct result_spill spill;
    atomic_bool unwanted; /* may be set: the client has left, and nothing more is written */
    struct error failed;  /* why a file took or gave no more; Q_OK: none has failed */
    /* Private. */
    struct api *api;
    struct spill_dir dir;
    bool exports;
    struct spill_file rows, text;
    struct buf piece;
    size_t body_max; /* while a body is written to the file: its own limit; else 0 */
    void *hash;      /* of TEXT */
};

/* EXPORTS: the time limit of a statement begins again with each piece, while its rows are not much larger
 * than the database. False: this node keeps no files. */
bool overflow_open(struct overflow *o, struct api *api, bool exports);
/* Removes the files, on a thread. O may be used again. */
void overflow_close(struct overflow *o);

/* Whether SPILL has taken rows. Any thread. */
bool overflow_has_rows(const struct overflow *o);

/* On a reader, around the rendering of a result into BODY: flush() behind each row moves the beginning of
 * BODY to the file. It may be called without begin(), and with O NULL, and does nothing then. */
void overflow_begin(struct overflow *o, struct buf *body);
void overflow_flush(struct overflow *o, struct buf *body);
void overflow_end(struct overflow *o, struct buf *body);
/* XXH3, 128 bits, of the file and BODY behind it. Any thread, once. */
void overflow_hash(struct overflow *o, const struct buf *body, uint64_t ret_hash[2]);

/* As http_respond() with status 200, for the file and BODY behind it. */
void overflow_respond(struct overflow *o, struct http_request *r, const char *type, struct buf *body);

#endif
