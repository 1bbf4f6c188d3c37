/* local_nodes: starts, stops, adds and removes the nodes of a local cluster. A node is all processes of its
 * program and of the program beside it (local_programs.h). A call blocks until its work is complete, and
 * tells the cluster's reporter about a long wait. */
#ifndef QUORATE_CLI_SETUP_LOCAL_NODES_H
#define QUORATE_CLI_SETUP_LOCAL_NODES_H

#include <sys/types.h>

#include "cli/setup/local_cluster.h"
#include "clients/c/work_limit.h"

/* Returns the pid of NODE, or 0 if it does not run. A process that has reused the pid does not count. */
pid_t local_nodes_pid(const struct local_cluster *c, const struct local_node *node);
/* Counts the members that do not run. */
unsigned local_nodes_down(const struct local_cluster *c);

/* Errors: Q_CLOSED, with the last line of its log, if NODE or the program beside it does not run. */
[[nodiscard]] int local_nodes_check(const struct local_cluster *c, const struct local_node *node,
                                    struct error *e);

/* Starts NODE, or the members that do not run if it is NULL, waits until it is ready, and starts the program
 * beside it. If cuts keep NODE from a majority, it waits only until NODE responds. Errors: Q_TIMEOUT;
 * Q_CLOSED if it has exited, with the last line of its log; Q_CONFLICT if it runs already, if a port is in
 * use, or if it was removed from the cluster, which C then records; Q_DENIED if this process has no login
 * that may ask it; Q_NOT_FOUND, Q_IO. */
[[nodiscard]] int local_nodes_start(struct local_cluster *c, const struct local_node *node,
                                    struct work_limit limit, struct error *e);
/* The same for all members that do not run, but a removed node is only reported. None starts
 * unless all their ports are free. After a failure they are stopped again, so that no partial cluster keeps
 * running. */
[[nodiscard]] int local_nodes_start_all(struct local_cluster *c, struct work_limit limit, struct error *e);
/* Stops NODE if it runs: by SIGTERM, and after ten seconds by SIGKILL. Errors: Q_TIMEOUT, Q_IO. */
[[nodiscard]] int local_nodes_stop(const struct local_cluster *c, const struct local_node *node,
                                   struct error *e);
/* Sends SIGKILL, SIGSTOP or SIGCONT, and waits until it has taken effect. Errors: Q_NOT_FOUND if no process
 * of NODE runs; Q_TIMEOUT, Q_IO. */
[[nodiscard]] int local_nodes_signal(const struct local_cluster *c, const struct local_node *node,
                                     int signal_number, pid_t *ret_pid, struct error *e);

/* Starts a new member, which replaces OLD unless that is NULL. If it fails before it has joined, C is as
 * before. Errors: Q_INVALID for a temporary cluster; those of local_cluster_add(), local_nodes_start() and
 * the client. */
[[nodiscard]] int local_nodes_add(struct local_cluster *c, const struct local_node *old,
                                  struct work_limit limit, const struct local_node **ret_node,
                                  struct error *e);
/* Removes NODE from the cluster, and stops it. Its files stay. Errors: Q_TIMEOUT, and those of the client. */
[[nodiscard]] int local_nodes_remove(struct local_cluster *c, const struct local_node *node,
                                     struct work_limit limit, struct error *e);

#endif
