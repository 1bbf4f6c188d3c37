/* space: the room on the disk of this node: looks at it, keeps a ballast in it, and says when it is full.
 *
 *         less than LOW_BYTES are free, or a write lacks room
 *    OK ----------------------------------------------------------> FULL: the ballast is given up
 *     ^                                                              |
 *     +--------------------------------------------------------------+
 *          LOW_BYTES and the ballast fit again, and no write lacks room: the ballast is made again
 *
 * Pages that the database file does not use any more, as after deletes, count as free for the way back to OK,
 * since later writes go there, and so does what the deletes added to the WAL, which is written over. There is
 * no ballast then, and the disk is full again when they are used up.
 *
 * The ballast is the file DIR/ballast of BALLAST_BYTES zeros, really written, so that its blocks are ours. A
 * disk is found to be full when it is nearly too late: what was begun before must still find its place, and
 * the node must be able to start again. That is what the blocks of the ballast are for. It is written in
 * small pieces, and only into what is free beyond LOW_BYTES.
 *
 * Between FULL and OK lies the whole ballast, so a disk that is about full does not make the node waver.
 *
 * Threads: loop only; the disk is touched on the worker thread. */
#ifndef QUORATE_CLUSTER_DISK_SPACE_H
#define QUORATE_CLUSTER_DISK_SPACE_H

#include "base/metrics.h"
#include "cluster/context/context.h"

enum { SPACE_PATH_BYTES = 4096, SPACE_GAUGES = 3 };

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct space {
    struct context *context;
    void (*changed)(void *ctx); /* FULL has */

    /* To be read: as of the last look, in bytes. */
    bool full;
    bool busy;     /* on the worker thread */
    uint64_t free; /* on the disk */
    uint64_t ballast;
    uint64_t content; /* pages that the database file uses: the most that a command which only deletes can
                         write into the WAL. This and the next two are weighed while there is no ballast */
    uint64_t wal;     /* of its file: as long as the WAL fits, it takes nothing that is free */
    uint64_t unused;

    /* Private. */
    uint64_t low_bytes;          /* free bytes below which the disk counts as full */
    char path[SPACE_PATH_BYTES]; /* of the ballast */
    uint64_t wal_before;         /* when the disk was found full; UINT64_MAX: not weighed yet */
    uint64_t grow_ms;            /* when the ballast may grow again */
    uint64_t lacked_ms;          /* when a write last lacked room; 0: never */
    bool lent;                   /* only unused pages have ended FULL */
    uint64_t next_ms;            /* when the next look is due */
    enum space_job {
        JOB_LOOK,
        JOB_GROW,
        JOB_GIVE_UP
    } job; /* on the worker thread; what follows is the job's */
    struct env_work work;
    uint64_t seen_free, seen_ballast, seen_content, seen_unused, seen_wal;
    int rc;
    struct error error;
    struct metric gauges[SPACE_GAUGES];
};

/* Blocking: looks, and gives up the ballast at once if the disk is nearly full, so that what is opened next
 * finds room. Errors: Q_IO, Q_NOMEM. */
int space_open(struct space *s, struct error *e);

/* Call about every 50 ms: looks every second, oftener while the ballast is made, at once when a write lacks
 * room. CHANGED comes from here or from the loop later. */
void space_tick(struct space *s);
uint64_t space_needed_bytes(const struct space *s); /* that must be free for FULL to end */
/* That must stay free now: the ballast, as far as it is there, is not among them. */
uint64_t space_spare_bytes(const struct space *s);

#endif
