#include "backup/sealed/sealed_backups.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "backup/sealed/sealed_env.h"

static const char marker_text[] = "This directory holds encrypted backups of Quorate.\n";

/* Reads up to N bytes from the beginning of DIR/NAME. Returns false if the file cannot be opened. */
static bool read_beginning(struct env *env, const char *dir, const char *name, void *p, size_t n,
                           size_t *ret_n)
{
    char path[WHOLE_FILE_PATH_MAX];
    struct env_file *file;

    *ret_n = 0;
    if (whole_file_path(dir, name, path, NULL) != 0 || env_open(env, path, 0, &file, NULL) != 0) {
        return false;
    }
    (void)env_read(env, file, 0, p, n, ret_n, NULL);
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

/* Sets *RET_KIND from any one file in DIR/FOLDER. Leaves it unchanged if there is no file. */
static int sample_folder(struct env *env, const char *dir, const char *folder, enum directory_kind *ret_kind,
                         struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX], name[WHOLE_FILE_PATH_MAX] = "";
    uint8_t header[FILE_HEADER_BYTES];
    size_t n;
    int rv = whole_file_path(dir, folder, path, e);

    if (rv == 0) {
        rv = env_list_dir(env, path, pick_name, name, e);
    }
    if (name[0] != '\0') {
        read_beginning(env, path, name, header, sizeof header, &n);
        *ret_kind = file_header_has_magic(header, n) ? DIRECTORY_SEALED_BACKUPS : DIRECTORY_PLAIN_BACKUPS;
    }
    return rv == Q_NOT_FOUND ? 0 : rv;
}

/* Without a key only encrypted backups matter, so the long listings are skipped. */
static int find_kind(struct env *env, const char *dir, bool has_key, enum directory_kind *ret_kind,
                     struct error *e)
{
    static const char *const folders[] = {"manifests", "log", "chunks"};
    size_t n, count = has_key ? sizeof folders / sizeof folders[0] : 1;
    char text[sizeof marker_text];

    *ret_kind = DIRECTORY_EMPTY;
    if (read_beginning(env, dir, "meta", text, sizeof text, &n)) {
        bool is_marker = n == strlen(marker_text) && memcmp(text, marker_text, n) == 0;

        if (is_marker) {
            *ret_kind = DIRECTORY_SEALED_BACKUPS;
        } else if (file_header_has_magic(text, n)) {
            *ret_kind = DIRECTORY_ENCRYPTED_NODE;
        } else {
            *ret_kind = DIRECTORY_PLAIN_NODE;
        }
    }
    for (size_t i = 0; *ret_kind == DIRECTORY_EMPTY && i < count; i++) {
        TRY(sample_folder(env, dir, folders[i], ret_kind, e));
    }
    return 0;
}

int directory_kind(struct env *env, const char *dir, enum directory_kind *ret_kind, struct error *e)
{
    return find_kind(env, dir, true, ret_kind, e);
}

int directory_refuse_backups(struct env *env, const char *dir, struct error *e)
{
    enum directory_kind kind;
    struct error ignored; /* the code that opens DIR later reports the error */

    find_kind(env, dir, false, &kind, &ignored);
    if ((kind != DIRECTORY_PLAIN_BACKUPS && kind != DIRECTORY_SEALED_BACKUPS) ||
        whole_file_is_there(env, dir, "db.sqlite") || whole_file_is_there(env, dir, "members")) {
        return 0;
    }
    return error_set(e, Q_MISMATCH,
                     "%s holds backups, not the data of a node: nothing was changed; quorate restore "
                     "--from %s --dir NEW makes a node's directory from them",
                     dir, dir);
}

/* Checks that a directory without keyrings may be used unencrypted or, with a key, be initialized. */
static int check_kind(const struct sealed_backups_config *config, bool has_key, enum directory_kind kind,
                      struct error *e)
{
    if (kind == DIRECTORY_SEALED_BACKUPS) {
        return error_set(e, Q_CORRUPT,
                         "the backups in %s are encrypted, but %s/keys is missing or empty: put it "
                         "back; nothing was changed",
                         config->dir, config->dir);
    }
    if (!has_key) {
        return 0;
    }
    if (kind == DIRECTORY_PLAIN_NODE || kind == DIRECTORY_ENCRYPTED_NODE) {
        return error_set(e, Q_CONFLICT, "backup directory %s: it is the directory of a node", config->dir);
    }
    if (kind == DIRECTORY_PLAIN_BACKUPS) {
        return error_set(e, Q_DENIED,
                         "the backups in %s are not encrypted, but a key is given: nothing was changed; "
                         "use a new directory for encrypted backups, or leave out backup-key-file "
                         "(--backup-key-file, QUORATE_BACKUP_KEY_FILE)",
                         config->dir);
    }
    return config->creates ? 0 : error_set(e, Q_NOT_FOUND, "%s holds no backups", config->dir);
}

/* Looks at the files before the keyrings, because a writer stores its keyring before its files. */
static int list_keyrings(const struct sealed_backups_config *config, bool has_key, struct backup_keys *keys,
                         struct error *e)
{
    enum directory_kind kind;
    struct error why;
    int rv = find_kind(config->below, config->dir, has_key, &kind, &why);

    if (rv == 0) {
        rv = backup_keys_list(keys, &why);
    }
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

    if (rv == 0) {
        rv = env_sync_dir(env, dir, &why);
    }
    /* Another process may write the marker at the same moment, under the same temporary name. */
    return rv == 0 || rv == Q_NOT_FOUND || rv == Q_CONFLICT ? 0 : error_copy(e, &why);
}

/* Completes the initialization: the process that began it may have ended at any point. */
static int prepare_writing(const struct sealed_backups_config *config, struct backup_keys *keys,
                           const struct master_keys *masters, struct error *e)
{
    backup_keys_repair(keys, masters);
    TRY(env_sync_dir(config->below, keys->keys_dir, e));
    if (whole_file_is_there(config->below, config->dir, "meta")) {
        return 0;
    }
    return write_marker(config->below, config->dir, e);
}

static int open_keyrings(const struct sealed_backups_config *config, const struct master_key *master,
                         struct backup_keys *keys, struct error *e)
{
    const struct master_keys masters = {{master}};
    int rv = backup_keys_open(keys, &masters, e);

    if (rv == Q_DENIED && master == NULL) {
        error_append(e, "; set backup-key-file (--backup-key-file, QUORATE_BACKUP_KEY_FILE)");
    }
    if (rv != 0) {
        return rv;
    }
    if (keys->count == 0) {
        TRY(dir_make(config->below, config->dir, e));
        TRY(backup_keys_begin(keys, &masters, e));
    }
    return config->writes || config->creates ? prepare_writing(config, keys, &masters, e) : 0;
}

/* Leaves *RET_ENV unchanged if the backups are not encrypted. Otherwise KEYS is given to it on success. */
static int open_with_master(const struct sealed_backups_config *config, const struct master_key *master,
                            struct backup_keys *keys, struct env **ret_env, struct error *e)
{
    TRY(backup_keys_init(keys, config->below, config->dir, e));
    TRY(list_keyrings(config, master != NULL, keys, e));
    if (master == NULL && keys->count == 0) {
        return 0;
    }
    TRY(open_keyrings(config, master, keys, e));
    return sealed_env_new(keys, config->key_file, ret_env, e);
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
    if (rv == 0) {
        rv = open_with_master(config, master, keys, &sealed, e);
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
