/* local_programs: the processes of one node of a local cluster: quorated or the user's program, and the
 * program beside it. Each is a tree of process.h. This module asks no node; local_nodes.h waits for them. */
#ifndef QUORATE_CLI_SETUP_LOCAL_PROGRAMS_H
#define QUORATE_CLI_SETUP_LOCAL_PROGRAMS_H

#include <sys/types.h>

#include "cli/setup/local_cluster.h"

enum local_program { LOCAL_NODE, LOCAL_BESIDE };

enum { LOCAL_LOG_TAIL = 2000 }; /* more than the longest line of a node's log */

/* Returns the pid of the oldest process of the program, or 0 if it has none. */
pid_t local_programs_pid(const struct local_cluster *c, const struct local_node *node,
                         enum local_program which);
/* Errors: Q_CONFLICT if the program runs already, or a port is in use; Q_INVALID for a flag that a
 * configuration file cannot hold; Q_NOT_FOUND, Q_IO. */
[[nodiscard]] int local_programs_start(const struct local_cluster *c, const struct local_node *node,
                                       enum local_program which, struct error *e);
/* Errors: Q_CLOSED, with the last line of its log, if the program does not run. */
[[nodiscard]] int local_programs_check(const struct local_cluster *c, const struct local_node *node,
                                       enum local_program which, struct error *e);
/* Sends a signal to all processes of both programs. After SIGSTOP it waits until they are paused, and after
 * SIGKILL until they have exited. SIGTERM is followed by SIGKILL after ten seconds. Any other signal means
 * SIGCONT. Errors: Q_TIMEOUT, Q_IO. */
[[nodiscard]] int local_programs_signal(const struct local_cluster *c, const struct local_node *node,
                                        int signal_number, struct error *e);
/* Stops all nodes as by SIGTERM, after all programs beside them, which may need a majority to stop in order.
 */
[[nodiscard]] int local_programs_stop_all(const struct local_cluster *c, struct error *e);
/* Reads the last whole lines of the file LOG into TAIL, and returns the last one. */
const char *local_programs_tail(const char *log, char tail[LOCAL_LOG_TAIL + 1]);
/* True if a node that is not an initial member belongs to the cluster. All nodes then get --join. */
bool local_programs_join(const struct local_cluster *c);

#endif
