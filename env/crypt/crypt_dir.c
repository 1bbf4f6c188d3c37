#include "env/crypt/crypt_dir.h"

#include <string.h>

#include "base/whole_file.h"
#include "env/crypt/crypt_env.h"
#include "env/crypt/crypt_vfs.h"
#include "env/crypt/file_survey.h"

enum { FIRST_KEY = 1 };

/* Files that show whether a directory is encrypted. In an encrypted directory that holds any data of a node,
 * at least one of them is encrypted. */
static const struct {
    const char *name, *plain_magic;
} witnesses[] = {{"meta", "QRTMETA"}, {"db.sqlite", "SQLite format 3"}, {"joining", "quorate-joining"}};

enum { WITNESSES = sizeof witnesses / sizeof witnesses[0] };

/* Finds out from its header whether the file NAME is encrypted. Returns FILE_EMPTY if it cannot be read: the
 * code that needs the file will report that error later. */
static enum file_kind kind_of(const struct crypt_dir *d, const char *name)
{
    char path[WHOLE_FILE_PATH_MAX];
    struct file_identity file;

    return whole_file_path(d->dir, name, path, NULL) == 0 &&
                   file_identify(d->below, d->ring, path, &file, NULL) == 0
               ? file.kind
               : FILE_EMPTY;
}

static bool has_encrypted_files(const struct crypt_dir *d)
{
    for (unsigned i = 0; i < WITNESSES; i++) {
        enum file_kind kind = kind_of(d, witnesses[i].name);

        if (kind != FILE_EMPTY && kind != FILE_PLAIN) {
            return true;
        }
    }
    return false;
}

static bool has_key(const struct crypt_dir_config *config)
{
    return config->masters.key[0] != NULL || config->masters.key[1] != NULL;
}

/* True if the directory holds a keyring (the file `keys`) or encrypted files. An unrelated file named `keys`
 * does not count; an unreadable one counts only if a master key is given. */
static bool is_encrypted(const struct crypt_dir *d, const struct crypt_dir_config *config)
{
    const struct keyring_path path = {.env = d->below, .dir = d->dir};
    struct keyring_summary summary;
    struct error ignored;
    int rv = keyring_inspect(&path, &summary, &ignored);

    return rv == 0 || rv == Q_MISMATCH || ((rv == Q_IO || rv == Q_NOMEM) && has_key(config)) ||
           has_encrypted_files(d);
}

static bool begins_with(const struct crypt_dir *d, const char *name, const char *magic)
{
    char path[WHOLE_FILE_PATH_MAX], found[32];
    struct env_file *file;
    size_t n = 0;

    if (whole_file_path(d->dir, name, path, NULL) != 0 ||
        env_open(d->below, path, ENV_DATABASE, &file, NULL) != 0) {
        return false;
    }
    int rv = env_read(d->below, file, 0, found, strlen(magic), &n, NULL);
    env_close(d->below, file);
    return rv == 0 && n == strlen(magic) && memcmp(found, magic, n) == 0;
}

/* Fails if a file needs a key that the keyring lacks, or is unencrypted although the keyring says that all
 * files are encrypted. The node would otherwise treat that file as damaged, and replace it. */
static int check_files_fit(const struct crypt_dir *d, struct error *e)
{
    for (unsigned i = 0; i < WITNESSES; i++) {
        const char *name = witnesses[i].name;

        if (kind_of(d, name) == FILE_FOREIGN) {
            return error_set(e, Q_MISMATCH,
                             "%s/%s needs a data key that %s/keys does not have: put the files keys and "
                             "keys.2 back that belong to it; nothing was changed",
                             d->dir, name, d->dir);
        }
        if (keyring_state(d->ring) == KEYRING_ENCRYPTED && begins_with(d, name, witnesses[i].plain_magic)) {
            return error_set(e, Q_MISMATCH,
                             "%s/%s is plain, and %s/keys says that all files are encrypted: put the "
                             "encrypted file back; nothing was changed",
                             d->dir, name, d->dir);
        }
    }
    return 0;
}

static int open_keyring(struct crypt_dir *d, const struct master_keys *masters, struct error *e)
{
    const struct keyring_path path = {.env = d->below, .dir = d->dir};
    int rv = keyring_open(&path, masters, &d->ring, e);

    if (rv == Q_NOT_FOUND || rv == Q_CORRUPT) {
        return error_set(
            e, Q_MISMATCH,
            "the data in %s is encrypted, and its files keys and keys.2, which hold its data "
            "keys, are %s: put a copy of one back (without a copy: docs/run/repair.md); nothing was changed",
            d->dir, rv == Q_NOT_FOUND ? "missing" : "damaged");
    }
    if (rv != 0) {
        return rv;
    }
    return check_files_fit(d, e);
}

/* Repairs the keyring and sets its master keys from CONFIG; both steps ignore a full disk, so that the node
 * can still start. Then switches between encrypting and decrypting, if CONFIG asks for that. */
static int update_keyring(const struct crypt_dir *d, const struct crypt_dir_config *config, struct error *e)
{
    enum keyring_state state = keyring_state(d->ring);
    int rv = keyring_repair(d->ring, e);

    if (rv == 0 || rv == Q_NO_SPACE) {
        rv = keyring_set_masters(d->ring, &config->masters, e);
    }
    if (rv != 0 && rv != Q_NO_SPACE) {
        return rv;
    }
    if ((config->use == CRYPT_DIR_DECRYPT) == (state == KEYRING_DECRYPTING)) {
        return 0;
    }
    return keyring_set_state(d->ring, state == KEYRING_DECRYPTING ? KEYRING_ENCRYPTING : KEYRING_DECRYPTING,
                             e);
}

static bool creates_keyring(const struct crypt_dir_config *config)
{
    return (config->use == CRYPT_DIR_ENCRYPT || config->use == CRYPT_DIR_NEW) && has_key(config);
}

/* Opens or creates the keyring, if the directory needs one. The caller holds the directory's lock. */
static int find_keyring(struct crypt_dir *d, const struct crypt_dir_config *config, struct error *e)
{
    const struct keyring_path path = {.env = d->below, .dir = d->dir};

    if (!is_encrypted(d, config)) {
        return creates_keyring(config)
                   ? keyring_create(&path, &config->masters, KEYRING_ENCRYPTING, FIRST_KEY, &d->ring, e)
                   : 0;
    }
    TRY(open_keyring(d, &config->masters, e));
    if (config->use != CRYPT_DIR_AS_IT_IS) {
        return update_keyring(d, config, e);
    }
    return 0;
}

static int add_layers(struct crypt_dir *d, struct error *e)
{
    TRY(crypt_env_new(d->below, d->ring, &d->env, e));
    TRY(crypt_vfs_new(d->vfs, d->below, d->ring, &d->layer, e));
    d->vfs = d->layer->name;
    return 0;
}

static int open_locked(struct crypt_dir *d, const struct crypt_dir_config *config, struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];
    struct env_file *lock = NULL;

    TRY(whole_file_path(d->dir, "lock", path, e));
    if (config->use == CRYPT_DIR_ENCRYPT) {
        TRY(dir_make(d->below, d->dir, e));
    }
    if (config->use != CRYPT_DIR_NEW) {
        TRY(env_lock(d->below, path, &lock, e));
    }
    int rv = find_keyring(d, config, e);
    if (rv == 0 && d->ring != NULL) {
        rv = add_layers(d, e);
    }
    if (rv == 0 && d->ring != NULL && lock != NULL) {
        return crypt_env_keep_lock(d->env, path, lock, e);
    }
    env_close(d->below, lock);
    return rv;
}

int crypt_dir_open(const struct crypt_dir_config *config, struct crypt_dir *ret_dir, struct error *e)
{
    struct crypt_dir d = {.env = config->env, .vfs = config->vfs, .dir = config->dir, .below = config->env};
    int rv = creates_keyring(config) || is_encrypted(&d, config) ? open_locked(&d, config, e) : 0;

    if (rv != 0) {
        crypt_dir_close(&d);
        return rv;
    }
    *ret_dir = d;
    return 0;
}

void crypt_dir_close(struct crypt_dir *d)
{
    vfs_layer_free(d->layer);
    crypt_env_free(d->env != d->below ? d->env : NULL);
    keyring_close(d->ring);
    *d = (struct crypt_dir){.env = NULL};
}
