#include "backup/format/old_differences.h"

#include <stdlib.h>
#include <string.h>

struct old_difference {
    struct chunk_name chunk, base;
};

static int keep_chunk(struct old_differences *r, const struct chunk_name *name, struct error *e)
{
    struct old_difference link = {.chunk = *name};
    bool is_difference = false;
    int rv = name_set_add(&r->named, name, e);

    if (rv == 0 && name_set_has(&r->store->names, name)) {
        rv = chunk_store_base(r->store, name, &is_difference, &link.base, e);
    }
    if (rv != 0 || !is_difference) {
        return rv == Q_NOT_FOUND || rv == Q_CORRUPT ? 0 : rv;
    }
    if (!array_grow(&r->link, r->count, &r->room, sizeof *r->link)) {
        return error_set(e, Q_NOMEM, "out of memory for a list of chunks");
    }
    r->link[r->count++] = link;
    return 0;
}

int old_differences_keep(struct old_differences *r, const struct manifest *m, struct error *e)
{
    for (uint32_t i = 0; i < m->chunks; i++) {
        if (!name_set_has(&r->named, &m->chunk[i])) {
            TRY(keep_chunk(r, &m->chunk[i], e));
        }
    }
    return 0;
}

static int by_base(const void *a, const void *b)
{
    const struct old_difference *x = a, *y = b;

    return memcmp(&x->base, &y->base, sizeof x->base);
}

/* Keeps only the links whose base will be removed. Sorts them by base, so that on a full disk a base can be
 * removed soon. */
static void select_links(struct old_differences *r)
{
    size_t n = 0;

    for (size_t i = 0; i < r->count; i++) {
        if (!name_set_has(&r->named, &r->link[i].base)) {
            r->link[n++] = r->link[i];
        }
    }
    r->count = n;
    if (n > 0) {
        qsort(r->link, n, sizeof *r->link, by_base);
    }
}

/* Removes a chunk that can no longer be read. */
static int make_whole(struct chunk_store *store, const struct chunk_name *name, struct error *e)
{
    int rv = chunk_store_make_whole(store, name, e);

    return rv == Q_CORRUPT || rv == Q_NOT_FOUND ? chunk_store_remove(store, name, e) : rv;
}

static int rewrite_all(struct old_differences *r, struct error *e)
{
    int rv = 0;

    for (size_t i = 0; rv == 0 && i < r->count; i++) {
        rv = make_whole(r->store, &r->link[i].chunk, e);
        chunk_report(r->reporter, "rewritten", i + 1, r->count);
    }
    return rv;
}

int old_differences_end(struct old_differences *r, int rv, struct error *e)
{
    if (rv == 0) {
        select_links(r);
        rv = rewrite_all(r, e);
    }
    name_set_close(&r->named);
    free(r->link);
    return rv;
}

static void collect_name(void *ctx, const struct chunk_name *name)
{
    buf_put_bytes(ctx, name, sizeof *name);
}

static int make_all_whole(struct chunk_store *store, const struct chunk_name *names, size_t count,
                          struct error *e)
{
    size_t prefetched = 0;

    for (size_t i = 0; i < count; i++) {
        struct chunk_name base;
        bool is_difference = false;

        for (; prefetched < count && prefetched < i + CHUNK_STORE_AHEAD; prefetched++) {
            chunk_store_prefetch(store, &names[prefetched]);
        }
        int rv = chunk_store_base(store, &names[i], &is_difference, &base, e);
        if (rv != 0 && rv != Q_NOT_FOUND && rv != Q_CORRUPT) {
            return rv;
        }
        if (is_difference) {
            TRY(make_whole(store, &names[i], e));
        }
    }
    return chunk_store_sync(store, e);
}

int old_differences_make_whole(struct chunk_store *store, struct error *e)
{
    struct buf all;

    TRY(chunk_store_list(store, e));
    size_t count = store->names.count;
    buf_init(&all, count * sizeof(struct chunk_name));
    name_set_each(&store->names, collect_name, &all);
    int rv = buf_check(&all, "the list of chunks", e);
    if (rv == 0) {
        rv = make_all_whole(store, (const struct chunk_name *)all.data, count, e);
    }
    buf_close(&all);
    return rv;
}
