#include "backup/format/rebase.h"

#include <stdlib.h>
#include <string.h>

#include "snapshots/catalog.h"
#include "snapshots/chunks/difference.h"

struct rebase_link {
    struct chunk_name chunk, base;
    uint64_t index; /* of the first backup that has the chunk */
};

struct rebase {
    struct chunk_store *store;
    struct name_set named;
    struct rebase_link *link;
    size_t count, room;
    struct difference_base old_base, new_base;
    struct buf encoded;
    uint8_t plain[CHUNK_BYTES];
};

/* ---- which chunks ---- */

static int add_chunk_links(struct rebase *r, const struct chunk_name *chunk, uint64_t index, struct error *e)
{
    struct difference_name d;

    for (size_t cursor = 0; difference_name_next(&r->store->names, chunk, &cursor, &d);) {
        if (name_set_has(&r->named, &d.base)) {
            continue;
        }
        if (!array_grow(&r->link, r->count, &r->room, sizeof *r->link)) {
            return error_set(e, Q_NOMEM, "out of memory for a list of chunks");
        }
        r->link[r->count++] = (struct rebase_link){.chunk = *chunk, .base = d.base, .index = index};
    }
    return name_set_add(&r->named, chunk, e);
}

static int add_links(void *ctx, const struct manifest *m, struct error *e)
{
    struct rebase *r = ctx;

    for (uint32_t i = 0; i < m->chunks; i++) {
        if (!name_set_has(&r->named, &m->chunk[i])) {
            TRY(add_chunk_links(r, &m->chunk[i], m->index, e));
        }
    }
    return 0;
}

static int by_base_then_newest(const void *a, const void *b)
{
    const struct rebase_link *x = a, *y = b;
    int order = memcmp(&x->base, &y->base, sizeof x->base);

    return order != 0 ? order : (x->index < y->index) - (x->index > y->index);
}

/* Lists the named chunks that have a difference to an unnamed base. */
static int find_links(struct rebase *r, struct env *env, const char *dir, struct error *e)
{
    size_t n = 0;

    TRY(catalog_each(env, dir, add_links, r, e));
    for (size_t i = 0; i < r->count; i++) {
        if (!name_set_has(&r->named, &r->link[i].base)) {
            r->link[n++] = r->link[i];
        }
    }
    r->count = n;
    if (n > 0) {
        qsort(r->link, n, sizeof *r->link, by_base_then_newest);
    }
    return 0;
}

/* ---- rewriting ---- */

static bool begins_base(const struct rebase *r, size_t i)
{
    return i == 0 || !chunk_name_equal(&r->link[i].base, &r->link[i - 1].base);
}

static void prefetch_link(const struct rebase *r, size_t i)
{
    const struct chunk_name file = difference_name_of(&r->link[i].chunk, &r->link[i].base);

    if (begins_base(r, i)) {
        chunk_store_prefetch(r->store, &r->link[i].base);
    }
    chunk_store_prefetch(r->store, &file);
}

static int read_link(struct rebase *r, const struct rebase_link *link, size_t *ret_n, struct error *e)
{
    if (r->old_base.n == 0) {
        TRY(difference_read_base(r->store, &link->base, &r->old_base, e));
    }
    TRY(difference_read(r->store, &link->chunk, &r->old_base, r->plain, ret_n, e));
    return difference_check(&link->chunk, r->plain, *ret_n, e);
}

/* Also replaces a whole file that an earlier run has left: that file has not been verified. */
static int put_new_base(struct rebase *r, const struct chunk_name *name, size_t n, struct error *e)
{
    buf_clear(&r->encoded);
    TRY(chunk_encode(r->plain, n, &r->encoded, e));
    r->new_base.name = *name;
    r->new_base.n = n;
    r->new_base.file_bytes = r->encoded.len;
    memcpy(r->new_base.plain, r->plain, n);
    return chunk_store_put_file(r->store, name, r->encoded.data, r->encoded.len, e);
}

static int rewrite_link(struct rebase *r, const struct rebase_link *link, struct error *e)
{
    const struct difference_name d = {.file = difference_name_of(&link->chunk, &link->base),
                                      .base = link->base};
    size_t n = 0, stored = 0;
    int rv = read_link(r, link, &n, e);

    if (rv == Q_CORRUPT) {
        return difference_remove_damaged(r->store, &d, rv, r->plain, e);
    }
    if (rv != 0) {
        return rv == Q_NOT_FOUND ? 0 : rv; /* another prune was faster */
    }
    if (!name_set_has(&r->store->names, &link->chunk)) {
        TRY(difference_put(r->store, &link->chunk, r->plain, n, &r->new_base, &stored, e));
    }
    return stored > 0 ? 0 : put_new_base(r, &link->chunk, n, e);
}

static int rewrite_links(struct rebase *r, struct reporter *reporter, struct error *e)
{
    size_t prefetched = 0;

    for (size_t i = 0; i < r->count; i++) {
        for (; prefetched < r->count && prefetched < i + CHUNK_STORE_AHEAD; prefetched++) {
            prefetch_link(r, prefetched);
        }
        if (begins_base(r, i)) {
            r->old_base.n = r->new_base.n = 0;
        }
        TRY(rewrite_link(r, &r->link[i], e));
        chunk_report(reporter, "rewritten", i + 1, r->count);
    }
    return chunk_store_sync(r->store, e);
}

int rebase_run(struct env *env, const char *dir, struct chunk_store *store, struct reporter *reporter,
               struct error *e)
{
    if (!difference_name_any(&store->names)) {
        return 0;
    }
    struct rebase *r = calloc(1, sizeof *r);
    if (r == NULL) {
        return error_set(e, Q_NOMEM, "out of memory to rewrite chunks");
    }
    r->store = store;
    buf_init(&r->encoded, CHUNK_ENCODED_MAX);
    int rv = find_links(r, env, dir, e);
    if (rv == 0) {
        rv = rewrite_links(r, reporter, e);
    }
    buf_close(&r->encoded);
    name_set_close(&r->named);
    free(r->link);
    free(r);
    return rv;
}

int rebase_check(struct env *env, const char *dir, struct chunk_store *store, struct error *e)
{
    struct name_set named = {.count = 0};

    TRY(chunk_store_list(store, e));
    if (!difference_name_any(&store->names)) {
        return 0;
    }
    int rv = catalog_add_names(env, dir, &named, e);
    if (rv == 0 && difference_name_has_unnamed_base(&store->names, &named)) {
        rv = error_set(e, Q_BUSY,
                       "another backup or prune still uses it: try again; if that one was killed, delete its "
                       "files in claims/");
    }
    name_set_close(&named);
    return rv;
}
