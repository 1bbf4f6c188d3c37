/* caller_reads: lets threads of the host program read from the replica without the event loop, for as long
 * as the replica runs. Threads: as each function says. */
#ifndef QUORATE_NODE_HOST_CALLER_READS_H
#define QUORATE_NODE_HOST_CALLER_READS_H

#include <uv.h>

#include "cluster/replica/replica.h"
#include "storage/execute/gate.h"

/* The owner zeroes this struct, and opens and closes GATE. */
struct caller_reads {
    struct gate gate;        /* guards REPLICA; each read holds it shared */
    struct replica *replica; /* NULL while such reads are disabled */
    uv_prepare_t before_wait;
};

/* Loop only. */
void caller_reads_begin(struct caller_reads *r, uv_loop_t *loop, struct replica *replica);
/* Disables the reads, if they have begun, and waits for the running ones, which are short. Loop only. */
void caller_reads_end(struct caller_reads *r);
/* As replica_read_on_caller_thread(); Q_BUSY while reads are disabled. Any thread. */
[[nodiscard]] int caller_reads_run(struct caller_reads *r, struct cursor command, uint64_t min_index,
                                   unsigned brief_ms, struct buf *result, uint64_t *ret_index);

#endif
