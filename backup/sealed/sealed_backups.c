#include "backup/sealed/sealed_backups.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "backup/sealed/sealed_env.h"

static const char marker_text[] = "This directory holds encrypted backups of Quorate.\n";

/* Reads up to N bytes from the beginning of DIR/NAME. False: it cannot be opened. */
static bool read_beginning(struct env *env, const char *dir, const char *name, void *p, size_t n,
                           size_t *ret_n)
{
    char path[WHOLE_FILE_PATH_MAX];
    struct env_file *file;

    *ret_n = 0;
    if (whole_file_path(dir, name, path, NULL) != 0 || env_open(env, path, 0, &file, NULL) != 0) {
        return false;
    }
    env_read(env, file, 0, p, n, ret_n, NULL);
    env_close(env, file);
    return true;
}

static void pick_name(void *ctx, const char *name)
{
    char *picked = ctx;

    if (picked[0] == '\0' && name[0] != '.') {
        snprintf(picked, WHOLE_FILE_PATH_MAX, "%s", name);
    }
}

/* By any one file in DIR/FOLDER. */
static int sample_folder(struct env *env, const char *dir, const char *folder, enum directory_kind *ret_kind,
                         struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX], name[WHOLE_FILE_PATH_MAX] = "";
    uint8_t header[FILE_HEADER_BYTES];
    size_t n;
    int rv = whole_file_path(dir, folder, path, e);

    rv = rv == 0 ? env_list_dir(env, path, pick_name, name, e) : rv;
    if (name[0] != '\0') {
        read_beginning(env, path, name, header, sizeof header, &n);
        *ret_kind = file_header_has_magic(header, n) ? DIRECTORY_SEALED_BACKUPS : DIRECTORY_PLAIN_BACKUPS;
    }
    return rv == Q_NOT_FOUND ? 0 : rv;
}

/* Without a key only encrypted backups matter, and the long listings are left out. */
static int find_kind(struct env *env, const char *dir, bool has_key, enum directory_kind *ret_kind,
                     struct error *e)
{
    static const char *const folders[] = {"manifests", "log", "chunks"};
    size_t n, count = has_key ? sizeof folders / sizeof folders[0] : 1;
    char text[sizeof marker_text];
    int rv = 0;

    *ret_kind = DIRECTORY_EMPTY;
    if (read_beginning(env, dir, "meta", text, sizeof text, &n)) {
        bool is_marker = n == strlen(marker_text) && memcmp(text, marker_text, n) == 0;

        *ret_kind = is_marker                        ? DIRECTORY_SEALED_BACKUPS
                    : file_header_has_magic(text, n) ? DIRECTORY_ENCRYPTED_NODE
                                                     : DIRECTORY_PLAIN_NODE;
    }
    for (size_t i = 0; rv == 0 && *ret_kind == DIRECTORY_EMPTY && i < count; i++) {
        rv = sample_folder(env, dir, folders[i], ret_kind, e);
    }
    return rv;
}

int directory_kind(struct env *env, const char *dir, enum directory_kind *ret_kind, struct error *e)
{
    return find_kind(env, dir, true, ret_kind, e);
}

int directory_refuse_backups(struct env *env, const char *dir, struct error *e)
{
    enum directory_kind kind;
    struct error ignored; /* the part that needs DIR says what is wrong with it */

    find_kind(env, dir, false, &kind, &ignored);
    if ((kind != DIRECTORY_PLAIN_BACKUPS && kind != DIRECTORY_SEALED_BACKUPS) ||
        whole_file_is_there(env, dir, "db.sqlite") || whole_file_is_there(env, dir, "members")) {
        return 0;
    }
    return error_set(e, Q_MISMATCH,
                     "%.150s holds backups, not the data of a node: nothing was changed; quorate restore "
                     "--from %.150s --dir NEW makes a node's directory from them",
                     dir, dir);
}

/* For a directory without keyrings: whether it may be used as it is, or with a key be begun. */
static int check_kind(const struct sealed_backups_config *config, bool has_key, enum directory_kind kind,
                      struct error *e)
{
    if (kind == DIRECTORY_SEALED_BACKUPS) {
        return error_set(e, Q_CORRUPT,
                         "the backups in %.150s are encrypted, but %.150s/keys is missing or empty: put it "
                         "back; nothing was changed",
                         config->dir, config->dir);
    }
    if (!has_key) {
        return 0;
    }
    if (kind == DIRECTORY_PLAIN_NODE || kind == DIRECTORY_ENCRYPTED_NODE) {
        return error_set(e, Q_CONFLICT, "backup directory %.300s: it is the directory of a node",
                         config->dir);
    }
    if (kind == DIRECTORY_PLAIN_BACKUPS) {
        return error_set(e, Q_DENIED,
                         "the backups in %.200s are not encrypted, but a key is given: nothing was changed; "
                         "use a new directory for encrypted backups, or leave out backup-key-file "
                         "(--backup-key-file, QUORATE_BACKUP_KEY_FILE)",
                         config->dir);
    }
    return config->creates ? 0 : error_set(e, Q_NOT_FOUND, "%s holds no backups", config->dir);
}

/* The files come first: their writer has stored its keyring before them. */
static int list_keyrings(const struct sealed_backups_config *config, bool has_key, struct backup_keys *keys,
                         struct error *e)
{
    enum directory_kind kind;
    struct error why;
    int rv = find_kind(config->below, config->dir, has_key, &kind, &why);

    rv = rv == 0 ? backup_keys_list(keys, &why) : rv;
    if (rv != 0) {
        error_wrap(&why, "backup directory %s", config->dir);
        return error_copy(e, &why);
    }
    return keys->count == 0 ? check_kind(config, has_key, kind, e) : 0;
}

static int write_marker(struct env *env, const char *dir, struct error *e)
{
    struct error why;
    int rv = whole_file_write(env, dir, "meta", marker_text, strlen(marker_text), &why);

    rv = rv == 0 ? env_sync_dir(env, dir, &why) : rv;
    /* Another process writes it at the same moment, under the same temporary name. */
    return rv == 0 || rv == Q_NOT_FOUND || rv == Q_CONFLICT ? 0 : error_copy(e, &why);
}

/* The process that began the directory may have ended at any point. */
static int prepare_writing(const struct sealed_backups_config *config, struct backup_keys *keys,
                           const struct master_keys *masters, struct error *e)
{
    backup_keys_repair(keys, masters);
    int rv = env_sync_dir(config->below, keys->keys_dir, e);
    return rv != 0 || whole_file_is_there(config->below, config->dir, "meta")
               ? rv
               : write_marker(config->below, config->dir, e);
}

static int open_keyrings(const struct sealed_backups_config *config, const struct master_key *master,
                         struct backup_keys *keys, struct error *e)
{
    const struct master_keys masters = {{master}};
    int rv = backup_keys_open(keys, &masters, e);

    if (rv == Q_DENIED && master == NULL) {
        error_append(e, "; set backup-key-file (--backup-key-file, QUORATE_BACKUP_KEY_FILE)");
    }
    if (rv == 0 && keys->count == 0) {
        rv = dir_make(config->below, config->dir, e);
        rv = rv == 0 ? backup_keys_begin(keys, &masters, e) : rv;
    }
    return rv == 0 && (config->writes || config->creates) ? prepare_writing(config, keys, &masters, e) : rv;
}

int sealed_backups_open(const struct sealed_backups_config *config, struct env **ret_env, struct error *e)
{
    struct backup_keys *keys = calloc(1, sizeof *keys);
    struct master_key *master = NULL;
    struct env *sealed = NULL;

    if (keys == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the keys of backups");
    }
    int rv = master_key_read(&(struct master_key_source){.file = config->key_file}, &master, e);
    rv = rv == 0 ? backup_keys_init(keys, config->below, config->dir, e) : rv;
    rv = rv == 0 ? list_keyrings(config, master != NULL, keys, e) : rv;
    if (rv == 0 && (master != NULL || keys->count > 0)) {
        rv = open_keyrings(config, master, keys, e);
        rv = rv == 0 ? sealed_env_new(keys, config->key_file, &sealed, e) : rv;
    }
    if (sealed == NULL) {
        backup_keys_close(keys);
        free(keys);
    }
    master_key_free(master);
    if (rv == 0) {
        *ret_env = sealed;
    }
    return rv;
}

void sealed_backups_close(struct env *env)
{
    sealed_env_free(env);
}
