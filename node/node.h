/* node: one running node: its loop thread, the replica, and its interfaces (HTTP, the calls of the library).
 * This is what struct quorate is inside. */
#ifndef QUORATE_NODE_NODE_H
#define QUORATE_NODE_NODE_H

#include "cluster/replica/replica.h"
#include "env/loop_queue.h"
#include "node/last_start.h"
#include "node/log_lines.h"
#include "node/options/options.h"

struct caller_files;
struct quorate;

/* What the program wants to be told; all may be zero but CANCEL_FD. */
struct node_hooks {
    struct log_lines_config log; /* its ENDED: the node has ended by itself */
    bool exits;                  /* ENDED ends the process: nothing has to be closed */
    int cancel_fd;               /* -1: none */
};

/* Opens and starts; the loop runs on a thread of its own, on which everything is opened, with all signals
 * blocked. The options are copied. A new machine that joins a cluster is let in first, which may take for
 * ever: it gives up with Q_CLOSED when CANCEL_FD becomes readable, or as the thread's call_limits() say
 * (Q_TIMEOUT). */
int node_start(const struct options *options, const struct node_hooks *hooks, struct quorate **ret_node,
               struct error *e);
/* Also of a node that has ended by itself. In a process that was forked, and in a callback of a queue, it
 * does nothing. */
void node_stop(struct quorate *node);
/* Between these, node_visit() and node_request_timeout_ms() may be called also after node_stop(). Any thread.
 */
void node_hold(struct quorate *node);
void node_release(struct quorate *node);
/* Waits until the node ends by itself. Returns 0, and in RET_WHY the reason; Q_TIMEOUT; Q_CLOSED if it is
 * stopped, whose node_stop() waits for this to return. */
int node_wait_end(struct quorate *node, uint64_t timeout_ms, struct error *ret_why, struct error *e);

/* From any thread: reads accounts and the like again soon. False: this node has no such files. */
bool node_reload(struct quorate *node);
int node_http_port(const struct quorate *node);
/* Where clients reach it; "" without HTTP. */
void node_http_url(const struct quorate *node, char ret_url[PEERS_ADDRESS_MAX + 1]);
uint64_t node_request_timeout_ms(const struct quorate *node);

/* From any thread: runs VISIT on the loop. False, and Q_CLOSED with the reason, if the node is stopping, has
 * ended, or belongs to the process that this one was forked from. */
bool node_visit(struct quorate *node, struct loop_queue_item *visit, struct error *e);
/* Whether node_read_on_caller_thread() may succeed: the option caller-reads. From any thread. */
bool node_reads_on_callers(const struct quorate *node);
/* Around a call that tries one way and then another: node_stop() frees the node after it. */
void node_enter(struct quorate *node);
void node_leave(struct quorate *node);
/* From any thread, on that thread: as replica_read_on_caller_thread(). */
int node_read_on_caller_thread(struct quorate *node, struct cursor command, uint64_t min_index,
                               unsigned brief_ms, struct buf *result, uint64_t *ret_index);
/* From any thread, while the node is held; borrowed. */
struct caller_files *node_caller_files(struct quorate *node);
const struct options *node_options(const struct quorate *node);
/* On the loop. */
struct replica *node_replica(struct quorate *node);
/* On the loop. */
struct encryption *node_encryption(struct quorate *node);
/* On the loop; borrowed. */
const struct start_figures *node_start_figures(struct quorate *node);
/* On the loop: if E was caused by the end of the node, gives it that reason. */
void node_explain(const struct quorate *node, struct error *e);
/* Sets and returns the error of a call in a process that was forked. E may be NULL. */
int node_explain_fork(struct error *e);

#endif
