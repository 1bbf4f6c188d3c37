#include "cli/common/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/object.h"
#include "base/word.h"
#include "cli/common/cleanup.h"
#include "clients/c/memory.h"
#include "env/variable.h"
#include "node/host/output_path.h"

enum { DIRS_OPEN = 8 };

/* Returns the folder that has PATH. The result may point into COPY. */
static const char *parent_of(const char *path, char copy[PATH_MAX])
{
    snprintf(copy, PATH_MAX, "%s", path);
    return dirname(copy);
}

/* Makes the name PATH durable. A folder that may be written but not read cannot be synced, and some file
 * systems sync no folders. */
static int sync_name(const char *path, struct error *e)
{
    char copy[PATH_MAX];
    const char *parent = parent_of(path, copy);
    int fd = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int rv = (fd >= 0 && fsync(fd) == 0) || errno == EACCES || errno == EINVAL
                 ? 0
                 : error_errno(e, errno, "cannot sync %s", parent);

    if (fd >= 0) {
        close(fd);
    }
    return rv;
}

/* Returns a stream for FD, which may be -1, or NULL with errno set. */
static FILE *stream_of(int fd, const char *how)
{
    return fd >= 0 ? memory_or_end(fdopen(fd, how)) : NULL;
}

/* ---- folders, moving and deleting ---- */

int files_make_folder(const char *path, struct error *e)
{
    struct stat st;
    /* The user's umask, such as 177, could make the folder inaccessible to its owner. */
    mode_t before = umask(S_IRWXG | S_IRWXO);
    bool is_made = mkdir(path, S_IRWXU) == 0;

    umask(before);
    if (is_made) {
        return sync_name(path, e);
    }
    if (errno != EEXIST || stat(path, &st) != 0) {
        return error_errno(e, errno, "cannot make directory %s", path);
    }
    return S_ISDIR(st.st_mode)
               ? 0
               : error_set(e, Q_CONFLICT, "cannot make directory %s: a file of that name exists", path);
}

int files_move_folder(const char *from, const char *to, struct error *e)
{
    return rename(from, to) == 0 ? sync_name(to, e)
                                 : error_errno(e, errno, "cannot rename %s to %s", from, to);
}

int files_delete(const char *path, struct error *e)
{
    return remove(path) == 0 || errno == ENOENT || errno == ENOTEMPTY
               ? 0
               : error_errno(e, errno, "cannot delete %s", path);
}

void files_delete_empty_folder(const char *path)
{
    rmdir(path);
}

static int delete_entry(const char *path, UNUSED const struct stat *st, UNUSED int type,
                        UNUSED struct FTW *at)
{
    remove(path);
    return 0;
}

bool files_delete_tree(const char *path)
{
    struct stat st;

    nftw(path, delete_entry, DIRS_OPEN, FTW_DEPTH | FTW_PHYS);
    return lstat(path, &st) != 0 && errno == ENOENT;
}

static bool is_kept(const char *name, const char *const kept[])
{
    return strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || word_is_any(name, strlen(name), kept);
}

bool files_empty_folder(const char *dir, const char *const kept[])
{
    struct dirent **entries = NULL;
    char path[PATH_MAX + NAME_MAX + 1];
    int count = scandir(dir, &entries, NULL, NULL);
    bool is_empty = count >= 0;

    for (int i = 0; i < count; i++) {
        snprintf(path, sizeof path, "%s/%s", dir, entries[i]->d_name);
        is_empty &= is_kept(entries[i]->d_name, kept) || files_delete_tree(path);
        free(entries[i]);
    }
    free(entries);
    return is_empty;
}

/* ---- temporary files ---- */

/* Makes a private folder in PARENT, which files_scratch_delete() or the end of the process deletes. */
static int make_scratch_in(const char *parent, char ret_dir[PATH_MAX], struct error *e)
{
    if (snprintf(ret_dir, PATH_MAX, "%s/quorate-part-XXXXXX", parent) >= PATH_MAX) {
        return error_set(e, Q_INVALID, "the directory's name is too long");
    }
    cleanup_hold_signals();
    mode_t before = umask(S_IRWXG | S_IRWXO); /* as in files_make_folder() */
    int rv = mkdtemp(ret_dir) != NULL ? 0 : error_errno(e, errno, "cannot write in %s", parent);

    umask(before);
    if (rv == 0 && (rv = cleanup_begin(files_delete_tree, ret_dir, e)) != 0) {
        rmdir(ret_dir);
    }
    cleanup_release_signals();
    return rv;
}

int files_scratch_make(char ret_dir[PATH_MAX], struct error *e)
{
    /* Prefer /var/tmp, because /tmp is often kept in memory. */
    const char *usual = access("/var/tmp", W_OK) == 0 ? "/var/tmp" : "/tmp", *chosen = variable_get("TMPDIR");

    return make_scratch_in(chosen != NULL ? chosen : usual, ret_dir, e);
}

void files_scratch_delete(void)
{
    cleanup_end();
}

/* ---- writing a file ---- */

static int refuse_existing(const char *path, struct error *e)
{
    return error_set(e, Q_CONFLICT, "%s exists, and is not overwritten: choose another name", path);
}

/* Sets d->path to the name that the file PATH gets, and d->is_stream. */
static int find_place(struct files_draft *d, const char *path, struct error *e)
{
    struct output_path output = {.is_stream = false};
    struct stat st;

    if (snprintf(output.path, sizeof output.path, "%s", path) >= (int)sizeof output.path) {
        return error_errno(e, ENAMETOOLONG, "%s", path);
    }
    if (d->place != FILES_OWN) {
        TRY(output_path_find(path, &output, e));
    }
    if (d->place == FILES_NEW && lstat(path, &st) == 0) {
        return refuse_existing(path, e);
    }
    memcpy(d->path, output.path, sizeof d->path);
    d->is_stream = output.is_stream;
    return 0;
}

/* Makes the folder of the draft D, in which its file is called NAME. */
static int begin_folder(struct files_draft *d, const char *name, struct error *e)
{
    char copy[PATH_MAX];

    TRY(make_scratch_in(parent_of(d->path, copy), d->folder, e));
    snprintf(d->part, sizeof d->part, "%s/%s", d->folder, name);
    return 0;
}

int files_begin(struct files_draft *d, const char *path, enum files_place place, mode_t mode, struct error *e)
{
    *d = (struct files_draft){.place = place, .mode = mode};
    TRY(find_place(d, path, e));
    if (d->is_stream) {
        d->to = stream_of(open(d->path, O_WRONLY | O_TRUNC | O_CLOEXEC), "wb");
    } else {
        TRY(begin_folder(d, "part", e));
        d->to = stream_of(open(d->part, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode & ACCESSPERMS), "wb");
    }
    return d->to != NULL ? 0 : files_end(d, error_errno(e, errno, "%s", path), e);
}

int files_check_new_database(const char *path, struct error *e)
{
    struct output_path output;
    struct stat st;

    if (path[0] == '\0' || strcmp(path, "-") == 0 || path[strlen(path) - 1] == '/') {
        return error_set(e, Q_INVALID, "--file needs the name of a new file, not \"%s\"", path);
    }
    if (lstat(path, &st) == 0) {
        return error_set(e, Q_CONFLICT, "%s exists, and a restore replaces no file: choose another name",
                         path);
    }
    TRY(output_path_find(path, &output, e));
    return output_path_check_journals(&output, true, e);
}

int files_begin_database(struct files_draft *d, const char *path, const char *name, struct error *e)
{
    *d = (struct files_draft){.place = FILES_NEW, .mode = FILES_PRIVATE};
    TRY(find_place(d, path, e));
    return begin_folder(d, name, e);
}

bool files_set_owner(struct files_draft *d, uid_t owner, gid_t group)
{
    return fchown(fileno(d->to), owner, group) == 0;
}

/* Opens the database of the draft D as d->to. It is closed, so only two bytes of its header record the WAL
 * mode. */
static bool leave_wal_mode(struct files_draft *d)
{
    enum { FILE_FORMAT_OFFSET = 18 };

    d->to = fopen(d->part, "r+be");
    return d->to != NULL && fseeko(d->to, FILE_FORMAT_OFFSET, SEEK_SET) == 0 && fputs("\1\1", d->to) >= 0;
}

/* Renames the draft's file. Uses link() where RENAME_NOREPLACE is unsupported, as on NFS. */
static int give_name(const struct files_draft *d, struct error *e)
{
    if (d->place != FILES_NEW) {
        return rename(d->part, d->path) == 0 ? 0 : error_errno(e, errno, "cannot write %s", d->path);
    }
    if (renameat2(AT_FDCWD, d->part, AT_FDCWD, d->path, RENAME_NOREPLACE) == 0 ||
        (errno == EINVAL && link(d->part, d->path) == 0)) {
        return 0;
    }
    return errno == EEXIST ? refuse_existing(d->path, e) : error_errno(e, errno, "cannot create %s", d->path);
}

static int complete(struct files_draft *d, struct error *e)
{
    if ((d->to == NULL && !leave_wal_mode(d)) || fflush(d->to) != 0 || ferror(d->to)) {
        return error_errno(e, errno, "cannot write %s", d->path);
    }
    if (d->is_stream) {
        return 0;
    }
    if (d->mode != FILES_BY_UMASK) {
        /* Ignore a failure: some file systems have no permission bits. */
        fchmod(fileno(d->to), d->mode);
    }
    return fsync(fileno(d->to)) == 0 ? give_name(d, e) : error_errno(e, errno, "cannot write %s", d->path);
}

int files_end(struct files_draft *d, int rv, struct error *e)
{
    if (rv == 0) {
        rv = complete(d, e);
    }
    if (d->to != NULL) {
        fclose(d->to);
    }
    files_scratch_delete();
    TRY(rv);
    return d->is_stream ? 0 : sync_name(d->path, e);
}

int files_put(const char *path, enum files_place place, mode_t mode, const void *p, size_t n, struct error *e)
{
    struct files_draft d;

    TRY(files_begin(&d, path, place, mode, e));
    if (n > 0) {
        fwrite(p, 1, n, d.to); /* files_end() reports a failure */
    }
    return files_end(&d, 0, e);
}

int files_put_line(const char *path, enum files_place place, const char *line, struct error *e)
{
    struct files_draft d;

    TRY(files_begin(&d, path, place, FILES_PRIVATE, e));
    fprintf(d.to, "%s\n", line);
    return files_end(&d, 0, e);
}

int files_put_link(const char *path, const char *target, struct error *e)
{
    struct files_draft d = {.place = FILES_OWN};

    TRY(find_place(&d, path, e));
    TRY(begin_folder(&d, "part", e));
    int rv = symlink(target, d.part) == 0 ? give_name(&d, e)
                                          : error_errno(e, errno, "cannot make the link %s", path);
    files_scratch_delete();
    TRY(rv);
    return sync_name(path, e);
}

int files_open_growing(const char *path, bool appends, mode_t mode, FILE **ret_file, struct error *e)
{
    struct output_path output;

    TRY(output_path_find(path, &output, e));
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | (appends ? O_APPEND : O_TRUNC), mode & ACCESSPERMS);
    if (fd < 0) {
        return error_errno(e, errno, "%s", path);
    }
    *ret_file = stream_of(fd, appends ? "a" : "w");
    return 0;
}

void files_make_private(FILE *file)
{
    struct stat st;

    if (fstat(fileno(file), &st) == 0 && S_ISREG(st.st_mode)) {
        fchmod(fileno(file), FILES_PRIVATE);
    }
}

bool files_resize(FILE *file, uint64_t bytes)
{
    return fflush(file) == 0 && ftruncate(fileno(file), (off_t)bytes) == 0;
}
