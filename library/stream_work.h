/* stream_work: lets a connection's CALL wait for work, or do without a log entry (stores/work_wait.h). The
 * connection runs each real call itself, in its stream, so that it takes effect at most once. This module
 * runs the steps between two such calls.
 *
 * Threads: any but the loop; one at a time for each connection. */
#ifndef QUORATE_LIBRARY_STREAM_WORK_H
#define QUORATE_LIBRARY_STREAM_WORK_H

#include "library/stream_call.h"

enum { STREAM_WORK_IDLE_MAX = 8 };

/* The last calls of a connection that have found nothing. Its owner zeroes it. */
struct stream_idle {
    uint64_t hash[STREAM_WORK_IDLE_MAX];
    unsigned next;
};

/* One run of a CALL statement. */
struct stream_work {
    struct stream_idle *idle;
    struct command_sql statement; /* borrowed from the steps */
    uint64_t idle_hash;           /* 0 if an empty call must go through the log */
    uint64_t until_ms;
    unsigned calls; /* real calls so far */
};

/* True if STEPS are one CALL that waits, because WAIT_MS is not 0, or that may do without a log entry. */
bool stream_work_init(struct stream_work *w, struct stream_idle *idle, const struct steps *steps,
                      uint64_t wait_ms);
/* Returns when a real call is worth making, and leaves the zeroed RET_REPLY alone; or with the final outcome
 * of the statement in RET_REPLY. INDEX is the log index that the connection has seen. Errors: those of
 * call_wait(); Q_NO_LEADER; Q_BUSY if too many calls wait; Q_NOT_FOUND if the procedure cannot wait, so that
 * the outcome of its last real call is final. */
[[nodiscard]] int stream_work_await(const struct stream_work *w, struct quorate *node,
                                    const struct call_limits *limits, uint64_t index,
                                    struct stream_reply *ret_reply, struct error *e);
/* Records a real call: its REPLY, or else the text FAILURE of its SQL error. Returns true if it has found
 * nothing, and there is time left to wait. */
bool stream_work_continues(struct stream_work *w, const struct stream_reply *reply, const char *failure);

#endif
