#include "env/unix_socket.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "env/clock.h"
#include "env/descriptors.h"

enum { LOCK_TRIES = 100, LOCK_PAUSE_MS = 10 };

int unix_socket_address(const char *path, struct sockaddr_un *ret_address, struct error *e)
{
    size_t n = strlen(path);

    if (n == 0) {
        return error_set(e, Q_INVALID, "the path of the socket is missing: write unix:/run/app/quorate.sock");
    }
    if (n >= sizeof ret_address->sun_path) {
        return error_set(
            e, Q_INVALID,
            "the path of the socket is too long: %zu bytes, and the system's limit is %zu; use a "
            "directory such as /run for %s",
            n, sizeof ret_address->sun_path - 1, path);
    }
    *ret_address = (struct sockaddr_un){.sun_family = AF_UNIX};
    memcpy(ret_address->sun_path, path, n);
    return 0;
}

static int open_socket()
{
    return descriptor_above(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
}

/* Locks the socket's directory, so that of two nodes that start at once, one does not take the other's new
 * socket for a stale one. Returns -1 if that is impossible, which is no reason not to start. */
static int lock_directory(struct sockaddr_un address)
{
    int fd = descriptor_above(open(dirname(address.sun_path), O_RDONLY | O_DIRECTORY | O_CLOEXEC));

    for (int i = 0; fd >= 0 && i < LOCK_TRIES && flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
         i++) {
        clock_pause(LOCK_PAUSE_MS);
    }
    return fd;
}

static void unlock_directory(int fd)
{
    if (fd >= 0) {
        (void)flock(fd, LOCK_UN); /* a forked child may have a copy of FD */
        close(fd);
    }
}

/* Deletes the file at ADDRESS if it is a socket whose process has exited. */
static int remove_stale(const struct sockaddr_un *address, struct error *e)
{
    const char *path = address->sun_path;
    struct stat st;

    if (lstat(path, &st) != 0) {
        return 0; /* bind() reports why, unless the file is just missing */
    }
    if (!S_ISSOCK(st.st_mode)) {
        return error_set(e, Q_CONFLICT, "cannot listen on unix:%s: that file exists, and is not a socket",
                         path);
    }
    int fd = open_socket();
    int failure = fd >= 0 && connect(fd, (const struct sockaddr *)address, sizeof *address) == 0 ? 0 : errno;
    if (fd >= 0) {
        close(fd);
    }
    if (failure == 0 || failure == EAGAIN || failure == EPROTOTYPE) {
        return error_set(e, Q_CONFLICT, "cannot listen on unix:%s: it is in use", path);
    }
    if (failure != ECONNREFUSED && failure != ENOENT) {
        return error_errno(e, failure, "cannot tell whether unix:%s is in use", path);
    }
    return unlink(path) == 0 || errno == ENOENT ? 0
                                                : error_errno(e, errno, "cannot replace the socket %s", path);
}

static int bind_and_listen(int fd, mode_t mode, struct unix_socket_file *file, struct error *e)
{
    const char *path = file->address.sun_path;
    struct stat st;

    TRY(remove_stale(&file->address, e));
    /* bind() gives the file the mode of the socket, less the umask, which belongs to the whole process. */
    if (fchmod(fd, mode) != 0 ||
        bind(fd, (const struct sockaddr *)&file->address, sizeof file->address) != 0) {
        return error_errno(e, errno, "cannot listen on unix:%s", path);
    }
    if (lstat(path, &st) != 0 ||
        ((st.st_mode & ALLPERMS) != mode && fchmodat(AT_FDCWD, path, mode, AT_SYMLINK_NOFOLLOW) != 0) ||
        listen(fd, SOMAXCONN) != 0) {
        int rv = error_errno(e, errno, "cannot listen on unix:%s", path);

        unlink(path);
        return rv;
    }
    file->device = st.st_dev;
    file->inode = st.st_ino;
    return 0;
}

int unix_socket_listen(const char *path, mode_t mode, struct unix_socket_file *ret_file, int *ret_fd,
                       struct error *e)
{
    struct unix_socket_file file = {};

    TRY(unix_socket_address(path, &file.address, e));
    int fd = open_socket();
    if (fd < 0) {
        return error_errno(e, errno, "cannot make a socket for unix:%s", path);
    }
    int lock = lock_directory(file.address);
    int rv = bind_and_listen(fd, mode, &file, e);
    unlock_directory(lock);
    if (rv != 0) {
        close(fd);
        return rv;
    }
    *ret_file = file;
    *ret_fd = fd;
    return 0;
}

void unix_socket_remove(const struct unix_socket_file *file)
{
    const char *path = file->address.sun_path;
    struct stat st;

    if (path[0] != '\0' && lstat(path, &st) == 0 && st.st_dev == file->device && st.st_ino == file->inode) {
        unlink(path);
    }
}
