#include "env/disk_calls.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/object.h"
#include "env/clock.h"

static uint64_t higher(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

void disk_calls_init(struct disk_calls *calls)
{
    pthread_mutex_init(&calls->lock, NULL);
    list_init(&calls->all);
    atomic_init(&calls->looked_us, clock_us());
}

void disk_calls_close(struct disk_calls *calls)
{
    pthread_mutex_destroy(&calls->lock);
}

/* ---- Which files are watched ---- */

/* The names of the watched files, relative to the node's directory. */
static const char *const file_names[DISK_FILES] = {
    [DISK_LOG] = "log",       [DISK_DATABASE] = "db.sqlite",       [DISK_WAL] = "db.sqlite-wal",
    [DISK_CHUNKS] = "chunks", [DISK_VACUUM] = "db.sqlite-vacuum",  [DISK_MANIFESTS] = "manifests",
    [DISK_STAGE] = "stage",   [DISK_BALLAST] = "ballast",          [DISK_EVENTS] = "events",
    [DISK_SPOOL] = "spool",   [DISK_TEMPORARY] = "db.sqlite-temp",
};

void disk_calls_watch(struct disk_calls *calls, const char *dir)
{
    snprintf(calls->dir, sizeof calls->dir, "%s", dir);
}

/* Returns the rest of TEXT after PREFIX, or NULL if TEXT begins otherwise. TEXT may be NULL. */
static const char *after_prefix(const char *text, const char *prefix)
{
    return text != NULL && strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : NULL;
}

/* Returns the kind of the file whose path is that of the database plus SUFFIX. SUFFIX may be NULL. */
static enum disk_file file_by_suffix(const char *suffix)
{
    if (suffix != NULL && suffix[0] == '\0') {
        return DISK_DATABASE;
    }
    if (after_prefix(suffix, "-vacuum") != NULL) {
        return DISK_VACUUM;
    }
    if (after_prefix(suffix, "-temp-") != NULL) {
        return DISK_TEMPORARY;
    }
    return suffix != NULL && strcmp(suffix, "-wal") == 0 ? DISK_WAL : DISK_OTHER;
}

enum disk_file disk_calls_file(const struct disk_calls *calls, const char *path)
{
    const char *name = calls->dir[0] != '\0' ? after_prefix(after_prefix(path, calls->dir), "/") : NULL;

    if (calls->dir[0] != '\0' && strcmp(path, calls->dir) == 0) {
        return DISK_DATABASE; /* I/O on the data directory itself counts as I/O on the database */
    }
    for (enum disk_file file = DISK_LOG; file < DISK_FILES; file++) {
        const char *rest = after_prefix(name, file_names[file]);

        if (rest != NULL && (rest[0] == '\0' || rest[0] == '/' || strcmp(rest, ".new") == 0)) {
            return file;
        }
    }
    return DISK_OTHER;
}

enum disk_file disk_calls_sqlite_file(const struct disk_calls *calls, const char *path)
{
    char database[DISK_CALLS_PATH_MAX + sizeof "/db.sqlite"], resolved[PATH_MAX];

    snprintf(database, sizeof database, "%s/db.sqlite", calls->dir);
    if (calls->dir[0] == '\0' || realpath(database, resolved) == NULL) {
        return DISK_OTHER;
    }
    return file_by_suffix(after_prefix(path, resolved));
}

/* ---- Calls ---- */

void disk_call_add(struct disk_call *call, struct disk_calls *calls, enum disk_file file)
{
    *call = (struct disk_call){.owner = file != DISK_OTHER ? calls : NULL, .file = file};
    if (call->owner != NULL) {
        pthread_mutex_lock(&calls->lock);
        list_push(&calls->all, &call->link);
        pthread_mutex_unlock(&calls->lock);
    }
}

void disk_call_remove(struct disk_call *call)
{
    if (call->owner != NULL) {
        pthread_mutex_lock(&call->owner->lock);
        list_remove(&call->link);
        pthread_mutex_unlock(&call->owner->lock);
        call->owner = NULL;
    }
}

void disk_call_begin(struct disk_call *call, enum disk_verb verb, uint64_t bytes)
{
    struct disk_calls *calls = call->owner;

    if (calls == NULL) {
        return;
    }
    bool counts_bytes = !disk_file_is_side(call->file);
    if (counts_bytes && verb == DISK_SYNC) {
        bytes = atomic_exchange(&calls->unsynced[call->file], 0);
    } else if (counts_bytes && (verb == DISK_WRITE || (verb == DISK_COMMIT && call->file == DISK_WAL))) {
        /* Count the unsynced bytes, because the deadline of the file's next sync grows with them. Commits to
         * the Raft log are left out: they use O_DSYNC, so no sync follows. */
        atomic_fetch_add(&calls->unsynced[call->file], bytes);
    }
    atomic_store_explicit(&call->bytes, bytes, memory_order_relaxed);
    atomic_store_explicit(&call->verb, verb, memory_order_relaxed);
    atomic_store_explicit(&call->began_us, verb == DISK_READ ? atomic_load(&calls->looked_us) : clock_us(),
                          memory_order_release);
}

/* ---- Finding late calls ---- */

static uint64_t due_by_bytes(const struct disk_call *call, uint64_t began_us)
{
    return began_us + atomic_load(&call->bytes) / 1024 * 1000000 / (DISK_CALLS_BYTES_PER_SECOND / 1024);
}

static bool is_side_call(const struct disk_call *call)
{
    return disk_file_is_side(call->file) || atomic_load(&call->verb) >= DISK_LOOKUP;
}

static void add_to_wait(const struct disk_call *call, uint64_t now_us, struct disk_wait *wait)
{
    static const char *const verbs[] = {
        [DISK_READ] = "read", "write", "write", "sync", "lookup", "sync", "change", "descriptor-wait"};
    enum disk_verb verb = atomic_load(&call->verb);
    uint64_t late_us = higher(now_us, call->due_us) - call->due_us;

    if (late_us > wait->late_us) {
        wait->late_us = late_us;
        wait->call = verbs[verb];
        wait->file = file_names[call->file];
    }
    if (verb == DISK_COMMIT) {
        wait->commit_us = higher(wait->commit_us, higher(now_us, call->seen_us) - call->seen_us);
        wait->commit_late_us = higher(wait->commit_late_us, late_us);
    }
}

struct disk_wait disk_calls_look(struct disk_calls *calls)
{
    struct disk_wait wait = {.late_us = 0};
    uint64_t now_us = clock_us(), busy_until_us = 0;

    atomic_store(&calls->looked_us, now_us);
    pthread_mutex_lock(&calls->lock);
    LIST_EACH (&calls->all, link) {
        struct disk_call *call = CONTAINER_OF(link, struct disk_call, link);
        uint64_t began_us = atomic_load(&call->began_us);

        call->due_us = began_us == call->seen_us ? call->due_us : 0;
        call->seen_us = began_us;
        if (began_us != 0 && !is_side_call(call)) {
            busy_until_us = higher(busy_until_us, due_by_bytes(call, began_us));
        }
    }
    LIST_EACH (&calls->all, link) {
        struct disk_call *call = CONTAINER_OF(link, struct disk_call, link);

        if (call->seen_us != 0 && call->due_us == 0) {
            call->due_us = is_side_call(call)
                               ? higher(busy_until_us, due_by_bytes(call, call->seen_us)) + DISK_CALLS_SIDE_US
                               : busy_until_us;
        }
        if (call->seen_us != 0) {
            add_to_wait(call, now_us, &wait);
        }
    }
    pthread_mutex_unlock(&calls->lock);
    return wait;
}
