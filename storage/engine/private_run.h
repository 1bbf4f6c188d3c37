/* private_run: runs the statements of one transaction on a private connection, within its limits: each for
 * the first time, and its whole trail (trail.h) again.
 *
 * Errors are this node's, and the connection cannot go on. Threads: one at a time; any may stop it. */
#ifndef QUORATE_STORAGE_ENGINE_PRIVATE_RUN_H
#define QUORATE_STORAGE_ENGINE_PRIVATE_RUN_H

#include "storage/engine/stream_run.h"
#include "storage/engine/trail.h"

enum { PRIVATE_NOT_STOPPED = -1 };

/* Memory of the caller, which fills the first part. */
struct private_run {
    const struct store_config *config;
    const struct store_shared *shared;
    const uint8_t *seed;         /* COMMAND_SEED_BYTES; no client knows it */
    uint64_t memory_max;         /* bytes */
    const struct rights *rights; /* NULL: all */
    uint64_t until_ns;           /* a statement is interrupted then; 0: never */
    atomic_int stopped;          /* enum stream_failure, or PRIVATE_NOT_STOPPED */

    bool is_late; /* to be read and cleared: UNTIL_NS has interrupted a statement */

    /* Private. */
    struct private_connection *connection;
    int64_t memory_before; /* SQLite's, in this process, before the statement */
    struct buf result;
};

/* Frees the last result. */
void private_run_close(struct private_run *r);
/* The statement that runs is interrupted, and no further one runs. The first reason counts. */
void private_run_stop(struct private_run *r, enum stream_failure failure);
static inline bool private_run_is_stopped(const struct private_run *r)
{
    return atomic_load(&r->stopped) != PRIVATE_NOT_STOPPED;
}

/* Looks at the clock. Returns whether it is late or stopped. */
bool private_run_is_over(struct private_run *r);

/* Runs STATEMENT as the kind, the record and the room of ITEM say. INSTRUCTIONS: that a write may take.
 * RET_RESULT is borrowed from R, and means nothing if R is stopped or late. */
int private_run_once(struct private_run *r, struct private_connection *c, const struct trail_item *item,
                     struct cursor statement, uint64_t instructions, struct stream_result *ret_result,
                     struct error *e);
/* Of the write that was done last, which is ITEM. */
int private_run_cost(struct private_connection *c, const struct trail_item *item,
                     const struct stream_result *result, struct trail_cost *ret_cost, struct error *e);
/* Of all that a client learns from RESULT. */
int private_run_hash(const struct private_run *r, struct private_connection *c,
                     const struct stream_result *result, uint8_t ret_hash[PRIVATE_HASH_BYTES],
                     struct error *e);

struct trail_replay {
    /* Whether the tables may be others than before: all answers are compared. Else only the kept writes run,
     * and their effect is compared. */
    bool compares;
    bool has_savepoints; /* the open ones are made again */
    /* A long read before the first write is left out if its tables are as they were at this index. 0: none
     * is. */
    uint64_t read_at;

    /* To be read. */
    bool is_same;
    uint32_t differs; /* else the item that does, if it COMPARES */
};

/* On a connection that has not had the trail. If the answers are not the same, it has a part of it. */
int private_run_replay(struct private_run *r, struct private_connection *c, struct trail *trail,
                       struct trail_replay *replay, struct error *e);

#endif
