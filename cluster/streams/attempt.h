/* attempt: one try at a request of a stream, on one node, and what lets a later one find out what this one
 * did.
 *
 * Each write of a request has an idempotency key (storage/execute/idempotency.h) of the account, the stream,
 * the number of the request and a step. So a repeat finds the first answer at any node, also after a change
 * of leader. An attempt that goes past a write without doing it takes the key, too (skip_record.h).
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_STREAMS_ATTEMPT_H
#define QUORATE_CLUSTER_STREAMS_ATTEMPT_H

#include "cluster/streams/stream_request_body.h"
#include "storage/engine/stream_run.h"

/* Memory of the caller. */
struct attempt {
    struct context *context;
    const struct stream_request_body *order;
    struct steps_summary summary;
    uint64_t hash; /* of the steps */
    struct stream_run run;
    uint64_t index; /* the highest that it has read or written */
    bool may_have_written;
    enum replay replay;

    /* What is under way. */
    struct buf command;
    struct replica_request request;
    uint32_t step;        /* whose key it takes */
    uint64_t deadline_ms; /* of that */
    void (*recalled)(struct attempt *a, const struct cursor *result, const struct error *failed);
};

/* ORDER is kept; SUMMARY is that of its steps. MAX: bytes of the outcomes. */
void attempt_init(struct attempt *a, struct context *context, const struct stream_request_body *order,
                  const struct steps_summary *summary, size_t max);
void attempt_close(struct attempt *a);
void attempt_saw(struct attempt *a, uint64_t index);

/* The step of a transaction that was open before the request. */
#define ATTEMPT_OPEN_BEFORE UINT32_MAX

/* Ends the SQL command in A's buffer with the rights; and if it WRITES, with the key of STEP and the sender.
 * Errors: Q_NOMEM. */
int attempt_seal(struct attempt *a, bool writes, uint32_t step, struct error *e);

/* Looks, with a linearizable read, whether an earlier attempt has done the write of STEP. RECALLED gets its
 * RESULT, borrowed, or NULL if there was none; or FAILED, which is Q_CONFLICT if another request had the key,
 * or, with A's REPLAY, if the result was not kept. It may come inside the call. */
void attempt_recall(struct attempt *a, uint32_t step,
                    void (*recalled)(struct attempt *a, const struct cursor *result,
                                     const struct error *failed));
/* The same for a write that this attempt has gone past, at or behind SINCE. If no attempt has done it, none
 * can afterwards: a skip record takes its key, by way of the log. A full disk takes none. */
void attempt_skip(struct attempt *a, uint32_t step, const struct stream_run_mark *since,
                  void (*recalled)(struct attempt *a, const struct cursor *result,
                                   const struct error *failed));
/* In place of that, without ABILITY_KEPT_FAILURES, for a write that was refused for WHY: a statement that
 * fails takes its key. */
void attempt_cancel(struct attempt *a, uint32_t step, const struct error *why,
                    void (*recalled)(struct attempt *a, const struct cursor *result,
                                     const struct error *failed));
/* The same without looking: a majority confirms that this node leads, and it has applied what was committed.
 */
void attempt_confirm(struct attempt *a, void (*recalled)(struct attempt *a, const struct cursor *result,
                                                         const struct error *failed));

/* Whether attempt_skip() may be called: all members know skip records, and the account may write. */
bool attempt_may_skip(const struct attempt *a);
/* RECORD is the skip record of another attempt, whose outcomes become those of A. Errors: Q_CONFLICT. */
int attempt_take_skip(struct attempt *a, struct cursor record, struct error *e);

/* Sets REPLAY and E for an answer that says the same. Returns Q_CONFLICT. */
int attempt_conflict(struct attempt *a, enum replay replay, struct error *e);

#endif
