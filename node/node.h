/* node: runs one node: the loop thread, the replica, and its interfaces (HTTP and the calls of the library).
 * node.c defines the public struct quorate. */
#ifndef QUORATE_NODE_NODE_H
#define QUORATE_NODE_NODE_H

#include "cluster/replica/replica.h"
#include "env/loop_queue.h"
#include "node/options/options.h"
#include "node/quorate.h"
#include "node/report/last_start.h"
#include "node/report/log_lines.h"

struct caller_files;
struct quorate;

/* Connects a node to the program that runs it. Unused fields are zero, except CANCEL_FD, which is then -1. */
struct node_hooks {
    /* LOG has the callbacks that receive the log lines and the node's fatal error. */
    struct log_lines_config log;
    /* True if the callback for fatal errors (log.ended) exits the process, so that a failed node can skip its
     * own shutdown. */
    bool exits;
    /* True if a node that the cluster excludes (replica_is_excluded()) keeps running, to tell its clients and
     * its operator so. Otherwise it ends as after a fatal error. */
    bool outlasts_exclusion;
    bool shares_process; /* true if a test holds several nodes in this process: no fault kills it then */
    quorate_trace_callback *traced; /* for library/trace.h; may be NULL */
    void *traced_ctx;
    int cancel_fd; /* joining a cluster is cancelled when this descriptor becomes readable; -1: none */
};

/* Opens and starts a node. The loop runs on its own thread, which opens everything and has all signals
 * blocked. The options are copied. A new node joins its cluster first, which can take unlimited time. The
 * join fails with Q_CLOSED when CANCEL_FD becomes readable, or with Q_TIMEOUT when the thread's call_limits()
 * end it. */
[[nodiscard]] int node_start(const struct options *options, const struct node_hooks *hooks,
                             struct quorate **ret_node, struct error *e);
/* Stops the node, also after it has failed. Does nothing in a forked process or in a callback of a struct
 * quorate_queue. */
void node_stop(struct quorate *node);
/* Waits until node_stop() has finished, on whichever thread. The caller must have a reference to NODE. */
void node_wait_stopped(struct quorate *node);
/* Takes a reference to NODE. Until it is released, node_run_on_loop() and node_request_timeout_ms() may be
 * called even after node_stop(). Any thread. */
void node_hold(struct quorate *node);
void node_release(struct quorate *node);
/* Waits until the node fails, and returns 0 with the reason in RET_WHY. Errors: Q_TIMEOUT; Q_CLOSED if
 * node_stop() was called. The caller must have a reference to NODE. */
[[nodiscard]] int node_wait_end(struct quorate *node, uint64_t timeout_ms, struct error *ret_why,
                                struct error *e);

/* Any thread. Schedules a reload of accounts, certificates and similar files. False if the node has no such
 * files. */
bool node_reload(struct quorate *node);
/* Returns the HTTP server, which exists also without a listener; NULL while the node stops. Loop only. */
struct http_server *node_http_server(struct quorate *node);
int node_http_port(const struct quorate *node);
/* The URL for clients; "" without a TCP port or http-advertise. */
void node_http_url(const struct quorate *node, char ret_url[PEERS_ADDRESS_MAX + 1]);
uint64_t node_request_timeout_ms(const struct quorate *node);
/* True if the operator has not set request-timeout. The default timeout then does not count the time in which
 * a call's own write runs (requester.h). */
bool node_is_patient(const struct quorate *node);

/* Queues the task VISIT to run on the loop. Returns false, with Q_CLOSED and the reason in E, if the node is
 * stopping, has ended, or belongs to the process that this one was forked from. Any thread. */
bool node_run_on_loop(struct quorate *node, struct loop_queue_item *visit, struct error *e);
/* Returns what runs reads on the calling thread. Any thread. */
struct caller_reads *node_caller_reads(struct quorate *node);
/* These return the node's set of temporary files, its options and its hooks, which the node owns. Any thread
 * that has a reference to the node may call them. */
struct caller_files *node_caller_files(struct quorate *node);
const struct options *node_options(const struct quorate *node);
const struct node_hooks *node_hooks(const struct quorate *node);
/* Returns the node's replica. Call it only on the event loop's thread. */
struct replica *node_replica(struct quorate *node);
/* Returns the requests that wait for a change (stores/waiting.h). Loop only. */
struct waiting *node_waiting(struct quorate *node);
/* Returns the node's injected faults (faults.h). Loop only. */
struct faults *node_faults(struct quorate *node);
/* Returns the state of the node's encryption. Call it only on the event loop's thread. */
struct encryption *node_encryption(struct quorate *node);
/* Returns the node's startup statistics, which the node owns. Call it only on the event loop's thread. */
const struct start_figures *node_start_figures(struct quorate *node);
/* As status_api_conditions(); NULL while the node starts or stops. Loop only. */
struct json_t *node_conditions(struct quorate *node);
/* As status_api_version(); 0 while the node starts or stops. Loop only. */
uint64_t node_status_version(struct quorate *node);
/* If E was caused by the failure of the node, adds the cause of that failure to E. Call it only on the event
 * loop's thread. */
void node_explain(const struct quorate *node, struct error *e);
/* Sets E to say that a child of fork() cannot use its parent's node, and returns Q_CLOSED. E may be NULL. */
int node_explain_fork(struct error *e);
/* Any thread. Writes LINE to the log of NODE, a struct quorate; a callback for log_line(). */
void node_log(void *node, const char *line);

#endif
