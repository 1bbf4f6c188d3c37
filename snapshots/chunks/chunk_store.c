#include "snapshots/chunks/chunk_store.h"

#include <stdlib.h>
#include <string.h>

#include "snapshots/chunks/chunk_over.h"

/* Earlier releases made a base a difference itself only when it was damaged, removed, and put again. */
enum { DEPTH_MAX = 4 };

static bool see(void *ctx, const char *text)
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
    int rc = dir_list(s->env, s->dir, s->reads, see, s, e);
    s->e = NULL;
    rc = s->reads && rc == Q_NOT_FOUND ? 0 : rc;
    s->listed = rc == 0 && s->failed == 0;
    return rc != 0 ? rc : s->failed;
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
    s->unsynced = !reads;
    int rc = whole_file_path(dir, "chunks", s->dir, e);
    rc = rc == 0 && !reads ? dir_make(env, s->dir, e) : rc;
    rc = rc == 0 && !env->ops->lockless ? chunk_store_list(s, e) : rc;
    if (rc != 0) {
        chunk_store_close(s);
        return rc;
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

/* Those from FROM on, as if they had never been put. */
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

/* Makes those that wait durable. After a failure none of the rest was put. */
static int chunk_store_settle(struct chunk_store *s, struct error *e)
{
    int rc = 0;
    for (unsigned i = 0; rc == 0 && i < s->waiting_count; i++) {
        char text[CHUNK_HEX];
        chunk_name_text(&s->waiting[i].name, text);
        rc = whole_file_end(s->env, s->dir, text, s->waiting[i].file, e);
        if (rc != 0) {
            error_wrap(e, "chunk %s", text);
            forget_waiting(s, i);
            drop_waiting(s, i + 1);
        }
    }
    s->waiting_count = 0;
    return rc;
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
    return !s->listed || name_set_has(&s->names, name);
}

static int put_chunk_store(struct chunk_store *s, const struct chunk_name *name, const void *bytes, size_t n,
                           struct error *e)
{
    char text[CHUNK_HEX];
    s->waiting[s->waiting_count].name = *name;
    s->waiting[s->waiting_count].replaces = chunk_store_has(s, name);
    /* First: what cannot be remembered is not written. */
    TRY(name_set_add(&s->names, name, e));
    chunk_name_text(name, text);
    struct env_file *file;
    if (whole_file_begin(s->env, s->dir, text, bytes, n, &file, e) != 0) {
        forget_waiting(s, s->waiting_count);
        return error_wrap(e, "chunk %s", text);
    }
    s->waiting[s->waiting_count++].file = file;
    s->unsynced = true;
    return s->waiting_count == CHUNK_STORE_WAITING ? chunk_store_settle(s, e) : 0;
}

int chunk_store_sync(struct chunk_store *s, struct error *e)
{
    if (!s->unsynced) {
        return 0;
    }
    int rc = chunk_store_settle(s, e);
    if (rc == 0) {
        rc = env_sync_dir(s->env, s->dir, e);
    }
    s->unsynced = rc != 0;
    return rc;
}

/* ---- chunks that are read ---- */

/* The path of a chunk, which does not wait for its sync any more. */
static int path_of(struct chunk_store *s, const struct chunk_name *name, char ret_path[WHOLE_FILE_PATH_MAX],
                   struct error *e)
{
    char text[CHUNK_HEX];
    chunk_name_text(name, text);
    TRY(chunk_store_settle(s, e));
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
static int read_file(struct env *env, const char *chunks, const struct chunk_name *name, struct buf *bytes,
                     struct error *e)
{
    char text[CHUNK_HEX], path[WHOLE_FILE_PATH_MAX];
    chunk_name_text(name, text);
    buf_clear(bytes);
    int rc = whole_file_path(chunks, text, path, e);
    if (rc == 0 && (rc = whole_file_read(env, path, bytes, e)) == Q_TOO_BIG) {
        return error_set(e, Q_CORRUPT, "chunk %s: its file is longer than any chunk's", text);
    }
    return rc == 0 ? 0 : error_wrap(e, "chunk %s", text);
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

static int read_chunk(struct env *env, const char *chunks, const struct chunk_name *name, unsigned depth,
                      struct buf *ret_encoded, struct error *e);

/* BYTES, a difference to BASE, becomes the chunk itself, encoded. */
static int resolve(struct env *env, const char *chunks, const struct chunk_name *base, unsigned depth,
                   struct pair *p, struct buf *bytes, struct error *e)
{
    if (depth == DEPTH_MAX) {
        return error_set(e, Q_CORRUPT, "it is a difference to one of %d more", DEPTH_MAX);
    }
    int rc = read_chunk(env, chunks, base, depth + 1, &p->bytes, e);
    if (rc == 0) {
        /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): pair_new() has set P, or it has failed */
        rc = chunk_decode(p->bytes.data, p->bytes.len, base, p->base, &p->base_n, e);
    }
    if (rc != 0) {
        error_wrap(e, "what it is stored as a difference to");
        return rc == Q_NOT_FOUND ? error_set(e, Q_CORRUPT, "what it is stored as a difference to is gone")
                                 : rc;
    }
    rc = chunk_over_decode(bytes->data, bytes->len, p->base, p->base_n, p->plain, &p->n, e);
    buf_clear(bytes);
    return rc != 0 ? rc : chunk_encode(p->plain, p->n, bytes, e);
}

static bool has_left_base(struct env *env, const char *chunks, const struct chunk_name *name,
                          const struct chunk_name *base, struct buf *bytes)
{
    struct chunk_name now;
    struct error ignored;
    return read_file(env, chunks, name, bytes, &ignored) == 0 &&
           !(chunk_over_base(bytes->data, bytes->len, &now) && chunk_name_equal(&now, base));
}

static int read_chunk(struct env *env, const char *chunks, const struct chunk_name *name, unsigned depth,
                      struct buf *ret_encoded, struct error *e)
{
    struct chunk_name base;
    struct pair *p = NULL;
    int rc = read_file(env, chunks, name, ret_encoded, e);
    if (rc != 0 || !chunk_over_base(ret_encoded->data, ret_encoded->len, &base)) {
        return rc;
    }
    if ((rc = pair_new(&p, e)) == 0) {
        rc = resolve(env, chunks, &base, depth, p, ret_encoded, e);
        pair_free(p);
    }
    /* Another process may have rewritten it since its file was read, and removed the base. */
    if (rc == Q_CORRUPT && depth < DEPTH_MAX && has_left_base(env, chunks, name, &base, ret_encoded)) {
        return read_chunk(env, chunks, name, depth + 1, ret_encoded, e);
    }
    if (rc != 0) {
        char text[CHUNK_HEX];
        chunk_name_text(name, text);
        error_wrap(e, "chunk %s", text);
    }
    return rc;
}

int chunk_store_get(struct chunk_store *s, const struct chunk_name *name, struct buf *ret_encoded,
                    struct error *e)
{
    int rc = read_chunk(s->env, s->dir, name, 0, ret_encoded, e);
    if (rc != 0 && s->waiting_count > 0) { /* perhaps it is one of those that wait, or made of one */
        rc = chunk_store_settle(s, e);
        rc = rc == 0 ? read_chunk(s->env, s->dir, name, 0, ret_encoded, e) : rc;
    }
    return rc;
}

void chunk_store_expect(const struct chunk_store *s, const struct chunk_name *name)
{
    char text[CHUNK_HEX], path[WHOLE_FILE_PATH_MAX];
    chunk_name_text(name, text);
    if (whole_file_path(s->dir, text, path, NULL) == 0) {
        env_expect(s->env, path);
    }
}

bool chunk_store_is_away(const struct chunk_store *s, int rc)
{
    return rc == Q_IO && s->env->ops->lockless;
}

int chunk_store_read(struct env *env, const char *dir, const struct chunk_name *name, struct buf *ret_encoded,
                     struct error *e)
{
    char chunks[WHOLE_FILE_PATH_MAX];
    TRY(whole_file_path(dir, "chunks", chunks, e));
    return read_chunk(env, chunks, name, 0, ret_encoded, e);
}

bool chunk_store_is_damage(int rc)
{
    return rc != 0 && rc != Q_NOMEM && rc != Q_CLOSED;
}

int chunk_store_base(struct chunk_store *s, const struct chunk_name *name, bool *ret_is_over,
                     struct chunk_name *ret_base, struct error *e)
{
    uint8_t header[CHUNK_OVER_HEADER_BYTES];
    struct env_file *file;
    size_t n;
    int rc = open_chunk(s, name, &file, e);
    if (rc != 0) {
        return rc;
    }
    rc = env_read(s->env, file, 0, header, sizeof header, &n, e);
    env_close(s->env, file);
    if (rc == 0) {
        *ret_is_over = chunk_over_base(header, n, ret_base);
    }
    return rc;
}

bool chunk_store_is_broken(struct chunk_store *s, const struct chunk_name *name)
{
    struct chunk_name file = *name;
    bool is_over = true;
    for (unsigned depth = 0; is_over && depth <= DEPTH_MAX; depth++) {
        if (!chunk_store_has(s, &file)) {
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
    return chunk_store_has(s, name) ? 0 : put_chunk_store(s, name, encoded, n, e);
}

int chunk_store_make_whole(struct chunk_store *s, const struct chunk_name *name, struct error *e)
{
    struct pair *p = NULL;
    int rc = pair_new(&p, e);
    if (rc != 0) {
        return rc;
    }
    rc = chunk_store_get(s, name, &p->bytes, e);
    rc = rc == 0 ? chunk_decode(p->bytes.data, p->bytes.len, name, p->plain, &p->n, e) : rc;
    rc = rc == 0 ? put_chunk_store(s, name, p->bytes.data, p->bytes.len, e) : rc;
    pair_free(p);
    return rc;
}

int chunk_store_remove(struct chunk_store *s, const struct chunk_name *name, struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];
    int rc = path_of(s, name, path, e);
    if (rc != 0 || (!s->reads && (rc = env_unlink(s->env, path, e)) != 0 && rc != Q_NOT_FOUND)) {
        return rc;
    }
    name_set_remove(&s->names, name);
    s->unsynced = !s->reads;
    return 0;
}

int chunk_store_bytes(struct chunk_store *s, const struct chunk_name *name, uint64_t *ret_bytes,
                      struct error *e)
{
    struct env_file *file;
    int rc = open_chunk(s, name, &file, e);
    if (rc != 0) {
        return rc;
    }
    rc = env_size(s->env, file, ret_bytes, e);
    env_close(s->env, file);
    return rc;
}
