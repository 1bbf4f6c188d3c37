#include "storage/engine/checkpointer.h"

#include <assert.h>

#include "storage/engine/checkpoint.h"
#include "storage/engine/readers.h"
#include "storage/sqlite/page_sum.h"
#include "storage/transactions/private_pool.h"

enum {
    STOP_LONG_MS = 200, /* time for long queries to stop; the writer continues */
    STOP_SHORT_MS = 10, /* time for short ones, at the end of a checkpoint; they need microseconds */
};

/* True if a long read or a transaction keeps its snapshot. If FORCE is true, stops the long queries, unless
 * that is useless. */
static bool is_blocked(struct checkpointer *c, bool force)
{
    return !private_pool_yield(c->transactions, force) ||
           (force ? !reads_stop_long(&c->readers->reads, STOP_LONG_MS)
                  : reads_any_long(&c->readers->reads)) ||
           !private_pool_yield(c->transactions, force); /* for the leases that were running */
}

/* Copying a large entry takes seconds, and no read may wait for that. So the queries that are in its way
 * begin again now, on a snapshot that has the entry. */
static void move_reads_on(struct checkpointer *c, bool blocked)
{
    if (!blocked) {
        reads_pause(&c->readers->reads, READS_PAUSED, STOP_SHORT_MS);
    }
    reads_resume(&c->readers->reads);
}

/* Copies most of the WAL while the writer runs. *RET_EXCLUSIVE is true if the rest is small and no read
 * blocks it; the caller then holds C->WRITING exclusively, and reads are paused. If FORCE is true, long
 * queries are stopped. It does not wait for a long entry: stopped queries and the log's segments would wait,
 * too. */
static int copy_most(struct checkpointer *c, bool force, bool *ret_exclusive, struct error *e)
{
    uint64_t before = 0, remainder = CHECKPOINT_REMAINDER_PAGES;

    if (c->config->checkpoint_bytes < STORE_CHECKPOINT_DEFAULT) {
        remainder = remainder * c->config->checkpoint_bytes / STORE_CHECKPOINT_DEFAULT;
    }
    for (unsigned steps = 0; !gate_is_held_for_long(c->writing); steps++) {
        bool blocked = is_blocked(c, force);

        if (!gate_lock_exclusive_unless_long(c->writing)) {
            return 0;
        }
        uint64_t left = checkpoint_left(c->connection, c->position->index, c->shared->wal_bytes / PAGE_BYTES);
        if (left < c->config->checkpoint_bytes / PAGE_BYTES) {
            c->copied_large_bytes = c->shared->large_bytes;
        }
        bool has_large = c->copied_large_bytes != c->shared->large_bytes;
        bool last = left <= remainder || (steps > 0 && (blocked || (left >= before && !has_large))) ||
                    steps == CHECKPOINT_STEPS_MAX;
        *ret_exclusive = last && !blocked && (force || !reads_any_long(&c->readers->reads)) &&
                         reads_pause(&c->readers->reads, READS_PAUSED, STOP_SHORT_MS);
        if (!*ret_exclusive) {
            gate_unlock(c->writing);
        }
        if (last) {
            return 0;
        }
        if (has_large) {
            move_reads_on(c, blocked);
        }
        TRY(checkpoint_step(c->connection, e));
        before = left;
    }
    return 0;
}

/* Runs a checkpoint. *RET_POSITION is the position at its end. The connections stay open meanwhile, because
 * store_swap() runs on the same worker thread. */
static int copy_back(struct checkpointer *c, bool force, struct checkpoint_end *ret_end,
                     struct store_position *ret_position, struct error *e)
{
    uint64_t began_ns = store_now_ns(c->config);
    bool is_exclusive = false;

    assert(!c->held && c->connection != NULL);
    readers_keep_snapshots(c->readers, false);
    int rv = copy_most(c, force, &is_exclusive, e);
    pthread_mutex_lock(c->position_lock);
    *ret_position = *c->position;
    pthread_mutex_unlock(c->position_lock);
    if (is_exclusive) {
        private_pool_yield(c->transactions, force); /* for the leases that have run since */
        c->sqlite = c->shared->sqlite;
        checkpoint_ignore_bad_schema(c->connection, c->sqlite != LINKED_SQLITE);
        rv = checkpoint_finish(c->connection, ret_end, e);
        if (rv == 0 && ret_end->restarts_wal) {
            atomic_store(&c->shared->wal_bytes, 0);
            c->copied_large_bytes = c->shared->large_bytes;
        }
        gate_unlock(c->writing);
    } else {
        *ret_end = (struct checkpoint_end){.index = ret_position->index};
    }
    reads_resume(&c->readers->reads);
    readers_keep_snapshots(c->readers, true);
    if (rv != 0) {
        return rv;
    }
    /* If a reader kept pages from being copied, the WAL is synced before the index is reported. Otherwise:
     * 1. The checkpoint reports index 100, whose pages are only in the unsynced WAL.
     * 2. The node deletes its log up to entry 100.
     * 3. The power fails. The database is back at index 90, and entries 91 to 100 are gone. */
    if (!ret_end->whole) {
        TRY(checkpoint_sync_wal(c->connection, e));
    }
    histogram_add(&c->times, (store_now_ns(c->config) - began_ns) / 1000);
    return 0;
}

void checkpointer_metrics(struct checkpointer *c, struct metrics *metrics)
{
    c->metric = (struct metric){.kind = METRIC_HISTOGRAM,
                                .name = "quorate_checkpoint_seconds",
                                .help = "Duration of checkpoints, which copy the WAL into the database file.",
                                .histogram = &c->times};
    metrics_register(metrics, &c->metric, 1);
}

int checkpointer_run(struct checkpointer *c, uint64_t *ret_index, struct error *e)
{
    struct store_position position;
    struct checkpoint_end end;
    if (c->held) {
        *ret_index = c->held_index;
        return 0;
    }
    TRY(store_check_present(c->config, c->shared, e));
    /* The WAL may be damaged until store_reopen(): a part of it must not reach the file, and the log must
     * keep its entries. */
    if (checkpoint_has_lost_index(c->connection)) {
        *ret_index = 0;
        return 0;
    }
    TRY(copy_back(c, c->shared->wal_bytes >= c->shared->wal_max, &end, &position, e));
    *ret_index = end.index;
    return 0;
}

bool checkpointer_take_blocked_briefly(struct checkpointer *c)
{
    return atomic_exchange(&c->transactions->was_in_the_way, false);
}

int checkpointer_sync_wal(struct checkpointer *c, struct error *e)
{
    return c->connection != NULL ? checkpoint_sync_wal(c->connection, e) : 0;
}

int checkpointer_trim_wal(struct checkpointer *c, uint64_t keep_bytes, struct error *e)
{
    bool more = c->connection != NULL;
    int rv = 0;

    while (more && rv == 0 && gate_lock_exclusive_unless_long(c->writing)) {
        uint64_t pages = c->shared->wal_bytes / PAGE_BYTES;
        more = pages > 0;
        rv = more ? checkpoint_trim_wal(c->connection, keep_bytes, pages, &more, e) : 0;
        gate_unlock(c->writing);
    }
    return rv;
}

int checkpointer_hold(struct checkpointer *c, bool force, struct store_snapshot *ret_snapshot,
                      struct error *e)
{
    struct store_snapshot snapshot = {.path = c->config->path};
    struct checkpoint_end end;
    assert(!c->held);
    TRY(store_check_present(c->config, c->shared, e));
    if (checkpoint_has_lost_index(c->connection)) {
        return error_set(e, Q_BUSY, "%s-shm was deleted, and the database is not reopened yet",
                         c->config->path);
    }
    TRY(copy_back(c, force, &end, &snapshot.position, e));
    WITH_SQLITE(c->sqlite);
    TRY(build_text(snapshot.sqlite, snapshot.position.command_version, e));
    if (!end.whole) {
        return error_set(e, Q_BUSY, "a reader of an older snapshot keeps the file from holding index %llu",
                         (unsigned long long)end.index);
    }
    assert(snapshot.position.index == end.index);
    snapshot.bytes = end.bytes;
    c->held_index = end.index;
    c->held = true;
    *ret_snapshot = snapshot;
    return 0;
}

void checkpointer_release(struct checkpointer *c)
{
    c->held = false;
}
