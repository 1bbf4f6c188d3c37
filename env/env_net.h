/* env_net: TCP connections, either outgoing or adopted from a listener. It does not interpret the bytes, and
 * limits neither the number of connections nor their unsent bytes; the caller does that (env_unsent()).
 *
 *     env_net_connect() --> CONNECTING --> OPEN --> CLOSING --> CLOSED (freed)
 *                             |  ^ |                  ^
 *     env_net_adopt() --> NEW |  +-+ next address     |   env_conn_close(), or anything that fails
 *                          |  +-----------------------+
 *                          +--> OPEN by env_net_accept()
 *
 * CONNECTING resolves the name (never on the loop thread) and tries its addresses in turn, at most
 * NAMES_ADDRESSES_MAX. If the lookup takes longer than NET_NAME_MS, the addresses of an earlier lookup are
 * tried, if there are any. The connect timeout applies once to the lookup, and once to all addresses, which
 * share it equally. Sends are queued meanwhile. In CLOSING the only remaining callback is closed(). A local
 * close overrides a failure that was not reported yet, so WHY is then NULL.
 *
 * Connections may use TLS (net_tls.h). An outgoing connection does the handshake in CONNECTING. On an adopted
 * one, the first received byte tells TLS from plain, and sends are queued until then. The owner must refuse
 * a plain one (env_net_protection()); it gets the bytes so that it can tell the sender why.
 *
 * Reads of all connections share one buffer of NET_READ_MAX bytes. A send on an idle connection goes to the
 * kernel at once; further sends in the same loop iteration go out together, after it. */
#ifndef QUORATE_ENV_ENV_NET_H
#define QUORATE_ENV_ENV_NET_H

#include <stdint.h>
#include <uv.h>

#include "base/env.h"
#include "base/object.h"
#include "env/env_disk.h"
#include "env/env_names.h"
#include "env/net_tls.h"

enum {
    NET_READ_MAX = 64 * 1024,
    NET_NAME_MS = 250,
    NET_WRITE_CHUNKS = 64,       /* most sends that are combined into one system call */
    NET_SEALED_MAX = 128 * 1024, /* maximum number of bytes that TLS encrypts for one socket write */
    /* TCP keepalive settings: a connection whose peer does not respond is closed after about half a
     * minute. */
    NET_KEEPALIVE_IDLE_S = 15,
    NET_KEEPALIVE_INTERVAL_S = 5,
    NET_KEEPALIVE_PROBES = 3,
};

struct env_net {
    /* The caller sets the fields of this first group, and initializes the connection list CONNS as empty. */
    uv_loop_t *loop;
    /* Connections take spare file descriptors from this object, and use its env to run TLS handshakes on a
     * thread. */
    struct env_disk *disk;
    unsigned connect_timeout_ms;
    bool encrypts;
    void (*settled)(void *owner); /* called on the loop whenever the last connection has closed */
    void *owner;
    struct list conns;
    /* The remaining fields are private. */
    struct env_names *names;
    bool shut;
    struct net_tls tls;
    char read_buffer[NET_READ_MAX], plain_buffer[NET_READ_MAX];
};

/* Opens NET. Call env_net_close() even after a failure. Errors: Q_NOMEM, Q_IO. */
[[nodiscard]] int env_net_open(struct env_net *net, struct error *e);
/* Closes every connection as env_conn_close() does. Later connections fail with Q_CLOSED. */
void env_net_shut(struct env_net *net);
/* Frees the resources of NET. Call it when no connection is left. */
void env_net_close(struct env_net *net);

/* These implement the connection functions of struct env_ops. env_net_connect() returns NULL if out of
 * memory. */
struct env_conn *env_net_connect(struct env_net *net, const char *address,
                                 const struct env_conn_callbacks *callbacks, void *owner);
void env_net_accept(struct env_conn *c, const struct env_conn_callbacks *callbacks, void *owner);
void env_net_send(struct env_conn *c, uint8_t *bytes, size_t n);
size_t env_net_unsent(struct env_conn *c);
void env_net_conn_close(struct env_conn *c);
void env_net_peer(struct env_conn *c, char *p, size_t n);
void env_net_protection(struct env_conn *c, struct env_protection *ret_protection);

/* Creates a connection in the state NEW, which takes ownership of the accepted socket FD. Returns NULL
 * if out of memory, or if libuv refuses the socket. */
struct env_conn *env_net_adopt(struct env_net *net, int fd);
/* True while neither env_net_accept() nor env_net_conn_close() was called for the connection C. */
bool env_net_is_new(const struct env_conn *c);

#endif
