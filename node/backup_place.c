#include "node/backup_place.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "env/crypt/sealed_backups.h"
#include "env/objects/bucket.h"
#include "env/objects/object_store.h"
#include "node/own_folders.h"

enum { FOLDER_DIGITS = 8, FOLDERS_MAX = 1000 };

bool backup_place_is_object_store(const char *dir)
{
    return bucket_is_named(dir);
}

/* Such as b2:bucket:path, remote:path or user@host:path. The colon of a time, as in backup-03:00, is none. */
static bool is_remote_name(const char *dir)
{
    size_t n = strcspn(dir, ":/");
    const unsigned char *colon = (const unsigned char *)dir + n;

    return *colon == ':' &&
           !(n >= 2 && isdigit(colon[-2]) && isdigit(colon[-1]) && isdigit(colon[1]) && isdigit(colon[2]));
}

static int check_directory_name(const char *dir, struct error *e)
{
    bool is_url = strstr(dir, "://") != NULL;

    if (!is_url && (!is_remote_name(dir) || access(dir, F_OK) == 0)) {
        return 0;
    }
    return error_set(e, Q_INVALID,
                     "backups go to a directory, to s3://BUCKET/PREFIX or to s3:https://HOST/BUCKET/PREFIX, "
                     "and to no other %s",
                     is_url ? "URL" : "remote place; for a directory with a colon in its name, write ./NAME");
}

int backup_place_check_name(const char *dir, struct error *e)
{
    struct bucket bucket;

    return bucket_is_named(dir) ? bucket_parse(dir, &(struct credentials){.timeout_s = 0}, &bucket, e)
                                : check_directory_name(dir, e);
}

/* The manifest of the newest backup in DIR, whichever cluster has made it. */
static int read_newest(const struct backup_place_config *config, const char *dir, struct manifest *ret_m,
                       struct error *e)
{
    struct backup_place_config there = *config;
    struct backup_place *place = NULL;

    there.dir = dir;
    there.cluster_id = NULL;
    int rv = backup_place_open(&there, BACKUP_READ, &place, e);
    rv = rv == 0 ? catalog_read_newest(place->env, place->dir, ret_m, e) : rv;
    backup_place_close(place);
    return rv;
}

static void ignore_name(UNUSED void *ctx, UNUSED const char *name)
{
}

/* A cluster that has a folder keeps it, also after the backups above it were deleted. The name is the one
 * that backup_check_cluster() proposes. */
static int choose_folder(const struct backup_place_config *config, struct backup_place *place,
                         struct error *e)
{
    char name[FOLDER_DIGITS + 1], folder[WHOLE_FILE_PATH_MAX];
    struct manifest newest = {.chunks = 0};

    snprintf(name, sizeof name, "%08" PRIx32, get_le32(config->cluster_id));
    int rv = whole_file_path(place->dir, name, folder, e);
    rv = rv == 0 ? env_list_dir(place->env, folder, ignore_name, NULL, e) : rv;
    bool has_folder = rv == 0;
    if (rv == Q_NOT_FOUND && (rv = read_newest(config, place->dir, &newest, e)) == 0) {
        has_folder = memcmp(newest.cluster_id, config->cluster_id, sizeof newest.cluster_id) != 0;
        manifest_close(&newest);
    }
    if (has_folder) {
        memcpy(place->dir, folder, strlen(folder) + 1);
    }
    return rv == Q_NOT_FOUND ? 0 : rv;
}

static int open_object_store(const struct backup_place_config *config, struct backup_place *place,
                             struct error *e)
{
    int rv = object_store_open(config->env, place->dir, config->credentials_file, &place->objects, e);

    if (rv != 0) {
        return rv;
    }
    place->env = place->objects;
    for (size_t n = strlen(place->dir); place->dir[n - 1] == '/'; n--) {
        place->dir[n - 1] = '\0';
    }
    return config->cluster_id != NULL ? choose_folder(config, place, e) : 0;
}

/* The directory or the object store, as it is. *RET_PLACE is the caller's to close, also after a failure. */
static int open_storage(const struct backup_place_config *config, struct backup_place **ret_place,
                        struct error *e)
{
    size_t n = strlen(config->dir);

    if (n >= WHOLE_FILE_PATH_MAX) {
        return error_set(e, Q_TOO_BIG, "the name of the backup directory is longer than %d bytes",
                         WHOLE_FILE_PATH_MAX - 1);
    }
    if (!bucket_is_named(config->dir) && check_directory_name(config->dir, e) != 0) {
        return Q_INVALID;
    }
    struct backup_place *place = calloc(1, sizeof *place);
    if (place == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a backup directory");
    }
    place->env = config->env;
    memcpy(place->dir, config->dir, n);
    *ret_place = place;
    return bucket_is_named(config->dir) ? open_object_store(config, place, e) : 0;
}

static int open_sealing(const struct backup_place_config *config, enum backup_use use,
                        struct backup_place *place, struct error *e)
{
    const struct sealed_backups_config sealing = {.below = place->env,
                                                  .dir = place->dir,
                                                  .key_file = config->key_file,
                                                  .creates = use == BACKUP_CREATE,
                                                  .writes = use != BACKUP_READ};
    int rv = sealed_backups_open(&sealing, &place->sealed, e);

    if (place->sealed != NULL) {
        place->env = place->sealed;
    }
    return rv;
}

int backup_place_open(const struct backup_place_config *config, enum backup_use use,
                      struct backup_place **ret_place, struct error *e)
{
    struct backup_place *place = NULL;
    int rv = open_storage(config, &place, e);

    if (rv == 0 && use == BACKUP_CREATE && place->objects == NULL) {
        rv = own_folders_refuse(config->env, config->dir, Q_CONFLICT, e);
    }
    rv = rv == 0 && !config->as_stored ? open_sealing(config, use, place, e) : rv;
    if (rv != 0) {
        backup_place_close(place);
        return rv;
    }
    *ret_place = place;
    return 0;
}

bool backup_place_keeps_versions(const struct backup_place *place)
{
    return place->objects != NULL && object_store_keeps_versions(place->objects);
}

void backup_place_close(struct backup_place *place)
{
    if (place != NULL) {
        sealed_backups_close(place->sealed);
        object_store_close(place->objects);
        free(place);
    }
}

static void collect_folder(void *ctx, const char *name)
{
    if (strlen(name) == FOLDER_DIGITS && strspn(name, "0123456789abcdef") == FOLDER_DIGITS) {
        buf_put_bytes(ctx, name, FOLDER_DIGITS + 1);
    }
}

int backup_place_list_clusters(const struct backup_place_config *config,
                               void (*each)(void *ctx, const char *dir, uint64_t newest_ms), void *ctx,
                               struct error *e)
{
    struct backup_place *place = NULL;
    struct buf names;

    if (!bucket_is_named(config->dir)) {
        return 0;
    }
    buf_init(&names, (size_t)FOLDERS_MAX * (FOLDER_DIGITS + 1));
    int rv = open_storage(config, &place, e);
    rv = rv == 0 ? env_list_dir(place->env, place->dir, collect_folder, &names, e) : rv;
    for (size_t at = 0; rv == 0 && at < names.len; at += FOLDER_DIGITS + 1) {
        struct manifest newest = {.made_ms = 0};
        char folder[WHOLE_FILE_PATH_MAX];
        struct error unreadable;

        rv = whole_file_path(place->dir, (const char *)names.data + at, folder, e);
        if (rv == 0 && read_newest(config, folder, &newest, &unreadable) != Q_NOT_FOUND) {
            each(ctx, folder, newest.made_ms);
        }
        manifest_close(&newest);
    }
    buf_close(&names);
    backup_place_close(place);
    return rv == Q_NOT_FOUND ? 0 : rv;
}
