/* env_listener: a listening TCP socket that turns accepted sockets into connections of env_net.
 *
 * If it cannot accept a connection for lack of descriptors or memory, it pauses for LISTENER_PAUSE_MS: the
 * socket stays readable, so an immediate retry would spin. Connections wait in the kernel's backlog
 * meanwhile. */
#ifndef QUORATE_ENV_ENV_LISTENER_H
#define QUORATE_ENV_ENV_LISTENER_H

#include "env/env_net.h"

enum {
    LISTENER_BACKLOG = 1024,
    LISTENER_PAUSE_MS = 100,
    LISTENER_BURST = 32, /* maximum number of connections accepted in one event loop iteration */
    LISTENER_CHECK_MAX = 4,
};

struct env_listener {
    OBJECT_MAGIC;
    struct env_net *net;
    struct list link; /* entry in the owner's list of listeners */
    int fd;           /* the listening socket; -1 once the listener is stopped */
    uv_poll_t readable;
    uv_timer_t pause;
    unsigned handles; /* This many of the listener's two libuv handles are not closed yet. */
    void (*accepted)(void *owner, struct env_conn *);
    void *owner;
};

/* As env_ops.listen; blocks for the resolver if ADDRESS is a name. Errors: those of address_parse(),
 * Q_NOT_FOUND for a name without address, Q_CONFLICT when the address is in use, Q_IO, Q_NOMEM. */
[[nodiscard]] int env_listener_new(struct env_net *net, const char *address,
                                   void (*accepted)(void *owner, struct env_conn *), void *owner,
                                   struct env_listener **ret_listener, struct error *e);
/* Checks that it is possible to listen on all COUNT addresses at once, and closes the sockets again. Skips
 * empty addresses, and also accepts "unix:PATH". Errors: as env_listener_new() and unix_socket_listen(). */
[[nodiscard]] int env_listener_check(const char *const *addresses, unsigned count, struct error *e);
/* Closes the socket at once, so that nothing is accepted any more. May be called twice. */
void env_listener_stop(struct env_listener *l);
/* Stops the listener, removes it from its owner's list, and frees it. L may be NULL. */
void env_listener_free(struct env_listener *l);

#endif
