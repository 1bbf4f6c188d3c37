#include "env/mount_watch.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/crc32c.h"

enum { ON_PATH_MAX = 64 };

/* A line of the table. The strings point into it. */
struct line {
    unsigned long id, parent;
    const char *device, *root, *point;
    bool follows; /* true if it gets the mounts and unmounts of another namespace */
    bool is_automount;
};

/* A mount at or above a path. */
struct mount {
    unsigned long id, parent;
    size_t point_bytes;
    bool follows, is_automount;
    uint32_t identity; /* identity_of() */
    uint32_t location; /* location_of() the path */
};

struct path_mounts {
    const char *path;
    struct mount mount[ON_PATH_MAX]; /* in the order of the table, to which the kernel appends */
    size_t count;
};

/* ---- reading the table ---- */

/* The kernel writes a blank, a tab, a line end and a backslash as three octal digits. */
static char *unescape(char *text)
{
    char *to = text;

    for (const char *p = text; *p != '\0'; p++) {
        if (p[0] == '\\' && strspn(p + 1, "01234567") >= 3) {
            *to++ = (char)((p[1] - '0') * 64 + (p[2] - '0') * 8 + (p[3] - '0'));
            p += 3;
        } else {
            *to++ = *p;
        }
    }
    *to = '\0';
    return text;
}

static bool parse_line(char *text, struct line *ret_line)
{
    char *field[5];

    for (size_t i = 0; i < sizeof field / sizeof field[0]; i++) {
        field[i] = strsep(&text, " ");
    }
    char *type = text != NULL ? strstr(text, " - ") : NULL;
    if (type == NULL) {
        return false;
    }
    *type = '\0';
    type += strlen(" - ");
    *ret_line = (struct line){.id = strtoul(field[0], NULL, 10),
                              .parent = strtoul(field[1], NULL, 10),
                              .device = field[2],
                              .root = unescape(field[3]),
                              .point = unescape(field[4]),
                              .follows = strstr(text, " master:") != NULL,
                              .is_automount = strncmp(type, "autofs ", strlen("autofs ")) == 0};
    return true;
}

static void read_table(const char *table, void (*each)(void *ctx, const struct line *line), void *ctx)
{
    FILE *file = fopen(table, "re");
    char *text = NULL;
    size_t capacity = 0;
    struct line line;

    if (file == NULL) {
        return;
    }
    while (getline(&text, &capacity, file) > 0) {
        if (parse_line(text, &line)) {
            each(ctx, &line);
        }
    }
    free(text);
    fclose(file);
}

/* The root counts as empty, so that the rest of a path always begins with a slash. */
static size_t directory_bytes(const char *directory)
{
    return strcmp(directory, "/") == 0 ? 0 : strlen(directory);
}

static bool is_on_path(const struct line *line, const char *path)
{
    size_t n = directory_bytes(line->point);

    return strncmp(path, line->point, n) == 0 && (path[n] == '/' || path[n] == '\0');
}

/* Returns a hash of the device, and of the path that PATH has within that file system. */
static uint32_t location_of(const struct line *line, const char *path)
{
    size_t n = directory_bytes(line->point);
    uint32_t hash = crc32c(0, line->device, strlen(line->device) + 1);

    hash = crc32c(hash, line->root, directory_bytes(line->root));
    return crc32c(hash, path + n, directory_bytes(path) - n);
}

/* Returns a hash of the device, the root and the mount point. The kernel reuses ids, so an id names a mount
 * only within one table. */
static uint32_t identity_of(const struct line *line)
{
    return crc32c(location_of(line, line->point), line->point, strlen(line->point));
}

/* ---- the pins at the start ---- */

/* A mount that follows one of the machine. */
struct follower {
    unsigned long id, parent;
    uint32_t identity;
    uint32_t placement; /* placement_of() */
};

/* Returns a hash of the device, and of the root and the mount point without their common end. A bind mount of
 * a directory onto itself extends both by the same names, and so has the placement of its parent. */
static uint32_t placement_of(const struct line *line)
{
    size_t root = directory_bytes(line->root), point = directory_bytes(line->point);

    while (root > 0 && point > 0 && line->root[root - 1] == line->point[point - 1]) {
        root--;
        point--;
    }
    uint32_t hash = crc32c(0, line->device, strlen(line->device) + 1);
    hash = crc32c(crc32c(hash, line->root, root), "", 1);
    return crc32c(hash, line->point, point);
}

/* The context is a buffer of struct follower. */
static void keep_if_following(void *ctx, const struct line *line)
{
    const struct follower follower = {.id = line->id,
                                      .parent = line->parent,
                                      .identity = identity_of(line),
                                      .placement = placement_of(line)};

    if (line->follows) {
        buf_put_bytes(ctx, &follower, sizeof follower);
    }
}

static bool is_bound_onto_itself(const struct follower *child, const struct follower *all, size_t count)
{
    for (const struct follower *f = all; f < all + count; f++) {
        if (f != child && f->id == child->parent) {
            return f->placement == child->placement;
        }
    }
    return false;
}

static bool has_pin(const struct mount_watch *w, uint32_t identity)
{
    for (size_t i = 0; i < w->pin_count; i++) {
        if (w->pin[i] == identity) {
            return true;
        }
    }
    return false;
}

static int record_pins(struct mount_watch *w, const struct buf *followers, struct error *e)
{
    const struct follower *all = (const void *)followers->data;
    size_t count = followers->len / sizeof *all;

    TRY(buf_check(followers, "the table of mounts", e));
    for (size_t i = 0; i < count; i++) {
        if (!is_bound_onto_itself(&all[i], all, count) || has_pin(w, all[i].identity)) {
            continue;
        }
        if (w->pin_count == MOUNT_WATCH_PINS_MAX) {
            return error_set(e, Q_TOO_BIG,
                             "cannot watch the storage of backup-dir: %s has more than %d directories that "
                             "are mounted onto themselves; hide some with InaccessiblePaths=",
                             w->table, MOUNT_WATCH_PINS_MAX);
        }
        w->pin[w->pin_count++] = all[i].identity;
    }
    return 0;
}

int mount_watch_init(struct mount_watch *w, const char *table, struct error *e)
{
    struct buf followers = {.max = SIZE_MAX};

    *w = (struct mount_watch){.table = table};
    if (table != NULL) {
        read_table(table, keep_if_following, &followers);
    }
    int rv = record_pins(w, &followers, e);
    buf_close(&followers);
    return rv;
}

/* ---- the mounts on a path ---- */

static void note_if_on_path(void *ctx, const struct line *line)
{
    struct path_mounts *on = ctx;

    if (!is_on_path(line, on->path) || on->count == ON_PATH_MAX) {
        return;
    }
    on->mount[on->count++] = (struct mount){.id = line->id,
                                            .parent = line->parent,
                                            .point_bytes = directory_bytes(line->point),
                                            .follows = line->follows,
                                            .is_automount = line->is_automount,
                                            .identity = identity_of(line),
                                            .location = location_of(line, on->path)};
}

static bool has_parent(const struct path_mounts *on, const struct mount *child)
{
    for (const struct mount *m = on->mount; m < on->mount + on->count; m++) {
        if (m != child && m->id == child->parent) {
            return true;
        }
    }
    return false;
}

/* Returns the mount that a lookup of the path enters after PARENT, or first if PARENT is NULL. */
static const struct mount *next_mount(const struct path_mounts *on, const struct mount *parent)
{
    const struct mount *next = NULL;

    for (const struct mount *m = on->mount; m < on->mount + on->count; m++) {
        bool is_child = parent != NULL ? m != parent && m->parent == parent->id : !has_parent(on, m);

        if (is_child && (next == NULL || m->point_bytes < next->point_bytes)) {
            next = m;
        }
    }
    return next;
}

static const struct mount *serving_mount(const struct path_mounts *on)
{
    const struct mount *serving = NULL, *next = next_mount(on, NULL);

    for (size_t depth = 0; next != NULL && depth < on->count; depth++) {
        serving = next;
        next = next_mount(on, serving);
    }
    return serving;
}

/* Returns the newest mount on the path that the machine still has, or NULL. */
static const struct mount *machine_mount(const struct path_mounts *on)
{
    for (size_t i = on->count; i > 0; i--) {
        if (on->mount[i - 1].follows) {
            return &on->mount[i - 1];
        }
    }
    return NULL;
}

static bool is_stale(const struct mount_watch *w, const struct path_mounts *on)
{
    const struct mount *ours = serving_mount(on), *theirs = machine_mount(on);

    if (ours == NULL || theirs == NULL || !has_pin(w, ours->identity)) {
        return false;
    }
    /* An automount that has expired brings the same storage back at the next access. */
    return !theirs->is_automount && theirs->location != ours->location;
}

int mount_watch_check(const struct mount_watch *w, const char *path, struct error *e)
{
    char resolved[PATH_MAX];
    struct path_mounts on = {.path = resolved};

    if (w->pin_count == 0 || realpath(path, resolved) == NULL) {
        return 0;
    }
    read_table(w->table, note_if_on_path, &on);
    if (is_stale(w, &on)) {
        return error_set(e, Q_IO,
                         "the storage of %s was unmounted or replaced, but this node still sees the old "
                         "one: restart the node; to prevent this, name the mount point in ReadWritePaths= of "
                         "its unit",
                         path);
    }
    return 0;
}
