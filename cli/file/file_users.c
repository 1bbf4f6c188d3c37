#include "cli/file/file_users.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "env/text_file.h"

static bool has_open(long pid, const struct stat *file)
{
    char path[64];
    bool is_found = false;
    struct statx st;

    snprintf(path, sizeof path, "/proc/%ld/fd", pid);
    DIR *dir = opendir(path);
    if (dir == NULL) {
        return false;
    }
    /* Other processes may use network storage that hangs, so this asks no server. */
    for (const struct dirent *fd; !is_found && (fd = readdir(dir)) != NULL;) {
        is_found = statx(dirfd(dir), fd->d_name, AT_STATX_DONT_SYNC, STATX_INO, &st) == 0 &&
                   st.stx_ino == file->st_ino && makedev(st.stx_dev_major, st.stx_dev_minor) == file->st_dev;
    }
    closedir(dir);
    return is_found;
}

int file_users_check_visible(const char *path, struct error *e)
{
    char name_path[64], name[32] = "";
    struct stat file;
    long found = 0;
    DIR *dir = stat(path, &file) == 0 && S_ISREG(file.st_mode) ? opendir("/proc") : NULL;

    if (dir == NULL) {
        return 0;
    }
    for (const struct dirent *process; found == 0 && (process = readdir(dir)) != NULL;) {
        long pid = strtol(process->d_name, NULL, 10);

        found = pid > 0 && pid != getpid() && has_open(pid, &file) ? pid : 0;
    }
    closedir(dir);
    if (found == 0) {
        return 0;
    }
    snprintf(name_path, sizeof name_path, "/proc/%ld/comm", found);
    return error_set(e, Q_CONFLICT, "process %ld (%s) has %s open", found,
                     text_file_line(name_path, name, sizeof name) ? name : "?", path);
}

/* The kernel refuses a write lease while any other process has the file open, even in another container. Only
 * the owner and root may ask. NFS and SMB also refuse it for an unused file. */
static bool is_lease_refused(int fd)
{
    struct statfs fs;

    if (fstatfs(fd, &fs) != 0 || fs.f_type == NFS_SUPER_MAGIC || fs.f_type == CIFS_SUPER_MAGIC ||
        fs.f_type == SMB2_SUPER_MAGIC) {
        return false;
    }
    /* Another open breaks the lease with a signal. SIGURG, unlike the default, does not end this process. */
    return fcntl(fd, F_SETSIG, SIGURG) == 0 && fcntl(fd, F_SETLEASE, F_WRLCK) != 0 && errno == EAGAIN;
}

static bool is_locked_or_open(const char *path)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);

    if (fd < 0) {
        return false;
    }
    bool is_used = (fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK) || is_lease_refused(fd);
    close(fd);
    return is_used;
}

int file_users_check(const char *path, struct error *e)
{
    char real[PATH_MAX], index[PATH_MAX + 8];

    TRY(file_users_check_visible(path, e));
    snprintf(index, sizeof index, "%s-shm", realpath(path, real) != NULL ? real : path);
    return is_locked_or_open(path) || is_locked_or_open(index)
               ? error_set(e, Q_CONFLICT, "a program has %s open", path)
               : 0;
}
