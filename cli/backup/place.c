#include "cli/backup/place.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "cli/common/clock.h"

/* CTX is a flag, which this function sets. */
static void note_folder(void *ctx, const char *dir, const struct manifest *newest)
{
    char date[CLOCK_DATE_MAX];
    struct whose whose;

    *(bool *)ctx = true;
    fprintf(stderr, "note: another history, such as a restored or an emptied cluster, has its backups in %s",
            dir);
    if (newest != NULL) {
        clock_date(catalog_entry_of(newest).time_ms, date);
        whose_of(newest, &whose);
        fprintf(stderr, ", the newest from %s with %.1f MB, of %s", date,
                (double)newest->snapshot_bytes / 1e6, whose.text);
    }
    fputs("; they are not used here\n", stderr);
}

int place_note_folders(const struct backup_place_config *config, struct error *e)
{
    bool has_folders = false;

    return backup_place_list_folders(config, note_folder, &has_folders, e);
}

struct backup_place_config place_config(const struct args *a, struct env *env, const char *dir)
{
    return (struct backup_place_config){
        .env = env,
        .dir = dir,
        .credentials_file = args_text_or_variable(a, "backup-credentials", "QUORATE_BACKUP_CREDENTIALS"),
        .key_file = args_text_or_variable(a, "backup-key-file", "QUORATE_BACKUP_KEY_FILE"),
        .as_file_owner = true};
}

int place_config_to_write(const struct args *a, struct env *env, const char *dir,
                          struct backup_place_config *ret_config, struct error *e)
{
    const char *key_file = args_text(a, "backup-key-file");

    *ret_config = place_config(a, env, dir);
    if (!args_flag(a, "plain")) {
        return 0;
    }
    ret_config->key_file = NULL;
    return key_file == NULL || key_file[0] == '\0'
               ? 0
               : error_set(e, Q_INVALID, "use only one of --plain and --backup-key-file");
}

static void note_database(void *ctx, const char *name)
{
    const struct backup_place *place = ctx;
    char database[DATABASE_CLUSTER_MAX];

    if (databases_of_cluster(name, database)) {
        fprintf(stderr, "note: the database %s has its backups in %s/%s; they are not used here\n", database,
                place->dir, name);
    }
}

void place_note_databases(const struct args *a, struct env *env, const char *dir)
{
    struct backup_place_config config = place_config(a, env, dir);
    struct backup_place *place = NULL;
    struct error ignored;

    config.as_stored = true;
    if (backup_place_open(&config, BACKUP_READ, &place, &ignored) == 0) {
        (void)env_list_dir(place->env, place->dir, note_database, place, &ignored);
    }
    backup_place_close(place);
}

void place_put_history(const struct backup_place *place, json_t *object)
{
    char folder[BACKUP_PLACE_FOLDER_MAX];

    backup_place_folder_of(place->dir, folder);
    json_object_set_new(object, "history_folder", json_string(folder));
}

int place_open(const struct backup_place_config *config, enum backup_use use, struct backup_place **ret_place,
               struct error *e)
{
    bool has_folders = false;

    TRY(backup_place_list_folders(config, note_folder, &has_folders, e));
    TRY(backup_place_open(config, use, ret_place, e));
    (*ret_place)->has_others = has_folders;
    return 0;
}

int place_check_history(const struct args *a, struct error *e)
{
    const char *named = args_text(a, "history");

    if (named != NULL && !backup_place_is_history(named)) {
        return error_set(e, Q_INVALID,
                         "invalid --history \"%s\": give the 8 hex digits of a folder of the backups, or . "
                         "for the directory itself",
                         named);
    }
    return 0;
}

int place_open_history(const struct args *a, struct env *env, const char *dir,
                       const struct restore_target *target, enum backup_use use,
                       struct backup_place **ret_place, struct error *e)
{
    char real[PATH_MAX], found[WHOLE_FILE_PATH_MAX];
    struct backup_place_config config = place_config(a, env, backup_place_reveal_folder(dir, real));

    if (target == NULL) {
        return place_open(&config, use, ret_place, e);
    }
    TRY(place_check_history(a, e));
    TRY(succession_find(&config, args_text(a, "history"), target, found, e));
    if (!args_given(a, "history") && strcmp(found, config.dir) != 0) {
        fprintf(stderr,
                "note: using the backups in %s, whose history succeeds the earlier ones in %s; "
                "--history chooses another\n",
                found, config.dir);
    }
    config.dir = found;
    return place_open(&config, use, ret_place, e);
}

struct whose_wanted place_wanted(const struct args *a)
{
    return (struct whose_wanted){.confirmed = args_text(a, "backups-of"),
                                 .named = args_text(a, "database"),
                                 .has_endpoint = a->endpoint_count > 0};
}

int place_open_backups(const struct args *a, struct env *env, const struct restore_target *target,
                       enum backup_use use, struct opened_backups *o, struct error *e)
{
    TRY(place_open_history(a, env, a->words[0], target, use, &o->place, e));
    TRY(restore_source_open(o->place, use, NULL, &o->source, e));
    TRY(whose_read(o->place, NULL, &o->whose, e));
    return whose_check(&o->whose, place_wanted(a), a->words[0], use, e);
}

void place_close_backups(struct opened_backups *o)
{
    restore_source_close(&o->source);
    backup_place_close(o->place);
}
