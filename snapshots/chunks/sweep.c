#include "snapshots/chunks/sweep.h"

#include "snapshots/chunks/difference_name.h"

static void collect_unkept(void *ctx, const struct chunk_name *name)
{
    struct sweep *w = ctx;
    if (!name_set_has(&w->kept, name) && !name_set_has(&w->needed, name)) {
        buf_put_bytes(&w->unkept, name, sizeof *name);
    }
}

/* Keeps the chunk NAME, and all bases in its chain of differences. */
static int keep_chunk(struct sweep *w, struct chunk_name name, struct error *e)
{
    bool is_over = true;
    int rv = 0;
    while (rv == 0 && is_over && !name_set_has(&w->kept, &name)) {
        is_over = false;
        rv = name_set_add(&w->kept, &name, e);
        if (rv == 0 && name_set_has(&w->store->names, &name)) {
            rv = chunk_store_base(w->store, &name, &is_over, &name, e);
        }
    }
    return rv == Q_NOT_FOUND || rv == Q_CORRUPT ? 0 : rv;
}

int sweep_keep(struct sweep *w, const struct manifest *m, struct error *e)
{
    for (uint32_t i = 0; i < m->chunks; i++) {
        TRY(keep_chunk(w, m->chunk[i], e));
    }
    return 0;
}

static int remove_unkept(struct sweep *w, uint64_t *ret_chunks, uint64_t *ret_bytes, struct error *e)
{
    TRY(difference_name_needed(&w->store->names, &w->kept, &(struct name_set){0}, &w->needed, e));
    name_set_each(&w->store->names, collect_unkept, w);
    TRY(buf_check(&w->unkept, "the list of chunks to remove", e));
    for (size_t at = 0; at < w->unkept.len; at += sizeof(struct chunk_name)) {
        const struct chunk_name *name = (const struct chunk_name *)(w->unkept.data + at);
        uint64_t n = 0;
        int rv = chunk_store_bytes(w->store, name, &n, e);
        if (rv != 0 && rv != Q_NOT_FOUND && rv != Q_CORRUPT) {
            return rv;
        }
        TRY(chunk_store_remove(w->store, name, e));
        *ret_chunks += 1;
        *ret_bytes += n;
        chunk_report(w->reporter, "removed", *ret_chunks, w->unkept.len / sizeof *name);
    }
    return 0;
}

int sweep_end(struct sweep *w, int rv, uint64_t *ret_chunks, uint64_t *ret_bytes, struct error *e)
{
    *ret_chunks = *ret_bytes = 0;
    buf_init(&w->unkept, w->store->names.count * sizeof(struct chunk_name));
    if (rv == 0) {
        rv = remove_unkept(w, ret_chunks, ret_bytes, e);
    }
    name_set_close(&w->kept);
    name_set_close(&w->needed);
    buf_close(&w->unkept);
    return rv;
}
