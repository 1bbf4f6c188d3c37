#include "env/unsynced.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/saturating.h"
#include "env/descriptors.h"
#include "env/temporary_file.h"

enum { BLOCK = 4096, COPY_BYTES = 1 << 30, TREE_DESCRIPTORS = 4 };
/* With less free space, a deleted file is not kept: the node may have deleted it to get its space. */
enum { KEEP_FREE_BYTES = 256 << 20 };

struct identity {
    dev_t device;
    ino_t inode;
};

struct unsynced_file {
    struct list link;
    struct identity id;
    int fd;
    unsigned holders;
    /* If IS_CHANGED, the durable file has SIZE bytes. They are those of OLD, at the same offset, for each
     * block whose bit is set in SAVED, and otherwise those of FD. */
    bool is_changed;
    uint64_t size;
    FILE *old;
    uint8_t *saved;
    size_t saved_bytes;
};

struct unsynced_name {
    struct list link;
    enum unsynced_verb verb;
    struct identity parent, from_parent;
    bool orders_others;         /* true if all earlier names become durable with this one */
    struct unsynced_file *lost; /* the file that was at PATH; may be NULL */
    const char *from;
    char path[];
};

static struct identity identity_of(const struct stat *st)
{
    return (struct identity){st->st_dev, st->st_ino};
}

static bool is_same(struct identity a, struct identity b)
{
    return a.device == b.device && a.inode == b.inode;
}

void unsynced_init(struct unsynced *u, const char *dir)
{
    u->dir = dir;
    list_init(&u->files);
    list_init(&u->names);
}

/* ---- Files ---- */

static struct unsynced_file *find(const struct unsynced *u, const struct stat *st)
{
    LIST_EACH (&u->files, link) {
        struct unsynced_file *f = CONTAINER_OF(link, struct unsynced_file, link);

        if (is_same(f->id, identity_of(st))) {
            return f;
        }
    }
    return NULL;
}

static struct unsynced_file *find_changed(const struct unsynced *u, int fd)
{
    struct stat st;
    struct unsynced_file *f = fstat(fd, &st) == 0 ? find(u, &st) : NULL;

    return f != NULL && f->is_changed ? f : NULL;
}

/* Makes the present state of F its durable one. Frees F unless it is held. */
static void settle(struct unsynced_file *f)
{
    if (f->old != NULL) {
        fclose(f->old);
    }
    free(f->saved);
    f->is_changed = false;
    f->old = NULL;
    f->saved = NULL;
    f->saved_bytes = 0;
    if (f->holders == 0) {
        list_remove(&f->link);
        close(f->fd);
        free(f);
    }
}

static void limit_files(struct unsynced *u)
{
    struct unsynced_file *oldest = NULL;
    unsigned count = 0;

    LIST_EACH (&u->files, link) {
        struct unsynced_file *f = CONTAINER_OF(link, struct unsynced_file, link);

        if (f->holders == 0 && count++ == 0) {
            oldest = f;
        }
    }
    if (count >= UNSYNCED_MAX) {
        settle(oldest);
    }
}

/* Adds the file ST, which is at PATH, or else is open as FD. */
static struct unsynced_file *add(struct unsynced *u, const struct stat *st, const char *path, int fd)
{
    struct unsynced_file *f = calloc(1, sizeof *f);

    if (f == NULL) {
        return NULL;
    }
    f->id = identity_of(st);
    f->fd = path != NULL ? descriptor_above(open(path, O_RDWR | O_CLOEXEC))
                         : fcntl(fd, F_DUPFD_CLOEXEC, DESCRIPTOR_FIRST);
    if (f->fd < 0) {
        free(f);
        return NULL;
    }
    limit_files(u);
    list_push(&u->files, &f->link);
    return f;
}

struct unsynced_file *unsynced_hold(struct unsynced *u, const char *path)
{
    struct stat st;

    if (lstat(path, &st) != 0 || !S_ISREG(st.st_mode)) {
        return NULL;
    }
    struct unsynced_file *f = find(u, &st);
    f = f != NULL ? f : add(u, &st, path, -1);
    if (f != NULL) {
        f->holders++;
    }
    return f;
}

void unsynced_release(struct unsynced *u, struct unsynced_file *f)
{
    struct stat st;

    if (f == NULL) {
        return;
    }
    if (f->holders == 1 && f->is_changed) {
        limit_files(u);
    }
    if (--f->holders == 0 && (!f->is_changed || (fstat(f->fd, &st) == 0 && st.st_nlink == 0))) {
        settle(f);
    }
}

int unsynced_descriptor(const struct unsynced_file *f)
{
    return f->fd;
}

static bool is_saved(const struct unsynced_file *f, uint64_t at)
{
    uint64_t block = at / BLOCK;

    return block / CHAR_BIT < f->saved_bytes && (f->saved[block / CHAR_BIT] >> block % CHAR_BIT & 1) != 0;
}

/* Prepares F for saving blocks below the offset END. */
static bool reserve(const struct unsynced *u, struct unsynced_file *f, uint64_t end)
{
    size_t bytes = (size_t)(end / BLOCK / CHAR_BIT + 1);

    if (bytes > f->saved_bytes) {
        uint8_t *saved = realloc(f->saved, bytes);

        if (saved == NULL) {
            return false;
        }
        memset(saved + f->saved_bytes, 0, bytes - f->saved_bytes);
        f->saved = saved;
        f->saved_bytes = bytes;
    }
    f->old = f->old != NULL ? f->old : temporary_file_in(u->dir);
    return f->old != NULL;
}

/* Saves the durable contents of the blocks between BEGIN and END. Beyond the durable size they are zeros. */
static bool save(const struct unsynced *u, struct unsynced_file *f, uint64_t begin, uint64_t end)
{
    if (begin >= end || !reserve(u, f, end)) {
        return begin >= end;
    }
    for (uint64_t at = begin / BLOCK * BLOCK; at < end; at += BLOCK) {
        if (is_saved(f, at)) {
            continue;
        }
        uint8_t block[BLOCK] = {0};
        uint64_t left = at < f->size ? f->size - at : 0;
        size_t n = left < BLOCK ? (size_t)left : BLOCK;

        if (pread(f->fd, block, n, (off_t)at) != (ssize_t)n ||
            pwrite(fileno(f->old), block, BLOCK, (off_t)at) != BLOCK) {
            return false;
        }
        f->saved[at / BLOCK / CHAR_BIT] |= (uint8_t)(1U << at / BLOCK % CHAR_BIT);
    }
    return true;
}

void unsynced_note_change(struct unsynced *u, int fd, uint64_t offset, uint64_t bytes)
{
    uint64_t end = saturating_add(offset, bytes);
    struct stat st;

    if (fstat(fd, &st) != 0) {
        return;
    }
    struct unsynced_file *f = find(u, &st);
    if (f == NULL && (st.st_nlink == 0 || (f = add(u, &st, NULL, fd)) == NULL)) {
        return;
    }
    if (!f->is_changed) {
        f->is_changed = true;
        f->size = (uint64_t)st.st_size;
    }
    if (!save(u, f, offset, end < f->size ? end : f->size)) {
        settle(f);
    }
}

void unsynced_note_durable_write(struct unsynced *u, int fd, uint64_t offset, const struct iovec *parts,
                                 int count)
{
    struct unsynced_file *f = find_changed(u, fd);
    uint64_t end = offset;

    for (int i = 0; i < count; i++) {
        end += parts[i].iov_len;
    }
    if (f == NULL || end == offset) {
        return;
    }
    if (save(u, f, offset < f->size ? offset : f->size, end) &&
        pwritev(fileno(f->old), parts, count, (off_t)offset) == (ssize_t)(end - offset)) {
        f->size = end > f->size ? end : f->size;
    } else {
        settle(f);
    }
}

void unsynced_note_sync(struct unsynced *u, int fd)
{
    struct unsynced_file *f = find_changed(u, fd);

    if (f != NULL) {
        settle(f);
    }
}

bool unsynced_has_changes(const struct unsynced *u, int fd)
{
    return find_changed(u, fd) != NULL;
}

/* ---- Names ---- */

static struct unsynced_name *name_of(struct list *link)
{
    return CONTAINER_OF(link, struct unsynced_name, link);
}

static void name_free(struct unsynced *u, struct unsynced_name *name)
{
    list_remove(&name->link);
    unsynced_release(u, name->lost);
    free(name);
}

static void settle_names(struct unsynced *u)
{
    LIST_EACH_SAFE (&u->names, link) {
        name_free(u, name_of(link));
    }
}

static bool find_parent(const char *path, struct identity *ret_id)
{
    char copy[PATH_MAX];
    struct stat st;

    if (snprintf(copy, sizeof copy, "%s", path) >= (int)sizeof copy || stat(dirname(copy), &st) != 0) {
        return false;
    }
    *ret_id = identity_of(&st);
    return true;
}

static bool is_short_of_space(const char *path)
{
    struct statvfs st;

    return statvfs(path, &st) != 0 || (uint64_t)st.f_bavail * st.f_frsize < KEEP_FREE_BYTES;
}

/* Fills in what the disk knows about NAME. Returns false if the change could not be undone. */
static bool describe(struct unsynced *u, struct unsynced_name *name)
{
    struct stat st;

    if (!find_parent(name->path, &name->parent)) {
        return false;
    }
    name->from_parent = name->parent;
    if (name->verb == UNSYNCED_RENAME) {
        if (!find_parent(name->from, &name->from_parent) || lstat(name->from, &st) != 0) {
            return false;
        }
        name->orders_others = S_ISDIR(st.st_mode) || !is_same(name->parent, name->from_parent);
    }
    if (name->verb == UNSYNCED_CREATE || lstat(name->path, &st) != 0) {
        return true;
    }
    name->lost = unsynced_hold(u, name->path);
    return name->lost != NULL && !is_short_of_space(name->path);
}

struct unsynced_name *unsynced_begin_name(struct unsynced *u, enum unsynced_verb verb, const char *path,
                                          const char *from)
{
    size_t path_bytes = strlen(path) + 1, from_bytes = from != NULL ? strlen(from) + 1 : 1;
    struct unsynced_name *name = calloc(1, sizeof *name + path_bytes + from_bytes);

    if (name == NULL) {
        return NULL;
    }
    list_init(&name->link);
    name->verb = verb;
    memcpy(name->path, path, path_bytes);
    name->from = memcpy(name->path + path_bytes, from != NULL ? from : "", from_bytes);
    if (!describe(u, name)) {
        name->parent = (struct identity){0};
    }
    return name;
}

/* Returns the creation that DELETION cancels, or NULL. Short-lived files then take no space. */
static struct unsynced_name *find_creation(struct unsynced *u, const struct unsynced_name *deletion)
{
    for (struct list *link = u->names.prev; link != &u->names; link = link->prev) {
        struct unsynced_name *name = name_of(link);

        if (strcmp(name->path, deletion->path) == 0 || strcmp(name->from, deletion->path) == 0) {
            return name->verb == UNSYNCED_CREATE && is_same(name->parent, deletion->parent) ? name : NULL;
        }
    }
    return NULL;
}

static void add_name(struct unsynced *u, struct unsynced_name *name)
{
    unsigned count = 0;

    LIST_EACH (&u->names, link) {
        count++;
    }
    if (count >= UNSYNCED_MAX) {
        name_free(u, name_of(u->names.next));
    }
    list_push(&u->names, &name->link);
}

void unsynced_end_name(struct unsynced *u, struct unsynced_name *name, bool has_happened)
{
    if (has_happened && (name == NULL || name->parent.inode == 0)) {
        settle_names(u);
    } else if (has_happened) {
        struct unsynced_name *creation = name->verb == UNSYNCED_DELETE ? find_creation(u, name) : NULL;

        if (creation == NULL) {
            add_name(u, name);
            return;
        }
        name_free(u, creation);
    }
    if (name != NULL) {
        name_free(u, name);
    }
}

void unsynced_note_directory_sync(struct unsynced *u, const char *path)
{
    struct stat st;
    bool takes_all = stat(path, &st) != 0;

    for (struct list *link = u->names.prev; link != &u->names;) {
        struct unsynced_name *name = name_of(link);

        link = link->prev;
        if (takes_all || is_same(name->parent, identity_of(&st)) ||
            is_same(name->from_parent, identity_of(&st))) {
            takes_all = takes_all || name->orders_others;
            name_free(u, name);
        }
    }
}

void unsynced_close(struct unsynced *u)
{
    settle_names(u);
    LIST_EACH_SAFE (&u->files, link) {
        settle(CONTAINER_OF(link, struct unsynced_file, link));
    }
    assert(list_empty(&u->files));
}

/* ---- The undo: its functions return false with errno set ---- */

static bool restore_contents(const struct unsynced_file *f)
{
    uint8_t block[BLOCK];

    for (uint64_t at = 0; at < f->size; at += BLOCK) {
        errno = EIO; /* of a short read or write */
        if (is_saved(f, at) && (pread(fileno(f->old), block, BLOCK, (off_t)at) != BLOCK ||
                                pwrite(f->fd, block, BLOCK, (off_t)at) != BLOCK)) {
            return false;
        }
    }
    return ftruncate(f->fd, (off_t)f->size) == 0;
}

static bool copy_back(const struct unsynced_file *f, const char *path)
{
    int fd = descriptor_above(open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR));
    off_t offset = 0;
    ssize_t n;

    if (fd < 0) {
        return errno == EEXIST || errno == ENOENT; /* after a change by another program */
    }
    do {
        n = sendfile(fd, f->fd, &offset, COPY_BYTES);
    } while (n > 0);
    int failure = errno;
    close(fd);
    errno = failure;
    return n == 0;
}

static int remove_entry(const char *path, UNUSED const struct stat *st, UNUSED int type,
                        UNUSED struct FTW *at)
{
    return remove(path);
}

static bool restore_name(const struct unsynced_name *name)
{
    int rc = 0;

    if (name->verb == UNSYNCED_CREATE) { /* a directory is lost with all that it contains */
        rc = nftw(name->path, remove_entry, TREE_DESCRIPTORS, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
    } else if (name->verb == UNSYNCED_RENAME) {
        rc = rename(name->path, name->from);
    }
    return (rc == 0 || errno == ENOENT) && (name->lost == NULL || copy_back(name->lost, name->path));
}

int unsynced_undo(struct unsynced *u, struct error *e)
{
    int rv = 0;

    LIST_EACH_SAFE (&u->files, link) {
        struct unsynced_file *f = CONTAINER_OF(link, struct unsynced_file, link);

        if (f->is_changed && !restore_contents(f) && rv == 0) {
            rv = error_errno(e, errno, "cannot drop the unsynced writes to a file of %s", u->dir);
        }
        settle(f);
    }
    for (struct list *link = u->names.prev; link != &u->names; link = link->prev) {
        if (!restore_name(name_of(link)) && rv == 0) {
            rv = error_errno(e, errno, "cannot undo the unsynced change of %s", name_of(link)->path);
        }
    }
    settle_names(u);
    return rv;
}
