#include "snapshots/chunks/chunk_store.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "snapshots/chunks/chunk_over.h"
#include "snapshots/chunks/difference_name.h"

/* Limit of a chain of differences. Earlier releases stored a base as a difference only if it was damaged,
 * removed, and put again. */
enum { DEPTH_MAX = 4 };

static bool add_listed_name(void *ctx, const char *text)
{
    struct chunk_store *s = ctx;
    struct chunk_name name;
    if (s->failed == 0 && chunk_name_parse(text, &name)) {
        s->failed = name_set_add(&s->names, &name, s->e);
    }
    return true;
}

int chunk_store_list(struct chunk_store *s, struct error *e)
{
    name_set_close(&s->names);
    s->e = e;
    s->failed = 0;
    int rv = dir_list(s->env, s->dir, s->reads, add_listed_name, s, e);
    s->e = NULL;
    rv = s->reads && rv == Q_NOT_FOUND ? 0 : rv;
    s->listed = rv == 0 && s->failed == 0;
    TRY(rv);
    return s->failed;
}

static int open_directory(struct chunk_store *s, const char *dir, struct error *e)
{
    TRY(whole_file_path(dir, "chunks", s->dir, e));
    if (!s->reads) {
        TRY(dir_make(s->env, s->dir, e));
    }
    return s->env->ops->lockless ? 0 : chunk_store_list(s, e);
}

int chunk_store_open(struct env *env, const char *dir, bool reads, struct chunk_store **ret_store,
                     struct error *e)
{
    struct chunk_store *s = calloc(1, sizeof *s);
    if (s == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a chunk store");
    }
    s->env = env;
    s->reads = reads;
    s->is_shared = reads || env->ops->lockless;
    s->unsynced = !reads;
    int rv = open_directory(s, dir, e);
    if (rv != 0) {
        chunk_store_close(s);
        return rv;
    }
    *ret_store = s;
    return 0;
}

static void forget_waiting(struct chunk_store *s, unsigned i)
{
    if (!s->waiting[i].replaces) {
        name_set_remove(&s->names, &s->waiting[i].name);
    }
}

/* Removes the waiting chunks from position FROM on, as if they had never been put. Empties the list. */
static void drop_waiting(struct chunk_store *s, unsigned from)
{
    for (unsigned i = from; i < s->waiting_count; i++) {
        char text[CHUNK_HEX];
        chunk_name_text(&s->waiting[i].name, text);
        whole_file_drop(s->env, s->dir, text, s->waiting[i].file);
        forget_waiting(s, i);
    }
    s->waiting_count = 0;
}

/* Syncs the waiting chunks and gives them their names. After a failure, the chunk that failed and all later
 * ones count as never put. */
static int sync_waiting(struct chunk_store *s, struct error *e)
{
    int rv = 0;
    for (unsigned i = 0; rv == 0 && i < s->waiting_count; i++) {
        char text[CHUNK_HEX];
        chunk_name_text(&s->waiting[i].name, text);
        rv = whole_file_end(s->env, s->dir, text, s->waiting[i].file, e);
        if (rv != 0) {
            error_wrap(e, "chunk %s", text);
            forget_waiting(s, i);
            drop_waiting(s, i + 1);
        }
    }
    s->waiting_count = 0;
    return rv;
}

void chunk_store_close(struct chunk_store *s)
{
    if (s != NULL) {
        drop_waiting(s, 0);
        name_set_close(&s->names);
        free(s);
    }
}

bool chunk_store_has(const struct chunk_store *s, const struct chunk_name *name)
{
    struct difference_name d;
    return !s->listed || name_set_has(&s->names, name) || difference_name_used(&s->names, name, &d);
}

/* Gives the file its name, if it still waits for its sync. */
static int sync_if_waiting(struct chunk_store *s, const struct chunk_name *name, struct error *e)
{
    for (unsigned i = 0; i < s->waiting_count; i++) {
        if (chunk_name_equal(&s->waiting[i].name, name)) {
            return sync_waiting(s, e);
        }
    }
    return 0;
}

int chunk_store_put_file(struct chunk_store *s, const struct chunk_name *name, const void *bytes, size_t n,
                         struct error *e)
{
    char text[CHUNK_HEX];
    TRY(sync_if_waiting(s, name, e));
    assert(s->waiting_count < CHUNK_STORE_WAITING);
    s->waiting[s->waiting_count].name = *name;
    s->waiting[s->waiting_count].replaces = name_set_has(&s->names, name);
    /* The name is added first, so that no file is written that the set cannot record. */
    TRY(name_set_add(&s->names, name, e));
    chunk_name_text(name, text);
    struct env_file *file;
    if (whole_file_begin(s->env, s->dir, text, bytes, n, &file, e) != 0) {
        forget_waiting(s, s->waiting_count);
        return error_wrap(e, "chunk %s", text);
    }
    s->waiting[s->waiting_count++].file = file;
    s->unsynced = true;
    return s->waiting_count == CHUNK_STORE_WAITING ? sync_waiting(s, e) : 0;
}

int chunk_store_sync(struct chunk_store *s, struct error *e)
{
    if (!s->unsynced) {
        return 0;
    }
    TRY(sync_waiting(s, e));
    TRY(env_sync_dir(s->env, s->dir, e));
    s->unsynced = false;
    return 0;
}

/* ---- reading chunks ---- */

/* Returns the path of a chunk. First syncs the waiting chunks, so that their files have their final names. */
static int path_of(struct chunk_store *s, const struct chunk_name *name, char ret_path[WHOLE_FILE_PATH_MAX],
                   struct error *e)
{
    char text[CHUNK_HEX];
    chunk_name_text(name, text);
    TRY(sync_waiting(s, e));
    return whole_file_path(s->dir, text, ret_path, e);
}

static int open_chunk(struct chunk_store *s, const struct chunk_name *name, struct env_file **ret_file,
                      struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];
    TRY(path_of(s, name, path, e));
    return env_open(s->env, path, 0, ret_file, e);
}

/* BYTES is emptied first. */
static int read_file(const struct chunk_store *s, const struct chunk_name *name, struct buf *bytes,
                     struct error *e)
{
    char text[CHUNK_HEX], path[WHOLE_FILE_PATH_MAX];
    chunk_name_text(name, text);
    buf_clear(bytes);
    int rv = whole_file_path(s->dir, text, path, e);
    if (rv == 0 && (rv = whole_file_read(s->env, path, bytes, e)) == Q_TOO_BIG) {
        return error_set(e, Q_CORRUPT, "chunk %s: its file is longer than any chunk's", text);
    }
    return rv == 0 ? 0 : error_wrap(e, "chunk %s", text);
}

/* Memory for a chunk that is a difference, and for its base. */
struct pair {
    struct buf bytes;
    size_t base_n, n;
    uint8_t base[CHUNK_BYTES], plain[CHUNK_BYTES];
};

static int pair_new(struct pair **ret_pair, struct error *e)
{
    struct pair *p = malloc(sizeof *p);
    if (p == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a chunk and its base");
    }
    buf_init(&p->bytes, CHUNK_OVER_MAX);
    *ret_pair = p;
    return 0;
}

static void pair_free(struct pair *p)
{
    buf_close(&p->bytes);
    free(p);
}

static int read_chunk(const struct chunk_store *s, const struct chunk_name *name, unsigned depth,
                      struct buf *ret_encoded, struct error *e);

/* Replaces BYTES, a difference to BASE, with the whole encoded chunk. */
static int resolve(const struct chunk_store *s, const struct chunk_name *base, unsigned depth, struct pair *p,
                   struct buf *bytes, struct error *e)
{
    if (depth == DEPTH_MAX) {
        return error_set(e, Q_CORRUPT, "it is a difference to one of %d more", DEPTH_MAX);
    }
    int rv = read_chunk(s, base, depth + 1, &p->bytes, e);
    if (rv == 0) {
        /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): pair_new() has set P, or it has failed */
        rv = chunk_decode(p->bytes.data, p->bytes.len, base, p->base, &p->base_n, e);
    }
    if (rv != 0) {
        error_wrap(e, "what it is stored as a difference to");
        return rv == Q_NOT_FOUND ? error_set(e, Q_CORRUPT, "what it is stored as a difference to is gone")
                                 : rv;
    }
    rv = chunk_over_decode(bytes->data, bytes->len, p->base, p->base_n, p->plain, &p->n, e);
    buf_clear(bytes);
    TRY(rv);
    return chunk_encode(p->plain, p->n, bytes, e);
}

/* Reads the chunk NAME into BYTES again. True if it is no longer stored as a difference to BASE. */
static bool has_left_base(const struct chunk_store *s, const struct chunk_name *name,
                          const struct chunk_name *base, struct buf *bytes)
{
    struct chunk_name now;
    struct error ignored;
    return read_file(s, name, bytes, &ignored) == 0 &&
           !(chunk_over_base(bytes->data, bytes->len, &now) && chunk_name_equal(&now, base));
}

static int read_chunk(const struct chunk_store *s, const struct chunk_name *name, unsigned depth,
                      struct buf *ret_encoded, struct error *e)
{
    struct chunk_name base;
    struct pair *p = NULL;
    TRY(read_file(s, name, ret_encoded, e));
    if (!chunk_over_base(ret_encoded->data, ret_encoded->len, &base)) {
        return 0;
    }
    int rv = pair_new(&p, e);
    if (rv == 0) {
        rv = resolve(s, &base, depth, p, ret_encoded, e);
        pair_free(p);
    }
    /* Another process may have rewritten the chunk since its file was read, and removed the base. */
    if (rv == Q_CORRUPT && depth < DEPTH_MAX && has_left_base(s, name, &base, ret_encoded)) {
        return read_chunk(s, name, depth + 1, ret_encoded, e);
    }
    if (rv != 0) {
        char text[CHUNK_HEX];
        chunk_name_text(name, text);
        error_wrap(e, "chunk %s", text);
    }
    return rv;
}

int chunk_store_get(struct chunk_store *s, const struct chunk_name *name, struct buf *ret_encoded,
                    struct error *e)
{
    int rv = read_chunk(s, name, 0, ret_encoded, e);
    if (rv != 0 && s->waiting_count > 0) { /* the chunk or its base may still wait for its sync */
        TRY(sync_waiting(s, e));
        rv = read_chunk(s, name, 0, ret_encoded, e);
    }
    s->bytes_read += ret_encoded->len;
    return rv;
}

int chunk_store_get_file(struct chunk_store *s, const struct chunk_name *name, struct buf *ret_bytes,
                         struct error *e)
{
    TRY(sync_if_waiting(s, name, e));
    TRY(read_file(s, name, ret_bytes, e));
    s->bytes_read += ret_bytes->len;
    return 0;
}

static void prefetch_file(const struct chunk_store *s, const struct chunk_name *name)
{
    char text[CHUNK_HEX], path[WHOLE_FILE_PATH_MAX];
    chunk_name_text(name, text);
    if (whole_file_path(s->dir, text, path, NULL) == 0) {
        env_expect(s->env, path);
    }
}

void chunk_store_prefetch(const struct chunk_store *s, const struct chunk_name *name)
{
    struct difference_name d;
    if (difference_name_used(&s->names, name, &d)) {
        prefetch_file(s, &d.base);
        prefetch_file(s, &d.file);
    } else {
        prefetch_file(s, name);
    }
}

bool chunk_store_is_unavailable(const struct chunk_store *s, int rv)
{
    return rv == Q_IO && s->env->ops->lockless;
}

int chunk_store_base(struct chunk_store *s, const struct chunk_name *name, bool *ret_is_over,
                     struct chunk_name *ret_base, struct error *e)
{
    uint8_t header[CHUNK_OVER_HEADER_BYTES];
    struct env_file *file;
    size_t n;
    TRY(open_chunk(s, name, &file, e));
    int rv = env_read(s->env, file, 0, header, sizeof header, &n, e);
    env_close(s->env, file);
    if (rv == 0) {
        *ret_is_over = chunk_over_base(header, n, ret_base);
    }
    return rv;
}

bool chunk_store_is_broken(struct chunk_store *s, const struct chunk_name *name)
{
    struct chunk_name file = *name;
    bool is_over = true;
    for (unsigned depth = 0; is_over && depth <= DEPTH_MAX; depth++) {
        if (!name_set_has(&s->names, &file)) {
            return true;
        }
        if (chunk_store_base(s, &file, &is_over, &file, NULL) != 0) {
            return false;
        }
    }
    return is_over;
}

int chunk_store_put(struct chunk_store *s, const struct chunk_name *name, const void *encoded, size_t n,
                    struct error *e)
{
    return chunk_store_has(s, name) ? 0 : chunk_store_put_file(s, name, encoded, n, e);
}

static int rewrite_whole(struct chunk_store *s, const struct chunk_name *name, struct pair *p,
                         struct error *e)
{
    TRY(chunk_store_get(s, name, &p->bytes, e));
    TRY(chunk_decode(p->bytes.data, p->bytes.len, name, p->plain, &p->n, e));
    return chunk_store_put_file(s, name, p->bytes.data, p->bytes.len, e);
}

int chunk_store_make_whole(struct chunk_store *s, const struct chunk_name *name, struct error *e)
{
    struct pair *p = NULL;
    TRY(pair_new(&p, e));
    int rv = rewrite_whole(s, name, p, e);
    pair_free(p);
    return rv;
}

int chunk_store_remove(struct chunk_store *s, const struct chunk_name *name, struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];
    TRY(path_of(s, name, path, e));
    int rv = s->reads ? 0 : env_unlink(s->env, path, e);
    if (rv != 0 && rv != Q_NOT_FOUND) {
        return rv;
    }
    name_set_remove(&s->names, name);
    s->unsynced = !s->reads;
    return 0;
}

int chunk_store_bytes(struct chunk_store *s, const struct chunk_name *name, uint64_t *ret_bytes,
                      struct error *e)
{
    struct env_file *file;
    TRY(open_chunk(s, name, &file, e));
    int rv = env_size(s->env, file, ret_bytes, e);
    env_close(s->env, file);
    return rv;
}
