/* stream_request: one request of a stream on a node, from replica_submit_stream() to its answer. */
#ifndef QUORATE_CLUSTER_STREAMS_STREAM_REQUEST_H
#define QUORATE_CLUSTER_STREAMS_STREAM_REQUEST_H

#include "cluster/attempts/stream_request_body.h"

/* The caller embeds a request, fills the first part, and does not touch it until DONE. DONE is called exactly
 * once, on the loop, and never inside replica_submit_stream(). */
struct stream_request {
    struct stream_request_body body; /* its cursors are kept until DONE */
    /* Optional: the result of steps_check(). A caller with large steps checks them on a thread. */
    const struct steps_summary *summary;
    /* Optional: takes the rows of large reads outside of transactions (result_spill.h). */
    struct result_spill *spill;
    void (*done)(struct stream_request *, const struct stream_answer *);
    /* Optional: returns true if the client has left. The request then stops waiting for the turn. */
    bool (*abandoned)(const struct stream_request *);

    struct rpc_call refusal; /* private */
};

#endif
