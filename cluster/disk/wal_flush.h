/* wal_flush: syncs the database's WAL as it grows. The WAL need not be durable that early. But a checkpoint
 * would otherwise sync all of it at once, and delay the log's writes on the same disk, for which clients
 * wait.
 *
 * With many clients, each entry changes many pages, and all clients wait for as long as one sync takes. So
 * syncs are small and frequent. With few clients, entries change few pages, and the number of syncs costs
 * more than their length. So syncs are large and rare.
 *
 * When a large WAL has restarted from its beginning, its file is truncated to WAL_FLUSH_KEPT_BYTES.
 *
 * Threads: loop only; the sync runs on the worker thread. */
#ifndef QUORATE_CLUSTER_DISK_WAL_FLUSH_H
#define QUORATE_CLUSTER_DISK_WAL_FLUSH_H

#include "cluster/context/context.h"
#include "storage/engine/store.h"

/* The sizes for STORE_CHECKPOINT_DEFAULT. */
enum {
    WAL_FLUSH_BYTES = 256 * 1024,             /* the growth that starts a sync */
    WAL_FLUSH_ENTRY_BYTES = 32 * 1024,        /* entries that add less to the WAL, on average, are small */
    WAL_FLUSH_SMALL_BYTES = 16 * 1024 * 1024, /* the growth that starts a sync if entries are small */
    WAL_FLUSH_KEPT_BYTES = 64 * 1024 * 1024,
};

/* The owner provides the memory; the fields are private. No sync is in progress when the
 * memory is freed, because a checkpoint that was started later on the same thread has ended by then. */
struct wal_flush {
    struct context *context;
    uint64_t bytes, small_bytes, kept_bytes; /* the sizes above, for the configured checkpoints */
    uint64_t large_bytes;                    /* KEPT_BYTES without the headers of the frames */

    struct env_work work;
    bool running;
    bool was_large;  /* true if the WAL was large, and its file is not truncated yet */
    uint64_t synced; /* bytes of the WAL when the last sync was started, and the applied index then */
    uint64_t synced_index;
    struct error error;
};

/* CHECKPOINT_BYTES is the growth of the WAL between two checkpoints. The kept size is in proportion to it. So
 * is the growth between two syncs, up to its default. */
void wal_flush_init(struct wal_flush *f, struct context *context, uint64_t checkpoint_bytes);
/* Call after entry APPLIED was applied. Starts a sync if one is due. */
void wal_flush_poll(struct wal_flush *f, uint64_t applied);

#endif
