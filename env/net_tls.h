/* net_tls: TLS 1.3 for the connections of one env_net. The handshake, which costs up to a millisecond of
 * processor time, runs on a thread of its own, so that heartbeats do not wait for it.
 *
 *     net_tls_begin() --> net_tls_shake() --> stepped(): more input wanted --> net_tls_shake() ...
 *                                             stepped(): open --> tls_write(), net_tls_decrypt()
 *
 * Without net_tls_certify(), the certificates are made by the nodes themselves and prove nothing. What proves
 * the peer's identity is the handshake inside (cluster/transport/handshake.h), which contains the binding.
 * Certificates of a CA are checked here, and the handshake inside decides: so it can tell both sides why one
 * is not accepted.
 *
 * Threads: loop only. */
#ifndef QUORATE_ENV_NET_TLS_H
#define QUORATE_ENV_NET_TLS_H

#include "base/env.h"
#include "env/tls.h"

/* Where handshakes run: a thread of the env that only they have. */
enum { NET_TLS_THREAD = ENV_THREADS };

/* Of one env_net. */
struct net_tls {
    struct env *env;
    struct tls_context *context;     /* NULL: it is not open; released by the owner */
    char identity[ENV_IDENTITY_MAX]; /* of its certificate; "": it is a self-made one */
};

/* Makes a certificate. Errors: Q_NOMEM. */
int net_tls_open(struct net_tls *t, struct env *env, struct error *e);
/* Handshakes that begin later show the certificate of CONTEXT (kept; with TLS_VERIFY_NOTED), which has a name
 * "URI:quorate://...". */
void net_tls_certify(struct net_tls *t, struct tls_context *context);

/* After net_tls_shake(): RESULT as that of tls_handshake(), and bytes for the other side, also after a
 * failure. */
typedef void net_tls_stepped(void *owner, enum tls_result result, struct buf *out, const struct error *why);

/* The TLS of one connection. */
struct net_tls_conn {
    OBJECT_MAGIC;
    struct env_work step;
    struct net_tls *net;
    struct tls_session *session; /* the thread's while STEPPING */
    net_tls_stepped *stepped;
    void *owner;
    bool stepping, ended;
    struct buf in, out; /* of a step; when the connection is open, IN has the bytes behind the handshake, */
    size_t taken;       /* from here on */
    enum tls_result result;
    struct error why;
    struct env_protection protection; /* of an open one */
};

/* NULL: out of memory. */
struct net_tls_conn *net_tls_begin(struct net_tls *t, enum tls_role role, net_tls_stepped *stepped,
                                   void *owner);
/* At any time: STEPPED does not come any more. NULL is fine. */
void net_tls_end(struct net_tls_conn *c);
/* Gives the N received bytes at P (copied) to the handshake; a client begins with none. Once, until
 * STEPPED. */
void net_tls_shake(struct net_tls_conn *c, const void *p, size_t n);

/* Of an open one: decrypts from IN up to N bytes, none if no record is complete. *ret_more: call again. OUT
 * gets what must be sent. Errors: Q_CORRUPT (the bytes were changed on their way), Q_CLOSED (the other side
 * ended the connection, perhaps because it received such bytes). */
int net_tls_decrypt(struct net_tls_conn *c, struct cursor *in, void *to, size_t n, size_t *ret_n,
                    bool *ret_more, struct buf *out, struct error *e);

#endif
