#include "env/crypt/crypt_env.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/env_layer.h"
#include "base/object.h"
#include "base/whole_file.h"
#include "env/crypt/crypt_file.h"
#include "env/crypt/hidden_names.h"
#include "env/crypt/node_files.h"

enum { HANDLE_MAGIC = 0x43525946, USERS_MAX = 16 };

struct handle;

/* The encrypting layer. Its locks are taken in this order: the rwlock `names`, the mutex of a file handle,
 * the mutex `lists`. */
struct crypt_env {
    struct env_layer layer;
    struct keyring *ring;
    /* This cipher encrypts the file names of snapshot chunks. It is NULL while encryption is being turned
     * off. */
    struct hidden_names *hidden;
    pthread_rwlock_t names; /* held shared to open, rename or remove a file; exclusively to replace one */
    _Atomic uint64_t renames_begun, renames_ended;

    /* This mutex guards the next group of fields, and the path in each file handle. */
    pthread_mutex_t lists;
    struct list handles;
    struct handle *kept_lock, *watched;
    /* This byte range covers all writes to a file since crypt_env_watch() was called for it. */
    uint64_t changed_from, changed_to;

    /* Only the loop's thread uses the remaining fields. */
    struct list refused; /* the writes (struct env_write) that could not be submitted */
    struct env_work refusal;
    struct error refusal_error;
};

/* An open file of the encrypting layer. Callers see it as a struct env_file. */
struct handle {
    OBJECT_MAGIC;
    struct crypt_env *owner;
    struct list link;
    pthread_mutex_t lock; /* guards the fields `file` and `broken` */
    struct crypt_file file;
    /* True if the file was replaced with a copy, but that rename may not be durable. Writes then fail. */
    bool broken;
    /* The file's asynchronous writes in flight (struct submitted). Event loop only. */
    struct list submitted;
    /* The file's current path, which follows renames; "" if the file was removed. */
    char path[WHOLE_FILE_PATH_MAX];
};

struct submitted {
    /* The write request that goes to the underlying I/O layer in place of the caller's request. */
    struct env_write write;
    struct env_write *of_user;
    void *bytes; /* the ciphertext to write; NULL if the file is unencrypted */
    struct list link;
};

static struct crypt_env *crypt_env_of(struct env *env)
{
    return CONTAINER_OF(env, struct crypt_env, layer.env);
}

static struct handle *handle_of(struct env_file *file)
{
    return CAST(struct handle, (void *)file, HANDLE_MAGIC);
}

/* ---- paths ---- */

/* Copies PATH without repeated slashes, so that paths can be compared. */
static void copy_path(char to[WHOLE_FILE_PATH_MAX], const char *path)
{
    size_t n = 0;

    for (const char *p = path; *p != '\0' && n < WHOLE_FILE_PATH_MAX - 1; p++) {
        if (*p != '/' || p[1] != '/') {
            to[n++] = *p;
        }
    }
    to[n] = '\0';
}

/* Sets RET_PATH to the path under which PATH is stored on disk. The two differ only for a snapshot chunk,
 * whose file name is encrypted. */
static int stored_path(const struct crypt_env *c, const char *path, char ret_path[WHOLE_FILE_PATH_MAX],
                       struct error *e)
{
    char hidden[HIDDEN_NAME_MAX];

    if ((size_t)snprintf(ret_path, WHOLE_FILE_PATH_MAX, "%s", path) >= WHOLE_FILE_PATH_MAX) {
        return error_set(e, Q_IO, "the path %s is too long", path);
    }
    char *name = strrchr(ret_path, '/');
    if (c->hidden == NULL || name == NULL || !node_files_is_chunk(path) || !hidden_names_applies(name + 1)) {
        return 0;
    }
    TRY(hidden_names_hide(c->hidden, name + 1, hidden, e));
    /* The buffer has room, because encrypting a file name does not change its length. */
    memcpy(name + 1, hidden, strlen(hidden) + 1);
    return 0;
}

/* Updates the paths of open handles after the file or directory FROM was renamed to TO, or removed (TO
 * NULL). */
static void move_handles(struct crypt_env *c, const char *from, const char *to)
{
    char old[WHOLE_FILE_PATH_MAX], moved[2 * WHOLE_FILE_PATH_MAX];

    copy_path(old, from);
    size_t n = strlen(old);
    pthread_mutex_lock(&c->lists);
    LIST_EACH (&c->handles, item) {
        struct handle *h = CONTAINER_OF(item, struct handle, link);

        if (strncmp(h->path, old, n) == 0 && (h->path[n] == '\0' || h->path[n] == '/')) {
            snprintf(moved, sizeof moved, "%s%s", to != NULL ? to : "", to != NULL ? h->path + n : "");
            copy_path(h->path, moved);
        }
    }
    pthread_mutex_unlock(&c->lists);
}

/* ---- open files ---- */

static void crypt_env_close(struct env_file *file)
{
    if (file == NULL) {
        return;
    }
    struct handle *h = handle_of(file);
    struct crypt_env *c = h->owner;
    struct list *item;

    pthread_mutex_lock(&c->lists);
    list_remove(&h->link);
    c->watched = c->watched == h ? NULL : c->watched;
    pthread_mutex_unlock(&c->lists);
    /* Lock the handle before closing its file, because crypt_env_replace() may still be using it. */
    pthread_mutex_lock(&h->lock);
    crypt_file_close(&h->file);
    pthread_mutex_unlock(&h->lock);
    /* Free the writes that were still in flight when the env shut down. */
    while ((item = list_pop(&h->submitted)) != NULL) {
        struct submitted *s = CONTAINER_OF(item, struct submitted, link);

        free(s->bytes);
        free(s);
    }
    pthread_mutex_destroy(&h->lock);
    h->magic = 0;
    free(h);
}

/* Wraps the underlying file BELOW in an encrypting handle. Takes ownership of BELOW, even after an error. */
static int wrap_file(struct crypt_env *c, const char *path, unsigned flags, struct env_file *below,
                     struct env_file **ret_file, struct error *e)
{
    struct handle *h = malloc(sizeof *h);

    if (h == NULL) {
        env_close(c->layer.below, below);
        return error_set(e, Q_NOMEM, "cannot open %s: out of memory", path);
    }
    *h = (struct handle){.magic = HANDLE_MAGIC, .owner = c};
    copy_path(h->path, path);
    h->file = (struct crypt_file){.env = c->layer.below,
                                  .below = below,
                                  .ring = c->ring,
                                  .shape = node_files_find(h->path)->shape,
                                  .flags = flags};
    pthread_mutex_init(&h->lock, NULL);
    list_init(&h->submitted);
    int rv = crypt_file_init(&h->file, e);
    pthread_mutex_lock(&c->lists);
    list_push(&c->handles, &h->link);
    pthread_mutex_unlock(&c->lists);
    if (rv != 0) {
        crypt_env_close((struct env_file *)(void *)h);
        return rv;
    }
    *ret_file = (struct env_file *)(void *)h;
    return 0;
}

static int crypt_env_open(struct env *env, const char *path, unsigned flags, struct env_file **ret_file,
                          struct error *e)
{
    struct crypt_env *c = crypt_env_of(env);
    char stored[WHOLE_FILE_PATH_MAX];
    struct env_file *below;

    TRY(stored_path(c, path, stored, e));
    pthread_rwlock_rdlock(&c->names);
    int rv = env_open(c->layer.below, stored, flags, &below, e);
    if (rv == 0) {
        rv = wrap_file(c, path, flags, below, ret_file, e);
    }
    pthread_rwlock_unlock(&c->names);
    return rv;
}

static int crypt_env_size(struct env_file *file, uint64_t *ret_size, struct error *e)
{
    struct handle *h = handle_of(file);

    pthread_mutex_lock(&h->lock);
    int rv = crypt_file_size(&h->file, ret_size, e);
    pthread_mutex_unlock(&h->lock);
    return rv;
}

static int crypt_env_read(struct env_file *file, uint64_t offset, void *p, size_t n, size_t *ret_n,
                          struct error *e)
{
    struct handle *h = handle_of(file);

    pthread_mutex_lock(&h->lock);
    int rv = crypt_file_read(&h->file, offset, p, n, ret_n, e);
    pthread_mutex_unlock(&h->lock);
    return rv;
}

/* Records the byte range of a write if the file is being copied (crypt_env_watch()). Call it after the write,
 * so that the copy either reads the new bytes or finds them in the recorded range. */
static void note_change(const struct handle *h, uint64_t offset, size_t n)
{
    struct crypt_env *c = h->owner;

    pthread_mutex_lock(&c->lists);
    if (c->watched != NULL && strcmp(c->watched->path, h->path) == 0) {
        c->changed_from = offset < c->changed_from ? offset : c->changed_from;
        c->changed_to = offset + n > c->changed_to ? offset + n : c->changed_to;
    }
    pthread_mutex_unlock(&c->lists);
}

static int check_not_broken(const struct handle *h, struct error *e)
{
    return h->broken ? error_set(e, Q_IO, "a file has got a new key, and its directory could not be synced")
                     : 0;
}

static int crypt_env_write(struct env_file *file, uint64_t offset, const void *p, size_t n, struct error *e)
{
    struct handle *h = handle_of(file);

    pthread_mutex_lock(&h->lock);
    int rv = check_not_broken(h, e);
    if (rv == 0) {
        rv = crypt_file_write(&h->file, offset, p, n, e);
    }
    note_change(h, offset, n);
    pthread_mutex_unlock(&h->lock);
    return rv;
}

static int crypt_env_sync(struct env_file *file, struct error *e)
{
    struct handle *h = handle_of(file);

    pthread_mutex_lock(&h->lock);
    int rv = crypt_file_sync(&h->file, e);
    pthread_mutex_unlock(&h->lock);
    return rv;
}

/* ---- asynchronous writes ---- */

static void on_submitted_done(struct env_write *write, const struct error *failed)
{
    struct submitted *s = CONTAINER_OF(write, struct submitted, write);
    struct env_write *of_user = s->of_user;

    note_change(handle_of(of_user->file), of_user->offset, of_user->len);
    list_remove(&s->link);
    free(s->bytes);
    free(s);
    of_user->done(of_user, failed);
}

static void wait_a_turn(UNUSED struct env_work *work)
{
}

static void tell_refused(struct env_work *work)
{
    struct crypt_env *c = CONTAINER_OF(work, struct crypt_env, refusal);
    struct error why = c->refusal_error;
    struct list refused, *item;

    list_take(&refused, &c->refused);
    while ((item = list_pop(&refused)) != NULL) {
        struct env_write *write = CONTAINER_OF(item, struct env_write, link);

        write->done(write, &why);
    }
}

/* Fails WRITE with the error WHY in a later iteration of the event loop, because a write's callback must not
 * run inside the call that submits it. */
static void refuse_write(struct crypt_env *c, struct env_write *write, const struct error *why)
{
    bool under_way = !list_empty(&c->refused);

    list_push(&c->refused, &write->link);
    if (!under_way) {
        c->refusal_error = *why;
        c->refusal = (struct env_work){.run = wait_a_turn, .done = tell_refused, .thread = ENV_WORKER};
        env_run(c->layer.below, &c->refusal);
    }
}

static int encrypt_write(struct handle *h, struct submitted *s, struct error *e)
{
    const struct env_write *write = s->of_user;

    pthread_mutex_lock(&h->lock);
    s->write = (struct env_write){.file = h->file.below, .len = write->len, .done = on_submitted_done};
    int rv = check_not_broken(h, e);
    if (rv == 0) {
        rv = block_file_encrypt(&h->file.blocks, write->offset, write->data, write->len, &s->bytes,
                                &s->write.offset, e);
    }
    pthread_mutex_unlock(&h->lock);
    s->write.data = s->bytes != NULL ? s->bytes : write->data;
    return rv;
}

static void crypt_env_submit_write(struct env *env, struct env_write *write)
{
    struct crypt_env *c = crypt_env_of(env);
    struct handle *h = handle_of(write->file);
    struct submitted *s = calloc(1, sizeof *s);
    struct error e;

    assert(h->file.shape == FILE_BLOCKS);
    if (s == NULL) {
        refuse_write(c, write, ERROR_OF(Q_NOMEM, "out of memory for an encrypted write"));
        return;
    }
    s->of_user = write;
    if (encrypt_write(h, s, &e) != 0) {
        free(s);
        refuse_write(c, write, &e);
        return;
    }
    list_push(&h->submitted, &s->link);
    env_submit_write(c->layer.below, &s->write);
}

/* ---- renaming, removing and listing files ---- */

static int crypt_env_rename(struct env *env, const char *from, const char *to, struct error *e)
{
    struct crypt_env *c = crypt_env_of(env);
    char stored_from[WHOLE_FILE_PATH_MAX], stored_to[WHOLE_FILE_PATH_MAX];
    bool counts = !node_files_is_chunk(to);
    int rv = stored_path(c, from, stored_from, e);

    if (rv == 0) {
        rv = stored_path(c, to, stored_to, e);
    }
    pthread_rwlock_rdlock(&c->names);
    atomic_fetch_add(&c->renames_begun, counts);
    if (rv == 0) {
        rv = env_rename(c->layer.below, stored_from, stored_to, e);
    }
    if (rv == 0) {
        move_handles(c, to, NULL);
        move_handles(c, from, to);
    }
    atomic_fetch_add(&c->renames_ended, counts);
    pthread_rwlock_unlock(&c->names);
    return rv;
}

uint64_t crypt_env_renames(struct env *env)
{
    return atomic_load(&crypt_env_of(env)->renames_ended);
}

bool crypt_env_has_renamed(struct env *env, uint64_t since)
{
    return atomic_load(&crypt_env_of(env)->renames_begun) != since;
}

static int crypt_env_unlink(struct env *env, const char *path, struct error *e)
{
    struct crypt_env *c = crypt_env_of(env);
    char stored[WHOLE_FILE_PATH_MAX];

    TRY(stored_path(c, path, stored, e));
    pthread_rwlock_rdlock(&c->names);
    int rv = env_unlink(c->layer.below, stored, e);
    if (rv == 0) {
        move_handles(c, path, NULL);
    }
    pthread_rwlock_unlock(&c->names);
    return rv;
}

struct revealing {
    const struct hidden_names *hidden;
    void (*each)(void *ctx, const char *name);
    void *ctx;
    int rv;
    struct error *e;
};

static void reveal_name(void *ctx, const char *name)
{
    struct revealing *r = ctx;
    char plain[HIDDEN_NAME_MAX];

    if (!hidden_names_applies(name)) {
        r->each(r->ctx, name);
    } else if (r->rv == 0 && (r->rv = hidden_names_reveal(r->hidden, name, plain, r->e)) == 0) {
        r->each(r->ctx, plain);
    }
}

static int crypt_env_list_dir(struct env *env, const char *path, void (*each)(void *ctx, const char *name),
                              void *ctx, struct error *e)
{
    struct crypt_env *c = crypt_env_of(env);
    struct revealing r = {.hidden = c->hidden, .each = each, .ctx = ctx, .e = e};
    char inside[WHOLE_FILE_PATH_MAX];

    if (c->hidden == NULL || whole_file_path(path, "any", inside, NULL) != 0 ||
        !node_files_is_chunk(inside)) {
        return env_list_dir(c->layer.below, path, each, ctx, e);
    }
    TRY(env_list_dir(c->layer.below, path, reveal_name, &r, e));
    return r.rv;
}

/* ---- the lock of the directory ---- */

int crypt_env_keep_lock(struct env *env, const char *path, struct env_file *lock, struct error *e)
{
    struct crypt_env *c = crypt_env_of(env);
    struct env_file *file = NULL;
    int rv = wrap_file(c, path, ENV_WRITE, lock, &file, e);

    c->kept_lock = rv == 0 ? handle_of(file) : NULL;
    return rv;
}

/* Hands the caller the already acquired file lock on PATH that crypt_env_keep_lock() has stored. Returns NULL
 * if there is none. */
static struct env_file *take_lock(struct crypt_env *c, const char *path)
{
    char wanted[WHOLE_FILE_PATH_MAX];
    struct handle *h = NULL;

    copy_path(wanted, path);
    pthread_mutex_lock(&c->lists);
    if (c->kept_lock != NULL && strcmp(c->kept_lock->path, wanted) == 0) {
        h = c->kept_lock;
        c->kept_lock = NULL;
    }
    pthread_mutex_unlock(&c->lists);
    return (struct env_file *)(void *)h;
}

static int crypt_env_lock(struct env *env, const char *path, struct env_file **ret_file, struct error *e)
{
    struct crypt_env *c = crypt_env_of(env);
    struct env_file *lock = take_lock(c, path);

    if (lock != NULL) {
        *ret_file = lock;
        return 0;
    }
    TRY(env_lock(c->layer.below, path, &lock, e));
    return wrap_file(c, path, ENV_WRITE, lock, ret_file, e);
}

/* ---- a copy takes the place of a file ---- */

void crypt_env_watch(struct env *env, struct env_file *source)
{
    struct crypt_env *c = crypt_env_of(env);

    pthread_mutex_lock(&c->lists);
    c->watched = handle_of(source);
    c->changed_from = UINT64_MAX;
    c->changed_to = 0;
    pthread_mutex_unlock(&c->lists);
}

/* The handles, each locked, that must switch to the copy when a file is replaced. Readers of a write-once
 * file (FILE_SEALED) are not included: its content never changes, so they keep the old file. */
struct users {
    struct handle *handle[USERS_MAX];
    /* For each open handle of the old file, a handle of the copy that replaces it, opened without the
     * encrypting layer. */
    struct env_file *copy[USERS_MAX];
    unsigned count;
    uint64_t changed_from, changed_to;
};

/* Locks the other handles of the file that R replaces. Uses trylock, because waiting for a handle under
 * c->lists would break the lock order. Returns false if the file is busy, or is no longer at its path. */
static bool stop_users(struct crypt_env *c, const struct crypt_replacement *r, struct users *u)
{
    const struct handle *source = handle_of(r->source);
    char path[WHOLE_FILE_PATH_MAX];

    copy_path(path, r->path);
    pthread_mutex_lock(&c->lists);
    bool stopped = c->watched == source && strcmp(source->path, path) == 0;
    LIST_EACH (&c->handles, item) {
        struct handle *h = CONTAINER_OF(item, struct handle, link);

        if (stopped && h != source && h->file.shape != FILE_SEALED && strcmp(h->path, path) == 0) {
            stopped =
                u->count < USERS_MAX && list_empty(&h->submitted) && pthread_mutex_trylock(&h->lock) == 0;
            if (stopped) {
                u->handle[u->count++] = h;
            }
        }
    }
    u->changed_from = c->changed_from < c->changed_to ? c->changed_from : 0;
    u->changed_to = c->changed_to;
    pthread_mutex_unlock(&c->lists);
    return stopped;
}

static int replace_file(struct crypt_env *c, const struct crypt_replacement *r, struct users *u,
                        struct error *e)
{
    struct env *below = c->layer.below;

    TRY(r->catch_up(r->ctx, u->changed_from, u->changed_to, e));
    for (unsigned i = 0; i < u->count; i++) {
        TRY(env_open(below, r->copy, u->handle[i]->file.flags & ~(unsigned)ENV_CREATE, &u->copy[i], e));
    }
    TRY(env_rename(below, r->copy, r->path, e));
    int rv = env_sync_dir(below, r->dir, e);
    for (unsigned i = 0; i < u->count; i++) {
        crypt_file_switch(&u->handle[i]->file, u->copy[i]);
        u->copy[i] = NULL;
        u->handle[i]->broken = u->handle[i]->broken || rv != 0;
    }
    return rv;
}

int crypt_env_replace(struct env *env, const struct crypt_replacement *r, struct error *e)
{
    struct crypt_env *c = crypt_env_of(env);
    struct users u = {.count = 0};

    if (pthread_rwlock_trywrlock(&c->names) != 0) {
        return error_set(e, Q_BUSY, "%s is in use", r->path);
    }
    int rv = stop_users(c, r, &u) ? replace_file(c, r, &u, e) : error_set(e, Q_BUSY, "%s is in use", r->path);
    for (unsigned i = 0; i < u.count; i++) {
        env_close(c->layer.below, u.copy[i]);
        pthread_mutex_unlock(&u.handle[i]->lock);
    }
    pthread_rwlock_unlock(&c->names);
    return rv;
}

/* ---- creating and freeing the encrypting layer ---- */

int crypt_env_new(struct env *below, struct keyring *ring, struct env **ret_env, struct error *e)
{
    struct crypt_env *c = calloc(1, sizeof *c);

    if (c == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for encryption");
    }
    int rv = keyring_state(ring) != KEYRING_DECRYPTING ? hidden_names_new(ring, &c->hidden, e) : 0;
    if (rv != 0) {
        free(c);
        return rv;
    }
    c->ring = ring;
    pthread_rwlock_init(&c->names, NULL);
    pthread_mutex_init(&c->lists, NULL);
    list_init(&c->handles);
    list_init(&c->refused);
    env_layer_init(&c->layer, below);
    c->layer.ops.open = crypt_env_open;
    c->layer.ops.close = crypt_env_close;
    c->layer.ops.size = crypt_env_size;
    c->layer.ops.read = crypt_env_read;
    c->layer.ops.write = crypt_env_write;
    c->layer.ops.sync = crypt_env_sync;
    c->layer.ops.rename = crypt_env_rename;
    c->layer.ops.unlink = crypt_env_unlink;
    c->layer.ops.list_dir = crypt_env_list_dir;
    /* Drop read-ahead hints: passing one on would require encrypting the file name of a snapshot chunk. */
    c->layer.ops.expect = NULL;
    c->layer.ops.lock = crypt_env_lock;
    c->layer.ops.submit_write = crypt_env_submit_write;
    *ret_env = &c->layer.env;
    return 0;
}

void crypt_env_free(struct env *env)
{
    if (env != NULL) {
        struct crypt_env *c = crypt_env_of(env);

        crypt_env_close((struct env_file *)(void *)c->kept_lock);
        hidden_names_free(c->hidden);
        pthread_mutex_destroy(&c->lists);
        pthread_rwlock_destroy(&c->names);
        free(c);
    }
}
