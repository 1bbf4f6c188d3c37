#include "env/mount_watch.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"

enum { ON_PATH_MAX = 64 };

/* The values of mount_watch.at_start. */
enum { ABSENT, OWN, FOLLOWING };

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
    uint32_t location; /* a hash of the device, and of the path within its file system */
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

static void note_at_start(void *ctx, const struct line *line)
{
    struct mount_watch *w = ctx;

    if (line->id < MOUNT_WATCH_IDS) {
        w->at_start[line->id] = line->follows ? FOLLOWING : OWN;
    }
}

void mount_watch_init(struct mount_watch *w, const char *table)
{
    *w = (struct mount_watch){.table = table};
    if (table != NULL) {
        read_table(table, note_at_start, w);
    }
}

/* ---- the mounts on a path ---- */

/* The root counts as empty, so that the rest of a path always begins with a slash. */
static size_t directory_bytes(const char *directory)
{
    return strcmp(directory, "/") == 0 ? 0 : strlen(directory);
}

static void note_if_on_path(void *ctx, const struct line *line)
{
    struct path_mounts *on = ctx;
    size_t n = directory_bytes(line->point);

    if (strncmp(on->path, line->point, n) != 0 || (on->path[n] != '/' && on->path[n] != '\0') ||
        on->count == ON_PATH_MAX) {
        return;
    }
    uint32_t location = crc32c(0, line->device, strlen(line->device));
    location = crc32c(location, line->root, directory_bytes(line->root));
    on->mount[on->count++] = (struct mount){.id = line->id,
                                            .parent = line->parent,
                                            .point_bytes = n,
                                            .follows = line->follows,
                                            .is_automount = line->is_automount,
                                            .location = crc32c(location, on->path + n, strlen(on->path + n))};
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

    /* An automount that has expired brings the same storage back at the next access. */
    if (ours == NULL || theirs == NULL || theirs->is_automount || ours->location == theirs->location ||
        ours->id >= MOUNT_WATCH_IDS || theirs->id >= MOUNT_WATCH_IDS) {
        return false;
    }
    bool was_unmounted = w->at_start[ours->id] == FOLLOWING && !ours->follows;
    bool hides_new_mount = w->at_start[ours->id] != ABSENT && w->at_start[theirs->id] == ABSENT;
    return was_unmounted || hides_new_mount;
}

int mount_watch_check(const struct mount_watch *w, const char *path, struct error *e)
{
    char resolved[PATH_MAX];
    struct path_mounts on = {.path = resolved};

    if (w->table == NULL || realpath(path, resolved) == NULL) {
        return 0;
    }
    read_table(w->table, note_if_on_path, &on);
    if (is_stale(w, &on)) {
        return error_set(e, Q_IO,
                         "the storage of %.150s was unmounted or replaced, but this node still sees the old "
                         "one: restart the node; to prevent this, name the mount point in ReadWritePaths= of "
                         "its unit",
                         path);
    }
    return 0;
}
