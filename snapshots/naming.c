#include "snapshots/naming.h"

int naming_step(struct naming *n, uint8_t plain[CHUNK_BYTES], struct error *e)
{
    for (uint32_t before = n->hashed; n->named < n->chunks && n->hashed - before < NAMING_STEP_CHUNKS;
         n->named++) {
        struct chunk_name name;
        size_t bytes;

        if (in_place_reuse_name(n->set, n->number, n->named)) {
            continue;
        }
        TRY(in_place_read_pages(n->set, n->number, n->named, plain, &bytes, e));
        chunk_name_of(plain, bytes, &name);
        in_place_set_name(n->set, n->number, n->named, plain, bytes, &name);
        n->hashed++;
        n->hashed_bytes += bytes;
    }
    return 0;
}
