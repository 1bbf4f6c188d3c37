/* attempt: one attempt at a request of a stream, on one node, and the keys by which a later attempt finds out
 * what this one did.
 *
 * Each write of a request has an idempotency key (storage/execute/idempotency.h), made from the account, the
 * stream, the request's number and the step. So a retry finds the first response on any node, even after a
 * change of leader. An attempt that skips a write also takes its key (skip_record.h).
 *
 * Threads: loop only, except for the ENCODE of attempt_encode(). */
#ifndef QUORATE_CLUSTER_ATTEMPTS_ATTEMPT_H
#define QUORATE_CLUSTER_ATTEMPTS_ATTEMPT_H

#include "cluster/attempts/stream_request_body.h"
#include "storage/execute/stream_run.h"

/* The caller provides the memory. */
struct attempt {
    struct context *context;
    const struct stream_request_body *body;
    struct steps_summary summary;
    uint64_t hash; /* of the steps */
    uint64_t began_ms;
    struct stream_run run;
    uint64_t index; /* the highest log index that the attempt has read or written */
    bool may_have_written;
    enum replay replay;
    /* After attempt_recall() has found no write: the keys of entries after this index have not expired. */
    uint64_t expired_until;
    bool has_read; /* true if a read outside of a transaction has run, at READ_INDEX or earlier */
    uint64_t read_index;
    bool has_read_own_write; /* see attempt_note_replay() */

    /* The operation in progress. */
    struct buf command;
    struct replica_request request;
    uint32_t step;        /* the step whose key is being taken */
    uint64_t deadline_ms; /* for taking that key */
    void (*recalled)(struct attempt *a, const struct cursor *result, const struct error *failed);
    struct env_work work; /* runs ENCODE, which sets ENCODE_ERROR */
    struct error encode_error;
    int (*encode)(struct attempt *a, struct error *e);
    void (*encoded)(struct attempt *a, const struct error *failed);
};

/* BODY is kept. SUMMARY describes its steps. MAX limits the bytes of the outcomes. */
void attempt_init(struct attempt *a, struct context *context, const struct stream_request_body *body,
                  const struct steps_summary *summary, size_t max);
void attempt_close(struct attempt *a);
void attempt_note_index(struct attempt *a, uint64_t index);
/* Records that an earlier attempt has done a write of this request, at INDEX (0: unknown). A read that
 * precedes the write in the request, but has run after it, has a wrong result. */
void attempt_note_replay(struct attempt *a, uint64_t index);

/* The step number for the key of a transaction that was open before the request. */
constexpr uint32_t ATTEMPT_OPEN_BEFORE = UINT32_MAX;

/* Completes the SQL command in A's buffer: adds the rights and, if it WRITES, the key of STEP and the sender.
 * Errors: Q_NOMEM. */
[[nodiscard]] int attempt_seal(struct attempt *a, bool writes, uint32_t step, struct error *e);

/* Calls ENCODE, which writes a command of about BYTES into A's buffer and seals it, and then ENCODED, with
 * its error or NULL. For a small command, both are called inside this function. For a large one, ENCODE runs
 * on a thread: on the loop it would delay the heartbeats for longer than an election timeout. */
void attempt_encode(struct attempt *a, size_t bytes, int (*encode)(struct attempt *a, struct error *e),
                    void (*encoded)(struct attempt *a, const struct error *failed));

/* Checks with a linearizable read whether an earlier attempt has done the write of STEP. RECALLED may be
 * called inside this function. It gets the write's RESULT (borrowed), or NULL if there was no such write, or
 * an error in FAILED. That is Q_CONFLICT if another request used the key, or if the result was not kept; in
 * the second case A's REPLAY is set. */
void attempt_recall(struct attempt *a, uint32_t step,
                    void (*recalled)(struct attempt *a, const struct cursor *result,
                                     const struct error *failed));
/* Like attempt_recall(), for a write at or after SINCE that this attempt has skipped. If no attempt has done
 * the write, none can do it afterwards: a skip record takes its key through the log. On a full disk, the key
 * is only looked up. */
void attempt_skip(struct attempt *a, uint32_t step, const struct stream_run_mark *since,
                  void (*recalled)(struct attempt *a, const struct cursor *result,
                                   const struct error *failed));
/* Replaces attempt_skip() where no skip record can be made, for a write that was refused with WHY. A failing
 * statement takes its key. */
void attempt_cancel(struct attempt *a, uint32_t step, const struct error *why,
                    void (*recalled)(struct attempt *a, const struct cursor *result,
                                     const struct error *failed));
/* Like attempt_recall(), but looks up no key. It only waits until a majority has confirmed this node as the
 * leader, and all committed entries are applied. */
void attempt_confirm(struct attempt *a, void (*recalled)(struct attempt *a, const struct cursor *result,
                                                         const struct error *failed));

/* True if attempt_skip() may be called: the account may write. */
bool attempt_may_skip(const struct attempt *a);
/* RECORD is the skip record of another attempt, whose outcomes become those of A. Errors: Q_CONFLICT. */
[[nodiscard]] int attempt_take_skip(struct attempt *a, struct cursor record, struct error *e);

/* Sets A's REPLAY and E for a key that was used before, as REPLAY describes. Returns Q_CONFLICT. */
int attempt_conflict(struct attempt *a, enum replay replay, struct error *e);

#endif
