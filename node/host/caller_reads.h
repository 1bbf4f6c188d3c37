/* caller_reads: lets threads of the host program read from the replica without the event loop, for as long
 * as the replica runs. Threads: any, unless a function says otherwise. */
#ifndef QUORATE_NODE_HOST_CALLER_READS_H
#define QUORATE_NODE_HOST_CALLER_READS_H

#include <uv.h>

#include "cluster/replica/replica_reads.h"
#include "node/host/open_reads.h"

/* All fields are private. */
struct caller_reads {
    atomic_bool is_enabled;
    unsigned forks;
    struct replica *replica; /* NULL while such reads are disabled */
    uv_prepare_t before_wait;
    struct gate gate; /* guards REPLICA; each read holds it shared until it has its first rows */
    struct open_reads open;
};

/* R is zeroed, and FILES is kept. Returns false if out of memory. */
bool caller_reads_init(struct caller_reads *r, struct caller_files *files);
void caller_reads_close(struct caller_reads *r);
/* Enables the reads, after caller_files_begin(). Loop only. */
void caller_reads_begin(struct caller_reads *r, uv_loop_t *loop, struct replica *replica);
/* Disables the reads, if they have begun. It interrupts the running ones, and ends the open ones. Loop
 * only. */
void caller_reads_end(struct caller_reads *r);

/* True if this thread can run a read of the kind OP. */
bool caller_reads_may_run(const struct caller_reads *r, enum command_op op);

struct caller_read {
    struct buf *command; /* REST takes its bytes */
    enum read_level level;
    uint64_t timeout_ms;
    bool may_stay_open; /* only for a command with one statement of SQLite */
    bool is_confirmed;  /* true if the read is current at INDEX, which is applied */

    /* The outcome, which the caller owns. */
    uint64_t index;
    struct buf result;
    struct open_read *rest; /* the rows after RESULT, or NULL */
};

enum caller_read_end {
    CALLER_READ_DONE,
    CALLER_READ_UNCONFIRMED, /* get a read index from the loop, and call again */
    CALLER_READ_DECLINED,    /* submit the read; the loop also reports any error */
};

/* Runs READ, if caller_reads_may_run(). It stops when this thread's call is cancelled (call_limits.h). */
enum caller_read_end caller_reads_run(struct caller_reads *r, struct caller_read *read);

#endif
