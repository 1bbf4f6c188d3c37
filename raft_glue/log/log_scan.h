/* log_scan: reads the segments of a log back into the table, distinguishes a torn tail from damage, and
 * continues after damage. The rules are in log_format.h.
 *
 *   1. From the log's first segment on, it takes each group that continues the previous one.
 *   2. If no group does, the durable mark and the headers of later groups show whether one was durable there.
 *   3. If so, that is damage: the scan records a hole, finds the next valid group, and continues with 1.
 *   4. If not, the log ends there. If the log is undamaged, the groups after the mark are written again, and
 *      the headers of torn groups are erased.
 *
 * This follows Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage", FAST'18: entries that
 * were durable and cannot be read are a hole of known extent, never the end of the log. */
#ifndef QUORATE_RAFT_GLUE_LOG_LOG_SCAN_H
#define QUORATE_RAFT_GLUE_LOG_LOG_SCAN_H

#include "raft_glue/log/log_table.h"
#include "raft_glue/log/segment_pool.h"

/* The position of a torn next group: at the end of the log, or at the start of the following segment. */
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
    struct log_table *table; /* empty; begins where the snapshot ends */
    uint64_t cache_bytes;
    uint64_t known_index, known_term;                    /* as in struct log_config */
    bool frozen;                                         /* true if no file may change */
    void (*damage)(void *ctx, const struct error *what); /* called for each damaged place */
    void *ctx;
    /* Results. */
    struct segment *end;   /* the segment where the log ends */
    struct format_mark at; /* the last group, or where the log starts */
    uint64_t torn_bytes;   /* bytes of the groups after the end whose headers are whole */
    struct log_torn torn[2];
    unsigned n_torn;
    bool damaged; /* true if durable data could not be read */
    /* Private. */
    struct segment *loaded; /* its content is in BYTES */
    uint8_t *bytes;         /* sized for the LARGEST segment, so that pointers into it stay valid */
    uint64_t largest;
    uint64_t durable;          /* groups up to this number are known to have been durable */
    struct format_group claim; /* the header that shows this, unless the mark does */
};

/* Blocking. Fills the table, last_number and last_index of the segments, and the results. If there is no
 * damage and R is not frozen, all entries that were read are durable on return. Errors: Q_IO, Q_NO_SPACE,
 * Q_NOMEM. */
[[nodiscard]] int log_scan(struct log_scan *r, struct error *e);

#endif
