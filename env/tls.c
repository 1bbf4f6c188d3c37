#include "env/tls.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/object.h"
#include "base/shorten.h"
#include "env/system_cas.h"

enum { CONTEXT_MAGIC = 0x544c5343, SESSION_MAGIC = 0x544c5353, REFUSAL_MAX = 320 };

struct tls_context {
    OBJECT_MAGIC;
    atomic_uint owners;
    SSL_CTX *ssl;
    int64_t begins, expires;
    unsigned key_records;
};

struct tls_session {
    OBJECT_MAGIC;
    SSL *ssl;
    struct tls_context *context;
    size_t records;    /* number of TLS records encrypted with the session's current key */
    struct cursor *in; /* the caller's received bytes; valid only during a call to this module */
    struct buf *out;
    char name[TLS_NAME_MAX];   /* the name that the peer's certificate must have; "": any */
    char refusal[REFUSAL_MAX]; /* why the peer's certificate is refused; "" if accepted or absent */
};

/* ---- translating OpenSSL's errors ---- */

struct reason {
    int reason; /* one of OpenSSL's SSL_R_ codes */
    enum error_code code;
    const char *text;
};

static const struct reason reasons[] = {
    {SSL_R_HTTP_REQUEST, Q_MISMATCH, "received plain HTTP on a TLS port: use https://"},
    {SSL_R_HTTPS_PROXY_REQUEST, Q_MISMATCH, "received a request for a proxy on a TLS port"},
    {SSL_R_WRONG_VERSION_NUMBER, Q_MISMATCH, "the other side does not use TLS"},
    {SSL_R_PACKET_LENGTH_TOO_LONG, Q_MISMATCH, "the other side does not use TLS"},
    {SSL_R_RECORD_LENGTH_MISMATCH, Q_INVALID, "received a malformed TLS record"},
    {SSL_R_UNSUPPORTED_PROTOCOL, Q_MISMATCH, "the other side offers only old versions of TLS"},
    {SSL_R_VERSION_TOO_LOW, Q_MISMATCH, "the other side offers only old versions of TLS"},
    {SSL_R_TLSV1_ALERT_PROTOCOL_VERSION, Q_MISMATCH, "no version of TLS that both sides accept"},
    {SSL_R_NO_SHARED_CIPHER, Q_MISMATCH, "no cipher that both sides accept"},
    {SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE, Q_MISMATCH,
     "the other side refused the TLS handshake: no common cipher, or it demands a certificate"},
    {SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE, Q_DENIED, "the other side has shown no certificate"},
    {SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED, Q_DENIED, "the other side demands a certificate"},
    {SSL_R_TLSV1_ALERT_UNKNOWN_CA, Q_DENIED,
     "the other side refused this side's certificate: it does not know the CA"},
    {SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED, Q_DENIED,
     "the other side refused this side's certificate: it has expired"},
    {SSL_R_SSLV3_ALERT_BAD_CERTIFICATE, Q_DENIED, "the other side refused this side's certificate"},
    {SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN, Q_DENIED, "the other side refused this side's certificate"},
    {SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE, Q_DENIED,
     "the other side refused this side's certificate: it is for another purpose"},
    {SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED, Q_DENIED,
     "the other side refused this side's certificate: it is revoked"},
    {SSL_R_TLSV1_ALERT_ACCESS_DENIED, Q_DENIED, "the other side refused access"},
};

/* Sets E from the first error in OpenSSL's queue of this thread, and clears that queue. */
static enum error_code explain(const char *what, struct error *e)
{
    unsigned long error = ERR_get_error();
    const char *text = ERR_reason_error_string(error);

    ERR_clear_error();
    if (ERR_GET_REASON(error) == ERR_R_MALLOC_FAILURE) {
        return (enum error_code)error_set(e, Q_NOMEM, "out of memory for TLS");
    }
    for (size_t i = 0; ERR_GET_LIB(error) == ERR_LIB_SSL && i < sizeof reasons / sizeof reasons[0]; i++) {
        if (reasons[i].reason == ERR_GET_REASON(error)) {
            return (enum error_code)error_set(e, reasons[i].code, "%s", reasons[i].text);
        }
    }
    return (enum error_code)error_set(e, Q_INVALID, "%s: %s", what, text != NULL ? text : "unknown cause");
}

static void print_time(const ASN1_TIME *time, char *p, size_t n)
{
    struct tm tm;

    if (ASN1_TIME_to_tm(time, &tm) != 1 || strftime(p, n, "%Y-%m-%d %H:%M UTC", &tm) == 0) {
        snprintf(p, n, "an unknown time");
    }
}

static bool print_name(const GENERAL_NAME *name, struct tls_name *ret_name)
{
    const char *kind = "DNS";
    const ASN1_IA5STRING *text = NULL;
    char address[INET6_ADDRSTRLEN];

    switch (name->type) {
    case GEN_DNS: text = name->d.dNSName; break;
    case GEN_URI:
        text = name->d.uniformResourceIdentifier;
        kind = "URI";
        break;
    case GEN_EMAIL:
        text = name->d.rfc822Name;
        kind = "email";
        break;
    case GEN_IPADD:
        if ((name->d.iPAddress->length != 4 && name->d.iPAddress->length != 16) ||
            inet_ntop(name->d.iPAddress->length == 4 ? AF_INET : AF_INET6, name->d.iPAddress->data, address,
                      sizeof address) == NULL) {
            return false;
        }
        snprintf(ret_name->text, sizeof ret_name->text, "IP:%s", address);
        return true;
    default: return false;
    }
    if (text->length <= 0 || (size_t)text->length > sizeof ret_name->text - sizeof "email:" ||
        memchr(text->data, '\0', (size_t)text->length) != NULL) {
        return false;
    }
    snprintf(ret_name->text, sizeof ret_name->text, "%s:%.*s", kind, text->length, (const char *)text->data);
    return true;
}

/* Finds the I-th name of CERTIFICATE that begins with PREFIX. CERTIFICATE may be NULL. */
static bool find_name(const X509 *certificate, const char *prefix, unsigned i, struct tls_name *ret_name)
{
    GENERAL_NAMES *names =
        certificate != NULL ? X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL) : NULL;
    bool found = false;

    for (int k = 0; k < sk_GENERAL_NAME_num(names) && !found; k++) {
        struct tls_name name;
        if (print_name(sk_GENERAL_NAME_value(names, k), &name) &&
            strncmp(name.text, prefix, strlen(prefix)) == 0 && i-- == 0) {
            *ret_name = name;
            found = true;
        }
    }
    GENERAL_NAMES_free(names);
    return found;
}

static void explain_name(struct tls_session *s, const X509 *certificate)
{
    struct tls_name first, second;
    bool one = find_name(certificate, "", 0, &first), more = find_name(certificate, "", 1, &second);

    shorten_printf(s->refusal, sizeof s->refusal, "the received certificate is for %s%s%s, not for %s",
                   one ? first.text : "nothing", more ? ", " : "", more ? second.text : "", s->name);
}

/* Writes to S->refusal why STORE has refused the peer's certificate. */
static void explain_refusal(struct tls_session *s, const X509_STORE_CTX *store)
{
    const X509 *certificate = X509_STORE_CTX_get_current_cert(store);
    const char *whose = X509_STORE_CTX_get_error_depth(store) > 0 ? "the CA of the" : "the";
    int error = X509_STORE_CTX_get_error(store);
    char text[160] = "";

    switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
        print_time(X509_get0_notAfter(certificate), text, sizeof text);
        shorten_printf(s->refusal, sizeof s->refusal, "%s received certificate expired on %s", whose, text);
        break;
    case X509_V_ERR_CERT_NOT_YET_VALID:
        print_time(X509_get0_notBefore(certificate), text, sizeof text);
        shorten_printf(s->refusal, sizeof s->refusal, "%s received certificate is not valid before %s", whose,
                       text);
        break;
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH: explain_name(s, certificate); break;
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
        X509_NAME_get_text_by_NID(X509_get_issuer_name(certificate), NID_commonName, text, sizeof text);
        for (char *p = text; *p != '\0'; p++) {
            /* Replace unprintable characters, because the issuer's name is written to logs and terminals. */
            *p = *p < ' ' || *p > '~' ? '?' : *p;
        }
        shorten_printf(s->refusal, sizeof s->refusal,
                       "the received certificate is signed by an unknown CA (%s)", text);
        break;
    default:
        shorten_printf(s->refusal, sizeof s->refusal, "the received certificate is not accepted: %s",
                       X509_verify_cert_error_string(error));
    }
}

/* ---- TLS contexts: the certificates and settings that sessions share ---- */

static struct tls_session *verified_by(X509_STORE_CTX *store)
{
    SSL *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    return CAST(struct tls_session, SSL_get_app_data(ssl), SESSION_MAGIC);
}

static int on_verify(int ok, X509_STORE_CTX *store)
{
    struct tls_session *s = verified_by(store);

    if (!ok) {
        explain_refusal(s, store);
    }
    return ok;
}

/* Records the first error in verifying the peer's certificate, which is the most useful one. The handshake
 * continues, so that the session's owner can get the error from tls_peer_refusal() and decide. */
static int on_verify_noted(int ok, X509_STORE_CTX *store)
{
    struct tls_session *s = verified_by(store);

    if (ok || s->refusal[0] != '\0') {
        return 1;
    }
    if (X509_STORE_CTX_get_error(store) == X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT) {
        snprintf(s->refusal, sizeof s->refusal,
                 "the other side has shown no certificate of a CA, only a self-made one");
    } else {
        explain_refusal(s, store);
    }
    return 1;
}

/* An empty passphrase for reading PEM. Without one, OpenSSL would prompt on the terminal. */
static char no_passphrase[] = "";

/* Explains why OpenSSL found nothing in PEM. LABEL is the expected end of the -----BEGIN line. */
static int refuse_pem(const char *pem, const char *label, const char *what, struct error *e)
{
    const char *begin = strstr(pem, "-----BEGIN ");

    if (begin == NULL || strstr(begin, label) == NULL) {
        return error_set(e, Q_INVALID, "%s (-----BEGIN %s)", what, label);
    }
    if (strstr(begin, "-----END ") == NULL) {
        return error_set(e, Q_INVALID, "%s that is whole: the line -----END %s is missing", what, label);
    }
    if (begin > pem && begin[-1] != '\n') {
        return error_set(e, Q_INVALID,
                         "%s that can be read: remove the blanks, or the byte order mark, before -----BEGIN",
                         what);
    }
    return (int)explain(what, e);
}

/* Calls TAKE with each certificate in PEM; TAKE only borrows it. */
static int each_certificate(const char *pem, const char *what, struct tls_context *c,
                            bool (*take)(struct tls_context *, X509 *, unsigned i), struct error *e)
{
    BIO *bio = BIO_new_mem_buf(pem, -1);
    char none[60];
    unsigned count = 0;
    bool taken = true;
    X509 *x;
    int rv = 0;

    while (bio != NULL && taken && (x = PEM_read_bio_X509(bio, NULL, NULL, no_passphrase)) != NULL) {
        taken = take(c, x, count++);
        X509_free(x);
    }
    BIO_free(bio);
    if (bio != NULL && taken && count == 0) {
        snprintf(none, sizeof none, "%s has no certificate", what);
        rv = refuse_pem(pem, "CERTIFICATE-----", none, e);
    } else if (bio == NULL || !taken || ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) {
        /* Reading the certificates stopped at an error, not at the end of the PEM text. */
        rv = (int)explain(what, e);
    }
    ERR_clear_error();
    return rv;
}

static int64_t seconds_of(const ASN1_TIME *time)
{
    struct tm tm;
    return ASN1_TIME_to_tm(time, &tm) == 1 ? (int64_t)timegm(&tm) : 0;
}

static bool take_own(struct tls_context *c, X509 *x, unsigned i)
{
    if (i > 0) {
        return SSL_CTX_add1_chain_cert(c->ssl, x) == 1;
    }
    c->begins = seconds_of(X509_get0_notBefore(x));
    c->expires = seconds_of(X509_get0_notAfter(x));
    return SSL_CTX_use_certificate(c->ssl, x) == 1;
}

static bool take_ca(struct tls_context *c, X509 *x, unsigned i)
{
    (void)i;
    return X509_STORE_add_cert(SSL_CTX_get_cert_store(c->ssl), x) == 1 &&
           SSL_CTX_add_client_CA(c->ssl, x) == 1;
}

static int take_key(struct tls_context *c, const char *pem, struct error *e)
{
    BIO *bio = BIO_new_mem_buf(pem, -1);
    EVP_PKEY *key = bio != NULL ? PEM_read_bio_PrivateKey(bio, NULL, NULL, no_passphrase) : NULL;
    int rv = 0;

    BIO_free(bio);
    if (key == NULL) {
        rv = strstr(pem, "ENCRYPTED") != NULL
                 ? error_set(e, Q_INVALID, "the private key has a passphrase: remove it with openssl pkey")
                 : refuse_pem(pem, "PRIVATE KEY-----", "no private key", e);
    } else if (X509_check_private_key(SSL_CTX_get0_certificate(c->ssl), key) != 1) {
        rv = error_set(e, Q_INVALID, "the private key does not belong to the certificate");
    } else if (SSL_CTX_use_PrivateKey(c->ssl, key) != 1) {
        rv = (int)explain("private key", e);
    }
    EVP_PKEY_free(key);
    ERR_clear_error();
    return rv;
}

static int take_system_cas(struct tls_context *c, struct error *e)
{
    const char *what = "the CA certificates of the system";
    struct system_cas cas;

    if (!system_cas_find(&cas)) {
        return SSL_CTX_set_default_verify_paths(c->ssl) == 1 ? 0 : (int)explain(what, e);
    }
    if (SSL_CTX_load_verify_locations(c->ssl, cas.file, cas.directory) == 1) {
        return 0;
    }
    if (explain(what, e) == Q_NOMEM || cas.file == NULL) {
        return (int)e->code;
    }
    return error_set(e, Q_INVALID, "cannot read the CAs in %s (check SSL_CERT_FILE)", cas.file);
}

static int set_certificates(struct tls_context *c, const struct tls_config *config, struct error *e)
{
    if (config->certificate != NULL) {
        TRY(each_certificate(config->certificate, "the certificate", c, take_own, e));
        TRY(take_key(c, config->key != NULL ? config->key : "", e));
    }
    /* As in curl: each certificate among the CAs is trusted, also one that another CA has issued. */
    X509_STORE_set_flags(SSL_CTX_get_cert_store(c->ssl), X509_V_FLAG_PARTIAL_CHAIN);
    if (config->ca != NULL) {
        return each_certificate(config->ca, "the CA certificate", c, take_ca, e);
    }
    return config->verify != TLS_VERIFY_NOTHING ? take_system_cas(c, e) : 0;
}

static void set_verify(struct tls_context *c, enum tls_verify verify)
{
    static const int modes[] = {
        [TLS_VERIFY_NOTHING] = SSL_VERIFY_NONE,
        [TLS_VERIFY_SHOWN] = SSL_VERIFY_PEER,
        [TLS_VERIFY_CA] = SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
        [TLS_VERIFY_NOTED] = SSL_VERIFY_PEER,
    };
    SSL_CTX_set_verify(c->ssl, modes[verify], verify == TLS_VERIFY_NOTED ? on_verify_noted : on_verify);
}

static int set_protocol(struct tls_context *c, const struct tls_config *config, struct error *e)
{
    bool resume = config->resume && config->verify == TLS_VERIFY_NOTHING;

    SSL_CTX_set_options(c->ssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                                    SSL_OP_CIPHER_SERVER_PREFERENCE | (resume ? 0 : SSL_OP_NO_TICKET));
    if (!config->keep_buffers) {
        SSL_CTX_set_mode(c->ssl, SSL_MODE_RELEASE_BUFFERS);
    }
    c->key_records = config->key_records != 0 ? config->key_records : TLS_KEY_RECORDS;
    /* The server needs no session cache, because clients store their sessions as tickets. */
    SSL_CTX_set_session_cache_mode(c->ssl, SSL_SESS_CACHE_OFF);
    if (SSL_CTX_set_min_proto_version(c->ssl, config->only_13 ? TLS1_3_VERSION : TLS1_2_VERSION) != 1 ||
        SSL_CTX_set_cipher_list(c->ssl, "ECDHE+AESGCM:ECDHE+CHACHA20") != 1 ||
        SSL_CTX_set_num_tickets(c->ssl, resume ? 1 : 0) != 1 ||
        SSL_CTX_set_session_id_context(c->ssl, (const unsigned char *)"quorate", 7) != 1) {
        return (int)explain("TLS", e);
    }
    return 0;
}

void tls_init(void)
{
    /* Ignore a failure to initialize OpenSSL: the next call to OpenSSL reports it. */
    OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
}

int tls_context_new(const struct tls_config *config, struct tls_context **ret_context, struct error *e)
{
    struct tls_context *c = calloc(1, sizeof *c);
    int rv;

    tls_init();
    ERR_clear_error();
    if (c == NULL || (c->ssl = SSL_CTX_new(TLS_method())) == NULL) {
        free(c);
        ERR_clear_error();
        return error_set(e, Q_NOMEM, "out of memory for TLS");
    }
    c->magic = CONTEXT_MAGIC;
    atomic_init(&c->owners, 1);
    rv = set_protocol(c, config, e);
    if (rv == 0) {
        rv = set_certificates(c, config, e);
    }
    if (rv != 0) {
        tls_context_release(c);
        return rv;
    }
    set_verify(c, config->verify);
    *ret_context = c;
    return 0;
}

struct tls_context *tls_context_keep(struct tls_context *c)
{
    atomic_fetch_add(&CAST(struct tls_context, c, CONTEXT_MAGIC)->owners, 1);
    return c;
}

void tls_context_release(struct tls_context *c)
{
    if (c != NULL && atomic_fetch_sub(&CAST(struct tls_context, c, CONTEXT_MAGIC)->owners, 1) == 1) {
        c->magic = 0;
        SSL_CTX_free(c->ssl);
        free(c);
    }
}

int64_t tls_context_expires(const struct tls_context *c)
{
    return c->expires;
}

int64_t tls_context_begins(const struct tls_context *c)
{
    return c->begins;
}

static int check_use(const struct tls_context *c, X509_STORE_CTX *store, const char *use, int64_t now,
                     struct error *e)
{
    struct tls_session other = {0};
    STACK_OF(X509) *chain = NULL;

    SSL_CTX_get0_chain_certs(c->ssl, &chain);
    if (X509_STORE_CTX_init(store, SSL_CTX_get_cert_store(c->ssl), SSL_CTX_get0_certificate(c->ssl), chain) !=
            1 ||
        X509_STORE_CTX_set_default(store, use) != 1) {
        return (int)explain("the certificate", e);
    }
    X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(store), SSL_CTX_get_security_level(c->ssl));
    X509_STORE_CTX_set_time(store, 0, (time_t)now);
    if (X509_verify_cert(store) == 1) {
        return 0;
    }
    explain_refusal(&other, store);
    return error_set(e, Q_DENIED, "%s", other.refusal);
}

static void take_earlier_end(const STACK_OF(X509) * chain, struct tls_chain_end *end)
{
    for (int i = 0; i < sk_X509_num(chain); i++) {
        const X509 *x = sk_X509_value(chain, i);

        if (seconds_of(X509_get0_notAfter(x)) < end->expires) {
            end->expires = seconds_of(X509_get0_notAfter(x));
            X509_NAME_oneline(X509_get_subject_name(x), end->issuer, sizeof end->issuer);
        }
    }
}

/* Returns true if the certificate of C has a valid chain at the time AT. Otherwise OpenSSL builds as much of
 * the chain as it finds. */
static bool find_end_at(const struct tls_context *c, int64_t at, struct tls_chain_end *ret_end)
{
    X509_STORE_CTX *store = X509_STORE_CTX_new();
    STACK_OF(X509) *sent = NULL;
    bool is_valid = false, has_ca = false;

    *ret_end = (struct tls_chain_end){.expires = c->expires};
    SSL_CTX_get0_chain_certs(c->ssl, &sent);
    if (store != NULL && X509_STORE_CTX_init(store, SSL_CTX_get_cert_store(c->ssl),
                                             SSL_CTX_get0_certificate(c->ssl), sent) == 1) {
        X509_STORE_CTX_set_time(store, 0, (time_t)at);
        is_valid = X509_verify_cert(store) == 1;
        has_ca = X509_STORE_CTX_get_num_untrusted(store) < sk_X509_num(X509_STORE_CTX_get0_chain(store));
    }
    take_earlier_end(has_ca ? X509_STORE_CTX_get0_chain(store) : sent, ret_end);
    X509_STORE_CTX_free(store);
    ERR_clear_error();
    return is_valid;
}

/* While a CA is renewed, its file has the old and the new certificate. The chain then goes on with the new
 * one. */
void tls_context_chain_end(const struct tls_context *c, int64_t now, struct tls_chain_end *ret_end)
{
    struct tls_chain_end next;
    bool is_valid = find_end_at(c, now, ret_end);

    while (is_valid && find_end_at(c, ret_end->expires + 1, &next) && next.expires > ret_end->expires) {
        *ret_end = next;
    }
}

int tls_context_check(const struct tls_context *c, int64_t now, struct error *e)
{
    X509_STORE_CTX *store = X509_STORE_CTX_new();
    int rv =
        store != NULL ? check_use(c, store, "ssl_server", now, e) : error_set(e, Q_NOMEM, "out of memory");

    if (rv == 0) {
        X509_STORE_CTX_cleanup(store);
        rv = check_use(c, store, "ssl_client", now, e);
    }
    X509_STORE_CTX_free(store);
    ERR_clear_error();
    return rv;
}

bool tls_context_find(const struct tls_context *c, const char *prefix, struct tls_name *ret_name)
{
    return find_name(SSL_CTX_get0_certificate(c->ssl), prefix, 0, ret_name);
}

/* ---- a BIO through which OpenSSL reads and writes the caller's buffers ---- */

static struct tls_session *session_of(BIO *bio)
{
    return CAST(struct tls_session, BIO_get_data(bio), SESSION_MAGIC);
}

static int on_bio_read(BIO *bio, char *to, size_t n, size_t *ret_n)
{
    struct cursor *in = session_of(bio)->in;
    size_t left = in != NULL ? cursor_left(in) : 0;

    BIO_clear_retry_flags(bio);
    if (left == 0) {
        BIO_set_retry_read(bio);
        return 0;
    }
    n = n < left ? n : left;
    memcpy(to, cursor_bytes(in, n), n);
    *ret_n = n;
    return 1;
}

static int on_bio_write(BIO *bio, const char *p, size_t n, size_t *ret_n)
{
    struct buf *out = session_of(bio)->out;

    BIO_clear_retry_flags(bio);
    buf_put_bytes(out, p, n);
    *ret_n = n;
    return out->failed == Q_OK;
}

static long on_bio_ctrl(BIO *bio, int what, long n, void *p)
{
    (void)bio;
    (void)n;
    (void)p;
    return what == BIO_CTRL_FLUSH;
}

static BIO_METHOD *method;

static void make_method(void)
{
    method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "quorate");
    if (method != NULL) {
        BIO_meth_set_read_ex(method, on_bio_read);
        BIO_meth_set_write_ex(method, on_bio_write);
        BIO_meth_set_ctrl(method, on_bio_ctrl);
    }
}

/* ---- sessions ---- */

static bool is_address(const char *name)
{
    struct in6_addr address;
    return inet_pton(AF_INET, name, &address) == 1 || inet_pton(AF_INET6, name, &address) == 1;
}

static bool set_name(struct tls_session *s, enum tls_role role, const char *name)
{
    X509_VERIFY_PARAM *param = SSL_get0_param(s->ssl);
    /* Strip the %interface of a link-local IPv6 address, because certificates omit it. */
    size_t n = strcspn(name, "%");

    if (n >= sizeof s->name) {
        return false;
    }
    memcpy(s->name, name, n);
    if (is_address(s->name)) {
        return X509_VERIFY_PARAM_set1_ip_asc(param, s->name) == 1;
    }
    X509_VERIFY_PARAM_set_hostflags(param, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    return X509_VERIFY_PARAM_set1_host(param, s->name, n) == 1 &&
           (role == TLS_SERVER || SSL_set_tlsext_host_name(s->ssl, s->name) == 1);
}

int tls_session_new(struct tls_context *c, enum tls_role role, const char *name,
                    struct tls_session **ret_session, struct error *e)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    struct tls_session *s = calloc(1, sizeof *s);
    BIO *bio;

    pthread_once(&once, make_method);
    bio = method != NULL ? BIO_new(method) : NULL;
    if (s == NULL || bio == NULL || (s->ssl = SSL_new(c->ssl)) == NULL) {
        BIO_free(bio);
        free(s);
        ERR_clear_error();
        return error_set(e, Q_NOMEM, "out of memory for a TLS connection");
    }
    s->magic = SESSION_MAGIC;
    s->context = tls_context_keep(c);
    BIO_set_data(bio, s);
    BIO_set_init(bio, 1);
    SSL_set_bio(s->ssl, bio, bio);
    SSL_set_app_data(s->ssl, s);
    if (role == TLS_SERVER) {
        SSL_set_accept_state(s->ssl);
    } else {
        SSL_set_connect_state(s->ssl);
    }
    if (name != NULL && !set_name(s, role, name)) {
        tls_session_free(s);
        ERR_clear_error();
        return error_set(e, Q_INVALID, "\"%s\" cannot be the name in a certificate", name);
    }
    *ret_session = s;
    return 0;
}

void tls_keep_buffers(struct tls_session *s)
{
    SSL_clear_mode(s->ssl, SSL_MODE_RELEASE_BUFFERS);
}

void tls_session_free(struct tls_session *s)
{
    if (s != NULL) {
        SSL_free(CAST(struct tls_session, s, SESSION_MAGIC)->ssl);
        ERR_clear_error();
        tls_context_release(s->context);
        s->magic = 0;
        free(s);
    }
}

/* Makes OpenSSL read received bytes from IN, and append the bytes to send to OUT, until tls_finish(). */
static void tls_begin(struct tls_session *s, struct cursor *in, struct buf *out)
{
    /* Test OpenSSL's error queue first, because that is faster than clearing an empty queue. */
    if (ERR_peek_error() != 0) {
        ERR_clear_error();
    }
    CAST(struct tls_session, s, SESSION_MAGIC)->in = in;
    s->out = out;
}

static enum tls_result tls_finish(struct tls_session *s, int returned, struct error *e)
{
    int error = SSL_get_error(s->ssl, returned);
    struct buf *out = s->out;

    s->in = NULL;
    s->out = NULL;
    switch (error) {
    case SSL_ERROR_NONE: return TLS_OK;
    case SSL_ERROR_WANT_READ: return TLS_WANTS_INPUT;
    case SSL_ERROR_ZERO_RETURN: return TLS_ENDED;
    default: break;
    }
    if (out->failed != Q_OK) {
        (void)buf_check(out, "TLS output", e);
    } else if (s->refusal[0] != '\0' && ERR_GET_REASON(ERR_peek_error()) == SSL_R_CERTIFICATE_VERIFY_FAILED) {
        error_set(e, Q_DENIED, "%s", s->refusal);
    } else {
        explain("TLS", e);
    }
    ERR_clear_error();
    return TLS_FAILED;
}

enum tls_result tls_handshake(struct tls_session *s, struct cursor *in, struct buf *out, struct error *e)
{
    tls_begin(s, in, out);
    enum tls_result result = tls_finish(s, SSL_do_handshake(s->ssl), e);

    if (result == TLS_OK) {
        /* With read-ahead, OpenSSL gets a TLS record in one read instead of two. */
        SSL_set_read_ahead(s->ssl, 1);
    }
    return result;
}

enum tls_result tls_read(struct tls_session *s, struct cursor *in, struct buf *out, void *to, size_t n,
                         size_t *ret_n, struct error *e)
{
    tls_begin(s, in, out);
    return tls_finish(s, SSL_read_ex(s->ssl, to, n, ret_n), e);
}

bool tls_pending(const struct tls_session *s)
{
    return SSL_has_pending(s->ssl) != 0;
}

bool tls_writable(const struct tls_session *s)
{
    return SSL_is_init_finished(s->ssl) != 0;
}

/* Counts the TLS records needed to send N bytes. Once a TLS 1.3 key has encrypted its maximum number of
 * records, schedules a new key; the next write sends the KeyUpdate. */
static void renew_key(struct tls_session *s, size_t n)
{
    s->records += n / TLS_RECORD_MAX + 1;
    if (s->records >= s->context->key_records && SSL_version(s->ssl) == TLS1_3_VERSION) {
        SSL_key_update(s->ssl, SSL_KEY_UPDATE_NOT_REQUESTED);
        s->records = 0;
    }
}

int tls_write(struct tls_session *s, const void *p, size_t n, struct buf *out, struct error *e)
{
    enum tls_result result;
    size_t written;

    if (n == 0) {
        return 0;
    }
    tls_begin(s, NULL, out);
    renew_key(s, n);
    result = tls_finish(s, SSL_write_ex(s->ssl, p, n, &written), e);
    if (result == TLS_OK) {
        return 0;
    }
    if (result == TLS_FAILED) {
        return e != NULL ? (int)e->code : Q_INVALID;
    }
    return error_set(e, Q_CLOSED, "the TLS connection cannot be written to now");
}

void tls_end(struct tls_session *s, struct buf *out)
{
    tls_begin(s, NULL, out);
    /* Ignore a failure of SSL_shutdown(): it only means that no close_notify alert is sent. */
    SSL_shutdown(s->ssl);
    s->out = NULL;
    ERR_clear_error();
}

/* ---- the peer's certificate, and properties of the session ---- */

bool tls_peer_name(const struct tls_session *s, unsigned i, struct tls_name *ret_name)
{
    return find_name(SSL_get0_peer_certificate(s->ssl), "", i, ret_name);
}

bool tls_peer_find(const struct tls_session *s, const char *prefix, struct tls_name *ret_name)
{
    return find_name(SSL_get0_peer_certificate(s->ssl), prefix, 0, ret_name);
}

const char *tls_peer_refusal(const struct tls_session *s)
{
    return SSL_get0_peer_certificate(s->ssl) != NULL ? s->refusal : "the other side has shown no certificate";
}

int64_t tls_peer_expires(const struct tls_session *s)
{
    const X509 *certificate = SSL_get0_peer_certificate(s->ssl);
    return certificate != NULL && SSL_get_verify_result(s->ssl) == X509_V_OK
               ? seconds_of(X509_get0_notAfter(certificate))
               : 0;
}

int tls_export(struct tls_session *s, const char *label, uint8_t *to, size_t n, struct error *e)
{
    ERR_clear_error();
    return SSL_export_keying_material(s->ssl, to, n, label, strlen(label), NULL, 0, 0) == 1
               ? 0
               : (int)explain("TLS exporter", e);
}

const char *tls_version(const struct tls_session *s)
{
    return SSL_get_version(s->ssl);
}
