/* certificates: the certificate, key and CA of the HTTP port, or of the connections between nodes: read from
 * files, replaced when these change, and watched for their expiry.
 *
 * At the start, an expired certificate is used and logged: clients that do not check it, and the other nodes,
 * still get their answers. A reload refuses a certificate that has expired or whose key does not match. It
 * also refuses a node certificate that has another identity (cluster/transport/node_identity.h) or is not
 * signed by the CA that is loaded with it, because the node would be cut off at its next restart. */
#ifndef QUORATE_NODE_CREDENTIALS_CERTIFICATES_H
#define QUORATE_NODE_CREDENTIALS_CERTIFICATES_H

#include "base/env.h"
#include "base/json.h"
#include "base/metrics.h"
#include "base/object.h"
#include "env/tls.h"
#include "node/credentials/reload.h"

enum { CERTIFICATES_WARN_DAYS = 30 };

struct certificates_config {
    /* The I/O interface ENV provides the clock. ENV and the file paths in this struct are not copied, and
     * must outlive the struct certificates. */
    struct env *env;
    const char *certificate, *key; /* paths of the certificate and its key, in PEM */
    /* The path of the CA that signs the certificates of the clients or nodes that connect to this port. If it
     * is "", they are not asked for a certificate. */
    const char *ca;
    bool is_node;   /* true for the peer port, false for the HTTP port */
    bool must_show; /* true if each client must present a TLS certificate */
    /* Called on the loop after a reload. New connections are to use CONTEXT, which is borrowed. */
    void (*changed)(void *ctx, bool is_node, struct tls_context *context);
    void (*log)(void *ctx, const char *line);
    void *ctx;
};

struct certificates {
    OBJECT_MAGIC;
    struct certificates_config config;
    struct tls_context *context; /* the current TLS context; replaced before the callback CHANGED runs */
    struct tls_chain_end end;    /* of CONTEXT */
    uint64_t told_ms;            /* time of the last warning about expiry; 0: none yet */
    struct metric metric;
    /* Why the last reload refused the certificate files; "" if the files on disk are in use. */
    char error[ERROR_TEXT_MAX];
    /* The node identity in the certificate, "quorate://CLUSTER/ID". It is set only for the peer port. */
    char identity[ENV_IDENTITY_MAX];
};

/* Loads the certificate, key and CA that CONFIG names. Errors: Q_INVALID, Q_DENIED (other users can read the
 * key), Q_IO, Q_NOMEM; the error text names the file. */
[[nodiscard]] int certificates_new(const struct certificates_config *config,
                                   struct certificates **ret_certificates, struct error *e);
/* Checks that the files of CONFIG can be read and used. Only the paths and IS_NODE need to be set. Errors: as
 * certificates_new(). */
[[nodiscard]] int certificates_check(const struct certificates_config *config, struct error *e);
/* Frees the certificates. Call it only after the env has closed: until then a thread of the env may read C. C
 * may be NULL. */
void certificates_free(struct certificates *c);
void certificates_watch(struct certificates *c, struct reload *reload);
/* Call it regularly. Logs once a day if the certificate expires soon or has expired. Accepts NULL. */
void certificates_tick(struct certificates *c);

/* Appends the object "certificate" or "node_certificate" to J, with the certificate's path, its expiry time,
 * and the error of the last reload. Appends nothing if C is NULL. */
void certificates_put_status(const struct certificates *c, struct json *j);

#endif
