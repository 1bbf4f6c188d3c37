#include "backup/sealed/sealed_env.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/env_layer.h"
#include "base/shorten.h"
#include "env/crypt/sealed_file.h"

enum { LISTING_MAX = 1024 * 1024 * 1024 }; /* bytes of the names in one directory */

struct sealed_env {
    struct env_layer layer;
    struct backup_keys *keys;
    char key_file[WHOLE_FILE_PATH_MAX];
    struct backup_keyring naming; /* names new chunks; does not change when other keyrings appear */
    uint32_t sealing;             /* the keyring of new files */
    uint64_t sealing_generation;  /* of its file, when the keys were last listed; 0: unknown */
};

/* The layer's struct env_file. */
struct sealed_handle {
    struct sealed_env *owner;
    struct env_file *file;
    struct sealed_file *sealed; /* for an existing file, NULL until its first use */
    char label[SEALED_LABEL_MAX];
    char path[]; /* as it is stored */
};

static struct sealed_env *sealed_env_of(struct env *env)
{
    return (struct sealed_env *)env;
}

/* Another process may have added a keyring since the keys were read, and the key file may have a new key. */
static int reload_keys(struct sealed_env *s, struct error *e)
{
    struct master_key *master = NULL;
    struct error why;
    int rv = master_key_read(&(struct master_key_source){.file = s->key_file}, &master, &why);

    if (rv == 0) {
        rv = backup_keys_list(s->keys, &why);
    }
    if (rv == 0) {
        rv = backup_keys_open(s->keys, &(struct master_keys){{master}}, &why);
    }
    master_key_free(master);
    return rv == 0 ? 0 : error_set(e, Q_CLOSED, "%s", why.text);
}

static int refuse_lost_keyring(const struct sealed_env *s, uint32_t number, struct error *e)
{
    return error_set(e, Q_CLOSED,
                     "the keyring %s/%08" PRIx32 " is missing: put it back, or remove the files that "
                     "were copied from another directory",
                     shorten_whole_or(s->keys->keys_dir, "keys"), number);
}

/* ---- names ---- */

static bool is_chunk(const char *path)
{
    return hidden_names_applies(basename(path));
}

static void label_of(const char *path, char ret_label[SEALED_LABEL_MAX])
{
    const char *name = basename(path), *dot = strrchr(name, '.');
    size_t n = dot != NULL && strcmp(dot, ".new") == 0 ? (size_t)(dot - name) : strlen(name);

    snprintf(ret_label, SEALED_LABEL_MAX, "%.*s", (int)n, name);
}

/* Computes the path under which PATH is stored if KEYRING has named it. */
static int stored_path(const struct backup_keyring *keyring, const char *path,
                       char ret_path[WHOLE_FILE_PATH_MAX], struct error *e)
{
    const char *name = basename(path);
    char hidden[HIDDEN_NAME_MAX];
    int n;

    if (!is_chunk(path)) {
        n = snprintf(ret_path, WHOLE_FILE_PATH_MAX, "%s", path);
    } else if (hidden_names_hide(keyring->names, name, hidden, e) == 0) {
        n = snprintf(ret_path, WHOLE_FILE_PATH_MAX, "%.*s%08" PRIx32 "-%s", (int)(name - path), path,
                     keyring->number, hidden);
    } else {
        return Q_NOMEM;
    }
    return n < WHOLE_FILE_PATH_MAX ? 0 : error_set(e, Q_TOO_BIG, "the path of %s is too long", name);
}

/* Returns under how many names PATH may be stored. They belong to the first keyrings. */
static unsigned count_places(const struct sealed_env *s, const char *path)
{
    unsigned count = 0;

    for (unsigned i = 0; i < s->keys->count; i++) {
        count = s->keys->entry[i].names != NULL ? i + 1 : count;
    }
    return is_chunk(path) ? count : 1;
}

/* Computes the stored path of PATH under keyring I. Errors: Q_NOT_FOUND that keyring could not be opened. */
static int place_path(const struct sealed_env *s, unsigned i, const char *path,
                      char ret_path[WHOLE_FILE_PATH_MAX], struct error *e)
{
    const struct backup_keyring *keyring = &s->keys->entry[i];

    if (keyring->names == NULL && is_chunk(path)) {
        return error_set(e, Q_NOT_FOUND, "%s is not there", path);
    }
    return stored_path(keyring, path, ret_path, e);
}

/* ---- reading ---- */

/* True if HEADER would be intact with the number of a known key. Its key number is then damaged. */
static bool has_damaged_number(const struct sealed_env *s, const uint8_t header[FILE_HEADER_BYTES])
{
    struct data_key key;
    bool fits = false;

    for (unsigned i = 0; !fits && i < s->keys->count; i++) {
        keyring_newest(s->keys->entry[i].ring, &key);
        fits = file_header_was_made_with(header, &key);
    }
    explicit_bzero(&key, sizeof key);
    return fits;
}

/* The data key that FILE's header names. */
static int find_data_key(struct sealed_env *s, struct env_file *file, struct data_key *ret_key,
                         struct error *e)
{
    uint8_t bytes[FILE_HEADER_BYTES];
    struct file_header header;
    size_t n = 0;

    TRY(env_read(s->layer.below, file, 0, bytes, sizeof bytes, &n, e));
    TRY(file_header_decode(bytes, n, &header, e));
    if (backup_keys_find(s->keys, header.key_number) == NULL) {
        TRY(reload_keys(s, e));
    }
    const struct backup_keyring *keyring = backup_keys_find(s->keys, header.key_number);
    if (keyring == NULL) {
        if (has_damaged_number(s, bytes)) {
            return error_set(e, Q_CORRUPT, "the encryption header is damaged: wrong number of a data key");
        }
        return refuse_lost_keyring(s, header.key_number, e);
    }
    keyring_newest(keyring->ring, ret_key);
    return 0;
}

static int begin_reading(struct sealed_handle *h, struct error *e)
{
    struct data_key key;
    int rv = find_data_key(h->owner, h->file, &key, e);

    if (rv == 0) {
        rv = sealed_file_open(h->owner->layer.below, h->file, &key, h->label, &h->sealed, e);
    }
    explicit_bzero(&key, sizeof key);
    return rv;
}

/* Adds the path to the errors of this layer. The env below names the file in its own errors. */
static int name_file(const struct sealed_handle *h, int rv, struct error *e)
{
    if (rv == Q_CORRUPT || rv == Q_CLOSED) {
        error_wrap(e, "%s", h->path);
    }
    return rv;
}

static int sealed_size(struct env_file *file, uint64_t *ret_size, struct error *e)
{
    struct sealed_handle *h = (struct sealed_handle *)file;
    int rv = h->sealed == NULL ? begin_reading(h, e) : 0;

    if (rv == 0) {
        *ret_size = sealed_file_size(h->sealed);
    }
    return name_file(h, rv, e);
}

static int sealed_read(struct env_file *file, uint64_t offset, void *p, size_t n, size_t *ret_n,
                       struct error *e)
{
    struct sealed_handle *h = (struct sealed_handle *)file;
    int rv = h->sealed == NULL ? begin_reading(h, e) : 0;

    if (rv == 0) {
        rv = sealed_file_read(h->sealed, offset, p, n, ret_n, e);
    }
    return name_file(h, rv, e);
}

static void sealed_expect(struct env *env, const char *path)
{
    struct sealed_env *s = sealed_env_of(env);
    char stored[WHOLE_FILE_PATH_MAX];

    for (unsigned i = 0; i < count_places(s, path); i++) {
        if (place_path(s, i, path, stored, NULL) == 0) {
            env_expect(s->layer.below, stored);
        }
    }
}

/* ---- writing ---- */

/* Never fails with Q_CORRUPT: the caller would blame the data that it writes. */
static int inspect_sealing(const struct sealed_env *s, struct keyring_summary *ret_stored, struct error *e)
{
    struct error why;
    int rv = backup_keys_inspect(s->keys, s->sealing, ret_stored, &why);

    if (rv == Q_NOT_FOUND) {
        return refuse_lost_keyring(s, s->sealing, e);
    }
    if (rv == Q_CORRUPT) {
        return error_set(e, Q_CLOSED, "%s", why.text);
    }
    return rv == 0 ? 0 : error_copy(e, &why);
}

/* Switches to the newest keyring if the keys have changed. The archiver keeps the layer for months; meanwhile
 * the key may be changed, or the directory emptied. */
static int follow_keyring(struct sealed_env *s, struct error *e)
{
    struct keyring_summary stored;

    TRY(inspect_sealing(s, &stored, e));
    if (stored.generation == s->sealing_generation) {
        return 0;
    }
    TRY(reload_keys(s, e));
    uint32_t newest = s->keys->entry[s->keys->count - 1].number;
    s->sealing_generation = newest == s->sealing ? stored.generation : 0;
    s->sealing = newest;
    return 0;
}

static int sealed_write(struct env_file *file, uint64_t offset, const void *p, size_t n, struct error *e)
{
    struct sealed_handle *h = (struct sealed_handle *)file;

    return h->sealed != NULL ? sealed_file_write(h->sealed, offset, p, n, e)
                             : error_set(e, Q_INVALID, "%s is sealed, and cannot be changed", h->path);
}

static int sealed_sync(struct env_file *file, struct error *e)
{
    struct sealed_handle *h = (struct sealed_handle *)file;

    return h->sealed != NULL ? sealed_file_sync(h->sealed, e) : env_sync(h->owner->layer.below, h->file, e);
}

static int sealed_rename(struct env *env, const char *from, const char *to, struct error *e)
{
    struct sealed_env *s = sealed_env_of(env);
    char source[WHOLE_FILE_PATH_MAX], target[WHOLE_FILE_PATH_MAX];
    char old_label[SEALED_LABEL_MAX], new_label[SEALED_LABEL_MAX];

    label_of(from, old_label);
    label_of(to, new_label);
    if (strcmp(old_label, new_label) != 0) {
        return error_set(e, Q_INVALID, "%s is sealed, and cannot get another name", from);
    }
    TRY(stored_path(&s->naming, from, source, e));
    TRY(stored_path(&s->naming, to, target, e));
    return env_rename(s->layer.below, source, target, e);
}

static int sealed_unlink(struct env *env, const char *path, struct error *e)
{
    struct sealed_env *s = sealed_env_of(env);
    char stored[WHOLE_FILE_PATH_MAX];
    bool removed = false;
    struct error why;

    for (unsigned i = 0; i < count_places(s, path); i++) {
        int rv = place_path(s, i, path, stored, &why);

        if (rv == 0) {
            rv = env_unlink(s->layer.below, stored, &why);
        }
        if (rv != 0 && rv != Q_NOT_FOUND) {
            return error_copy(e, &why);
        }
        removed |= rv == 0;
    }
    return removed ? 0 : error_copy(e, &why);
}

/* ---- opening ---- */

static void sealed_close(struct env_file *file)
{
    struct sealed_handle *h = (struct sealed_handle *)file;

    if (h != NULL) {
        sealed_file_free(h->sealed);
        env_close(h->owner->layer.below, h->file);
        free(h);
    }
}

/* FILE is given. Its path is STORED below the layer, and PATH above it. If IS_NEW, it gets a header. */
static int wrap_file(struct sealed_env *s, struct env_file *file, const char *stored, const char *path,
                     bool is_new, struct env_file **ret_file, struct error *e)
{
    struct sealed_handle *h = calloc(1, sizeof *h + strlen(stored) + 1);
    struct data_key key;
    int rv = 0;

    if (h == NULL) {
        env_close(s->layer.below, file);
        return error_set(e, Q_NOMEM, "out of memory for an encrypted file");
    }
    h->owner = s;
    h->file = file;
    label_of(path, h->label);
    memcpy(h->path, stored, strlen(stored) + 1);
    if (is_new) {
        keyring_newest(backup_keys_find(s->keys, s->sealing)->ring, &key);
        rv = sealed_file_create(s->layer.below, file, &key, h->label, &h->sealed, e);
        explicit_bzero(&key, sizeof key);
    }
    if (rv != 0) {
        sealed_close((struct env_file *)h);
        return rv;
    }
    *ret_file = (struct env_file *)h;
    return 0;
}

static int open_any_place(struct sealed_env *s, const char *path, unsigned flags,
                          char ret_stored[WHOLE_FILE_PATH_MAX], struct env_file **ret_file, struct error *e)
{
    int rv = Q_NOT_FOUND;

    for (unsigned i = 0; rv == Q_NOT_FOUND && i < count_places(s, path); i++) {
        rv = place_path(s, i, path, ret_stored, e);
        if (rv == 0) {
            rv = env_open(s->layer.below, ret_stored, flags, ret_file, e);
        }
    }
    return rv;
}

static int open_existing(struct sealed_env *s, const char *path, unsigned flags,
                         char ret_stored[WHOLE_FILE_PATH_MAX], struct env_file **ret_file, struct error *e)
{
    unsigned known = s->keys->count;
    int rv = open_any_place(s, path, flags, ret_stored, ret_file, e);

    if (rv != Q_NOT_FOUND || !is_chunk(path)) {
        return rv;
    }
    TRY(reload_keys(s, e));
    return s->keys->count > known ? open_any_place(s, path, flags, ret_stored, ret_file, e) : rv;
}

static int open_new(struct sealed_env *s, const char *path, unsigned flags,
                    char ret_stored[WHOLE_FILE_PATH_MAX], struct env_file **ret_file, struct error *e)
{
    struct keyring_summary stored;

    if (!is_chunk(path)) {
        TRY(follow_keyring(s, e));
    } else if (!s->layer.below->ops->lockless) {
        /* A mount may have come or gone. One chunk without its keyring makes a directory unreadable. An
         * object store is not mounted, and charges for requests. */
        TRY(inspect_sealing(s, &stored, e));
    }
    TRY(stored_path(&s->naming, path, ret_stored, e));
    return env_open(s->layer.below, ret_stored, flags, ret_file, e);
}

static bool is_own_name(const char *name)
{
    return strcmp(name, "meta") == 0 || strcmp(name, "keys") == 0;
}

static int sealed_open(struct env *env, const char *path, unsigned flags, struct env_file **ret_file,
                       struct error *e)
{
    struct sealed_env *s = sealed_env_of(env);
    char stored[WHOLE_FILE_PATH_MAX];
    struct env_file *file = NULL;
    bool is_new = (flags & ENV_CREATE) != 0;
    struct error why;

    if (is_own_name(basename(path))) {
        return error_set(e, Q_NOT_FOUND, "%s is not a file of the backups", path);
    }
    int rv = is_new ? open_new(s, path, flags, stored, &file, &why)
                    : open_existing(s, path, flags, stored, &file, &why);
    if (rv != 0) {
        return error_copy(e, &why);
    }
    return wrap_file(s, file, stored, path, is_new, ret_file, e);
}

static int sealed_lock(struct env *env, const char *path, struct env_file **ret_file, struct error *e)
{
    struct sealed_env *s = sealed_env_of(env);
    struct env_file *file;
    TRY(env_lock(s->layer.below, path, &file, e));
    return wrap_file(s, file, path, path, false, ret_file, e);
}

/* ---- listing ---- */

static void collect_name(void *ctx, const char *name)
{
    if (!is_own_name(name)) {
        buf_put_bytes(ctx, name, strlen(name) + 1);
    }
}

/* Replaces NAME, a file in the directory PATH, with its plain name, which is never longer. */
static int reveal_name(struct sealed_env *s, const char *path, char *name, struct error *e)
{
    uint32_t number = backup_keys_parse_number(name);

    if (hidden_names_applies(name)) {
        return error_set(e, Q_DENIED,
                         "%s/%s is not encrypted, but the directory is: move the plain backups to a "
                         "directory of their own",
                         path, name);
    }
    if (number == 0 || name[BACKUP_KEY_DIGITS] != '-' ||
        !hidden_names_applies(name + BACKUP_KEY_DIGITS + 1)) {
        return 0;
    }
    if (backup_keys_find(s->keys, number) == NULL) {
        TRY(reload_keys(s, e));
    }
    const struct backup_keyring *keyring = backup_keys_find(s->keys, number);
    if (keyring == NULL || keyring->names == NULL) {
        return refuse_lost_keyring(s, number, e);
    }
    return hidden_names_reveal(keyring->names, name + BACKUP_KEY_DIGITS + 1, name, e);
}

/* Collects all names first, because revealing a name may need the env below. A chunk that two keyrings have
 * named is listed twice. */
static int sealed_list_dir(struct env *env, const char *path, void (*each)(void *ctx, const char *name),
                           void *ctx, struct error *e)
{
    struct sealed_env *s = sealed_env_of(env);
    struct buf names;

    buf_init(&names, LISTING_MAX);
    int rv = env_list_dir(s->layer.below, path, collect_name, &names, e);
    if (rv == 0) {
        rv = buf_check(&names, "the list of files", e);
    }
    for (size_t at = 0; rv == 0 && at < names.len;) {
        char *name = (char *)names.data + at;

        at += strlen(name) + 1;
        rv = reveal_name(s, path, name, e);
        if (rv == 0) {
            each(ctx, name);
        }
    }
    buf_close(&names);
    return rv;
}

int sealed_env_new(struct backup_keys *keys, const char *key_file, struct env **ret_env, struct error *e)
{
    if (keys->entry[0].names == NULL) {
        return error_set(e, Q_CORRUPT, "the first keyring in %s is missing: put it back", keys->keys_dir);
    }
    struct sealed_env *s = calloc(1, sizeof *s);
    if (s == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for encrypted backups");
    }
    env_layer_init(&s->layer, keys->env);
    s->layer.ops.open = sealed_open;
    s->layer.ops.close = sealed_close;
    s->layer.ops.size = sealed_size;
    s->layer.ops.read = sealed_read;
    s->layer.ops.write = sealed_write;
    s->layer.ops.sync = sealed_sync;
    s->layer.ops.rename = sealed_rename;
    s->layer.ops.unlink = sealed_unlink;
    s->layer.ops.list_dir = sealed_list_dir;
    s->layer.ops.lock = sealed_lock;
    s->layer.ops.expect = sealed_expect;
    s->keys = keys;
    snprintf(s->key_file, sizeof s->key_file, "%s", key_file);
    s->naming = keys->entry[0];
    s->sealing = keys->entry[keys->count - 1].number;
    *ret_env = &s->layer.env;
    return 0;
}

void sealed_env_free(struct env *env)
{
    struct sealed_env *s = sealed_env_of(env);

    if (s != NULL) {
        backup_keys_close(s->keys);
        free(s->keys);
        free(s);
    }
}
