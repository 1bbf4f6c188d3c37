/* disk_watch: finds out that this node's disk hangs, or is far slower than those of the other
 * voters, and makes the node unfit to lead (cluster/context/fitness.h). It judges single calls to the disk
 * (base/disk_wait.h), never the time of an entry or of a checkpoint.
 *
 * The disk hangs while a call is late by 2.5 s. A node is also unfit if it reaches no majority without the
 * voters whose disks hang.
 *
 * The disk wait of a node is the mean age of its oldest write to the log or the WAL over half a second; a
 * moment without a write counts as 0. Writes of 120 ms without a pause give 60 ms. All nodes write the same
 * entries, and announce their wait. A period is slow if the writes are late by 20 ms on average, and the wait
 * is eight times that of a majority of the voters. The disk is slow after six such periods with several slow
 * writes. That ends after 2 s of normal writes, or 15 s without a slow one. No period is slow during a
 * long write and its checkpoint, which the nodes write at different times.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_DISK_DISK_WATCH_H
#define QUORATE_CLUSTER_DISK_DISK_WATCH_H

#include "base/disk_wait.h"
#include "base/metrics.h"
#include "cluster/context/context.h"

enum { DISK_WATCH_GAUGES = 3, DISK_WATCH_TEXT_MAX = 96 };

/* The owner provides the memory, which starts zeroed, and sets the first two fields. */
struct disk_watch {
    struct context *context;
    bool (*answers)(void *ctx, uint64_t id); /* true if member ID answers, or is this node */

    /* Read-only for other modules. */
    struct metric gauges[DISK_WATCH_GAUGES];
    uint64_t stalled_ms; /* when a call was last seen to be late by a second; 0: never */
    /* Private. */
    bool is_busy;
    uint64_t late_looks;   /* in a row, at which a call was late by a second */
    struct disk_wait hang; /* the last look at a disk that hung */
    uint64_t counted_us;   /* when a slow write was last counted */
    struct {
        uint64_t since_ms, durable;                /* at its beginning */
        uint64_t looks, commit_us, commit_late_us; /* sums */
    } period;
    struct {
        unsigned periods, writes;
        bool has_missed;  /* true if the last period was not slow */
        uint64_t applied; /* after its first period */
    } streak;             /* of slow periods */
    uint64_t strained_until_ms;
    uint64_t slow_ms; /* when a slow disk was last seen to be slow */
    unsigned normal_periods;
};

void disk_watch_init(struct disk_watch *w);
/* Call about every 50 ms. LONG_MS is the age of the oldest long write that this node runs, or 0. */
void disk_watch_tick(struct disk_watch *w, uint64_t long_ms);
/* True if a call is late by a second or more. */
static inline bool disk_watch_is_stalled(const struct disk_watch *w)
{
    return w->late_looks > 0;
}
/* True from a long write until its pages have left the WAL. */
static inline bool disk_watch_is_busy(const struct disk_watch *w)
{
    return w->is_busy;
}
/* True if writes have just waited for long, whatever they do on the other nodes. */
bool disk_watch_is_strained(const struct disk_watch *w);
/* Why the disk counts as hanging or slow, for an operator; else "". */
void disk_watch_describe(const struct disk_watch *w, char ret_text[DISK_WATCH_TEXT_MAX]);

#endif
