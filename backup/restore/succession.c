#include "backup/restore/succession.h"

#include <assert.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/time_text.h"

static bool had_begun(const struct place_history *h, uint64_t at_ms)
{
    return at_ms == 0 || h->start.time_ms <= at_ms;
}

static bool names_differ(const struct place_history *a, const struct place_history *b)
{
    return a->cluster_name[0] != '\0' && b->cluster_name[0] != '\0' &&
           strcmp(a->cluster_name, b->cluster_name) != 0;
}

/* Returns the new count. A restore can give a cluster another name. */
static size_t drop_other_databases(struct place_history *all, size_t count)
{
    size_t kept = 0;

    if (count == 0 || strcmp(all->folder, BACKUP_PLACE_TOP) != 0) {
        return count;
    }
    for (size_t i = 0; i < count; i++) {
        if (all[i].start.is_restored || !names_differ(all, &all[i])) {
            all[kept++] = all[i];
        }
    }
    return kept;
}

static bool succeeds(const struct place_history *later, const struct place_history *earlier)
{
    return later->start.is_restored && earlier->is_readable && !names_differ(later, earlier) &&
           earlier->last_write_ms <= later->start.time_ms;
}

static bool competes(const struct place_history *last, const struct place_history *other, uint64_t at_ms)
{
    return other != last &&
           (history_id_equal(&last->id, &other->id) || (had_begun(other, at_ms) && !succeeds(last, other)));
}

/* Before all histories, the first counts. NULL: none is readable, and opening the directory tells why. */
static const struct place_history *last_begun(const struct place_history *all, size_t count, uint64_t at_ms)
{
    const struct place_history *first = NULL, *last = NULL;

    for (size_t i = 0; i < count; i++) {
        const struct place_history *h = &all[i];

        if (!h->is_readable) {
            continue;
        }
        first = first == NULL || h->start.time_ms < first->start.time_ms ? h : first;
        last = had_begun(h, at_ms) && (last == NULL || h->start.time_ms > last->start.time_ms) ? h : last;
    }
    return last != NULL ? last : first;
}

static void describe(const char *dir, const struct place_history *h, struct error *e)
{
    char own[BACKUP_PLACE_FOLDER_MAX];

    backup_place_folder_of(dir, own);
    const char *name = strcmp(h->folder, BACKUP_PLACE_TOP) == 0 ? own : h->folder;
    if (h->is_readable) {
        error_append(e, "--history %s (last write %s)", name,
                     h->last_write_ms != 0 ? time_text(h->last_write_ms).text : "none");
    } else {
        error_append(e, "--history %s (not readable)", name);
    }
}

static int check_present(const struct backup_place_config *config, const struct place_history *last,
                         const struct place_history *all, size_t count, uint64_t at_ms, struct error *e)
{
    const char *dir = config->dir;
    struct error conflict = {.code = Q_OK};

    for (const struct place_history *h = all; h < all + count; h++) {
        bool is_rival = competes(last, h, at_ms), has_outlived = false;

        if (!is_rival && h != last && had_begun(h, at_ms)) {
            TRY(backup_place_has_seen(config, h->folder, last->folder, &has_outlived, e));
        }
        if (!is_rival && !has_outlived) {
            continue;
        }
        if (conflict.code == Q_OK) {
            error_set(&conflict, Q_CONFLICT,
                      "%s has histories of which none succeeds the others: choose one with ", dir);
            describe(dir, last, &conflict);
        }
        error_append(&conflict, " or ");
        describe(dir, h, &conflict);
        if (has_outlived) {
            error_append(&conflict, ", whose cluster still ran when the first had begun");
        }
    }
    return conflict.code == Q_OK ? 0 : error_copy(e, &conflict);
}

/* An old history counts from index 1, because the operator may have an index from before its last prune. */
static bool contains(const struct place_history *h, const struct restore_target *target)
{
    return target->index != 0 ? h->has_backup : target->before != 0 && target->before <= h->last_index + 1;
}

/* Fails if another history than the one in FOLDER contains the index of TARGET. */
static int check_index(const char *dir, const char *folder, const struct place_history *all, size_t count,
                       const struct restore_target *target, struct error *e)
{
    const char *separator = "";
    size_t others = 0;

    for (const struct place_history *h = all; h < all + count; h++) {
        others += strcmp(h->folder, folder) != 0 && contains(h, target);
    }
    if (others == 0) {
        return 0;
    }
    error_set(e, Q_CONFLICT,
              "%s has several histories, which reuse log indexes: say which one %s %" PRIu64 " means, with ",
              dir, target->index != 0 ? "--index" : "--before",
              target->index != 0 ? target->index : target->before);
    for (const struct place_history *h = all; h < all + count; h++) {
        if (contains(h, target)) {
            error_append(e, "%s", separator);
            describe(dir, h, e);
            separator = " or ";
        }
    }
    for (const struct place_history *h = all; target->before != 0 && h < all + count; h++) {
        if (strcmp(h->folder, folder) == 0 && !contains(h, target)) {
            error_append(e, "; the present history ends earlier, at --before %" PRIu64 " ",
                         h->last_index + 1);
            describe(dir, h, e);
        }
    }
    return Q_CONFLICT;
}

static int choose(const struct backup_place_config *config, const struct restore_target *target,
                  char ret_folder[BACKUP_PLACE_FOLDER_MAX], struct error *e)
{
    struct place_history *all = NULL;
    size_t count = 0;

    TRY(backup_place_list_histories(config, target->index, target->term, &all, &count, e));
    count = drop_other_databases(all, count);
    const struct place_history *last = target->index == 0 ? last_begun(all, count, target->at_ms) : NULL;
    const char *folder = last != NULL ? last->folder : BACKUP_PLACE_TOP;
    int rv = last != NULL ? check_present(config, last, all, count, target->at_ms, e) : 0;
    if (rv == 0) {
        rv = check_index(config->dir, folder, all, count, target, e);
    }
    if (rv == 0) {
        snprintf(ret_folder, BACKUP_PLACE_FOLDER_MAX, "%s", folder);
    }
    free(all);
    return rv;
}

/* Checks that BACKUP_PLACE_TOP may stand for CONFIG->dir itself. If that is a history's folder, the name
 * belongs to the history in the directory above, so an index that was printed for that one may be meant. */
static int check_top(const struct backup_place_config *config, const struct restore_target *target,
                     struct error *e)
{
    struct backup_place_config above = *config;
    char folder[BACKUP_PLACE_FOLDER_MAX], path[WHOLE_FILE_PATH_MAX];
    struct place_history *all = NULL;
    size_t count = 0;

    if (!backup_place_is_folder(config->dir) || (target->index == 0 && target->before == 0)) {
        return 0;
    }
    backup_place_folder_of(config->dir, folder);
    snprintf(path, sizeof path, "%s", config->dir);
    above.dir = dirname(path);
    int rv = backup_place_list_histories(&above, target->index, target->term, &all, &count, e);
    if (rv == 0 && count > 0 && strcmp(all->folder, BACKUP_PLACE_TOP) == 0 && contains(all, target)) {
        rv = error_set(e, Q_CONFLICT,
                       "--history . is also the name of the history in %s, which contains that index, too: "
                       "for that history, give that directory",
                       above.dir);
    }
    free(all);
    return rv == 0 ? 0 : error_append(e, "; to avoid this doubt, use --history %s", folder);
}

struct namesake {
    const char *name;
    bool exists;
};

static void note_namesake(void *ctx, const char *dir, const struct manifest *)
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

int succession_find(const struct backup_place_config *config, const char *named,
                    const struct restore_target *target, char ret_dir[WHOLE_FILE_PATH_MAX], struct error *e)
{
    char chosen[BACKUP_PLACE_FOLDER_MAX], own[BACKUP_PLACE_FOLDER_MAX];
    const char *dir = config->dir, *folder = named != NULL ? named : chosen;

    assert(config->owner == NULL && (named == NULL || backup_place_is_history(named)));
    if (named == NULL) {
        TRY(choose(config, target, chosen, e));
    } else {
        TRY(history_folder_is_name(named) ? check_no_namesake(config, named, e)
                                          : check_top(config, target, e));
    }
    backup_place_folder_of(dir, own);
    bool is_own = !history_folder_is_name(folder) || strcmp(folder, own) == 0;
    const char *slash = is_own || (dir[0] != '\0' && dir[strlen(dir) - 1] == '/') ? "" : "/";
    if (snprintf(ret_dir, WHOLE_FILE_PATH_MAX, "%s%s%s", dir, slash, is_own ? "" : folder) >=
        WHOLE_FILE_PATH_MAX) {
        return error_set(e, Q_TOO_BIG, "the name of the backup directory is longer than %d bytes",
                         WHOLE_FILE_PATH_MAX - 1 - (is_own ? 0 : BACKUP_PLACE_FOLDER_MAX));
    }
    return 0;
}
