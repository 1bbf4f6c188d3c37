/* call: one blocking call from a thread into the loop. It submits a command, which it does not interpret, and
 * returns a copy of the result.
 *
 * The caller may return before the call has ended, after a timeout or a cancellation. The loop then completes
 * the call alone, so the shared state lives until both have released it. */
#ifndef QUORATE_LIBRARY_CALL_H
#define QUORATE_LIBRARY_CALL_H

#include <pthread.h>
#include <stdatomic.h>

#include "cluster/replica/replica_status.h"
#include "library/submission.h"

/* The first member of what both sides use. */
struct call {
    struct loop_queue_item visit;
    struct quorate *node;
    void (*close)(struct call *call); /* before it is freed, on either thread; NULL: it holds nothing */
    bool changes;                     /* something, perhaps after the caller has left */
    struct error error;               /* the loop sets it before call_end() */

    /* Private. */
    atomic_uint uses; /* by the caller and by the loop: the last one frees it */
    _Atomic uint64_t leave_ms;
    int left;
    pthread_mutex_t lock;
    pthread_cond_t over;
    bool done;
};

/* Errors: Q_INVALID, the options of the thread's call are wrong, or the thread is in a callback. */
int call_check(struct error *e);
/* Errors: Q_INVALID, it is the NULL of a start that has failed. */
int call_check_node(const struct quorate *node, struct error *e);
/* The limit of the thread, or the node's. */
uint64_t call_timeout_ms(const struct quorate *node);

/* SIZE bytes, zeroed, with a call at their beginning. ENTER will run on the loop. NULL: Q_NOMEM. */
void *call_new(size_t size, struct quorate *node, void (*enter)(struct loop_queue_item *),
               uint64_t timeout_ms, struct error *e);
/* Submits CALL and waits for call_end(). Errors: that of CALL; those of call_check(); Q_CLOSED; and if the
 * caller leaves: Q_TIMEOUT, or Q_UNKNOWN if CALL changes something. call_release() follows in any case. */
int call_wait(struct call *call, struct error *e);
void call_release(struct call *call);
/* The loop's last touch. */
void call_end(struct call *call);
/* Any thread: the caller waits for TIMEOUT_MS from now. */
void call_prolong(struct call *call, uint64_t timeout_ms);
/* Any thread: the caller has left, so what has not begun need not begin. */
bool call_is_left(const struct call *call);

/* Any thread but the loop. The bytes of COMMAND are taken. Errors: those of replica_answer; Q_CLOSED; and of
 * a call that was left: Q_TIMEOUT, or Q_UNKNOWN if it may change something. */
int call_run(struct quorate *node, struct buf *command, enum read_level level, struct call_result *ret_result,
             struct error *e);
/* As call_run() for a linearizable read, but only waits until this node could answer it. The leader answers
 * whole reads for a node that is behind. The caller closes COMMAND. */
int call_catch_up(struct quorate *node, struct buf *command, struct error *e);
/* Runs MAIN in the state of a node's thread (thread_state.h), and waits for it: on the calling thread if that
 * has STACK_BYTES left, else on a new one. Errors: Q_IO, Q_NOMEM if there is no thread. */
int call_compute(size_t stack_bytes, void *(*main)(void *arg), void *arg, struct error *e);
/* A change of the members: returns when it is decided, or with WAIT_MS when it is done. Errors: those of
 * replica_change_member(); Q_TIMEOUT also if it is decided but not done. */
int call_change(struct quorate *node, const struct replica_change *change, uint64_t wait_ms, struct error *e);
/* Asks the leader to transfer leadership; see replica_transfer(). */
int call_transfer(struct quorate *node, uint64_t to, struct error *e);
/* Lets the members rewrite their database files (cluster/vacuum/vacuum.h). RET_VIEW is a copy. Errors: those
 * of replica_vacuum(); Q_TIMEOUT after WAIT_MS, while it goes on. */
struct vacuum_view;
int call_vacuum(struct quorate *node, uint64_t wait_ms, struct vacuum_view *ret_view, struct error *e);
/* Rotates the data key of this node (node/encryption.h). Errors: why it has failed; Q_CONFLICT the node has
 * no key; Q_TIMEOUT after WAIT_MS, while it goes on. */
int call_rotate_key(struct quorate *node, uint64_t wait_ms, struct error *e);
/* Waits until the node is ready. Q_TIMEOUT, Q_CLOSED. */
int call_wait_ready(struct quorate *node, uint64_t timeout_ms, struct error *e);

struct node_status {
    struct replica_status replica;
    struct start_figures start;
};

/* RET_STATUS is a copy. Q_CLOSED. */
int call_status(struct quorate *node, struct node_status *ret_status, struct error *e);

#endif
