/* unix_socket: addresses of the form "unix:PATH", and a listening socket at such a path. Any thread. */
#ifndef QUORATE_ENV_UNIX_SOCKET_H
#define QUORATE_ENV_UNIX_SOCKET_H

#include <string.h>
#include <sys/socket.h>
#include <sys/types.h>
#include <sys/un.h>

#include "base/error.h"

#define UNIX_SOCKET_PREFIX "unix:"

/* Returns the PATH of "unix:PATH", or NULL for any other ADDRESS. "unix:4001" is a port of the host "unix".
 */
static inline const char *unix_socket_path(const char *address)
{
    if (strncmp(address, UNIX_SOCKET_PREFIX, strlen(UNIX_SOCKET_PREFIX)) != 0) {
        return nullptr;
    }
    const char *path = address + strlen(UNIX_SOCKET_PREFIX);
    return path[0] != '\0' && path[strspn(path, "0123456789")] == '\0' ? nullptr : path;
}

/* Errors: Q_INVALID if PATH is empty, or too long for a socket. */
[[nodiscard]] int unix_socket_address(const char *path, struct sockaddr_un *ret_address, struct error *e);

/* The file of a listening socket. A zeroed struct has none. */
struct unix_socket_file {
    struct sockaddr_un address;
    dev_t device;
    ino_t inode;
};

/* Listens at PATH with a non-blocking socket. Its file has MODE whatever the umask is, and never more. A
 * socket at PATH on which nothing listens is replaced. Errors: those of unix_socket_address(); Q_CONFLICT if
 * a process listens there, or PATH is another kind of file; those of error_errno(). */
[[nodiscard]] int unix_socket_listen(const char *path, mode_t mode, struct unix_socket_file *ret_file,
                                     int *ret_fd, struct error *e);
/* Deletes FILE, unless another file has taken its place. Call it before closing the socket. */
void unix_socket_remove(const struct unix_socket_file *file);

#endif
