#include "snapshots/chunks/difference.h"

#include <stdlib.h>
#include <string.h>

#include "snapshots/chunks/chunk_over.h"

static const char magic[4] = {'Q', 'C', 'D', '1'};

enum {
    FILE_MAX = sizeof magic + CHUNK_OVER_MAX,
    /* Each later difference repeats the changes since the base. Beyond this part of the base's file, a new
     * base soon costs less. */
    BASE_PARTS = 4,
    LISTINGS_MAX = 3, /* for one chunk */
};

int difference_read_base(struct chunk_store *s, const struct chunk_name *name, struct difference_base *base,
                         struct error *e)
{
    struct buf bytes = {.max = FILE_MAX};
    int rv = chunk_store_get_file(s, name, &bytes, e);
    base->name = *name;
    base->n = 0;
    base->file_bytes = bytes.len;
    if (rv == 0) {
        rv = chunk_unpack(bytes.data, bytes.len, base->plain, &base->n, e);
    }
    buf_close(&bytes);
    return rv;
}

int difference_read(struct chunk_store *s, const struct chunk_name *name, const struct difference_base *base,
                    uint8_t *ret_plain, size_t *ret_n, struct error *e)
{
    const struct chunk_name file = difference_name_of(name, &base->name);
    struct buf bytes = {.max = FILE_MAX};
    struct chunk_name found;
    int rv = chunk_store_get_file(s, &file, &bytes, e);
    if (rv == 0 && (bytes.len < sizeof magic || memcmp(bytes.data, magic, sizeof magic) != 0 ||
                    !chunk_over_base(bytes.data + sizeof magic, bytes.len - sizeof magic, &found) ||
                    !chunk_name_equal(&found, &base->name))) {
        rv = error_set(e, Q_CORRUPT, "the header of a difference is damaged");
    }
    if (rv == 0) {
        rv = chunk_over_decode(bytes.data + sizeof magic, bytes.len - sizeof magic, base->plain, base->n,
                               ret_plain, ret_n, e);
    }
    buf_close(&bytes);
    return rv;
}

int difference_check(const struct chunk_name *name, const uint8_t *plain, size_t n, struct error *e)
{
    struct chunk_name found;
    chunk_name_of(plain, n, &found);
    return chunk_name_equal(&found, name) ? 0 : error_set(e, Q_CORRUPT, "its content has another hash");
}

static int load_whole(struct chunk_store *s, const struct chunk_name *name, uint8_t *ret_plain, size_t *ret_n,
                      struct error *e)
{
    struct buf bytes = {.max = FILE_MAX};
    int rv = chunk_store_get(s, name, &bytes, e);
    if (rv == 0) {
        rv = chunk_decode(bytes.data, bytes.len, name, ret_plain, ret_n, e);
    }
    buf_close(&bytes);
    return rv;
}

static int load_over(struct chunk_store *s, const struct chunk_name *name, const struct difference_name *d,
                     uint8_t *ret_plain, size_t *ret_n, struct error *e)
{
    struct difference_base *base = malloc(sizeof *base);
    if (base == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the base of a chunk");
    }
    int rv = difference_read_base(s, &d->base, base, e);
    if (rv == 0) {
        rv = difference_read(s, name, base, ret_plain, ret_n, e);
    }
    free(base);
    if (rv == 0) {
        rv = difference_check(name, ret_plain, *ret_n, e);
    }
    if (rv == Q_CORRUPT) {
        char file_text[CHUNK_HEX], base_text[CHUNK_HEX];
        chunk_name_text(&d->file, file_text);
        chunk_name_text(&d->base, base_text);
        error_wrap(e, "difference %s to %s", file_text, base_text);
    }
    return rv;
}

/* Tries each way to read the chunk that the last listing shows. */
static int load_listed(struct chunk_store *s, const struct chunk_name *name, uint8_t *ret_plain,
                       size_t *ret_n, struct error *e)
{
    struct difference_name d;
    size_t cursor = 0;
    int rv =
        difference_name_used(&s->names, name, &d) ? Q_NOT_FOUND : load_whole(s, name, ret_plain, ret_n, e);
    while ((rv == Q_NOT_FOUND || rv == Q_CORRUPT) && difference_name_next(&s->names, name, &cursor, &d)) {
        rv = load_over(s, name, &d, ret_plain, ret_n, e);
    }
    return rv;
}

/* A listing beside a prune can miss both the old and the new files of a chunk. But a store that has lost many
 * chunks must not be listed for each of them. */
static bool may_have_moved(const struct chunk_store *s, const struct chunk_name *name)
{
    struct difference_name d;
    return s->is_shared && s->listed && (!s->has_loss || difference_name_used(&s->names, name, &d));
}

int difference_load(struct chunk_store *s, const struct chunk_name *name, uint8_t *ret_plain, size_t *ret_n,
                    struct error *e)
{
    struct chunk_name file;
    int rv = load_listed(s, name, ret_plain, ret_n, e);
    for (unsigned i = 0; rv == Q_NOT_FOUND && i < LISTINGS_MAX && may_have_moved(s, name); i++) {
        TRY(chunk_store_sync(s, e));
        TRY(chunk_store_list(s, e));
        rv = load_listed(s, name, ret_plain, ret_n, e);
    }
    s->has_loss |= rv == Q_NOT_FOUND;
    if (rv == Q_NOT_FOUND && difference_name_find_file(&s->names, name, &file)) {
        return error_set(e, Q_NOT_FOUND, "it is stored as a difference, and the base is missing");
    }
    return rv;
}

int difference_remove_damaged(struct chunk_store *s, const struct difference_name *d, int cause,
                              uint8_t *scratch, struct error *e)
{
    size_t n;
    int rv = load_whole(s, &d->base, scratch, &n, e);
    if (rv != 0 && rv != cause && rv != Q_CORRUPT && rv != Q_NOT_FOUND) {
        return rv;
    }
    return chunk_store_remove(s, rv == 0 ? &d->file : &d->base, e);
}

int difference_put(struct chunk_store *s, const struct chunk_name *name, const uint8_t *plain, size_t n,
                   const struct difference_base *base, size_t *ret_bytes, struct error *e)
{
    *ret_bytes = 0;
    if (base->n == 0 || !name_set_has(&s->names, &base->name) || difference_name_matches(name) ||
        difference_name_matches(&base->name)) {
        return 0;
    }
    const struct chunk_name file = difference_name_of(name, &base->name);
    struct buf bytes = {.max = base->file_bytes / BASE_PARTS};
    buf_put_bytes(&bytes, magic, sizeof magic);
    int rv = chunk_over_encode(plain, n, &base->name, base->plain, base->n, &bytes, e);
    if (rv == 0) {
        *ret_bytes = bytes.len;
        rv = chunk_store_put_file(s, &file, bytes.data, bytes.len, e);
    } else if (rv == Q_TOO_BIG) {
        rv = 0;
    }
    buf_close(&bytes);
    return rv;
}
