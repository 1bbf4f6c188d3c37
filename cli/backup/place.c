#include "cli/backup/place.h"

#include <inttypes.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/whose.h"
#include "cli/common/clock.h"
#include "clients/c/answer.h"

static bool is_set(const char *text)
{
    return text != NULL && text[0] != '\0';
}

static const char *key_file(const struct args *a)
{
    return args_text_or_variable(a, "backup-key-file", "QUORATE_BACKUP_KEY_FILE");
}

/* An empty --backup-key-file does not imply --plain (no encryption), because it may come from a shell
 * variable that is unset in a cron job. */
bool place_lacks_key(const struct args *a)
{
    return !is_set(key_file(a)) && !args_flag(a, "plain");
}

static bool has_encrypted_files(const json_t *own)
{
    return json_object_get(own, "disk_encryption") != NULL && strcmp(cluster_view_disk(own), "plain") != 0;
}

/* True if OWN, from a node's /status, shows that the node has a key to encrypt backups. */
static bool has_backup_key(const json_t *own)
{
    return answer_flag(json_object_get(own, "disk_encryption"), "backup_key");
}

int place_check_plain(const struct cluster_view *view, const char *dir, struct error *e)
{
    for (const struct node_view *node = view->nodes; node < view->nodes + view->count; node++) {
        if (has_backup_key(node->own) || has_encrypted_files(node->own)) {
            return error_set(
                e, Q_DENIED,
                "node %" PRIu64 " encrypts, but no key is given for the backup in %s: give "
                "--backup-key-file FILE (or set QUORATE_BACKUP_KEY_FILE), or --plain for a backup "
                "without encryption",
                node->id, dir);
        }
    }
    return 0;
}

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
        .as_file_owner = true};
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

struct history_mark place_owner(const json_t *own)
{
    const json_t *told = json_object_get(own, "history_mark");
    const char *id = answer_text(own, "cluster_id");
    struct history_mark mark = {.index = answer_number(own, "applied"),
                                .time_ms = answer_number(told, "time_ms"),
                                .first_ms = answer_number(told, "first_ms"),
                                .past_version_0 = answer_number(own, "rules") >= COMMAND_VERSION_MIN};

    sodium_hex2bin(mark.cluster_id, sizeof mark.cluster_id, id, strlen(id), NULL, NULL, NULL);
    mark.id.began = answer_flag(told, "began");
    history_id_parse(answer_text(told, "id"), &mark.id);
    return mark;
}

int place_open_for(const struct args *a, struct env *env, const char *dir, const struct history_mark *owner,
                   enum backup_use use, struct backup_place **ret_place, struct error *e)
{
    bool is_plain = owner != NULL && args_knows(a, "plain") && args_flag(a, "plain"), has_folders = false;
    struct backup_place_config config = place_config(a, env, dir);

    config.key_file = is_plain ? NULL : key_file(a);
    config.owner = owner;
    if (is_plain && is_set(args_text(a, "backup-key-file"))) {
        return error_set(e, Q_INVALID, "use only one of --plain and --backup-key-file");
    }
    if (owner == NULL) {
        TRY(backup_place_list_folders(&config, note_folder, &has_folders, e));
    }
    TRY(backup_place_open(&config, use, ret_place, e));
    (*ret_place)->has_others = (*ret_place)->has_others || has_folders;
    return 0;
}

/* Returns DIR, or its real path in BUFFER if only that shows DIR to be a history's folder, as for a symbolic
 * link. So a history has the same name however the operator reaches it. */
static const char *reveal_folder(const char *dir, char buffer[PATH_MAX])
{
    return !backup_place_is_folder(dir) && !backup_place_is_object_store(dir) &&
                   realpath(dir, buffer) != NULL && backup_place_is_folder(buffer)
               ? buffer
               : dir;
}

int place_open(const struct args *a, struct env *env, const char *dir, enum backup_use use,
               struct backup_place **ret_place, struct error *e)
{
    char real[PATH_MAX];

    return place_open_for(a, env, reveal_folder(dir, real), NULL, use, ret_place, e);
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

struct namesake {
    const char *name;
    bool exists;
};

static void note_namesake(void *ctx, const char *dir, UNUSED const struct manifest *newest)
{
    struct namesake *namesake = ctx;
    char folder[BACKUP_PLACE_FOLDER_MAX];

    backup_place_folder_of(dir, folder);
    namesake->exists = namesake->exists || strcmp(folder, namesake->name) == 0;
}

/* Fails if NAME is that of the directory itself, and also that of a folder in it. */
static int check_no_namesake(const struct backup_place_config *config, const char *name, struct error *e)
{
    struct namesake namesake = {.name = name};
    char own[BACKUP_PLACE_FOLDER_MAX];

    backup_place_folder_of(config->dir, own);
    if (strcmp(name, own) == 0) {
        TRY(backup_place_list_folders(config, note_namesake, &namesake, e));
    }
    if (namesake.exists) {
        return error_set(e, Q_CONFLICT,
                         "--history %s is ambiguous, because %s has a folder of its own name: give that "
                         "folder as the directory, or move it elsewhere",
                         name, config->dir);
    }
    return 0;
}

static int choose_history(const struct args *a, struct env *env, const char *dir,
                          const struct restore_target *target, char ret_folder[BACKUP_PLACE_FOLDER_MAX],
                          struct error *e)
{
    struct backup_place_config config = place_config(a, env, dir);

    config.key_file = key_file(a);
    if (!args_given(a, "history")) {
        return succession_choose(&config, target, ret_folder, e);
    }
    snprintf(ret_folder, BACKUP_PLACE_FOLDER_MAX, "%s", args_text(a, "history"));
    TRY(place_check_history(a, e));
    if (strcmp(ret_folder, BACKUP_PLACE_TOP) != 0) {
        return check_no_namesake(&config, ret_folder, e);
    }
    return succession_check_top(&config, target, e);
}

int place_open_history(const struct args *a, struct env *env, const char *dir,
                       const struct restore_target *target, enum backup_use use,
                       struct backup_place **ret_place, char ret_folder[BACKUP_PLACE_FOLDER_MAX],
                       struct error *e)
{
    char folder[BACKUP_PLACE_FOLDER_MAX], own[BACKUP_PLACE_FOLDER_MAX], path[WHOLE_FILE_PATH_MAX];
    char real[PATH_MAX];

    dir = reveal_folder(dir, real);
    TRY(choose_history(a, env, dir, target, folder, e));
    backup_place_folder_of(dir, own);
    bool is_own = strcmp(folder, BACKUP_PLACE_TOP) == 0 || strcmp(folder, own) == 0;
    if (ret_folder != NULL) {
        memcpy(ret_folder, is_own ? own : folder, sizeof folder);
    }
    if (is_own) {
        return place_open(a, env, dir, use, ret_place, e);
    }
    size_t n = strlen(dir);
    if (snprintf(path, sizeof path, "%s%s%s", dir, n > 0 && dir[n - 1] == '/' ? "" : "/", folder) >=
        (int)sizeof path) {
        return error_set(e, Q_TOO_BIG, "the name of the backup directory is longer than %d bytes",
                         WHOLE_FILE_PATH_MAX - 1 - BACKUP_PLACE_FOLDER_MAX);
    }
    if (!args_given(a, "history")) {
        fprintf(stderr,
                "note: using the backups in %s, whose history succeeds the earlier ones in %s; "
                "--history chooses another\n",
                path, dir);
    }
    return place_open(a, env, path, use, ret_place, e);
}
