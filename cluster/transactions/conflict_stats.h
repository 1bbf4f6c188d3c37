/* conflict_stats: counts conflicts by the statement whose result had changed in the validation, for the
 * status and the metrics. Statements that differ only in their values share an entry, and values are not
 * stored.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_CONFLICT_STATS_H
#define QUORATE_CLUSTER_TRANSACTIONS_CONFLICT_STATS_H

#include "base/buf.h"
#include "base/metrics.h"

enum { CONFLICTS_MAX = 16, CONFLICT_SQL_MAX = 200 };

struct conflict {
    char sql[CONFLICT_SQL_MAX]; /* a longer text is cut, and ends with ... */
    uint64_t count;
    uint64_t last_ms; /* Unix time */
};

/* The owner provides the memory, which starts zeroed. */
struct conflict_stats {
    struct metrics *metrics; /* set by the owner, and kept; NULL: no series are registered */
    unsigned count;          /* read-only, like STATEMENT */
    struct conflict statement[CONFLICTS_MAX];

    /* Private. */
    struct metric series[CONFLICTS_MAX];
    struct buf labels[CONFLICTS_MAX];
};

/* Replaces the oldest entry if the table is full. SQL is empty if the statement is not known. Returns the
 * text of the entry, borrowed until the next call. */
const char *conflict_stats_add(struct conflict_stats *c, struct cursor sql, uint64_t wall_ms);
/* Does not touch the metrics registry, which may already be freed. The registry must not be rendered
 * again. */
void conflict_stats_close(struct conflict_stats *c);

#endif
