#include "node/credentials/node_credentials.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "backup/s3/credentials.h"
#include "cluster/transport/node_identity.h"
#include "http/access/accounts.h"

static const char *option(const struct node_credentials *c, enum option which)
{
    return options_text(c->config.options, which);
}

/* ---- accounts ---- */

static int read_accounts(void *ctx, void **ret_accounts, struct error *e)
{
    const struct node_credentials *c = ctx;
    struct accounts *accounts;

    TRY(accounts_read(option(c, OPTION_auth), &accounts, e));
    if (accounts->has_certificates && option(c, OPTION_http_ca_cert)[0] == '\0') {
        accounts_release(accounts);
        return error_set(
            e, Q_INVALID,
            "%s: accounts with \"certificate\" need the option http-ca-cert, the CA that signs these",
            option(c, OPTION_auth));
    }
    *ret_accounts = accounts;
    return 0;
}

static void take_accounts(void *ctx, void *accounts)
{
    const struct node_credentials *c = ctx;

    c->config.accounts_changed(c->config.ctx, accounts);
}

static void drop_accounts(void *accounts)
{
    accounts_release(accounts);
}

static int open_accounts(struct node_credentials *c, struct error *e)
{
    const struct reload_set set = {
        .name = "accounts",
        .path = {option(c, OPTION_auth)},
        .read = read_accounts,
        .take = take_accounts,
        .drop = drop_accounts,
        .ctx = c,
    };
    void *accounts = NULL;

    if (set.path[0][0] != '\0') {
        reload_add(c->reload, &set);
        c->has_reloads = true;
        TRY(read_accounts(c, &accounts, e));
        take_accounts(c, accounts);
    }
    return 0;
}

/* ---- certificates ---- */

static int open_certificates(struct node_credentials *c, bool is_node, struct certificates **ret_certificates,
                             struct error *e)
{
    const struct certificates_config config = {
        .env = c->config.env,
        .certificate = option(c, is_node ? OPTION_node_cert : OPTION_http_cert),
        .key = option(c, is_node ? OPTION_node_key : OPTION_http_key),
        .ca = option(c, is_node ? OPTION_node_ca_cert : OPTION_http_ca_cert),
        .is_node = is_node,
        .must_show = options_number(c->config.options, OPTION_http_verify_client) != 0,
        .changed = c->config.certificate_changed,
        .log = c->config.log,
        .ctx = c->config.ctx,
    };

    if (config.certificate[0] != '\0') {
        TRY(certificates_new(&config, ret_certificates, e));
        metrics_register(c->config.metrics, &(*ret_certificates)->metric, 1);
        certificates_watch(*ret_certificates, c->reload);
        c->has_reloads = true;
    }
    return 0;
}

int node_credentials_check_id(struct node_credentials *c, struct error *e)
{
    uint64_t *id = &c->config.settings->replica.id;
    struct node_identity identity;

    if (c->peers == NULL || !node_identity_read(c->peers->identity, &identity)) {
        return 0;
    }
    if (*id == 0 && c->config.settings->replaces == identity.id) {
        return error_set(e, Q_INVALID,
                         "%s is the certificate of node %" PRIu64
                         ", which this machine replaces: it needs one for a new id (quorate setup DIR "
                         "--replace NAME makes it)",
                         option(c, OPTION_node_cert), identity.id);
    }
    if (*id == 0) {
        *id = identity.id;
    }
    return *id == identity.id
               ? 0
               : error_set(e, Q_INVALID,
                           "%s is the certificate of node %" PRIu64 " (%s), but this is node %" PRIu64,
                           option(c, OPTION_node_cert), identity.id, c->peers->identity, *id);
}

/* ---- the secrets of the cluster ---- */

static int read_secrets(void *ctx, void **ret_secrets, struct error *e)
{
    const struct node_credentials *c = ctx;
    struct peers_secrets *secrets = malloc(sizeof *secrets);
    int rv = secrets != NULL ? settings_secrets(c->config.options, secrets, e)
                             : error_set(e, Q_NOMEM, "out of memory for the secrets");

    if (rv != 0) {
        free(secrets);
        return rv;
    }
    *ret_secrets = secrets;
    return 0;
}

static void drop_secrets(void *secrets)
{
    explicit_bzero(secrets, sizeof(struct peers_secrets));
    free(secrets);
}

static void take_secrets(void *ctx, void *secrets)
{
    const struct node_credentials *c = ctx;

    c->config.settings->secrets = *(const struct peers_secrets *)secrets;
    drop_secrets(secrets);
    if (c->config.settings->secrets.count > 0) {
        c->config.secrets_changed(c->config.ctx);
    }
}

/* Watches the secret files only if the option secret-file-2 is set. Without that option, an operator may
 * replace secret-file long before the restart that should use the new secret. */
static void watch_secrets(struct node_credentials *c)
{
    const char *first = option(c, OPTION_secret_file);
    const struct reload_set set = {
        .name = "secrets",
        .path = {option(c, OPTION_secret_file_2), first[0] != '\0' ? first : NULL},
        .read = read_secrets,
        .take = take_secrets,
        .drop = drop_secrets,
        .ctx = c,
    };
    void *secrets;

    if (set.path[0][0] != '\0') {
        reload_add(c->reload, &set);
        c->has_reloads = true;
        /* The files may have changed before the node began to watch them. */
        if (read_secrets(c, &secrets, NULL) == 0) {
            take_secrets(c, secrets);
        }
    }
}

/* ---- the keys of an object store ---- */

static int check_store_keys(void *ctx, void **ret_content, struct error *e)
{
    struct credentials credentials;
    int rv = credentials_read(option(ctx, OPTION_backup_credentials), &credentials, e);

    explicit_bzero(&credentials, sizeof credentials);
    *ret_content = ctx;
    return rv;
}

/* Only logs when the file becomes invalid. The clients of the object store read it themselves, and keep their
 * previous keys in that case. */
static void watch_store_keys(struct node_credentials *c)
{
    const char *file = option(c, OPTION_backup_credentials);
    const struct reload_set set = {
        .name = "backup-credentials", .path = {file}, .read = check_store_keys, .ctx = c};

    if (options_number(c->config.options, OPTION_backup_every) > 0 && file[0] != '\0' &&
        !credentials_is_role(file)) {
        reload_add(c->reload, &set);
    }
}

/* ---- all of them ---- */

int node_credentials_open(struct node_credentials *c, const struct node_credentials_config *config,
                          struct error *e)
{
    c->config = *config;
    c->reload = reload_new(config->env, config->log, config->ctx);
    if (c->reload == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a timer");
    }
    TRY(open_accounts(c, e));
    if (option(c, OPTION_http)[0] != '\0') {
        TRY(open_certificates(c, false, &c->http, e));
    }
    return open_certificates(c, true, &c->peers, e);
}

void node_credentials_start(struct node_credentials *c)
{
    watch_store_keys(c);
    watch_secrets(c);
}

void node_credentials_stop(struct node_credentials *c)
{
    reload_free(c->reload);
    c->reload = NULL;
}

void node_credentials_close(struct node_credentials *c)
{
    assert(c->reload == NULL);
    certificates_free(c->http);
    certificates_free(c->peers);
}

bool node_credentials_ask_reload(struct node_credentials *c)
{
    c->reload_asked = c->has_reloads;
    return c->has_reloads;
}

void node_credentials_tick(struct node_credentials *c)
{
    if (atomic_exchange(&c->reload_asked, false) && c->reload != NULL) {
        reload_now(c->reload);
    }
    certificates_tick(c->http);
    certificates_tick(c->peers);
}

void node_credentials_put_status(const struct node_credentials *c, struct json *j)
{
    const struct peers_secrets *secrets = &c->config.settings->secrets;
    char id[SECRET_ID_MAX];

    certificates_put_status(c->http, j);
    certificates_put_status(c->peers, j);
    js_put_array(j, "secrets");
    for (unsigned i = 0; i < secrets->count; i++) {
        secret_id(&secrets->secret[i], id);
        js_string(j, id);
    }
    js_end_array(j);
}
