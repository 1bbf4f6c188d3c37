/* node_credentials: the certificates, accounts and secrets that the options of a node name. It reads them at
 * the start, and passes new ones to the node when their files change.
 *
 * Threads: loop only, unless a function says otherwise. */
#ifndef QUORATE_NODE_CREDENTIALS_NODE_CREDENTIALS_H
#define QUORATE_NODE_CREDENTIALS_NODE_CREDENTIALS_H

#include <stdatomic.h>

#include "node/credentials/certificates.h"
#include "node/options/settings.h"

struct accounts;

struct node_credentials_config {
    struct env *env;
    const struct options *options;
    /* Gets the node id of the certificate if it has none, and each reloaded set of secrets. */
    struct settings *settings;
    struct metrics *metrics;
    /* These are called after a reload. CONTEXT is borrowed, ACCOUNTS are given, and secrets are in SETTINGS.
     */
    void (*certificate_changed)(void *ctx, bool is_node, struct tls_context *context);
    void (*accounts_changed)(void *ctx, struct accounts *accounts);
    void (*secrets_changed)(void *ctx);
    void (*log)(void *ctx, const char *line);
    void *ctx;
};

/* The owner zeroes this struct, and may read its fields. */
struct node_credentials {
    struct node_credentials_config config;
    struct reload *reload; /* other modules may add their files, and then set HAS_RELOADS */
    bool has_reloads;      /* final once the node has started */
    atomic_bool reload_asked;
    /* NULL without a configured certificate. The HTTP port then uses no TLS, and the peer port uses a
     * self-signed certificate. */
    struct certificates *http, *peers;
};

/* Reads the accounts, which it passes to the callback, and the certificates. Call it before the node contacts
 * its peers, because a member whose client port cannot open is of no use to them. Errors: those of
 * accounts_read() and certificates_new(). */
[[nodiscard]] int node_credentials_open(struct node_credentials *c,
                                        const struct node_credentials_config *config, struct error *e);
/* Checks that the certificate for the peer port names this node. A node without an id adopts the id in the
 * certificate. Errors: Q_INVALID. */
[[nodiscard]] int node_credentials_check_id(struct node_credentials *c, struct error *e);
/* Begins to watch the files that only a running node uses: the secrets, and the keys of an object store. */
void node_credentials_start(struct node_credentials *c);
/* Stops the reloads. C may be half open. */
void node_credentials_stop(struct node_credentials *c);
/* Call it after the env has closed. Any thread. */
void node_credentials_close(struct node_credentials *c);

/* Schedules a reload of all files for the next tick. False if there are none. Any thread. */
bool node_credentials_ask_reload(struct node_credentials *c);
void node_credentials_tick(struct node_credentials *c);
/* Appends the certificates and the ids of the secrets to the open object of J. */
void node_credentials_put_status(const struct node_credentials *c, struct json *j);

#endif
