/* stream_request: one request of a stream on its way through a node, from replica_submit_stream() to its
 * answer. */
#ifndef QUORATE_CLUSTER_STREAMS_STREAM_REQUEST_H
#define QUORATE_CLUSTER_STREAMS_STREAM_REQUEST_H

#include "cluster/streams/stream_request_body.h"

/* The caller embeds it, fills the first part and leaves it alone until DONE, which comes exactly once on the
 * loop, never inside replica_submit_stream(). */
struct stream_request {
    struct stream_request_body order; /* its cursors are kept until DONE */
    /* Optional: takes the rows of large reads outside of transactions (result_spill.h). */
    struct result_spill *spill;
    void (*done)(struct stream_request *, const struct stream_answer *);
    /* Optional: whether its client has left. It then waits for no turn. */
    bool (*abandoned)(const struct stream_request *);

    struct rpc_call refusal; /* private */
};

#endif
