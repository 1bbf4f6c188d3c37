#include "env/env_listener.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "env/address.h"
#include "env/unix_socket.h"

enum { LISTENER_MAGIC = 0x115e0001 };

static void on_readable(uv_poll_t *readable, int status, int events);

static void on_pause_over(uv_timer_t *pause)
{
    struct env_listener *l = CAST(struct env_listener, pause->data, LISTENER_MAGIC);

    uv_poll_start(&l->readable, UV_READABLE, on_readable);
}

/* True for errors of accept() that concern only one lost connection, and not the listener. */
static bool is_of_the_connection(int errno_value)
{
    switch (errno_value) {
    case ECONNABORTED:
    case EINTR:
    case EPROTO:
    case ENOPROTOOPT:
    case EHOSTDOWN:
    case EHOSTUNREACH:
    case ENETDOWN:
    case ENETUNREACH:
    case ENONET: return true;
    }
    return false;
}

static void on_readable(uv_poll_t *readable, int status, UNUSED int events)
{
    struct env_listener *l = CAST(struct env_listener, readable->data, LISTENER_MAGIC);

    (void)status; /* if polling failed, accept4() reports the socket's error */
    for (int i = 0; i < LISTENER_BURST && l->fd >= 0; i++) {
        struct env_conn *c;
        int fd = descriptor_above(accept4(l->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK));

        if (fd < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) {
            return;
        }
        if (fd < 0 && (is_of_the_connection(errno) || env_disk_wait(l->net->disk, errno))) {
            continue;
        }
        if (fd < 0 || (c = env_net_adopt(l->net, fd)) == NULL) {
            uv_poll_stop(&l->readable);
            uv_timer_start(&l->pause, on_pause_over, LISTENER_PAUSE_MS, 0);
            return;
        }
        l->accepted(l->owner, c);
        /* The accept callback must have accepted or closed the connection. Checking that is safe, because a
         * closed connection is freed only later. */
        assert(!env_net_is_new(c));
    }
}

static void close_listener(int fd)
{
    descriptor_forget(fd);
    close(fd);
}

static int listen_on(const struct addrinfo *a, const char *text, int *ret_fd, struct error *e)
{
    const int on = 1;
    int fd =
        descriptor_above(socket(a->ai_family, a->ai_socktype | SOCK_CLOEXEC | SOCK_NONBLOCK, a->ai_protocol));
    int rv;

    if (fd < 0) {
        return error_errno(e, errno, "cannot make a socket for %s", text);
    }
    descriptor_close_on_fork(fd);
    /* Set SO_REUSEADDR, because connections from before a restart may still be in TIME_WAIT. */
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(fd, a->ai_addr, a->ai_addrlen) != 0 || listen(fd, LISTENER_BACKLOG) != 0) {
        rv = errno == EADDRINUSE ? error_set(e, Q_CONFLICT, "cannot listen on %s: it is in use", text)
                                 : error_errno(e, errno, "cannot listen on %s", text);
        close_listener(fd);
        return rv;
    }
    *ret_fd = fd;
    return 0;
}

/* Resolves TEXT, and listens on the first of its addresses that works. */
static int open_socket(const char *text, int *ret_fd, struct error *e)
{
    const struct addrinfo hints = {
        .ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE | AI_NUMERICSERV};
    struct addrinfo *found = NULL;
    struct address address;
    char port[8];

    if (address_parse(text, &address, e) != 0) {
        return error_wrap(e, "cannot listen");
    }
    snprintf(port, sizeof port, "%u", address.port);
    int rc = getaddrinfo(address.host, port, &hints, &found);
    if (rc != 0) {
        return error_set(e, Q_NOT_FOUND, "cannot find the address of %s: %s", text, gai_strerror(rc));
    }
    int rv = Q_NOT_FOUND;
    for (struct addrinfo *i = found; i != NULL && rv != 0; i = i->ai_next) {
        rv = listen_on(i, text, ret_fd, e);
    }
    freeaddrinfo(found);
    return rv;
}

static int check_unix_socket(const char *path, struct error *e)
{
    struct unix_socket_file file;
    int fd;

    TRY(unix_socket_listen(path, 0600, &file, &fd, e));
    unix_socket_remove(&file);
    close(fd);
    return 0;
}

int env_listener_check(const char *const *addresses, unsigned count, struct error *e)
{
    int fds[LISTENER_CHECK_MAX], rv = 0;
    unsigned n = 0;

    assert(count <= LISTENER_CHECK_MAX);
    for (unsigned i = 0; i < count && rv == 0; i++) {
        if (unix_socket_path(addresses[i]) != NULL) {
            rv = check_unix_socket(unix_socket_path(addresses[i]), e);
        } else if (addresses[i][0] != '\0') {
            rv = open_socket(addresses[i], &fds[n], e);
            n += rv == 0;
        }
    }
    while (n > 0) {
        close_listener(fds[--n]);
    }
    return rv;
}

int env_listener_new(struct env_net *net, const char *address,
                     void (*accepted)(void *owner, struct env_conn *), void *owner,
                     struct env_listener **ret_listener, struct error *e)
{
    struct env_listener *l = calloc(1, sizeof *l);

    if (l == NULL) {
        return error_set(e, Q_NOMEM, "cannot listen on %s: out of memory", address);
    }
    int rv = open_socket(address, &l->fd, e);
    if (rv != 0) {
        free(l);
        return rv;
    }
    int rc = uv_poll_init(net->loop, &l->readable, l->fd);
    if (rc != 0) {
        rv = error_errno(e, -rc, "cannot listen on %s", address);
        close_listener(l->fd);
        free(l);
        return rv;
    }
    uv_timer_init(net->loop, &l->pause);
    l->magic = LISTENER_MAGIC;
    l->net = net;
    l->handles = 2;
    l->accepted = accepted;
    l->owner = owner;
    list_init(&l->link);
    l->readable.data = l->pause.data = l;
    uv_poll_start(&l->readable, UV_READABLE, on_readable);
    *ret_listener = l;
    return 0;
}

static void on_handle_closed(uv_handle_t *handle)
{
    struct env_listener *l = CAST(struct env_listener, handle->data, LISTENER_MAGIC);

    if (--l->handles == 0) {
        l->magic = 0;
        free(l);
    }
}

void env_listener_stop(struct env_listener *l)
{
    assert(l->magic == LISTENER_MAGIC);
    if (l->fd < 0) {
        return;
    }
    uv_timer_stop(&l->pause);
    /* Close the listening socket's libuv poll handle now, instead of only stopping it. A later close would
     * remove the descriptor's number from the loop's poll set, when that number may belong to another
     * socket. */
    uv_close((uv_handle_t *)&l->readable, on_handle_closed);
    /* close() alone would leave the port open if a forked child has inherited the socket. */
    (void)shutdown(l->fd, SHUT_RDWR);
    close_listener(l->fd);
    l->fd = -1;
}

void env_listener_free(struct env_listener *l)
{
    if (l != NULL) {
        list_remove(&l->link);
        env_listener_stop(l);
        uv_close((uv_handle_t *)&l->pause, on_handle_closed);
    }
}
