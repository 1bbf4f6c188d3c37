#include "backup/format/rebase.h"

#include <stdlib.h>
#include <string.h>

struct rebase_link {
    struct chunk_name chunk, base;
};

static int keep_chunk(struct rebase *r, const struct chunk_name *name, struct error *e)
{
    struct rebase_link link = {.chunk = *name};
    bool is_over = false;
    int rc = name_set_add(&r->named, name, e);

    if (rc == 0 && chunk_store_has(r->store, name)) {
        rc = chunk_store_base(r->store, name, &is_over, &link.base, e);
    }
    if (rc != 0 || !is_over) {
        return rc == Q_NOT_FOUND || rc == Q_CORRUPT ? 0 : rc;
    }
    if (!array_grow(&r->link, r->count, &r->room, sizeof *r->link)) {
        return error_set(e, Q_NOMEM, "out of memory for a list of chunks");
    }
    r->link[r->count++] = link;
    return 0;
}

int rebase_keep(struct rebase *r, const struct manifest *m, struct error *e)
{
    int rc = 0;

    for (uint32_t i = 0; rc == 0 && i < m->chunks; i++) {
        rc = name_set_has(&r->named, &m->chunk[i]) ? 0 : keep_chunk(r, &m->chunk[i], e);
    }
    return rc;
}

static int by_base(const void *a, const void *b)
{
    const struct rebase_link *x = a, *y = b;

    return memcmp(&x->base, &y->base, sizeof x->base);
}

/* Leaves the links whose base is to go, those of one base together: on a full disk it can go soon. */
static void select_links(struct rebase *r)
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

/* One that cannot be read any more goes. */
static int make_whole(struct chunk_store *store, const struct chunk_name *name, struct error *e)
{
    int rc = chunk_store_make_whole(store, name, e);

    return rc == Q_CORRUPT || rc == Q_NOT_FOUND ? chunk_store_remove(store, name, e) : rc;
}

static int rewrite_all(struct rebase *r, struct error *e)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < r->count; i++) {
        rc = make_whole(r->store, &r->link[i].chunk, e);
        if (r->progress != NULL) {
            r->progress(r->ctx, i + 1, r->count);
        }
    }
    return rc;
}

int rebase_end(struct rebase *r, int rc, struct error *e)
{
    if (rc == 0) {
        select_links(r);
        rc = rewrite_all(r, e);
    }
    name_set_close(&r->named);
    free(r->link);
    return rc;
}

static void collect_name(void *ctx, const struct chunk_name *name)
{
    buf_put_bytes(ctx, name, sizeof *name);
}

int rebase_all(struct chunk_store *store, struct error *e)
{
    struct buf all;
    int rc = chunk_store_list(store, e);
    size_t count = store->names.count, expected = 0;

    buf_init(&all, count * sizeof(struct chunk_name));
    name_set_each(&store->names, collect_name, &all);
    rc = rc == 0 ? buf_check(&all, "the list of chunks", e) : rc;
    const struct chunk_name *names = (const struct chunk_name *)all.data;
    for (size_t i = 0; rc == 0 && i < count; i++) {
        struct chunk_name base;
        bool is_over = false;

        for (; expected < count && expected < i + CHUNK_STORE_AHEAD; expected++) {
            chunk_store_prefetch(store, &names[expected]);
        }
        rc = chunk_store_base(store, &names[i], &is_over, &base, e);
        rc = rc == Q_NOT_FOUND || rc == Q_CORRUPT ? 0 : rc;
        rc = rc == 0 && is_over ? make_whole(store, &names[i], e) : rc;
    }
    buf_close(&all);
    return rc == 0 ? chunk_store_sync(store, e) : rc;
}
