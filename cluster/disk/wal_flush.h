/* wal_flush: syncs the database's WAL as it grows. Nothing needs the WAL to be durable that early, but a
 * checkpoint would otherwise sync all of it at once, and the log's writes, for which clients wait, would wait
 * behind that on the same disk.
 *
 * Many clients all wait for as long as one sync takes, so it is short. An entry then changes many pages. A
 * few clients, whose entries change few, lose more by the number of syncs.
 *
 * When a WAL that was large has begun anew, its file is cut to WAL_FLUSH_KEPT_BYTES.
 *
 * Threads: loop only; the sync runs on the worker thread. */
#ifndef QUORATE_CLUSTER_DISK_WAL_FLUSH_H
#define QUORATE_CLUSTER_DISK_WAL_FLUSH_H

#include "cluster/context/context.h"
#include "storage/engine/store.h"

enum {
    WAL_FLUSH_BYTES = 256 * 1024,
    WAL_FLUSH_ENTRY_BYTES = 32 * 1024, /* entries that add less WAL, on average, are small: then ... */
    WAL_FLUSH_SMALL_BYTES = 16 * 1024 * 1024,
    WAL_FLUSH_KEPT_BYTES = 64 * 1024 * 1024,
};

/* Memory of the owner, which sets the context; the rest begins as zeros. No sync is under way when the memory
 * is freed: a checkpoint that was started later on the same thread has ended. */
struct wal_flush {
    struct context *context;

    struct env_work work;
    bool running;
    bool was_large;  /* and its file is not cut yet */
    uint64_t synced; /* bytes of the WAL when the last sync was started, and the applied index then */
    uint64_t synced_index;
    struct error error;
};

/* Entry APPLIED was applied: starts a sync if it is time. */
void wal_flush_poll(struct wal_flush *f, uint64_t applied);

#endif
