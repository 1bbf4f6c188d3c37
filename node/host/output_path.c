#include "node/host/output_path.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/place/own_folders.h"
#include "base/word.h"
#include "env/crypt/node_files.h"

enum { SUFFIXED_MAX = PATH_MAX + sizeof "-journal" };

/* Returns the size of the file whose name is PATH followed by SUFFIX, or -1 if there is none. */
static off_t size_with_suffix(const char *path, const char *suffix)
{
    char name[SUFFIXED_MAX];
    struct stat st;

    snprintf(name, sizeof name, "%s%s", path, suffix);
    return lstat(name, &st) == 0 ? st.st_size : -1;
}

static bool holds_node(const char *dir)
{
    return size_with_suffix(dir, "/meta") >= 0 && size_with_suffix(dir, "/members") >= 0;
}

/* True if nodes use NAME for a file or a folder in their data directory. */
static bool is_name_of_node(const char *name)
{
    return word_is_any(name, strlen(name), WORD_LIST("keys", "keys.2", "keys.new", "keys.2.new")) ||
           strcmp(node_files_find(name)->pattern, "*") != 0 || own_folders_include(name, strlen(name));
}

/* True if the file NAME in DIR would belong to a node. DIR is an absolute path without symbolic links, and is
 * overwritten. */
static bool is_used_by_node(char *dir, const char *name)
{
    bool is_used = is_name_of_node(name) && holds_node(dir);

    for (char *slash; !is_used && (slash = strrchr(dir, '/')) != NULL;) {
        *slash = '\0';
        is_used = own_folders_include(slash + 1, strlen(slash + 1)) && holds_node(dir);
    }
    return is_used;
}

static int check_folder_of(const char *path, struct error *e)
{
    char copy[PATH_MAX], real[PATH_MAX];

    snprintf(copy, sizeof copy, "%s", path);
    const char *folder = dirname(copy), *slash = strrchr(path, '/');
    if (realpath(folder, real) == NULL) {
        return error_errno(e, errno, "cannot write in %s", folder);
    }
    if (is_used_by_node(real, slash != NULL ? slash + 1 : path)) {
        return error_set(e, Q_INVALID, "%s is a place that a node uses itself: choose another one", path);
    }
    return 0;
}

int output_path_find(const char *path, struct output_path *ret_output, struct error *e)
{
    struct stat st;
    bool exists = stat(path, &st) == 0;

    if (!exists && errno != ENOENT) {
        return error_errno(e, errno, "%s", path);
    }
    /* A deleted file that is still open, as /dev/stderr can be, has no name that a rename could replace. */
    struct output_path output = {.is_stream = exists && (!S_ISREG(st.st_mode) || st.st_nlink == 0)};
    bool is_link = lstat(path, &st) == 0 && S_ISLNK(st.st_mode);

    if (is_link && !exists) {
        return error_set(e, Q_INVALID, "%s is a symbolic link to a missing file: name that file instead",
                         path);
    }
    snprintf(output.path, sizeof output.path, "%s", path);
    if (is_link && !output.is_stream && realpath(path, output.path) == NULL) {
        return error_errno(e, errno, "%s", path);
    }
    TRY(output.is_stream ? 0 : check_folder_of(output.path, e));
    *ret_output = output;
    return 0;
}

static bool may_be_locked(const char *path, const char *suffix)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    char name[SUFFIXED_MAX];

    snprintf(name, sizeof name, "%s%s", path, suffix);
    int fd = open(name, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) {
        return errno != ENOENT;
    }
    bool is_free = fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type == F_UNLCK;
    close(fd);
    return !is_free;
}

int output_path_check_journals(const struct output_path *output, bool tests_locks, struct error *e)
{
    const char *path = output->path;
    off_t wal = size_with_suffix(path, "-wal");
    /* A program that has the old database open can still write into an empty WAL. */
    bool has_wal =
        wal > 0 || (wal == 0 && (!tests_locks || may_be_locked(path, "") || may_be_locked(path, "-shm")));

    if (has_wal || size_with_suffix(path, "-journal") >= 0) {
        return error_set(
            e, Q_CONFLICT,
            "%s%s exists, and SQLite would apply it to the new file: close the program that uses "
            "it, or choose another name",
            path, has_wal ? "-wal" : "-journal");
    }
    return 0;
}
