/* submission: passes one command of the host program through the loop, and keeps a copy of its answer. It
 * does not interpret the command, and serves both blocking and queued calls. */
#ifndef QUORATE_LIBRARY_SUBMISSION_H
#define QUORATE_LIBRARY_SUBMISSION_H

#include "base/buf.h"
#include "cluster/requests/request.h"
#include "node/call_limits.h"
#include "node/node.h"

struct call_result {
    uint8_t *bytes; /* storage/command/result.h; returned: free() */
    size_t len;
    uint64_t index;
};

/* The owner embeds it, zeroed. */
struct submission {
    struct quorate *node;
    struct buf command;
    const volatile int *cancel;         /* NULL: nothing cancels it */
    void (*ended)(struct submission *); /* on the loop, once; RESULT or ERROR is filled then */
    struct replica_request request;
    struct call_result result;
    struct error error;
};

/* Gives COMMAND the key of LIMITS. Errors: Q_INVALID, the limits are wrong; Q_TOO_BIG, Q_NOMEM. */
int submission_prepare(struct buf *command, const struct call_limits *limits, struct error *e);
/* The bytes of COMMAND are taken. TIMEOUT_MS 0: the option request-timeout. */
void submission_init(struct submission *s, struct quorate *node, struct buf *command, enum read_level level,
                     uint64_t timeout_ms);
/* On the loop. ENDED comes inside this call if the command is cancelled already. */
void submission_begin(struct submission *s);
/* Of one that has done nothing. True: its flag is set, and its ERROR says so. Any thread. */
bool submission_cancel_early(struct submission *s);
void submission_close(struct submission *s);

/* False: out of memory. */
bool submission_copy_result(struct call_result *to, const uint8_t *bytes, size_t len, uint64_t index);

#endif
