#include "backup/make/backup_target.h"

#include <stdio.h>

static int copy_option(char to[WHOLE_FILE_PATH_MAX], const char *text, const char *option, struct error *e)
{
    if (snprintf(to, WHOLE_FILE_PATH_MAX, "%s", text != NULL ? text : "") >= WHOLE_FILE_PATH_MAX) {
        return error_set(e, Q_TOO_BIG, "%s is longer than %d bytes", option, WHOLE_FILE_PATH_MAX - 1);
    }
    return 0;
}

int backup_target_init(struct backup_target *t, const struct backup_place_config *config,
                       const char *mount_table, struct error *e)
{
    t->files_env = config->env;
    TRY(mount_watch_init(&t->mounts, backup_place_is_object_store(config->dir) ? NULL : mount_table, e));
    TRY(copy_option(t->dir, config->dir, "backup-dir", e));
    TRY(copy_option(t->credentials_file, config->credentials_file, "backup-credentials", e));
    return copy_option(t->key_file, config->key_file, "backup-key-file", e);
}

static struct backup_place_config config_of(const struct backup_target *t, const struct history_mark *owner)
{
    return (struct backup_place_config){.env = t->files_env,
                                        .dir = t->dir,
                                        .credentials_file = t->credentials_file,
                                        .key_file = t->key_file,
                                        .owner = owner};
}

int backup_target_open(const struct backup_target *t, const struct history_mark *owner, enum backup_use use,
                       struct backup_place **ret_place, struct error *e)
{
    const struct backup_place_config config = config_of(t, owner);

    TRY(mount_watch_check(&t->mounts, t->dir, e));
    return backup_place_open(&config, use, ret_place, e);
}

int backup_target_leave(const struct backup_target *t, const struct history_mark *owner,
                        const char *continued, struct error *e)
{
    struct backup_place_config config = config_of(t, owner);
    struct backup_place *place = NULL;

    config.continued = continued;
    TRY(backup_place_open(&config, BACKUP_CREATE, &place, e));
    backup_place_close(place);
    return 0;
}
