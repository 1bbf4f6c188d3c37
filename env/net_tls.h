/* net_tls: TLS 1.3 for the connections of one env_net. The handshake, which costs up to a millisecond of
 * processor time, runs on a thread of its own, so that heartbeats do not wait for it.
 *
 *     net_tls_begin() --> net_tls_shake() --> stepped(): more input wanted --> net_tls_shake() ...
 *                                             stepped(): open --> tls_write(), net_tls_decrypt()
 *
 * Without net_tls_certify(), each node makes its own certificate, which proves nothing. The peer handshake
 * inside TLS (cluster/transport/handshake.h) then proves the peer's identity, and includes the TLS channel
 * binding. Certificates of a CA are checked here, but the peer handshake accepts or refuses them, so that it
 * can tell both sides the reason.
 *
 * Threads: loop only. */
#ifndef QUORATE_ENV_NET_TLS_H
#define QUORATE_ENV_NET_TLS_H

#include "base/env.h"
#include "env/tls.h"

/* The index of the worker thread that is dedicated to TLS handshakes. */
enum { NET_TLS_THREAD = ENV_THREADS };

/* The TLS state that the connections of one env_net share. */
struct net_tls {
    struct env *env;
    /* The TLS context for new connections; NULL until this struct is initialized. The struct's owner releases
     * it. */
    struct tls_context *context;
    /* IDENTITY is the "quorate://CLUSTER/ID" in this node's certificate, or "" if the certificate is
     * self-signed. */
    char identity[ENV_IDENTITY_MAX];
};

/* Initializes T with a new self-signed certificate. Errors: Q_NOMEM. */
[[nodiscard]] int net_tls_open(struct net_tls *t, struct env *env, struct error *e);
/* Makes later handshakes present the certificate of CONTEXT, and takes a reference to CONTEXT. CONTEXT must
 * use TLS_VERIFY_NOTED, and its certificate must have an alternative name "URI:quorate://...". */
void net_tls_certify(struct net_tls *t, struct tls_context *context);

/* Called when the TLS handshake step that net_tls_shake() started is done. RESULT is that of tls_handshake().
 * OUT must be sent to the other side, even after a failure. */
typedef void net_tls_stepped(void *owner, enum tls_result result, struct buf *out, const struct error *why);

/* The TLS state of one connection. */
struct net_tls_conn {
    OBJECT_MAGIC;
    struct env_work step;
    struct net_tls *net;
    /* The TLS thread owns the session while it runs a step of the handshake. */
    struct tls_session *session;
    net_tls_stepped *stepped;
    void *owner;
    bool stepping, ended;
    struct buf in, out; /* input and output of a handshake step */
    /* The handshake step has consumed this many input bytes. After the handshake, the rest of the input is
     * application data. */
    size_t taken;
    enum tls_result result;
    struct error why;
    struct env_protection protection; /* how the connection is protected; valid after the handshake */
};

/* Creates the TLS state of a new connection. Returns NULL if out of memory. */
struct net_tls_conn *net_tls_begin(struct net_tls *t, enum tls_role role, net_tls_stepped *stepped,
                                   void *owner);
/* Frees a connection's TLS state C, which may be NULL. This is safe even while the TLS thread runs a
 * handshake step; the callback STEPPED is not called any more. */
void net_tls_end(struct net_tls_conn *c);
/* Starts the next step of the TLS handshake, with a copy of the N received bytes at P; a client's first call
 * passes none. Do not call it again until the callback STEPPED has run. */
void net_tls_shake(struct net_tls_conn *c, const void *p, size_t n);

/* Decrypts up to N bytes from IN after the handshake; none if no record is complete. Call it again if
 * *RET_MORE is true. OUT gets bytes that must be sent. Errors: Q_CORRUPT (the bytes were changed in transit),
 * Q_CLOSED (the other side ended the connection, perhaps because it received such bytes). */
[[nodiscard]] int net_tls_decrypt(struct net_tls_conn *c, struct cursor *in, void *to, size_t n,
                                  size_t *ret_n, bool *ret_more, struct buf *out, struct error *e);

#endif
