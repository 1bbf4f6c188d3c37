#include "node/host/caller_reads.h"

static void on_before_wait(uv_prepare_t *before_wait)
{
    replica_permit_reads(before_wait->data);
}

static void set_replica(struct caller_reads *r, struct replica *replica)
{
    gate_lock_exclusive(&r->gate);
    r->replica = replica;
    gate_unlock(&r->gate);
}

void caller_reads_begin(struct caller_reads *r, uv_loop_t *loop, struct replica *replica)
{
    assert(r->replica == NULL);
    uv_prepare_init(loop, &r->before_wait);
    r->before_wait.data = replica;
    uv_prepare_start(&r->before_wait, on_before_wait);
    set_replica(r, replica);
}

void caller_reads_end(struct caller_reads *r)
{
    if (r->replica != NULL) {
        set_replica(r, NULL);
        uv_close((uv_handle_t *)&r->before_wait, NULL);
    }
}

int caller_reads_run(struct caller_reads *r, struct cursor command, uint64_t min_index, unsigned brief_ms,
                     struct buf *result, uint64_t *ret_index)
{
    int rv = Q_BUSY;

    gate_lock_shared(&r->gate);
    if (r->replica != NULL) {
        rv = replica_read_on_caller_thread(r->replica, command, min_index, brief_ms, result, ret_index);
    }
    gate_unlock(&r->gate);
    return rv;
}
