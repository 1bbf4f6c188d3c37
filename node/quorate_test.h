/* quorate_test.h: a fixture for your tests. It holds a whole cluster in this process, on free ports of
 * 127.0.0.1, whose nodes accept faults. It is part of libquorate; docs/use/testing-services.md has examples.
 *
 *     quorate_test_start(3, NULL, &cluster, &e);
 *     quorate_test_crash(cluster, quorate_test_leader(cluster), &e);
 *     quorate_execute(quorate_test_node(cluster, quorate_test_leader(cluster)), sql, NULL, 0, NULL, &e);
 *     quorate_test_free(cluster);
 *
 * Nodes are numbered from 1. A node's number is also its id, until quorate_test_wipe() gives it a new id.
 * A function that waits gives up after 30 s, unless quorate_limit_calls() has set a timeout. Errors are
 * reported as in quorate.h; a number that names no node is QUORATE_INVALID.
 *
 * Threads: a cluster is for one thread at a time, and its nodes are for any. Many clusters may run at once,
 * in one process or in several. */
#ifndef QUORATE_TEST_H
#define QUORATE_TEST_H

#include <quorate.h>

#ifdef __cplusplus
extern "C" {
#endif

struct quorate_test;

/* In place of a node's number: each node. Faults then skip the nodes that are down. */
enum { QUORATE_TEST_ALL = -1 };

/* Starts a cluster of COUNT nodes, 1 to 63, and returns when all are ready. Its files are in TMPDIR. They are
 * deleted by quorate_test_free(), or by a small background process when this one dies, even by SIGKILL.
 *
 * OPTIONS (may be NULL) apply to each node, and override these defaults: small = true, no HTTP port,
 * voters = COUNT, lost-disk = rejoin, test-faults = true. Their callbacks may run for several nodes at once;
 * a log line begins with "node=NUMBER ". QUORATE_INVALID: OPTIONS set a directory, an id or a peer address.
 */
int quorate_test_start(int count, const struct quorate_options *options, struct quorate_test **ret_cluster,
                       struct quorate_error *error);
/* Crashes all nodes, deletes their files, and frees CLUSTER, which may be NULL. */
void quorate_test_free(struct quorate_test *cluster);

/* Returns a node; NULL if there is none with that number, or its restart has failed. You may stop it with
 * quorate_stop(). Calls on a node that is down fail with QUORATE_CLOSED. The pointer is valid until the node
 * is restarted or wiped, or the cluster is freed. */
struct quorate *quorate_test_node(struct quorate_test *cluster, int node);
/* These wait for a leader that a majority confirms, and for a follower that reaches such a leader. They
 * return its number, so never that of a node that is down or cut off; 0 if there is none in time. */
int quorate_test_leader(struct quorate_test *cluster);
int quorate_test_follower(struct quorate_test *cluster);

/* Applies a FAULT of quorate_fault(), such as "lose-response", to NODE. A fault ends when its node restarts,
 * and never ends this process. */
int quorate_test_fault(struct quorate_test *cluster, int node, const char *fault,
                       struct quorate_error *error);
/* Stops NODE at once, as if its process were killed. */
int quorate_test_crash(struct quorate_test *cluster, int node, struct quorate_error *error);
/* Stops NODE at once; its files lose what was not synced. */
int quorate_test_power_cut(struct quorate_test *cluster, int node, struct quorate_error *error);
/* Cuts NODE off from all others. Your calls still reach it. */
int quorate_test_cut(struct quorate_test *cluster, int node, struct quorate_error *error);
/* Ends all faults that were applied to NODE. A node that is down needs quorate_test_restart(). */
int quorate_test_heal(struct quorate_test *cluster, int node, struct quorate_error *error);
/* Starts NODE again, after quorate_stop() if it runs. It does not wait until the node is ready, because that
 * may need other nodes. */
int quorate_test_restart(struct quorate_test *cluster, int node, struct quorate_error *error);
/* Crashes NODE, deletes its files, starts it again, and waits until it has rejoined under a new id. That
 * needs a majority of the other nodes. If all nodes are wiped, they begin an empty cluster. */
int quorate_test_wipe(struct quorate_test *cluster, int node, struct quorate_error *error);

#ifdef __cplusplus
}
#endif
#endif
