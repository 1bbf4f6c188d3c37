#include "snapshots/chunks/sweep.h"

static void sweep_judge(void *ctx, const struct chunk_name *name)
{
    struct sweep *w = ctx;
    if (!name_set_has(&w->kept, name)) {
        buf_put_bytes(&w->doomed, name, sizeof *name);
    }
}

/* One chunk, and what it is stored as a difference to, and so on. */
static int keep_chunk(struct sweep *w, struct chunk_name name, struct error *e)
{
    bool is_over = true;
    int rc = 0;
    while (rc == 0 && is_over && !name_set_has(&w->kept, &name)) {
        is_over = false;
        rc = name_set_add(&w->kept, &name, e);
        if (rc == 0 && !w->whole && chunk_store_has(w->store, &name)) {
            rc = chunk_store_base(w->store, &name, &is_over, &name, e);
        }
    }
    return rc == Q_NOT_FOUND || rc == Q_CORRUPT ? 0 : rc;
}

int sweep_keep(struct sweep *w, const struct manifest *m, struct error *e)
{
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < m->chunks; i++) {
        rc = keep_chunk(w, m->chunk[i], e);
    }
    return rc;
}

int sweep_end(struct sweep *w, int rc, uint64_t *ret_chunks, uint64_t *ret_bytes, struct error *e)
{
    *ret_chunks = *ret_bytes = 0;
    buf_init(&w->doomed, w->store->names.count * sizeof(struct chunk_name));
    if (rc == 0) {
        name_set_each(&w->store->names, sweep_judge, w);
        rc = buf_check(&w->doomed, "the list of chunks to remove", e);
    }
    for (size_t at = 0; rc == 0 && at < w->doomed.len; at += sizeof(struct chunk_name)) {
        const struct chunk_name *name = (const struct chunk_name *)(w->doomed.data + at);
        uint64_t n = 0;
        rc = chunk_store_bytes(w->store, name, &n, e);
        rc = rc == 0 || rc == Q_NOT_FOUND || rc == Q_CORRUPT ? chunk_store_remove(w->store, name, e) : rc;
        *ret_chunks += rc == 0;
        *ret_bytes += rc == 0 ? n : 0;
    }
    name_set_close(&w->kept);
    buf_close(&w->doomed);
    return rc;
}
