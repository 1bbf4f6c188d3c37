#include "backup/s3/object_store.h"

#include <stdio.h>
#include <stdlib.h>

#include "backup/s3/s3_listing.h"
#include "base/env_layer.h"

enum {
    OBJECT_MAX = 256 * 1024 * 1024,
    READ_AHEAD_MAX = 5 * 1024 * 1024, /* a larger object is fetched when it is opened */
    CHANGING_BYTES_MAX = 64 * 1024 * 1024,
    EXPECTED_MAX = 1024,
    REFUSAL_MAX = 64 * 1024,
    DIRS_MAX = 64 * 1024,
};

struct object_store {
    struct env_layer layer;
    struct s3_client *client;
    char *root;                 /* without a slash at its end */
    struct list drafts;         /* files that were created, and neither renamed nor unlinked */
    struct list changes;        /* PUTs and DELETEs under way */
    struct error failed_change; /* the first failure that is not reported yet; code Q_OK: none */
    struct list reading;        /* GETs of expected files, in order */
    struct list expected;       /* the GETs after those, not started yet */
    unsigned reading_count, expected_count;
    struct buf dirs; /* the keys of make_dir(), each ended by a NUL */
    enum s3_order order;
    bool checks_ends;
};

struct object_file {
    struct list link; /* in DRAFTS, or in no list */
    bool open;
    struct buf bytes;
    char key[];
};

static struct object_store *store_of(struct env *env)
{
    return (struct object_store *)(void *)env;
}

static struct object_file *object_of(struct env_file *file)
{
    return (struct object_file *)(void *)file;
}

static struct s3_request *listed_request(struct list *item)
{
    return CONTAINER_OF(item, struct s3_request, link);
}

static struct s3_request *find_request(struct list *requests, const char *key)
{
    LIST_EACH (requests, item) {
        if (strcmp(listed_request(item)->key, key) == 0) {
            return listed_request(item);
        }
    }
    return NULL;
}

static int no_memory(struct error *e)
{
    return error_set(e, Q_NOMEM, "out of memory for a request to the object store");
}

/* The key of a directory ends with a slash, or is empty. */
static int key_of(const struct object_store *s, const char *path, bool is_dir, char ret_key[S3_KEY_MAX],
                  struct error *e)
{
    size_t n = strlen(s->root);

    if (strncmp(path, s->root, n) != 0 || (path[n] != '/' && path[n] != '\0')) {
        return error_set(e, Q_IO, "%s is not in the object store %s", path, s->root);
    }
    const char *rest = path + n + strspn(path + n, "/");
    int len = snprintf(ret_key, S3_KEY_MAX, "%s%s%s", s3_client_bucket(s->client)->prefix, rest,
                       is_dir && rest[0] != '\0' ? "/" : "");
    return len < S3_KEY_MAX ? 0 : error_set(e, Q_IO, "the key of %s is too long", path);
}

/* ---- changes ---- */

/* Frees the finished changes. Returns true if a new change of N bytes to KEY must wait for the others. */
static bool collect_changes(struct object_store *s, const char *key, size_t n)
{
    unsigned count = 0;

    LIST_EACH_SAFE (&s->changes, item) {
        struct s3_request *r = listed_request(item);
        bool was_gone = r->method == S3_DELETE && r->failed.code == Q_NOT_FOUND;

        if (!r->done) {
            count++;
            n += r->body.len;
            continue;
        }
        if (r->failed.code != Q_OK && !was_gone && s->failed_change.code == Q_OK) {
            error_set(&s->failed_change, r->failed.code == Q_NOMEM ? Q_NOMEM : Q_IO, "%s", r->failed.text);
        }
        s3_request_free(s->client, r);
    }
    return count >= S3_AT_ONCE || (count > 0 && n > CHANGING_BYTES_MAX) ||
           find_request(&s->changes, key) != NULL;
}

static void wait_for_changes(struct object_store *s)
{
    LIST_EACH (&s->changes, item) {
        (void)s3_wait(s->client, listed_request(item), NULL);
    }
    collect_changes(s, "", 0);
}

static int report_changes(struct object_store *s, struct error *e)
{
    int rv = s->failed_change.code == Q_OK ? 0 : error_copy(e, &s->failed_change);

    s->failed_change.code = Q_OK;
    return rv;
}

static void forget_expected(struct object_store *s)
{
    for (; s->reading_count > 0; s->reading_count--) {
        s3_request_free(s->client, listed_request(s->reading.next));
    }
    for (; s->expected_count > 0; s->expected_count--) {
        s3_request_free(s->client, listed_request(s->expected.next));
    }
}

/* Takes the bytes of BODY, which is NULL for a DELETE. */
static int start_change(struct object_store *s, const char *key, struct buf *body, struct error *e)
{
    if (find_request(&s->reading, key) != NULL) {
        forget_expected(s);
    }
    while (collect_changes(s, key, body != NULL ? body->len : 0)) {
        s3_poll(s->client);
    }
    TRY(report_changes(s, e));
    struct s3_request *r = s3_request_new(body != NULL ? S3_PUT : S3_DELETE, key, REFUSAL_MAX);
    if (r == NULL) {
        return no_memory(e);
    }
    if (body != NULL) {
        r->body = *body;
        buf_init(body, 0);
    }
    list_push(&s->changes, &r->link);
    s3_start(s->client, r);
    return 0;
}

static int objects_sync_dir(struct env *env, UNUSED const char *path, struct error *e)
{
    wait_for_changes(store_of(env));
    return report_changes(store_of(env), e);
}

/* ---- files in memory ---- */

static struct object_file *object_new(const char *key)
{
    struct object_file *f = calloc(1, sizeof *f + strlen(key) + 1);

    if (f != NULL) {
        list_init(&f->link);
        f->open = true;
        buf_init(&f->bytes, OBJECT_MAX);
        memcpy(f->key, key, strlen(key) + 1);
    }
    return f;
}

static void free_if_unused(struct object_file *f)
{
    if (!f->open && list_empty(&f->link)) {
        buf_close(&f->bytes);
        free(f);
    }
}

static struct object_file *find_draft(struct object_store *s, const char *key)
{
    LIST_EACH (&s->drafts, item) {
        struct object_file *f = CONTAINER_OF(item, struct object_file, link);

        if (strcmp(f->key, key) == 0) {
            return f;
        }
    }
    return NULL;
}

static void drop_draft(struct object_file *f)
{
    list_remove(&f->link);
    free_if_unused(f);
}

static void objects_close(struct env_file *file)
{
    if (file != NULL) {
        object_of(file)->open = false;
        free_if_unused(object_of(file));
    }
}

static int objects_size(struct env_file *file, uint64_t *ret_size, UNUSED struct error *e)
{
    *ret_size = object_of(file)->bytes.len;
    return 0;
}

static int objects_read(struct env_file *file, uint64_t offset, void *p, size_t n, size_t *ret_n,
                        UNUSED struct error *e)
{
    const struct buf *bytes = &object_of(file)->bytes;
    size_t left = offset < bytes->len ? bytes->len - (size_t)offset : 0;

    *ret_n = n < left ? n : left;
    if (*ret_n > 0) {
        memcpy(p, bytes->data + offset, *ret_n);
    }
    return 0;
}

static int objects_write(struct env_file *file, uint64_t offset, const void *p, size_t n, struct error *e)
{
    struct object_file *f = object_of(file);

    if (list_empty(&f->link) || offset != f->bytes.len) {
        return error_set(e, Q_IO, "object %s can only be written once, from its beginning", f->key);
    }
    buf_put_bytes(&f->bytes, p, n);
    return buf_check(&f->bytes, "an object", e);
}

static int objects_sync(UNUSED struct env_file *file, UNUSED struct error *e)
{
    return 0;
}

static int objects_rename(struct env *env, const char *from, const char *to, struct error *e)
{
    struct object_store *s = store_of(env);
    char key[S3_KEY_MAX];

    TRY(key_of(s, from, false, key, e));
    struct object_file *f = find_draft(s, key);
    if (f == NULL) {
        return error_set(e, Q_IO, "cannot rename the object %s", from);
    }
    TRY(key_of(s, to, false, key, e));
    TRY(start_change(s, key, &f->bytes, e));
    drop_draft(f);
    return 0;
}

static int objects_unlink(struct env *env, const char *path, struct error *e)
{
    struct object_store *s = store_of(env);
    char key[S3_KEY_MAX];

    TRY(key_of(s, path, false, key, e));
    struct object_file *f = find_draft(s, key);
    if (f != NULL) {
        drop_draft(f);
        return 0;
    }
    return start_change(s, key, NULL, e);
}

/* ---- reading ---- */

static void read_ahead(struct object_store *s)
{
    for (; s->reading_count < S3_AT_ONCE && s->expected_count > 0; s->reading_count++, s->expected_count--) {
        struct list *item = list_pop(&s->expected);

        list_push(&s->reading, item);
        s3_start(s->client, listed_request(item));
    }
}

static void objects_expect(struct env *env, const char *path)
{
    struct object_store *s = store_of(env);
    char key[S3_KEY_MAX];

    if (s->expected_count == EXPECTED_MAX || key_of(s, path, false, key, NULL) != 0 ||
        find_request(&s->reading, key) != NULL || find_request(&s->expected, key) != NULL) {
        return;
    }
    struct s3_request *r = s3_request_new(S3_GET, key, READ_AHEAD_MAX);
    if (r != NULL) {
        wait_for_changes(s);
        list_push(&s->expected, &r->link);
        s->expected_count++;
        read_ahead(s);
    }
}

/* Returns the GET that was started for KEY, which the caller now owns, or NULL if KEY was not expected. */
static struct s3_request *take_expected(struct object_store *s, const char *key)
{
    struct s3_request *r = find_request(&s->reading, key);

    if (r == NULL && (r = find_request(&s->expected, key)) == NULL) {
        return NULL;
    }
    while (s->reading.next != &r->link) {
        s3_request_free(s->client, listed_request(s->reading.next));
        s->reading_count--;
        read_ahead(s);
    }
    list_remove(&r->link);
    s->reading_count--;
    read_ahead(s);
    return r;
}

static int fetch_object(struct object_store *s, struct object_file *f, struct error *e)
{
    struct s3_request *r = take_expected(s, f->key);

    if (r == NULL || s3_wait(s->client, r, NULL) == Q_TOO_BIG) {
        s3_request_free(s->client, r);
        if ((r = s3_request_new(S3_GET, f->key, OBJECT_MAX)) == NULL) {
            return no_memory(e);
        }
        wait_for_changes(s);
        s3_start(s->client, r);
    }
    int rv = s3_wait(s->client, r, e);
    if (rv == 0) {
        f->bytes = r->answer;
        buf_init(&r->answer, 0);
    }
    s3_request_free(s->client, r);
    return rv;
}

static int objects_open(struct env *env, const char *path, unsigned flags, struct env_file **ret_file,
                        struct error *e)
{
    struct object_store *s = store_of(env);
    char key[S3_KEY_MAX];
    int rv = 0;

    TRY(key_of(s, path, false, key, e));
    struct object_file *f = object_new(key);
    if (f == NULL) {
        return no_memory(e);
    }
    if ((flags & ENV_CREATE) == 0) {
        rv = fetch_object(s, f, e);
    } else if (find_draft(s, key) != NULL) {
        rv = error_set(e, Q_CONFLICT, "%s is being written", path);
    } else {
        list_push(&s->drafts, &f->link);
    }
    if (rv != 0) {
        objects_close((struct env_file *)(void *)f);
        return rv == Q_NOT_FOUND ? error_set(e, Q_NOT_FOUND, "%s does not exist", path) : rv;
    }
    *ret_file = (struct env_file *)(void *)f;
    return 0;
}

/* ---- directories ---- */

static bool was_made(const struct object_store *s, const char *key)
{
    for (size_t at = 0; at < s->dirs.len; at += strlen((char *)s->dirs.data + at) + 1) {
        if (strcmp((char *)s->dirs.data + at, key) == 0) {
            return true;
        }
    }
    return false;
}

static int objects_make_dir(struct env *env, const char *path, struct error *e)
{
    struct object_store *s = store_of(env);
    char key[S3_KEY_MAX];

    TRY(key_of(s, path, true, key, e));
    if (was_made(s, key)) {
        return 0;
    }
    buf_put_bytes(&s->dirs, key, strlen(key) + 1);
    return buf_check(&s->dirs, "the list of directories", e);
}

static int objects_list_between(struct env *env, const char *path, const char *after, const char *before,
                                void (*each)(void *ctx, const char *name), void *ctx, bool *ret_is_whole,
                                struct error *e)
{
    struct object_store *s = store_of(env);
    char key[S3_KEY_MAX];
    struct s3_listing l = {.client = s->client,
                           .prefix = key,
                           .after = after,
                           .before = before,
                           .each = each,
                           .ctx = ctx,
                           .checks_end = s->checks_ends};

    TRY(key_of(s, path, true, key, e));
    wait_for_changes(s);
    TRY(s3_listing_run(&l, &s->order, e));
    *ret_is_whole = l.is_whole;
    if (l.names == 0 && !was_made(s, key)) {
        return error_set(e, Q_NOT_FOUND, "%s does not exist", path);
    }
    return 0;
}

static int objects_list_dir(struct env *env, const char *path, void (*each)(void *ctx, const char *name),
                            void *ctx, struct error *e)
{
    bool is_whole;

    return objects_list_between(env, path, "", "", each, ctx, &is_whole, e);
}

static int objects_lock(UNUSED struct env *env, UNUSED const char *path, struct env_file **ret_file,
                        struct error *e)
{
    struct object_file *f = object_new("");

    if (f == NULL) {
        return no_memory(e);
    }
    *ret_file = (struct env_file *)(void *)f;
    return 0;
}

static int objects_space(UNUSED struct env *env, UNUSED const char *path, uint64_t *ret_free,
                         UNUSED struct error *e)
{
    *ret_free = UINT64_MAX;
    return 0;
}

static void set_file_functions(struct env_ops *ops)
{
    ops->open = objects_open;
    ops->close = objects_close;
    ops->size = objects_size;
    ops->read = objects_read;
    ops->write = objects_write;
    ops->sync = objects_sync;
    ops->rename = objects_rename;
    ops->unlink = objects_unlink;
    ops->make_dir = objects_make_dir;
    ops->sync_dir = objects_sync_dir;
    ops->list_dir = objects_list_dir;
    ops->list_between = objects_list_between;
    ops->lock = objects_lock;
    ops->space = objects_space;
    ops->expect = objects_expect;
    ops->lockless = true;
}

int object_store_open(struct env *below, const char *name, const char *credentials_file, struct env **ret_env,
                      struct error *e)
{
    struct object_store *s = calloc(1, sizeof *s);
    size_t n = strlen(name);

    if (s == NULL) {
        return no_memory(e);
    }
    env_layer_init(&s->layer, below);
    set_file_functions(&s->layer.ops);
    list_init(&s->drafts);
    list_init(&s->changes);
    list_init(&s->reading);
    list_init(&s->expected);
    buf_init(&s->dirs, DIRS_MAX);
    while (n > 0 && name[n - 1] == '/') {
        n--;
    }
    s->root = strndup(name, n);
    int rv = s->root != NULL ? s3_client_new(name, credentials_file, &s->client, e) : no_memory(e);
    if (rv != 0) {
        object_store_close(&s->layer.env);
        return rv;
    }
    *ret_env = &s->layer.env;
    return 0;
}

void object_store_check_listings(struct env *env)
{
    store_of(env)->checks_ends = true;
}

bool object_store_keeps_versions(struct env *env)
{
    return s3_client_keeps_versions(store_of(env)->client);
}

void object_store_close(struct env *env)
{
    struct object_store *s = store_of(env);

    if (s == NULL) {
        return;
    }
    forget_expected(s);
    LIST_EACH_SAFE (&s->changes, item) {
        s3_request_free(s->client, listed_request(item));
    }
    LIST_EACH_SAFE (&s->drafts, item) {
        drop_draft(CONTAINER_OF(item, struct object_file, link));
    }
    s3_client_free(s->client);
    buf_close(&s->dirs);
    free(s->root);
    free(s);
}
