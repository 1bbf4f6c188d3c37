/* compactor: limits the size of the database's WAL and of the log, which a start has to read. When either has
 * grown enough, a checkpoint on the worker thread makes the database durable. Then the log entries are
 * removed that the database contains and that every member has. An absent member cannot fill the disk: beyond
 * KEEP_BYTES of log, entries are removed although it lacks them, and it will need a snapshot. For a connected
 * member more is kept: otherwise, under load, each snapshot would be too old before it is installed. Nothing
 * is copied.
 *
 * Threads: loop only; the checkpoint runs on the worker thread. */
#ifndef QUORATE_CLUSTER_DISK_COMPACTOR_H
#define QUORATE_CLUSTER_DISK_COMPACTOR_H

#include "cluster/context/context.h"
#include "raft_glue/member/consensus.h"
#include "storage/engine/store.h"

/* The owner provides the memory and sets the first part; the rest starts zeroed. */
struct compactor {
    struct context *context;
    /* A compaction starts when the segments in use have grown by this much since the last one. */
    uint64_t log_bytes;
    /* A compaction starts when the WAL has grown by this much since the last checkpoint; UINT64_MAX: never.
     * While a reader prevents emptying the WAL, the threshold is half of the WAL if that is more. So a long
     * read causes few checkpoints, and the WAL grows to at most 1.5 times the size that the read forces. A
     * full WAL (store_wal_is_full()) also starts a compaction. */
    uint64_t wal_bytes;
    /* The most log that is kept for members that lack it. Beyond that, they need a snapshot. */
    uint64_t keep_bytes;
    /* The highest index that may be removed; UINT64_MAX: any. LIMIT protects the entries that snapshot
     * transfers and the archive need, but only up to twice KEEP_BYTES, because a newer snapshot can replace
     * them. LAST is never exceeded: this node itself needs the entries after it. */
    uint64_t (*limit)(void *ctx);
    uint64_t (*last)(void *ctx);
    /* The highest index that all connected members have; UINT64_MAX: none needs this node's log. The entries
     * after it stay, up to *RET_BYTES of log. */
    uint64_t (*connected_floor)(void *ctx, uint64_t *ret_bytes);
    /* Called after each compaction. If FAILED is set, the disk has failed and the process must stop. */
    void (*done)(void *ctx, uint64_t index, const struct error *failed);

    bool busy;       /* read-only: true while a compaction is in progress */
    bool no_room;    /* read-only: true if a checkpoint lacks disk space, so the WAL cannot be emptied */
    bool makes_room; /* read-only: true if compactor_make_room() started the compaction */
    bool held;       /* set by others: true while checkpoints would have no effect, so none is started */
    bool hurries; /* set by others: true while the log must not keep its first entries, though it is short */

    /* Private. */
    struct env_work work;
    bool drains; /* true if concurrent transactions blocked the last checkpoint (drain.h) */
    bool failed;
    uint64_t durable; /* the index up to which the database is known to be durable */
    uint64_t floor;   /* the FLOOR at the start of the checkpoint */
    /* The smallest size of the log since the last attempt. So a floor that does not move causes no
     * checkpoints. */
    uint64_t last_bytes;
    /* The smallest size of the WAL since the last checkpoint. So a reader that pins the WAL causes few
     * checkpoints. */
    uint64_t last_wal;
    uint64_t again_ms; /* when a WAL that is still full starts the next checkpoint */
    uint64_t hurry_ms; /* when HURRIES starts the next one */
    bool is_last;      /* true if the running checkpoint was started as the final one */
    struct error error;
    void (*finished)(void *ctx);
    void *finished_ctx;
};

/* Starts a compaction if one is due. APPLIED is the database's index. FLOOR is the highest index that every
 * member has in its log. */
void compactor_poll(struct compactor *c, uint64_t applied, uint64_t floor);
/* Starts a compaction even if none is due. On a full disk, the WAL is then overwritten from its beginning,
 * and the log reuses old segments. */
void compactor_make_room(struct compactor *c, uint64_t floor);
/* Runs a final checkpoint, after any that is in progress, and then calls FINISHED once. Do not poll
 * afterwards. */
void compactor_finish(struct compactor *c, void (*finished)(void *ctx), void *ctx);

#endif
