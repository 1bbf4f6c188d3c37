/* local_cuts: tells faults to the nodes of a local cluster, and keeps its cuts in force.
 *
 * A node forgets its faults when it exits. So cluster.json lists the cuts, and both ends of a link are told.
 * While one end restarts, the other holds the cut; if both are down, local_nodes.h starts one after the
 * other. */
#ifndef QUORATE_CLI_SETUP_LOCAL_CUTS_H
#define QUORATE_CLI_SETUP_LOCAL_CUTS_H

#include "cli/setup/local_cluster.h"
#include "node/fault_table.h"

/* Injects FAULT into NODE, whose peer is a Raft id. A paused node runs for that moment. Errors: Q_NOT_FOUND
 * if NODE does not run; those of the client, and the node's refusal. */
[[nodiscard]] int local_cuts_inject(const struct local_cluster *c, const struct local_node *node,
                                    const struct fault *fault, struct error *e);
/* Asks NODE once for the object "quorate" of its /status, which the caller releases. NULL: no response. */
json_t *local_cuts_status(const struct local_cluster *c, const struct local_node *node);
/* Records the Raft id of NODE in cluster.json, if NODE is ready and has a new one. Errors: Q_IO. */
[[nodiscard]] int local_cuts_learn_member(struct local_cluster *c, const struct local_node *node,
                                          struct error *e);
/* Learns the Raft id of NODE if it is unknown. Errors: Q_CONFLICT if NODE has not rejoined yet; Q_IO. */
[[nodiscard]] int local_cuts_need_member(struct local_cluster *c, const struct local_node *node,
                                         struct error *e);

/* Records a cut of NODE from PEER, or from all if that is NULL. KIND is FAULT_CUT, FAULT_CUT_TO or
 * FAULT_CUT_FROM. Errors: those of local_cluster_save(). */
[[nodiscard]] int local_cuts_add(struct local_cluster *c, const struct local_node *node,
                                 const struct local_node *peer, enum fault_kind kind, struct error *e);
/* Forgets the cuts that name NODE and PEER. NULL stands for any. Errors: as above. */
[[nodiscard]] int local_cuts_remove(struct local_cluster *c, const struct local_node *node,
                                    const struct local_node *peer, struct error *e);
/* Tells NODE its end of each recorded cut. Errors: those of local_cuts_inject(). */
[[nodiscard]] int local_cuts_tell(const struct local_cluster *c, const struct local_node *node,
                                  struct error *e);

/* True if a recorded cut names NODE. */
bool local_cuts_name(const struct local_cluster *c, const struct local_node *node);
/* True if the recorded cuts leave NODE with links in both directions to a majority, itself included. Nodes do
 * not count if STATUS, which may be NULL, has them as members without a vote. */
bool local_cuts_leave_majority(const struct local_cluster *c, const struct local_node *node,
                               const json_t *status);

#endif
