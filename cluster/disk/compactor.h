/* compactor: keeps what a start has to read small: the database's WAL and the log. When the WAL has grown, or
 * the log has since the last time, the database is made durable on the worker thread; then log entries that
 * it holds and that every member has are let go. A member that is away for long does not fill the disk:
 * beyond KEEP_BYTES of log entries go that it lacks, and it will need a snapshot. Nothing is copied.
 *
 * Threads: loop only; the checkpoint runs on the worker thread. */
#ifndef QUORATE_CLUSTER_DISK_COMPACTOR_H
#define QUORATE_CLUSTER_DISK_COMPACTOR_H

#include "cluster/context/context.h"
#include "raft_glue/member/consensus.h"
#include "storage/engine/store.h"

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct compactor {
    struct context *context;
    /* Growth of the segments in use since the last time that starts one. */
    uint64_t log_bytes;
    /* Growth of the WAL since the last checkpoint that starts one; UINT64_MAX: never. While a reader keeps
     * the WAL from being emptied, it is half of the WAL if that is more: a long read costs few checkpoints,
     * and the WAL gets half as large again as the read makes it, at most. A full WAL (store_limit_wal())
     * starts one, too. */
    uint64_t wal_bytes;
    /* Of log that is kept, at most, for members that lack it: beyond that a snapshot has to help them. */
    uint64_t keep_bytes;
    /* Up to where the log may go for the sake of snapshots that are under way, and of the archive;
     * UINT64_MAX: anywhere. Behind LIMIT twice KEEP_BYTES may be kept, then it gives way, as a newer snapshot
     * can take the place of the entries; LAST does not: this node itself needs what follows. */
    uint64_t (*limit)(void *ctx);
    uint64_t (*last)(void *ctx);
    /* After each compaction; FAILED: the disk failed and the process must stop. */
    void (*done)(void *ctx, uint64_t index, const struct error *failed);

    bool busy;       /* to be read: a compaction is under way */
    bool no_room;    /* to be read: a checkpoint waits for room, and what is in the WAL stays there */
    bool makes_room; /* to be read: compactor_make_room() has started it */
    bool held;       /* to be set: checkpoints would do nothing, so none is started */

    /* Private. */
    struct env_work work;
    bool drains; /* concurrent transactions were in the way of the last checkpoint (drain.h) */
    bool failed;
    uint64_t durable;    /* what the database is known to hold durably */
    uint64_t floor;      /* when the checkpoint was started */
    uint64_t last_bytes; /* of log at the last attempt, or less if there was less since: a floor that does not
                            move costs no checkpoints */
    uint64_t last_wal;   /* bytes of WAL after the last checkpoint, or less if there was less since: a reader
                            that keeps the WAL costs few checkpoints */
    uint64_t again_ms;   /* when a WAL that is still full starts the next one */
    bool is_last;        /* the checkpoint that is under way was started to be the last one */
    struct error error;
    void (*finished)(void *ctx);
    void *finished_ctx;
};

/* Starts a compaction if it is time. APPLIED is what the database holds, FLOOR what every member has in its
 * log. */
void compactor_poll(struct compactor *c, uint64_t applied, uint64_t floor);
/* Starts a compaction, due or not: on a full disk the WAL is then written again from its beginning, and the
 * log into segments that it was done with. */
void compactor_make_room(struct compactor *c, uint64_t floor);
/* A last checkpoint, when one that is under way has ended; FINISHED comes once. No poll after it. */
void compactor_finish(struct compactor *c, void (*finished)(void *ctx), void *ctx);

#endif
