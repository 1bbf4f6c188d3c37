/* wal_sums: the expected checksums of the pages in a WAL: an in-memory table of XXH3-64 by frame number.
 * SQLite checks its own checksums of a WAL only when it recovers one, and trusts a page that it reads from
 * there later.
 *
 * A WAL is a header of 32 bytes and frames of 24 + 4096: the frame's own header, and a page. A sum is known
 * from the moment the page is written, or a whole frame is read (a recovery, in which SQLite compares its
 * checksums, reads whole frames). The sum of a page that is written or read in pieces is unknown.
 *
 * Threads: any, many at a time. */
#ifndef QUORATE_STORAGE_SQLITE_WAL_SUMS_H
#define QUORATE_STORAGE_SQLITE_WAL_SUMS_H

#include <pthread.h>
#include <stddef.h>
#include <stdint.h>

enum { WAL_HEADER_BYTES = 32, WAL_FRAME_HEADER_BYTES = 24 };

/* Memory of the caller; fields are private. */
struct wal_sums {
    pthread_mutex_t lock;
    uint64_t *sum; /* by frame, from 0; 0: not known */
    size_t n, cap;
};

void wal_sums_init(struct wal_sums *w);
void wal_sums_close(struct wal_sums *w);

/* Records that the N bytes of P were written at OFFSET. Returns false if there is no memory for the sums;
 * those of the written pages are then unknown. */
bool wal_sums_written(struct wal_sums *w, uint64_t offset, const uint8_t *p, size_t n);
/* Records that a write of N bytes at OFFSET failed: the sums of those pages become unknown. */
void wal_sums_forget(struct wal_sums *w, uint64_t offset, size_t n);
/* The file now ends at SIZE. */
void wal_sums_cut(struct wal_sums *w, uint64_t size);

/* Verifies the N bytes of P, which were read at OFFSET. Returns false if the page of frame *RET_FRAME (from
 * 1) differs from what was written. */
bool wal_sums_read(struct wal_sums *w, uint64_t offset, const uint8_t *p, size_t n, uint64_t *ret_frame);

#endif
