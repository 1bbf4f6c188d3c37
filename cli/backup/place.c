#include "cli/backup/place.h"

#include <stdio.h>

#include "cli/common/clock.h"

static const char *option_or_variable(const struct args *a, const char *option, const char *variable)
{
    return args_given(a, option) ? args_text(a, option) : args_variable(variable);
}

static void note_cluster(UNUSED void *ctx, const char *dir, uint64_t newest_ms)
{
    char date[CLOCK_DATE_MAX];

    clock_date(newest_ms, date);
    fprintf(
        stderr,
        "note: a later cluster, such as a restored one, has its backups in %s%s%s; they are not used here\n",
        dir, newest_ms != 0 ? ", the newest from " : "", date);
}

int place_open_for(const struct args *a, struct env *env, const char *dir, const uint8_t *cluster_id,
                   enum backup_use use, struct backup_place **ret_place, struct error *e)
{
    const struct backup_place_config config = {
        .env = env,
        .dir = dir,
        .credentials_file = option_or_variable(a, "backup-credentials", "QUORATE_BACKUP_CREDENTIALS"),
        .key_file = option_or_variable(a, "backup-key-file", "QUORATE_BACKUP_KEY_FILE"),
        .cluster_id = cluster_id,
    };
    int rv = cluster_id == NULL ? backup_place_list_clusters(&config, note_cluster, NULL, e) : 0;

    return rv == 0 ? backup_place_open(&config, use, ret_place, e) : rv;
}

int place_open(const struct args *a, struct env *env, const char *dir, enum backup_use use,
               struct backup_place **ret_place, struct error *e)
{
    return place_open_for(a, env, dir, NULL, use, ret_place, e);
}
