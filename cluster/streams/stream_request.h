/* stream_request: one request of a stream on its way through a node, from replica_submit_stream() to its
 * answer. */
#ifndef QUORATE_CLUSTER_STREAMS_STREAM_REQUEST_H
#define QUORATE_CLUSTER_STREAMS_STREAM_REQUEST_H

#include "cluster/requests/request.h"
#include "storage/streams/outcome.h"
#include "storage/streams/steps.h"
#include "storage/streams/stream.h"

/* Bytes of the steps, and of the outcomes, of a request with an open transaction: they pass between nodes. */
enum { STREAM_REQUEST_BYTES_MAX = 22 * 1024 * 1024 };

/* What a request asks for. Cursors are borrowed. */
struct stream_order {
    struct stream stream;
    struct cursor steps;
    uint64_t account;      /* a hash of its name, not 0; 0: none. An account cannot reach another's streams */
    bool has_rights;       /* else it may do everything */
    struct rights rights;  /* without RIGHT_EXECUTE it only reads, and never takes the turn */
    struct cursor sender;  /* for the audit, as in command_add_sender() */
    enum read_level level; /* of reads outside of a transaction */
    uint64_t timeout_ms;   /* of each wait: for a leader, for the turn, for a step outside of a transaction */
};

struct stream_answer {
    /* Q_OK: each step has an outcome, and errors of SQL are there. Else the request may be repeated at any
     * node, or stream_skip_request() follows.
     * Q_UNKNOWN: something may have been written; a repeat tells, and does nothing twice.
     * Q_NO_LEADER, Q_TIMEOUT, Q_BUSY, Q_CLOSED, Q_NOMEM: this attempt wrote nothing.
     * A repeat does not help after Q_CONFLICT: another request had this number, or, with REPLAY_NO_ANSWER, it
     * was done, and its answer was too long to be kept; nor after Q_TOO_BIG and Q_CORRUPT, of its steps. */
    struct error error;
    enum replay replay;
    struct stream stream;   /* for the next request */
    struct cursor outcomes; /* storage/streams/outcome.h; borrowed until done returns */
    uint64_t index;         /* the highest log index that it reflects */
};

/* The caller embeds it, fills the first part and leaves it alone until DONE, which comes exactly once on the
 * loop, never inside replica_submit_stream(). */
struct stream_request {
    struct stream_order order; /* its cursors are kept until DONE */
    /* Optional: takes the rows of large reads outside of transactions (result_spill.h). */
    struct result_spill *spill;
    void (*done)(struct stream_request *, const struct stream_answer *);
    /* Optional: whether nobody waits for the answer any more. It then waits for no turn. */
    bool (*abandoned)(const struct stream_request *);
};

#endif
