/* status_version: a number that grows whenever this node's view of the cluster changes: its state, leader,
 * term, readiness, members or conditions. Clients wait for it to differ from the one that they know.
 *
 * The first version is the Unix time of the start in ms. So a version from before a restart, or of another
 * node, does not pass for the current one.
 *
 * Threads: loop only. */
#ifndef QUORATE_HTTP_CONDITIONS_STATUS_VERSION_H
#define QUORATE_HTTP_CONDITIONS_STATUS_VERSION_H

#include <stdint.h>

struct json_t;
struct replica_role;
struct replica_status;

/* The owner zeroes it, and sets NUMBER. */
struct status_version {
    uint64_t number;
    /* Private: the last view, and when it was noted. */
    uint64_t hash, conditions_hash;
    uint64_t term, leader, applied;
    bool is_ready;
    uint64_t noted_ms, conditions_ms;
};

/* Raises the version if STATUS or CONDITIONS (conditions.h) differ from the last ones. If CONDITIONS is NULL,
 * they count as unchanged. */
void status_version_note(struct status_version *v, const struct replica_status *status,
                         const struct json_t *conditions, uint64_t now_ms);

/* A waiting client is woken by every applied entry, but the status is too expensive to get each time. */
enum status_version_need { STATUS_NEEDS_NOTHING, STATUS_NEEDS_REPLICA, STATUS_NEEDS_CONDITIONS };
/* Returns what must be noted for the version to be current. */
enum status_version_need status_version_need(const struct status_version *v, const struct replica_role *role,
                                             uint64_t now_ms);

#endif
