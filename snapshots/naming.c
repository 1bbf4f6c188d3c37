#include "snapshots/naming.h"

int naming_step(struct naming *n, struct chunk_batch *batch, struct error *e)
{
    for (batch->count = 0; n->named < n->chunks && batch->count < CHUNK_BATCH_MAX; n->named++) {
        size_t bytes;

        if (!in_place_reuse_name(n->set, n->number, n->named)) {
            TRY(in_place_read_pages(n->set, n->number, n->named, batch->plain[batch->count], &bytes, e));
            chunk_batch_add(batch, n->named, bytes);
        }
    }
    chunk_batch_name(batch);
    for (unsigned i = 0; i < batch->count; i++) {
        in_place_set_name(n->set, n->number, batch->of[i].number, batch->plain[i], batch->of[i].bytes,
                          &batch->of[i].name);
        n->hashed++;
        n->hashed_bytes += batch->of[i].bytes;
    }
    return 0;
}
