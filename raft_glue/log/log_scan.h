/* log_scan: reads the segments of a log back into the table, distinguishes a torn tail from damage, and
 * continues after damage. The rules are in log_format.h.
 *
 *   1. From the log's first segment on, it takes each group that continues the one before.
 *   2. Where none does, the durable mark and the headers of later groups say whether one was durable there.
 *   3. If so, it is damage: the scan notes a hole, finds the next group that counts, and goes on with 1.
 *   4. If not, the log ends there. Of a whole log, what lies behind the mark is written again, and
 *      the headers of torn groups are erased.
 *
 * After Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage", FAST'18: what was durable
 * and cannot be read is a hole of known extent, never the end of the log. */
#ifndef QUORATE_RAFT_GLUE_LOG_LOG_SCAN_H
#define QUORATE_RAFT_GLUE_LOG_LOG_SCAN_H

#include "raft_glue/log/log_table.h"
#include "raft_glue/log/segment_pool.h"

/* Where a next group begins that is not whole: where the log ends, or at the start of the segment after. */
struct log_torn {
    struct segment *segment;
    uint64_t offset;
};

struct log_scan {
    /* Set by the caller. */
    struct env *env;
    const char *dir;
    struct list *segments; /* from the one in which the log starts; some may be missing */
    const struct format_mark *mark;
    struct log_table *table; /* empty, where the snapshot ends */
    uint64_t cache_bytes;
    uint64_t known_index, known_term;                    /* as in struct log_config */
    bool frozen;                                         /* no file is changed */
    void (*damage)(void *ctx, const struct error *what); /* each place: file, offset, what is wrong */
    void *ctx;
    /* Results. */
    struct segment *end;   /* the segment where the log ends */
    struct format_mark at; /* the last group, or where the log starts */
    uint64_t torn_bytes;   /* of groups behind the end of which the header is whole */
    struct log_torn torn[2];
    unsigned n_torn;
    bool damaged; /* something durable could not be read */
    /* Private. */
    struct segment *loaded; /* its content is in BYTES */
    uint8_t *bytes;         /* as many as the LARGEST segment has: so what was found stays in its place */
    uint64_t largest;
    uint64_t durable;          /* groups up to this number are known to have been durable */
    struct format_group claim; /* that says so, if it is not the mark */
};

/* Blocking. Fills the table, last_number and last_index of the segments, and what is found. Without damage,
 * what was read is durable from now on. Errors: Q_IO, Q_NO_SPACE, Q_NOMEM. */
int log_scan(struct log_scan *r, struct error *e);

#endif
