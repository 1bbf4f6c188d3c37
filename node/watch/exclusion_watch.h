/* exclusion_watch: ends an embedded node that can never serve again (replica_is_excluded()), so that its
 * program does not retry for ever.
 *
 * Threads: loop only. */
#ifndef QUORATE_NODE_WATCH_EXCLUSION_WATCH_H
#define QUORATE_NODE_WATCH_EXCLUSION_WATCH_H

#include "cluster/replica/replica.h"

/* The owner zeroes it. */
struct exclusion_watch {
    bool was_member; /* true if the node was not excluded at the last tick */
};

/* Call it at the start, and then every PROCESS_WATCH_TICK_MS. A running node ends one tick after its
 * exclusion, so that a call which waits for the removal of this node succeeds first. */
void exclusion_watch_tick(struct exclusion_watch *w, struct replica *replica);
/* Makes E final if it says that there is no leader, and the node is excluded. */
void exclusion_watch_explain(struct replica *replica, struct error *e);

#endif
