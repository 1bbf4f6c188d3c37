#include "cluster/disk/wal_flush.h"

#include <assert.h>

#include "base/object.h"
#include "storage/engine/checkpointer.h"

void wal_flush_init(struct wal_flush *f, struct context *context, uint64_t checkpoint_bytes)
{
    uint64_t capped =
        checkpoint_bytes < STORE_CHECKPOINT_DEFAULT ? checkpoint_bytes : STORE_CHECKPOINT_DEFAULT;
    uint64_t kept = WAL_FLUSH_KEPT_BYTES * checkpoint_bytes / STORE_CHECKPOINT_DEFAULT;

    *f = (struct wal_flush){.context = context,
                            .bytes = WAL_FLUSH_BYTES * capped / STORE_CHECKPOINT_DEFAULT,
                            .small_bytes = WAL_FLUSH_SMALL_BYTES * capped / STORE_CHECKPOINT_DEFAULT,
                            .kept_bytes = kept,
                            .large_bytes = kept / 100 * 99};
    assert(f->bytes > 0);
}

static void sync_on_thread(struct env_work *work)
{
    struct wal_flush *f = CONTAINER_OF(work, struct wal_flush, work);

    f->error.code = Q_OK;
    (void)checkpointer_sync_wal(store_checkpointer(f->context->store), &f->error);
}

static void trim_on_thread(struct env_work *work)
{
    struct wal_flush *f = CONTAINER_OF(work, struct wal_flush, work);

    f->error.code = Q_OK;
    (void)checkpointer_trim_wal(store_checkpointer(f->context->store), f->kept_bytes, &f->error);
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
    uint64_t wal = store_shared(f->context->store)->wal_bytes;

    if (wal < f->synced) { /* the WAL has restarted */
        f->synced = 0;
        f->synced_index = applied;
    }
    bool large = wal >= f->large_bytes;
    if (f->was_large && !large && wal > 0 && !f->running) {
        f->was_large = false;
        wal_flush_start(f, trim_on_thread);
    }
    f->was_large = f->was_large || large;
    uint64_t grown = wal - f->synced;
    bool small = grown / WAL_FLUSH_ENTRY_BYTES < applied - f->synced_index;
    if (f->running || grown < (small ? f->small_bytes : f->bytes)) {
        return;
    }
    f->synced = wal;
    f->synced_index = applied;
    wal_flush_start(f, sync_on_thread);
}
