/* local_faults: the faults of a local cluster. It names nodes by their numbers, which stay the same when a
 * wipe changes a Raft id. Kill, pause and restart are in local_nodes.h.
 *
 * Errors, besides those named: Q_DENIED if the cluster was created without test faults, but for the functions
 * that only find nodes; those of the client; Q_IO. */
#ifndef QUORATE_CLI_SETUP_LOCAL_FAULTS_H
#define QUORATE_CLI_SETUP_LOCAL_FAULTS_H

#include "cli/setup/local_nodes.h"

struct local_choice {
    unsigned count;
    const struct local_node *nodes[LOCAL_NODES_MAX];
};

/* Finds the leader: a ready node that leads in the highest term that any node reports, is not paused, and is
 * not cut from a majority. Waits up to TIMEOUT_MS for one; with 0 it asks each node once. Errors:
 * Q_NO_LEADER. */
[[nodiscard]] int local_faults_leader(const struct local_cluster *c, uint64_t timeout_ms,
                                      const struct local_node **ret_node, struct error *e);
/* Errors: Q_INVALID unless WORD can name nodes. */
[[nodiscard]] int local_faults_check_name(const char *word, struct error *e);
/* Finds the nodes that WORD names: a number, "leader", "follower" or "all". The follower is the first node
 * but the leader that responds, preferably one without a cut. Errors: Q_INVALID, Q_NOT_FOUND, Q_NO_LEADER. */
[[nodiscard]] int local_faults_choose(const struct local_cluster *c, const char *word, uint64_t timeout_ms,
                                      struct local_choice *ret_choice, struct error *e);

/* Cuts NODE from PEER, or from all nodes if that is NULL. With ONE_WAY, only what NODE sends is lost. The cut
 * lasts until it is healed, also if nodes are down or restart. Errors: Q_INVALID if PEER is NODE. */
[[nodiscard]] int local_faults_cut(struct local_cluster *c, const struct local_node *node,
                                   const struct local_node *peer, bool one_way, struct error *e);
/* Ends the faults of NODE and the cuts that name it, or all faults if NODE is NULL. It neither starts nor
 * resumes a node. */
[[nodiscard]] int local_faults_heal(struct local_cluster *c, const struct local_node *node, struct error *e);
/* Injects the fault TEXT (node/fault_table.h) into NODE. A peer in it is a node's number. Cuts, heal and
 * power-cut act as the functions here; other faults end when NODE exits. Errors: Q_INVALID; Q_NOT_FOUND if
 * NODE does not run. */
[[nodiscard]] int local_faults_inject(struct local_cluster *c, const struct local_node *node,
                                      const char *text, struct error *e);
/* Cuts the power of those NODES that run, and waits until none of their processes is left. They stay down.
 * Errors: Q_NOT_FOUND if none runs; Q_TIMEOUT. */
[[nodiscard]] int local_faults_power_cut(const struct local_cluster *c, const struct local_choice *nodes,
                                         struct error *e);
/* Kills NODE, and deletes its data. It stays down. */
[[nodiscard]] int local_faults_delete_data(struct local_cluster *c, const struct local_node *node,
                                           struct error *e);
/* Kills NODE, deletes its data, starts it, and waits until it has rejoined. That needs a majority of the
 * other voters; after Q_TIMEOUT the node keeps trying. Errors: Q_CONFLICT if a cut names NODE; those of
 * local_nodes_start(). */
[[nodiscard]] int local_faults_wipe(struct local_cluster *c, const struct local_node *node,
                                    struct work_limit limit, struct error *e);

#endif
