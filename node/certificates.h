/* certificates: the certificate, key and CA of the HTTP port, or of the connections between nodes: read from
 * files, replaced when these change, and watched for their expiry.
 *
 * At the start, an expired certificate is used and logged: clients that do not check it, and the other nodes,
 * still get their answers. A reload refuses a set that has expired or whose key does not match. It also
 * refuses a node certificate that has another identity (cluster/transport/node_identity.h) or is not signed
 * by the set's own CA, because the node would be cut off at its next restart. */
#ifndef QUORATE_NODE_CERTIFICATES_H
#define QUORATE_NODE_CERTIFICATES_H

#include "base/env.h"
#include "base/metrics.h"
#include "base/object.h"
#include "env/tls.h"
#include "node/reload.h"
#include "storage/command/json.h"

enum { CERTIFICATES_WARN_DAYS = 30 };

struct certificates_config {
    struct env *env;               /* for the time of day; kept, as are the files' names */
    const char *certificate, *key; /* PEM files */
    const char *ca;                /* signs the clients' certificates; "": these are not asked for */
    bool is_node;                  /* of the connections between nodes, whose certificates CA signs */
    bool must_show;                /* each client needs a certificate */
    /* On the loop: new clients get CONTEXT, which is borrowed. */
    void (*changed)(void *ctx, bool is_node, struct tls_context *context);
    void (*log)(void *ctx, const char *line);
    void *ctx;
};

struct certificates {
    OBJECT_MAGIC;
    struct certificates_config config;
    struct tls_context *context; /* replaced before CHANGED */
    uint64_t told_ms;            /* when the coming end was logged; 0: it was not */
    struct metric metric;
    char error[ERROR_TEXT_MAX]; /* why the files, as they are now, are of no use; "": they are in force */
    char identity[ENV_IDENTITY_MAX]; /* IS_NODE: the subject of the certificate, as in "quorate://CLUSTER/ID"
                                      */
};

/* Reads the files. Errors: Q_INVALID, Q_DENIED: others can read the key, Q_IO, Q_NOMEM; the text names the
 * file. */
int certificates_new(const struct certificates_config *config, struct certificates **ret_certificates,
                     struct error *e);
/* Whether they can be read and used: only the files of CONFIG and IS_NODE count. Errors: as above. */
int certificates_check(const struct certificates_config *config, struct error *e);
/* A thread of the env may still read them until the env has closed. NULL is fine. */
void certificates_free(struct certificates *c);
void certificates_watch(struct certificates *c, struct reload *reload);
/* Call it now and then: logs once a day that they expire soon. */
void certificates_tick(struct certificates *c);

/* The time of expiry, and what is wrong with the files, as a key "certificate" or "node_certificate" with an
 * object. */
void certificates_put_status(const struct certificates *c, struct json *j);

#endif
