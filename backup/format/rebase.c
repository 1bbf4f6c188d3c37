#include "backup/format/rebase.h"

#include <stdlib.h>
#include <string.h>

#include "snapshots/chunks/difference.h"

struct rebase_link {
    struct chunk_name chunk, base;
    uint64_t index; /* of the first backup that has the chunk; 0 for an old difference */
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

static struct rebase *rebase_new(struct chunk_store *store, struct error *e)
{
    struct rebase *r = calloc(1, sizeof *r);

    if (r == NULL) {
        error_set(e, Q_NOMEM, "out of memory to rewrite chunks");
        return NULL;
    }
    r->store = store;
    buf_init(&r->encoded, CHUNK_ENCODED_MAX);
    return r;
}

static void rebase_free(struct rebase *r)
{
    if (r != NULL) {
        buf_close(&r->encoded);
        name_set_close(&r->named);
        free(r->link);
        free(r);
    }
}

/* ---- which chunks ---- */

static int add_link(struct rebase *r, const struct rebase_link *link, struct error *e)
{
    if (!array_grow(&r->link, r->count, &r->room, sizeof *r->link)) {
        return error_set(e, Q_NOMEM, "out of memory for a list of chunks");
    }
    r->link[r->count++] = *link;
    return 0;
}

static int add_chunk_links(struct rebase *r, const struct chunk_name *chunk, uint64_t index, struct error *e)
{
    struct difference_name d;

    for (size_t cursor = 0; difference_name_next(&r->store->names, chunk, &cursor, &d);) {
        if (!name_set_has(&r->named, &d.base)) {
            TRY(add_link(r, &(struct rebase_link){.chunk = *chunk, .base = d.base, .index = index}, e));
        }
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

/* Keeps only the links whose base is unnamed, and so will be removed. Sorts them by base, so that on a full
 * disk a base can be removed soon. */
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
        qsort(r->link, n, sizeof *r->link, by_base_then_newest);
    }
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

static int rewrite_links(struct rebase *r, const struct chunk_progress *progress, struct error *e)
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
        chunk_progress_step(progress, "rewritten", i + 1, r->count);
    }
    return chunk_store_sync(r->store, e);
}

int rebase_run(struct env *env, const char *dir, struct chunk_store *store,
               const struct chunk_progress *progress, struct error *e)
{
    if (!difference_name_any(&store->names)) {
        return 0;
    }
    struct rebase *r = rebase_new(store, e);
    int rv = r != NULL ? catalog_each(env, dir, add_links, r, e) : Q_NOMEM;
    if (rv == 0) {
        select_links(r);
        rv = rewrite_links(r, progress, e);
    }
    rebase_free(r);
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

/* ---- old differences ---- */

static int add_old_link(struct rebase *r, const struct chunk_name *name, struct error *e)
{
    struct rebase_link link = {.chunk = *name};
    bool is_difference = false;
    int rv = name_set_add(&r->named, name, e);

    if (rv == 0 && name_set_has(&r->store->names, name)) {
        rv = chunk_store_base(r->store, name, &is_difference, &link.base, e);
    }
    if (rv != 0 || !is_difference) {
        return rv == Q_NOT_FOUND || rv == Q_CORRUPT ? 0 : rv;
    }
    return add_link(r, &link, e);
}

static int add_old_links(struct rebase *r, struct catalog *catalog, const struct catalog_entry *entry,
                         struct error *e)
{
    struct manifest m;
    int rv = 0;

    TRY(catalog_load(catalog, entry->index, entry->term, &m, e));
    for (uint32_t i = 0; rv == 0 && i < m.chunks; i++) {
        rv = name_set_has(&r->named, &m.chunk[i]) ? 0 : add_old_link(r, &m.chunk[i], e);
    }
    manifest_close(&m);
    return rv;
}

/* Removes a chunk that can no longer be read. */
static int make_whole(struct chunk_store *store, const struct chunk_name *name, struct error *e)
{
    int rv = chunk_store_make_whole(store, name, e);

    return rv == Q_CORRUPT || rv == Q_NOT_FOUND ? chunk_store_remove(store, name, e) : rv;
}

int rebase_old(struct catalog *catalog, struct chunk_store *store, const struct chunk_progress *progress,
               struct error *e)
{
    struct rebase *r = rebase_new(store, e);
    int rv = r != NULL ? 0 : Q_NOMEM;

    for (unsigned i = catalog->count; rv == 0 && i > 0; i--) {
        rv = add_old_links(r, catalog, &catalog->entry[i - 1], e);
    }
    if (rv == 0) {
        select_links(r);
    }
    for (size_t i = 0; rv == 0 && i < r->count; i++) {
        rv = make_whole(store, &r->link[i].chunk, e);
        chunk_progress_step(progress, "rewritten", i + 1, r->count);
    }
    rebase_free(r);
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

int rebase_all_old(struct chunk_store *store, struct error *e)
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
