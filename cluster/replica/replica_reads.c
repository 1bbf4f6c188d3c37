#include "cluster/replica/replica_reads.h"

#include <assert.h>

#include "cluster/replica/replica_impl.h"
#include "storage/engine/readers.h"

bool replica_may_read(struct replica *r)
{
    return atomic_load(&r->readable);
}

bool replica_is_current(struct replica *r, enum read_level level, uint64_t *ret_index)
{
    uint64_t index = 0;

    assert(level != READ_STRONG);
    if (level != READ_NONE &&
        (!leader_reads_is_current(r->context.reads, level == READ_LINEARIZABLE, &index) ||
         store_shared(r->context.store)->shown < index)) {
        return false;
    }
    requests_count_read(&r->requests, level);
    *ret_index = index;
    return true;
}

bool replica_read_on_caller_thread(struct replica *r, struct caller_query *query, uint64_t min_index)
{
    struct error ignored;

    assert(command_reads(query->command->op));
    if (!replica_may_read(r) ||
        readers_run_for_caller(store_readers(r->context.store), query, &ignored) != 0) {
        return false;
    }
    if (query->index >= min_index && replica_may_read(r)) {
        return true;
    }
    /* The database was replaced meanwhile, or was found to be wrong. */
    if (query->open != NULL) {
        readers_close_query(query->open);
    }
    buf_close(&query->result);
    return false;
}
