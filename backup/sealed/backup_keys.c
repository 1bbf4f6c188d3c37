#include "backup/sealed/backup_keys.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    RANDOM_BITS = 24,
    CHANGES_MAX = 255,      /* later changes of the master key add no data key */
    BEING_MADE_MS = 600000, /* a younger keyring may lack a copy because it is still being written */
};

int backup_keys_init(struct backup_keys *k, struct env *env, const char *dir, struct error *e)
{
    k->count = 0;
    k->env = env;
    snprintf(k->dir, sizeof k->dir, "%s", dir);
    return whole_file_path(dir, "keys", k->keys_dir, e);
}

static void close_keyring(struct backup_keyring *entry)
{
    keyring_close(entry->ring);
    hidden_names_free(entry->names);
    entry->ring = NULL;
    entry->names = NULL;
}

void backup_keys_close(struct backup_keys *k)
{
    while (k->count > 0) {
        close_keyring(&k->entry[--k->count]);
    }
}

uint32_t backup_keys_parse_number(const char *text)
{
    return strspn(text, "0123456789abcdef") == BACKUP_KEY_DIGITS ? (uint32_t)strtoul(text, NULL, 16) : 0;
}

/* NAME is filled, and borrowed by the result. */
static struct keyring_path path_of_number(const struct backup_keys *k, uint32_t number,
                                          char name[BACKUP_KEY_DIGITS + 1])
{
    snprintf(name, BACKUP_KEY_DIGITS + 1, "%08" PRIx32, number);
    return (struct keyring_path){.env = k->env, .dir = k->keys_dir, .name = name};
}

/* ---- reading ---- */

static void note_keyring(void *ctx, const char *name)
{
    struct backup_keys *k = ctx;
    uint32_t number = backup_keys_parse_number(name);
    unsigned at = 0;

    if (number == 0 || (name[BACKUP_KEY_DIGITS] != '\0' && strcmp(name + BACKUP_KEY_DIGITS, ".2") != 0)) {
        return;
    }
    while (at < k->count && k->entry[at].number < number) {
        at++;
    }
    if (k->count < BACKUP_KEYRINGS_MAX && (at == k->count || k->entry[at].number != number)) {
        memmove(&k->entry[at + 1], &k->entry[at], (k->count++ - at) * sizeof k->entry[0]);
        k->entry[at] = (struct backup_keyring){.number = number};
    }
}

int backup_keys_list(struct backup_keys *k, struct error *e)
{
    struct error why;
    int rv = env_list_dir(k->env, k->keys_dir, note_keyring, k, &why);

    /* In a node's directory, keys is a file. */
    if (rv != 0 && rv != Q_NOT_FOUND && !(why.reason == REASON_ERRNO && why.number == ENOTDIR)) {
        return error_copy(e, &why);
    }
    if (k->count >= BACKUP_KEYRINGS_MAX) {
        return error_set(e, Q_TOO_BIG, "%s has %d keyrings or more", k->keys_dir, BACKUP_KEYRINGS_MAX);
    }
    return 0;
}

int backup_keys_inspect(const struct backup_keys *k, uint32_t number, struct keyring_summary *ret_summary,
                        struct error *e)
{
    char name[BACKUP_KEY_DIGITS + 1];
    struct keyring_path path = path_of_number(k, number, name);

    return keyring_inspect(&path, ret_summary, e);
}

static int open_keyring(struct backup_keys *k, unsigned i, const struct master_keys *masters, struct error *e)
{
    struct backup_keyring *entry = &k->entry[i];
    char name[BACKUP_KEY_DIGITS + 1];
    struct keyring_path path = path_of_number(k, entry->number, name);
    struct keyring_summary summary;
    int rv = keyring_open(&path, masters, &entry->ring, e);

    if (rv == Q_DENIED && keyring_inspect(&path, &summary, NULL) == 0) {
        (void)keyring_check_masters(&summary, masters, k->dir,
                                    e); /* names the directory that the user knows */
    }
    if (rv == 0 && entry->number >> RANDOM_BITS == 0) {
        rv = hidden_names_new(entry->ring, &entry->names, e);
    }
    if (rv != 0) {
        close_keyring(entry);
    }
    return rv;
}

int backup_keys_open(struct backup_keys *k, const struct master_keys *masters, struct error *e)
{
    for (unsigned i = 0; i < k->count; i++) {
        if (k->entry[i].ring == NULL) {
            TRY(open_keyring(k, i, masters, e));
        }
    }
    return 0;
}

const struct backup_keyring *backup_keys_find(const struct backup_keys *k, uint32_t number)
{
    for (unsigned i = 0; i < k->count; i++) {
        if (k->entry[i].number == number && k->entry[i].ring != NULL) {
            return &k->entry[i];
        }
    }
    return NULL;
}

/* ---- changing ---- */

static int add_keyring(struct backup_keys *k, uint32_t changes, const struct master_keys *masters,
                       struct error *e)
{
    char name[BACKUP_KEY_DIGITS + 1];
    struct keyring *ring = NULL;
    uint32_t random;

    env_random(k->env, &random, sizeof random);
    uint32_t number = changes << RANDOM_BITS | (1 + random % ((UINT32_C(1) << RANDOM_BITS) - 1));
    struct keyring_path path = path_of_number(k, number, name);
    int rv = keyring_create(&path, masters, KEYRING_ENCRYPTED, number, &ring, e);
    keyring_close(ring);
    if (rv == 0) {
        note_keyring(k, name);
    }
    return rv;
}

int backup_keys_begin(struct backup_keys *k, const struct master_keys *masters, struct error *e)
{
    TRY(dir_make(k->env, k->keys_dir, e));
    TRY(add_keyring(k, 0, masters, e));
    TRY(backup_keys_list(k, e));
    return backup_keys_open(k, masters, e);
}

static int lock_keys(struct backup_keys *k, struct env_file **ret_lock, struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];

    TRY(whole_file_path(k->keys_dir, "lock", path, e));
    int rv = env_lock(k->env, path, ret_lock, e);
    if (rv == Q_CONFLICT) {
        return error_set(e, Q_CONFLICT, "another process changes the key of %s", k->dir);
    }
    return rv;
}

/* Reads the keyring again under the lock. Otherwise the repair could undo a change of the master key. */
static void repair_keyring(struct backup_keys *k, uint32_t number, const struct master_keys *masters)
{
    char name[BACKUP_KEY_DIGITS + 1];
    struct keyring_path path = path_of_number(k, number, name);
    struct env_file *lock = NULL;
    struct keyring *ring = NULL;
    struct error ignored;

    if (lock_keys(k, &lock, &ignored) == 0 && keyring_open(&path, masters, &ring, &ignored) == 0) {
        (void)keyring_repair(ring, &ignored);
    }
    keyring_close(ring);
    env_close(k->env, lock);
}

void backup_keys_repair(struct backup_keys *k, const struct master_keys *masters)
{
    struct keyring_summary summary;

    for (unsigned i = 0; i < k->count && !k->env->ops->lockless; i++) {
        keyring_summary(k->entry[i].ring, &summary);
        if (summary.needs_repair && summary.key[0].made_ms + BEING_MADE_MS < env_wall_ms(k->env)) {
            repair_keyring(k, k->entry[i].number, masters);
        }
    }
}

/* Lets the new key, the second of BOTH, open all keyrings. *RET_HAS_OTHER is true if another key opens one of
 * them. */
static int add_master(struct backup_keys *k, const struct master_keys *both, bool keeps_old,
                      bool *ret_has_other, struct error *e)
{
    const struct master_keys fresh = {{both->key[1]}};
    struct keyring_summary summary;

    *ret_has_other = false;
    for (unsigned i = 0; i < k->count; i++) {
        keyring_summary(k->entry[i].ring, &summary);
        bool has_fresh = keyring_check_masters(&summary, &fresh, k->dir, NULL) == 0;
        *ret_has_other |= !has_fresh || summary.masters > 1;
        if (keeps_old || !has_fresh) {
            TRY(keyring_set_masters(k->entry[i].ring, both, e));
        }
    }
    return 0;
}

static int change_locked(struct backup_keys *k, const struct master_keys *both, bool keeps_old,
                         struct error *e)
{
    const struct master_keys fresh = {{both->key[1]}};
    bool has_other = false;

    backup_keys_close(k); /* the keyrings were read before the lock was held */
    TRY(backup_keys_list(k, e));
    TRY(backup_keys_open(k, both, e));
    TRY(add_master(k, both, keeps_old, &has_other, e));
    if (keeps_old) {
        return 0;
    }
    uint32_t changes = has_other ? k->entry[k->count - 1].number >> RANDOM_BITS : CHANGES_MAX;
    if (changes < CHANGES_MAX) {
        TRY(add_keyring(k, changes + 1, &fresh, e));
    }
    TRY(backup_keys_open(k, &fresh, e));
    for (unsigned i = 0; i < k->count; i++) {
        TRY(keyring_set_masters(k->entry[i].ring, &fresh, e));
    }
    return 0;
}

int backup_keys_change(struct backup_keys *k, const struct master_key *old, const struct master_key *fresh,
                       bool keeps_old, struct error *e)
{
    const struct master_keys both = {{old, fresh}};
    struct env_file *lock = NULL;

    TRY(backup_keys_list(k, e));
    if (k->count == 0) {
        return error_set(e, Q_NOT_FOUND, "%s holds no encrypted backups", k->dir);
    }
    TRY(backup_keys_open(k, &both, e)); /* first, so that a wrong key does not even create the lock file */
    TRY(lock_keys(k, &lock, e));
    int rv = change_locked(k, &both, keeps_old, e);
    env_close(k->env, lock);
    return rv;
}
