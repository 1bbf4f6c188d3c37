/* net_tls: TLS 1.3 for the connections of one env_net.
 *
 *     net_tls_begin() --> tls_step_run() ... --> net_tls_identify() --> tls_write(), net_tls_decrypt()
 *
 * Without net_tls_certify(), each node makes its own certificate, which proves nothing. The peer handshake
 * inside TLS (cluster/transport/handshake.h) then proves the peer's identity, and includes the TLS channel
 * binding. Certificates of a CA are checked here, but the peer handshake accepts or refuses them, so that it
 * can tell both sides the reason.
 *
 * Threads: loop only. */
#ifndef QUORATE_ENV_NET_TLS_H
#define QUORATE_ENV_NET_TLS_H

#include "env/tls_step.h"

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

/* Creates the handshake of a new connection, and sets *RET_PROTECTION to what is known before it. Returns
 * NULL if out of memory. */
struct tls_step *net_tls_begin(struct net_tls *t, enum tls_role role, void (*stepped)(void *owner),
                               void *owner, struct env_protection *ret_protection);
/* Completes P after the handshake of S: the channel binding, and the node identity from the peer's
 * certificate or the reason why that is refused. Errors: those of tls_export(). */
[[nodiscard]] int net_tls_identify(struct tls_session *s, struct env_protection *p, struct error *e);

/* Decrypts up to N bytes from IN after the handshake; none if no record is complete. Call it again if
 * *RET_MORE is true. OUT gets bytes that must be sent. Errors: Q_CORRUPT (the bytes were changed in transit),
 * Q_CLOSED (the other side ended the connection, perhaps because it received such bytes). */
[[nodiscard]] int net_tls_decrypt(struct tls_session *s, struct cursor *in, void *to, size_t n, size_t *ret_n,
                                  bool *ret_more, struct buf *out, struct error *e);

#endif
