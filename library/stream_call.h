/* stream_call: one request of a stream (storage/command/stream.h) as a blocking call.
 *
 * Threads: any but the loop. */
#ifndef QUORATE_LIBRARY_STREAM_CALL_H
#define QUORATE_LIBRARY_STREAM_CALL_H

#include "library/call.h"
#include "node/caller_files.h"
#include "storage/command/stream.h"

struct stream_call_order {
    const struct steps *steps; /* copied */
    enum read_level level;     /* of reads outside of a transaction */
    bool changes;              /* it may commit something */
    bool spills; /* the rows of a large read go to a file, and its time begins again with each piece */
};

struct stream_reply {
    struct call_result outcomes; /* storage/command/outcome.h */
    struct caller_file *file; /* has the rows that OUTCOMES refer to (result_spill.h); NULL: there are none */
    uint64_t file_hash;       /* of its bytes */
    struct error file_failed; /* why it took no more rows; Q_OK: it took all */
};

/* After success STREAM is ready for the next request, and RET_REPLY is to be closed. Errors: those of
 * stream_answer; those of call_wait(). */
int stream_call_run(struct quorate *node, struct stream *stream, const struct stream_call_order *order,
                    struct stream_reply *ret_reply, struct error *e);
/* Leaves it as zeros, which may be closed. */
void stream_reply_close(struct stream_reply *reply);

#endif
