/* first_zone: gives a new cluster its time zone without waiting for a client's write, and logs the zone.
 *
 * A database gets its first zone from the leader of its next entry (storage/execute/cluster_zone.h). Until
 * then each node assumes its own. So a node whose zone is not UTC sends an empty write.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REPLICA_FIRST_ZONE_H
#define QUORATE_CLUSTER_REPLICA_FIRST_ZONE_H

#include "cluster/requests/request.h"

/* The owner provides the memory. It starts zeroed, and needs no close. */
struct first_zone {
    bool has_ticked, is_writing;
    uint64_t logged; /* the hash of the rules that the log has named, or that the node has started with */
    uint64_t retry_ms;
    struct replica_request request;
    uint8_t command[128];
};

/* Call it about every 50 ms. */
void first_zone_tick(struct first_zone *f, struct context *c);

#endif
