#include "env/net_tls.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/shorten.h"
#include "env/tls_certificate.h"

enum {
    NET_TLS_CONN_MAGIC = 0x4e544c53,
    /* The maximum bytes of one TLS handshake message plus the data that arrives with it. */
    STEP_MAX = 256 * 1024,
    URI_LENGTH = 4 /* length of the prefix "URI:" */
};

/* The end of the year 9999, which RFC 5280 prescribes for certificates that do not expire. */
constexpr int64_t NO_EXPIRY = 253402300799;

static const char binding_label[] = "EXPORTER-quorate-peers", identity_name[] = "URI:quorate://";

/* ---- code that runs on the TLS handshake thread */

/* Records the node identity from the peer's certificate, or the reason why the certificate is refused. */
static void identify(struct net_tls_conn *c)
{
    struct env_protection *p = &c->protection;
    const char *refusal = tls_peer_refusal(c->session);
    struct tls_name name;

    if (refusal[0] == '\0' && tls_peer_find(c->session, identity_name, &name) &&
        strlen(name.text) < sizeof p->identity) {
        snprintf(p->identity, sizeof p->identity, "%.*s", ENV_IDENTITY_MAX - 1, name.text + URI_LENGTH);
    } else {
        shorten_printf(p->refusal, sizeof p->refusal, "%s",
                       refusal[0] != '\0' ? refusal
                                          : "the received certificate is for no node: it has no name "
                                            "URI:quorate://CLUSTER/ID");
    }
}

static void step(struct env_work *work)
{
    struct net_tls_conn *c = CONTAINER_OF(work, struct net_tls_conn, step);
    struct cursor in = cursor_of(c->in.data, c->in.len);

    c->result = tls_handshake(c->session, &in, &c->out, &c->why);
    c->taken = c->in.len - cursor_left(&in);
    if (c->result != TLS_OK) {
        return;
    }
    if (tls_export(c->session, binding_label, c->protection.binding, sizeof c->protection.binding, &c->why) !=
        0) {
        c->result = TLS_FAILED;
    }
    if (c->protection.own_identity[0] != '\0') {
        identify(c);
    }
}

/* ---- code that runs on the event loop */

static void net_tls_drop(struct net_tls_conn *c)
{
    tls_session_free(c->session);
    buf_close(&c->in);
    buf_close(&c->out);
    explicit_bzero(c->protection.binding, sizeof c->protection.binding);
    c->magic = 0;
    free(c);
}

static void on_step(struct env_work *work)
{
    struct net_tls_conn *c =
        CAST(struct net_tls_conn, CONTAINER_OF(work, struct net_tls_conn, step), NET_TLS_CONN_MAGIC);

    c->stepping = false;
    if (c->ended) {
        net_tls_drop(c);
    } else {
        c->stepped(c->owner, c->result, &c->out, &c->why);
    }
}

/* Creates a TLS context with a new self-signed certificate. CERTIFICATE and KEY are empty scratch buffers,
 * which the caller frees. */
static int make_context(struct net_tls *t, struct buf *certificate, struct buf *key, struct error *e)
{
    const struct tls_subject subject = {.common_name = "Quorate node", .expires = NO_EXPIRY};
    struct tls_config config = {.verify = TLS_VERIFY_NOTHING, .only_13 = true, .keep_buffers = true};

    TRY(tls_make_certificate(&subject, certificate, key, e));
    buf_put_u8(certificate, 0);
    buf_put_u8(key, 0);
    TRY(buf_check(certificate, "a certificate", e));
    TRY(buf_check(key, "a key", e));
    config.certificate = (const char *)certificate->data;
    config.key = (const char *)key->data;
    return tls_context_new(&config, &t->context, e);
}

int net_tls_open(struct net_tls *t, struct env *env, struct error *e)
{
    struct buf certificate = {0}, key = {0};
    int rv = make_context(t, &certificate, &key, e);

    t->env = env;
    buf_close(&certificate);
    buf_wipe(&key);
    return rv;
}

void net_tls_certify(struct net_tls *t, struct tls_context *context)
{
    struct tls_name name = {.text = "URI:"};

    tls_context_find(context, identity_name, &name);
    snprintf(t->identity, sizeof t->identity, "%.*s", ENV_IDENTITY_MAX - 1, name.text + URI_LENGTH);
    tls_context_release(t->context);
    t->context = tls_context_keep(context);
}

struct net_tls_conn *net_tls_begin(struct net_tls *t, enum tls_role role, net_tls_stepped *stepped,
                                   void *owner)
{
    struct net_tls_conn *c = calloc(1, sizeof *c);

    if (c == NULL || tls_session_new(t->context, role, NULL, &c->session, NULL) != 0) {
        free(c);
        return NULL;
    }
    c->magic = NET_TLS_CONN_MAGIC;
    c->net = t;
    c->stepped = stepped;
    c->owner = owner;
    c->protection = (struct env_protection){.possible = true, .encrypted = true};
    memcpy(c->protection.own_identity, t->identity, sizeof t->identity);
    buf_init(&c->in, STEP_MAX);
    buf_init(&c->out, STEP_MAX);
    return c;
}

void net_tls_end(struct net_tls_conn *c)
{
    if (c == NULL) {
        return;
    }
    assert(c->magic == NET_TLS_CONN_MAGIC);
    if (c->stepping) {
        c->ended = true;
    } else {
        net_tls_drop(c);
    }
}

void net_tls_shake(struct net_tls_conn *c, const void *p, size_t n)
{
    assert(c->magic == NET_TLS_CONN_MAGIC && !c->stepping);
    buf_clear(&c->in);
    buf_clear(&c->out);
    if (n > 0) {
        /* If out of memory, the received bytes are dropped, and the TLS handshake times out. */
        buf_put_bytes(&c->in, p, n);
    }
    c->stepping = true;
    c->step = (struct env_work){.run = step, .done = on_step, .thread = (enum env_thread)NET_TLS_THREAD};
    env_run(c->net->env, &c->step);
}

int net_tls_decrypt(struct net_tls_conn *c, struct cursor *in, void *to, size_t n, size_t *ret_n,
                    bool *ret_more, struct buf *out, struct error *e)
{
    struct error why;

    *ret_n = 0;
    *ret_more = false;
    switch (tls_read(c->session, in, out, to, n, ret_n, &why)) {
    case TLS_OK:
        /* Tell the caller whether more input is waiting, to save a useless call: a tls_read() that finds no
         * data still costs a third as much as one that does. */
        *ret_more = cursor_left(in) > 0 || tls_pending(c->session);
        return 0;
    case TLS_WANTS_INPUT: *ret_n = 0; return 0;
    case TLS_ENDED: return error_set(e, Q_CLOSED, "the other side ended the connection");
    case TLS_FAILED: break;
    }
    /* If TLS has an alert to send, this side has found a corrupt record. Otherwise it has received the peer's
     * alert. */
    return out->len > 0 ? error_set(e, Q_CORRUPT, "an encrypted message fails its checksum (%s)", why.text)
                        : error_set(e, Q_CLOSED, "the other side ended the connection: %s", why.text);
}
