/* submission: passes one command of the host program through the loop, and keeps a copy of its answer. It
 * does not interpret the command, and serves both blocking and queued calls. */
#ifndef QUORATE_LIBRARY_SUBMISSION_H
#define QUORATE_LIBRARY_SUBMISSION_H

#include "base/buf.h"
#include "cluster/requests/request.h"
#include "node/host/call_limits.h"
#include "node/node.h"

struct call_result {
    uint8_t *bytes; /* the result, encoded as in storage/command/result.h; the caller frees it */
    size_t len;
    uint64_t index;
};

/* One command in progress. Embed this struct in the state of the call, and zero it before use. */
struct submission {
    struct quorate *node;
    struct buf command;
    /* The program sets *CANCEL to cancel the command. CANCEL may be NULL. */
    const volatile int *cancel;
    /* This callback runs once, on the loop, when the command's result or error is set. */
    void (*ended)(struct submission *);
    struct replica_request request;
    struct call_result result;
    struct error error;
};

/* Adds the idempotency key of LIMITS to COMMAND. Errors: Q_INVALID for bad LIMITS; Q_TOO_BIG, Q_NOMEM. */
[[nodiscard]] int submission_prepare(struct buf *command, const struct call_limits *limits, struct error *e);
/* Initializes S, which takes the bytes of COMMAND. If TIMEOUT_MS is 0, the option request-timeout applies. */
void submission_init(struct submission *s, struct quorate *node, struct buf *command, enum read_level level,
                     uint64_t timeout_ms, struct requester requester);
/* Submits the command to the replica. If the program has already cancelled it, calls the completion callback
 * s->ended before returning. Loop only. */
void submission_begin(struct submission *s);
/* Sets E to say that a call was cancelled without effect, and returns Q_TIMEOUT. */
int submission_explain_cancel(struct error *e);
void submission_close(struct submission *s);

/* Copies a result to TO. Returns false if out of memory. */
bool submission_copy_result(struct call_result *to, const uint8_t *bytes, size_t len, uint64_t index);

#endif
