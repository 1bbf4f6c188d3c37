#include "backup/format/history_start.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "snapshots/catalog.h"

enum { START_TEXT_MAX = 40 };

static const char start_file[] = "begun";

static size_t format_start(const struct history_start *start, char ret_text[START_TEXT_MAX])
{
    return (size_t)snprintf(ret_text, START_TEXT_MAX, "%" PRIu64 " %s\n", start->time_ms,
                            start->is_restored ? "restored" : "other");
}

int history_start_read(struct env *env, const char *dir, struct history_start *ret_start, struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX], text[START_TEXT_MAX] = "", expected[START_TEXT_MAX];
    struct buf bytes = {.max = START_TEXT_MAX - 1};

    TRY(whole_file_path(dir, start_file, path, e));
    int rv = whole_file_read(env, path, &bytes, e);
    if (rv == 0 && bytes.len > 0) {
        memcpy(text, bytes.data, bytes.len);
    }
    buf_close(&bytes);
    if (rv != 0 && rv != Q_TOO_BIG && rv != Q_CORRUPT) {
        return rv;
    }
    const struct history_start start = {strtoull(text, NULL, 10), strstr(text, "restored") != NULL};
    format_start(&start, expected);
    if (strcmp(text, expected) != 0) {
        return error_set(e, Q_NOT_FOUND, "%s is damaged", path);
    }
    *ret_start = start;
    return 0;
}

int history_start_write(struct env *env, const char *dir, const struct history_start *start, struct error *e)
{
    char text[START_TEXT_MAX];

    TRY(dir_make(env, dir, e));
    int rv = whole_file_write(env, dir, start_file, text, format_start(start, text), e);
    if (rv == Q_NOT_FOUND || rv == Q_CONFLICT) { /* another writer has the same temporary name */
        return 0;
    }
    return rv != 0 ? rv : env_sync_dir(env, dir, e);
}

int history_start_of_backups(struct env *env, const char *dir, struct history_start *ret_start,
                             struct error *e)
{
    struct history_start start = {.time_ms = 0};
    struct catalog *catalog;

    TRY(catalog_open(env, dir, true, &catalog, e));
    for (unsigned i = 0; i < catalog->count; i++) {
        const struct catalog_entry *entry = &catalog->entry[i];

        start.time_ms = start.time_ms != 0 ? start.time_ms : entry->made_ms;
        start.is_restored = start.is_restored || history_id_is_restored(&entry->mark.id);
    }
    catalog_close(catalog);
    if (start.time_ms == 0) {
        return error_set(e, Q_NOT_FOUND, "%s holds no backups", dir);
    }
    *ret_start = start;
    return 0;
}
