/* call: one call from a thread into the loop. The thread waits for it, or passes it to a queue (queue.h).
 * Most calls submit a command, which they do not interpret, and return a copy of the result.
 *
 * The caller may return before the call has ended, after a timeout or a cancellation. The loop then completes
 * the call alone, so the shared state lives until both have released it. */
#ifndef QUORATE_LIBRARY_CALL_H
#define QUORATE_LIBRARY_CALL_H

#include <pthread.h>
#include <stdatomic.h>

#include "cluster/replica/replica_long_writes.h"
#include "cluster/replica/replica_status.h"
#include "library/submission.h"

/* A callback of the program. Its real type depends on the kind of call. */
typedef void call_callback(void);

struct call;

/* The part of a call that a queue uses (queue.h). It is zero in a blocking call. */
struct call_queued {
    struct quorate_queue *queue;
    struct list link;
    const volatile int *cancel;    /* the program's flag, or NULL */
    const atomic_bool *is_closing; /* true once the program frees the queue */
    void (*enter)(struct loop_queue_item *);
    void (*ended)(struct call *), (*finish)(struct call *);
    call_callback *done;
    struct trace *trace; /* owned; NULL if the call is not traced. Set it before queue_push() */
    void *ctx;
};

/* The state of one call, shared by the calling thread and the node's event loop. Each kind of call
 * embeds it as its first member. */
struct call {
    struct loop_queue_item visit;
    struct quorate *node;
    /* This callback frees the call's resources when its last reference is dropped, on the calling thread or
     * on the event loop. It may be NULL. */
    void (*close)(struct call *call);
    bool changes; /* True if the call may change data, even after the caller has stopped waiting. */
    /* True if the caller's timeout is extended while the leader has a long-running write. */
    bool is_patient;
    struct error error; /* the call's error; the loop sets it before call_end() */
    struct call_queued queued;
    void *subject; /* for the kind of call: the object that its end updates, such as a transaction */

    /* The fields below are private to this module. */
    atomic_uint uses; /* references of the caller and the loop; the last release frees the call */
    _Atomic uint64_t leave_ms;
    int left;
    /* This task checks on the event loop whether the leader has a long-running write, which extends the
     * call's timeout. While the task is queued, IS_WATCHING is true and the task holds a reference to the
     * call. */
    struct loop_queue_item watch;
    atomic_bool is_watching, saw_long_write;
    pthread_mutex_t lock;
    pthread_cond_t over;
    bool done;
};

/* Checks that this thread may make a blocking call. Errors: Q_INVALID if its call options are invalid, or it
 * is in a callback. */
[[nodiscard]] int call_check(struct error *e);
/* Returns Q_INVALID if NODE is NULL, as it is after a failed quorate_start(). */
[[nodiscard]] int call_check_node(const struct quorate *node, struct error *e);
/* Returns this thread's timeout if it has set one, otherwise the node's request timeout. */
uint64_t call_timeout_ms(const struct quorate *node);
/* True if calls have the default timeout, because neither this thread nor the operator has set one. That
 * timeout does not count the time in which a call's own write runs (requester.h). */
bool call_is_patient(const struct quorate *node);

/* Allocates SIZE zeroed bytes that begin with a struct call. ENTER will run on the loop. Returns NULL with
 * Q_NOMEM in E if out of memory. */
void *call_new(size_t size, struct quorate *node, void (*enter)(struct loop_queue_item *),
               uint64_t timeout_ms, struct error *e);
/* Submits CALL and waits for call_end(). Errors: CALL's error; those of call_check(); Q_CLOSED. If the caller
 * stops waiting: Q_TIMEOUT, or Q_UNKNOWN if CALL may change data. Always call call_release() afterwards. */
[[nodiscard]] int call_wait(struct call *call, struct error *e);
void call_release(struct call *call);
/* Frees a new call that was never submitted. */
void call_discard(struct call *call);
/* Ends CALL and wakes the caller. The loop must not use CALL afterwards. */
void call_end(struct call *call);
/* Like call_end(), from a completion callback. FAILED is the error, or NULL on success. */
void call_end_with(struct call *call, const struct error *failed);
/* Restarts the caller's timeout with TIMEOUT_MS from now. Any thread. */
void call_prolong(struct call *call, uint64_t timeout_ms);
/* True if the caller has stopped waiting, or has cancelled a queued call, so work that has not begun can be
 * skipped. Any thread. */
bool call_is_left(const struct call *call);
/* Returns the flag that call_is_left() reads. */
const volatile int *call_cancel_flag(const struct call *call);
/* True if CALL should stop waiting for an event: call_is_left(), or its queue is being freed. Any thread. */
bool call_ends_wait(const struct call *call);
/* For a call with several steps, on the loop. Returns false after call_cancel_early(). Otherwise records
 * whether the next step may change data, so that a caller that stops waiting gets the right error. */
bool call_begin_step(struct call *call, bool changes);
/* If call_is_left(), sets the error of CALL to a cancellation and returns true. Use it only while CALL has
 * had no effect. */
bool call_cancel_early(struct call *call);

/* Runs COMMAND, takes ownership of its buffer, and waits for its result. Any thread but the loop. Errors:
 * those of replica_answer; Q_CLOSED. If the caller stops waiting: Q_TIMEOUT, or Q_UNKNOWN if the command may
 * change data. */
[[nodiscard]] int call_run(struct quorate *node, struct buf *command, enum read_level level,
                           struct call_result *ret_result, struct error *e);
/* True if a command of the kind OP may be passed to call_read(). */
bool call_may_read(struct quorate *node, enum command_op op, enum read_level level);
enum { CALL_DECLINED = -1 };
struct open_read;
/* Runs the read COMMAND on the calling thread. Only a confirmation that it needs goes through the loop. With
 * RET_REST, COMMAND has one statement of SQLite, and *RET_REST may get the rows after the result. The caller
 * closes COMMAND, and restores this thread's timeout, from which the call takes the time that it has used.
 * Returns CALL_DECLINED if COMMAND must be submitted instead. Errors: as call_run(). */
[[nodiscard]] int call_read(struct quorate *node, struct buf *command, enum read_level level,
                            struct call_result *ret_result, struct open_read **ret_rest, struct error *e);
/* Waits until this node has applied enough of the Raft log to answer the read COMMAND linearizably. A read
 * with call_run() does not ensure that, because the leader answers for a node that is behind. The caller
 * frees COMMAND's buffer. */
[[nodiscard]] int call_catch_up(struct quorate *node, struct buf *command, struct error *e);
/* Runs MAIN with the thread state of a node's thread (thread_state.h), and waits for it. MAIN needs
 * STACK_BYTES of stack; with SIZE_MAX it always gets a new thread. Errors: Q_IO or Q_NOMEM if the thread
 * cannot be started. */
[[nodiscard]] int call_compute(size_t stack_bytes, void *(*main)(void *arg), void *arg, struct error *e);
/* Requests a membership change, and returns when the leader has accepted it. If WAIT_MS is not 0, waits up to
 * that long until the change has taken effect. Errors: those of replica_change_member(); Q_TIMEOUT also if
 * the change is accepted but has not taken effect. */
[[nodiscard]] int call_change(struct quorate *node, const struct replica_change *change, uint64_t wait_ms,
                              struct error *e);
/* Makes the call of call_change(), for a queue. Returns NULL with Q_NOMEM in E if out of memory. */
struct call *call_change_new(struct quorate *node, const struct replica_change *change, uint64_t wait_ms,
                             struct error *e);
/* Asks the leader to transfer leadership; see replica_transfer(). */
[[nodiscard]] int call_transfer(struct quorate *node, uint64_t to, struct error *e);
/* Asks the leader to end a long write; see replica_end_write(). */
[[nodiscard]] int call_end_write(struct quorate *node, uint64_t id, struct error *e);
/* Makes the members rewrite their database files (cluster/vacuum/vacuum.h). RET_VIEW gets a copy of the
 * vacuum's status for each member. Errors: those of replica_vacuum(); Q_TIMEOUT after WAIT_MS, but the vacuum
 * continues. */
struct vacuum_view;
[[nodiscard]] int call_vacuum(struct quorate *node, uint64_t wait_ms, struct vacuum_view *ret_view,
                              struct error *e);
/* Rotates the data key of this node (node/credentials/encryption.h). Errors: those of the rotation;
 * Q_CONFLICT if the node has no key; Q_TIMEOUT after WAIT_MS, but the rotation continues. */
[[nodiscard]] int call_rotate_key(struct quorate *node, uint64_t wait_ms, struct error *e);
/* Waits until the node is ready. Errors: Q_TIMEOUT, Q_CLOSED. */
[[nodiscard]] int call_wait_ready(struct quorate *node, uint64_t timeout_ms, struct error *e);

struct node_status {
    struct replica_status replica;
    struct start_figures start;
    struct long_write_view long_writes[LONG_WRITES_MAX];
    unsigned long_write_count;
};

/* Copies the node's status to RET_STATUS. Errors: Q_CLOSED. */
[[nodiscard]] int call_status(struct quorate *node, struct node_status *ret_status, struct error *e);
/* The same on the loop. */
void call_read_status(struct quorate *node, struct node_status *ret_status);

#endif
