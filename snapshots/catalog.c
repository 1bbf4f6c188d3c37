#include "snapshots/catalog.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { READ_AHEAD = 16, MAGIC_BYTES = 8 };

static const char version_2[] = "QRTMANI2"
                                "QRTMANI"; /* with the beginning of the manifest */

static void file_name(uint64_t index, uint64_t term, char ret_name[CATALOG_FILE_MAX])
{
    snprintf(ret_name, CATALOG_FILE_MAX, "%" PRIu64 "-%" PRIu64 ".manifest", index, term);
}

bool catalog_parse_name(const char *text, uint64_t *ret_index, uint64_t *ret_term)
{
    char again[CATALOG_FILE_MAX];
    uint64_t index, term;
    int end = 0;
    if (sscanf(text, "%20" SCNu64 "-%20" SCNu64 ".manifest%n", &index, &term, &end) != 2 || end == 0) {
        return false;
    }
    file_name(index, term, again);
    if (strcmp(text, again) != 0) {
        return false;
    }
    *ret_index = index;
    *ret_term = term;
    return true;
}

static int by_index(const void *a, const void *b)
{
    const struct catalog_entry *x = a, *y = b;
    if (x->index != y->index) {
        return (x->index > y->index) - (x->index < y->index);
    }
    return (x->term > y->term) - (x->term < y->term);
}

static int reserve(struct catalog *c, struct error *e)
{
    return array_grow(&c->entry, c->count, &c->room, sizeof *c->entry)
               ? 0
               : error_set(e, Q_NOMEM, "out of memory for a list of manifests");
}

struct catalog_entry catalog_entry_of(const struct manifest *m)
{
    struct catalog_entry entry = {.index = m->index,
                                  .term = m->term,
                                  .mark = history_mark_of(m),
                                  .time_ms = m->time_ms != 0 ? m->time_ms : m->made_ms,
                                  .made_ms = m->made_ms,
                                  .node = m->node,
                                  .snapshot_bytes = m->snapshot_bytes,
                                  .chunks = m->chunks};
    memcpy(entry.digest, m->digest, sizeof entry.digest);
    memcpy(entry.hash, m->hash, sizeof entry.hash);
    return entry;
}

static int read_bytes(struct env *env, const char *manifests, uint64_t index, uint64_t term,
                      struct buf *ret_bytes, struct error *e)
{
    char name[CATALOG_FILE_MAX], path[WHOLE_FILE_PATH_MAX];
    file_name(index, term, name);
    TRY(whole_file_path(manifests, name, path, e));
    return whole_file_read(env, path, ret_bytes, e);
}

static bool is_version_2(const struct buf *bytes)
{
    struct chunk_name hash;
    if (bytes->len < sizeof version_2 + sizeof hash ||
        memcmp(bytes->data, version_2, strlen(version_2)) != 0) {
        return false;
    }
    chunk_name_of(bytes->data, bytes->len - sizeof hash, &hash);
    return memcmp(&hash, bytes->data + bytes->len - sizeof hash, sizeof hash) == 0;
}

static int encode_version_2(struct manifest *m, struct buf *bytes, struct error *e)
{
    struct chunk_name hash;
    buf_put_bytes(bytes, version_2, MAGIC_BYTES);
    TRY(manifest_encode(m, bytes, e));
    chunk_name_of(bytes->data, bytes->len, &hash);
    buf_put_bytes(bytes, &hash, sizeof hash);
    return buf_check(bytes, "a manifest", e);
}

static int catalog_decode(const struct buf *bytes, uint64_t index, uint64_t term, struct manifest *ret_m,
                          struct error *e)
{
    struct manifest m;
    if (is_version_2(bytes)) {
        TRY(manifest_decode(bytes->data + MAGIC_BYTES, bytes->len - MAGIC_BYTES - CHUNK_NAME_BYTES, &m, e));
    } else {
        TRY(manifest_decode(bytes->data, bytes->len, &m, e));
    }
    if (m.index != index || m.term != term) {
        manifest_close(&m);
        return error_set(e, Q_CORRUPT, "it is the manifest of index %" PRIu64 " and term %" PRIu64, m.index,
                         m.term);
    }
    *ret_m = m;
    return 0;
}

int catalog_load(struct catalog *c, uint64_t index, uint64_t term, struct manifest *ret_m, struct error *e)
{
    struct buf bytes;
    buf_init(&bytes, MANIFEST_BYTES_MAX);
    int rv = read_bytes(c->env, c->dir, index, term, &bytes, e);
    if (rv == 0 && (rv = catalog_decode(&bytes, index, term, ret_m, e)) != 0) {
        char name[CATALOG_FILE_MAX];
        file_name(index, term, name);
        error_wrap(e, "%s/%s", c->dir, name);
    }
    c->has_differences = c->has_differences || is_version_2(&bytes);
    buf_close(&bytes);
    return rv;
}

static bool add_listed_name(void *ctx, const char *name)
{
    struct catalog *c = ctx;
    struct catalog_entry entry = {0};
    if (c->failed == 0 && catalog_parse_name(name, &entry.index, &entry.term)) {
        c->failed = reserve(c, c->e);
        if (c->failed == 0) {
            c->entry[c->count++] = entry;
        }
    }
    return true;
}

static void expect_manifest(const struct catalog *c, const struct catalog_entry *entry)
{
    char name[CATALOG_FILE_MAX], path[WHOLE_FILE_PATH_MAX];
    file_name(entry->index, entry->term, name);
    if (whole_file_path(c->dir, name, path, NULL) == 0) {
        env_expect(c->env, path);
    }
}

/* True if RV, the result of loading a manifest, is a failure that is not specific to that manifest. */
static bool is_general_failure(const struct catalog *c, int rv)
{
    return rv == Q_NOMEM || rv == Q_CLOSED || (rv == Q_IO && c->env->ops->lockless);
}

/* Fills ENTRY, or marks it as damaged. Errors: those of is_general_failure(); Q_NOT_FOUND if the file is
 * gone. */
static int read_entry(struct catalog *c, struct catalog_entry *entry, struct error *e)
{
    struct manifest m;
    struct error why;
    int rv = catalog_load(c, entry->index, entry->term, &m, &why);
    if (is_general_failure(c, rv)) {
        return error_copy(e, &why);
    }
    if (rv != 0) {
        entry->damaged = true;
        return rv == Q_NOT_FOUND ? rv : 0;
    }
    *entry = catalog_entry_of(&m);
    if (c->each != NULL && c->failed == 0) {
        c->failed = c->each(c->ctx, &m, e);
    }
    manifest_close(&m);
    return 0;
}

static int list_names(struct catalog *c, bool reads, struct error *e)
{
    c->e = e;
    int rv = dir_list(c->env, c->dir, reads, add_listed_name, c, e);
    c->e = NULL;
    TRY(rv);
    TRY(c->failed);
    if (c->count > 0) {
        qsort(c->entry, c->count, sizeof *c->entry, by_index);
    }
    return 0;
}

static int read_all(struct catalog *c, bool reads, struct error *e)
{
    unsigned expected = 0, kept = 0;
    int rv = list_names(c, reads, e);
    for (unsigned i = 0; rv == 0 && i < c->count; i++) {
        for (; expected < c->count && expected < i + READ_AHEAD; expected++) {
            expect_manifest(c, &c->entry[expected]);
        }
        rv = read_entry(c, &c->entry[i], e);
        c->entry[kept] = c->entry[i];
        kept += rv == 0;
        rv = rv == Q_NOT_FOUND ? 0 : rv;
    }
    c->count = kept;
    return rv;
}

static int read_all_undamaged(struct catalog *c, const char *dir, struct error *e)
{
    TRY(whole_file_path(dir, "manifests", c->dir, e));
    TRY(read_all(c, true, e));
    for (unsigned i = 0; i < c->count; i++) {
        if (c->entry[i].damaged) {
            return error_set(e, Q_CORRUPT, "the manifest of backup %" PRIu64 "-%" PRIu64 " is damaged",
                             c->entry[i].index, c->entry[i].term);
        }
    }
    return c->failed;
}

int catalog_each(struct env *env, const char *dir, catalog_visitor *each, void *ctx, struct error *e)
{
    struct catalog c = {.env = env, .each = each, .ctx = ctx};
    int rv = read_all_undamaged(&c, dir, e);
    free(c.entry);
    return rv;
}

static int add_names(void *names, const struct manifest *m, struct error *e)
{
    for (uint32_t i = 0; i < m->chunks; i++) {
        TRY(name_set_add(names, &m->chunk[i], e));
    }
    return 0;
}

int catalog_add_names(struct env *env, const char *dir, struct name_set *names, struct error *e)
{
    return catalog_each(env, dir, add_names, names, e);
}

static int load_newest(struct catalog *c, const char *dir, struct manifest *ret_m, struct error *e)
{
    TRY(whole_file_path(dir, "manifests", c->dir, e));
    TRY(list_names(c, true, e));
    for (unsigned i = c->count; i > 0; i--) {
        struct error why;
        int rv = catalog_load(c, c->entry[i - 1].index, c->entry[i - 1].term, ret_m, &why);
        if (rv == 0) {
            return 0;
        }
        if (is_general_failure(c, rv)) {
            return error_copy(e, &why);
        }
    }
    return error_set(e, Q_NOT_FOUND, "%s holds no backups", dir);
}

int catalog_read_newest(struct env *env, const char *dir, struct manifest *ret_m, struct error *e)
{
    struct catalog c = {.env = env};
    int rv = load_newest(&c, dir, ret_m, e);
    free(c.entry);
    return rv;
}

static int open_directory(struct catalog *c, const char *dir, bool reads, struct error *e)
{
    TRY(whole_file_path(dir, "manifests", c->dir, e));
    if (!reads) {
        TRY(dir_make(c->env, c->dir, e));
    }
    return read_all(c, reads, e);
}

int catalog_open(struct env *env, const char *dir, bool reads, struct catalog **ret_catalog, struct error *e)
{
    struct catalog *c = calloc(1, sizeof *c);
    if (c == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a catalog");
    }
    c->env = env;
    int rv = open_directory(c, dir, reads, e);
    if (rv != 0) {
        catalog_close(c);
        return rv;
    }
    *ret_catalog = c;
    return 0;
}

void catalog_close(struct catalog *c)
{
    if (c != NULL) {
        free(c->entry);
        free(c);
    }
}

/* A mark without an id can fit more than one history, so each mark is compared with the newest id. */
int catalog_check_one_history(const struct catalog *c, struct error *e)
{
    const struct catalog_entry *known = NULL;

    for (unsigned i = c->count; i > 0; i--) {
        const struct catalog_entry *entry = &c->entry[i - 1];

        if (entry->damaged) {
            continue;
        }
        if (known != NULL && history_mark_differs(&known->mark, &entry->mark)) {
            return error_set(e, Q_MISMATCH,
                             "the backups %" PRIu64 "-%" PRIu64 " and %" PRIu64 "-%" PRIu64
                             " in %s are of different histories",
                             entry->index, entry->term, known->index, known->term, c->dir);
        }
        known = known == NULL || !history_id_is_drawn(&known->mark.id) ? entry : known;
    }
    return 0;
}

const struct catalog_entry *catalog_find(const struct catalog *c, uint64_t index, uint64_t term)
{
    struct catalog_entry wanted = {.index = index, .term = term};
    return c->count == 0 ? NULL : bsearch(&wanted, c->entry, c->count, sizeof wanted, by_index);
}

const struct catalog_entry *catalog_up_to(const struct catalog *c, uint64_t index)
{
    for (unsigned i = c->count; i > 0; i--) {
        if (!c->entry[i - 1].damaged && c->entry[i - 1].index <= index) {
            return &c->entry[i - 1];
        }
    }
    return NULL;
}

bool catalog_has_file(const struct catalog *c, uint64_t index, uint64_t term)
{
    char name[CATALOG_FILE_MAX];
    file_name(index, term, name);
    return whole_file_find(c->env, c->dir, name, NULL) != Q_NOT_FOUND;
}

int catalog_read(struct env *env, const char *dir, uint64_t index, uint64_t term, struct manifest *ret_m,
                 struct error *e)
{
    char manifests[WHOLE_FILE_PATH_MAX];
    struct buf bytes = {.max = MANIFEST_BYTES_MAX};
    TRY(whole_file_path(dir, "manifests", manifests, e));
    int rv = read_bytes(env, manifests, index, term, &bytes, e);
    if (rv == 0) {
        rv = catalog_decode(&bytes, index, term, ret_m, e);
    }
    buf_close(&bytes);
    return rv;
}

/* BYTES is scratch memory. */
static int save_as(struct catalog *c, const char *name, struct manifest *m, bool has_differences,
                   struct buf *bytes, struct error *e)
{
    TRY(reserve(c, e));
    TRY(has_differences ? encode_version_2(m, bytes, e) : manifest_encode(m, bytes, e));
    TRY(whole_file_write(c->env, c->dir, name, bytes->data, bytes->len, e));
    const struct catalog_entry *old = catalog_find(c, m->index, m->term);
    assert(c->count < c->room);
    c->entry[old != NULL ? (size_t)(old - c->entry) : c->count++] = catalog_entry_of(m);
    qsort(c->entry, c->count, sizeof *c->entry, by_index);
    return env_sync_dir(c->env, c->dir, e);
}

int catalog_save(struct catalog *c, struct manifest *m, bool has_differences, struct error *e)
{
    char name[CATALOG_FILE_MAX];
    struct buf bytes;
    file_name(m->index, m->term, name);
    buf_init(&bytes, MANIFEST_BYTES_MAX);
    int rv = save_as(c, name, m, has_differences, &bytes, e);
    buf_close(&bytes);
    return rv == 0 ? 0 : error_wrap(e, "manifest %s", name);
}

int catalog_remove(struct catalog *c, uint64_t index, uint64_t term, struct error *e)
{
    char name[CATALOG_FILE_MAX];
    file_name(index, term, name);
    TRY(whole_file_remove(c->env, c->dir, name, e));
    /* The removal is durable before the caller removes chunks. Otherwise:
     * 1. A sweep removes the chunks of this manifest.
     * 2. The power fails, and the disk has kept only the removal of the chunks.
     * 3. The catalog lists a backup that cannot be restored. */
    TRY(env_sync_dir(c->env, c->dir, e));
    const struct catalog_entry *entry = catalog_find(c, index, term);
    if (entry != NULL) {
        struct catalog_entry *to = c->entry + (entry - c->entry);
        c->count--;
        memmove(to, to + 1, (size_t)(c->entry + c->count - to) * sizeof *to);
    }
    return 0;
}
