#include "node/credentials/certificates.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log_line.h"
#include "base/object.h"
#include "base/shorten.h"
#include "cluster/transport/node_identity.h"
#include "env/text_file.h"

enum {
    CERTIFICATES_MAGIC = 0x43455254,
    FILE_MAX = 4 * 1024 * 1024,
    DAY_S = 24 * 3600,
    DAY_MS = DAY_S * 1000
};

static int read_file(const char *path, bool is_key, struct buf *text, struct error *e)
{
    size_t skip;

    TRY(text_file_read(path, "", is_key ? TEXT_FILE_PRIVATE : TEXT_FILE_ANY, text, e));
    buf_put_u8(text, 0);
    TRY(buf_check(text, path, e));
    TRY(text_file_mark(text->data, text->len - 1, path, &skip, e));
    memmove(text->data, text->data + skip, text->len - skip);
    return 0;
}

static enum tls_verify choose_verification(const struct certificates_config *config)
{
    if (config->is_node) {
        return TLS_VERIFY_NOTED;
    }
    if (config->must_show) {
        return TLS_VERIFY_CA;
    }
    return config->ca[0] != '\0' ? TLS_VERIFY_SHOWN : TLS_VERIFY_NOTHING;
}

/* Reads the files of CONFIG, and creates a TLS context from them. Any thread. */
static int make_context(const struct certificates_config *config, struct tls_context **ret_context,
                        struct error *e)
{
    const char *const files[] = {config->certificate, config->key, config->ca};
    enum { CERTIFICATE, KEY, CA, FILES };
    bool has_ca = config->ca[0] != '\0';
    struct buf text[FILES];
    int rv = 0;

    for (unsigned i = 0; i < FILES; i++) {
        buf_init(&text[i], FILE_MAX);
        if (rv == 0 && files[i][0] != '\0') {
            rv = read_file(files[i], i == KEY, &text[i], e);
        }
    }
    if (rv == 0) {
        struct tls_config tls = {
            .certificate = (const char *)text[CERTIFICATE].data,
            .key = (const char *)text[KEY].data,
            .ca = (const char *)text[CA].data,
            .verify = choose_verification(config),
            .only_13 = config->is_node,
            .keep_buffers = config->is_node,
            .resume = !config->is_node,
        };
        if (tls_context_new(&tls, ret_context, e) != 0) {
            rv =
                error_wrap(e, "%s, %s%s%s", config->certificate, config->key, has_ca ? ", " : "", config->ca);
        }
    }
    for (unsigned i = 0; i < FILES; i++) {
        buf_wipe(&text[i]);
    }
    return rv;
}

/* Reads the node identity (quorate://CLUSTER/ID) from the certificate of CONTEXT. Any thread. */
static int read_identity(const struct certificates_config *config, const struct tls_context *context,
                         char ret_identity[ENV_IDENTITY_MAX], struct error *e)
{
    static const char prefix[] = "URI:";
    struct node_identity identity;
    struct tls_name name;

    if (!tls_context_find(context, "URI:" NODE_IDENTITY_PREFIX, &name) ||
        strlen(name.text) >= ENV_IDENTITY_MAX ||
        !node_identity_read(name.text + sizeof prefix - 1, &identity)) {
        return error_set(e, Q_INVALID,
                         "%s is the certificate of no node: it needs the subject alternative name "
                         "URI:quorate://CLUSTER/ID, with the id of this node",
                         config->certificate);
    }
    snprintf(ret_identity, ENV_IDENTITY_MAX, "%.*s", ENV_IDENTITY_MAX - 1, name.text + sizeof prefix - 1);
    return 0;
}

/* Checks that other nodes accept the certificate of CONTEXT, assuming that they have the same CA. Any
 * thread. */
static int check_accepted(const struct certificates *c, const struct tls_context *context, int64_t now,
                          struct error *e)
{
    return tls_context_check(context, now, e) == 0
               ? 0
               : error_wrap(e, "with the CA certificates in %s, other nodes refuse %s", c->config.ca,
                            c->config.certificate);
}

/* Checks that a new certificate has this node's identity, and that other nodes accept it. */
static int check_node(const struct certificates *c, const struct tls_context *context, int64_t now,
                      struct error *e)
{
    char identity[ENV_IDENTITY_MAX];
    TRY(read_identity(&c->config, context, identity, e));
    return strcmp(identity, c->identity) == 0 ? check_accepted(c, context, now, e)
                                              : error_set(e, Q_MISMATCH, "%s is for %s, but this node is %s",
                                                          c->config.certificate, identity, c->identity);
}

static void certificates_tell(struct certificates *c, int64_t seconds)
{
    if (seconds <= 0) {
        log_line(c->config.log, c->config.ctx, "certificate_expired file=\"%s\" ca=\"%s\"",
                 c->config.certificate, c->end.issuer);
    } else {
        log_line(c->config.log, c->config.ctx, "certificate_expires file=\"%s\" days=%" PRId64 " ca=\"%s\"",
                 c->config.certificate, seconds / DAY_S, c->end.issuer);
    }
}

void certificates_tick(struct certificates *c)
{
    if (c == NULL) {
        return;
    }
    uint64_t now = env_now_ms(c->config.env);
    int64_t seconds = c->end.expires - (int64_t)(env_wall_ms(c->config.env) / 1000);

    if (seconds < (int64_t)CERTIFICATES_WARN_DAYS * DAY_S &&
        (c->told_ms == 0 || now >= c->told_ms + DAY_MS)) {
        c->told_ms = now > 0 ? now : 1;
        certificates_tell(c, seconds);
    }
}

static void begin_to_use(struct certificates *c)
{
    tls_context_chain_end(c->context, (int64_t)(env_wall_ms(c->config.env) / 1000), &c->end);
    metric_set(&c->metric, c->end.expires);
    c->told_ms = 0;
    certificates_tick(c);
}

/* Reads and checks the files for a reload, on another thread than the loop. */
static int read_again(void *ctx, void **ret_content, struct error *e)
{
    struct certificates *c = CAST(struct certificates, ctx, CERTIFICATES_MAGIC);
    int64_t now = (int64_t)(env_wall_ms(c->config.env) / 1000);
    struct tls_context *context;
    int rv = make_context(&c->config, &context, e);

    if (rv != 0) {
        return rv;
    }
    if (tls_context_expires(context) <= now) {
        rv = error_set(e, Q_INVALID, "%s: the certificate has expired", c->config.certificate);
    } else if (tls_context_begins(context) > now) {
        rv = error_set(e, Q_INVALID, "%s: the certificate is not valid yet", c->config.certificate);
    } else if (!c->config.is_node || (rv = check_node(c, context, now, e)) == 0) {
        *ret_content = context;
        return 0;
    }
    tls_context_release(context);
    return rv;
}

static void certificates_take(void *ctx, void *content)
{
    struct certificates *c = CAST(struct certificates, ctx, CERTIFICATES_MAGIC);

    tls_context_release(c->context);
    c->context = content;
    begin_to_use(c);
    c->config.changed(c->config.ctx, c->config.is_node, c->context);
}

static void certificates_drop(void *content)
{
    tls_context_release(content);
}

void certificates_watch(struct certificates *c, struct reload *reload)
{
    const struct reload_set set = {
        .name = c->config.is_node ? "node-certificates" : "certificates",
        .path = {c->config.certificate, c->config.key, c->config.ca[0] != '\0' ? c->config.ca : NULL},
        .read = read_again,
        .take = certificates_take,
        .drop = certificates_drop,
        .ctx = c,
        .refusal = c->error,
    };
    reload_add(reload, &set);
}

int certificates_check(const struct certificates_config *config, struct error *e)
{
    char identity[ENV_IDENTITY_MAX];
    struct tls_context *context = NULL;
    int rv = make_context(config, &context, e);

    if (rv == 0 && config->is_node) {
        rv = read_identity(config, context, identity, e);
    }
    tls_context_release(context);
    return rv;
}

int certificates_new(const struct certificates_config *config, struct certificates **ret_certificates,
                     struct error *e)
{
    struct certificates *c = calloc(1, sizeof *c);
    struct error why;
    int64_t now;
    int rv;

    if (c == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the certificates");
    }
    c->magic = CERTIFICATES_MAGIC;
    c->config = *config;
    c->metric = (struct metric){
        .kind = METRIC_GAUGE,
        .name = "quorate_certificate_expires_timestamp_seconds",
        .labels = config->is_node ? "port=\"peers\"" : NULL,
        .help =
            "Earliest expiry in the HTTPS certificate chain, or with the label port, in the node's chain."};
    rv = make_context(config, &c->context, e);
    if (rv == 0 && config->is_node) {
        rv = read_identity(config, c->context, c->identity, e);
    }
    if (rv != 0) {
        tls_context_release(c->context);
        free(c);
        return rv;
    }
    begin_to_use(c);
    now = (int64_t)(env_wall_ms(config->env) / 1000);
    if (config->is_node && tls_context_expires(c->context) > now &&
        check_accepted(c, c->context, now, &why) != 0) {
        log_line(config->log, config->ctx, "certificate_refused error=\"%s\"", why.text);
        shorten_printf(c->error, sizeof c->error, "%s", why.text);
    }
    *ret_certificates = c;
    return 0;
}

void certificates_free(struct certificates *c)
{
    if (c != NULL) {
        tls_context_release(c->context);
        c->magic = 0;
        free(c);
    }
}

void certificates_put_status(const struct certificates *c, struct json *j)
{
    if (c == NULL) {
        return;
    }
    js_put_object(j, c->config.is_node ? "node_certificate" : "certificate");
    js_put_string(j, "file", c->config.certificate);
    js_put_unsigned(j, "expires_ms", (uint64_t)c->end.expires * 1000);
    js_put_string(j, "expires_with", c->end.issuer);
    js_put_string(j, "error", c->error);
    js_end_object(j);
}
