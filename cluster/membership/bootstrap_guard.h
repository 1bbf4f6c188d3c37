/* bootstrap_guard: keeps the initial members of a cluster that has grown from bootstrapping it again.
 *
 * A node with an empty directory and the option `members` cannot tell a first start from a lost disk. It
 * waits for all nodes of that list (raft_glue/member/bootstrap.h), but knows nothing of members that have
 * joined later, and may have the data. One node of the list that does not bootstrap stops all others. That
 * node is the *guard*: the one with the lowest id, as long as all nodes of its list are members. The guard is
 * *unsafe* while its options would bootstrap, which the option `join` prevents.
 *
 *   - The leader adds no member while it hears an unsafe guard. A replacement is never refused.
 *   - An unsafe guard does not start if the cluster has other members than those of its list.
 *
 * With lost-disk = rejoin, the member at an address of the list counts as that node, whatever its id.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_MEMBERSHIP_BOOTSTRAP_GUARD_H
#define QUORATE_CLUSTER_MEMBERSHIP_BOOTSTRAP_GUARD_H

#include "cluster/context/context.h"

/* The owner provides the memory, and sets all fields. */
struct bootstrap_guard {
    struct context *context;
    const struct peers_member *list; /* the option `members`; kept */
    unsigned count;
};

/* Call it when the stored members are known. Errors: Q_INVALID. */
[[nodiscard]] int bootstrap_guard_check_start(const struct bootstrap_guard *g, struct error *e);
/* Announces whether this node is an unsafe guard. */
void bootstrap_guard_tick(const struct bootstrap_guard *g);
/* Returns the id of an unsafe guard among this node and the connected members, or 0. */
uint64_t bootstrap_guard_find_unsafe(const struct bootstrap_guard *g);

#endif
