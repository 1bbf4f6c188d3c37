#include "cluster/disk/wal_flush.h"

#include <assert.h>

#include "base/object.h"

/* Counts only the pages. The file is larger by the headers of their frames. */
enum { LARGE_BYTES = WAL_FLUSH_KEPT_BYTES / 100 * 99 };

static void sync_on_thread(struct env_work *work)
{
    struct wal_flush *f = CONTAINER_OF(work, struct wal_flush, work);

    f->error.code = Q_OK;
    store_sync_wal(f->context->store, &f->error);
}

static void trim_on_thread(struct env_work *work)
{
    struct wal_flush *f = CONTAINER_OF(work, struct wal_flush, work);

    f->error.code = Q_OK;
    store_trim_wal(f->context->store, WAL_FLUSH_KEPT_BYTES, &f->error);
}

static void on_done(struct env_work *work)
{
    struct wal_flush *f = CONTAINER_OF(work, struct wal_flush, work);

    assert(f->running);
    f->running = false;
    if (f->error.code != Q_OK) {
        f->context->fatal(f->context, &f->error);
    }
}

static void wal_flush_start(struct wal_flush *f, void (*run)(struct env_work *work))
{
    assert(!f->running);
    f->running = true;
    f->work = (struct env_work){.run = run, .done = on_done, .thread = ENV_WORKER};
    env_run(f->context->env, &f->work);
}

void wal_flush_poll(struct wal_flush *f, uint64_t applied)
{
    uint64_t wal = store_wal_bytes(f->context->store);

    if (wal < f->synced) { /* the WAL has restarted */
        f->synced = 0;
        f->synced_index = applied;
    }
    bool large = wal >= LARGE_BYTES;
    if (f->was_large && !large && wal > 0 && !f->running) {
        f->was_large = false;
        wal_flush_start(f, trim_on_thread);
    }
    f->was_large = f->was_large || large;
    uint64_t grown = wal - f->synced;
    bool small = grown / WAL_FLUSH_ENTRY_BYTES < applied - f->synced_index;
    if (f->running || grown < (small ? WAL_FLUSH_SMALL_BYTES : WAL_FLUSH_BYTES)) {
        return;
    }
    f->synced = wal;
    f->synced_index = applied;
    wal_flush_start(f, sync_on_thread);
}
