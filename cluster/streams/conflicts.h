/* conflicts: the statements whose answers had changed when their concurrent transactions were checked, for
 * the status and the metrics. Statements that differ only in their values are one entry, and values are not
 * kept.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_STREAMS_CONFLICTS_H
#define QUORATE_CLUSTER_STREAMS_CONFLICTS_H

#include "base/buf.h"
#include "base/metrics.h"

enum { CONFLICTS_MAX = 16, CONFLICT_SQL_MAX = 200 };

struct conflict {
    char sql[CONFLICT_SQL_MAX]; /* a longer one ends with ... */
    uint64_t count;
    uint64_t last_ms; /* Unix time */
};

/* Memory of the owner; zeros at first. */
struct conflicts {
    struct metrics *metrics; /* to be set, and kept; NULL: there are no series */
    unsigned count;          /* to be read, as is the next */
    struct conflict statement[CONFLICTS_MAX];

    /* Private. */
    struct metric series[CONFLICTS_MAX];
    struct buf labels[CONFLICTS_MAX];
};

/* In place of the oldest entry if there is no room. SQL may be empty: it is not known. Returns the text of
 * the entry, borrowed until the next call. */
const char *conflicts_add(struct conflicts *c, struct cursor sql, uint64_t wall_ms);
/* Does not touch the registry, which may be gone, and must not be rendered again. */
void conflicts_close(struct conflicts *c);

#endif
