/* sqlite_switch: brings a database from the system's SQLite to the built-in one.
 *
 * A node serves no client before that (cluster/context/command_version.h). Each entry of a leader names the
 * built-in SQLite, and each database switches before the first such entry (storage/older/sqlite_choice.h). A
 * leader whose database has not switched appends an empty one. If the content forbids the switch, it tries
 * again when the command version rises. After that it writes the operator's SQL (option sqlite-repair), once
 * in each term, and tries again.
 *
 * Release 0.6.0 can serve such a database, so the leader first offers the leadership to a voter of that
 * release.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REPLICA_SQLITE_SWITCH_H
#define QUORATE_CLUSTER_REPLICA_SQLITE_SWITCH_H

#include "base/metrics.h"
#include "cluster/context/context.h"
#include "raft_glue/batcher.h"

enum { SQLITE_GAUGE_DIFFERS, SQLITE_GAUGE_PINNED, SQLITE_GAUGE_KEPT, SQLITE_GAUGES };

/* The owner provides the memory, which starts zeroed. */
struct sqlite_switch {
    struct metric gauges[SQLITE_GAUGES];
    /* Private. */
    struct context *context;
    struct batcher_command repair;
    struct buf repair_bytes; /* not empty while REPAIR is being written */
    uint64_t repaired_term;
    uint64_t transfer_ms; /* no transfer of leadership begins before this time */
    enum { FIRST_BATCH_UNSEEN, FIRST_BATCH_PINNED, FIRST_BATCH_OTHER } first_batch; /* its SQLite */
};

void sqlite_switch_init(struct sqlite_switch *s, struct context *c);
/* Call it after the batcher is freed. */
void sqlite_switch_close(struct sqlite_switch *s);
/* Call it about every 50 ms. */
void sqlite_switch_tick(struct sqlite_switch *s);
/* Returns the SQLite that the next entry names, as in struct batch. */
uint8_t sqlite_switch_named(const struct sqlite_switch *s);
/* True if the database has switched, and the log still begins with the cluster's first entries, which ran on
 * another SQLite. A new member may lack that one, so it must get a snapshot in their place. */
bool sqlite_switch_has_old_log(struct sqlite_switch *s);

#endif
