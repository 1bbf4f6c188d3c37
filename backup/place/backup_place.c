#include "backup/place/backup_place.h"

#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "backup/format/archive.h"
#include "backup/format/neighbours.h"
#include "backup/place/own_folders.h"
#include "backup/place/owner_env.h"
#include "backup/s3/bucket.h"
#include "backup/s3/object_store.h"
#include "backup/sealed/sealed_backups.h"
#include "backup/sealed/sealed_env.h"

enum { FOLDER_BYTES = BACKUP_PLACE_FOLDER_MAX, FOLDERS_MAX = 100000, MOVES_MAX = 16 };

bool backup_place_is_object_store(const char *dir)
{
    return bucket_is_named(dir);
}

/* True for names such as b2:bucket:path, remote:path or user@host:path. The colon of a time, as in
 * backup-03:00, does not count. */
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

static int open_object_store(const struct backup_place_config *config, struct backup_place *place,
                             struct error *e)
{
    TRY(object_store_open(config->env, place->dir, config->credentials_file, &place->objects, e));
    assert(place->objects != NULL);
    place->env = place->objects;
    /* A running cluster knows where its log ends. Other readers have only the listings. */
    if (config->owner == NULL) {
        object_store_check_listings(place->objects);
    }
    for (size_t n = strlen(place->dir); place->dir[n - 1] == '/'; n--) {
        place->dir[n - 1] = '\0';
    }
    return 0;
}

static int open_directory(const struct backup_place_config *config, struct backup_place *place,
                          struct error *e)
{
    if (config->as_file_owner) {
        TRY(owner_env_new(config->env, config->dir, &place->file_owner, e));
    }
    place->env = place->file_owner != NULL ? place->file_owner : config->env;
    return 0;
}

/* Opens the directory or the object store, without encryption. The caller closes *RET_PLACE, also after a
 * failure. */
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
    return bucket_is_named(config->dir) ? open_object_store(config, place, e)
                                        : open_directory(config, place, e);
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

/* ---- the folder of a history ---- */

bool backup_place_is_history(const char *name)
{
    return history_folder_is_name(name) || strcmp(name, BACKUP_PLACE_TOP) == 0;
}

void backup_place_folder_of(const char *dir, char ret_folder[BACKUP_PLACE_FOLDER_MAX])
{
    size_t end = strlen(dir);

    while (end > 0 && dir[end - 1] == '/') {
        end--;
    }
    const char *slash = memrchr(dir, '/', end), *name = slash != NULL ? slash + 1 : dir;
    snprintf(ret_folder, FOLDER_BYTES, "%.*s", HISTORY_FOLDER_DIGITS, name);
    if (dir + end - name != HISTORY_FOLDER_DIGITS || !history_folder_is_name(ret_folder)) {
        snprintf(ret_folder, FOLDER_BYTES, BACKUP_PLACE_TOP);
    }
}

bool backup_place_is_folder(const char *dir)
{
    char folder[FOLDER_BYTES];

    backup_place_folder_of(dir, folder);
    return history_folder_is_name(folder);
}

const char *backup_place_reveal_folder(const char *dir, char buffer[PATH_MAX])
{
    return !backup_place_is_folder(dir) && !backup_place_is_object_store(dir) &&
                   realpath(dir, buffer) != NULL && backup_place_is_folder(buffer)
               ? buffer
               : dir;
}

struct folder_listing {
    struct buf *names;
    bool has_neighbours_file;
};

static void collect_folder(void *ctx, const char *name)
{
    struct folder_listing *listing = ctx;

    if (history_folder_is_name(name)) {
        buf_put_bytes(listing->names, name, FOLDER_BYTES);
    }
    listing->has_neighbours_file = listing->has_neighbours_file || strcmp(name, NEIGHBOURS_FILE) == 0;
}

/* Initializes RET_NAMES, also after a failure. */
static int list_folders(struct backup_place *place, struct buf *ret_names, struct error *e)
{
    struct folder_listing listing = {.names = ret_names};

    buf_init(ret_names, (size_t)FOLDERS_MAX * FOLDER_BYTES);
    int rv = env_list_dir(place->env, place->dir, collect_folder, &listing, e);

    place->is_shared = ret_names->len > 0 || listing.has_neighbours_file;
    if (rv != 0 && rv != Q_NOT_FOUND) {
        return error_wrap(e, "backup directory %s", place->dir);
    }
    return buf_check(ret_names, "the folders of a backup directory", e);
}

static bool has_folder(const struct buf *names, const char *name)
{
    for (size_t at = 0; at < names->len; at += FOLDER_BYTES) {
        if (strcmp((const char *)names->data + at, name) == 0) {
            return true;
        }
    }
    return false;
}

static void note_file(void *ctx, UNUSED const char *name)
{
    *(bool *)ctx = true;
}

/* Needs no key. A folder that cannot be listed counts as holding data. */
static bool holds_data(struct env *env, const char *dir)
{
    static const char *const parts[] = {"manifests", "log", "chunks"};
    char path[WHOLE_FILE_PATH_MAX];
    bool found = false;

    for (size_t i = 0; !found && i < sizeof parts / sizeof parts[0]; i++) {
        int rv = whole_file_path(dir, parts[i], path, NULL);

        if (rv == 0) {
            rv = env_list_dir(env, path, note_file, &found, NULL);
        }
        found = found || (rv != 0 && rv != Q_NOT_FOUND);
    }
    return found;
}

/* Reads where the backups and the archive end. Skips the data directory of a node: its snapshots are not
 * backups, and opening it fails later. */
static int read_ends(struct backup_place *place, struct error *e)
{
    struct manifest newest;

    if (place->objects == NULL && whole_file_is_there(place->env, place->dir, "meta")) {
        return 0;
    }
    int rv = catalog_read_newest(place->env, place->dir, &newest, e);
    if (rv == 0) {
        place->backup = history_mark_of(&newest);
        memcpy(place->cluster_name, newest.cluster_name, sizeof place->cluster_name);
        manifest_close(&newest);
    }
    if (rv == 0 || rv == Q_NOT_FOUND) {
        rv = archive_find_end(place->env, place->dir, place->backup.index, &place->archive, e);
    }
    return rv == 0 ? 0 : error_wrap(e, "backup directory %s", place->dir);
}

/* Returns the end of the archive or of the backups that has VERDICT, or NULL if neither has. */
static const struct history_mark *find_verdict(const struct backup_place *place,
                                               const struct history_mark *owner, enum history_verdict verdict)
{
    const struct history_mark *const ends[] = {&place->archive, &place->backup};

    for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++) {
        if (ends[i]->index != 0 && history_mark_judge(owner, ends[i]) == verdict) {
            return ends[i];
        }
    }
    return NULL;
}

/* The caller closes PLACE->sealed, also after a failure. */
static int read_folder(const struct backup_place_config *config, const char *top, const char *folder,
                       struct backup_place *place, struct error *e)
{
    place->backup = place->archive = (struct history_mark){.index = 0};
    place->cluster_name[0] = '\0';
    if (folder != NULL) {
        TRY(whole_file_path(top, folder, place->dir, e));
    } else {
        snprintf(place->dir, sizeof place->dir, "%s", top);
    }
    TRY(open_sealing(config, BACKUP_READ, place, e));
    return read_ends(place, e);
}

/* Points PLACE, which is not sealed yet, at FOLDER of TOP (NULL: at TOP), and reads where the backups and the
 * archive there end. Writes nothing. Errors: also Q_MISMATCH they belong to another history. */
static int try_folder(const struct backup_place_config *config, const char *top, const char *folder,
                      struct backup_place *place, struct error *e)
{
    struct env *stored = place->env;
    int rv = read_folder(config, top, folder, place, e);

    sealed_env_free(place->sealed);
    place->sealed = NULL;
    place->env = stored;
    if (rv != 0) {
        return rv == Q_NOT_FOUND ? 0 : rv;
    }
    const struct history_mark *other = find_verdict(place, config->owner, HISTORY_OTHER);
    return other != NULL ? history_mark_refuse(config->owner, other, place->dir, e) : 0;
}

/* PLACE has another history. True if the owner then gets a folder of its own. A cluster that has other
 * members and began empty was more likely given the wrong directory, and is refused. Clusters may share the
 * prefix of an object store. */
static bool gets_folder(const struct backup_place *place, const struct history_mark *owner)
{
    return place->objects != NULL || history_id_is_restored(&owner->id) ||
           history_mark_shares_cluster(owner, &place->backup) ||
           history_mark_shares_cluster(owner, &place->archive);
}

static bool has_id_of(const struct backup_place *place, const struct history_mark *owner)
{
    return history_id_equal(&owner->id, &place->backup.id) ||
           history_id_equal(&owner->id, &place->archive.id);
}

/* Sets PLACE->left if FOLDER has the id of the owner's history. A folder that cannot be read, as with another
 * key, belongs to another cluster. */
static void note_if_left(const struct backup_place_config *config, const char *top, const char *folder,
                         struct backup_place *place)
{
    struct error ignored;

    try_folder(config, top, folder, place, &ignored);
    if (has_id_of(place, config->owner)) {
        memcpy(place->left, place->dir, sizeof place->left);
    }
}

/* The folder of the owner's history after it has moved MOVES times. */
static void name_folder(const struct history_mark *owner, uint32_t moves, char ret_name[FOLDER_BYTES])
{
    const uint8_t *id = owner->id.bytes;
    uint32_t first = (uint32_t)id[0] << 24 | (uint32_t)id[1] << 16 | (uint32_t)id[2] << 8 | id[3];

    snprintf(ret_name, FOLDER_BYTES, "%08" PRIx32, first + moves);
}

/* Returns the moves that lead behind the last folder of the owner's history; 0 if it has none. */
static uint32_t count_moves(const struct history_mark *owner, const struct buf *names)
{
    char name[FOLDER_BYTES];
    uint32_t moves = 0;

    for (uint32_t i = 0; i < MOVES_MAX; i++) {
        name_folder(owner, i, name);
        moves = has_folder(names, name) ? i + 1 : moves;
    }
    return moves;
}

/* Finds the last folder of the owner's history that no copy has continued, or else a new one. */
static int find_own_folder(const struct backup_place_config *config, const char *top, const struct buf *names,
                           struct backup_place *place, char ret_name[FOLDER_BYTES], struct error *e)
{
    uint32_t moves = count_moves(config->owner, names);

    for (uint32_t i = moves; i-- > 0;) {
        name_folder(config->owner, i, ret_name);
        if (!has_folder(names, ret_name)) {
            continue;
        }
        int rv = try_folder(config, top, ret_name, place, e);
        if (rv != Q_MISMATCH || !has_id_of(place, config->owner) || moves == MOVES_MAX) {
            return rv;
        }
    }
    name_folder(config->owner, moves, ret_name);
    return 0;
}

static int try_own_folders(const struct backup_place_config *config, const char *top, const struct buf *names,
                           struct backup_place *place, struct error *e)
{
    char name[FOLDER_BYTES], own[FOLDER_BYTES];

    TRY(find_own_folder(config, top, names, place, own, e));
    for (uint32_t i = 0; i < MOVES_MAX; i++) {
        name_folder(config->owner, i, name);
        if (has_folder(names, name) && strcmp(name, own) != 0) {
            note_if_left(config, top, name, place);
        }
    }
    return try_folder(config, top, own, place, e);
}

/* A history that has a folder keeps it, also after the backups above it were deleted. */
static int try_folders(const struct backup_place_config *config, const char *top, const struct buf *names,
                       struct backup_place *place, struct error *e)
{
    const struct history_mark *owner = config->owner;
    bool has_id = history_id_is_drawn(&owner->id);
    char of_cluster[FOLDER_BYTES];

    snprintf(of_cluster, sizeof of_cluster, "%08" PRIx32, get_le32(owner->cluster_id));
    if (!has_id || count_moves(owner, names) == 0) {
        bool has_cluster_folder = has_folder(names, of_cluster);
        int rv = has_cluster_folder ? try_folder(config, top, of_cluster, place, e) : Q_MISMATCH;

        if (rv == Q_MISMATCH) {
            rv = try_folder(config, top, NULL, place, e);
        }
        if (rv != Q_MISMATCH || (!has_cluster_folder && !gets_folder(place, owner))) {
            return rv;
        }
    }
    note_if_left(config, top, NULL, place);
    if (has_folder(names, of_cluster)) {
        note_if_left(config, top, of_cluster, place);
    }
    return has_id ? try_own_folders(config, top, names, place, e)
                  : try_folder(config, top, of_cluster, place, e);
}

static int leave_if_continued(const struct backup_place_config *config, const char *top,
                              const struct buf *names, struct backup_place *place, struct error *e)
{
    char name[FOLDER_BYTES];

    if (config->continued == NULL || strcmp(config->continued, place->dir) != 0 ||
        !history_id_is_drawn(&config->owner->id) || count_moves(config->owner, names) == MOVES_MAX) {
        return 0;
    }
    name_folder(config->owner, count_moves(config->owner, names), name);
    return try_folder(config, top, name, place, e);
}

static void find_neighbours(struct backup_place *place, const char *top, const struct buf *names)
{
    char folder[WHOLE_FILE_PATH_MAX];

    place->stored = place->env;
    place->neighbours = (struct buf){.max = SIZE_MAX};
    if (strcmp(top, place->dir) != 0 && holds_data(place->env, top)) {
        neighbours_add(&place->neighbours, BACKUP_PLACE_TOP);
        place->has_others = true;
    }
    for (size_t at = 0; at < names->len; at += FOLDER_BYTES) {
        const char *name = (const char *)names->data + at;

        if (whole_file_path(top, name, folder, NULL) == 0 && strcmp(folder, place->dir) != 0) {
            neighbours_add(&place->neighbours, name);
            place->has_others = place->has_others || holds_data(place->env, folder);
        }
    }
}

static int choose_folder(const struct backup_place_config *config, struct backup_place *place,
                         struct error *e)
{
    char top[WHOLE_FILE_PATH_MAX];
    struct buf names;
    int rv = list_folders(place, &names, e);

    memcpy(top, place->dir, sizeof top);
    if (rv == 0) {
        rv = try_folders(config, top, &names, place, e);
    }
    if (rv == 0) {
        rv = leave_if_continued(config, top, &names, place, e);
    }
    if (rv == 0) {
        find_neighbours(place, top, &names);
    }
    buf_close(&names);
    return rv;
}

static bool is_empty(const struct backup_place *place)
{
    return place->backup.index == 0 && place->archive.index == 0;
}

/* PLACE is open. Releases up to 0.4.0 recorded no start in a folder. The directory itself needs no record
 * while it has its first history. Errors: Q_NOT_FOUND the start is unknown. */
static int find_start(const struct backup_place *place, bool is_top, struct history_start *ret_start,
                      bool *ret_is_recorded, struct error *e)
{
    int rv = history_start_read(place->env, place->dir, ret_start, e);

    *ret_is_recorded = rv == 0 || is_top;
    return rv == Q_NOT_FOUND && !is_top ? history_start_of_backups(place->env, place->dir, ret_start, e) : rv;
}

/* A record in an empty place may be that of a history which the operator has deleted. */
static int record_start(const struct backup_place *place, bool is_top, const struct history_mark *owner,
                        struct error *e)
{
    struct history_start start = {.time_ms = env_wall_ms(place->env)};
    bool is_recorded = false;
    int rv = is_empty(place) ? 0 : find_start(place, is_top, &start, &is_recorded, e);

    if (rv != 0 && rv != Q_NOT_FOUND) {
        return rv;
    }
    start.is_restored = history_id_is_restored(&owner->id);
    return is_recorded ? 0 : history_start_write(place->env, place->dir, &start, e);
}

/* Continues backup_place_open() after open_storage(). */
static int prepare_place(const struct backup_place_config *config, enum backup_use use,
                         struct backup_place *place, struct error *e)
{
    if (use == BACKUP_CREATE && place->objects == NULL) {
        TRY(own_folders_refuse(config->env, config->dir, Q_CONFLICT, e));
    }
    size_t top_bytes = strlen(place->dir);
    if (config->owner != NULL) {
        TRY(choose_folder(config, place, e));
    }
    if (config->as_stored) {
        return 0;
    }
    TRY(open_sealing(config, use, place, e));
    if (use != BACKUP_CREATE || config->owner == NULL) {
        return 0;
    }
    if (place->has_others) {
        TRY(record_start(place, strlen(place->dir) == top_bytes, config->owner, e));
    }
    int rv = backup_place_record_neighbours(place, e);
    return rv == Q_NO_SPACE ? 0 : rv; /* a prune must be able to free space */
}

/* ---- the interface ---- */

int backup_place_open(const struct backup_place_config *config, enum backup_use use,
                      struct backup_place **ret_place, struct error *e)
{
    struct backup_place *place = NULL;
    int rv = open_storage(config, &place, e);

    if (rv == 0) {
        rv = prepare_place(config, use, place, e);
    }
    if (rv != 0) {
        backup_place_close(place);
        return rv;
    }
    *ret_place = place;
    return 0;
}

int backup_place_record_neighbours(const struct backup_place *place, struct error *e)
{
    assert(place->stored != NULL);
    TRY(buf_check(&place->neighbours, "the folders of a backup directory", e));
    return place->is_shared ? neighbours_write(place->stored, place->dir, &place->neighbours, e) : 0;
}

uint64_t backup_place_ahead(const struct backup_place *place, const struct history_mark *owner)
{
    uint64_t last = place->archive.index > place->backup.index ? place->archive.index : place->backup.index;

    return find_verdict(place, owner, HISTORY_AHEAD) != NULL ? last : 0;
}

int backup_place_check(const struct backup_place *place, const struct manifest *m, uint64_t commit,
                       struct error *e)
{
    const struct history_mark own = history_mark_of(m), *other = find_verdict(place, &own, HISTORY_OTHER);

    if (other == NULL && backup_place_ahead(place, &own) > commit) {
        other = find_verdict(place, &own, HISTORY_AHEAD);
    }
    return other != NULL ? history_mark_refuse(&own, other, place->dir, e) : 0;
}

struct history_option backup_place_history_option(const struct backup_place *place)
{
    struct history_option option = {""};
    char folder[FOLDER_BYTES];

    backup_place_folder_of(place->dir, folder);
    if (place->has_others || history_folder_is_name(folder)) {
        snprintf(option.text, sizeof option.text, " --history %s", folder);
    }
    return option;
}

bool backup_place_keeps_versions(const struct backup_place *place)
{
    return place->objects != NULL && object_store_keeps_versions(place->objects);
}

void backup_place_close(struct backup_place *place)
{
    if (place != NULL) {
        sealed_env_free(place->sealed);
        object_store_close(place->objects);
        owner_env_free(place->file_owner);
        buf_close(&place->neighbours);
        free(place);
    }
}

/* The manifest of the newest backup in DIR. */
static int read_newest(const struct backup_place_config *config, const char *dir, struct manifest *ret_m,
                       struct error *e)
{
    struct backup_place_config there = *config;
    struct backup_place *place = NULL;

    there.dir = dir;
    int rv = backup_place_open(&there, BACKUP_READ, &place, e);
    if (rv == 0) {
        rv = catalog_read_newest(place->env, place->dir, ret_m, e);
    }
    backup_place_close(place);
    return rv;
}

int backup_place_list_folders(const struct backup_place_config *config,
                              void (*each)(void *ctx, const char *dir, const struct manifest *newest),
                              void *ctx, struct error *e)
{
    struct backup_place *place = NULL;
    struct buf names = {.len = 0};
    int rv = open_storage(config, &place, e);

    if (rv == 0) {
        rv = list_folders(place, &names, e);
    }
    for (size_t at = 0; rv == 0 && at < names.len; at += FOLDER_BYTES) {
        struct manifest newest = {.chunks = 0};
        char folder[WHOLE_FILE_PATH_MAX];
        struct error unreadable;

        rv = whole_file_path(place->dir, (const char *)names.data + at, folder, e);
        if (rv == 0 && holds_data(place->env, folder)) {
            each(ctx, folder, read_newest(config, folder, &newest, &unreadable) == 0 ? &newest : NULL);
        }
        manifest_close(&newest);
    }
    buf_close(&names);
    backup_place_close(place);
    return rv;
}

/* The histories of a directory, while they are listed. */
struct histories {
    const struct backup_place_config *config;
    uint64_t index, term; /* of the backup for place_history.has_backup */
    bool has_backup;      /* of the history that is being read */
    struct buf all;
};

static void note_manifest(void *ctx, const char *name)
{
    struct histories *list = ctx;
    uint64_t index, term;

    if (catalog_parse_name(name, &index, &term) && index == list->index &&
        (list->term == 0 || term == list->term)) {
        list->has_backup = true;
    }
}

/* Needs no key, so that it also covers a history that is not readable. */
static int find_backup(struct histories *list, const struct backup_place *place, struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];

    list->has_backup = false;
    TRY(whole_file_path(place->dir, "manifests", path, e));
    int rv = list->index != 0 ? env_list_dir(place->env, path, note_manifest, list, e) : 0;
    return rv == Q_NOT_FOUND ? 0 : rv;
}

/* The caller closes PLACE->sealed, also after a failure. */
static int read_history(const struct backup_place_config *config, const char *top, struct backup_place *place,
                        struct place_history *h, struct error *e)
{
    bool is_top = !history_folder_is_name(h->folder), is_recorded;

    TRY(read_folder(config, top, is_top ? NULL : h->folder, place, e));
    int rv = find_start(place, is_top, &h->start, &is_recorded, e);
    h->is_readable = true;
    h->id = history_id_is_drawn(&place->archive.id) ? place->archive.id : place->backup.id;
    h->last_write_ms = MAX(place->archive.time_ms, place->backup.time_ms);
    h->last_index = MAX(place->archive.index, place->backup.index);
    memcpy(h->cluster_name, place->cluster_name, sizeof h->cluster_name);
    return rv == Q_NOT_FOUND ? 0 : rv;
}

/* Adds FOLDER to LIST, unless it is empty. */
static int add_history(struct histories *list, const char *top, const char *folder,
                       struct backup_place *place, struct error *e)
{
    struct place_history h = {.is_readable = false};
    struct env *stored = place->env;

    snprintf(h.folder, sizeof h.folder, "%s", folder);
    int rv = read_history(list->config, top, place, &h, e);
    sealed_env_free(place->sealed);
    place->sealed = NULL;
    place->env = stored;
    if (rv == Q_IO || rv == Q_NOMEM) {
        return rv;
    }
    if (rv != Q_NOT_FOUND && holds_data(stored, place->dir)) {
        TRY(find_backup(list, place, e));
        h.has_backup = list->has_backup;
        buf_put_bytes(&list->all, &h, sizeof h);
    }
    return buf_check(&list->all, "the histories of a backup directory", e);
}

static int add_histories(struct histories *list, const struct buf *names, struct backup_place *place,
                         struct error *e)
{
    char top[WHOLE_FILE_PATH_MAX];

    memcpy(top, place->dir, sizeof top);
    TRY(add_history(list, top, BACKUP_PLACE_TOP, place, e));
    for (size_t at = 0; at < names->len; at += FOLDER_BYTES) {
        TRY(add_history(list, top, (const char *)names->data + at, place, e));
    }
    return 0;
}

int backup_place_has_seen(const struct backup_place_config *config, const char *folder, const char *other,
                          bool *ret_has_seen, struct error *e)
{
    char dir[WHOLE_FILE_PATH_MAX];
    struct backup_place *place = NULL;
    struct buf lines = {.len = 0};
    bool is_top = !history_folder_is_name(folder);
    int rv = open_storage(config, &place, e);

    if (rv == 0 && !is_top) {
        rv = whole_file_path(place->dir, folder, dir, e);
    }
    if (rv == 0) {
        rv = neighbours_read(place->env, is_top ? place->dir : dir, &lines, e);
    }
    if (rv == 0) {
        *ret_has_seen = neighbours_has(&lines, other);
    }
    buf_close(&lines);
    backup_place_close(place);
    return rv;
}

int backup_place_list_histories(const struct backup_place_config *config, uint64_t index, uint64_t term,
                                struct place_history **ret_all, size_t *ret_count, struct error *e)
{
    struct backup_place *place = NULL;
    struct histories list = {.config = config, .index = index, .term = term, .all = {.max = SIZE_MAX}};
    struct buf names = {.len = 0};
    int rv = open_storage(config, &place, e);

    if (rv == 0) {
        rv = list_folders(place, &names, e);
    }
    if (rv == 0 && names.len > 0) {
        rv = add_histories(&list, &names, place, e);
    }
    buf_close(&names);
    backup_place_close(place);
    if (rv != 0) {
        buf_close(&list.all);
        return rv;
    }
    *ret_all = (struct place_history *)(void *)list.all.data;
    *ret_count = list.all.len / sizeof **ret_all;
    return 0;
}
