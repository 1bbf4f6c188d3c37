/* cluster_zone: the cluster's time zone on one connection. The database stores its rules (state.h), and the
 * connection keeps a decoded copy.
 *
 * Only a node that runs a statement before the log reads its tzdata. The leader appends the rules that it has
 * read to the entry (batch.h), and all other runs of that entry use those.
 *
 * Threads: that of the connection. */
#ifndef QUORATE_STORAGE_EXECUTE_CLUSTER_ZONE_H
#define QUORATE_STORAGE_EXECUTE_CLUSTER_ZONE_H

#include <sqlite3.h>

#include "base/buf.h"
#include "storage/command/store_types.h"
#include "storage/functions/time_zone.h"

#define CLUSTER_ZONE_MISSING                                                                                 \
    "'localtime' and 'utc' need the cluster's time zone, which is not set: run quorate sql "                 \
    "\"PRAGMA " TIME_ZONE_PRAGMA " = 'Europe/Berlin'\" with your zone, or with 'UTC' to keep the earlier "   \
    "results"

/* The caller owns the memory, which starts zeroed. */
struct cluster_zone {
    struct local_time local; /* for WITH_LOCAL_TIME() */
    bool may_change;         /* true from a PRAGMA until the next cluster_zone_use() */
    const char *pending;     /* the rules of ZONE_PENDING, if that is in use; else NULL */
    /* Set by the writer for each entry. */
    bool is_replay;        /* true if the entry is in the log */
    struct cursor carried; /* its field `zones`; borrowed */
    struct buf *noted;     /* gets that field; NULL unless the leader runs the entry */
    /* Private. */
    uint64_t hash; /* of LOCAL */
};

void cluster_zone_close(struct cluster_zone *z);

/* Returns the zone of a database at POSITION, for statements whose results are not in the log yet. */
struct zone_id cluster_zone_in_force(const struct store_config *config,
                                     const struct store_position *position);
/* Uses the zone with HASH, which DB has in its current snapshot. Errors: SQLite's; Q_CORRUPT; Q_NOMEM. */
[[nodiscard]] int cluster_zone_use(struct cluster_zone *z, sqlite3 *db, const struct store_config *config,
                                   uint64_t hash, struct error *e);
/* Reads the zone again. Call it before each statement while MAY_CHANGE. Errors: as cluster_zone_use(). */
[[nodiscard]] int cluster_zone_reload(struct cluster_zone *z, sqlite3 *db, struct error *e);

/* Stores VALUE, a name or whole rules, in the open transaction. The authorizer must trust the caller. Errors:
 * Q_INVALID for a client's mistake; SQLite's; Q_NOMEM. */
[[nodiscard]] int cluster_zone_set(struct cluster_zone *z, sqlite3 *db, const char *value, struct error *e);

#endif
