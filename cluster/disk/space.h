/* space: measures the free space on this node's disk, maintains a ballast file, and reports a full disk.
 *
 *         less than LOW_BYTES are free, or a write lacks room
 *    OK ----------------------------------------------------------> FULL: the ballast is deleted
 *     ^                                                              |
 *     +--------------------------------------------------------------+
 *          LOW_BYTES and the ballast fit again, and no write lacks room: the ballast is written again
 *
 * For the return to OK, unused pages of the database file (as after deletes) count as free, because later
 * writes reuse them. So does the space that the deletes added to the WAL, which is overwritten. There is no
 * ballast in that case, and the disk is full again when this space is used up.
 *
 * The ballast is the file DIR/ballast. Its BALLAST_BYTES zeros are really written, so that its blocks are
 * allocated. A full disk is noticed late, but work that has begun must still find room, and the node must be
 * able to restart. The ballast's blocks provide that room. It is written in small pieces, and only into the
 * free space beyond LOW_BYTES.
 *
 * The thresholds for FULL and OK differ by the whole ballast, so a nearly full disk does not cause flapping.
 *
 * Threads: loop only; the disk is touched on the worker thread. */
#ifndef QUORATE_CLUSTER_DISK_SPACE_H
#define QUORATE_CLUSTER_DISK_SPACE_H

#include "base/metrics.h"
#include "cluster/context/context.h"

enum { SPACE_PATH_BYTES = 4096, SPACE_GAUGES = 3 };

/* The owner provides the memory and sets the first part; the rest starts zeroed. */
struct space {
    struct context *context;
    void (*changed)(void *ctx); /* called when FULL has changed */

    /* Read-only. Sizes are in bytes, as of the last measurement. */
    bool full;
    bool busy;     /* true while a job is on the worker thread */
    uint64_t free; /* on the disk */
    uint64_t ballast;
    /* The pages that the database file uses, which is the most that a delete can write into the WAL. This
     * field and the next two are measured only while there is no ballast. */
    uint64_t content;
    uint64_t wal; /* the size of the WAL file: a WAL that fits into it needs no free space */
    uint64_t unused;

    /* Private. */
    uint64_t low_bytes;          /* free bytes below which the disk counts as full */
    char path[SPACE_PATH_BYTES]; /* of the ballast */
    uint64_t wal_before;         /* WAL when the disk was found full; UINT64_MAX: not measured yet */
    uint64_t grow_ms;            /* when the ballast may grow again */
    uint64_t lacked_ms;          /* when a write last lacked room; 0: never */
    bool uses_free_pages;        /* true if FULL has ended only because of unused pages */
    uint64_t next_ms;            /* when the next measurement is due */
    enum space_job {
        JOB_MEASURE,
        JOB_GROW,
        JOB_DELETE
    } job; /* the job on the worker thread, which owns the following fields */
    struct env_work work;
    uint64_t seen_free, seen_ballast, seen_content, seen_unused, seen_wal;
    int rv;
    struct error error;
    struct metric gauges[SPACE_GAUGES];
};

/* The free bytes below which a node with these options refuses writes. */
uint64_t space_floor(uint64_t space_min_bytes, uint64_t segment_bytes);

/* Blocks while it measures the disk. If the disk is nearly full, deletes the ballast at once, so that the
 * parts that are opened next find room. Errors: Q_IO, Q_NOMEM. */
[[nodiscard]] int space_open(struct space *s, struct error *e);

/* Call about every 50 ms. Measures every second, more often while the ballast is written, and at once when a
 * write lacks room. CHANGED is called from here, or later on the loop. */
void space_tick(struct space *s);
/* Counts the disk as full at once, as after a write that lacked room. */
void space_report_full(struct space *s);
uint64_t space_needed_bytes(const struct space *s); /* the free bytes that end FULL */
/* The bytes that must stay free now: LOW_BYTES, and the part of the ballast that is not written. */
uint64_t space_spare_bytes(const struct space *s);

#endif
