#include "snapshots/chunks/rebase.h"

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
        return rc == Q_NOT_FOUND ? 0 : rc;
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

static int rewrite_all(struct rebase *r, struct error *e)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < r->count; i++) {
        rc = chunk_store_make_whole(r->store, &r->link[i].chunk, e);
        if (rc == Q_CORRUPT || rc == Q_NOT_FOUND) {
            rc = chunk_store_remove(r->store, &r->link[i].chunk, e);
        }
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
