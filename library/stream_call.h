/* stream_call: sends one request of a stream (an SQL session, storage/command/stream.h) as a blocking call.
 * On the leader, the statements of an open transaction run on the calling thread instead, for as long as the
 * transaction is lent to the session (cluster/transactions/loan.h).
 *
 * Threads: any but the loop. */
#ifndef QUORATE_LIBRARY_STREAM_CALL_H
#define QUORATE_LIBRARY_STREAM_CALL_H

#include "cluster/transactions/loan.h"
#include "library/call.h"
#include "node/host/open_reads.h"
#include "storage/command/stream.h"

struct stream_call_order {
    const struct steps *steps; /* the encoded statements to run; the call copies them */
    enum read_level level;     /* the consistency level of reads outside of a transaction */
    uint64_t leader_term;      /* applies unless the call demands a term itself; 0: any */
    bool changes;              /* true if the SQL request may commit a write to the database */
    bool follows_unknown;      /* true if it is a retry, and an earlier attempt had an unknown outcome */
    /* True if the rows of a large read go to a temporary file instead of memory. Writing a batch of rows may
     * restart the call's timeout. */
    bool spills;
    /* Where the session keeps its loan, which is NULL at first; its owner calls loan_release() at the end.
     * With NULL, no statement runs on this thread. */
    struct loan **loan;
};

struct stream_reply {
    /* The result or error of each statement of the request, encoded as in storage/command/outcome.h. */
    struct call_result outcomes;
    struct caller_file *file; /* the file with the rows of a large result (result_spill.h), or NULL */
    struct open_read *rest;   /* the further rows of a query on the calling thread, or NULL */
    /* The error that stopped the writing of a large result to its temporary file. Its code is Q_OK if all
     * rows were written. */
    struct error file_failed;
};

/* Sends the request that ORDER describes in the SQL session STREAM, and waits for the reply. On success the
 * session is ready for the next request, and the caller closes RET_REPLY. Errors: those of struct
 * stream_answer and of call_wait(). */
[[nodiscard]] int stream_call_run(struct quorate *node, struct stream *stream,
                                  const struct stream_call_order *order, struct stream_reply *ret_reply,
                                  struct error *e);
/* Rolls the transaction of STREAM back on the leader, so that the next writer need not wait. The answer is
 * ignored. The thread's timeout and cancel flag do not apply: the flag may still be set from a cancelled
 * call. In a callback of a queue it does not wait. STREAM takes no further request. */
void stream_call_roll_back(struct quorate *node, const struct stream *stream);
/* These make the calls of the two functions above, for a queue. They return NULL and set E on error. */
struct call *stream_call_make(struct quorate *node, const struct stream *stream,
                              const struct stream_call_order *order, struct error *e);
struct call *stream_call_make_rollback(struct quorate *node, const struct stream *stream, struct error *e);
/* Completes stream_call_run() for a CALL that has ended without an error. */
[[nodiscard]] int stream_call_take_reply(struct call *call, struct stream *stream,
                                         struct stream_reply *ret_reply, struct error *e);
/* Frees the contents of REPLY, and zeroes it. A zeroed reply may be closed again. */
void stream_reply_close(struct stream_reply *reply);

#endif
